//! Stored record of an imported message.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::tables;
use sterna_storage_types::{AccountId, Flags, ImportId, MailboxId};

tables! {
    /// What an import or a merge has stored in an account.
    pub(in crate::mailstore) IMPORTS: ImportRecord {
        key: [b"J", account: AccountId, id: ImportId],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: Dropped("an import into an account that is created again stores all messages"),
        merge: Dropped("a merge records ids of its own, so a repeated import stores the messages again"),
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
}

/// Where an import has stored a message.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::mailstore) struct StoredCopy {
    pub(in crate::mailstore) mailbox: MailboxId,
    pub(in crate::mailstore) uid: u32,
}

impl ImportRecord {
    pub(in crate::mailstore) fn new(content: ImportId) -> Self {
        Self { content, copy: None, stored: None, source_flags: None }
    }
}

impl Record for ImportRecord {
    const VERSION: u8 = 1;
}
