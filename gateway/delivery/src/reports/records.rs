//! The stored form of reports. It contains only the data that the tables for administrators show.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use sterna_gateway_checks::Disposition;
use sterna_storage_kv::record::Record;

/// A DMARC report: one row for each source and result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DmarcReport {
    /// The organization that sent the report.
    pub reporter: String,
    /// The rows. If the report has too many, only those with the most messages are kept.
    pub rows: Vec<DmarcRow>,
}

/// Messages from one source with the same result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DmarcRow {
    /// The client's address.
    pub source: IpAddr,
    /// Number of messages.
    pub messages: u64,
    /// Whether an aligned DKIM signature passed.
    pub dkim: bool,
    /// Whether SPF passed for an aligned domain.
    pub spf: bool,
    /// What the reporter did with the messages.
    pub disposition: Disposition,
}

/// A TLS report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsReport {
    /// The organization that sent the report.
    pub reporter: String,
    /// Number of successful connections.
    pub successes: u64,
    /// Failed connections, grouped by reason and host.
    pub failures: Vec<TlsFailure>,
}

/// Connections that failed for one reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsFailure {
    /// The result type (RFC 8460 §4.3), such as `certificate-expired`.
    pub result: String,
    /// The host to which the reporter connected; may be empty.
    pub host: String,
    /// Number of connections.
    pub sessions: u64,
}

impl Record for DmarcReport {
    const VERSION: u8 = 1;
}

impl Record for TlsReport {
    const VERSION: u8 = 1;
}
