//! What a local commit changed in a mailbox.

use std::sync::Arc;

use smallvec::SmallVec;
use sterna_storage_types::{MailboxKey, ModSeq};

use crate::mailstore::records::change_log::RangeChange;
use crate::mailstore::records::keywords::KeywordTable;

/// What a commit changed in a mailbox. A view applies it without reading the store.
#[derive(Debug, Clone)]
pub(in crate::mailstore) struct CommitDelta {
    pub(in crate::mailstore) mailbox: MailboxKey,
    // `from` is the HIGHESTMODSEQ before the commit. `to` is the HIGHESTMODSEQ after it. They are equal
    // if the commit changed only UIDNEXT.
    pub(in crate::mailstore) from: ModSeq,
    pub(in crate::mailstore) to: ModSeq,
    pub(in crate::mailstore) uid_validity: u32,
    pub(in crate::mailstore) uid_next: u32,
    pub(in crate::mailstore) changes: Vec<RangeChange>,
    // The keyword table as of the commit; set if the changed flags may use keywords that no view knows yet.
    pub(in crate::mailstore) keywords: Option<Arc<KeywordTable>>,
}

/// The deltas of one commit, in the order of its changes.
pub(in crate::mailstore) type CommitDeltas = SmallVec<[CommitDelta; 1]>;
