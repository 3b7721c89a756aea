//! Reads a range that has keys in all stripes, and merges them in order.

use std::collections::VecDeque;

use bytes::Bytes;
use futures::future::try_join_all;
use sterna_storage_types::Result;

use super::stripes::{self, STRIPES};
use crate::engine::{Chunk, ChunkLimit};
use crate::range::{KeyRange, key_after};

/// The pairs that were read from one stripe.
struct Cursor {
    stripe: u8,
    pairs: VecDeque<(Bytes, Bytes)>,
    unread: Option<KeyRange>,
    limit: ChunkLimit,
}

impl Cursor {
    fn new(stripe: u8, range: KeyRange, limit: ChunkLimit, chunk: Chunk) -> Self {
        let unread = chunk.pairs.last().filter(|_| chunk.more).map(|(last, _)| match limit.reverse {
            true => KeyRange::new(range.begin, last.clone()),
            false => KeyRange::new(key_after(last), range.end),
        });
        Self { stripe, pairs: chunk.pairs.into(), unread, limit }
    }
}

/// Returns the next pairs of the range. `read` returns those of one stripe.
pub(super) async fn read<F: Future<Output = Result<Chunk>>>(
    range: KeyRange,
    limit: ChunkLimit,
    read: impl Fn(u8, KeyRange, ChunkLimit) -> F,
) -> Result<Chunk> {
    // A scan spends most of its steps within large accounts, which need no other stripe.
    if let Some(account) = stripes::first_account(&range).filter(|_| !limit.reverse) {
        let chunk = read(stripes::of_key(&account.begin), account, limit).await?;
        if chunk.more {
            return Ok(chunk);
        }
    }
    // The keys are not spread evenly, so each stripe gives a third more than its share.
    let share = |whole: usize| (whole / 24 + 1).min(whole);
    let first = ChunkLimit { pairs: share(limit.pairs), octets: share(limit.octets), ..limit };
    let chunks = try_join_all((0..STRIPES).map(|stripe| read(stripe, range.clone(), first))).await?;
    let cursors = (0..).zip(chunks).map(|(stripe, chunk)| Cursor::new(stripe, range.clone(), first, chunk));
    let mut cursors: Vec<_> = cursors.filter(|cursor| !cursor.pairs.is_empty()).collect();
    // The cursor with the next pair is the last one.
    let order = |one: &Cursor, other: &Cursor| {
        let order = other.pairs[0].0.cmp(&one.pairs[0].0);
        if limit.reverse { order.reverse() } else { order }
    };
    cursors.sort_by(order);
    let mut pairs = Vec::new();
    let mut octets = 0;
    while let Some(mut cursor) = cursors.pop() {
        let pair = cursor.pairs.pop_front().expect("empty cursors are dropped");
        octets += pair.0.len() + pair.1.len();
        pairs.push(pair);
        let unread = cursor.unread.take_if(|_| cursor.pairs.is_empty());
        // Half a step is returned rather than completed by another round trip.
        let factor = if unread.is_some() { 2 } else { 1 };
        if pairs.len() * factor >= limit.pairs || octets * factor >= limit.octets {
            return Ok(Chunk { pairs, more: true });
        }
        if let Some(unread) = unread {
            let next = ChunkLimit { pairs: cursor.limit.pairs.saturating_mul(4).min(limit.pairs), ..limit };
            let chunk = read(cursor.stripe, unread.clone(), next).await?;
            cursor = Cursor::new(cursor.stripe, unread, next, chunk);
        }
        if !cursor.pairs.is_empty() {
            cursors.insert(cursors.partition_point(|other| order(other, &cursor).is_lt()), cursor);
        }
    }
    Ok(Chunk { pairs, more: false })
}
