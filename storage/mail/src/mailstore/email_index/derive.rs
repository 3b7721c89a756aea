//! Stores changed Emails with all that follows from them: lists, Threads, counts and the log.

use std::collections::{BTreeMap, BTreeSet};

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Page, PageOptions, Transaction};
use sterna_storage_types::{AccountId, Flags, MailboxId, Result, SystemFlag, boxed};

use super::edit::{EditedEmail, IndexEdit};
use super::log;
use crate::mailstore::MailStore;
use crate::mailstore::email_records::keys::{self, EmailKey, EmailList, IndexId};
use crate::mailstore::email_records::records::{
    EmailChange, EmailRecord, ThreadCount, ThreadRecord, is_unread, union,
};
use crate::mailstore::email_records::remembered::IndexState;
use crate::mailstore::email_records::tables::{
    EMAIL_IDS, EMAILS, FURTHER_MEMBERS, INDEX_HEADS, THREAD_HASHES, THREADS, listed,
};

/// Maximum members in the record of a Thread. Further ones have keys of their own.
const LISTED_MEMBERS: usize = if cfg!(test) { 2 } else { 32 };
/// Maximum thread hashes of removed Emails that a Thread keeps, so that later replies to these Emails join it.
const KEPT_THREAD_HASHES: usize = 256;
/// The Threads that one transaction reviews.
const REVIEW_PAGE: PageOptions = PageOptions::pairs(50);

/// What readers see of an Email.
#[derive(Default, PartialEq, Eq)]
struct Shape<'r> {
    /// The different flags of the copies in each mailbox.
    copies: BTreeSet<(MailboxId, &'r Flags)>,
    mailboxes: Vec<MailboxId>,
    flags: Flags,
}

impl<'r> Shape<'r> {
    fn of(record: &'r EmailRecord) -> Self {
        let places =
            record.shown().flat_map(|group| group.places.iter().map(|place| (place.0, &group.flags)));
        let copies: BTreeSet<_> = places.collect();
        let mut mailboxes: Vec<_> = copies.iter().map(|(mailbox, _)| *mailbox).collect();
        mailboxes.dedup();
        Self { copies, mailboxes, flags: union(record.shown().map(|group| &group.flags)) }
    }

    fn lists(&self) -> BTreeSet<EmailList> {
        let is_unseen = !self.mailboxes.is_empty() && !self.flags.contains(SystemFlag::Seen);
        let mailboxes = self.mailboxes.iter().copied().map(EmailList::Mailbox);
        mailboxes
            .chain(EmailList::of_flags(&self.flags))
            .chain(is_unseen.then_some(EmailList::Unseen))
            .collect()
    }
}

/// Stores the Emails of `edit`, and updates `index`. The caller stores `index`.
pub(super) async fn save(tx: &mut Transaction, mut edit: IndexEdit, index: &mut IndexState) -> Result<()> {
    edit.fill_records(tx).await?;
    let index_id = edit.index_id;
    let mut by_thread: BTreeMap<u64, Vec<_>> = BTreeMap::new();
    for (key, email) in edit.emails {
        by_thread.entry(email.now.thread).or_default().push((key, email));
    }
    let stored: Vec<_> = by_thread.keys().map(|thread| THREADS.key(index_id, *thread)).collect();
    let values = tx.get_many(&stored, true).await?;
    let mut changes = Vec::new();
    for ((id, emails), value) in by_thread.into_iter().zip(values) {
        tokio::task::consume_budget().await;
        let before = value.map(|value| ThreadRecord::decode(&value)).transpose()?.unwrap_or_default();
        let mut thread = ThreadEdit { index_id, id, record: before.clone(), changes: &mut changes };
        thread.record.trash = index.head.trash;
        for (key, email) in &emails {
            thread.save_email(tx, *key, email, index);
        }
        thread.save(tx, &before, index);
    }
    if !index.head.is_built {
        return Ok(());
    }
    for (change, after) in changes.iter().zip(index.head.position + 1..) {
        for mailbox in change.before.iter().chain(&change.after) {
            index.cursors.entry(*mailbox).and_modify(|cursor| cursor.position = after);
        }
    }
    log::append(tx, index_id, &mut index.head, changes).await
}

/// A Thread whose Emails are being stored.
struct ThreadEdit<'c> {
    index_id: IndexId,
    id: u64,
    record: ThreadRecord,
    changes: &'c mut Vec<EmailChange>,
}

impl ThreadEdit<'_> {
    fn save_email(
        &mut self,
        tx: &mut Transaction,
        key: EmailKey,
        email: &EditedEmail,
        index: &mut IndexState,
    ) {
        self.save_record(tx, key, email);
        let before = email.before.as_ref().map(Shape::of).unwrap_or_default();
        let after = Shape::of(&email.now);
        let change = |others, only_for| EmailChange {
            id: email.now.id,
            key,
            thread: email.now.thread,
            before: before.mailboxes.clone(),
            after: after.mailboxes.clone(),
            others,
            is_renamed: email.is_renamed,
            only_for,
        };
        if before == after {
            let users = email.seen_by.iter().copied().map(Some).chain(email.is_renamed.then_some(None));
            let users = users.filter(|_| !after.mailboxes.is_empty());
            self.changes.extend(users.map(|user| change(Vec::new(), user)));
            return;
        }
        let old_lists = before.lists();
        let new_lists = after.lists();
        old_lists.difference(&new_lists).for_each(|list| listed(self.index_id, *list, key).clear(tx));
        for list in new_lists.difference(&old_lists) {
            listed(self.index_id, *list, key).set(tx, &self.id);
        }
        self.count_email(&before, -1, index);
        let others = self.record.counts.iter().map(|count| count.mailbox);
        let others = if before.mailboxes == after.mailboxes { Vec::new() } else { others.collect() };
        self.count_email(&after, 1, index);
        self.changes.push(change(others, None));
    }

    fn save_record(&mut self, tx: &mut Transaction, key: EmailKey, email: &EditedEmail) {
        let index_id = self.index_id;
        let thread = &mut self.record;
        if email.now.groups.is_empty() {
            tx.clear(EMAILS.key(index_id, key));
            tx.clear(EMAIL_IDS.key(index_id, keys::hash(&email.now.id)));
            thread.thread_hashes.extend(&email.now.thread_hashes);
            if let Some(at) = thread.members.iter().position(|member| *member == key) {
                thread.members.remove(at);
            } else {
                tx.clear(FURTHER_MEMBERS.key(index_id, self.id, key));
                thread.further_members = thread.further_members.saturating_sub(1);
            }
            return;
        }
        if email.before.as_ref() != Some(&email.now) {
            EMAILS.at(index_id, key).set(tx, &email.now);
        }
        if email.before.is_none() {
            EMAIL_IDS.at(index_id, keys::hash(&email.now.id)).set(tx, &key);
            if thread.members.len() < LISTED_MEMBERS {
                thread.members.push(key);
            } else {
                FURTHER_MEMBERS.at(index_id, self.id, key).set(tx, &());
                thread.further_members += 1;
            }
        }
    }

    /// Adds an Email to the counts of its mailboxes and of the Thread, or subtracts it. `sign` is 1 or -1.
    fn count_email(&mut self, email: &Shape<'_>, sign: i32, index: &mut IndexState) {
        let unread = if is_unread(&email.flags) { sign } else { 0 };
        let counts = &mut self.record.counts;
        for mailbox in email.mailboxes.iter().copied() {
            let at = counts.partition_point(|count| count.mailbox < mailbox);
            if counts.get(at).is_none_or(|count| count.mailbox != mailbox) {
                counts.insert(at, ThreadCount { mailbox, emails: 0, unread_emails: 0 });
            }
            add(&mut counts[at].emails, sign);
            add(&mut counts[at].unread_emails, unread);
            if let Some(cursor) = index.cursors.get_mut(&mailbox) {
                add(&mut cursor.counts.emails, sign);
                add(&mut cursor.counts.unread_emails, unread);
            }
        }
        counts.retain(|count| count.emails > 0);
        if !email.mailboxes.is_empty() {
            index.head.emails = index.head.emails.saturating_add_signed(sign.into());
        }
    }

    fn save(mut self, tx: &mut Transaction, before: &ThreadRecord, index: &mut IndexState) {
        let is_empty = self.record.members.is_empty() && self.record.further_members == 0;
        let dropped =
            self.record.thread_hashes.len().saturating_sub(if is_empty { 0 } else { KEPT_THREAD_HASHES });
        drop_hashes(tx, self.index_id, &mut self.record, dropped);
        if self.record == *before {
            return;
        }
        count_thread(before, -1, index);
        count_thread(&self.record, 1, index);
        match is_empty {
            true => tx.clear(THREADS.key(self.index_id, self.id)),
            false => THREADS.at(self.index_id, self.id).set(tx, &self.record),
        }
    }
}

/// Deletes the `count` oldest thread hashes of a Thread's removed Emails.
fn drop_hashes(tx: &mut Transaction, index_id: IndexId, thread: &mut ThreadRecord, count: usize) {
    let count = count.min(thread.thread_hashes.len());
    thread.thread_hashes.drain(..count).for_each(|hash| tx.clear(THREAD_HASHES.key(index_id, hash)));
    thread.reviewed_hashes = thread.reviewed_hashes.saturating_sub(count as u32);
}

#[boxed]
impl MailStore {
    /// Erases the thread hashes of the Emails that were removed before the previous call (invariant I16).
    pub async fn expire_thread_hashes(&self, account: AccountId) -> Result<()> {
        let index_id = IndexId::owners(account);
        let mut range = THREADS.of(index_id).range();
        while !range.is_empty() {
            let review = async |tx: &mut Transaction| {
                let Page { pairs, rest } = tx.page(&range, REVIEW_PAGE).await?;
                let mut threads = THREADS.entries(&pairs)?;
                threads.retain(|(_, thread)| !thread.thread_hashes.is_empty());
                // The head serializes the transactions of an index.
                if !threads.is_empty()
                    && let Some(head) = INDEX_HEADS.at(index_id).get(tx).await?
                {
                    INDEX_HEADS.at(index_id).set(tx, &head);
                    for ((_, id), mut thread) in threads {
                        let reviewed = thread.reviewed_hashes as usize;
                        drop_hashes(tx, index_id, &mut thread, reviewed);
                        thread.reviewed_hashes = thread.thread_hashes.len() as u32;
                        THREADS.at(index_id, id).set(tx, &thread);
                    }
                }
                Ok(rest)
            };
            range = self.inner.db.run_idempotent(review).await?;
        }
        Ok(())
    }
}

/// Adds a Thread to the counts of its mailboxes, or subtracts it. An unread Email in the trash makes the Thread
/// unread only there, and one elsewhere only outside the trash (RFC 8621 §2).
fn count_thread(thread: &ThreadRecord, sign: i32, index: &mut IndexState) {
    let is_trash = |count: &ThreadCount| Some(count.mailbox) == thread.trash;
    let is_unread_outside = thread.counts.iter().any(|count| count.unread_emails > 0 && !is_trash(count));
    for count in &thread.counts {
        let Some(cursor) = index.cursors.get_mut(&count.mailbox) else { continue };
        let is_unread = if is_trash(count) { count.unread_emails > 0 } else { is_unread_outside };
        add(&mut cursor.counts.threads, sign);
        add(&mut cursor.counts.unread_threads, if is_unread { sign } else { 0 });
    }
    if !thread.counts.is_empty() {
        index.head.threads = index.head.threads.saturating_add_signed(sign.into());
    }
}

fn add(count: &mut u32, delta: i32) {
    *count = count.saturating_add_signed(delta);
}
