//! Arguments of `sterna doctor`.

use clap::Args;
use sterna_storage::types::DomainName;

/// `sterna doctor`
#[derive(Debug, Args)]
pub struct DoctorArgs {
    /// Domains to check; all by default
    pub domains: Vec<DomainName>,
    /// Show the result of the server's last run, and check nothing
    #[arg(long, group = "mode")]
    pub last: bool,
    /// Let the server run its daily checks now, and store the result
    #[arg(long, group = "mode", conflicts_with = "domains")]
    pub store: bool,
    /// Accept the finding with this id: it is no problem until its value changes
    #[arg(long, group = "mode", value_name = "ID")]
    pub accept: Option<String>,
    /// Why the finding is accepted
    #[arg(long, requires = "accept", conflicts_with_all = ["last", "store", "accepted", "reopen"], value_name = "TEXT")]
    pub note: Option<String>,
    /// List the accepted findings
    #[arg(long, group = "mode", conflicts_with = "domains")]
    pub accepted: bool,
    /// Count an accepted finding again
    #[arg(long, group = "mode", value_name = "ID", conflicts_with = "domains")]
    pub reopen: Option<String>,
}
