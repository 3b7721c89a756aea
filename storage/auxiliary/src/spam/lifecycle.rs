//! Deletes the records of an account or domain, and restores those of an account from a backup. Each record is
//! bound to its account's id and encrypted with a key of the backup, so it is decrypted there and written anew.
//!
//! A sender that was no longer allowed at the deletion is not allowed again (invariant I13).

use std::collections::HashSet;

use sterna_storage_kv::{DataFormat, Transaction};
use sterna_storage_types::{AccountId, Result, boxed};

use super::examples::NewExample;
use super::knowledge::CONTACT_RECORDS;
use super::records::{AllowedRecord, ContactsRecord, ExampleClass, Learner, Mark, Owner, SenderLists};
use super::sealing::split;
use super::store::SpamStore;
use super::tables::{LAST_ALLOWED_SENDERS, SENDER_LISTS, SPAM_CONTACTS, knowledge_of};

/// Number of examples that one transaction restores.
const RESTORED_TOGETHER: usize = 100;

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
    ) -> Result<()> {
        let mut lists = backup.sender_lists(old).await?;
        if let Some(predecessor) = predecessor {
            self.restrict_lists(&mut lists, predecessor).await?;
        }
        self.create_lists(learner, &lists).await?;
        self.restore_contacts(backup, old, learner).await?;
        self.restore_examples(backup, old, learner).await
    }

    /// Deletes all records of a deleted account or domain, and the keys of a domain. Of an account, only digests of
    /// its allowed senders stay, for [`Self::restore`].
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

    /// Records the senders that an account allows, before its lists are deleted.
    async fn record_allowed(&self, account: AccountId) -> Result<()> {
        let value = SENDER_LISTS.at(account).get_snapshot(&mut self.config.begin()).await?;
        let Some((domain, _)) = value.as_deref().and_then(split) else { return Ok(()) };
        let mut senders = self.sender_lists(account).await?.senders;
        senders.retain(|_, is_allowed| *is_allowed);
        if senders.is_empty() || !self.config.formats().includes(DataFormat::LAST_ALLOWED_SENDERS) {
            return Ok(());
        }
        let record = AllowedRecord { marks: senders.keys().map(|sender| mark_of(sender)).collect() };
        let sealing = self.sealer.for_writing(domain).await?;
        let set = async |tx: &mut Transaction| {
            sealing.set(tx, LAST_ALLOWED_SENDERS.key(account), &record);
            Ok(())
        };
        self.mail.run_idempotent(set).await
    }

    /// Removes the allowed senders that a deleted account no longer allowed. Until its purge, also adds the senders
    /// that it has blocked.
    async fn restrict_lists(&self, lists: &mut SenderLists, deleted: AccountId) -> Result<()> {
        // A purge writes its record before it deletes the lists, so one of the two reads finds them.
        let last = self.sender_lists(deleted).await?.senders;
        let key = LAST_ALLOWED_SENDERS.key(deleted);
        let purged: AllowedRecord = self.sealer.get(&mut self.mail.begin(), &key).await?;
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
        Ok(())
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
                    examples.push(NewExample { class, entry: *entry, features: features.expose().clone() });
                }
                self.add_examples(learner, &examples, limits).await?;
            }
        }
        Ok(())
    }
}
