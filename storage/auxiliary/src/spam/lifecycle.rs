//! Deletes the records of an account or domain, and restores those of an account from a backup. Each record is
//! bound to its account's id and encrypted with a key of the backup, so it is decrypted there and written anew.
//!
//! A sender that was no longer allowed at the deletion is not allowed again, and what the filter was made to forget
//! does not return (invariant I13).

use std::collections::HashSet;

use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, Result, boxed};

use super::examples::NewExample;
use super::knowledge::CONTACT_RECORDS;
use super::records::{AllowedRecord, ContactsRecord, ExampleClass, Learner, Mark, Owner, SenderLists};
use super::sealing::split;
use super::store::SpamStore;
use super::tables::{LAST_ALLOWED_SENDERS, SENDER_LISTS, SPAM_CONTACTS, SPAM_RESETS, knowledge_of};

/// Number of examples that one transaction restores.
const RESTORED_TOGETHER: usize = 100;

/// What a restore has left out.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SpamOmissions {
    /// The senders that a purged account has blocked after the backup. Only their digests are known.
    pub blocked_senders: usize,
    /// Whether the examples and contacts are left out, because the filter was made to forget them.
    pub is_forgotten: bool,
}

fn mark_of(sender: &str) -> Mark {
    Mark::of("allowed", sender.as_bytes())
}

#[boxed]
impl SpamStore {
    /// Adds what the account `old` has in `backup`, and schedules the training of the models. Keeps what `learner`
    /// has already, so it is safe to repeat. `predecessor` is the deleted account of this installation whose place
    /// `learner` takes, if that is known.
    pub async fn restore(
        &self,
        backup: &Self,
        old: AccountId,
        learner: Learner,
        predecessor: Option<AccountId>,
    ) -> Result<SpamOmissions> {
        let mut lists = backup.sender_lists(old).await?;
        let mut omissions = SpamOmissions::default();
        if let Some(predecessor) = predecessor {
            omissions.blocked_senders = self.restrict_lists(&mut lists, predecessor).await?;
            omissions.is_forgotten = self.resets(old).await? > backup.resets(old).await?
                || (predecessor != old && self.resets(predecessor).await? > 0);
        }
        self.create_lists(learner, &lists).await?;
        if omissions.is_forgotten {
            // It also counts for the next restore from the same backup.
            self.count_reset(learner.account).await?;
        } else {
            self.restore_contacts(backup, old, learner).await?;
            self.restore_examples(backup, old, learner).await?;
        }
        Ok(omissions)
    }

    /// Notes that an account's filter forgets what it has learned.
    pub(super) async fn count_reset(&self, account: AccountId) -> Result<()> {
        let count = async |tx: &mut Transaction| {
            SPAM_RESETS.at(account).add(tx, 1);
            Ok(())
        };
        self.mail.run_idempotent(count).await
    }

    async fn resets(&self, account: AccountId) -> Result<u64> {
        Ok(SPAM_RESETS.at(account).get_snapshot(&mut self.mail.begin()).await?.unwrap_or_default().0)
    }

    /// Deletes all records of a deleted account or domain, and the keys of a domain. Of an account, only digests of
    /// its listed senders stay, for [`Self::restore`].
    pub async fn delete(&self, owner: Owner) -> Result<()> {
        if let Owner::Account(account) = owner {
            self.record_allowed(account).await?;
        }
        self.delete_examples(owner).await?;
        self.config.clear_range_in_batches(knowledge_of(owner)).await?;
        match owner {
            Owner::Account(_) => Ok(()),
            Owner::Domain(domain) => self.sealer.erase(domain).await,
        }
    }

    /// Records the senders that an account allows and blocks, before its lists are deleted.
    async fn record_allowed(&self, account: AccountId) -> Result<()> {
        let value = SENDER_LISTS.at(account).get_snapshot(&mut self.config.begin()).await?;
        let Some((domain, _)) = value.as_deref().and_then(split) else { return Ok(()) };
        let senders = self.sender_lists(account).await?.senders;
        if senders.is_empty() {
            return Ok(());
        }
        let mut record = AllowedRecord::default();
        for (sender, is_allowed) in &senders {
            let marks = if *is_allowed { &mut record.marks } else { &mut record.blocked };
            marks.push(mark_of(sender));
        }
        let sealing = self.sealer.for_writing(domain).await?;
        let set = async |tx: &mut Transaction| {
            sealing.set(tx, LAST_ALLOWED_SENDERS.key(account), &record);
            Ok(())
        };
        self.mail.run_idempotent(set).await
    }

    /// Removes the allowed senders that a deleted account no longer allowed, and blocks those that it has blocked.
    /// Returns how many of these are unknown: after a purge, only the backup has names.
    async fn restrict_lists(&self, lists: &mut SenderLists, deleted: AccountId) -> Result<usize> {
        // A purge writes its record before it deletes the lists, so one of the two reads finds them.
        let last = self.sender_lists(deleted).await?.senders;
        let key = LAST_ALLOWED_SENDERS.key(deleted);
        let purged: AllowedRecord = self.sealer.get(&mut self.mail.begin(), &key).await?;
        for (sender, is_allowed) in &mut lists.senders {
            *is_allowed &= !purged.blocked.contains(&mark_of(sender));
        }
        lists.senders.retain(|sender, is_allowed| {
            !*is_allowed || last.get(sender) == Some(&true) || purged.marks.contains(&mark_of(sender))
        });
        for (sender, is_allowed) in last {
            if !is_allowed
                && lists.senders.insert(sender.clone(), false).is_none()
                && !lists.is_within_limits()
            {
                lists.senders.remove(&sender);
            }
        }
        let known: HashSet<Mark> = lists.senders.keys().map(|sender| mark_of(sender)).collect();
        Ok(purged.blocked.iter().filter(|mark| !known.contains(*mark)).count())
    }

    /// Stores the lists unless the account has any, even empty ones. Those are newer.
    async fn create_lists(&self, learner: Learner, lists: &SenderLists) -> Result<()> {
        if lists.senders.is_empty() {
            return Ok(());
        }
        let sealing = self.sealer.for_writing(learner.domain).await?;
        let key = SENDER_LISTS.key(learner.account);
        let create = async |tx: &mut Transaction| {
            if tx.get(&key).await?.is_none() {
                sealing.set(tx, key.clone(), lists);
            }
            Ok(())
        };
        self.config.run_idempotent(create).await
    }

    async fn restore_contacts(&self, backup: &Self, old: AccountId, learner: Learner) -> Result<()> {
        let mut marks = Vec::new();
        for number in 0..CONTACT_RECORDS {
            let key = SPAM_CONTACTS.key(old, number);
            marks.extend(backup.sealer.get::<ContactsRecord>(&mut backup.config.begin(), &key).await?.marks);
        }
        if marks.is_empty() { Ok(()) } else { self.add_contacts(learner, &marks).await }
    }

    async fn restore_examples(&self, backup: &Self, old: AccountId, learner: Learner) -> Result<()> {
        let stored = backup.index(old).await?;
        let present = self.index(learner.account).await?;
        // Each of the two is within the limits of learning.
        let limits = ExampleClass::ALL.map(|class| stored.of(class).len().max(present.of(class).len()));
        let known: HashSet<Mark> =
            ExampleClass::ALL.iter().flat_map(|class| present.of(*class)).map(|entry| entry.id).collect();
        // Sent mail schedules no training, so it comes first.
        for class in [ExampleClass::Sent, ExampleClass::Junk, ExampleClass::Good] {
            let mut oldest_first = stored.of(class).to_vec();
            oldest_first.retain(|entry| !known.contains(&entry.id));
            oldest_first.reverse();
            for batch in oldest_first.chunks(RESTORED_TOGETHER) {
                let ids: Vec<(AccountId, Mark)> = batch.iter().map(|entry| (old, entry.id)).collect();
                let features = backup.features(&ids).await?;
                let mut examples = Vec::new();
                for (entry, features) in batch.iter().zip(features) {
                    let Some(features) = features else { continue };
                    let features = features.expose().clone();
                    examples.push(NewExample { class, entry: *entry, features, body: None });
                }
                self.add_examples(learner, &examples, limits).await?;
            }
        }
        Ok(())
    }
}
