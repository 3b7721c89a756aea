//! The records of mail filter scripts.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;

use crate::model::Maker;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct ScriptRecord {
    pub(crate) text: String,
    /// Identifies the script across renames; `None` if an earlier release has stored it.
    #[serde(default)]
    pub(crate) id: Option<[u8; 8]>,
    /// See [`ScriptSet::paused`](crate::ScriptSet::paused).
    #[serde(default)]
    pub(crate) is_paused: bool,
    /// Whether the pause has made it inactive.
    #[serde(default)]
    pub(crate) was_active: bool,
    #[serde(default)]
    pub(crate) maker: Maker,
}

impl Record for ScriptRecord {
    const VERSION: u8 = 1;
}

impl ScriptRecord {
    /// Returns the id of the script, which is stored under this name.
    pub(crate) fn id(&self, name: &str) -> [u8; 8] {
        let of_name = || *blake3::hash(name.as_bytes()).as_bytes().first_chunk().expect("32 octets");
        self.id.unwrap_or_else(of_name)
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ActiveScriptRecord {
    pub(crate) name: String,
}

impl Record for ActiveScriptRecord {
    const VERSION: u8 = 1;
}
