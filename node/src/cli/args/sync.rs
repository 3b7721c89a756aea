//! Arguments of `sterna sync`.

use clap::Subcommand;
use sterna_storage_types::Address;

/// `sterna sync`
#[derive(Debug, Subcommand)]
pub enum SyncCommand {
    /// Show the sources with their last runs, problems and waiting changes
    Status,
    /// Sync with an LDAP directory now, and wait for the result
    Run {
        /// Name of the source [default: the only LDAP source]
        source: Option<String>,
        /// Only show what would change
        #[arg(long)]
        dry_run: bool,
    },
    /// Apply changes that wait for approval
    Approve {
        /// Id of the plan, as `sterna sync status` shows it
        plan: String,
    },
    /// Drop the waiting suspensions of a SCIM provider. The accounts stay enabled
    Discard {
        /// Id of the plan, as `sterna sync status` shows it
        plan: String,
    },
    /// End the link between an account and its entry. The next entry with its address adopts it, with its mail
    Release {
        /// Address of the account
        address: Address,
    },
    /// End the links of all accounts and groups of an LDAP source, and delete its status
    Forget {
        /// Name of the source
        source: String,
    },
}
