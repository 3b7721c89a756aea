//! Arguments of `sterna report`.

use clap::{Args, Subcommand};
use sterna_storage_types::DomainName;

/// `sterna report`
#[derive(Debug, Subcommand)]
pub enum ReportCommand {
    /// Show which servers have sent mail in the name of your domains, and whether it passed DMARC
    Dmarc(ReportSelection),
    /// Show whether other servers could connect to yours by TLS
    Tls(ReportSelection),
}

/// Selects the reports to summarize.
#[derive(Debug, Args)]
pub struct ReportSelection {
    /// Only reports about this domain
    pub domain: Option<DomainName>,
    /// Only reports that arrived within this number of days
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u32).range(1..=90))]
    pub days: u32,
}
