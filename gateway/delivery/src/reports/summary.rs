//! Adds up stored reports for administrators.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use sterna_gateway_checks::Disposition;
use sterna_storage_auxiliary::reports::{ReportKind, ReportStore};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{CompactSort, DomainId, Result, boxed};

use super::records::{DmarcReport, TlsReport};

/// Maximum rows in a summary of reports for administrators. A DMARC summary has one row per sending IP
/// address. A TLS summary has one row per combination of result and host.
const REPORT_SOURCES: usize = 10_000;
/// Maximum reporters that are named in each row of a summary.
const REPORT_REPORTERS: usize = 20;
/// The source of the row that adds up the sources beyond `REPORT_SOURCES`.
const FURTHER_SOURCES: IpAddr = IpAddr::V6(Ipv6Addr::UNSPECIFIED);

/// The reports that a summary includes.
pub struct Selection<F> {
    /// Chooses the domains.
    pub domains: F,
    /// Whether to include what these domains have received about domains of other systems.
    pub has_foreign: bool,
}

/// What other mail systems have reported about mail from one IP address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DmarcSource {
    /// The IP address that the messages came from.
    pub source: IpAddr,
    /// Number of messages.
    pub messages: u64,
    /// Number of messages that passed DMARC.
    pub passed: u64,
    /// Number of messages with an aligned DKIM signature that passed.
    pub dkim: u64,
    /// Number of messages for which SPF passed for an aligned domain.
    pub spf: u64,
    /// Number of messages that were delivered as junk.
    pub quarantined: u64,
    /// Number of messages that were refused.
    pub rejected: u64,
    /// The organizations that reported the messages.
    pub reporters: BTreeSet<String>,
}

impl DmarcSource {
    fn new(source: IpAddr) -> Self {
        let messages = 0;
        let passed = 0;
        let dkim = 0;
        let spf = 0;
        let quarantined = 0;
        let rejected = 0;
        Self { source, messages, passed, dkim, spf, quarantined, rejected, reporters: BTreeSet::new() }
    }
}

/// Connections that other systems made to one mail host, all with the same result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsResult {
    /// `success`, or a result type of RFC 8460 §4.3.
    pub result: String,
    /// The mail host; empty if not known.
    pub host: String,
    /// Number of connections.
    pub sessions: u64,
    /// The organizations that reported the connections.
    pub reporters: BTreeSet<String>,
}

/// Returns the source addresses from all DMARC reports not older than `age`. The addresses with the most
/// messages come first.
pub async fn dmarc_sources(
    store: &ReportStore,
    selection: Selection<impl Fn(DomainId) -> bool>,
    age: Duration,
) -> Result<Vec<DmarcSource>> {
    let mut sources: BTreeMap<IpAddr, DmarcSource> = BTreeMap::new();
    for_each(store, ReportKind::Dmarc, &selection.domains, age, |_, report: DmarcReport| {
        if report.is_foreign && !selection.has_foreign {
            return;
        }
        for row in &report.rows {
            let has_space = sources.len() < REPORT_SOURCES || sources.contains_key(&row.source);
            let source = if has_space { row.source } else { FURTHER_SOURCES };
            let sum = sources.entry(source).or_insert_with(|| DmarcSource::new(source));
            let add = |total: u64, counts: bool| total.saturating_add(if counts { row.messages } else { 0 });
            sum.messages = sum.messages.saturating_add(row.messages);
            sum.passed = add(sum.passed, row.dkim || row.spf);
            sum.dkim = add(sum.dkim, row.dkim);
            sum.spf = add(sum.spf, row.spf);
            sum.quarantined = add(sum.quarantined, row.disposition == Disposition::Quarantined);
            sum.rejected = add(sum.rejected, row.disposition == Disposition::Rejected);
            add_reporter(&mut sum.reporters, &report.reporter);
        }
    })
    .await?;
    let mut sources: Vec<_> = sources.into_values().collect();
    sources.compact_sort_by_key(|source| Reverse(source.messages));
    Ok(sources)
}

/// The reported messages of one domain.
#[derive(Debug, Clone, Copy, Default)]
pub struct DmarcTotal {
    /// Number of messages.
    pub messages: u64,
    /// Number of messages that failed DMARC.
    pub failed: u64,
}

/// Adds up the DMARC reports not older than `age`, for each domain.
#[boxed]
pub async fn dmarc_totals(store: &ReportStore, age: Duration) -> Result<BTreeMap<DomainId, DmarcTotal>> {
    let mut totals: BTreeMap<DomainId, DmarcTotal> = BTreeMap::new();
    let add = |domain: DomainId, report: DmarcReport| {
        let total = totals.entry(domain).or_default();
        for row in report.rows.iter().filter(|_| !report.is_foreign) {
            total.messages = total.messages.saturating_add(row.messages);
            total.failed = total.failed.saturating_add(if row.dkim || row.spf { 0 } else { row.messages });
        }
    };
    for_each(store, ReportKind::Dmarc, |_| true, age, add).await?;
    Ok(totals)
}

/// Returns the results from all TLS reports not older than `age`. The most frequent results come first.
pub async fn tls_results(
    store: &ReportStore,
    selection: Selection<impl Fn(DomainId) -> bool>,
    age: Duration,
) -> Result<Vec<TlsResult>> {
    let mut results: BTreeMap<(String, String), (u64, BTreeSet<String>)> = BTreeMap::new();
    for_each(store, ReportKind::Tls, &selection.domains, age, |_, report: TlsReport| {
        if report.is_foreign && !selection.has_foreign {
            return;
        }
        let successes =
            (report.successes > 0).then(|| ("success".to_owned(), String::new(), report.successes));
        let failures = report.failures.into_iter().map(|one| (one.result, one.host, one.sessions));
        for (result, host, sessions) in successes.into_iter().chain(failures) {
            let key = (result, host);
            if results.len() >= REPORT_SOURCES && !results.contains_key(&key) {
                continue;
            }
            let (sum, reporters) = results.entry(key).or_default();
            *sum = sum.saturating_add(sessions);
            add_reporter(reporters, &report.reporter);
        }
    })
    .await?;
    let result = |((result, host), (sessions, reporters))| TlsResult { result, host, sessions, reporters };
    let mut results: Vec<_> = results.into_iter().map(result).collect();
    results.compact_sort_by_key(|result| Reverse(result.sessions));
    Ok(results)
}

/// Adds a reporter's name, unless the set is at its limit.
fn add_reporter(reporters: &mut BTreeSet<String>, name: &str) {
    if reporters.len() < REPORT_REPORTERS && !reporters.contains(name) {
        reporters.insert(name.to_owned());
    }
}

async fn for_each<R: Record>(
    store: &ReportStore,
    kind: ReportKind,
    selects: impl Fn(DomainId) -> bool,
    age: Duration,
    mut add: impl FnMut(DomainId, R),
) -> Result<()> {
    let mut after = None;
    loop {
        let (reports, last) = store.read(kind, age, after).await?;
        for report in reports.iter().filter(|report| selects(report.domain)) {
            add(report.domain, R::decode(&report.content)?);
        }
        match last {
            Some(last) => after = Some(last),
            None => return Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::{Database, MemoryEngine};
    use sterna_storage_types::OperationId;

    use super::*;

    #[tokio::test]
    async fn sums_of_reported_sessions_saturate() {
        let store = ReportStore::new(Database::new(MemoryEngine::new()));
        let report =
            TlsReport { reporter: "x".into(), successes: u64::MAX, failures: Vec::new(), is_foreign: false };
        for id in [OperationId([1; 16]), OperationId([2; 16])] {
            store.store(ReportKind::Tls, DomainId(1), id, report.encode()).await.expect("stored");
        }
        let results = tls_results(
            &store,
            Selection { domains: |_| true, has_foreign: false },
            Duration::from_secs(2 * 24 * 60 * 60),
        )
        .await
        .expect("read");
        assert_eq!(results.iter().map(|one| one.sessions).collect::<Vec<_>>(), [u64::MAX]);
    }
}
