//! Password hints: a few bits of a password's keyed hash. While a node is under attack, the hints determine
//! the order in which queued login attempts are checked (`docs/develop/decisions.md#logins`).

use sterna_storage_types::Secret;

use crate::Directory;

/// Number of distinct hint values. A wrong password matches a hint with a probability of 1 in `HINTS`. The
/// number is small because an attacker with both the stored data and the cluster key can use a hint to rule
/// out password guesses without computing their password hashes. More values would rule out more guesses.
const HINTS: u8 = 16;

impl Directory {
    /// Returns the hint of a password for the account that `owner` identifies. Returns 0 if no cluster key is
    /// set. Stored hints cannot be computed again without the passwords, so a rotation does not change them.
    pub fn password_hint(&self, owner: &str, password: &Secret<String>) -> u8 {
        let Some(key) = self.shared.cluster_key.get() else { return 0 };
        let key = blake3::derive_key("Sterna: password hints", key.first().expose());
        let key = blake3::keyed_hash(&key, owner.as_bytes());
        blake3::keyed_hash(key.as_bytes(), password.expose().as_bytes()).as_bytes()[0] % HINTS
    }
}
