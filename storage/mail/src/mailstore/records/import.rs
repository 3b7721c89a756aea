//! Stored record of an imported message.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::ImportId;

/// `J acct id`: the account has imported the message or folder with this id.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(in crate::mailstore) struct ImportRecord {
    /// Hash of the message's text. For a folder, its id.
    pub(in crate::mailstore) content: ImportId,
}

impl Record for ImportRecord {
    const VERSION: u8 = 1;
}
