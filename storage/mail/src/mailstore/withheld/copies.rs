//! Visits the copies of a body in all mailboxes, page by page. The work follows the number of copies.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::AddAssign;

use futures::future::BoxFuture;
use futures::{StreamExt as _, stream};
use sterna_storage_bodies::{BodyStore, Owner};
use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, Error, MailboxKey, QueueId, Result, Uid, boxed};

use super::arrival::DeliveredBody;
use super::filter::CopyFilter;
use super::listing::WithheldKind;
use crate::mailstore::MailStore;
use crate::mailstore::records::mailbox::read_account;
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, ExpungedMessage};

/// Number of references that are read at once.
const COPIES_PAGE: usize = 500;
/// Maximum copies that one transaction changes. Each may have a summary of 80 KiB.
const COPIES_BATCH: usize = 10;
/// Number of copies that are changed at the same time, so that their commits share syncs.
const COPIES_CONCURRENCY: usize = 32;

/// What a recall or a release has done.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CopyCounts {
    /// Copies that were removed from a mailbox, or added to one.
    pub copies: u64,
    /// Copies that could not be changed now. Another call tries again.
    pub failed: u64,
    /// Those of the failed copies that do not fit into the quota.
    pub over_quota: u64,
}

impl AddAssign for CopyCounts {
    fn add_assign(&mut self, other: Self) {
        self.copies += other.copies;
        self.failed += other.failed;
        self.over_quota += other.over_quota;
    }
}

/// Some copies in one mailbox.
pub(in crate::mailstore) struct CopyBatch {
    pub(in crate::mailstore) mailbox: MailboxKey,
    /// Ascending.
    pub(in crate::mailstore) uids: Vec<Uid>,
}

fn batches(owners: &[Owner]) -> Vec<CopyBatch> {
    let mut batches: Vec<CopyBatch> = Vec::new();
    for owner in owners {
        let (Owner::Message { mailbox, uid } | Owner::Expunged { mailbox, uid }) = *owner else { continue };
        match batches.last_mut() {
            Some(last) if last.mailbox == mailbox && last.uids.len() < COPIES_BATCH => last.uids.push(uid),
            _ => batches.push(CopyBatch { mailbox, uids: vec![uid] }),
        }
    }
    batches
}

impl CopyBatch {
    /// Reads those of the copies that are expunged. The commit conflicts with their purge.
    pub(in crate::mailstore) async fn expunged(
        &self,
        tx: &mut Transaction,
    ) -> Result<Vec<(Uid, ExpungedMessage)>> {
        let wanted: Vec<_> =
            self.uids.iter().map(|uid| EXPUNGED_MESSAGES.key(self.mailbox, uid.get())).collect();
        let values = tx.get_many(&wanted, false).await?;
        let found = self.uids.iter().zip(values).filter_map(|(uid, value)| Some((*uid, value?)));
        found.map(|(uid, value)| Ok((uid, ExpungedMessage::decode(&value)?))).collect()
    }
}

#[boxed]
impl MailStore {
    /// Calls `change` for the owners of one kind, in the open or closed accounts that `filter` selects. `change`
    /// returns the number of changed copies. A failure in one mailbox is counted, and does not hold up the others.
    pub(in crate::mailstore) async fn change_copies<'a>(
        &'a self,
        body: DeliveredBody,
        kind: u8,
        filter: CopyFilter<'a>,
        change: &(dyn Fn(CopyBatch) -> BoxFuture<'a, Result<u64>> + Sync),
    ) -> Result<CopyCounts> {
        let mut counts = CopyCounts::default();
        let mut after = None;
        loop {
            let owners =
                BodyStore::owners(&mut self.inner.db.begin(), body.body, kind, after, COPIES_PAGE).await?;
            let mut changes = Vec::new();
            let mut largest = 1;
            for batch in batches(&owners) {
                largest = largest.max(batch.uids.len());
                let mailbox = batch.mailbox;
                let copies = batch.uids.len() as u64;
                let change = change(batch);
                changes.push(async move {
                    let changed = async {
                        let domain = read_account(&mut self.inner.db.begin(), mailbox.account).await?.domain;
                        if (filter.has_account)(mailbox.account, domain) { change.await } else { Ok(0) }
                    };
                    counted(mailbox, copies, changed.await)
                });
            }
            let mut results = stream::iter(changes).buffer_unordered(COPIES_CONCURRENCY / largest);
            while let Some(result) = results.next().await {
                counts += result?;
            }
            after = owners.last().copied();
            if owners.len() < COPIES_PAGE {
                return Ok(counts);
            }
        }
    }

    /// Returns withheld copies of a body, in order of account. Examines at most `limit` expunged copies.
    pub async fn withheld_copies(
        &self,
        body: DeliveredBody,
        kind: WithheldKind,
        limit: usize,
    ) -> Result<Vec<(MailboxKey, Uid)>> {
        let owners =
            BodyStore::owners(&mut self.inner.db.begin(), body.body, Owner::EXPUNGED, None, limit).await?;
        self.withheld_among(&owners, kind).await
    }

    /// Returns whether any copy of a body is withheld.
    pub async fn has_withheld_copy(&self, body: DeliveredBody, kind: WithheldKind) -> Result<bool> {
        let mut after = None;
        loop {
            let owners =
                BodyStore::owners(&mut self.inner.db.begin(), body.body, Owner::EXPUNGED, after, COPIES_PAGE)
                    .await?;
            let has_any = !self.withheld_among(&owners, kind).await?.is_empty();
            if has_any || owners.len() < COPIES_PAGE {
                return Ok(has_any);
            }
            after = owners.last().copied();
        }
    }

    /// Returns the accounts that have a withheld copy of a body.
    pub async fn withheld_accounts(
        &self,
        body: DeliveredBody,
        kind: WithheldKind,
    ) -> Result<BTreeSet<AccountId>> {
        let copies = self.all_withheld_copies(body, kind).await?;
        Ok(copies.into_iter().map(|(mailbox, _)| mailbox.account).collect())
    }

    /// Returns the accounts that have a copy of a message, also if it is withheld or deleted, and one such copy of each.
    pub async fn accounts_with_copy(&self, id: QueueId) -> Result<BTreeMap<AccountId, (MailboxKey, Uid)>> {
        let mut bodies = self.delivered_bodies(id).await?;
        self.add_copied_bodies(&mut bodies).await?;
        let mut accounts = BTreeMap::new();
        for body in bodies {
            for kind in [Owner::MESSAGE, Owner::EXPUNGED] {
                let mut after = None;
                loop {
                    let mut tx = self.inner.db.begin();
                    let owners = BodyStore::owners(&mut tx, body.body, kind, after, COPIES_PAGE).await?;
                    for CopyBatch { mailbox, uids } in batches(&owners) {
                        accounts.entry(mailbox.account).or_insert((mailbox, uids[0]));
                    }
                    if owners.len() < COPIES_PAGE {
                        break;
                    }
                    after = owners.last().copied();
                }
            }
        }
        Ok(accounts)
    }

    /// Returns all withheld copies of a body.
    pub async fn all_withheld_copies(
        &self,
        body: DeliveredBody,
        kind: WithheldKind,
    ) -> Result<Vec<(MailboxKey, Uid)>> {
        let mut copies = Vec::new();
        let mut after = None;
        loop {
            let owners =
                BodyStore::owners(&mut self.inner.db.begin(), body.body, Owner::EXPUNGED, after, COPIES_PAGE)
                    .await?;
            copies.extend(self.withheld_among(&owners, kind).await?);
            if owners.len() < COPIES_PAGE {
                return Ok(copies);
            }
            after = owners.last().copied();
        }
    }

    /// Returns those of the owners that are withheld copies.
    pub(in crate::mailstore) async fn withheld_among(
        &self,
        owners: &[Owner],
        kind: WithheldKind,
    ) -> Result<Vec<(MailboxKey, Uid)>> {
        let mut tx = self.inner.db.begin();
        let places = batches(owners).into_iter();
        let places: Vec<_> =
            places.flat_map(|one| one.uids.into_iter().map(move |uid| (one.mailbox, uid))).collect();
        let wanted: Vec<_> =
            places.iter().map(|(mailbox, uid)| EXPUNGED_MESSAGES.key(*mailbox, uid.get())).collect();
        let mut found = Vec::new();
        for (place, value) in places.into_iter().zip(tx.get_many(&wanted, true).await?) {
            let mark =
                value.map(|value| ExpungedMessage::decode(&value)).transpose()?.and_then(|one| one.withheld);
            found.extend((mark.map(WithheldKind::of) == Some(kind)).then_some(place));
        }
        Ok(found)
    }
}

/// Counts the outcome for `copies` copies in a mailbox. Fails if no other mailbox would fare better.
fn counted(mailbox: MailboxKey, copies: u64, outcome: Result<u64>) -> Result<CopyCounts> {
    match outcome {
        Ok(copies) => Ok(CopyCounts { copies, ..CopyCounts::default() }),
        // The account is purged, or takes no delivery.
        Err(Error::NotFound(_)) => Ok(CopyCounts::default()),
        Err(error @ (Error::Closed | Error::Unavailable(_) | Error::DiskFull(_))) => Err(error),
        Err(error) => {
            // Meaning: these copies count as failed.
            // Remedy: see `error`, and repeat the command.
            tracing::warn!(%error, account = %mailbox.account, "cannot recall or release the copies in a mailbox");
            Ok(CopyCounts { failed: copies, ..CopyCounts::default() })
        }
    }
}
