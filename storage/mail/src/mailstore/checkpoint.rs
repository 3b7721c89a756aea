//! Encodes checkpoints. A checkpoint is a stored snapshot of a mailbox, split by UID into blocks (also called
//! parts). A checkpoint may be out of date; message records and counters are authoritative.
//!
//! ```text
//! version u8 (1)   form u8 (0: columns follow; 1: they would be too long, read the message records instead)
//! flag sets: count, then each as in a message record
//! messages: count
//! UIDs, in runs of adjacent ones:         gap after the previous run, length - 1         until each has one
//! MODSEQs, in runs of equal differences:  difference from the previous one, length - 1
//! flag sets, in runs of equal ones:       number of the set, length - 1
//! ```

use std::collections::HashMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::tables;
use sterna_storage_types::{MailboxKey, ModSeq, Result};

use super::fates::COMPUTED;
use super::varint::{self, Reader};
use crate::mailstore::records::keywords::KeywordTable;
use crate::mailstore::records::message::{put_flags, take_flags};
use crate::mailstore::snapshots::chunk::Columns;
use crate::mailstore::snapshots::flag_sets::{FlagSetId, FlagSetTable};
use crate::mailstore::snapshots::run::Run;
use crate::mailstore::snapshots::snapshot::Snapshot;

tables! {
    /// The header of a checkpoint.
    pub(in crate::mailstore) CHECKPOINT_HEADERS: CheckpointHeader {
        key: [b"g", mailbox: MailboxKey, b"\0"],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// A block of a checkpoint.
    pub(in crate::mailstore) CHECKPOINT_PARTS: Bytes {
        key: [b"g", mailbox: MailboxKey, b"\x01", part: u32],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// A random value that identifies the current writer while a checkpoint is rewritten in several transactions.
    pub(in crate::mailstore) CHECKPOINT_WRITERS: Bytes {
        key: [b"g", mailbox: MailboxKey, b"\x02"],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
}

/// UIDs per part of a checkpoint; a change rewrites one part. A part takes about 20 octets if its messages
/// never changed, and 16 KiB if each message has its own flags and MODSEQ. Smaller in unit tests, so that
/// small mailboxes have several parts.
const CHECKPOINT_PART_UIDS: u32 = if cfg!(test) { 8 } else { 4096 };
/// Longest part of a checkpoint, in octets: below `VALUE_OCTETS`. Outside unit tests, only a part with
/// thousands of different keyword sets exceeds this limit.
const CHECKPOINT_PART_OCTETS: usize = if cfg!(test) { 48 } else { 90_000 };

const VERSION: u8 = 1;
const COLUMNS: u8 = 0;
const RECORDS: u8 = 1;

/// Header of a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct CheckpointHeader {
    /// Every block includes all commits up to and including this MODSEQ. Some blocks may include later
    /// commits too.
    pub(in crate::mailstore) modseq: ModSeq,
}

impl Record for CheckpointHeader {
    const VERSION: u8 = 1;
}

/// Returns the UIDs that belong to a block.
pub(in crate::mailstore) fn block_uids(part: u32) -> RangeInclusive<u32> {
    let first = part.saturating_mul(CHECKPOINT_PART_UIDS);
    first.max(1)..=first.saturating_add(CHECKPOINT_PART_UIDS - 1)
}

/// Returns the number and the encoded value of each block that has messages, in ascending order.
pub(in crate::mailstore) fn encode_blocks(snapshot: &Snapshot) -> impl Iterator<Item = (u32, Bytes)> {
    let mut messages = snapshot.messages().peekable();
    std::iter::from_fn(move || {
        let part = messages.peek()?.uid.get() / CHECKPOINT_PART_UIDS;
        let mut columns = Columns::default();
        while let Some(message) = messages.next_if(|next| next.uid.get() / CHECKPOINT_PART_UIDS == part) {
            columns.push(message.uid.get(), message.modseq.0, message.flags_id);
        }
        let value = encode(&columns, part, &snapshot.table);
        let fits = value.len() <= CHECKPOINT_PART_OCTETS;
        Some((part, if fits { value } else { vec![VERSION, RECORDS] }.into()))
    })
}

pub(in crate::mailstore) fn encode(columns: &Columns, part: u32, table: &FlagSetTable) -> Vec<u8> {
    let mut numbers = HashMap::<FlagSetId, u64>::new();
    let mut sets = Vec::new();
    let flags = columns.flags.iter().map(|id| {
        let next = numbers.len() as u64;
        *numbers.entry(*id).or_insert_with(|| {
            put_flags(&mut sets, table.stored(*id));
            next
        })
    });
    let flags: Vec<u64> = flags.collect();
    let mut out = vec![VERSION, COLUMNS];
    varint::put(&mut out, numbers.len() as u64);
    out.extend_from_slice(&sets);
    varint::put(&mut out, columns.uids.len() as u64);
    let mut before = block_uids(part).start() - 1;
    for run in columns.uids.chunk_by(|uid, next| uid + 1 == *next) {
        varint::put(&mut out, u64::from(run[0] - before - 1));
        varint::put(&mut out, run.len() as u64 - 1);
        before = run[0] + (run.len() as u32 - 1);
    }
    let mut before = 0u64;
    let differences: Vec<i64> = columns
        .modseqs
        .iter()
        .map(|modseq| modseq.wrapping_sub(std::mem::replace(&mut before, *modseq)).cast_signed())
        .collect();
    for run in differences.chunk_by(|one, other| one == other) {
        varint::put_signed(&mut out, run[0]);
        varint::put(&mut out, run.len() as u64 - 1);
    }
    for run in flags.chunk_by(|one, other| one == other) {
        varint::put(&mut out, run[0]);
        varint::put(&mut out, run.len() as u64 - 1);
    }
    out
}

/// Returns the messages of a block, or `None` if the message records must be read instead. Fails with
/// `Corrupt` if the value is not valid output of [`encode_blocks`].
pub(in crate::mailstore) fn decode(
    value: &[u8],
    part: u32,
    table: &mut FlagSetTable,
    keywords: &KeywordTable,
) -> Result<Option<Vec<Run>>> {
    let mut from = Reader::versioned(value, VERSION)?;
    match from.u8()? {
        COLUMNS => {}
        RECORDS if from.is_empty() => return Ok(None),
        _ => return Err(varint::corrupt()),
    }
    let most = CHECKPOINT_PART_UIDS as usize;
    let count = Some(from.small::<usize>()?).filter(|sets| *sets <= most).ok_or_else(varint::corrupt)?;
    let mut sets = Vec::with_capacity(count);
    for _ in 0..count {
        sets.push(table.intern(&take_flags(&mut from)?, keywords));
    }
    let count = Some(from.small::<u32>()?)
        .filter(|count| *count <= CHECKPOINT_PART_UIDS)
        .ok_or_else(varint::corrupt)?;
    let last_of_part = *block_uids(part).end();
    let mut before = block_uids(part).start() - 1;
    let mut uids = read_runs::<u32>(&mut from, count, Reader::small)?;
    for (gap, length) in &mut uids {
        let first =
            before.checked_add(1).and_then(|next| next.checked_add(*gap)).ok_or_else(varint::corrupt)?;
        let last = first.checked_add(*length - 1).filter(|last| *last <= last_of_part);
        (*gap, before) = (first, last.ok_or_else(varint::corrupt)?);
    }
    let mut steps = read_runs(&mut from, count, Reader::signed)?;
    let mut flags = read_runs::<usize>(&mut from, count, Reader::small)?;
    if !from.is_empty() {
        return Err(varint::corrupt());
    }
    // A `Run` ends wherever any of the three columns begins a new run.
    let mut runs = Vec::with_capacity(uids.len().max(steps.len()).max(flags.len()));
    let mut at = [0; 3];
    let mut modseq = 0u64;
    while let (Some((uid, a)), Some((step, b)), Some((set, c))) =
        (uids.get_mut(at[0]), steps.get_mut(at[1]), flags.get_mut(at[2]))
    {
        let length = (*a).min(*b).min(*c);
        let flags = *sets.get(*set).ok_or_else(varint::corrupt)?;
        let run = Run { uid: *uid, modseq: modseq.wrapping_add_signed(*step), length, step: *step, flags };
        runs.push(run);
        (*uid, modseq) = (uid.wrapping_add(length), run.modseq_at(length - 1));
        for (left, at) in [a, b, c].into_iter().zip(&mut at) {
            *left -= length;
            *at += usize::from(*left == 0);
        }
    }
    Ok(Some(runs))
}

// Reads runs until they cover `count` items. Each run consists of a value and the length of the run.
fn read_runs<'a, T>(
    from: &mut Reader<'a>,
    count: u32,
    read: fn(&mut Reader<'a>) -> Result<T>,
) -> Result<Vec<(T, u32)>> {
    let mut runs = Vec::new();
    let mut left = count;
    while left > 0 {
        let value = read(from)?;
        let length = from.small::<u32>()?.checked_add(1).filter(|length| *length <= left);
        let length = length.ok_or_else(varint::corrupt)?;
        left -= length;
        runs.push((value, length));
    }
    Ok(runs)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use proptest::prelude::*;
    use sterna_storage_types::SystemFlags;

    use super::*;
    use crate::mailstore::records::keywords::StoredFlags;
    use crate::mailstore::snapshots::chunk::ChunkWriter;

    type Messages = BTreeMap<u32, (u64, StoredFlags)>;

    fn flags() -> impl Strategy<Value = StoredFlags> {
        (0u8..32, prop::collection::btree_set(0u16..20, 0..3)).prop_map(|(system, keywords)| StoredFlags {
            system: SystemFlags::from_bits(system),
            keywords: keywords.into_iter().collect(),
        })
    }

    fn snapshot_of(messages: &Messages) -> Snapshot {
        let mut table = FlagSetTable::default();
        let mut columns = Columns::default();
        for (uid, (modseq, flags)) in messages {
            columns.push(*uid, *modseq, table.intern(flags, &KeywordTable::default()));
        }
        let chunks = ChunkWriter::split(&table, &columns);
        let mut snapshot = Snapshot::empty(1);
        snapshot.table = Arc::new(table);
        snapshot.with_chunks(chunks)
    }

    proptest! {
        #[test]
        fn checkpoint_blocks_round_trip(
            runs in prop::collection::vec((1u32..12, 1u32..20, any::<u64>(), flags(), 0i64..3), 0..12),
        ) {
            let mut messages = Messages::new();
            let mut uid = 0;
            for (gap, length, modseq, flags, step) in runs {
                uid += gap;
                for number in 0..length {
                    let modseq = modseq.wrapping_add_signed(step * i64::from(number));
                    messages.insert(uid, (modseq, flags.clone()));
                    uid += 1;
                }
            }
            let snapshot = snapshot_of(&messages);
            let mut table = FlagSetTable::default();
            let mut runs = Vec::new();
            let mut by_records = Vec::new();
            for (part, value) in encode_blocks(&snapshot) {
                prop_assert!(value.len() <= CHECKPOINT_PART_OCTETS);
                match decode(&value, part, &mut table, &KeywordTable::default()).expect("decodes") {
                    Some(block) => runs.extend(block),
                    None => by_records.push(block_uids(part)),
                }
            }
            let columns = Columns::from_runs(&runs);
            let read = (0..columns.len())
                .map(|at| (columns.uids[at], (columns.modseqs[at], table.stored(columns.flags[at]).clone())));
            messages.retain(|uid, _| !by_records.iter().any(|part| part.contains(uid)));
            prop_assert_eq!(read.collect::<Vec<_>>(), messages.into_iter().collect::<Vec<_>>());
        }

        #[test]
        fn arbitrary_checkpoint_blocks_never_panic(value: Vec<u8>, part: u32, formed: bool) {
            let value = if formed { [&[VERSION, COLUMNS][..], &value].concat() } else { value };
            if let Ok(Some(runs)) = decode(&value, part, &mut FlagSetTable::default(), &KeywordTable::default()) {
                let columns = Columns::from_runs(&runs);
                prop_assert!(columns.uids.iter().all(|uid| block_uids(part).contains(uid)));
                prop_assert!(columns.uids.is_sorted_by(|uid, next| uid < next));
                prop_assert_eq!((columns.modseqs.len(), columns.flags.len()), (columns.len(), columns.len()));
            }
        }
    }
}
