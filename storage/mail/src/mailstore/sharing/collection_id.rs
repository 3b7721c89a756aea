//! The ids of calendars and address books, under which their access control lists are stored.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::key_part;
use sterna_storage_types::MailboxId;

/// Set in the id of each collection. The ids of mailboxes count up from 1, and never reach it.
const COLLECTION_BIT: u64 = 1 << 63;

/// Id of a collection in its account. Never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CollectionId(u64);

key_part!(CollectionId(u64));

impl CollectionId {
    /// Creates an id from the lower 63 bits. Reverses [`Self::get`].
    pub const fn new(bits: u64) -> Self {
        Self(bits | COLLECTION_BIT)
    }

    /// Returns the number.
    pub const fn get(self) -> u64 {
        self.0
    }

    /// Returns the id that stands for the collection in the tables of shares.
    pub(in crate::mailstore) fn as_mailbox(self) -> MailboxId {
        MailboxId(self.0)
    }

    /// Returns the collection for which an id in the tables of shares stands, if any.
    pub(in crate::mailstore) fn of_mailbox(id: MailboxId) -> Option<Self> {
        (id.0 & COLLECTION_BIT != 0).then_some(Self(id.0))
    }
}
