//! Reads the records of the messages in a UID set, in batches of limited size.

use std::ops::RangeInclusive;

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::transaction::CONCURRENT_READS;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{MailboxKey, Result, Uid, UidSet};

use crate::mailstore::keys;
use crate::mailstore::records::message::encode_summary;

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

    /// Reads the encoded records of up to `limit` messages. Also returns the position after the last message
    /// read. The position is `None` at the end of the set.
    pub(in crate::mailstore) async fn read(
        self,
        tx: &mut Transaction,
        limit: usize,
        snapshot: bool,
    ) -> Result<(Vec<(Uid, Bytes)>, Option<Self>)> {
        let mut messages = Vec::new();
        let mut reads = 0;
        let mut single = Vec::new();
        for range in self.set.ranges() {
            let first = range.start().get().max(self.after.saturating_add(1));
            let last = range.end().get().min(self.last);
            if first > last {
                continue;
            }
            // Isolated UIDs are collected in `single` and read concurrently. Read the collected UIDs before
            // the next range is read, or when a limit is reached.
            if first < last || messages.len() + single.len() == limit || reads == PICK_READS {
                self.read_single(tx, &mut single, snapshot, &mut messages).await?;
            }
            if messages.len() == limit {
                break;
            }
            if reads == PICK_READS {
                return Ok((messages, Some(Self { after: first - 1, ..self })));
            }
            reads += 1;
            if first == last {
                single.push(first);
                continue;
            }
            let options =
                RangeOptions { limit: Some(limit - messages.len()), snapshot, ..RangeOptions::default() };
            self.read_range(tx, first..=last, options, &mut messages).await?;
        }
        self.read_single(tx, &mut single, snapshot, &mut messages).await?;
        let full = messages.len() == limit;
        let rest = messages.last().filter(|_| full).map(|(uid, _)| self.resume_after(*uid));
        Ok((messages, rest))
    }

    /// Reads the messages with these UIDs, and empties the list.
    async fn read_single(
        self,
        tx: &mut Transaction,
        uids: &mut Vec<u32>,
        snapshot: bool,
        messages: &mut Vec<(Uid, Bytes)>,
    ) -> Result<()> {
        let keys: Vec<_> = uids.iter().map(|uid| keys::message(self.mailbox, *uid)).collect();
        let values = tx.get_many(&keys, snapshot).await?;
        let found = uids.drain(..).zip(values);
        messages.extend(found.filter_map(|(uid, value)| Uid::new(uid).zip(value)));
        Ok(())
    }

    async fn read_range(
        self,
        tx: &mut Transaction,
        uids: RangeInclusive<u32>,
        options: RangeOptions,
        messages: &mut Vec<(Uid, Bytes)>,
    ) -> Result<()> {
        let range = keys::uids(subspace::MESSAGE, self.mailbox, *uids.start(), *uids.end());
        let mut pairs = tx.range(range, options);
        while let Some((key, value)) = pairs.next().await? {
            messages.push((keys::uid_of(&key)?, value));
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
            let keys: Vec<_> = single.iter().map(|uid| keys::summary(mailbox, uid.start().get())).collect();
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
        let mut pairs = tx.range(keys::uids(subspace::SUMMARY, mailbox, next, last), options);
        while next <= last && octets < most_octets {
            let Some((key, value)) = pairs.next().await? else { break };
            let uid = keys::uid_of(&key)?.get();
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
