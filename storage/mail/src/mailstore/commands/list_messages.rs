//! Lists metadata and summaries of messages.
//!
//! Expunged messages are retained for a while, and may never have been shared with the present users of their
//! mailbox. Only the functions named `…_with_expunged` return them. These must not be given a UID that a
//! client has chosen, only one that a snapshot or the change log has shown to that client.

use std::ops::RangeInclusive;

use bytes::Bytes;
use futures::{Stream, TryStreamExt, stream};
use sterna_storage_kv::test_limits::lowered;
use sterna_storage_kv::{KeyRange, RangeOptions, Read, Transaction};
use sterna_storage_types::{AccountId, Error, Flags, MailboxId, MailboxKey, Result, Uid, boxed};

use crate::mailstore::records::flag_ranges::{FLAG_RANGES, FlagRanges, KEYWORD_TABLES};
use crate::mailstore::records::keywords::KeywordTable;
use crate::mailstore::records::message::{
    EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES, SUMMARIES, StoredMessage, decode_summary, uid_of,
};
use crate::mailstore::views::load::{read_counters, read_keywords};
use crate::mailstore::{MailStore, MessageMetadata};

/// Maximum records read in one step of a listing. Reading in steps limits memory, and allows a slow reader to
/// take longer than a transaction's lifetime.
pub(super) const LISTING_STEP_RECORDS: usize = 512;
/// Size at which one step of a listing ends, in octets.
const LISTING_STEP_OCTETS: usize = 512 * 1024;

#[boxed]
impl MailStore {
    /// Returns the metadata of a message that is in the mailbox. Fails with `NotFound` if there is none.
    pub async fn record(&self, account: AccountId, mailbox: MailboxId, uid: Uid) -> Result<MessageMetadata> {
        let mailbox = MailboxKey { account, mailbox };
        let mut tx = self.inner.db.begin();
        let value = read_live(&mut tx, mailbox, uid).await?.ok_or(Error::NotFound("message".into()))?;
        let message = FlagRanges::read(&mut tx, mailbox, true).await?.message(uid, &value)?;
        FlagDecoder::new(mailbox).metadata(&mut tx, uid, message).await
    }

    /// Like [`Self::record`], but also finds expunged messages that are still retained.
    pub async fn record_with_expunged(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        uid: Uid,
    ) -> Result<MessageMetadata> {
        let mut found = self.records_with_expunged(MailboxKey { account, mailbox }, &[uid]).await?;
        found.pop().flatten().ok_or(Error::NotFound("message".into()))
    }

    /// Like [`Self::record_with_expunged`] for each UID, in few round trips.
    pub async fn records_with_expunged(
        &self,
        mailbox: MailboxKey,
        uids: &[Uid],
    ) -> Result<Vec<Option<MessageMetadata>>> {
        if uids.is_empty() {
            return Ok(Vec::new());
        }
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| [KEYWORD_TABLES.key(mailbox), FLAG_RANGES.key(mailbox)]);
        let live: Vec<_> = uids.iter().map(|uid| MESSAGES.key(mailbox, uid.get())).collect();
        let live = tx.get_many(&live, true).await?;
        let ranges = FlagRanges::read(&mut tx, mailbox, true).await?;
        tx.read_ahead(|| {
            let missing = uids.iter().zip(&live).filter(|(_, value)| value.is_none());
            missing.map(|(uid, _)| EXPUNGED_MESSAGES.key(mailbox, uid.get()))
        });
        let mut flags = FlagDecoder::new(mailbox);
        let mut records = Vec::with_capacity(uids.len());
        for (uid, value) in uids.iter().zip(live) {
            let message = if let Some(value) = value {
                ranges.message(*uid, &value)?
            } else if let Some(value) = tx.get_snapshot(&EXPUNGED_MESSAGES.key(mailbox, uid.get())).await? {
                ExpungedMessage::decode(&value)?.message
            } else {
                records.push(None);
                continue;
            };
            records.push(Some(flags.metadata(&mut tx, *uid, message).await?));
        }
        Ok(records)
    }

    /// Passes the summary of each UID to `take`, with the UID's position, until `take` returns false. The
    /// summary is empty if it must be derived from the body. Takes few round trips.
    pub async fn each_summary_with_expunged(
        &self,
        mailbox: MailboxKey,
        uids: &[Uid],
        mut take: impl FnMut(usize, Bytes) -> bool,
    ) -> Result<()> {
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| uids.iter().map(|uid| SUMMARIES.key(mailbox, uid.get())));
        for (at, uid) in uids.iter().enumerate() {
            if !take(at, read_summary(&mut tx, mailbox, *uid).await?.unwrap_or_default()) {
                break;
            }
        }
        Ok(())
    }

    /// Like [`Self::summary_with_expunged`] for messages of any mailboxes, in few round trips. Returns `None` for a
    /// damaged summary too.
    pub async fn intact_summaries_with_expunged(
        &self,
        places: &[(MailboxKey, Uid)],
    ) -> Result<Vec<Option<Bytes>>> {
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| places.iter().map(|(mailbox, uid)| SUMMARIES.key(*mailbox, uid.get())));
        let mut summaries = Vec::with_capacity(places.len());
        for (mailbox, uid) in places {
            summaries.push(match read_summary(&mut tx, *mailbox, *uid).await {
                Err(Error::Corrupt(_)) => None,
                summary => summary?,
            });
        }
        Ok(summaries)
    }

    /// Streams the metadata of the messages in a range of UIDs, ascending. Each page is read in a transaction
    /// of its own.
    pub fn records(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        uids: RangeInclusive<Uid>,
    ) -> impl Stream<Item = Result<(Uid, MessageMetadata)>> + Send + 'static {
        let mailbox = MailboxKey { account, mailbox };
        let store = self.clone();
        let step = move |first: u32, last: u32| {
            let store = store.clone();
            async move { store.records_step(mailbox, first, last).await }
        };
        paged_stream(uids, step)
    }

    async fn records_step(
        &self,
        mailbox: MailboxKey,
        first: u32,
        last: u32,
    ) -> Result<ListPage<MessageMetadata>> {
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| [KEYWORD_TABLES.key(mailbox), FLAG_RANGES.key(mailbox)]);
        let (pairs, next) = read_step(&mut tx, mailbox, MESSAGES.of(mailbox).between(first, last)).await?;
        let mut flags = FlagDecoder::new(mailbox);
        let ranges = FlagRanges::read(&mut tx, mailbox, true).await?;
        let mut records = Vec::with_capacity(pairs.len());
        for (uid, value) in pairs {
            records.push((uid, flags.metadata(&mut tx, uid, ranges.message(uid, &value)?).await?));
        }
        Ok((records, next))
    }

    /// Streams the summaries of a range of UIDs, in ascending order. A message without a summary yields an
    /// empty value. Includes expunged messages that are retained.
    pub fn summaries_with_expunged(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        uids: RangeInclusive<Uid>,
    ) -> impl Stream<Item = Result<(Uid, Bytes)>> + Send + 'static {
        let mailbox = MailboxKey { account, mailbox };
        let store = self.clone();
        let step = move |first: u32, last: u32| {
            let store = store.clone();
            async move { store.summaries_step(mailbox, first, last).await }
        };
        paged_stream(uids, step)
    }

    async fn summaries_step(&self, mailbox: MailboxKey, first: u32, last: u32) -> Result<ListPage<Bytes>> {
        let mut tx = self.inner.db.begin();
        let (pairs, next) = read_step(&mut tx, mailbox, SUMMARIES.of(mailbox).between(first, last)).await?;
        let summary = |(uid, value): (Uid, Bytes)| Ok((uid, decode_summary(&value)?.1));
        Ok((pairs.into_iter().map(summary).collect::<Result<_>>()?, next))
    }

    /// Returns the summary of a message that is in the mailbox. Returns `None` if there is no such message,
    /// or if the summary must be derived from the body.
    pub async fn summary(&self, account: AccountId, mailbox: MailboxId, uid: Uid) -> Result<Option<Bytes>> {
        let mailbox = MailboxKey { account, mailbox };
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| [SUMMARIES.key(mailbox, uid.get())]);
        match read_live(&mut tx, mailbox, uid).await? {
            Some(_) => read_summary(&mut tx, mailbox, uid).await,
            None => Ok(None),
        }
    }

    /// Like [`Self::summary`], but also finds expunged messages that are still retained.
    pub async fn summary_with_expunged(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        uid: Uid,
    ) -> Result<Option<Bytes>> {
        read_summary(&mut self.inner.db.begin(), MailboxKey { account, mailbox }, uid).await
    }
}

/// Returns the stored record of a message. Ignores the records of a deleted mailbox, and those at or above
/// UIDNEXT, which are not published yet.
async fn read_live(tx: &mut Transaction, mailbox: MailboxKey, uid: Uid) -> Result<Option<Bytes>> {
    tx.read_ahead(|| {
        [MESSAGES.key(mailbox, uid.get()), KEYWORD_TABLES.key(mailbox), FLAG_RANGES.key(mailbox)]
    });
    match read_counters(tx, mailbox).await {
        Ok(counters) if uid.get() < counters.uid_next => {
            tx.get_snapshot(&MESSAGES.key(mailbox, uid.get())).await
        }
        Ok(_) | Err(Error::NotFound(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Decodes the flags of a mailbox's messages. Reads the keyword table when it is first needed.
struct FlagDecoder {
    mailbox: MailboxKey,
    table: Option<KeywordTable>,
}

impl FlagDecoder {
    fn new(mailbox: MailboxKey) -> Self {
        Self { mailbox, table: None }
    }

    async fn metadata(
        &mut self,
        tx: &mut Transaction,
        uid: Uid,
        message: StoredMessage,
    ) -> Result<MessageMetadata> {
        if self.table.is_none() && !message.flags.keywords.is_empty() {
            self.table = Some(read_keywords(tx, self.mailbox).await?);
        }
        let flags = match &self.table {
            Some(table) => table.decode_flags(&message.flags),
            None => Flags { system: message.flags.system, ..Flags::default() },
        };
        Ok(message.metadata(self.mailbox, uid, flags))
    }
}

async fn read_summary(tx: &mut Transaction, mailbox: MailboxKey, uid: Uid) -> Result<Option<Bytes>> {
    let value = tx.get_snapshot(&SUMMARIES.key(mailbox, uid.get())).await?;
    let summary = value.map(|value| decode_summary(&value)).transpose()?.map(|(_, summary)| summary);
    Ok(summary.filter(|summary| !summary.is_empty()))
}

/// One page of a stream, and the UID at which the next one starts.
pub(in crate::mailstore) type ListPage<T> = (Vec<(Uid, T)>, Option<u32>);

fn paged_stream<T, F, Fut>(uids: RangeInclusive<Uid>, step: F) -> impl Stream<Item = Result<(Uid, T)>> + Send
where
    T: Send + 'static,
    F: Fn(u32, u32) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Result<ListPage<T>>> + Send,
{
    let last = uids.end().get();
    let step = std::sync::Arc::new(step);
    stream::try_unfold(Some(uids.start().get()), move |first| {
        let step = std::sync::Arc::clone(&step);
        async move {
            let Some(first) = first.filter(|first| *first <= last) else { return Ok(None) };
            let (items, next) = step(first, last).await?;
            Ok::<_, Error>(Some((stream::iter(items.into_iter().map(Ok)), next)))
        }
    })
    .try_flatten()
}

/// Reads one page of a range of the mailbox's messages or summaries. Ignores records at or above UIDNEXT,
/// because they are not published yet.
pub(in crate::mailstore) async fn read_step(
    tx: &mut Transaction,
    mailbox: MailboxKey,
    range: KeyRange,
) -> Result<ListPage<Bytes>> {
    tx.read_ahead(|| [Read::range(range.clone())]);
    let uid_next = read_counters(tx, mailbox).await?.uid_next;
    let step_records = lowered("listing_records", LISTING_STEP_RECORDS as u64).max(1) as usize;
    let limit = Some(step_records);
    let mut pairs = tx.range(range, RangeOptions { limit, reverse: false, snapshot: true });
    let mut items = Vec::new();
    let mut octets = 0;
    while octets < LISTING_STEP_OCTETS
        && let Some((key, value)) = pairs.next().await?
    {
        let uid = uid_of(&key)?;
        if uid.get() >= uid_next {
            break;
        }
        octets += value.len();
        items.push((uid, value));
    }
    let full = items.len() == step_records || octets >= LISTING_STEP_OCTETS;
    let next = items.last().filter(|_| full).map(|(uid, _)| uid.get().saturating_add(1));
    Ok((items, next))
}
