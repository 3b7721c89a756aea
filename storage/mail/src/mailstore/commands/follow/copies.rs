//! Finds the copy of a message wherever the user has moved it, and changes or removes it.

use std::collections::HashSet;
use std::collections::btree_map::{BTreeMap, Entry};

use bytes::Bytes;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{
    AccountId, DomainId, Error, Flags, Keyword, MailboxId, MailboxKey, Result, SystemFlag, Timestamp, Uid,
    UidSet,
};

use crate::mailstore::commands::copy_move::{BATCH_OCTETS, SharedCopy};
use crate::mailstore::commands::store_flags::apply_difference;
use crate::mailstore::import_step::{Applied, Place};
use crate::mailstore::records::followed::{CopyRow, Rows, indexed_id};
use crate::mailstore::records::import::Followed;
use crate::mailstore::records::mailbox::MAILBOX_COUNTERS;
use crate::mailstore::records::message::StoredMessage;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::write::expunged::{ExpungeInfo, schedule_purge};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::message_batch::MessageBatch;
use crate::mailstore::write::message_cursor::MessageCursor;
use crate::mailstore::write::own_seen_transfer;
use crate::mailstore::{Counters, KEYWORDS_PER_MESSAGE, MailStore, NewMessage};

/// Messages with the same body among which a moved copy is looked for.
const SAME_BODY_MESSAGES: usize = 100;

/// The result if a message stays as it is.
pub(super) const UNCHANGED: Applied = Applied::Existed { is_moved: false, has_new_flags: false };

/// A message that exists.
pub(super) struct Found {
    pub(super) place: Place,
    pub(super) flags: Flags,
    message: StoredMessage,
    summary: Bytes,
}

impl Found {
    /// Returns whether it has this size, and can be copied in this transaction.
    pub(super) fn can_stand_for(&self, octets: u64) -> bool {
        self.message.size_octets == octets && !self.summary.is_empty()
    }
}

/// The changes of one transaction to the mailboxes of an account.
pub(super) struct Copies {
    store: MailStore,
    account: AccountId,
    /// Each mailbox with its counters before the transaction.
    edits: BTreeMap<MailboxId, (MailboxEdit, Counters)>,
    /// The messages that were written. A commit can change a message only once.
    written: HashSet<(MailboxId, Uid)>,
    /// Counts the messages that were looked for. Each needs several reads in a row.
    pub(super) reads: usize,
}

/// Applies to `here` what has changed from `before` to `after`. Only a deletion that the import follows deletes mail,
/// so `\Deleted` never counts as added.
pub(super) fn merged(here: &Flags, before: &Flags, after: &Flags) -> Flags {
    let added = after.system.minus(before.system.with(SystemFlag::Deleted));
    let is_kept =
        |keyword: &&Keyword| after.keywords.contains(*keyword) || !before.keywords.contains(*keyword);
    let keywords = here.keywords.iter().filter(is_kept).chain(after.keywords.difference(&before.keywords));
    Flags {
        system: here.system.minus(before.system.minus(after.system)).union(added),
        keywords: keywords.cloned().collect(),
    }
}

/// Returns the counters of a mailbox, unless it is deleted.
pub(super) async fn counters(tx: &mut Transaction, mailbox: MailboxKey) -> Result<Option<Counters>> {
    Ok(MAILBOX_COUNTERS.at(mailbox).get_snapshot(tx).await?.map(|record| record.counters))
}

impl Copies {
    pub(super) fn new(store: &MailStore, account: AccountId) -> Self {
        Self { store: store.clone(), account, edits: BTreeMap::new(), written: HashSet::new(), reads: 0 }
    }

    fn key(&self, mailbox: MailboxId) -> MailboxKey {
        MailboxKey { account: self.account, mailbox }
    }

    async fn edit(&mut self, tx: &mut Transaction, mailbox: MailboxId) -> Result<&mut MailboxEdit> {
        let key = self.key(mailbox);
        let (edit, _) = match self.edits.entry(mailbox) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let edit = MailboxEdit::begin_import(tx, key).await?;
                let before = edit.counters;
                entry.insert((edit, before))
            }
        };
        Ok(edit)
    }

    /// Reads the message at this place, if it is still there.
    pub(super) async fn read(&mut self, tx: &mut Transaction, place: Place) -> Result<Option<Found>> {
        self.reads += 1;
        let mailbox = self.key(place.mailbox);
        let uids = UidSet::from_iter([place.uid]);
        let cursor = MessageCursor::new(mailbox, &uids, u32::MAX);
        cursor.read_ahead(tx);
        let uid_next = match self.edits.get(&place.mailbox) {
            Some((edit, _)) => edit.counters.uid_next,
            None => counters(tx, mailbox).await?.map_or(0, |counters| counters.uid_next),
        };
        if place.uid.get() >= uid_next {
            return Ok(None);
        }
        // The flags of a message that this transaction has written may need keywords that are not saved yet.
        if self.written.contains(&(place.mailbox, place.uid)) {
            let (mut messages, _) = cursor.read(tx, 1, false).await?;
            let Some((_, message)) = messages.pop() else { return Ok(None) };
            let keywords = self.edit(tx, place.mailbox).await?.keywords.load(tx, mailbox).await?;
            let flags = keywords.decode_flags(&message.flags);
            return Ok(Some(Found { place, flags, message, summary: Bytes::new() }));
        }
        let (mut batch, _) = MessageBatch::read(tx, cursor, 1, BATCH_OCTETS).await?;
        let Some(((_, message), summary)) = batch.messages.pop().zip(batch.summaries.pop()) else {
            return Ok(None);
        };
        Ok(Some(Found { place, flags: batch.flags(&message.flags), message, summary }))
    }

    /// Finds a copy, and updates its place in `row`. Returns `None` if the user has deleted it.
    pub(super) async fn find(&mut self, tx: &mut Transaction, row: &mut CopyRow) -> Result<Option<Found>> {
        let Some(last) = row.copy.place else { return Ok(None) };
        if let Some(found) = self.read(tx, last).await? {
            return Ok(Some(found));
        }
        let bodies = &self.store.inner.bodies;
        let messages = bodies.messages_with(tx, last.body, self.account, SAME_BODY_MESSAGES).await?;
        let others = Rows(self.account).copies(tx, row.content).await?;
        for (mailbox, uid) in messages {
            let place = Place { mailbox: mailbox.mailbox, uid, body: last.body };
            if others.iter().any(|other| other.copy.place == Some(place)) {
                continue;
            }
            if let Some(found) = self.read(tx, place).await? {
                row.copy.place = Some(place);
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Returns whether a message is in this mailbox and has these flags, apart from `\Deleted`.
    pub(super) fn is_as_imported(&self, found: &Found, mailbox: Option<MailboxId>, flags: &Flags) -> bool {
        let system = |flags: &Flags| flags.system.with(SystemFlag::Deleted);
        Some(found.place.mailbox) == mailbox
            && system(&found.flags) == system(flags)
            && found.flags.keywords == flags.keywords
            && !self.written.contains(&(found.place.mailbox, found.place.uid))
    }

    /// Fails with `TooLarge` if the mailbox has no room for the keywords.
    pub(super) async fn check_flags(
        &mut self,
        tx: &mut Transaction,
        mailbox: MailboxId,
        flags: &Flags,
    ) -> Result<()> {
        self.edit(tx, mailbox).await?.encode_flags(tx, flags).await.map(drop)
    }

    pub(super) async fn insert(
        &mut self,
        tx: &mut Transaction,
        mailbox: MailboxId,
        message: &NewMessage,
    ) -> Result<Place> {
        let store = self.store.clone();
        let edit = self.edit(tx, mailbox).await?;
        let uid = store.insert_message(tx, edit, message, Timestamp::now()).await?;
        self.written.insert((mailbox, uid));
        Ok(Place { mailbox, uid, body: message.body.id() })
    }

    /// Adds a copy of a message to a mailbox.
    pub(super) async fn copy(
        &mut self,
        tx: &mut Transaction,
        found: &Found,
        flags: &Flags,
        to: MailboxId,
    ) -> Result<Place> {
        let store = self.store.clone();
        let from = self.key(found.place.mailbox);
        let target = self.edit(tx, to).await?;
        let messages = [(found.place.uid, found.message.clone())];
        let documents = store.copied_documents(&messages, std::slice::from_ref(&found.summary))?;
        store.record_origins(tx, from, target.mailbox, &documents).await?;
        let save_date = Timestamp::now();
        let copy = SharedCopy { message: &found.message, summary: &found.summary, flags, save_date };
        let uid = store.copy_one(tx, target, copy).await?;
        self.written.insert((to, uid));
        Ok(Place { mailbox: to, uid, ..found.place })
    }

    /// Gives a message these flags, and moves it to this mailbox. Returns its place too. Changes nothing if it would
    /// have too many keywords.
    pub(super) async fn update(
        &mut self,
        tx: &mut Transaction,
        found: Found,
        flags: &Flags,
        to: MailboxId,
    ) -> Result<(Place, Applied)> {
        let mut place = found.place;
        let is_moved = to != place.mailbox;
        let has_new_flags = *flags != found.flags;
        if !(is_moved || has_new_flags) || self.written.contains(&(place.mailbox, place.uid)) {
            return Ok((place, UNCHANGED));
        }
        if flags.keywords.len() > KEYWORDS_PER_MESSAGE {
            return Ok((place, Applied::Refused(format!("more than {KEYWORDS_PER_MESSAGE} keywords"))));
        }
        match self.check_flags(tx, to, flags).await {
            Err(error @ Error::TooLarge(_)) => {
                return Ok((place, Applied::Refused(error.to_string())));
            }
            checked => checked?,
        }
        if is_moved {
            place = self.copy(tx, &found, flags, to).await?;
            let from = self.key(found.place.mailbox);
            let target = self.edit(tx, to).await?;
            own_seen_transfer::transfer(tx, from, &[found.place.uid], target, &[place.uid]).await?;
            self.remove(tx, found, true).await?;
        } else {
            let target = self.edit(tx, to).await?;
            apply_difference(tx, target, place.uid, &found.flags, flags).await?;
        }
        self.written.insert((place.mailbox, place.uid));
        Ok((place, Applied::Existed { is_moved, has_new_flags }))
    }

    /// Expunges a message. Unless it was `moved`, it can be undeleted.
    pub(super) async fn remove(&mut self, tx: &mut Transaction, found: Found, moved: bool) -> Result<()> {
        let Found { place, message, .. } = found;
        let store = self.store.clone();
        let gone = ExpungeInfo { at: tx.now().await?, moved };
        let edit = self.edit(tx, place.mailbox).await?;
        edit.expunge(tx, &store.inner.bodies, place.uid, gone.record(message));
        schedule_purge(tx, edit.mailbox, gone.at);
        Ok(())
    }

    /// Writes the mailboxes. What was added to them has its records, and so needs no indexing.
    pub(super) async fn finish(self, tx: &mut Transaction, domain: DomainId) -> Result<CommitDeltas> {
        let rows = Rows(self.account);
        let mut deltas = CommitDeltas::default();
        for (mailbox, (edit, before)) in self.edits {
            let id = indexed_id(mailbox);
            if before.messages == 0 || rows.counter(tx, id).await? == u64::from(before.uid_next) {
                rows.write(tx, id, Followed::Counter(edit.counters.uid_next.into()));
            }
            deltas.extend(edit.finish(tx, domain));
        }
        Ok(deltas)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flags(system: &[SystemFlag], keywords: &[&str]) -> Flags {
        let keywords = keywords.iter().map(|keyword| keyword.parse().expect("an atom")).collect();
        Flags { keywords, ..Flags::system(system) }
    }

    #[test]
    fn each_flag_follows_the_side_that_changed() {
        use SystemFlag::{Answered, Deleted, Draft, Flagged, Seen};
        let before = flags(&[Flagged, Draft], &["dropped-there", "dropped-here"]);
        let here = flags(&[Flagged, Answered], &["dropped-there", "added-here"]);
        let after = flags(&[Seen, Draft, Deleted], &["dropped-here", "added-there"]);
        assert_eq!(merged(&here, &before, &after), flags(&[Answered, Seen], &["added-here", "added-there"]));
    }
}
