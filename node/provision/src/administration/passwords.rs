//! New passwords, and hashes that were computed elsewhere.

use sterna_gateway_login::StoredPassword;
use sterna_gateway_login::guessable::is_guessable;
use sterna_gateway_login::password::is_usable_hash;
use sterna_storage_directory::{Account, NewAccount};
use sterna_storage_types::{Address, Secret, boxed};

use super::error::{AdminError, AdminResult};
use super::services::Administration;
use crate::account_mail::settle;

#[boxed]
impl Administration {
    /// Returns the length of the shortest password that may be set, in characters.
    pub fn password_characters(&self) -> usize {
        self.config.current().login.password_characters
    }

    /// Refuses a guessable password. Only for one that a person has just chosen: a script cannot choose again. A short
    /// one is left to [`Self::hash_password`].
    pub fn check_chosen_password(&self, password: &str, address: &Address, name: &str) -> AdminResult<()> {
        if password.chars().count() >= self.password_characters() && is_guessable(password, address, name) {
            return Err(AdminError::invalid(
                "the password is too easy to guess: use several unrelated words, and avoid your name, repeats and \
                 rows of the keyboard",
            ));
        }
        Ok(())
    }

    /// Checks that a new password is long enough, and returns the form in which it is stored.
    pub async fn hash_password(
        &self,
        address: &Address,
        password: Secret<String>,
    ) -> AdminResult<StoredPassword> {
        let least = self.password_characters();
        if password.expose().chars().count() < least {
            return Err(AdminError::invalid(format!(
                "the password is too short: it needs at least {least} characters"
            )));
        }
        Ok(self.authenticator.store(address, password.expose()).await?)
    }

    /// Pauses the shares that depend on a replaced password now, so that the user can share again at once. `before` is
    /// the account with that password.
    pub async fn finish_password_change(&self, before: &Account) {
        if !matches!(self.directory.pending_pause(before.id).await, Ok(None)) {
            settle(&self.directory, &self.mail, before.id, &before.address).await;
        }
    }

    /// Gives a new account the password that its user has had at another server. It may be shorter than a new
    /// password, because the user knows no other.
    pub async fn keep_password(&self, new: &mut NewAccount, password: &Secret<String>) -> AdminResult<()> {
        let stored = self.authenticator.store(&new.address, password.expose()).await?;
        new.password_hash = Some(stored.hash);
        new.scram.extend(stored.scram);
        Ok(())
    }
}

/// Checks a password hash that was computed elsewhere.
pub(super) fn check_hash(hash: Option<String>) -> AdminResult<Option<Secret<String>>> {
    match hash {
        Some(hash) if !is_usable_hash(&hash) => Err(AdminError::invalid(
            "password_hash: unknown scheme, or cost parameters too high; accepted schemes are argon2, \
             bcrypt, yescrypt, SHA-crypt, SSHA and PBKDF2",
        )
        .in_field("password_hash")),
        hash => Ok(hash.map(Secret::new)),
    }
}
