//! Stores the reports that arrive by mail.

use bytes::Bytes;
use sterna_gateway_message::offload;
use sterna_storage_kv::Database;
use sterna_storage_kv::record::Record;
use sterna_storage_stores::auxiliary::counters::SharedCounters;
use sterna_storage_stores::auxiliary::reports::{ReportKind, ReportStore};
use sterna_storage_types::{DomainId, OperationId};

use super::parse::{Report, parse};

/// Maximum total size of the reports that are stored for one domain within a window of one to two hours.
const REPORTS_HOURLY_OCTETS: i64 = 4 << 20;
/// Minimum size that is charged to [`REPORTS_HOURLY_OCTETS`] for one report.
const REPORT_LEAST_OCTETS: usize = 1 << 10;

/// Why a report was not stored.
#[derive(Debug)]
pub enum ReceiveError {
    /// The message contains no readable report.
    NoReport,
    /// Too many reports about this domain have arrived lately.
    TooMany,
    /// The store failed.
    Storage(sterna_storage_types::Error),
}

impl From<sterna_storage_types::Error> for ReceiveError {
    fn from(error: sterna_storage_types::Error) -> Self {
        Self::Storage(error)
    }
}

/// Reads the report in a message, and stores it for the domain that it was addressed to.
pub async fn receive(database: &Database, domain: DomainId, message: Bytes) -> Result<(), ReceiveError> {
    let parsed = offload::run(message, parse).await.ok().flatten().ok_or(ReceiveError::NoReport)?;
    let (kind, reporter, id, content) = match &parsed {
        Report::Dmarc(report, id) => (ReportKind::Dmarc, &report.reporter, id, report.encode()),
        Report::Tls(report, id) => (ReportKind::Tls, &report.reporter, id, report.encode()),
    };
    // The string literals passed to `OperationId::derived` are part of stored keys, so they must not change.
    let counter = OperationId::derived(&[b"reports for domain", &domain.0.to_be_bytes()]);
    let octets = content.len().max(REPORT_LEAST_OCTETS) as i64;
    let totals = SharedCounters::new(database.clone()).add(&[(counter, octets)]).await?;
    if totals.iter().any(|total| *total > REPORTS_HOURLY_OCTETS) {
        return Err(ReceiveError::TooMany);
    }
    let id = OperationId::derived(&[b"report", reporter.as_bytes(), id.as_bytes()]);
    ReportStore::new(database.clone()).store(kind, domain, id, content).await?;
    tracing::info!(%domain, reporter, kind = ?kind, "report received");
    Ok(())
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::MemoryEngine;

    use super::*;

    #[tokio::test]
    async fn reports_about_a_domain_are_limited() {
        let database = Database::new(MemoryEngine::new());
        let report = include_str!("../../tests/data/dmarc-report.xml");
        let message = Bytes::from(format!("Content-Type: text/xml\r\n\r\n{report}"));
        let most = REPORTS_HOURLY_OCTETS / REPORT_LEAST_OCTETS as i64;
        let counter = OperationId::derived(&[b"reports for domain", &1_u64.to_be_bytes()]);
        let earlier = (most - 1) * REPORT_LEAST_OCTETS as i64;
        SharedCounters::new(database.clone()).add(&[(counter, earlier)]).await.expect("counted");
        receive(&database, DomainId(1), message.clone()).await.expect("still within the limit");
        let refused = receive(&database, DomainId(1), message.clone()).await;
        assert!(matches!(refused, Err(ReceiveError::TooMany)), "{refused:?}");
        receive(&database, DomainId(2), message).await.expect("another domain");
    }
}
