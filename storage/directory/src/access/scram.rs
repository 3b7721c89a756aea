//! Keys that verify passwords by SCRAM (RFC 5802). They are encrypted with the cluster key, since an attacker
//! could guess a password faster from its SCRAM keys than from its stored hash.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, ClusterKey, Result, Secret, boxed};

use crate::model::{Account, ScramKeys, ScramVerifier};
use crate::store::{DIRECTORY_PAGE_ITEMS, Directory};
use crate::tables::canonical_address;

/// Prefix of the associated data with which the keys are encrypted.
const MARK: &[u8; 8] = b"sternaC1";

#[derive(Serialize, Deserialize)]
struct ScramRecord {
    iterations: u32,
    stored_key: [u8; 32],
    server_key: [u8; 32],
}

impl Record for ScramRecord {
    const VERSION: u8 = 1;
}

impl ScramKeys {
    /// Returns whether these keys belong to the password that has the hash `stored_hash`.
    pub fn belong_to(&self, stored_hash: &[u8]) -> bool {
        self.password == short_hash(stored_hash)
    }

    /// Encrypts the keys of the account `address` with the newest cluster key. Returns whether they changed.
    pub(crate) fn reseal(&mut self, cluster_key: &ClusterKey, address: &Address) -> bool {
        cluster_key.reseal(&context(address), &mut self.sealed)
    }
}

impl Account {
    /// Returns the hashes of the account's passwords, as they are stored.
    pub fn password_hashes(&self) -> impl Iterator<Item = &Secret<String>> {
        let temporary = self.temporary_password.as_ref().map(|password| &password.hash);
        self.password_hash.iter().chain(temporary)
    }

    /// Returns the SCRAM keys of the password that has the hash `stored_hash`.
    pub fn scram_keys_of(&self, stored_hash: &Secret<String>) -> Option<&ScramKeys> {
        self.scram.iter().find(|keys| keys.belong_to(stored_hash.expose().as_bytes()))
    }

    /// Removes the keys of former passwords.
    pub(crate) fn drop_old_scram_keys(&mut self) {
        let mut keys = std::mem::take(&mut self.scram);
        keys.retain(|keys| self.password_hashes().any(|hash| keys.belong_to(hash.expose().as_bytes())));
        keys.dedup_by(|later, earlier| later.password == earlier.password);
        self.scram = keys;
    }
}

#[boxed]
impl Directory {
    /// Returns the salt of a login name. The salt is the same for all passwords of an account, and does not
    /// depend on whether the account exists. Returns `None` if no cluster key is set.
    pub async fn scram_salt(&self, login: &str) -> Result<Option<[u8; 16]>> {
        Ok(self.salt(&self.canonical_login(login).await?))
    }

    /// Returns the salt of an account with this address.
    pub fn scram_salt_of(&self, address: &Address) -> Option<[u8; 16]> {
        self.salt(&canonical_address(address))
    }

    fn salt(&self, canonical: &str) -> Option<[u8; 16]> {
        let key = self.shared.cluster_key.get()?;
        // Stored keys depend on the salt, so a rotation must not change it.
        let key = blake3::derive_key("Sterna: salts of SCRAM", key.first().expose());
        Some(first_half(blake3::keyed_hash(&key, canonical.as_bytes())))
    }

    /// Encrypts the SCRAM keys of a password. `stored_hash` is the password's hash as the directory stores
    /// it. Returns `None` if no cluster key is set.
    pub fn seal_scram_keys(
        &self,
        address: &Address,
        stored_hash: &[u8],
        verifier: &ScramVerifier,
    ) -> Option<ScramKeys> {
        let (stored_key, server_key) = verifier.keys.expose().split_at(32);
        let record = ScramRecord {
            iterations: verifier.iterations,
            stored_key: stored_key.try_into().expect("half of 64 octets"),
            server_key: server_key.try_into().expect("half of 64 octets"),
        };
        let sealed = self.shared.cluster_key.get()?.seal(&context(address), &record.encode());
        Some(ScramKeys { password: short_hash(stored_hash), sealed })
    }

    /// Decrypts the keys of a password. Returns `None` if the keys were encrypted for another installation or
    /// address.
    pub fn open_scram_keys(&self, address: &Address, keys: &ScramKeys) -> Option<ScramVerifier> {
        let opened = self.shared.cluster_key.get()?.open(&context(address), &keys.sealed)?;
        let record = ScramRecord::decode(opened.expose()).ok()?;
        let mut keys = [0; 64];
        keys[..32].copy_from_slice(&record.stored_key);
        keys[32..].copy_from_slice(&record.server_key);
        Some(ScramVerifier { iterations: record.iterations, keys: Secret::new(keys) })
    }

    /// Returns whether every valid login password has usable SCRAM keys. `known` holds the account that
    /// lacked keys in the last check, if any. That account is checked first: it usually still lacks keys, and
    /// then the other accounts need not be scanned.
    pub async fn has_all_scram_keys(&self, known: &mut Option<AccountId>) -> Result<bool> {
        if let Some(id) = *known
            && self.account(id).await?.is_some_and(|account| !self.has_scram_keys(&account))
        {
            return Ok(false);
        }
        let mut after = None;
        loop {
            let page = self.accounts_by_id(after, DIRECTORY_PAGE_ITEMS).await?;
            if let Some(without) = page.iter().find(|account| !self.has_scram_keys(account)) {
                *known = Some(without.id);
                return Ok(false);
            }
            match page.last() {
                Some(last) => after = Some(last.id),
                None => return self.all_app_passwords_have_scram_keys().await,
            }
        }
    }

    fn has_scram_keys(&self, account: &Account) -> bool {
        let is_usable = |keys: &ScramKeys| self.open_scram_keys(&account.address, keys).is_some();
        !account.may_log_in()
            || account.password_hashes().all(|hash| account.scram_keys_of(hash).is_some_and(is_usable))
    }
}

fn context(address: &Address) -> Vec<u8> {
    [MARK, canonical_address(address).as_bytes()].concat()
}

fn short_hash(stored_hash: &[u8]) -> [u8; 16] {
    first_half(blake3::hash(stored_hash))
}

fn first_half(hash: blake3::Hash) -> [u8; 16] {
    *hash.as_bytes().first_chunk().expect("a hash is longer than 16 octets")
}
