//! Arguments of `sterna audit`.

use clap::Args;
use sterna_node_api::AuditKind;

use crate::cli::moment::Moment;

/// `sterna audit`
#[derive(Debug, Args)]
pub struct AuditArgs {
    /// Address of the account that has made the change, or "admin token"
    #[arg(long, value_name = "ADDRESS")]
    pub actor: Option<String>,
    /// Address or domain that was changed. A domain also matches all its addresses
    #[arg(long, value_name = "NAME")]
    pub object: Option<String>,
    /// Only entries of this kind
    #[arg(long, value_enum)]
    pub kind: Option<AuditKind>,
    /// Only changes since this time: an age such as 30m, 2h or 3d, or a time such as 2027-01-31 or
    /// 2027-01-31T14:00 (UTC)
    #[arg(long, value_name = "TIME")]
    pub since: Option<Moment>,
    /// Only changes up to this time
    #[arg(long, value_name = "TIME")]
    pub until: Option<Moment>,
    /// Maximum number of changes to show. The newest come first
    #[arg(long, default_value_t = 100, value_name = "NUMBER")]
    pub limit: usize,
}
