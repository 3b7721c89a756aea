//! Loss epochs: the upper bits of a MODSEQ count data losses (`docs/develop/decisions.md#skipped-ids`).

use sterna_storage_types::ModSeq;

/// After a data loss, MODSEQs (of 2^63) continue at the next multiple of 2^`SKIPPED_MODSEQ_BITS`. In normal
/// use, no mailbox has enough commits to reach such a multiple. The quotient of a MODSEQ and
/// 2^`SKIPPED_MODSEQ_BITS` therefore changes only at a loss. It shows whether the MODSEQ was assigned before
/// the last loss.
pub(crate) const SKIPPED_MODSEQ_BITS: u32 = 40;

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
