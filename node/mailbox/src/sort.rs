//! Sorts messages by precomputed ranks, which a `Column` stores for each sort key. The sorting itself reads
//! no messages.

use std::sync::Arc;

use sterna_gateway_net::budget::Reservation;
use sterna_storage_mail::mailstore::Snapshot;
use sterna_storage_types::{Uid, UidSet, boxed};

use crate::column_loader::{ColumnLoader, Coverage, OFFLOAD_MESSAGES};
use crate::columns::{Column, ColumnKind, SortKey};
use crate::error::MailboxResult;
use crate::memory::grow;
use crate::message_loader::MessageLoader;
use crate::pacer::compute_if;
use crate::progress::Progress;

/// Memory needed per message during a sort: the message's UID, rank and position, and its share of the sort's
/// buffer.
const OCTETS_PER_MESSAGE: usize = 20;

/// Sorting by a rank is about this many times faster than sorting by a text.
const RANK_SPEEDUP: usize = 10;

/// A sort key and its direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SortCriterion {
    /// What is compared.
    pub key: SortKey,
    /// Whether the order is descending.
    pub reverse: bool,
}

/// Returns the messages of `found` that still exist, in order, and the reservation for that list. The most
/// significant criterion comes first.
#[boxed]
pub async fn sorted(
    loader: MessageLoader<'_>,
    known: &Snapshot,
    found: &UidSet,
    criteria: &[SortCriterion],
    progress: &mut Progress<'_>,
) -> MailboxResult<(Vec<Uid>, Reservation)> {
    let mut kinds = Vec::new();
    let mut reversed = Vec::new();
    for SortCriterion { key, reverse } in criteria {
        // A repeated sort key is skipped, because it would only compare values that are already known to be
        // equal.
        if !kinds.contains(&ColumnKind::Sort(*key)) {
            kinds.push(ColumnKind::Sort(*key));
            reversed.push(*reverse);
        }
    }
    let loader = ColumnLoader { loader, known, coverage: Coverage::Whole };
    let (columns, mut held) = loader.load(progress, &kinds, found).await?;
    let found = columns.iter().fold(found.clone(), |set, column| column.covered(&set));
    let messages = found.len() as usize;
    let octets = held.octets() + messages * OCTETS_PER_MESSAGE;
    grow(&mut held, octets).await?;
    let work = messages * columns.len() / RANK_SPEEDUP;
    let uids = compute_if(work >= OFFLOAD_MESSAGES, move || in_order(&found, &columns, &reversed)).await;
    held.shrink_to(size_of_val(uids.as_slice()));
    Ok((uids, held))
}

/// Sorts messages, each of which must be in all columns. Messages that compare equal keep the order of the
/// mailbox.
fn in_order(found: &UidSet, columns: &[Arc<Column>], reversed: &[bool]) -> Vec<Uid> {
    let uids: Vec<Uid> = found.iter().collect();
    let mut order: Vec<u32> = (0..uids.len() as u32).collect();
    // Runs one stable sort for each criterion, from the last criterion to the first.
    for (column, is_reversed) in columns.iter().zip(reversed).rev() {
        let flip = if *is_reversed { u32::MAX } else { 0 };
        let ranks: Vec<u32> = column.entries(found).map(|(at, _)| column.rank(at) ^ flip).collect();
        // The low half of a key is the current position, which makes the sort stable.
        let key = |(at, position): (&u32, u64)| (u64::from(ranks[*at as usize]) << 32) | position;
        let mut keys: Vec<u64> = order.iter().zip(0..).map(key).collect();
        drop(ranks);
        keys.sort_unstable();
        order = keys.iter().map(|key| order[*key as u32 as usize]).collect();
    }
    order.into_iter().map(|at| uids[at as usize]).collect()
}
