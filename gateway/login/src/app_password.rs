//! App passwords. Each is meant for a single program. They are random and too long to guess, so a fast hash
//! is enough to protect them. They keep working while the account is locked after too many wrong passwords.

use std::time::Duration;

use sterna_storage_directory::{Account, AppPassword, Directory, Restrictions, ScramKeys};
use sterna_storage_types::{AccountId, Secret, Timestamp, spawn_detached};

use super::error::LoginError;
use super::protocol::Protocol;

/// The letters and digits of app passwords. Characters that are easily confused when typed into a phone are
/// left out.
const LETTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
/// Number of four-character groups in a password. Together they carry 100 random bits.
const GROUPS: usize = 5;
/// The stored time of last use is updated at most once per this interval, so that not every login causes a
/// write.
const USE_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Returns a new password, such as `abcd-efgh-ijkm-npqr-stuv`.
pub fn generate() -> Secret<String> {
    let letter = || char::from(LETTERS[usize::from(rand::random::<u8>()) % LETTERS.len()]);
    let group = |_| (0..4).map(|_| letter()).collect::<String>();
    Secret::new((0..GROUPS).map(group).collect::<Vec<_>>().join("-"))
}

/// Returns the hash of a text that has the form of an app password, or `None` for any other text. Ignores
/// case, hyphens and spaces.
pub fn hash(password: &Secret<String>) -> Option<[u8; 16]> {
    let letters = password.expose().bytes().filter(|one| !matches!(one, b'-' | b' '));
    let letters: Vec<u8> = letters.map(|one| one.to_ascii_lowercase()).take(GROUPS * 4 + 1).collect();
    let is_one = letters.len() == GROUPS * 4 && letters.iter().all(|letter| LETTERS.contains(letter));
    let hash = || *blake3::hash(&letters).as_bytes().first_chunk().expect("a hash has 32 octets");
    is_one.then(hash)
}

/// Returns the id under which a new app password is stored. The id is normally the password's [`hash`]. A
/// password with restrictions gets a different id, so that an older release without support for restrictions
/// cannot find it. Such a release would ignore the restrictions and accept the password everywhere.
pub fn id(password: &Secret<String>, restrictions: &Restrictions) -> Option<[u8; 16]> {
    hash(password).map(|hash| if restrictions.is_empty() { hash } else { restricted_id(hash) })
}

fn restricted_id(hash: [u8; 16]) -> [u8; 16] {
    *blake3::derive_key("sterna restricted app password", &hash).first_chunk().expect("a key has 32 octets")
}

/// Converts an app password as the user typed it to the form that [`generate`] returns: lower case, with
/// hyphens between the groups.
pub(super) fn as_shown(password: &Secret<String>) -> Option<Secret<String>> {
    hash(password)?;
    let letters = password.expose().chars().filter(|one| !matches!(one, '-' | ' '));
    let mut shown = String::new();
    for (at, letter) in letters.enumerate() {
        if at > 0 && at % 4 == 0 {
            shown.push('-');
        }
        shown.push(letter.to_ascii_lowercase());
    }
    Some(Secret::new(shown))
}

/// Returns the account's app password that matches `password`, if any.
pub(super) async fn find(
    directory: &Directory,
    account: &Account,
    password: &Secret<String>,
) -> sterna_storage_types::Result<Option<AppPassword>> {
    let Some(id) = hash(password) else { return Ok(None) };
    if let Some(found) = directory.app_password(account.id, id).await? {
        return Ok(Some(found));
    }
    // An older release that does not support restrictions drops them when it renames the account. A password
    // that has lost its restrictions in this way is not accepted.
    let found = directory.app_password(account.id, restricted_id(id)).await?;
    Ok(found.filter(|found| !found.restrictions.is_empty()))
}

/// Refuses an app password that has expired or is restricted to other protocols. This does not count as a
/// failed login, because the password is correct.
pub(super) fn check_restrictions(
    account: &Account,
    password: &AppPassword,
    protocol: Protocol,
) -> Result<(), LoginError> {
    let reason = if password.restrictions.is_expired(Timestamp::now()) {
        "expired"
    } else if !password.restrictions.allows(protocol.name()) {
        "for other protocols"
    } else {
        return Ok(());
    };
    tracing::info!(account = %account.address, name = password.name, reason, "app password refused");
    Err(LoginError::AppPasswordNeeded)
}

/// Records that the app password was used, and stores `keys` if they are given. The login does not wait for
/// the write.
pub(super) fn record_use(
    directory: &Directory,
    account: AccountId,
    password: &AppPassword,
    keys: Option<ScramKeys>,
) {
    let now = Timestamp::now();
    if keys.is_none()
        && password.last_used.is_some_and(|last| now.since(last).max(last.since(now)) < USE_INTERVAL)
    {
        return;
    }
    let directory = directory.clone();
    let id = password.id;
    spawn_detached(async move {
        if let Err(error) = directory.app_password_used(account, id, now, keys).await {
            tracing::debug!(%error, "use of an app password not recorded");
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typed_app_passwords_match_generated_ones() {
        let password = generate();
        assert_ne!(password.expose(), generate().expose());
        let typed = Secret::new(password.expose().to_uppercase().replace('-', " "));
        assert!(hash(&password).is_some() && hash(&password) == hash(&typed));
        assert_eq!(as_shown(&typed).expect("valid").expose(), password.expose());
        for other in ["", "correct horse battery", "abcd-efgh-ijkm-npqr", "abcd-efgh-ijkm-npqr-stuv-w"] {
            assert_eq!(hash(&Secret::new(other.to_owned())), None, "{other}");
        }
    }
}
