//! What a node of a backup region records in its holding store beside the queue entries.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::tables;
use sterna_storage_types::{BodyId, QueueId, Timestamp};

use super::hand_overs::Receipt;

tables! {
    /// A copy for another node of the region, by the id of the original's body.
    pub HELD_COPIES: HeldCopy {
        key: [b"oc", original: BodyId],
        database: Node, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// A message that was handed over, and is kept for the standbys.
    pub KEPT_MESSAGES: Kept {
        key: [b"ok", body: BodyId],
        database: Node, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
}

/// A held message on the node that has accepted it. Stored in other records and sent to nodes, so it must not change.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Original {
    /// Its queue id on that node.
    pub id: QueueId,
    /// When the message was accepted, by the clock of that node's holding store.
    pub created: Timestamp,
    /// Its body on that node. This id identifies the hand-over, whichever node makes it.
    pub body: BodyId,
    /// Length of the body, in octets.
    pub body_size: u64,
}

/// A copy of a message that another node has accepted.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct HeldCopy {
    /// The accepting node.
    pub node: u64,
    /// The message on that node.
    pub original: Original,
    /// The body in this holding store: the message, followed by its encoded envelope.
    pub body: BodyId,
    /// Set once this node knows that the message was handed over.
    pub receipt: Option<Receipt>,
}

impl Record for HeldCopy {
    const VERSION: u8 = 1;
}

/// A message that the primary region has, and that a standby may still lack.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Kept {
    /// Its queue id in the holding store.
    pub id: QueueId,
    /// Its body in the holding store.
    pub body: BodyId,
    /// Length of the body, in octets.
    pub body_size: u64,
    /// What the primary region has made of it.
    pub receipt: Receipt,
}

impl Record for Kept {
    const VERSION: u8 = 1;
}
