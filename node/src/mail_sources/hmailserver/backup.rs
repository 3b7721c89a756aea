//! What a backup of hMailServer says. Names and addresses are unchecked text.

use sterna_storage::mailstore::Rights;
use sterna_storage::types::Secret;

use super::rule::Rule;
use crate::imap::codec::mailbox_name::{NameEncoding, decode};

/// First level of all public folders. Below it none gets a special use: mail in Trash would expire, and a right on INBOX
/// would allow to send as the mailbox.
pub(super) const PUBLIC_LEVEL: &str = "Public";

/// Decodes the name of a folder. One that is no modified UTF-7 stays as it is.
pub(super) fn decode_name(name: String) -> String {
    decode(name.as_bytes(), NameEncoding::ModifiedUtf7).unwrap_or(name)
}

/// All that is imported, and the number of rules that are not.
#[derive(Debug, Default)]
pub(crate) struct Backup {
    pub(crate) domains: Vec<Domain>,
    /// Each after its superior.
    pub(crate) public_folders: Vec<Folder>,
    pub(crate) groups: Vec<Group>,
    pub(crate) naming: Naming,
    /// Rules of the whole server.
    pub(crate) rules: usize,
}

/// Settings for the paths of folders in rules.
#[derive(Debug)]
pub(crate) struct Naming {
    /// Separates levels.
    pub(super) delimiter: String,
    /// First level of public folders.
    pub(super) public: String,
}

impl Default for Naming {
    fn default() -> Self {
        Self { delimiter: ".".into(), public: "#Public".into() }
    }
}

/// Accounts with common rights on public folders.
#[derive(Debug)]
pub(crate) struct Group {
    pub(super) name: String,
    pub(super) members: Vec<String>,
}

/// The users that a permission is for.
#[derive(Debug)]
pub(crate) enum Holder {
    Account(String),
    Group(String),
    Anyone,
}

#[derive(Debug, Default)]
pub(crate) struct Domain {
    pub(crate) name: String,
    pub(crate) is_active: bool,
    pub(crate) catch_all: Option<String>,
    pub(crate) quota_octets: Option<u64>,
    /// Its domain aliases.
    pub(crate) names: Vec<String>,
    pub(crate) accounts: Vec<Account>,
    /// Address and target of each active alias.
    pub(crate) aliases: Vec<(String, String)>,
    pub(crate) lists: Vec<List>,
}

#[derive(Debug)]
pub(crate) struct Account {
    pub(crate) address: String,
    pub(crate) name: String,
    pub(crate) is_active: bool,
    pub(crate) is_administrator: bool,
    pub(crate) password: Password,
    pub(crate) quota_octets: Option<u64>,
    /// The address, and whether a copy stays.
    pub(crate) forward: Option<(String, bool)>,
    pub(crate) folders: Vec<Folder>,
    /// In the order in which they apply.
    pub(crate) rules: Vec<Rule>,
    /// What it has that is not imported, such as `signature`.
    pub(crate) left_out: Vec<&'static str>,
}

#[derive(Debug)]
pub(crate) enum Password {
    Plain(Secret<String>),
    /// In a form that logins can verify.
    Hash(Secret<String>),
    /// With the reason.
    Unusable(&'static str),
}

/// A distribution list.
#[derive(Debug)]
pub(crate) struct List {
    pub(crate) address: String,
    pub(crate) is_active: bool,
    pub(crate) senders: ListSenders,
    pub(crate) members: Vec<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ListSenders {
    Anyone,
    Members,
    Domain,
    Only(String),
}

#[derive(Debug, Default)]
pub(crate) struct Folder {
    /// Decoded names, outermost first.
    pub(crate) levels: Vec<String>,
    pub(crate) is_subscribed: bool,
    /// In the order of their UIDs.
    pub(crate) messages: Vec<Message>,
    /// Only public folders have any. Without them, those of the superior apply.
    pub(crate) permissions: Vec<(Holder, Rights)>,
}

#[derive(Debug)]
pub(crate) struct Message {
    /// Without a folder: `{GUID}.eml`.
    pub(crate) file_name: String,
    pub(crate) uid: u64,
    /// One bit each: seen, deleted, flagged, answered, draft, and some that IMAP does not have.
    pub(crate) flags: u64,
    /// When it arrived, as `2027-01-31 14:00:00` in the server's time zone.
    pub(crate) created: String,
}
