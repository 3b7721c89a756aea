//! The contents of a backup of hMailServer. Names and addresses are not validated.

use sterna_storage::mailstore::Rights;
use sterna_storage::types::Secret;

use super::rule::Rule;
use crate::imap::codec::mailbox_name::{NameEncoding, decode};

/// The first level in the names of all imported public folders. Nesting them under this level keeps them
/// from being treated as special folders. At the top level, mail in a public Trash would expire, and an ACL
/// right on a public INBOX would allow a user to send from the address of the shared mailbox.
pub(super) const PUBLIC_LEVEL: &str = "Public";

/// Decodes the name of a folder. A name that is not valid modified UTF-7 is returned unchanged.
pub(super) fn decode_name(name: String) -> String {
    decode(name.as_bytes(), NameEncoding::ModifiedUtf7).unwrap_or(name)
}

/// The parts of a backup that are imported. Server-wide rules are only counted, not imported.
#[derive(Debug, Default)]
pub(crate) struct Backup {
    pub(crate) domains: Vec<Domain>,
    /// The public folders. Each folder comes after its parent.
    pub(crate) public_folders: Vec<Folder>,
    pub(crate) groups: Vec<Group>,
    pub(crate) naming: Naming,
    /// Number of server-wide rules.
    pub(crate) rules: usize,
}

/// Settings that determine the format of folder paths in hMailServer's rules.
#[derive(Debug)]
pub(crate) struct Naming {
    /// The separator between the levels of a path.
    pub(super) delimiter: String,
    /// The first level in the path of a public folder.
    pub(super) public: String,
}

impl Default for Naming {
    fn default() -> Self {
        Self { delimiter: ".".into(), public: "#Public".into() }
    }
}

/// A group of accounts that share the same rights on public folders.
#[derive(Debug)]
pub(crate) struct Group {
    pub(super) name: String,
    pub(super) members: Vec<String>,
}

/// The users to whom a permission applies.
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
    /// The names of the domain's aliases.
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
    /// The forwarding address, and whether the account keeps a copy.
    pub(crate) forward: Option<(String, bool)>,
    pub(crate) folders: Vec<Folder>,
    /// The account's rules, in the order in which they apply.
    pub(crate) rules: Vec<Rule>,
    /// Features of the account that are not imported, such as `signature`.
    pub(crate) left_out: Vec<&'static str>,
}

#[derive(Debug)]
pub(crate) enum Password {
    Plain(Secret<String>),
    /// A hash in a form that logins can verify.
    Hash(Secret<String>),
    /// The password cannot be imported, for this reason.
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
    /// Decoded levels of the folder's name, outermost first.
    pub(crate) levels: Vec<String>,
    pub(crate) is_subscribed: bool,
    /// The folder's messages, in the order of their UIDs.
    pub(crate) messages: Vec<Message>,
    /// Only public folders have permissions. A folder without permissions inherits the permissions of its
    /// parent.
    pub(crate) permissions: Vec<(Holder, Rights)>,
}

#[derive(Debug)]
pub(crate) struct Message {
    /// The file name without a path: `{GUID}.eml`.
    pub(crate) file_name: String,
    pub(crate) uid: u64,
    /// The flags, one bit each: seen, deleted, flagged, answered, draft, and some flags that IMAP does not
    /// have.
    pub(crate) flags: u64,
    /// When the message arrived, such as `2027-01-31 14:00:00` in the server's time zone.
    pub(crate) created: String,
}
