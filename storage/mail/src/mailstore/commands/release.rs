//! Puts withheld copies into their mailboxes: restores a recalled message, or releases one from quarantine.

use std::sync::atomic::{AtomicU64, Ordering};

use futures::FutureExt as _;
use sterna_storage_bodies::Owner;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{Error, MailboxKey, Result, Timestamp, Uid, boxed};

use super::copy_move::SharedCopy;
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::mailbox::read_account;
use crate::mailstore::records::message::{
    EXPUNGED_MESSAGES, ExpungedMessage, SUMMARIES, WithheldMark, decode_summary, encode_summary,
};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::views::load::read_keywords;
use crate::mailstore::withheld::arrival::DeliveredBody;
use crate::mailstore::withheld::copies::{CopyBatch, CopyCounts};
use crate::mailstore::withheld::filter::CopyFilter;
use crate::mailstore::withheld::listing::WithheldKind;
use crate::mailstore::withheld::releaser::{QuarantinedCopy, Releaser};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::{BodyRef, MailStore, MailboxName, Quota};

/// The release of some copies.
#[derive(Clone, Copy)]
struct Release<'a> {
    batch: &'a CopyBatch,
    kind: WithheldKind,
    limits: Quota,
    releaser: &'a dyn Releaser,
}

/// What one transaction has released.
#[derive(Default)]
struct Released {
    added: u64,
    /// The copies that the releaser delivers.
    taken_over: Vec<Uid>,
}

#[boxed]
impl MailStore {
    /// Adds the withheld copies of a body to their mailboxes, with their flags and dates but new UIDs. A copy
    /// whose mailbox was deleted goes to INBOX, and one that exceeds the quota stays withheld. No copy is released
    /// twice, so the call can be repeated.
    pub async fn release(
        &self,
        body: DeliveredBody,
        kind: WithheldKind,
        filter: CopyFilter<'_>,
        releaser: &dyn Releaser,
    ) -> Result<CopyCounts> {
        if kind == WithheldKind::Recalled {
            self.mark_recalled(body, filter, false).await?;
        }
        let refused = AtomicU64::new(0);
        let counter = &refused;
        let release = |batch| self.release_batch(batch, kind, releaser, counter).boxed();
        let counts = self.change_copies(body, Owner::EXPUNGED, filter, &release).await?;
        let over_quota = refused.load(Ordering::Relaxed);
        Ok(CopyCounts { failed: counts.failed + over_quota, over_quota, ..counts })
    }

    /// Returns the number of released copies, and adds to `over_quota` those that do not fit.
    async fn release_batch(
        &self,
        batch: CopyBatch,
        kind: WithheldKind,
        releaser: &dyn Releaser,
        over_quota: &AtomicU64,
    ) -> Result<u64> {
        let found = batch.expunged(&mut self.inner.db.begin()).await?;
        let withheld =
            found.iter().filter(|(_, one)| one.withheld.map(WithheldKind::of) == Some(kind)).count();
        if withheld == 0 {
            return Ok(0);
        }
        let account = batch.mailbox.account;
        let release = Release { batch: &batch, kind, limits: releaser.limits(account).await?, releaser };
        let released = match self.release_to(release, batch.mailbox).await {
            Err(Error::NotFound(_)) => {
                let mailbox = self.mailbox_id(account, &MailboxName::inbox()).await?;
                self.release_to(release, MailboxKey { account, mailbox }).await
            }
            released => released,
        };
        if matches!(released, Err(Error::OverQuota(_))) {
            over_quota.fetch_add(withheld as u64, Ordering::Relaxed);
            return Ok(0);
        }
        let Released { added, taken_over } = released?;
        let count = added + taken_over.len() as u64;
        for uid in taken_over {
            releaser.taken_over(batch.mailbox, uid).await;
        }
        Ok(count)
    }

    async fn release_to(&self, release: Release<'_>, to: MailboxKey) -> Result<Released> {
        let _turn = self.inner.locks.lock(to).await;
        let commit = async |tx: &mut Transaction| self.release_in(tx, release, to).await;
        self.commit_exactly_once(&[to], commit).await
    }

    async fn release_in(
        &self,
        tx: &mut Transaction,
        release: Release<'_>,
        to: MailboxKey,
    ) -> Result<(Released, CommitDeltas)> {
        let Release { batch, kind, limits, releaser } = release;
        let from = batch.mailbox;
        MailboxEdit::read_ahead(tx, to);
        tx.read_ahead(|| batch.uids.iter().map(|uid| SUMMARIES.key(from, uid.get())));
        let found = batch.expunged(tx).await?;
        let account = read_account(tx, to.account).await?;
        // A recall reaches a closed account, and so does its end. A release from quarantine is a delivery.
        if account.is_closed && kind == WithheldKind::Quarantined {
            return Err(Error::NotFound("account".into()));
        }
        let domain = account.domain;
        let mut edit = MailboxEdit::begin(tx, to).await?;
        let mut room = QuotaHeadroom::read(tx, to.account, domain, limits).await?;
        let keywords = read_keywords(tx, from).await?;
        let save_date = Timestamp::now();
        let mut released = Released::default();
        for (uid, expunged) in found {
            let Some(mark) = expunged.withheld.filter(|mark| WithheldKind::of(*mark) == kind) else {
                continue;
            };
            // A copy that its user had deleted becomes a deleted message again.
            let moved = mark != WithheldMark::RecalledAfterDeletion;
            if moved {
                let message = &expunged.message;
                room.reserve(message.size_octets)?;
                let summary = tx.get_snapshot(&SUMMARIES.key(from, uid.get())).await?;
                let summary = summary.unwrap_or_else(|| encode_summary(&[], &[]));
                let size = message.size_octets.saturating_sub(u64::from(message.prefix_octets));
                let copy = QuarantinedCopy {
                    mailbox: from,
                    uid,
                    domain,
                    local_header: decode_summary(&summary)?.0,
                    body: BodyRef { id: message.body, size },
                    internal_date: message.internal_date,
                };
                if mark == WithheldMark::Quarantined && releaser.take_over(tx, copy).await? {
                    released.taken_over.push(uid);
                } else {
                    let flags = keywords.decode_flags(&message.flags);
                    let copy = SharedCopy { message, summary: &summary, flags: &flags, save_date };
                    edit.spares = message.is_spared;
                    let added = self.copy_one(tx, &mut edit, copy).await?;
                    releaser.released(tx, to, added).await?;
                    released.added += 1;
                }
            } else {
                releaser.released(tx, from, uid).await?;
            }
            EXPUNGED_MESSAGES
                .at(from, uid.get())
                .set(tx, &ExpungedMessage { moved, withheld: None, ..expunged });
        }
        Ok((released, edit.finish_in(tx, &account).into_iter().collect()))
    }
}
