//! Stores the copies of a former primary region with their marks, each once. Closed accounts get them too.

use bytes::Bytes;
use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::{Transaction, idempotency};
use sterna_storage_types::{
    AccountId, BodyId, DomainId, Error, ImportId, MailboxKey, OperationId, QueueId, Result, Timestamp, boxed,
};

use crate::mailstore::first_copy::FirstCopy;
use crate::mailstore::records::import::{IMPORTS, ImportRecord};
use crate::mailstore::records::invitation::INVITATION_NOTES;
use crate::mailstore::records::mailbox::read_account;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::withheld::arrival::record_new_body;
use crate::mailstore::withheld::by_account::QuarantinedMessage;
use crate::mailstore::withheld::hidden::Hidden;
use crate::mailstore::withheld::listing::{WithheldKind, WithheldMessage};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::{Delivered, ImportOutcome, MailStore, NewMessage};

/// A copy of the former primary region, ready to be stored.
#[derive(Debug, Clone)]
pub struct MergedCopy {
    /// Identifies the copy, as in an import.
    pub id: ImportId,
    /// Its body in the former region. A recall of that body reaches the new one.
    pub former_body: BodyId,
    /// The message, with a body of this installation.
    pub message: NewMessage,
    /// See [`MessageMetadata::is_spared`](crate::mailstore::MessageMetadata::is_spared).
    pub is_spared: bool,
    /// Its [`NewMessage::fingerprint`], if it was delivered.
    pub fingerprint: Option<OperationId>,
    /// What [`MailStore::first_body`] returns for the fingerprint in the former region.
    pub former_first_body: Option<BodyId>,
    /// Set if it is deleted or withheld.
    pub hidden: Option<Hidden>,
    /// Its message in the list of the quarantine, if it can be released.
    pub quarantine: Option<(QueueId, WithheldMessage)>,
    /// The [note](INVITATION_NOTES) of its invitation with its time, if the former region has not applied that yet.
    pub invitation: Option<(Timestamp, Bytes)>,
}

#[boxed]
impl MailStore {
    /// Stores the copies that were not stored before. No quota applies. Returns a result for each copy. One
    /// that the queue has delivered here counts as existing, and gets no mark: it needs [`Self::merge_twin`].
    pub async fn add_merged(
        &self,
        mailbox: MailboxKey,
        copies: &[MergedCopy],
    ) -> Result<Vec<Result<ImportOutcome>>> {
        let [most_octets, most_copies] = self.single_commit_limits();
        let mut outcomes = Vec::with_capacity(copies.len());
        while outcomes.len() < copies.len() {
            let rest = &copies[outcomes.len()..];
            let mut octets = 0;
            let fitting = rest.iter().take(most_copies).take_while(|copy| {
                octets += copy.message.written_octets();
                octets <= most_octets
            });
            let batch = &rest[..fitting.count().max(1)];
            let _turn = self.inner.locks.lock(mailbox).await;
            let add = async |tx: &mut Transaction| self.add_merged_in(tx, mailbox, batch).await;
            outcomes.extend(self.commit_exactly_once(&[mailbox], add).await?);
        }
        Ok(outcomes)
    }

    async fn add_merged_in(
        &self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        copies: &[MergedCopy],
    ) -> Result<(Vec<Result<ImportOutcome>>, CommitDeltas)> {
        tx.read_ahead(|| copies.iter().filter_map(|copy| copy.fingerprint).map(idempotency::key));
        let account = read_account(tx, mailbox.account).await?;
        let mut edit = MailboxEdit::begin(tx, mailbox).await?;
        let mut outcomes = Vec::with_capacity(copies.len());
        for copy in copies {
            outcomes.push(self.add_merged_copy(tx, &mut edit, account.domain, copy).await?);
        }
        Ok((outcomes, edit.finish_in(tx, &account).into_iter().collect()))
    }

    async fn add_merged_copy(
        &self,
        tx: &mut Transaction,
        edit: &mut MailboxEdit,
        domain: DomainId,
        copy: &MergedCopy,
    ) -> Result<Result<ImportOutcome>> {
        let MergedCopy {
            id, former_body, message, fingerprint, former_first_body, hidden, quarantine, ..
        } = copy;
        let key = IMPORTS.key(edit.mailbox.account, *id);
        if tx.get(&key).await?.is_some() {
            return Ok(Ok(ImportOutcome::Existed));
        }
        let first = match *fingerprint {
            Some(fingerprint) => FirstCopy::read(tx, fingerprint).await?,
            None => None,
        };
        // The queue has delivered the message here too, maybe a moment ago. If both regions have the same first copy,
        // it is an older message, which the former region has restored.
        if first
            .as_ref()
            .is_some_and(|first| first.source.is_some() && Some(first.body) != *former_first_body)
        {
            return Ok(Ok(ImportOutcome::Existed));
        }
        if let Err(error) = message.check() {
            return Ok(Err(error));
        }
        // Check the keyword limits before anything is written for this copy.
        if let Err(error) = edit.encode_flags(tx, &message.flags).await {
            return if matches!(error, Error::TooLarge(_)) { Ok(Err(error)) } else { Err(error) };
        }
        edit.spares = copy.is_spared;
        let uid = match hidden {
            Some(hidden) => self.insert_hidden(tx, edit, message, *hidden).await?,
            None => self.insert_message(tx, edit, message, Timestamp::now()).await?,
        };
        if let (Some(fingerprint), None) = (*fingerprint, first) {
            let place =
                Delivered { mailbox: edit.mailbox.mailbox, uid_validity: edit.counters.uid_validity, uid };
            let first = FirstCopy { source: None, body: message.body.id(), place };
            first.write(tx, fingerprint).await?;
        }
        if let Some((at, note)) = &copy.invitation
            && hidden.is_none_or(|hidden| hidden.mark.is_none())
        {
            INVITATION_NOTES.at(edit.mailbox.account, *at, edit.mailbox.mailbox, uid).set(tx, note);
        }
        record_new_body(tx, *former_body, domain, message.body.id());
        if let Some((id, record)) = quarantine {
            list_quarantined(tx, domain, *id, record).await?;
            QuarantinedMessage::new(*id, domain, record, (edit.mailbox, uid)).add(tx);
        }
        tx.set(key, ImportRecord::new(*id).encode());
        Ok(Ok(ImportOutcome::Stored))
    }

    /// Records that the account needs no copies with these ids.
    pub async fn mark_merged(&self, account: AccountId, ids: &[ImportId]) -> Result<()> {
        let mark = async |tx: &mut Transaction| {
            read_account(tx, account).await?;
            for id in ids {
                IMPORTS.at(account, *id).set(tx, &ImportRecord::new(*id));
            }
            Ok(())
        };
        self.inner.db.run_idempotent(mark).await
    }
}

async fn list_quarantined(
    tx: &mut Transaction,
    domain: DomainId,
    id: QueueId,
    record: &WithheldMessage,
) -> Result<()> {
    if WithheldMessage::read(tx, domain, WithheldKind::Quarantined, id).await?.is_none() {
        // Only the record of a recall prevents a release, so the quarantine must not outlast it.
        let recall = WithheldMessage::read(tx, domain, WithheldKind::Recalled, id).await?;
        let expires = recall.map_or(record.expires, |recall| recall.expires.min(record.expires));
        WithheldMessage { expires, ..record.clone() }.write(tx, domain, WithheldKind::Quarantined, id);
    }
    Ok(())
}
