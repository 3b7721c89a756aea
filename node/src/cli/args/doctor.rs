//! Arguments of `sterna doctor`.

use clap::Args;
use sterna_storage_types::DomainName;

/// `sterna doctor`
#[derive(Debug, Args)]
pub struct DoctorArgs {
    /// Domains to check; all by default
    pub domains: Vec<DomainName>,
    /// Show the result of the server's last run instead of running the checks
    #[arg(long, group = "mode")]
    pub last: bool,
    /// Let the server run its daily checks now, and store the result
    #[arg(long, group = "mode", conflicts_with = "domains")]
    pub store: bool,
    /// Accept the finding with this id. It no longer counts as a problem, unless the observed value changes
    #[arg(long, group = "mode", value_name = "ID")]
    pub accept: Option<String>,
    /// Why the finding is accepted
    #[arg(long, requires = "accept", conflicts_with_all = ["last", "store", "accepted", "reopen"], value_name = "TEXT")]
    pub note: Option<String>,
    /// List the accepted findings
    #[arg(long, group = "mode", conflicts_with = "domains")]
    pub accepted: bool,
    /// Withdraw the acceptance of a finding, so that it counts again
    #[arg(long, group = "mode", value_name = "ID", conflicts_with = "domains")]
    pub reopen: Option<String>,
}
