//! Encodes the change log: what each commit changed in a mailbox, by MODSEQ. Adjacent UIDs that got the same
//! flags are encoded as one item, so that setting a flag on thousands of messages takes a few octets.

use bytes::Bytes;
use sterna_storage_kv::table::Counter;
use sterna_storage_kv::{KeyRange, tables};
use sterna_storage_types::{MailboxKey, ModSeq, Result};

use super::keywords::StoredFlags;
use super::message::{put_flags, take_flags};
use crate::mailstore::fates::beside;
use crate::mailstore::varint::{self, Reader};

tables! {
    /// What a commit has changed, in one or more parts; see [`encode`].
    pub(in crate::mailstore) CHANGE_LOG: Bytes {
        key: [b"C", mailbox: MailboxKey, modseq: ModSeq, part: u16],
        database: Mail, stripe: Offset(8), owner: Account,
        ..beside("MESSAGES")
    }
    /// The MODSEQ up to which a change log was trimmed.
    pub(in crate::mailstore) TRIMMED_THROUGH: Counter {
        key: [b"G", mailbox: MailboxKey, b"\x01"],
        database: Mail, stripe: Offset(8), owner: Account,
        ..beside("CHANGE_LOG")
    }
}

/// Returns the keys of the changes after `since` up to and including `until`.
pub(in crate::mailstore) fn range(mailbox: MailboxKey, since: ModSeq, until: ModSeq) -> KeyRange {
    CHANGE_LOG.of(mailbox).between(ModSeq(since.0.saturating_add(1)), until)
}

/// Returns the keys of all changes after `since`.
pub(in crate::mailstore) fn after(mailbox: MailboxKey, since: ModSeq) -> KeyRange {
    let first = CHANGE_LOG.key(mailbox, ModSeq(since.0.saturating_add(1)), 0);
    KeyRange::new(first, CHANGE_LOG.of(mailbox).range().end)
}

/// Size at which no more changes are added to one stored value of the change log, in octets. The value stays
/// below `VALUE_OCTETS` even if its last change has the longest possible flags.
const CHANGE_ENTRY_OCTETS: usize = 64 * 1024;

const VERSION: u8 = 1;

/// A change to a range of UIDs: the messages got new flags or were expunged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::mailstore) struct RangeChange {
    pub(in crate::mailstore) first: u32,
    pub(in crate::mailstore) last: u32,
    /// The flags after the change; `None` if the messages were expunged.
    pub(in crate::mailstore) flags: Option<StoredFlags>,
}

/// Adds the change of one message, in order of UID. Extends the last range if the change continues it.
pub(in crate::mailstore) fn add(changes: &mut Vec<RangeChange>, uid: u32, flags: Option<StoredFlags>) {
    if let Some(run) = changes.last_mut()
        && run.last + 1 == uid
        && run.flags == flags
    {
        run.last = uid;
        return;
    }
    changes.push(RangeChange { first: uid, last: uid, flags });
}

/// Encodes the changes, starting a new value whenever the current value reaches [`CHANGE_ENTRY_OCTETS`].
pub(in crate::mailstore) fn encode(changes: &[RangeChange]) -> Vec<Bytes> {
    let mut parts = Vec::new();
    let mut out = vec![VERSION];
    let mut before = 0;
    for change in changes {
        varint::put(&mut out, u64::from(change.first - before));
        varint::put(&mut out, u64::from(change.last - change.first));
        out.push(u8::from(change.flags.is_some()));
        if let Some(flags) = &change.flags {
            put_flags(&mut out, flags);
        }
        before = change.last;
        if out.len() >= CHANGE_ENTRY_OCTETS {
            parts.push(std::mem::replace(&mut out, vec![VERSION]).into());
            before = 0;
        }
    }
    if out.len() > 1 {
        parts.push(out.into());
    }
    parts
}

/// Decodes one value. Fails with `Corrupt` unless its ranges ascend.
pub(in crate::mailstore) fn decode(value: &[u8]) -> Result<Vec<RangeChange>> {
    let mut from = Reader::versioned(value, VERSION)?;
    let mut changes = Vec::new();
    let mut before = 0u32;
    while !from.is_empty() {
        let first = before.checked_add(from.small()?).filter(|first| *first > before);
        let first = first.ok_or_else(varint::corrupt)?;
        let last = first.checked_add(from.small()?).ok_or_else(varint::corrupt)?;
        let flags = if from.u8()? != 0 { Some(take_flags(&mut from)?) } else { None };
        changes.push(RangeChange { first, last, flags });
        before = last;
    }
    Ok(changes)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use sterna_storage_types::SystemFlags;

    use super::*;

    proptest! {
        #[test]
        fn change_entries_round_trip(states in prop::collection::btree_map(1u32..100_000, prop::option::of(0u8..4), 0..400)) {
            let flags = |bits| StoredFlags { system: SystemFlags::from_bits(bits), ..Default::default() };
            let mut changes = Vec::new();
            states.iter().for_each(|(uid, state)| add(&mut changes, *uid, state.map(flags)));
            let read: Vec<_> = encode(&changes).iter().flat_map(|part| decode(part).expect("decodes")).collect();
            prop_assert_eq!(&read, &changes);
            let uids = read.iter().flat_map(|change| change.first..=change.last);
            prop_assert_eq!(uids.collect::<Vec<_>>(), states.keys().copied().collect::<Vec<_>>());
        }

        #[test]
        fn arbitrary_change_entries_never_panic(value: Vec<u8>) {
            if let Ok(changes) = decode(&value) {
                prop_assert!(changes.windows(2).all(|pair| pair[0].last < pair[1].first));
            }
        }
    }
}
