//! The size of the metadata.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The size of the metadata, before compression and replication.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct MetadataSizeView {
    /// Length of all keys and values.
    pub octets: u64,
    /// The tables that have keys, the largest first.
    pub tables: Vec<TableSizeView>,
}

/// The size of a table of the metadata.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TableSizeView {
    /// Its name in the source code, which a release may change. `UNKNOWN` stands for the tables of other releases.
    pub name: String,
    /// Number of keys.
    pub keys: u64,
    /// Length of its keys and values.
    pub octets: u64,
    /// Length of its keys alone.
    pub key_octets: u64,
}
