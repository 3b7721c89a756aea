//! Arguments of `sterna sieve`.

use std::path::PathBuf;
use std::str::FromStr;

use clap::Subcommand;
use sterna_storage_types::{Address, AddressError, DomainName};

/// The account or domain of a script: `ann@example.org` or `example.org`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScriptOwner {
    /// An account.
    Account(Address),
    /// All accounts of a domain.
    Domain(DomainName),
}

impl FromStr for ScriptOwner {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        match text.contains('@') {
            true => text.parse().map(Self::Account),
            false => text.parse().map(Self::Domain),
        }
    }
}

/// `sterna sieve`
#[derive(Debug, Subcommand)]
pub enum SieveCommand {
    /// List the scripts of an account or domain
    List {
        /// Address of the account, or a domain
        owner: ScriptOwner,
    },
    /// Print a script
    Get {
        /// Address of the account, or a domain
        owner: ScriptOwner,
        /// Name of the script
        name: String,
    },
    /// Store a script. It replaces any script with the same name
    Put {
        /// Address of the account, or a domain
        owner: ScriptOwner,
        /// Name of the script
        name: String,
        /// File with the script
        file: PathBuf,
        /// Make it the active script
        #[arg(long)]
        activate: bool,
        /// Activate it as a domain script that runs after the accounts' own scripts
        #[arg(long, conflicts_with = "activate")]
        activate_after: bool,
    },
    /// Choose the active script of an account or domain. A domain's script runs before the scripts of its
    /// accounts
    Activate {
        /// Address of the account, or a domain
        owner: ScriptOwner,
        /// Name of the script. Without a name, no script is active
        name: Option<String>,
        /// Choose the domain script that runs after an account's script, if that script keeps the message
        #[arg(long)]
        after: bool,
    },
    /// Delete a script that is not active
    Delete {
        /// Address of the account, or a domain
        owner: ScriptOwner,
        /// Name of the script
        name: String,
    },
    /// Check a script without storing it; needs no server
    Check {
        /// File with the script
        file: PathBuf,
    },
}
