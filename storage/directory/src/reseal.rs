//! Encrypts the directory's secrets again after a rotation of the cluster key. The secrets stay the same, so
//! cached records stay valid, and the change log gets no entry.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, Transaction};
use sterna_storage_types::{ClusterKey, Result, boxed};

use super::keys;
use super::records::{AccountRecord, DomainRecord};
use super::store::{Directory, next_batch};
use crate::access::app_password::AppPasswordRecord;
use crate::access::second_factor::SecondFactorRecord;
use crate::domains::dkim_keys;

/// Records per transaction. They are read in one round trip, and fit into a transaction at their largest.
const RESEAL_BATCH: usize = 50;

/// The kinds of record that hold encrypted secrets.
#[derive(Clone, Copy)]
enum Kind {
    Domain,
    Account,
    RestorableAccount,
    AppPassword,
    SecondFactor,
}

#[boxed]
impl Directory {
    /// Encrypts all DKIM keys, SCRAM keys and second factor secrets with the newest cluster key. Safe to
    /// repeat. Returns the number of changed records.
    pub async fn reseal(&self) -> Result<u64> {
        let Some(cluster_key) = self.shared.cluster_key.get() else { return Ok(0) };
        let database = &self.shared.database;
        let mut changed = 0;
        for kind in
            [Kind::Domain, Kind::Account, Kind::RestorableAccount, Kind::AppPassword, Kind::SecondFactor]
        {
            let mut rest = kind.range();
            while let page = next_batch(&mut database.begin(), &mut rest).await?
                && !page.is_empty()
            {
                let keys: Vec<_> = page.into_iter().map(|(key, _)| key).collect();
                for batch in keys.chunks(RESEAL_BATCH) {
                    let reseal = async |tx: &mut Transaction| kind.reseal_batch(tx, cluster_key, batch).await;
                    changed += database.run_idempotent(reseal).await?;
                }
            }
        }
        Ok(changed)
    }
}

impl Kind {
    fn range(self) -> KeyRange {
        match self {
            Self::Domain => keys::all_domains(),
            Self::Account => keys::accounts(None),
            Self::RestorableAccount => keys::all_restorable_accounts(),
            Self::AppPassword => keys::all_app_passwords(None),
            Self::SecondFactor => keys::all_second_factors(),
        }
    }

    async fn reseal_batch(
        self,
        tx: &mut Transaction,
        cluster_key: &ClusterKey,
        batch: &[Bytes],
    ) -> Result<u64> {
        let mut changed = 0;
        let values = tx.get_many(batch, false).await?;
        for (key, value) in batch.iter().zip(values) {
            let Some(value) = value else { continue };
            if let Some(resealed) = self.resealed(tx, cluster_key, key, &value).await? {
                tx.set(key.clone(), resealed);
                changed += 1;
            }
        }
        Ok(changed)
    }

    /// Returns the new value of a record, or `None` if it needs no change.
    async fn resealed(
        self,
        tx: &mut Transaction,
        cluster_key: &ClusterKey,
        key: &[u8],
        value: &[u8],
    ) -> Result<Option<Bytes>> {
        match self {
            Self::Domain => {
                let mut record = DomainRecord::decode(value)?;
                let is_changed = dkim_keys::reseal(cluster_key, keys::read_domain(key)?, &mut record);
                Ok(is_changed.then(|| record.encode()))
            }
            Self::Account | Self::RestorableAccount => {
                let mut record = AccountRecord::decode(value)?;
                let mut is_changed = false;
                for scram in &mut record.scram {
                    is_changed |= scram.reseal(cluster_key, &record.address);
                }
                Ok(is_changed.then(|| record.encode()))
            }
            Self::AppPassword => {
                let mut record = AppPasswordRecord::decode(value)?;
                let Some(scram) = record.scram_keys() else { return Ok(None) };
                let owner = keys::account(keys::read_app_password_owner(key)?);
                let Some(owner) = tx.get(&owner).await? else { return Ok(None) };
                let owner = AccountRecord::decode(&owner)?;
                Ok(scram.reseal(cluster_key, &owner.address).then(|| record.encode()))
            }
            Self::SecondFactor => {
                let mut record = SecondFactorRecord::decode(value)?;
                Ok(record.reseal(cluster_key, keys::read_second_factor_owner(key)?).then(|| record.encode()))
            }
        }
    }
}
