//! Stored record of an imported message.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::tables;
use sterna_storage_types::{AccountId, ImportId};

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
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(in crate::mailstore) struct ImportRecord {
    /// Hash of the message's text. For a folder, its id.
    pub(in crate::mailstore) content: ImportId,
}

impl Record for ImportRecord {
    const VERSION: u8 = 1;
}
