//! Reports about domains. A DMARC report (RFC 9990) says how a receiver judged mail that claimed to come from
//! the domain. A TLS report (RFC 8460) says whether a sender could reach the domain's mail hosts by TLS.
//!
//! Reports from other mail systems arrive at the `sterna-reports` address of a domain. They are handled by
//! `attachment` (the files in a message), `records` (what is stored), `parse` with `dmarc_file` and `tls_file`,
//! `receive` and `summary` (what administrators see). This system's own reports are made by `observer` (counts
//! in memory), `compose` and `send`.

mod address;
pub(crate) mod attachment;
mod compose;
mod dmarc_file;
mod observer;
pub mod parse;
mod receive;
mod records;
mod send;
mod summary;
mod tls_file;

pub use address::{ADDRESS, is_report_address, is_report_sender};
pub use observer::{AppliedTlsPolicy, ConnectionDetails, ObservedConnection, Observer};
pub use parse::parse;
pub use receive::{ReceiveError, receive};
pub use records::{Content, DmarcReport, DmarcRow, Report, Subject, TlsFailure, TlsReport};
pub use send::ReportSender;
pub use summary::{DmarcSource, DmarcTotal, Selection, TlsResult, dmarc_sources, dmarc_totals, tls_results};
