//! Logins by SCRAM: provides salts, verifies proofs, and stores the SCRAM keys of passwords.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_gateway_net::Drain;
use sterna_storage_directory::{Account, ScramKeys};
use sterna_storage_types::{AccountId, Address, Credential, Secret, boxed, spawn_detached};
use tokio::time::timeout;

use super::{
    Authenticator, HASH_REPLACEMENT_TIMEOUT, LOGIN_OCTETS, LoginError, Shared, VerifiedPassword, unavailable,
};
use crate::app_password;
use crate::password::{PasswordError, normalize};
use crate::protocol::Protocol;
use crate::sasl::{Accepted, Exchange};
use crate::scram::{self, Challenge, ClientProof, Request, StoredPassword};
use crate::throttle::Verification;

/// After each change of the directory, a node checks whether SCRAM works for all accounts. This is the
/// minimum interval between two such checks.
const SCRAM_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Limits the share of time that a node spends on SCRAM checks. After a check, the node waits this many times
/// as long as the check took, but at least [`SCRAM_CHECK_INTERVAL`].
const SCRAM_CHECK_SHARE: u32 = 50;

#[boxed]
impl Authenticator {
    /// Hashes a new password for the account at `address`.
    pub async fn store(&self, address: &Address, password: &str) -> Result<StoredPassword, PasswordError> {
        let hash = self.shared.passwords.hash(password).await?;
        let scram = self.shared.scram_keys(address, &normalize(password)?, hash.expose().as_bytes()).await;
        Ok(StoredPassword { hash, scram })
    }

    /// Derives the SCRAM keys for a new app password.
    pub async fn app_password_keys(
        &self,
        address: &Address,
        password: &Secret<String>,
        id: [u8; 16],
    ) -> Option<ScramKeys> {
        self.shared.scram_keys(address, &app_password::as_shown(password)?, &id).await
    }

    /// Checks now whether SCRAM can be offered. SCRAM is offered only if it works for all passwords, because
    /// a client that fails with SCRAM does not try another mechanism. If a check finds an account without
    /// keys, it stores the account's id in `known`, and the next check looks at that account first.
    pub async fn check_scram_keys(&self, known: &mut Option<AccountId>) {
        let is_ready = match self.shared.settings().allows_scram() {
            true => self.shared.directory.has_all_scram_keys(known).await,
            false => Ok(false),
        };
        match is_ready {
            Ok(is_ready) => self.shared.offers_scram.store(is_ready, Ordering::Relaxed),
            Err(error) => tracing::debug!(%error, "cannot check whether all passwords have SCRAM keys"),
        }
    }

    /// Repeats [`Self::check_scram_keys`] after changes of the directory or the settings, until the server shuts down.
    pub async fn follow_scram_keys(self, drain: Drain) {
        let mut changes = self.shared.directory.subscribe();
        let mut settings = self.shared.settings.subscribe();
        let mut known = None;
        let follow = async {
            loop {
                changes.borrow_and_update();
                let follows_directory = settings.borrow_and_update().allows_scram();
                let started = Instant::now();
                self.check_scram_keys(&mut known).await;
                let pause = SCRAM_CHECK_INTERVAL.max(started.elapsed() * SCRAM_CHECK_SHARE);
                tokio::time::sleep(pause).await;
                let changed = tokio::select! {
                    changed = changes.changed(), if follows_directory => changed,
                    changed = settings.changed() => changed,
                };
                if changed.is_err() {
                    return;
                }
            }
        };
        tokio::select! {
            () = follow => {}
            () = drain.started() => {}
        }
    }

    /// Processes a client's SCRAM message and returns the next step. A salt is returned even for an unknown
    /// account, so that the reply does not reveal whether the account exists.
    pub(super) async fn scram(
        &self,
        request: &Request,
        source: IpAddr,
        protocol: Protocol,
    ) -> Result<Accepted, LoginError> {
        match request {
            Request::First(first) => {
                if first.login.len() > LOGIN_OCTETS {
                    return Err(LoginError::Invalid);
                }
                let salt = self.shared.directory.scram_salt(&first.login).await.map_err(unavailable)?;
                let nonce = STANDARD.encode(rand::random::<[u8; 18]>());
                let salt = salt.ok_or(LoginError::Unavailable)?;
                let challenge = Challenge::new(first.clone(), &salt, scram::ITERATIONS.get(), &nonce);
                Ok(Accepted::Continue(Exchange::scram_challenge(challenge)))
            }
            Request::Proof(proof) => {
                let (account, credential, signature) =
                    self.in_equal_time(self.verify_proof(proof, source, protocol)).await?;
                self.check_authorization(&account, proof.authorization_id.as_deref()).await?;
                Ok(Accepted::Continue(Exchange::scram_signature(
                    &proof.login,
                    (account, credential),
                    signature,
                )))
            }
            Request::Done((account, credential)) => Ok(Accepted::Account(account.clone(), *credential)),
        }
    }

    /// Returns the account and the server's signature if the proof matches one of the account's passwords.
    async fn verify_proof(
        &self,
        proof: &ClientProof,
        source: IpAddr,
        protocol: Protocol,
    ) -> Result<(Arc<Account>, Credential, String), LoginError> {
        let shared = &self.shared;
        let account = self.account_for_login(&proof.login, source).await?;
        if let Some(account) = account.as_ref().filter(|account| account.may_log_in()) {
            let programs = shared.directory.app_passwords(account.id).await.map_err(unavailable)?;
            let signature =
                |keys: &ScramKeys| proof.verify(&shared.directory.open_scram_keys(&account.address, keys)?);
            let right = programs.into_iter().find_map(|password| {
                let signature = password.scram.as_ref().and_then(signature)?;
                Some((password, signature))
            });
            if let Some((password, signature)) = right {
                let (admitted, credential) =
                    self.admit_app_password(account, &password, protocol, source).await?;
                app_password::record_use(&shared.directory, account.id, &password, None);
                return Ok((admitted, credential, signature));
            }
        }
        // The throttle normally counts a repeated wrong password only once. With SCRAM it counts every
        // attempt, because the same password gives a different proof each time.
        let whom = shared.whom(account.as_ref(), &proof.login).await?;
        let attempt = shared.attempt_keys(&whom, account.as_deref(), source, rand::random());
        shared.begin(attempt, account.as_deref(), source).await?;
        let verified = account.as_ref().and_then(|account| shared.right_password(account, proof));
        let has_keys = |account: &Arc<Account>| {
            account.password_hash.as_ref().is_none_or(|hash| account.scram_keys_of(hash).is_some())
        };
        let outcome = match (&verified, &account) {
            (Some(_), _) => Verification::Right,
            (None, Some(account)) if !has_keys(account) => {
                // The account has no SCRAM keys: since the last `check_scram_keys`, its password was set by
                // supplying only a hash, from which keys cannot be derived. Stop offering SCRAM on new
                // connections.
                shared.offers_scram.store(false, Ordering::Relaxed);
                Verification::Unchecked
            }
            (None, _) => Verification::Wrong,
        };
        shared.finish(attempt, outcome);
        match (verified, account) {
            (Some(_), Some(account)) if !account.enabled => Err(LoginError::Disabled),
            (Some((password, signature)), Some(account)) if !account.shared => {
                if password == VerifiedPassword::Own {
                    self.check_confirmed(&account, account.created).await?;
                }
                let (admitted, credential) =
                    self.admit(&account, password.credential(), None, source).await?;
                Ok((admitted, credential, signature))
            }
            _ if outcome == Verification::Unchecked => Err(LoginError::Unavailable),
            _ => Err(LoginError::Invalid),
        }
    }
}

impl Shared {
    /// Returns which password of the account the proof is for, with the server's signature.
    fn right_password(&self, account: &Account, proof: &ClientProof) -> Option<(VerifiedPassword, String)> {
        let verify = |hash: &Secret<String>| {
            let keys = account.scram_keys_of(hash)?;
            proof.verify(&self.directory.open_scram_keys(&account.address, keys)?)
        };
        if let Some(signature) = account.password_hash.as_ref().and_then(verify) {
            return Some((VerifiedPassword::Own, signature));
        }
        let temporary = account.temporary_password.as_ref()?;
        let verified = VerifiedPassword::Temporary(temporary.expires);
        if verified.is_expired() { None } else { Some((verified, verify(&temporary.hash)?)) }
    }

    /// Derives the SCRAM keys of a password. Returns `None` if SCRAM is switched off, if the directory cannot
    /// encrypt the keys, or if the queue for the hashing threads is full.
    pub(super) async fn scram_keys(
        &self,
        address: &Address,
        prepared: &Secret<String>,
        stored_hash: &[u8],
    ) -> Option<ScramKeys> {
        let salt = self.directory.scram_salt_of(address).filter(|_| self.settings().stores_scram_keys)?;
        let verifier = self.passwords.scram_verifier(prepared.clone(), salt).await.ok()?;
        self.directory.seal_scram_keys(address, stored_hash, &verifier)
    }

    /// Stores the SCRAM keys of the password that was just verified, unless its keys are already stored. The
    /// login does not wait for the write.
    pub(super) fn add_scram_keys(
        self: &Arc<Self>,
        account: &Account,
        hash: &Secret<String>,
        prepared: &Secret<String>,
    ) {
        if !self.lacks_scram_keys(account, hash) {
            return;
        }
        let shared = self.clone();
        let hash = hash.clone();
        let prepared = prepared.clone();
        let id = account.id;
        let address = account.address.clone();
        spawn_detached(async move {
            let stored_hash = hash.expose().as_bytes();
            let Some(keys) = shared.scram_keys(&address, &prepared, stored_hash).await else { return };
            let add = |account: &mut Account| {
                account.scram.retain(|keys| !keys.belong_to(stored_hash));
                account.scram.push(keys.clone());
                Ok(())
            };
            let added = timeout(HASH_REPLACEMENT_TIMEOUT, shared.directory.update_account(id, add));
            if !matches!(added.await, Ok(Ok(_))) {
                tracing::debug!(account = %address, "cannot store SCRAM keys, retrying at the next login");
            }
        });
    }

    /// Returns whether SCRAM keys should be stored for the password with this hash.
    pub(super) fn lacks_scram_keys(&self, account: &Account, hash: &Secret<String>) -> bool {
        self.settings().stores_scram_keys
            && !account.scram_keys_of(hash).is_some_and(|keys| self.is_readable(account, keys))
            && self.directory.scram_salt_of(&account.address).is_some()
    }

    fn is_readable(&self, account: &Account, keys: &ScramKeys) -> bool {
        self.directory.open_scram_keys(&account.address, keys).is_some()
    }
}

#[cfg(test)]
mod tests;
