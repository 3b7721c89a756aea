//! Locks the maildrop of an account for one node of a cluster (RFC 1939 §4). The lock records which process
//! holds it. Like a claim on a queue entry, the lock is valid as long as that process has a heartbeat. The
//! lock itself needs no renewal. Restoring a backup or migrating to another database invalidates all locks,
//! because heartbeats are not copied.

use bytes::Bytes;
use sterna_storage_kv::{Transaction, tables};
use sterna_storage_types::{AccountId, Result, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::fates::OF_SESSIONS;
use crate::mailstore::records::mailbox::read_account;
use crate::queue::{HEARTBEATS, Incarnation};

tables! {
    /// The `Incarnation` of the process that has locked the maildrop of an account.
    pub(in crate::mailstore) MAILDROP_LOCKS: Bytes {
        key: [b"A", account: AccountId, b"\x08"],
        database: Mail, stripe: Part("account"), owner: Account,
        ..OF_SESSIONS
    }
}

#[boxed]
impl MailStore {
    /// Locks the maildrop for `holder`. Returns false if another running process has the lock. The lock does
    /// not exclude sessions of the same process from each other; the caller must do that. A server that is
    /// not part of a cluster does not store the lock. Fails with `NotFound` if the account is deleted.
    pub async fn lock_maildrop(&self, account: AccountId, holder: Incarnation) -> Result<bool> {
        if self.inner.config.single_node {
            return Ok(true);
        }
        let lock = async |tx: &mut Transaction| {
            read_account(tx, account).await?;
            // Use a snapshot read, so that the other holder's next heartbeat does not cause a conflict.
            if let Some(other) = other_holder(tx, account, holder).await?
                && tx.get_snapshot(&HEARTBEATS.key(other)).await?.is_some()
            {
                return Ok(false);
            }
            tx.set(MAILDROP_LOCKS.key(account), holder.0.to_vec());
            Ok(true)
        };
        self.inner.db.run_idempotent(lock).await
    }

    /// Unlocks the maildrop, unless another process has the lock.
    pub async fn unlock_maildrop(&self, account: AccountId, holder: Incarnation) -> Result<()> {
        if self.inner.config.single_node {
            return Ok(());
        }
        let unlock = async |tx: &mut Transaction| {
            // Clear the key even if there is no lock, so that a commit of `lock_maildrop` that is still in
            // flight fails with a conflict.
            if other_holder(tx, account, holder).await?.is_none() {
                tx.clear(MAILDROP_LOCKS.key(account));
            }
            Ok(())
        };
        self.inner.db.run_idempotent(unlock).await
    }
}

async fn other_holder(
    tx: &mut Transaction,
    account: AccountId,
    own: Incarnation,
) -> Result<Option<Incarnation>> {
    let value = tx.get(&MAILDROP_LOCKS.key(account)).await?;
    let holder = value.and_then(|value| value.first_chunk().copied()).map(Incarnation);
    Ok(holder.filter(|holder| *holder != own))
}
