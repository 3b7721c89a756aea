//! Reads what the change log of a mailbox says last about each UID.

use std::collections::BTreeMap;

use sterna_storage_kv::consistency::{Fault, Inspection};
use sterna_storage_types::{MailboxKey, Result};

use crate::mailstore::records::change_log::{self, CHANGE_LOG, RangeChange};
use crate::mailstore::records::keywords::StoredFlags;

/// For each UID, the MODSEQ of its last change, and its flags after it; `None` if it was expunged.
pub(super) type Logged = BTreeMap<u32, (u64, Option<StoredFlags>)>;

/// Reads the log. Reports the entries that cannot be decoded.
pub(super) async fn read(mail: &mut Inspection<'_>, mailbox: MailboxKey) -> Result<Logged> {
    let mut changes = Vec::new();
    let mut entries = CHANGE_LOG.rows_in(CHANGE_LOG.of(mailbox).range());
    while let Some((key, (_, modseq, _), value)) = entries.next(mail).await? {
        match change_log::decode(&value) {
            Ok(decoded) => changes.extend(decoded.into_iter().map(|change| (modseq.0, change))),
            Err(_) => mail.note(key, Fault::Undecodable, None),
        }
    }
    Ok(latest(changes))
}

/// Goes backwards and skips the ranges that are decided, because each of many changes may cover the whole mailbox.
fn latest(changes: Vec<(u64, RangeChange)>) -> Logged {
    let mut logged = Logged::new();
    let mut decided = BTreeMap::<u32, u32>::new();
    for (modseq, RangeChange { first, last, flags }) in changes.into_iter().rev() {
        let before = decided.range(..=last).rev().map(|(first, last)| (*first, *last));
        let overlapping: Vec<_> = before.take_while(|(_, end)| *end >= first).collect();
        let mut joined = (first, last);
        let mut next = u64::from(first);
        let mut decide =
            |uids: std::ops::Range<u64>| logged.extend(uids.map(|uid| (uid as u32, (modseq, flags.clone()))));
        for (start, end) in overlapping.into_iter().rev() {
            decide(next..start.into());
            next = u64::from(end) + 1;
            joined = (joined.0.min(start), joined.1.max(end));
            decided.remove(&start);
        }
        decide(next..u64::from(last) + 1);
        decided.insert(joined.0, joined.1);
    }
    logged
}
