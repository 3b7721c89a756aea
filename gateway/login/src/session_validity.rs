//! The one rule for when a session ends. It applies to the sessions of all protocols, and to the console.
//!
//! At its login, a session stores a [`Login`]: the credential, its expiry, and a hash of the state on which
//! the login depends. The session is valid while the credential has not expired and the hash is unchanged.
//!
//! | change | ends |
//! | --- | --- |
//! | the account or its domain is disabled or deleted; the account becomes shared or is renamed | all |
//! | the password changes; a second factor is added or removed; the sessions are ended | all |
//! | the temporary password is replaced or removed, or expires | sessions that it opened |
//! | the domain begins to require a second factor | mail programs that used a password of the account |
//! | an app password is deleted | mail programs |
//! | an app password expires | sessions that it opened |
//! | the login networks change | sessions from other networks |
//! | a login replaces the hash of the password | none |

use std::net::IpAddr;
use std::sync::Arc;

use sterna_storage_directory::{Account, Directory, Domain, MaybeStale};
use sterna_storage_types::{Credential, Login, Timestamp, boxed};

use crate::login_networks;

/// Result of the check.
pub enum SessionValidity {
    /// The session continues, with this account record.
    Valid(Arc<Account>),
    /// The session must end.
    Revoked,
    /// The account could not be read, or only a replica that may be outdated was available. The session
    /// continues.
    Unknown,
}

/// What kind of client holds a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionKind {
    /// A mail program. It cannot enter the code of a second factor, and its session exists only in memory.
    MailProgram,
    /// A browser in the console. Its session is a record, which the directory deletes to end the session. So
    /// the session epoch does not apply, and a user who deletes an app password stays logged in.
    Browser,
}

impl SessionKind {
    /// Returns the login of a session that `credential` opens now. For an app password, the caller adds the
    /// expiry.
    pub fn login(self, account: &Account, domain: &Domain, credential: Credential) -> Login {
        let temporary = account.temporary_password.as_ref();
        let temporary = temporary.filter(|_| credential == Credential::TemporaryPassword);
        let mut hasher = blake3::Hasher::new();
        for hash in [account.password_hash.as_ref(), temporary.map(|password| &password.hash)] {
            hasher.update(blake3::hash(hash.map_or("", |hash| hash.expose().as_str()).as_bytes()).as_bytes());
        }
        hasher.update(&domain.session_epoch.to_be_bytes());
        if self == Self::MailProgram {
            hasher.update(&account.session_epoch.to_be_bytes());
            if matches!(credential, Credential::Password | Credential::TemporaryPassword) {
                hasher.update(&[u8::from(needs_second_factor(account, domain))]);
            }
        }
        let mark = *hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 octets");
        Login { credential, mark, expires: temporary.map(|password| password.expires) }
    }

    /// Returns the login for `after`, which has another hash of the password of `before`. A login that is invalid for
    /// any other reason stays so.
    pub(crate) fn after_rehash(
        self,
        login: Login,
        before: &Account,
        after: &Account,
        domain: &Domain,
    ) -> Login {
        let mark = |account: &Account| self.login(account, domain, login.credential).mark;
        let with_old_hash = Account { password_hash: before.password_hash.clone(), ..after.clone() };
        if login.mark == mark(&with_old_hash) { Login { mark: mark(after), ..login } } else { login }
    }

    /// Returns whether a session with this login may continue.
    pub fn is_valid(self, login: &Login, account: &Account, domain: &Domain) -> bool {
        account.may_log_in()
            && domain.enabled
            && !is_expired(login)
            && login.mark == self.login(account, domain, login.credential).mark
    }
}

/// Returns whether the account has a second factor, or must have one.
pub fn needs_second_factor(account: &Account, domain: &Domain) -> bool {
    account.second_factor || domain.needs_second_factor
}

/// Returns whether a mail program can still use the account's own or temporary password, if `credential` is
/// one of them. This is for push subscriptions, which outlast sessions but not their credential.
pub fn is_usable(credential: Credential, account: &Account, domain: &Domain) -> bool {
    match credential {
        Credential::Password => !needs_second_factor(account, domain),
        Credential::TemporaryPassword => {
            account.temporary_password.as_ref().is_some_and(|password| password.expires > Timestamp::now())
        }
        Credential::AppPassword(_) | Credential::Token => true,
    }
}

/// Returns whether the credential of a mail program's session has expired. Expiry is the only reason to end a
/// session that comes without a change of the directory. A caller that skips [`check`] while the directory is
/// unchanged must therefore ask this function too.
pub fn has_expired(known: &Account) -> bool {
    known.login.as_ref().is_some_and(is_expired)
}

fn is_expired(login: &Login) -> bool {
    login.expires.is_some_and(|expires| expires <= Timestamp::now())
}

/// Checks the session of a mail program. `known` is the account that the login or the last check has
/// returned.
///
/// While the node has no quorum, the account comes from the local replica, which may be older than `known`.
/// For that reason a session is never ended on the basis of the local replica.
#[boxed]
pub async fn check(directory: &Directory, known: &Arc<Account>) -> SessionValidity {
    const KIND: SessionKind = SessionKind::MailProgram;
    if has_expired(known) {
        return SessionValidity::Revoked;
    }
    let MaybeStale { found, is_current } = match directory.account_with_domain(known.id).await {
        Ok(found) => found,
        Err(error) => {
            // Meaning: the storage did not answer; users are asked to try again.
            // Remedy: see the lines on storage.
            tracing::warn!(%error, account = %known.id, "cannot check the account of a session");
            return SessionValidity::Unknown;
        }
    };
    let valid = found.and_then(|(found, domain)| {
        let mut login = known.login.unwrap_or_else(|| KIND.login(known, &domain, Credential::Password));
        if directory.is_rehashed(known, &found) {
            login = KIND.after_rehash(login, known, &found, &domain);
        }
        let is_inside =
            known.login_source.is_none_or(|source| login_networks::allows(&found, &domain, source));
        (is_inside && KIND.is_valid(&login, &found, &domain)).then_some((found, login))
    });
    match (valid, is_current) {
        (Some((found, login)), true) => SessionValidity::Valid(with_login(&found, login, known.login_source)),
        (Some(_), false) => SessionValidity::Valid(known.clone()),
        (None, true) => SessionValidity::Revoked,
        (None, false) => SessionValidity::Unknown,
    }
}

/// Returns the copy of the account that a mail program's session holds.
pub(super) fn with_login(account: &Account, login: Login, login_source: Option<IpAddr>) -> Arc<Account> {
    Arc::new(Account { login: Some(login), login_source, ..account.clone() })
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::time::{Duration, Instant};

    use sterna_storage_directory::{NewAccount, NewDomain, TemporaryPassword};
    use sterna_storage_kv::testing::intercepted::InterceptedEngine;
    use sterna_storage_kv::{Database, MemoryEngine};
    use sterna_storage_types::{Error, Secret};

    use super::*;

    #[tokio::test]
    async fn passwords_become_unusable_for_push() {
        let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
        let domain = directory
            .create_domain(NewDomain::named("a.example".parse().expect("name")))
            .await
            .expect("made");
        let new = NewAccount::at("ann@a.example".parse().expect("address"));
        let ann = directory.create_account(new, async |_, _| Ok(())).await.expect("made");
        let strict = Domain { needs_second_factor: true, ..Domain::clone(&domain) };
        assert!(
            is_usable(Credential::Password, &ann, &domain) && !is_usable(Credential::Password, &ann, &strict)
        );
        let now = Timestamp::now();
        for (expires, expected) in
            [(None, false), (Some(now), false), (Some(now.plus(Duration::from_secs(3600))), true)]
        {
            let temporary_password =
                expires.map(|expires| TemporaryPassword { hash: Secret::new(String::new()), expires });
            let ann = Account { temporary_password, ..Account::clone(&ann) };
            assert_eq!(is_usable(Credential::TemporaryPassword, &ann, &domain), expected, "{expires:?}");
        }
    }

    #[tokio::test]
    async fn session_newer_than_local_replica_stays_open() {
        let is_silent = Arc::<AtomicBool>::default();
        let silent = is_silent.clone();
        let engine = InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |_| {
            match silent.load(Ordering::SeqCst) {
                true => Err(Error::Unavailable("nobody answers".into())),
                false => Ok(()),
            }
        });
        let directory = Directory::open(Database::new(engine.clone())).await.expect("opens");
        directory.create_domain(NewDomain::named("a.example".parse().expect("name"))).await.expect("made");
        let new = NewAccount::at("ann@a.example".parse().expect("address"));
        let ann = directory.create_account(new, async |_, _| Ok(())).await.expect("made");
        let password_hash = Some(Secret::new("another".to_owned()));
        let other = Arc::new(Account { password_hash, ..Account::clone(&ann) });
        assert!(matches!(check(&directory, &ann).await, SessionValidity::Valid(_)));
        assert!(matches!(check(&directory, &other).await, SessionValidity::Revoked));
        engine.freeze_replica().await.expect("reads");
        is_silent.store(true, Ordering::SeqCst);
        let is_current =
            async || directory.account_of_enabled_domain(ann.id).await.expect("reads").is_current;
        let begun = Instant::now();
        while is_current().await {
            assert!(begun.elapsed() < Duration::from_secs(60), "the outage was not detected within 60 s");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert!(matches!(check(&directory, &ann).await, SessionValidity::Valid(_)));
        assert!(matches!(check(&directory, &other).await, SessionValidity::Unknown));
    }
}
