//! Arguments of `sterna calendar`.

use clap::{Args, Subcommand, ValueEnum};
use sterna_node_api::ShareLevel;
use sterna_storage_types::Address;

use crate::cli::moment::Moment;

/// `sterna calendar`
#[derive(Debug, Subcommand)]
pub enum CalendarCommand {
    /// List the calendars and address books of an account, with their shares
    List {
        /// Address of the account
        address: Address,
        /// List the deleted ones that can be restored
        #[arg(long)]
        deleted: bool,
    },
    /// Share a calendar or an address book, or stop sharing it
    Share {
        /// Address of the account that has it
        address: Address,
        /// Its title, name or id, which `sterna calendar list` shows. Default: the default calendar
        collection: Option<String>,
        /// Address of a user or a group, or `anyone` for everyone in the account's domain
        #[arg(long, value_name = "USER")]
        with: String,
        /// What the user may do
        #[arg(long, value_enum, default_value = "read")]
        level: LevelChoice,
    },
    /// List the deleted and overwritten events, tasks and contacts that can be restored
    Deleted {
        /// Address of the account
        address: Address,
    },
    /// Restore events, tasks and contacts, or a whole calendar or address book. Sends no invitation
    Undelete {
        /// Address of the account
        address: Address,
        /// What is restored.
        #[command(flatten)]
        what: CalendarUndeleteArgs,
    },
}

/// What `sterna calendar undelete` restores.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct CalendarUndeleteArgs {
    /// The versions with these ids, which `sterna calendar deleted` lists
    #[arg(long, num_args = 1.., value_delimiter = ',')]
    pub id: Vec<u64>,
    /// The events, tasks and contacts deleted since this time: an age such as 2h, or a time in UTC such as
    /// 2027-01-31T14:00
    #[arg(long, value_name = "WHEN")]
    pub since: Option<Moment>,
    /// The deleted calendar or address book with this title, name or id
    #[arg(long, value_name = "NAME")]
    pub collection: Option<String>,
}

/// What a share allows.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum LevelChoice {
    /// Nothing: stop sharing
    None,
    /// See when the owner is busy
    FreeBusy,
    /// Read, but only the times of private events
    Read,
    /// Also add, change and delete
    Write,
    /// Also see private events, and invite and answer for the owner
    Delegate,
}

impl From<LevelChoice> for ShareLevel {
    fn from(choice: LevelChoice) -> Self {
        match choice {
            LevelChoice::None => Self::None,
            LevelChoice::FreeBusy => Self::FreeBusy,
            LevelChoice::Read => Self::Read,
            LevelChoice::Write => Self::Write,
            LevelChoice::Delegate => Self::Delegate,
        }
    }
}
