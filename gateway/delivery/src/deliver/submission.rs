//! What the envelope of a queue entry says about a message that an account has scheduled or wants to follow. These
//! structs are stored inside the envelope, so their fields must not change.

use serde::{Deserialize, Serialize};
use sterna_storage_types::{AccountId, Address, Timestamp};

/// A message that its sender wants released later (RFC 4865).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FutureRelease {
    /// The sender's request, as a DSN quotes it.
    pub request: String,
    /// When the message arrived, by the wall clock.
    pub arrived: Timestamp,
    /// The time of release by the wall clock.
    pub at: Timestamp,
    /// The time of release by the store clock.
    pub due: Timestamp,
    /// The author's address. At the release, the sender must still be allowed to use it, and its domain signs.
    pub author: Address,
    /// Whether the wait is over.
    pub is_released: bool,
}

/// Links a queue entry to the stored submission that shows its delivery status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrackedSubmission {
    /// The account that has the submission.
    pub account: AccountId,
    /// For each address that the sender has named, the positions of the recipients to which it has resolved.
    pub recipients: Vec<Vec<u32>>,
}
