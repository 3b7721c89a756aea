//! Stored record of an imported message.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::tables;
use sterna_storage_types::{AccountId, Flags, ImportId, MailboxId, Timestamp};

use crate::mailstore::import_step::{FollowedFolder, Link, LinkName, Place};

tables! {
    /// What an import or a merge has stored in an account, and what an import has seen of its source.
    pub(in crate::mailstore) IMPORTS: ImportRecord {
        key: [b"J", account: AccountId, id: ImportId],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: Dropped("an import into a restored account recognizes its messages by their texts"),
        merge: Dropped("a repeated import recognizes merged messages by their texts"),
        deletion: Cleared,
        ..presets::INTERNAL
    }
}

/// The account has imported the message or folder with this id.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::mailstore) struct ImportRecord {
    /// Hash of the message's text. For a folder, its id.
    pub(in crate::mailstore) content: ImportId,
    /// Under the id of a source: the id of its copy. Release 1.0 does not record it.
    #[serde(default)]
    pub(in crate::mailstore) copy: Option<ImportId>,
    /// Under the id of a copy: the stored message. Release 1.0 does not record it.
    #[serde(default)]
    pub(in crate::mailstore) stored: Option<StoredCopy>,
    /// Under the id of a source: its flags during the last import. Several sources can have the same copy.
    #[serde(default)]
    pub(in crate::mailstore) source_flags: Option<Flags>,
    /// A record of an import that follows its source. Former releases never read the rows that have one, except those
    /// with `Taken`.
    #[serde(default)]
    pub(in crate::mailstore) followed: Option<Followed>,
    /// When the account was first seen to lack the message, by the store clock.
    #[serde(default)]
    pub(in crate::mailstore) missing_since: Option<Timestamp>,
}

/// The kinds of records of an import that follows its source.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::mailstore) enum Followed {
    /// The last pass of a source, its token, or the first UID of a mailbox that is not indexed.
    Counter(u64),
    Folder(FollowedFolder),
    Link(Link),
    Copy(LocalCopy),
    /// A message that was indexed, but not read.
    Unhashed(Place),
    /// The row is the record of a copy as former releases know it, and a link has replaced it.
    Taken,
}

/// A message that the account has, or has had.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::mailstore) struct LocalCopy {
    /// Where it was last seen.
    pub(in crate::mailstore) place: Option<Place>,
    /// Whether an import has stored it. An import deletes no other mail.
    pub(in crate::mailstore) is_imported: bool,
    /// The messages of sources that it is the copy of.
    pub(in crate::mailstore) links: Vec<LinkName>,
}

/// Where an import has stored a message.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::mailstore) struct StoredCopy {
    pub(in crate::mailstore) mailbox: MailboxId,
    pub(in crate::mailstore) uid: u32,
}

impl ImportRecord {
    pub(in crate::mailstore) fn new(content: ImportId) -> Self {
        Self { content, copy: None, stored: None, source_flags: None, followed: None, missing_since: None }
    }
}

impl Record for ImportRecord {
    const VERSION: u8 = 1;
}
