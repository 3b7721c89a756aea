//! Arguments of `sterna search`.

use clap::Subcommand;
use sterna_storage_types::Address;

/// `sterna search`
#[derive(Debug, Subcommand)]
pub enum SearchCommand {
    /// Show how much of an account's mail is indexed, or how many mailboxes are waiting for indexing
    Status {
        /// Address of the account
        account: Option<Address>,
    },
    /// Rebuild the index. Searches find the same messages meanwhile
    Rebuild {
        /// Address of the account
        #[arg(required_unless_present = "all")]
        account: Option<Address>,
        /// Rebuild the index of all accounts
        #[arg(long, conflicts_with = "account")]
        all: bool,
    },
}
