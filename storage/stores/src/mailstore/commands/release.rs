//! Puts withheld copies into their mailboxes: restores a recalled message, or releases one from quarantine.

use futures::FutureExt as _;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{Error, MailboxKey, Result, Timestamp};

use super::copy_move::SharedCopy;
use crate::bodies::Owner;
use crate::mailstore::records::message::{ExpungedMessage, WithheldMark, encode_summary};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::views::load::read_keywords;
use crate::mailstore::withheld::arrival::DeliveredBody;
use crate::mailstore::withheld::copies::{CopyBatch, CopyCounts, CopyFilter};
use crate::mailstore::withheld::listing::WithheldKind;
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::{MailStore, MailboxName, keys};

impl MailStore {
    /// Adds the withheld copies of a body to their mailboxes, with their flags and dates but new UIDs. A copy
    /// whose mailbox was deleted goes to INBOX. The quota is not enforced, as at delivery. No copy is released
    /// twice, so the call can be repeated.
    pub async fn release(
        &self,
        body: DeliveredBody,
        kind: WithheldKind,
        filter: CopyFilter<'_>,
    ) -> Result<CopyCounts> {
        let release = |batch| self.release_batch(batch, kind).boxed();
        self.change_copies(body, Owner::EXPUNGED, filter, &release).await
    }

    async fn release_batch(&self, batch: CopyBatch, kind: WithheldKind) -> Result<u64> {
        let found = batch.expunged(&mut self.inner.db.begin()).await?;
        if !found.iter().any(|(_, expunged)| expunged.withheld.map(WithheldKind::of) == Some(kind)) {
            return Ok(0);
        }
        match self.release_to(&batch, kind, batch.mailbox).await {
            Err(Error::NotFound(_)) => {
                let account = batch.mailbox.account;
                let mailbox = self.mailbox_id(account, &MailboxName::inbox()).await?;
                self.release_to(&batch, kind, MailboxKey { account, mailbox }).await
            }
            released => released,
        }
    }

    async fn release_to(&self, batch: &CopyBatch, kind: WithheldKind, to: MailboxKey) -> Result<u64> {
        let _turn = self.inner.locks.lock(to).await;
        let release = async |tx: &mut Transaction| self.release_in(tx, batch, kind, to).await;
        self.commit_exactly_once(&[to], release).await
    }

    async fn release_in(
        &self,
        tx: &mut Transaction,
        batch: &CopyBatch,
        kind: WithheldKind,
        to: MailboxKey,
    ) -> Result<(u64, CommitDeltas)> {
        let from = batch.mailbox;
        MailboxEdit::read_ahead(tx, to);
        tx.read_ahead(|| batch.uids.iter().map(|uid| keys::summary(from, uid.get())));
        let found = batch.expunged(tx).await?;
        let domain = self.domain(tx, to.account).await?;
        let mut edit = MailboxEdit::begin(tx, to).await?;
        let keywords = read_keywords(tx, from).await?;
        let save_date = Timestamp::now();
        let mut count = 0;
        for (uid, expunged) in found {
            let Some(mark) = expunged.withheld.filter(|mark| WithheldKind::of(*mark) == kind) else {
                continue;
            };
            // A copy that its user had deleted becomes a deleted message again.
            let moved = mark != WithheldMark::RecalledAfterDeletion;
            if moved {
                let summary = tx.get_snapshot(&keys::summary(from, uid.get())).await?;
                let summary = summary.unwrap_or_else(|| encode_summary(&[], &[]));
                let flags = keywords.decode_flags(&expunged.message.flags);
                let copy =
                    SharedCopy { message: &expunged.message, summary: &summary, flags: &flags, save_date };
                self.copy_one(tx, &mut edit, copy).await?;
                count += 1;
            }
            tx.set(
                keys::expunged(from, uid.get()),
                ExpungedMessage { moved, withheld: None, ..expunged }.encode(),
            );
        }
        Ok((count, edit.finish(tx, domain).into_iter().collect()))
    }
}
