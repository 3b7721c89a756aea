//! The contents of a backup of hMailServer. Names and addresses are not validated.

use sterna_node_mailbox::mailbox_name::{NameEncoding, decode};
use sterna_storage_mail::mailstore::Rights;
use sterna_storage_types::Secret;

use super::rule::Rule;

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
pub struct Backup {
    /// The domains, with their accounts.
    pub domains: Vec<Domain>,
    /// The public folders. Each folder comes after its parent.
    pub public_folders: Vec<Folder>,
    /// The groups that permissions of public folders can name.
    pub groups: Vec<Group>,
    /// How rules write the paths of folders.
    pub naming: Naming,
    /// Number of server-wide rules.
    pub rules: usize,
}

/// Settings that determine the format of folder paths in hMailServer's rules.
#[derive(Debug)]
pub struct Naming {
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
pub struct Group {
    pub(super) name: String,
    pub(super) members: Vec<String>,
}

/// The users to whom a permission applies.
#[derive(Debug)]
pub enum Holder {
    /// The account with this address.
    Account(String),
    /// The members of the group with this name.
    Group(String),
    /// All users.
    Anyone,
}

/// A domain with its accounts, aliases and lists.
#[derive(Debug, Default)]
pub struct Domain {
    /// Its name, as the backup writes it.
    pub name: String,
    /// Whether the domain is enabled.
    pub is_active: bool,
    /// Address that receives mail for unknown addresses.
    pub catch_all: Option<String>,
    /// Quota of all its accounts together; `None` without a limit.
    pub quota_octets: Option<u64>,
    /// The names of the domain's aliases.
    pub names: Vec<String>,
    /// Its accounts, in the order of the backup.
    pub accounts: Vec<Account>,
    /// Address and target of each active alias.
    pub aliases: Vec<(String, String)>,
    /// Its distribution lists, including inactive ones.
    pub lists: Vec<List>,
}

/// An account with its folders and rules.
#[derive(Debug)]
pub struct Account {
    /// Its address, as the backup writes it.
    pub address: String,
    /// The person's name.
    pub name: String,
    /// Whether the account is enabled.
    pub is_active: bool,
    /// Whether it administers its domain or the server.
    pub is_administrator: bool,
    /// Its password, as far as it can be imported.
    pub password: Password,
    /// Its quota; `None` without a limit.
    pub quota_octets: Option<u64>,
    /// The forwarding address, and whether the account keeps a copy.
    pub forward: Option<(String, bool)>,
    /// Its folders, with their messages.
    pub folders: Vec<Folder>,
    /// The account's rules, in the order in which they apply.
    pub rules: Vec<Rule>,
    /// Features of the account that are not imported, such as `signature`.
    pub left_out: Vec<&'static str>,
}

/// The password of an account.
#[derive(Debug)]
pub enum Password {
    /// The password itself, which the import hashes.
    Plain(Secret<String>),
    /// A hash in a form that logins can verify.
    Hash(Secret<String>),
    /// The password cannot be imported, for this reason.
    Unusable(&'static str),
}

/// A distribution list.
#[derive(Debug)]
pub struct List {
    /// Its address, as the backup writes it.
    pub address: String,
    /// Whether the list is enabled.
    pub is_active: bool,
    /// The addresses that may write to it.
    pub senders: ListSenders,
    /// Whether a sender must also have logged in.
    pub needs_login: bool,
    /// Addresses of its members.
    pub members: Vec<String>,
}

/// The addresses that may write to a distribution list.
#[derive(Debug, PartialEq, Eq)]
pub enum ListSenders {
    /// All addresses.
    Anyone,
    /// The members of the list.
    Members,
    /// The addresses in the list's domain.
    Domain,
    /// Only this address.
    Only(String),
}

/// A folder of an account, or a public folder.
#[derive(Debug, Default)]
pub struct Folder {
    /// Decoded levels of the folder's name, outermost first.
    pub levels: Vec<String>,
    pub(crate) is_subscribed: bool,
    /// The folder's messages, in the order of their UIDs.
    pub messages: Vec<Message>,
    /// Only public folders have permissions. A folder without permissions inherits the permissions of its
    /// parent.
    pub permissions: Vec<(Holder, Rights)>,
}

/// A message of a folder. Its text is in a file in the data folder.
#[derive(Debug)]
pub struct Message {
    /// The file name without a path: `{GUID}.eml`.
    pub(crate) file_name: String,
    pub(crate) uid: u64,
    /// The flags, one bit each: seen, deleted, flagged, answered, draft, and some flags that IMAP does not
    /// have.
    pub(crate) flags: u64,
    /// When the message arrived, such as `2027-01-31 14:00:00` in the server's time zone.
    pub(crate) created: String,
}
