//! Finds the accounts that are due for a digest of their quarantine, and lets only one digest a day through.

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::shards::{ShardKey, ShardSet};
use sterna_storage_kv::{PageOptions, Transaction, idempotency};
use sterna_storage_types::{AccountId, OperationId, QueueId, Result, Timestamp, boxed};

use super::by_account::{ACCOUNT_QUARANTINES, DUE_DIGESTS};
use super::listing::WithheldMessage;
use crate::mailstore::MailStore;

/// Least time between two digests for one account. Half of it applies to administrators, and to a quarantine of one day.
const DIGEST_PAUSE: Duration = Duration::from_secs(24 * 60 * 60);
/// Time after which a digest is tried again if it could not be queued.
const DIGEST_RETRY_PAUSE: Duration = Duration::from_secs(15 * 60);
/// Number of accounts or copies that one transaction reads for digests.
const DIGEST_BATCH: usize = 200;

/// An account that has new mail in quarantine.
#[derive(Debug, Clone)]
pub struct DueDigest {
    /// The account.
    pub account: AccountId,
    /// The mark as it was read.
    mark: WithheldMessage,
}

/// Returns the id of the marker that lasts until the account may get its next digest. `None` stands for the
/// administrators.
fn pause(account: Option<AccountId>) -> OperationId {
    // The string literals are part of stored ids, so they must not change.
    match account {
        Some(account) => OperationId::derived(&[b"quarantine digest", &account.0.to_be_bytes()]),
        None => OperationId::derived(&[b"digest of held mail"]),
    }
}

async fn is_paused(tx: &mut Transaction, account: Option<AccountId>) -> Result<bool> {
    let until = idempotency::load_result::<Timestamp>(tx, pause(account)).await?;
    let now = tx.now().await?;
    Ok(until.is_some_and(|until| until > now))
}

#[boxed]
impl MailStore {
    /// Returns a page of the accounts in these shards that have new mail in quarantine, and have had no digest for
    /// a day. Also returns the value of `from` for the next page, unless this is the last.
    pub async fn due_digests(
        &self,
        shards: ShardSet,
        from: Option<Bytes>,
    ) -> Result<(Vec<DueDigest>, Option<Bytes>)> {
        let mut tx = self.inner.db.begin();
        let range = DUE_DIGESTS.all().resumed_at(from);
        let page = tx
            .own_page(&range, PageOptions::pairs(DIGEST_BATCH), shards, |_, _| ShardKey::Account(2))
            .await?;
        let entries = DUE_DIGESTS.entries(&page.pairs)?;
        let own: Vec<_> = entries.into_iter().map(|(account, mark)| DueDigest { account, mark }).collect();
        tx.read_ahead(|| own.iter().map(|one| idempotency::key(pause(Some(one.account)))));
        let mut due = Vec::with_capacity(own.len());
        for one in own {
            if !is_paused(&mut tx, Some(one.account)).await? {
                due.push(one);
            }
        }
        Ok((due, page.rest.into_begin()))
    }

    /// Returns whether the administrators' next digest has to wait.
    pub async fn is_administrators_digest_paused(&self) -> Result<bool> {
        is_paused(&mut self.inner.db.begin(), None).await
    }

    /// Reserves an account's digest for the caller, among all nodes, or with `None` that of the administrators.
    /// Returns `false` if none is due. The caller then queues it, and calls [`Self::pause_digests`]. If it fails before
    /// that, the digest soon becomes due again.
    pub async fn begin_digest(&self, account: Option<AccountId>) -> Result<bool> {
        let begin = async |tx: &mut Transaction| {
            if is_paused(tx, account).await? {
                return Ok(false);
            }
            let until = tx.now().await?.plus(DIGEST_RETRY_PAUSE);
            idempotency::renew_marker(tx, pause(account), until).await?;
            Ok(true)
        };
        self.inner.db.run_once(OperationId::random(), begin).await
    }

    /// Records that a digest is sent. `days` is the shortest time for which its readers' mail stays in quarantine. The
    /// pause ends after half of that at the latest, so that no message expires before its digest.
    pub async fn pause_digests(&self, account: Option<AccountId>, days: u32) -> Result<()> {
        let renew = async |tx: &mut Transaction| {
            let until = tx.now().await?.plus(DIGEST_PAUSE / 2 * days.clamp(1, 2));
            idempotency::renew_marker(tx, pause(account), until).await
        };
        self.inner.db.run_idempotent(renew).await
    }

    /// Lets the administrators' next digest go out without a pause.
    pub async fn resume_administrators_digest(&self) -> Result<()> {
        let resume = async |tx: &mut Transaction| {
            let now = tx.now().await?;
            idempotency::renew_marker(tx, pause(None), now).await
        };
        self.inner.db.run_idempotent(resume).await
    }

    /// Records that the account knows of these messages. It stays due if further mail has arrived meanwhile.
    pub async fn end_digest(&self, due: &DueDigest, announced: &[QueueId]) -> Result<()> {
        let account = due.account;
        for batch in announced.chunks(DIGEST_BATCH) {
            let announce = async |tx: &mut Transaction| {
                tx.read_ahead(|| batch.iter().map(|id| ACCOUNT_QUARANTINES.key(account, *id)));
                for id in batch {
                    let row = ACCOUNT_QUARANTINES.at(account, *id);
                    let stored = row.get(tx).await?;
                    if let Some(mut copy) = stored {
                        copy.is_announced = true;
                        row.set(tx, &copy);
                    }
                }
                Ok(())
            };
            self.inner.db.run_idempotent(announce).await?;
        }
        let unmark = async |tx: &mut Transaction| {
            let stored = DUE_DIGESTS.at(account).get(tx).await?;
            if stored.as_ref() == Some(&due.mark) {
                DUE_DIGESTS.at(account).clear(tx);
            }
            Ok(())
        };
        self.inner.db.run_idempotent(unmark).await
    }
}
