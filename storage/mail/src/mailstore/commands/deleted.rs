//! Lists the expunged messages that are still retained, and restores them. The lists leave out messages that
//! were expunged by a move within the account, and messages that have already been restored.

use std::collections::BTreeMap;

use futures::{Stream, TryStreamExt as _, stream};
use sterna_storage_kv::{PageOptions, Pager, RangeOptions, Transaction};
use sterna_storage_types::{
    AccountId, CompactSort, Error, MailboxId, MailboxKey, Result, SystemFlag, SystemFlags, Timestamp, Uid,
    UidSet, boxed,
};

use super::copy_move::{BATCH_OCTETS, TRANSFER_STEP_MESSAGES};
use super::list_messages::LISTING_STEP_RECORDS;
use crate::mailstore::commands::copy_move::SharedCopy;
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::mailbox::{MAILBOXES, MailboxRecord, read_account};
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, ExpungedMessage, uid_of};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::views::load::read_keywords;
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::message_cursor::read_summaries;
use crate::mailstore::{MailStore, MailboxName, MessageMetadata, Quota};

/// A mailbox from which messages were deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedMail {
    /// Id of the mailbox.
    pub mailbox: MailboxId,
    /// Its name. For a deleted mailbox, its last name.
    pub name: MailboxName,
    /// Its UIDVALIDITY.
    pub uid_validity: u32,
    /// Whether the mailbox itself was deleted.
    pub is_deleted: bool,
    /// Number of messages that can be restored.
    pub messages: u64,
    /// Number of messages that are recalled or in quarantine. `messages` does not include them.
    pub withheld: u64,
    /// Time of the most recent deletion among the messages that can be restored, by the store clock.
    pub last: Timestamp,
}

/// A message that can be restored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedMessage {
    /// When it was deleted, by the store clock.
    pub at: Timestamp,
    /// Its metadata at the time of deletion. Pass this value to [`MailStore::read`] to open the message.
    pub record: MessageMetadata,
}

/// The mailbox to which messages are restored, and the quota of its account.
struct RestoreTarget {
    to: MailboxKey,
    limits: Quota,
}

#[boxed]
impl MailStore {
    /// Returns the mailboxes with restorable or withheld messages, sorted by name. A deleted mailbox is listed
    /// once a deferred task has expunged its messages. Fails with `NotFound` if there is no such account.
    pub async fn deleted_mail(&self, account: AccountId) -> Result<Vec<DeletedMail>> {
        read_account(&mut self.inner.db.begin(), account).await?;
        let mut counts = BTreeMap::<MailboxId, (u64, u64, Timestamp)>::new();
        let expunged = EXPUNGED_MESSAGES.prefix().starting(account);
        let mut pager = Pager::new(expunged, PageOptions::pairs(LISTING_STEP_RECORDS));
        while let Some(page) = pager.next(&self.inner.db).await? {
            for (key, value) in &page {
                let ExpungedMessage { at, moved, withheld: mark, .. } = ExpungedMessage::decode(value)?;
                if moved && mark.is_none() {
                    continue;
                }
                let (messages, withheld, last) =
                    counts.entry(EXPUNGED_MESSAGES.parse(key)?.0.mailbox).or_insert((0, 0, at));
                if moved {
                    *withheld += 1;
                } else {
                    *last = if *messages == 0 { at } else { at.max(*last) };
                    *messages += 1;
                }
            }
        }
        let mut found = Vec::with_capacity(counts.len());
        for (mailbox, (messages, withheld, last)) in counts {
            let MailboxRecord { name, uid_validity, deleted, .. } =
                match self.retained_mailbox(MailboxKey { account, mailbox }).await {
                    // The mailbox was purged meanwhile.
                    Err(Error::NotFound(_)) => continue,
                    record => record?,
                };
            found.push(DeletedMail {
                mailbox,
                name,
                uid_validity,
                is_deleted: deleted.is_some(),
                messages,
                withheld,
                last,
            });
        }
        found.compact_sort_by(|one, other| one.name.cmp(&other.name));
        Ok(found)
    }

    /// Streams the restorable messages of a mailbox, in the order of their UIDs, starting after the UID
    /// `after`.
    pub fn deleted_messages(
        &self,
        mailbox: MailboxKey,
        after: Option<Uid>,
        is_descending: bool,
    ) -> impl Stream<Item = Result<DeletedMessage>> + Send + 'static {
        self.expunged_messages(mailbox, after, is_descending, |expunged| !expunged.moved)
    }

    /// Streams the restorable and the withheld messages of a mailbox, in the order of their UIDs.
    pub fn deleted_and_withheld_messages(
        &self,
        mailbox: MailboxKey,
    ) -> impl Stream<Item = Result<DeletedMessage>> + Send + 'static {
        self.expunged_messages(mailbox, None, false, |expunged| {
            !expunged.moved || expunged.withheld.is_some()
        })
    }

    fn expunged_messages(
        &self,
        mailbox: MailboxKey,
        after: Option<Uid>,
        is_descending: bool,
        is_wanted: fn(&ExpungedMessage) -> bool,
    ) -> impl Stream<Item = Result<DeletedMessage>> + Send + 'static {
        let pages = stream::try_unfold((self.clone(), after), move |(store, after)| async move {
            let left = match after.map(Uid::get) {
                Some(uid) if is_descending => EXPUNGED_MESSAGES.of(mailbox).before(uid),
                after => EXPUNGED_MESSAGES.of(mailbox).after(after),
            };
            let options =
                RangeOptions { limit: Some(LISTING_STEP_RECORDS), reverse: is_descending, snapshot: true };
            let mut tx = store.inner.db.begin();
            let page = tx.range(left, options).collect().await?;
            let Some((last, _)) = page.last() else { return Ok(None) };
            let keywords = read_keywords(&mut tx, mailbox).await?;
            let mut found = Vec::new();
            for (key, value) in &page {
                let expunged = ExpungedMessage::decode(value)?;
                if is_wanted(&expunged) {
                    let ExpungedMessage { at, message, .. } = expunged;
                    let flags = keywords.decode_flags(&message.flags);
                    let record = message.metadata(mailbox, uid_of(key)?, flags);
                    found.push(Ok(DeletedMessage { at, record }));
                }
            }
            drop(tx);
            Ok::<_, Error>(Some((stream::iter(found), (store, Some(uid_of(last)?)))))
        });
        pages.try_flatten()
    }

    /// Prepares a restore, and returns the name of the mailbox. If the mailbox itself was deleted, first
    /// expunges its remaining messages, so that they are all listed as restorable. Fails with `NotFound` if
    /// the mailbox never existed or was purged.
    pub async fn begin_restore(&self, mailbox: MailboxKey) -> Result<MailboxName> {
        let record = self.retained_mailbox(mailbox).await?;
        let task = DeferredTask::Drain { mailbox };
        if self.inner.db.begin().get_snapshot(&task.key()).await?.is_some() {
            self.purge_mailbox(task, mailbox, self.inner.db.now().await?).await?;
        }
        Ok(record.name)
    }

    /// Adds deleted messages to a mailbox of the same account, with new UIDs. They keep their dates and all
    /// flags except `\Deleted`. Each message is restored only once, so the call can be repeated after an
    /// error. Returns the number of restored messages. May fail with `NotFound` (the mailbox `to` does not
    /// exist) or `OverQuota`.
    pub async fn restore(&self, from: MailboxKey, uids: &[Uid], to: MailboxId, limits: Quota) -> Result<u64> {
        let to = MailboxKey { account: from.account, mailbox: to };
        let mut left = uids.to_vec();
        left.sort_unstable();
        left.dedup();
        let mut left = &left[..];
        let mut restored = 0;
        while !left.is_empty() {
            let batch = &left[..left.len().min(TRANSFER_STEP_MESSAGES)];
            let _turn = self.inner.locks.lock(to).await;
            let restore = async |tx: &mut Transaction| {
                self.restore_batch(tx, from, batch, RestoreTarget { to, limits }).await
            };
            let (count, last) = self.commit_exactly_once(&[to], restore).await?;
            restored += count;
            left = &left[left.partition_point(|uid| *uid <= last)..];
        }
        Ok(restored)
    }

    /// Restores as many messages as fit into the transaction. Returns the count, and the last UID that was
    /// processed.
    async fn restore_batch(
        &self,
        tx: &mut Transaction,
        from: MailboxKey,
        uids: &[Uid],
        target: RestoreTarget,
    ) -> Result<((u64, Uid), CommitDeltas)> {
        let RestoreTarget { to, limits } = target;
        let domain = self.domain(tx, to.account).await?;
        let mut edit = MailboxEdit::begin(tx, to).await?;
        // These reads add conflict ranges, so that no purge can drop the bodies before the commit.
        let wanted: Vec<_> = uids.iter().map(|uid| EXPUNGED_MESSAGES.key(from, uid.get())).collect();
        let mut found = Vec::new();
        for (uid, value) in uids.iter().zip(tx.get_many(&wanted, false).await?) {
            let expunged = value.map(|value| ExpungedMessage::decode(&value)).transpose()?;
            found.extend(expunged.filter(|expunged| !expunged.moved).map(|expunged| (*uid, expunged)));
        }
        let set: UidSet = found.iter().map(|(uid, _)| *uid).collect();
        let summaries = read_summaries(tx, from, &set, tx.batch_limit(BATCH_OCTETS)).await?;
        let is_partial = summaries.len() < found.len();
        found.truncate(summaries.len());
        let last = if is_partial { found.last().map(|(uid, _)| *uid) } else { uids.last().copied() };
        let last = last.ok_or_else(|| Error::Corrupt("an expunged message has no summary".into()))?;
        let octets = found.iter().map(|(_, expunged)| expunged.message.size_octets).sum();
        QuotaHeadroom::read(tx, to.account, domain, limits).await?.reserve(octets)?;
        let keywords = read_keywords(tx, from).await?;
        let now = Timestamp::now();
        let count = found.len() as u64;
        for ((uid, expunged), summary) in found.into_iter().zip(summaries) {
            let mut flags = keywords.decode_flags(&expunged.message.flags);
            flags.system = flags.system.minus(SystemFlags::EMPTY.with(SystemFlag::Deleted));
            let copy =
                SharedCopy { message: &expunged.message, summary: &summary, flags: &flags, save_date: now };
            edit.spares = expunged.message.is_spared;
            self.copy_one(tx, &mut edit, copy).await?;
            EXPUNGED_MESSAGES.at(from, uid.get()).set(tx, &ExpungedMessage { moved: true, ..expunged });
        }
        Ok(((count, last), edit.finish(tx, domain).into_iter().collect()))
    }

    /// Reads the record of a mailbox, even if the mailbox was deleted.
    async fn retained_mailbox(&self, mailbox: MailboxKey) -> Result<MailboxRecord> {
        let record = MAILBOXES.at(mailbox).get_snapshot(&mut self.inner.db.begin()).await?;
        record.ok_or(Error::NotFound("mailbox".into()))
    }
}
