//! Adds, changes and removes the copies of Emails within a transaction, and assigns the Threads of new Emails.

use std::collections::{BTreeMap, HashMap, VecDeque};

use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Value;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Flags, MailboxId, Result, Uid};

use crate::mailstore::MessageMetadata;
use crate::mailstore::email_records::keys::{EmailKey, IndexId};
use crate::mailstore::email_records::records::{EmailFacts, EmailRecord, FurtherCopy};
use crate::mailstore::email_records::tables::{EMAIL_COPIES, EMAILS, FURTHER_COPIES, THREAD_HASHES};

/// An Email that a transaction has read or created.
pub(super) struct EditedEmail {
    /// The stored record; `None` for a new Email.
    pub(super) before: Option<EmailRecord>,
    pub(super) now: EmailRecord,
    /// Whether a mailbox of the Email has got a new UIDVALIDITY.
    pub(super) is_renamed: bool,
    /// The users that have changed their own `\Seen` flag.
    pub(super) seen_by: Vec<AccountId>,
}

/// The Emails that a transaction changes. The head serializes the transactions of an index, so all reads here
/// are snapshot reads.
pub(super) struct IndexEdit {
    pub(super) index_id: IndexId,
    pub(super) emails: BTreeMap<EmailKey, EditedEmail>,
    /// The thread hashes that were read or stored, with their Threads.
    thread_hashes: HashMap<u64, Option<u64>>,
}

impl IndexEdit {
    pub(super) fn new(index_id: IndexId) -> Self {
        Self { index_id, emails: BTreeMap::new(), thread_hashes: HashMap::new() }
    }

    /// Reads those of these Emails that exist and were not read yet.
    pub(super) async fn load(&mut self, tx: &mut Transaction, mut wanted: Vec<EmailKey>) -> Result<()> {
        wanted.retain(|key| !self.emails.contains_key(key));
        wanted.sort_unstable();
        wanted.dedup();
        let stored: Vec<_> = wanted.iter().map(|key| EMAILS.key(self.index_id, *key)).collect();
        for (key, value) in wanted.into_iter().zip(tx.get_many(&stored, true).await?) {
            if let Some(value) = value {
                let now = EmailRecord::decode(&value)?;
                self.insert(key, Some(now.clone()), now);
            }
        }
        Ok(())
    }

    fn insert(&mut self, key: EmailKey, before: Option<EmailRecord>, now: EmailRecord) {
        self.emails.insert(key, EditedEmail { before, now, is_renamed: false, seen_by: Vec::new() });
    }

    /// Adds messages that the index does not know. Returns the mailbox of each one that is a new Email. Unless
    /// `joins_threads` is set, new Emails keep the Thread ids of earlier releases.
    pub(super) async fn add(
        &mut self,
        tx: &mut Transaction,
        mut messages: Vec<(MessageMetadata, EmailFacts)>,
        joins_threads: bool,
    ) -> Result<Vec<MailboxId>> {
        if self.index_id.is_shared {
            // A message without thread hashes neither joins a Thread nor leaves a trace that another one could follow.
            for (_, facts) in &mut messages {
                facts.former_thread =
                    std::mem::take(&mut facts.thread_hashes).pop().unwrap_or(facts.former_thread);
            }
        }
        messages.sort_by_key(|(message, _)| (message.internal_date, message.save_date));
        let key_of = |(message, facts): &(MessageMetadata, EmailFacts)| {
            EmailKey::new(message.internal_date, &facts.id)
        };
        let added: Vec<_> = messages.iter().map(key_of).collect();
        self.load(tx, added.clone()).await?;
        let new = added.iter().zip(&messages).filter(|(key, _)| !self.emails.contains_key(key));
        let thread_hashes = new.flat_map(|(_, (_, facts))| facts.thread_hashes.iter().copied()).collect();
        self.load_thread_hashes(tx, thread_hashes).await?;
        let mut created = Vec::new();
        for at in self.along_thread_hashes(&messages) {
            let (message, facts) = &messages[at];
            let key = added[at];
            if !self.emails.contains_key(&key) {
                let record = self.create(tx, message, facts.clone(), joins_threads);
                self.insert(key, None, record);
                created.push(message.mailbox);
            }
            EMAIL_COPIES.at(self.index_id, message.mailbox, message.uid.get()).set(tx, &key);
            self.add_copy(tx, key, (message.mailbox, message.uid), message.flags.clone());
        }
        Ok(created)
    }

    /// Returns the positions of the messages in an order in which no message begins a Thread if a chain of the
    /// others connects it to an existing one.
    fn along_thread_hashes(&self, messages: &[(MessageMetadata, EmailFacts)]) -> Vec<usize> {
        let mut by_hash: HashMap<u64, Vec<usize>> = HashMap::new();
        for (at, (_, facts)) in messages.iter().enumerate() {
            facts.thread_hashes.iter().for_each(|hash| by_hash.entry(*hash).or_default().push(at));
        }
        let thread_hashes = |at: usize| messages[at].1.thread_hashes.iter();
        let has_thread = |at: &usize| {
            thread_hashes(*at).any(|hash| self.thread_hashes.get(hash).is_some_and(Option::is_some))
        };
        let mut waiting: VecDeque<_> = (0..messages.len()).filter(has_thread).collect();
        let mut others = 0..messages.len();
        let mut is_placed = vec![false; messages.len()];
        let mut order = Vec::with_capacity(messages.len());
        while let Some(at) = waiting.pop_front().or_else(|| others.next()) {
            if !std::mem::replace(&mut is_placed[at], true) {
                order.push(at);
                waiting.extend(thread_hashes(at).filter_map(|hash| by_hash.remove(hash)).flatten());
            }
        }
        order
    }

    async fn load_thread_hashes(&mut self, tx: &mut Transaction, mut thread_hashes: Vec<u64>) -> Result<()> {
        thread_hashes.retain(|hash| !self.thread_hashes.contains_key(hash));
        thread_hashes.sort_unstable();
        thread_hashes.dedup();
        let stored: Vec<_> =
            thread_hashes.iter().map(|hash| THREAD_HASHES.key(self.index_id, *hash)).collect();
        for (hash, value) in thread_hashes.into_iter().zip(tx.get_many(&stored, true).await?) {
            self.thread_hashes.insert(hash, value.as_ref().map(u64::from_value).transpose()?);
        }
        Ok(())
    }

    /// Returns the record of a new Email, and stores those of its thread hashes that are new. Threads are never merged,
    /// because the id of an Email's Thread must not change (RFC 8621 §3).
    fn create(
        &mut self,
        tx: &mut Transaction,
        message: &MessageMetadata,
        facts: EmailFacts,
        joins_threads: bool,
    ) -> EmailRecord {
        let EmailFacts { id, mut thread_hashes, former_thread, sent_s, has_attachment } = facts;
        let joined = thread_hashes.iter().find_map(|hash| self.thread_hashes.get(hash).copied().flatten());
        let thread =
            joined.or(thread_hashes.last().copied()).filter(|_| joins_threads).unwrap_or(former_thread);
        thread_hashes.retain(|hash| {
            let known = self.thread_hashes.entry(*hash).or_default();
            let is_new = known.is_none();
            known.get_or_insert(thread);
            is_new
        });
        thread_hashes.iter().for_each(|hash| THREAD_HASHES.at(self.index_id, *hash).set(tx, &thread));
        let size_octets = message.size_octets;
        EmailRecord {
            id,
            thread,
            sent_s,
            size_octets,
            has_attachment,
            groups: Vec::new(),
            further_copies: 0,
            thread_hashes,
        }
    }

    fn add_copy(&mut self, tx: &mut Transaction, key: EmailKey, place: (MailboxId, Uid), flags: Flags) {
        let Some(email) = self.emails.get_mut(&key) else { return };
        if !email.now.add_copy(place, &flags) {
            FURTHER_COPIES.at(self.index_id, key, place.0, place.1).set(tx, &FurtherCopy { flags });
            email.now.further_copies += 1;
        }
    }

    /// Sets the flags of a copy that the index knows, or removes the copy. Its Email must be loaded.
    pub(super) fn change(
        &mut self,
        tx: &mut Transaction,
        key: EmailKey,
        place: (MailboxId, Uid),
        flags: Option<Flags>,
    ) {
        if flags.is_none() {
            tx.clear(EMAIL_COPIES.key(self.index_id, place.0, place.1.get()));
        }
        let Some(EditedEmail { now: record, .. }) = self.emails.get_mut(&key) else { return };
        if flags.is_some() && record.flags_of(place) == flags.as_ref() {
            return;
        }
        if !record.remove_copy(place) {
            tx.clear(FURTHER_COPIES.key(self.index_id, key, place.0, place.1));
            record.further_copies = record.further_copies.saturating_sub(1);
        }
        if let Some(flags) = flags {
            self.add_copy(tx, key, place, flags);
        }
    }

    /// Moves further copies into the records that have room for them.
    pub(super) async fn fill_records(&mut self, tx: &mut Transaction) -> Result<()> {
        for (key, email) in self.emails.iter_mut().filter(|(_, email)| email.now.further_copies > 0) {
            let mut moved = Vec::new();
            let mut pairs =
                tx.range(FURTHER_COPIES.of(self.index_id).and(*key).range(), RangeOptions::SNAPSHOT);
            while let Some((stored, value)) = pairs.next().await? {
                let (_, _, mailbox, uid) = FURTHER_COPIES.parse(&stored)?;
                if !email.now.add_copy((mailbox, uid), &FurtherCopy::decode(&value)?.flags) {
                    break;
                }
                moved.push(stored);
            }
            drop(pairs);
            email.now.further_copies = email.now.further_copies.saturating_sub(moved.len() as u64);
            moved.into_iter().for_each(|stored| tx.clear(stored));
        }
        Ok(())
    }
}
