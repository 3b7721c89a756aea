//! Reads the records of the messages in a UID set, in batches of limited size.

use std::ops::RangeInclusive;

use bytes::Bytes;
use sterna_storage_kv::engine::CONCURRENT_READS;
use sterna_storage_kv::{RangeOptions, Read, Transaction};
use sterna_storage_types::{MailboxKey, Result, Uid, UidSet};

use crate::mailstore::records::flag_ranges::{FLAG_RANGES, FlagRanges};
use crate::mailstore::records::message::{MESSAGES, SUMMARIES, StoredMessage, encode_summary, uid_of};

/// Maximum reads that one transaction makes to fetch messages with scattered UIDs.
const PICK_READS: usize = 1_000;

/// A position in a UID set.
#[derive(Debug, Clone, Copy)]
pub(in crate::mailstore) struct MessageCursor<'a> {
    pub(in crate::mailstore) mailbox: MailboxKey,
    set: &'a UidSet,
    // `after` is the last UID that was handled; `last` is the last UID to read.
    after: u32,
    last: u32,
}

impl<'a> MessageCursor<'a> {
    /// Starts at the beginning of the set and ends at UID `last`.
    pub(in crate::mailstore) fn new(mailbox: MailboxKey, set: &'a UidSet, last: u32) -> Self {
        Self { mailbox, set, after: 0, last }
    }

    /// Continues after `uid`.
    pub(in crate::mailstore) fn resume_after(self, uid: Uid) -> Self {
        Self { after: uid.get(), ..self }
    }

    /// Ends below `uid_next` at the latest.
    pub(in crate::mailstore) fn below(self, uid_next: u32) -> Self {
        Self { last: self.last.min(uid_next - 1), ..self }
    }

    /// Announces the reads of [`Self::read`].
    pub(in crate::mailstore) fn read_ahead(self, tx: &mut Transaction) {
        let read = |(first, last)| match first == last {
            true => Read::Key(MESSAGES.key(self.mailbox, first)),
            false => Read::range(MESSAGES.of(self.mailbox).between(first, last)),
        };
        tx.read_ahead(|| [FLAG_RANGES.key(self.mailbox)]);
        tx.read_ahead(|| self.ranges().take(PICK_READS).map(read));
    }

    /// Returns the first and the last UID of each range that is left.
    fn ranges(self) -> impl Iterator<Item = (u32, u32)> + Send {
        let clamped = self.set.ranges().map(move |range| {
            (range.start().get().max(self.after.saturating_add(1)), range.end().get().min(self.last))
        });
        clamped.filter(|(first, last)| first <= last)
    }

    /// Reads the records of up to `limit` messages. Also returns the position after the last message
    /// read. The position is `None` at the end of the set.
    pub(in crate::mailstore) async fn read(
        self,
        tx: &mut Transaction,
        limit: usize,
        snapshot: bool,
    ) -> Result<(Vec<(Uid, StoredMessage)>, Option<Self>)> {
        self.read_ahead(tx);
        let ranges = FlagRanges::read(tx, self.mailbox, snapshot).await?;
        let (encoded, rest) = self.read_encoded(tx, limit, snapshot).await?;
        let messages = encoded.into_iter().map(|(uid, value)| Ok((uid, ranges.message(uid, &value)?)));
        Ok((messages.collect::<Result<_>>()?, rest))
    }

    async fn read_encoded(
        self,
        tx: &mut Transaction,
        limit: usize,
        snapshot: bool,
    ) -> Result<(Vec<(Uid, Bytes)>, Option<Self>)> {
        let mut messages = Vec::new();
        for (reads, (first, last)) in self.ranges().enumerate() {
            if messages.len() == limit {
                break;
            }
            if reads == PICK_READS {
                return Ok((messages, Some(Self { after: first - 1, ..self })));
            }
            if first == last {
                let key = MESSAGES.key(self.mailbox, first);
                let value = if snapshot { tx.get_snapshot(&key).await? } else { tx.get(&key).await? };
                messages.extend(Uid::new(first).zip(value));
                continue;
            }
            let options =
                RangeOptions { limit: Some(limit - messages.len()), snapshot, ..RangeOptions::default() };
            self.read_range(tx, first..=last, options, &mut messages).await?;
        }
        let full = messages.len() == limit;
        let rest = messages.last().filter(|_| full).map(|(uid, _)| self.resume_after(*uid));
        Ok((messages, rest))
    }

    async fn read_range(
        self,
        tx: &mut Transaction,
        uids: RangeInclusive<u32>,
        options: RangeOptions,
        messages: &mut Vec<(Uid, Bytes)>,
    ) -> Result<()> {
        let range = MESSAGES.of(self.mailbox).between(*uids.start(), *uids.end());
        let mut pairs = tx.range(range, options);
        while let Some((key, value)) = pairs.next().await? {
            messages.push((uid_of(&key)?, value));
        }
        Ok(())
    }
}

/// Reads the encoded summaries of existing messages in order of UID, until their total size reaches
/// `most_octets`.
pub(in crate::mailstore) async fn read_summaries(
    tx: &mut Transaction,
    mailbox: MailboxKey,
    uids: &UidSet,
    most_octets: usize,
) -> Result<Vec<Bytes>> {
    let mut summaries = Vec::new();
    let mut octets = 0;
    let mut ranges = uids.ranges().peekable();
    while octets < most_octets {
        let is_single = |range: &RangeInclusive<Uid>| range.start() == range.end();
        let single: Vec<_> =
            std::iter::from_fn(|| ranges.next_if(is_single)).take(CONCURRENT_READS).collect();
        if !single.is_empty() {
            // Read the summaries concurrently, because each read may be a round trip to another node.
            let keys: Vec<_> = single.iter().map(|uid| SUMMARIES.key(mailbox, uid.start().get())).collect();
            for value in tx.get_many(&keys, true).await? {
                if octets < most_octets {
                    let value = value.unwrap_or_else(|| encode_summary(&[], &[]));
                    octets += value.len();
                    summaries.push(value);
                }
            }
            continue;
        }
        let Some(range) = ranges.next() else { break };
        let mut next = range.start().get();
        let last = range.end().get();
        let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
        let mut pairs = tx.range(SUMMARIES.of(mailbox).between(next, last), options);
        while next <= last && octets < most_octets {
            let Some((key, value)) = pairs.next().await? else { break };
            let uid = uid_of(&key)?.get();
            // Every message should have a summary. If one is missing, an empty summary takes its
            // place, so that the other summaries still line up with their messages.
            (next..uid).for_each(|_| summaries.push(encode_summary(&[], &[])));
            octets += value.len();
            summaries.push(value);
            next = uid + 1;
        }
        if octets >= most_octets {
            break;
        }
        (next..=last).for_each(|_| summaries.push(encode_summary(&[], &[])));
    }
    Ok(summaries)
}
