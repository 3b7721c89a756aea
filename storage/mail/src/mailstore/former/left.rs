//! Counts the changes of a former primary region that a merge leaves there: those of older messages, of mailboxes
//! and of identities. A change counts while this installation differs.

use std::collections::{BTreeMap, HashMap};

use futures::TryStreamExt as _;
use sterna_storage_kv::RangeOptions;
use sterna_storage_kv::record::Record as _;
use sterna_storage_types::{AccountId, MailboxId, MailboxKey, ModSeq, Result, Uid, UidSet, boxed};

use super::origin::MERGED_BODY_OWNERS;
use crate::mailstore::MailStore;
use crate::mailstore::records::at_loss::{self, MailboxAtLoss};
use crate::mailstore::records::flag_ranges::FlagRanges;
use crate::mailstore::records::mailbox::{MAILBOXES, MailboxRecord, all_mailboxes};
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES};
use crate::mailstore::views::load::{CHANGE_LOG_COMMITS, read_changes, read_counters, read_keywords};
use crate::mailstore::write::message_cursor::MessageCursor;

/// Messages that are compared at once.
const COMPARED_MESSAGES: usize = 512;

/// The changes of one account that only the former primary region has. A message is older if both regions had it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LeftChanges {
    /// Older messages with other flags.
    pub flagged: u64,
    /// Older messages that were moved to another mailbox of the account.
    pub moved: u64,
    /// Copies of older messages.
    pub copied: u64,
    /// Older messages that were deleted, other than with their mailbox.
    pub deleted: u64,
    /// New mailboxes, unless one here has their name.
    pub created_mailboxes: u64,
    /// Mailboxes with another name, special use or sort order.
    pub changed_mailboxes: u64,
    /// Deleted mailboxes.
    pub deleted_mailboxes: u64,
    /// Identities that differ, if the former region has changed any.
    pub identities: u64,
}

/// The comparison of one account.
struct AccountComparison<'a> {
    here: &'a MailStore,
    former: &'a MailStore,
    /// The mailboxes that both regions had.
    at_loss: HashMap<MailboxId, MailboxAtLoss>,
    left: LeftChanges,
}

#[boxed]
impl MailStore {
    /// Compares an account that both regions have had since before data loss number `loss`. `former` must have all
    /// commits that this installation had then. Reads only the messages that its change logs name, unless these
    /// are trimmed.
    pub async fn changes_left_in(&self, former: &Self, loss: u64, account: AccountId) -> Result<LeftChanges> {
        let listed = MAILBOXES.prefix().starting(account);
        let pairs = former.inner.db.begin().range(listed, RangeOptions::SNAPSHOT).collect().await?;
        let ids = Vec::from_iter(MAILBOXES.keys(&pairs)?.into_iter().map(|key| key.mailbox));
        let at_loss = at_loss::mailboxes(&mut self.inner.db.begin(), loss, account, &ids).await?;
        let here = all_mailboxes(&mut self.inner.db.begin(), account).await?;
        let here: HashMap<_, _> = here.into_iter().collect();
        let by_name: HashMap<_, _> = here.iter().map(|(id, record)| (record.name.as_str(), *id)).collect();
        let mut comparison = AccountComparison { here: self, former, at_loss, left: LeftChanges::default() };
        for (mailbox, (_, value)) in ids.into_iter().zip(pairs) {
            let there = MailboxRecord::decode(&value)?;
            let left = &mut comparison.left;
            match (comparison.at_loss.get(&mailbox).copied(), here.get(&mailbox)) {
                (None, _) if there.deleted.is_some() => {}
                (None, _) => match by_name.get(there.name.as_str()).copied() {
                    // The merge creates a mailbox for its new messages, and leaves out the copies.
                    Some(own) => comparison.copies(MailboxKey { account, mailbox }, Uid::MIN, own).await?,
                    None => left.created_mailboxes += 1,
                },
                (Some(_), None) => {}
                (Some(_), Some(_)) if there.deleted.is_some() => left.deleted_mailboxes += 1,
                (Some(then), Some(own)) => {
                    let differs = (&own.name, own.special_use, own.sort_order)
                        != (&there.name, there.special_use, there.sort_order);
                    left.changed_mailboxes += u64::from(differs && then.digest != at_loss::digest(&value));
                    comparison.messages(MailboxKey { account, mailbox }, then).await?;
                }
            }
        }
        let identities = self.identities_left_in(former, loss, account).await?;
        Ok(LeftChanges { identities, ..comparison.left })
    }

    async fn identities_left_in(&self, former: &Self, loss: u64, account: AccountId) -> Result<u64> {
        let revision = former.identities_revision(account).await?;
        if revision.is_none()
            || revision == at_loss::identities(&mut self.inner.db.begin(), loss, account).await?
        {
            return Ok(0);
        }
        let mut here: BTreeMap<_, _> = self.identities(account).await?.into_iter().collect();
        let mut differing = 0;
        for (id, identity) in former.identities(account).await? {
            differing += u64::from(here.remove(&id) != Some(identity));
        }
        Ok(differing + here.len() as u64)
    }
}

impl AccountComparison<'_> {
    /// Compares the messages of a mailbox that exists in both regions.
    async fn messages(&mut self, mailbox: MailboxKey, then: MailboxAtLoss) -> Result<()> {
        let mut tx = self.former.inner.db.begin();
        let counters = read_counters(&mut tx, mailbox).await?;
        let since = ModSeq(then.modseq);
        if counters.highest_modseq <= since {
            return Ok(());
        }
        let changes =
            read_changes(&mut tx, mailbox, since, counters.highest_modseq, CHANGE_LOG_COMMITS).await?;
        drop(tx);
        let mut uids = if changes.is_some() { UidSet::new() } else { UidSet::all() };
        for (_, change) in changes.unwrap_or_default() {
            if let Some((first, last)) = Uid::new(change.first).zip(Uid::new(change.last))
                && change.first < then.uid_next
            {
                uids.insert_range(first..=last);
            }
        }
        let last = then.uid_next.min(counters.uid_next).saturating_sub(1);
        let mut cursor = (!uids.is_empty()).then_some(MessageCursor::new(mailbox, &uids, last));
        while let Some(next) = cursor {
            cursor = self.older_messages(next, since).await?;
        }
        self.copies(mailbox, Uid::new(then.uid_next).unwrap_or(Uid::MIN), mailbox.mailbox).await
    }

    /// Compares the next messages that the mailbox shows here. Returns the rest.
    async fn older_messages<'u>(
        &mut self,
        cursor: MessageCursor<'u>,
        since: ModSeq,
    ) -> Result<Option<MessageCursor<'u>>> {
        let mailbox = cursor.mailbox;
        let mut here = self.here.inner.db.begin();
        let (messages, rest) = cursor.read(&mut here, COMPARED_MESSAGES, true).await?;
        let own_keywords = read_keywords(&mut here, mailbox).await?;
        let mut former = self.former.inner.db.begin();
        let keywords = read_keywords(&mut former, mailbox).await?;
        let ranges = FlagRanges::read(&mut former, mailbox, true).await?;
        for (uid, own) in messages {
            if let Some(value) = former.get_snapshot(&MESSAGES.key(mailbox, uid.get())).await? {
                let there = ranges.message(uid, &value)?;
                let differs = keywords.decode_flags(&there.flags) != own_keywords.decode_flags(&own.flags);
                self.left.flagged += u64::from(differs && there.modseq > since.0);
                continue;
            }
            match EXPUNGED_MESSAGES.at(mailbox, uid.get()).get_snapshot(&mut former).await? {
                // The merge repeats a recall.
                Some(ExpungedMessage { withheld: Some(_), .. }) => {}
                Some(ExpungedMessage { moved: true, .. }) => self.left.moved += 1,
                _ => self.left.deleted += 1,
            }
        }
        Ok(rest)
    }

    /// Counts the messages of a mailbox from `first` on whose originals are older, and still in place. `target` is
    /// the id of that mailbox here.
    async fn copies(&mut self, mailbox: MailboxKey, first: Uid, target: MailboxId) -> Result<()> {
        let MailboxKey { account, mailbox } = mailbox;
        let mut new = Box::pin(self.former.records(account, mailbox, first..=Uid::MAX));
        while let Some((_, record)) = new.try_next().await? {
            let mut tx = self.former.inner.db.begin();
            let there = self
                .former
                .inner
                .bodies
                .messages_with(&mut tx, record.body, account, MERGED_BODY_OWNERS)
                .await?;
            let is_copy = there.iter().any(|(place, uid)| {
                self.at_loss.get(&place.mailbox).is_some_and(|then| uid.get() < then.uid_next)
            });
            if is_copy {
                let mut tx = self.here.inner.db.begin();
                let own = self
                    .here
                    .inner
                    .bodies
                    .messages_with(&mut tx, record.body, account, MERGED_BODY_OWNERS)
                    .await?;
                let is_missing = !own.is_empty() && own.iter().all(|(place, _)| place.mailbox != target);
                self.left.copied += u64::from(is_missing);
            }
        }
        Ok(())
    }
}
