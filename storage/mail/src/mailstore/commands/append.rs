//! APPEND: stores several messages, all or none. The messages all become visible at the same moment.

use sterna_storage_bodies::{BodyStore, Owner};
use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, BodyId, MailboxId, MailboxKey, Result, Timestamp, Uid, boxed};

use super::copy_move::BATCH_OCTETS;
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::message::{StoredMessage, encode_summary};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::write::bulk_insert::{BATCH_MESSAGES, BulkInsert};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::{MailStore, NewMessage, Quota};

/// Data of the APPENDUID response code (RFC 9051 §7.1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppendUid {
    /// The mailbox's UIDVALIDITY.
    pub uid_validity: u32,
    /// UIDs in the order of the messages passed in.
    pub uids: Vec<Uid>,
}

#[boxed]
impl MailStore {
    /// Stores all messages or none. Fails with `NotFound` if the mailbox does not exist, and with
    /// `OverQuota` or `TooLarge` if a limit would be exceeded.
    pub async fn append(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        messages: Vec<NewMessage>,
        limits: Quota,
    ) -> Result<AppendUid> {
        self.append_sparing(MailboxKey { account, mailbox }, messages, &[], limits).await
    }

    /// Like [`Self::append`], for a restore. The messages with the bodies in `spared` are
    /// [spared](crate::mailstore::MessageMetadata::is_spared).
    pub async fn append_sparing(
        &self,
        mailbox: MailboxKey,
        messages: Vec<NewMessage>,
        spared: &[BodyId],
        limits: Quota,
    ) -> Result<AppendUid> {
        messages.iter().try_for_each(NewMessage::check)?;
        let octets: usize = messages.iter().map(NewMessage::written_octets).sum();
        let [most_octets, most_messages] = self.single_commit_limits();
        let most_messages = if self.inner.db.is_external() { most_messages } else { BATCH_MESSAGES };
        if octets > most_octets && messages.len() > 1 || messages.len() > most_messages {
            return self.append_in_bulk(mailbox, &messages, spared, limits).await;
        }
        let _turn = self.inner.locks.lock(mailbox).await;
        let append =
            async |tx: &mut Transaction| self.append_in(tx, mailbox, (&messages[..], spared), limits).await;
        self.commit_exactly_once(&[mailbox], append).await
    }

    /// `new` has the messages, and the bodies of those that are spared.
    pub(super) async fn append_in(
        &self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        new: (&[NewMessage], &[BodyId]),
        limits: Quota,
    ) -> Result<(AppendUid, CommitDeltas)> {
        let (messages, spared) = new;
        let account = mailbox.account;
        MailboxEdit::read_ahead(tx, mailbox);
        BodyStore::read_records_ahead(tx, messages.iter().map(|message| message.body.id()));
        let domain = self.domain(tx, account).await?;
        let mut edit = MailboxEdit::begin(tx, mailbox).await?;
        let sizes = messages.iter().map(NewMessage::size_octets).sum();
        QuotaHeadroom::read(tx, account, domain, limits).await?.reserve(sizes)?;
        let now = Timestamp::now();
        let mut uids = Vec::with_capacity(messages.len());
        for message in messages {
            edit.spares = spared.contains(&message.body.id());
            uids.push(self.insert_message(tx, &mut edit, message, now).await?);
        }
        let uid_validity = edit.counters.uid_validity;
        Ok((AppendUid { uid_validity, uids }, edit.finish(tx, domain).into_iter().collect()))
    }

    // Uses a bulk insert to store messages that do not fit into one transaction.
    async fn append_in_bulk(
        &self,
        mailbox: MailboxKey,
        messages: &[NewMessage],
        spared: &[BodyId],
        limits: Quota,
    ) -> Result<AppendUid> {
        let _turn = self.inner.bulk_insert_locks.lock(mailbox).await;
        let mut insert = self.begin_bulk_insert(mailbox, messages.len()).await?;
        let filled = self.fill_with(&mut insert, messages, spared).await;
        let first = insert.first_uid();
        let uid_validity = self.finish_bulk_insert(insert, filled, limits).await?;
        let uids = (first..).take(messages.len()).filter_map(Uid::new).collect();
        Ok(AppendUid { uid_validity, uids })
    }

    async fn fill_with(
        &self,
        insert: &mut BulkInsert,
        mut messages: &[NewMessage],
        spared: &[BodyId],
    ) -> Result<()> {
        let now = Timestamp::now();
        while !messages.is_empty() {
            let part = &*insert;
            let batch = self
                .run_exactly_once(async |tx: &mut Transaction| {
                    BodyStore::read_records_ahead(tx, messages.iter().map(|message| message.body.id()));
                    let mut batch = part.batch(tx).await?;
                    for message in messages {
                        let flags = batch.store_flags(tx, &message.flags).await?;
                        let mailbox = part.mailbox_key();
                        let owner = Owner::Message { mailbox, uid: batch.next_uid() };
                        self.reference_body(tx, &message.body, owner).await?;
                        let is_spared = spared.contains(&message.body.id());
                        let stored =
                            StoredMessage { flags, is_spared, ..StoredMessage::from_new(message, now) };
                        batch.put(tx, stored, encode_summary(&message.local_header, &message.summary));
                        if tx.written_octets() >= tx.batch_limit(BATCH_OCTETS) {
                            break;
                        }
                    }
                    batch.save(tx);
                    Ok(batch)
                })
                .await?;
            messages = &messages[batch.len()..];
            insert.add_committed(batch);
        }
        Ok(())
    }
}
