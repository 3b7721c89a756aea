//! Loss epochs: the upper bits of a MODSEQ count data losses (`docs/develop/decisions/0015`).

use crate::limits::SKIPPED_MODSEQ_BITS;
use crate::types::ModSeq;

/// Returns the number of data losses before this MODSEQ.
pub(in crate::mailstore) fn loss_epoch(modseq: ModSeq) -> u64 {
    modseq.0 >> SKIPPED_MODSEQ_BITS
}

/// Returns the MODSEQ to use when a client asks for the changes after `since`. The result is `since` itself,
/// or 0 if data was lost after `since`. After such a loss the client may have seen changes that are lost, so
/// it must get all messages again.
pub(in crate::mailstore) fn reliable_since(since: ModSeq, highest: ModSeq) -> ModSeq {
    if loss_epoch(since) < loss_epoch(highest) { ModSeq(0) } else { since }
}
