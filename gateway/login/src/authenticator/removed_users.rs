//! Ends the sessions of users that were removed or disabled in LDAP or SQL. Neither announces such a change, so
//! each node asks about the accounts that have logged in on it, or have used a browser's session there.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use sterna_storage_directory::Account;
use sterna_storage_types::{AccountId, Result, boxed};

use super::Authenticator;
use crate::external::{EXTERNAL_USER_TTL, Source, WatchedUser};

/// Time between two checks whether LDAP or SQL still has the users that have logged in on a node.
///
/// Past the limit: all sessions of a removed or disabled user end.
const EXTERNAL_USER_CHECK_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// Users that one check may find missing in an LDAP directory or SQL database, even if it finds fewer others there.
///
/// Past the limit: the lookup counts as broken, an alert fires, and no session of its users ends.
const MISSING_USERS: usize = 10;

/// How long a browser's request waits for the first lookup of its user. A slow directory must not stop open sessions.
const FIRST_LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns whether a moved subtree, an emptied table or a lost right is more likely than that these users have left.
fn is_implausible(missing: usize, found: usize) -> bool {
    missing > MISSING_USERS.max(found)
}

#[boxed]
impl Authenticator {
    /// Checks each LDAP directory and SQL database for ever. Each has its own loop, so a slow one delays no other.
    pub async fn follow_external_users(self) {
        let mut changes = self.shared.settings.subscribe();
        let mut loops = FuturesUnordered::new();
        let mut followed = Vec::new();
        loop {
            let ids: Vec<u64> =
                changes.borrow_and_update().external.sources().iter().map(|one| one.id).collect();
            loops.extend(ids.iter().filter(|id| !followed.contains(*id)).map(|id| self.follow_source(*id)));
            followed = ids;
            tokio::select! {
                // It cannot fail, because `self` holds the sender.
                _ = changes.changed() => {}
                Some(()) = loops.next() => {}
            }
        }
    }

    /// Keeps the directory's record of the domains with LDAP or SQL in step with the settings, for ever. It repeats that
    /// without a change too, because a node with other settings may have written the record and left.
    pub async fn record_external_domains(self) {
        let mut changes = self.shared.settings.subscribe();
        loop {
            let names = changes.borrow_and_update().external.domain_names();
            let interval = match self.shared.directory.set_external_domains(&names).await {
                Ok(()) => EXTERNAL_USER_CHECK_INTERVAL,
                Err(error) => {
                    tracing::debug!(%error, "cannot record the domains with LDAP or SQL");
                    Duration::from_secs(5)
                }
            };
            let _ = tokio::time::timeout(interval, changes.changed()).await;
        }
    }

    /// Runs one round of [`Self::follow_external_users`] now.
    pub async fn end_sessions_of_removed_users(&self) {
        let settings = self.shared.settings();
        join_all(settings.external.sources().iter().map(|source| self.check_source(source))).await;
    }

    /// Watches the user of a stored session that its own password has opened, and returns whether the session may be
    /// used. Such a session can outlast the node that has checked the login, so a node looks up a user that it does
    /// not watch yet. It looks up a refused one again after `EXTERNAL_USER_TTL`, for one request. Only the regular
    /// check ends sessions.
    pub async fn admit_stored_session(&self, account: &Account) -> bool {
        // Without a stored password, the session is from a directory that has been removed.
        let Some(source) = self.watched_source(account) else { return account.password_hash.is_some() };
        let was_refused = match self.shared.watched_users.lock().get_mut(&account.id) {
            None => false,
            Some(watched) if watched.domain != *account.address.domain() => {
                *watched = WatchedUser::new(account, false);
                false
            }
            Some(watched) => match watched.refused {
                None => return true,
                Some(last) if last.elapsed() < EXTERNAL_USER_TTL => return false,
                Some(_) => {
                    *watched = WatchedUser::new(account, true);
                    true
                }
            },
        };
        let look_up = Box::pin(source.has_user(&self.shared.directory, account));
        let answer = tokio::time::timeout(FIRST_LOOKUP_TIMEOUT, look_up).await;
        let mut all = self.shared.watched_users.lock();
        let watched = all.entry(account.id).or_insert_with(|| WatchedUser::new(account, was_refused));
        // An outage changes nothing.
        if let Ok(Some(is_found)) = answer {
            *watched = WatchedUser::new(account, !is_found);
        }
        watched.refused.is_none()
    }

    /// Notes a login that depends on the account's user in LDAP or SQL, if it has its password there.
    pub(super) fn note_external_login(&self, account: &Account) {
        if self.has_external_password(account) {
            self.shared.watched_users.lock().insert(account.id, WatchedUser::new(account, false));
        }
    }

    /// Returns the source that the account's sessions depend on, if there is one.
    fn watched_source(&self, account: &Account) -> Option<Arc<Source>> {
        self.shared.settings().external.password_source(account).cloned()
    }

    /// Checks the source with this id until it is no longer configured.
    async fn follow_source(&self, id: u64) {
        loop {
            tokio::time::sleep(EXTERNAL_USER_CHECK_INTERVAL).await;
            let source = self.shared.settings().external.sources().iter().find(|one| one.id == id).cloned();
            let Some(source) = source else { return };
            self.check_source(&source).await;
        }
    }

    /// Asks a source about each of its watched users, and ends all sessions, on all nodes, of those that are gone.
    /// Sessions continue while no server answers. They also do if most users are missing.
    async fn check_source(&self, source: &Source) {
        let mut missing = Vec::new();
        let mut found = 0;
        for id in self.watched_accounts(source) {
            match self.look_up_user(id, source).await {
                Ok(Some((_, true))) => found += 1,
                Ok(Some((account, false))) => missing.push(account),
                Ok(None) => {}
                Err(error) => tracing::debug!(%error, account = %id, "cannot check a user in LDAP or SQL"),
            }
        }
        let spares = is_implausible(missing.len(), found);
        source.spared_users.store(if spares { missing.len() } else { 0 }, Ordering::Relaxed);
        self.shared.settings().external.report_spared_users();
        if spares {
            // Meaning: one directory no longer finds most of its users on this node. `account` is one of them.
            // Remedy: check the search and the rights of its login. If the users have left, disable their accounts.
            tracing::warn!(
                missing = missing.len(),
                account = %missing[0].id,
                "most users are missing in LDAP or SQL, no session ends"
            );
            return;
        }
        // A change during the lookups may have corrected the table, or given its domain to another.
        missing.retain(|account| self.watched_source(account).is_some_and(|current| current.id == source.id));
        for account in missing {
            let id = account.id;
            // A login from now on adds the account again.
            self.shared.watched_users.lock().remove(&id);
            if self.shared.directory.end_sessions(id, None).await.is_ok() {
                // Meaning: the lookup found no enabled user for an account that has logged in.
                tracing::info!(account = %id, "sessions ended, user is missing or disabled in LDAP or SQL");
            } else {
                self.shared.watched_users.lock().insert(id, WatchedUser::new(&account, true));
            }
        }
    }

    fn watched_accounts(&self, source: &Source) -> Vec<AccountId> {
        let settings = self.shared.settings();
        let is_its = |user: &WatchedUser| {
            settings.external.source_of(&user.domain).is_some_and(|one| one.id == source.id)
        };
        let all = self.shared.watched_users.lock();
        all.iter().filter(|(_, watched)| is_its(watched)).map(|(id, _)| *id).collect()
    }

    /// Returns the account, and whether the source has its user. Returns `None` if no server answers, or if the
    /// account no longer depends on this source. It is then forgotten, or left to the source that it has now.
    async fn look_up_user(&self, id: AccountId, source: &Source) -> Result<Option<(Arc<Account>, bool)>> {
        let directory = &self.shared.directory;
        let account = directory.account(id).await?.filter(|account| account.may_log_in());
        let Some(account) = account.filter(|account| account.password_hash.is_none()) else {
            self.shared.watched_users.lock().remove(&id);
            return Ok(None);
        };
        if self.watched_source(&account).is_none_or(|current| current.id != source.id) {
            let domain = account.address.domain().clone();
            self.shared.watched_users.lock().entry(id).and_modify(|watched| watched.domain = domain);
            return Ok(None);
        }
        source.forget_user(&account);
        let is_found = Box::pin(source.has_user(directory, &account)).await;
        Ok(is_found.map(|is_found| (account, is_found)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loss_of_most_users_is_implausible() {
        assert!(!is_implausible(MISSING_USERS, 0));
        assert!(is_implausible(MISSING_USERS + 1, MISSING_USERS));
        assert!(!is_implausible(100, 100));
    }
}
