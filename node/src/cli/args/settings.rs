//! Arguments of `sterna settings`.

use clap::Subcommand;
use sterna_node_api::TypedAddress;
use sterna_storage_types::DomainName;

/// `sterna settings`
#[derive(Debug, Subcommand)]
pub enum SettingsCommand {
    /// Show the settings
    Show,
    /// Change settings
    Set {
        /// Domain that is assumed for login names without @
        #[arg(long)]
        default_domain: Option<DomainName>,
        /// Deliver mail for <postmaster>, the address without a domain, to this address
        #[arg(long)]
        postmaster: Option<TypedAddress>,
    },
}
