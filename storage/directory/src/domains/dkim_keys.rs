//! Encrypts the private DKIM keys in domain records with the cluster key, so that a stolen copy of the store
//! cannot be used to sign mail. Earlier releases stored the DKIM keys in plaintext;
//! [`Directory::dkim_keys_conversion`] encrypts such keys.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::Conversion;
use sterna_storage_kv::{DataFormat, KeyRange, Transaction};
use sterna_storage_types::{ClusterKey, DomainId, Error, Result, Secret, sealed};
use zeroize::Zeroizing;

use crate::keys;
use crate::model::Domain;
use crate::records::DomainRecord;
use crate::store::{Directory, Shared, next_batch};

/// Prefix of an encrypted DKIM key. A plaintext key cannot be mistaken for an encrypted key, because it is
/// either DER or random octets. DER starts with a different octet than this prefix, and random octets are
/// very unlikely to match all eight octets of the prefix.
const MARK: &[u8; 8] = b"sternaI1";
/// Prefix of a DKIM key that an installation's first cluster key has encrypted. Its associated data equals that
/// of the domain's key for bodies, so no later cluster key is used with it.
const FIRST_MARK: &[u8; 8] = b"sternaD1";

/// Name of the conversion that encrypts plaintext keys.
const CONVERSION: &str = "dkim_encryption";

/// Returns the associated data for the encryption. It binds a key to its domain, so that the key cannot be
/// moved to another domain.
fn context(mark: &[u8; 8], id: DomainId) -> Vec<u8> {
    [&mark[..], &id.0.to_be_bytes()].concat()
}

fn is_encrypted(stored: &[u8]) -> bool {
    stored.starts_with(MARK) || stored.starts_with(FIRST_MARK)
}

/// Encrypts a DKIM key. Until the first rotation, it uses the form that earlier releases read.
fn seal(cluster_key: &ClusterKey, id: DomainId, plain: &[u8]) -> Vec<u8> {
    let cluster_key = cluster_key.snapshot();
    let mark = if cluster_key.rotations() == 0 { FIRST_MARK } else { MARK };
    [&mark[..], &cluster_key.seal(&context(mark, id), plain)].concat()
}

fn open(cluster_key: &ClusterKey, id: DomainId, stored: &[u8]) -> Option<Secret<Vec<u8>>> {
    match stored.strip_prefix(FIRST_MARK) {
        Some(encrypted) => sealed::open(&cluster_key.first(), &context(FIRST_MARK, id), encrypted),
        None => cluster_key.open(&context(MARK, id), stored.strip_prefix(MARK)?),
    }
}

/// Encrypts the encrypted DKIM keys of a domain again, with the newest cluster key. Returns whether it has any.
pub(crate) fn reseal(cluster_key: &ClusterKey, id: DomainId, record: &mut DomainRecord) -> bool {
    let mut is_changed = false;
    for key in record.private_keys() {
        if let Some(plain) = open(cluster_key, id, key) {
            *key = seal(cluster_key, id, plain.expose());
            is_changed = true;
        }
    }
    is_changed
}

impl Shared {
    /// Encrypts the DKIM keys in the record of a domain, if all nodes can read encrypted keys.
    pub(crate) fn seal_dkim_keys(&self, tx: &Transaction, id: DomainId, record: &mut DomainRecord) {
        if let Some(cluster_key) = self.cluster_key.get().filter(|_| tx.may_write(DataFormat::DKIM_ENCRYPTED))
        {
            for key in record.private_keys() {
                let plain = Zeroizing::new(std::mem::take(key));
                *key = seal(cluster_key, id, &plain);
            }
        }
    }

    /// Decodes the record of a domain. Fails with `Corrupt` if a DKIM key was encrypted with another cluster
    /// key or for another domain.
    pub(crate) fn decode_domain(&self, value: &[u8]) -> Result<Domain> {
        self.open_domain(DomainRecord::decode(value)?)
    }

    /// Like [`Self::decode_domain`], for a record that is already decoded: only decrypts its DKIM keys.
    pub(crate) fn open_domain(&self, record: DomainRecord) -> Result<Domain> {
        let mut domain = Domain::from(record);
        let inactive = domain.inactive_dkim.iter_mut().map(|one| &mut one.key);
        for key in domain.dkim.iter_mut().chain(inactive) {
            let stored = key.private_key.expose();
            if !is_encrypted(stored) {
                continue;
            }
            let opened = self.cluster_key.get().and_then(|it| open(it, domain.id, stored));
            key.private_key = opened.ok_or_else(|| {
                Error::Corrupt("DKIM key: altered, or encrypted with another cluster key".into())
            })?;
        }
        Ok(domain)
    }
}

impl Directory {
    /// Sets the key that encrypts DKIM keys, SCRAM keys and second factor secrets. Call this before the first
    /// lookup. Later calls have no effect.
    #[must_use]
    pub fn with_cluster_key(self, key: impl Into<ClusterKey>) -> Self {
        let _ = self.shared.cluster_key.set(key.into());
        self
    }

    /// Returns the conversion that encrypts the DKIM keys which are stored in plaintext.
    pub fn dkim_keys_conversion(&self) -> Conversion {
        let database = self.shared.database.clone();
        Conversion::new(
            CONVERSION,
            DataFormat::DKIM_ENCRYPTED,
            database,
            self.clone(),
            |directory, cursor| Box::pin(directory.encrypt_dkim_keys(cursor)),
        )
    }

    /// Restarts that conversion if `tx` has stored the domain's keys in plaintext. A node does so while it does not
    /// know the formats of the others, as just after its start.
    pub(crate) fn note_plaintext_keys(&self, tx: &mut Transaction, domain: &Domain) {
        let encrypts = self.shared.cluster_key.get().is_some() && tx.may_write(DataFormat::DKIM_ENCRYPTED);
        if !encrypts && domain.dkim_keys().count() > 0 {
            Conversion::restart(tx, CONVERSION);
        }
    }

    /// Encrypts the plaintext keys of a batch of domains.
    async fn encrypt_dkim_keys(&self, cursor: Bytes) -> Result<Option<Bytes>> {
        let all = keys::all_domains();
        let mut rest = KeyRange::new(all.begin.max(cursor), all.end);
        let page = next_batch(&mut self.shared.database.begin(), &mut rest).await?;
        for (_, value) in &page {
            let mut record = DomainRecord::decode(value)?;
            let has_plain = record.private_keys().any(|key| !is_encrypted(key));
            if has_plain && self.shared.cluster_key.get().is_some() {
                let name = Domain::from(record).name;
                self.update_domain(&name, |_| Ok(())).await?;
                tracing::info!(domain = %name, "DKIM keys encrypted");
            }
        }
        Ok((!page.is_empty()).then_some(rest.begin))
    }
}
