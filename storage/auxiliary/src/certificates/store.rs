//! Reads and changes the stored certificates and the state of their orders.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, Lease, RangeOptions, Transaction, Watch};
use sterna_storage_types::{ClusterKey, Result, Secret, Timestamp, boxed};

use super::model::{CertificateId, Challenge, ChallengeAnswer, FailedOrder, IssuedCertificate};
use super::records::{
    ACCOUNT_CONTEXT, AccountRecord, CertificateRecord, ChallengeRecord, FailedOrderRecord, KEY_CONTEXT,
};
use super::tables::{
    CERTIFICATE_CHANGES, CERTIFICATES, CHALLENGES, FAILED_ORDERS, ORDER_LEASE, acme_account, answer_to,
};

/// Longest token or server name of a challenge, in octets: a host name, or a token of at least 128 bits.
const CHALLENGE_OCTETS: usize = 255;

/// Handle of the stored certificates; cheap to clone.
#[derive(Clone)]
pub struct CertificateStore {
    database: Database,
    cluster_key: ClusterKey,
    /// Id of this node, which stays the same after a restart.
    node_id: Option<u64>,
    /// Whether no other process uses the database.
    single_node: bool,
}

#[boxed]
impl CertificateStore {
    /// Creates a handle. For `node_id` and `single_node` see [`Lease::new`].
    pub fn new(
        database: Database,
        cluster_key: impl Into<ClusterKey>,
        node_id: Option<u64>,
        single_node: bool,
    ) -> Self {
        Self { database, cluster_key: cluster_key.into(), node_id, single_node }
    }

    /// Returns the lease of the node that orders certificates. Only the holder of the lease changes the
    /// stored data.
    pub fn lease(&self) -> Lease {
        Lease::new(self.database.clone(), ORDER_LEASE.key(), self.node_id, self.single_node)
    }

    /// Returns the time of the store clock.
    pub async fn now(&self) -> Result<Timestamp> {
        self.database.now().await
    }

    /// Returns all certificates, and a watch that completes once the certificates may have changed. A
    /// certificate is left out if its key was encrypted with another cluster key.
    pub async fn certificates(&self) -> Result<(Vec<IssuedCertificate>, Watch)> {
        let read = async |tx: &mut Transaction| {
            let pairs = tx.range(CERTIFICATES.all(), RangeOptions::default()).collect().await?;
            Ok((pairs, tx.watch(&CERTIFICATE_CHANGES.key()).await?))
        };
        let (pairs, changed) = self.database.run(read).await?;
        let mut certificates = Vec::with_capacity(pairs.len());
        for (_, value) in pairs {
            let CertificateRecord { names, chain, sealed_key, expires } = CertificateRecord::decode(&value)?;
            match self.cluster_key.open(KEY_CONTEXT, &sealed_key) {
                Some(key) => certificates.push(IssuedCertificate { names, chain, key, expires }),
                // Remedy: nothing: a new certificate is ordered.
                None => tracing::warn!(
                    ?names,
                    "certificate ignored: its private key cannot be decrypted with this cluster key"
                ),
            }
        }
        Ok((certificates, changed))
    }

    /// Stores a certificate, replacing any certificate for the same names. Also deletes the record of failed
    /// orders for these names, and deletes all certificates that have expired by `now` (wall clock).
    pub async fn put_certificate(&self, new: &IssuedCertificate, now: Timestamp) -> Result<()> {
        let id = new.id();
        let sealed_key = self.cluster_key.seal(KEY_CONTEXT, new.key.expose());
        let IssuedCertificate { names, chain, key: _, expires } = new.clone();
        let record = CertificateRecord { names, chain, sealed_key, expires };
        let put = async |tx: &mut Transaction| {
            let known = tx.range(CERTIFICATES.all(), RangeOptions::default()).collect().await?;
            for (key, value) in known {
                if CertificateRecord::decode(&value).is_ok_and(|known| known.expires < now) {
                    tx.clear(key);
                }
            }
            CERTIFICATES.at(id).set(tx, &record);
            FAILED_ORDERS.at(id).clear(tx);
            CERTIFICATE_CHANGES.at().add(tx, 1);
            Ok(())
        };
        self.database.run_idempotent(put).await
    }

    /// Deletes a certificate, and the record of its failed orders.
    pub async fn delete_certificate(&self, id: CertificateId) -> Result<()> {
        let delete = async |tx: &mut Transaction| {
            CERTIFICATES.at(id).clear(tx);
            FAILED_ORDERS.at(id).clear(tx);
            CERTIFICATE_CHANGES.at().add(tx, 1);
            Ok(())
        };
        self.database.run_idempotent(delete).await
    }

    /// Returns the credentials of an ACME account. `directory` is the URL of the authority's ACME directory.
    /// Returns `None` if no credentials are stored, or if this cluster key cannot decrypt them.
    pub async fn account(&self, directory: &str) -> Result<Option<Secret<Vec<u8>>>> {
        let record = self.database.run(async |tx| acme_account(directory).get(tx).await).await?;
        Ok(record.and_then(|record| self.cluster_key.open(ACCOUNT_CONTEXT, &record.sealed_credentials)))
    }

    /// Stores the credentials of the account at an authority; `None` deletes them.
    pub async fn set_account(&self, directory: &str, credentials: Option<&Secret<Vec<u8>>>) -> Result<()> {
        let record = credentials.map(|credentials| {
            let sealed = self.cluster_key.seal(ACCOUNT_CONTEXT, credentials.expose());
            AccountRecord { sealed_credentials: sealed }
        });
        let set = async |tx: &mut Transaction| {
            match &record {
                Some(record) => acme_account(directory).set(tx, record),
                None => acme_account(directory).clear(tx),
            }
            Ok(())
        };
        self.database.run_idempotent(set).await
    }

    /// Returns the failure of the last order for a certificate, or `None` if that order did not fail.
    pub async fn failed_order(&self, id: CertificateId) -> Result<Option<FailedOrder>> {
        Ok(self.database.run(async |tx| FAILED_ORDERS.at(id).get(tx).await).await?.map(Into::into))
    }

    /// Records that an order failed.
    pub async fn set_failed_order(&self, id: CertificateId, failed: FailedOrder) -> Result<()> {
        let record = FailedOrderRecord::from(failed);
        let set = async |tx: &mut Transaction| {
            FAILED_ORDERS.at(id).set(tx, &record);
            Ok(())
        };
        self.database.run_idempotent(set).await
    }

    /// Returns the answer to a challenge, or `None` if there is no such challenge.
    pub async fn challenge(&self, challenge: Challenge<'_>) -> Result<Option<ChallengeAnswer>> {
        let (Challenge::Http(text) | Challenge::Tls(text)) = challenge;
        if text.len() > CHALLENGE_OCTETS {
            return Ok(None);
        }
        let row = answer_to(challenge);
        let record = self.database.run(async |tx| row.get(tx).await).await?;
        let Some(ChallengeRecord { identifier, key_authorization }) = record else { return Ok(None) };
        Ok(Some(ChallengeAnswer { identifier, key_authorization }))
    }

    /// Stores the answer to a challenge. From now on every node can answer the challenge.
    pub async fn put_challenge(&self, challenge: Challenge<'_>, answer: ChallengeAnswer) -> Result<()> {
        let ChallengeAnswer { identifier, key_authorization } = answer;
        let key = answer_to(challenge).key();
        let record = ChallengeRecord { identifier, key_authorization };
        let put = async |tx: &mut Transaction| {
            tx.set(key.clone(), record.encode());
            Ok(())
        };
        self.database.run_idempotent(put).await
    }

    /// Deletes the answers to all challenges. Call this after an order has ended.
    pub async fn clear_challenges(&self) -> Result<()> {
        let clear = async |tx: &mut Transaction| {
            tx.clear_range(CHALLENGES.all());
            Ok(())
        };
        self.database.run_idempotent(clear).await
    }
}
