//! Lets access that derives from a directory expire, unless the directory confirms the user (invariant I13).
//!
//! | the account | is confirmed by |
//! | --- | --- |
//! | has its password in LDAP that cannot be searched | a login with that password |
//! | has no password, and has signed on | a sign-on |
//! | follows a sync, and has a password here | a lookup in LDAP |
//! | follows SCIM | the provider's token, while that works |
//!
//! A sign-on confirms each of them. An account whose directory is asked at each use needs no confirmation. The time
//! begins when an account is first seen here, so neither an upgrade nor a new directory ends access at once.

use std::time::Duration;

use sterna_storage_directory::Account;
use sterna_storage_types::{Credential, Result, Timestamp, boxed};
use tokio::time::timeout;

use super::{Authenticator, LoginError, unavailable};

/// A confirmation is stored again after this share of its lifetime, so that few logins cause a write.
const RENEWAL_SHARE: u32 = 10;
/// How long a login waits for LDAP's confirmation, and for its write. It goes on without either.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(2);

/// What a directory says about an account's user now.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Answer {
    NotNeeded,
    Confirmed,
    FoundInLdap,
    /// An earlier lookup has found the user, so the lookup itself fits the account.
    LostInLdap,
    Silent,
}

#[boxed]
impl Authenticator {
    /// Asks the account's directory, and stores the result. Returns when the account's access pauses unless its user
    /// is confirmed before, or `None` if nothing is due. Call it daily, so that the time also runs without logins.
    pub async fn renew_confirmation(&self, account: &Account) -> Result<Option<Timestamp>> {
        let answer = self.ask_directory(account, false).await?;
        Ok(self.follow_answer(account, answer).await)
    }

    /// Fails with [`LoginError::Disabled`] if a credential that was made at `created` has paused.
    pub(super) async fn check_confirmed(
        &self,
        account: &Account,
        created: Timestamp,
    ) -> Result<(), LoginError> {
        let settings = self.shared.settings();
        let has_password = account.password_hash.is_some();
        let source = settings.external.source_of(account.address.domain());
        let may_be_adopted = has_password && source.is_some_and(|source| source.name().is_some());
        if !may_be_adopted && account.user_confirmed.map_or(has_password, |at| self.is_fresh(at)) {
            return Ok(());
        }
        let answer = self.ask_directory(account, false).await.map_err(unavailable)?;
        let end = self.follow_answer(account, answer).await;
        // Without a password here, a credential is made after a confirmation, or by an administrator on purpose.
        let earliest = (!has_password).then(|| created.plus(settings.confirmation_lifetime));
        let has_ended = |end: Timestamp| Some(end).max(earliest) <= Some(Timestamp::now());
        if answer == Answer::LostInLdap || end.is_some_and(has_ended) {
            // Meaning: see [leavers of a directory](docs/admin/directories.md#leavers-of-a-directory).
            tracing::info!(account = %account.address, "credential refused, no directory confirms its user");
            return Err(LoginError::Disabled);
        }
        Ok(())
    }

    /// Records that LDAP, SQL or an identity provider has just checked a login of the account.
    pub(super) async fn confirm_by_login(&self, account: &Account) {
        if !account.user_confirmed.map_or(account.password_hash.is_some(), |at| self.is_fresh(at))
            && !matches!(self.ask_directory(account, true).await, Ok(Answer::NotNeeded))
        {
            self.follow_answer(account, Answer::Confirmed).await;
        }
    }

    /// Returns when a mail program that has just logged in must log in again, so that no session outlasts the access.
    pub(super) fn session_end(&self, account: &Account, credential: Credential) -> Option<Timestamp> {
        let now = Timestamp::now();
        let lifetime = self.shared.settings().confirmation_lifetime;
        // The login may have renewed the time in this copy of the account.
        let start = account.user_confirmed.filter(|at| now.since(*at) < lifetime).unwrap_or(now);
        (account.user_confirmed.is_some() || credential == Credential::Token).then(|| start.plus(lifetime))
    }

    /// A time that a wrong clock has put into the future is not fresh either.
    fn is_fresh(&self, at: Timestamp) -> bool {
        let now = Timestamp::now();
        now.since(at).max(at.since(now)) < self.shared.settings().confirmation_lifetime / RENEWAL_SHARE
    }

    /// `has_logged_in` says that a directory has just checked a login.
    async fn ask_directory(&self, account: &Account, has_logged_in: bool) -> Result<Answer> {
        let directory = &self.shared.directory;
        let settings = self.shared.settings();
        let has_password = account.password_hash.is_some();
        let source = settings.external.source_of(account.address.domain());
        if !has_password && source.is_some_and(|source| source.can_search()) {
            return Ok(Answer::NotNeeded);
        }
        let link = directory.link_for_login(account.id).await?;
        if let Some(link) = &link {
            if let Some(source) = source.filter(|source| source.name() == Some(link.source.as_str())) {
                if !has_password {
                    return Ok(Answer::NotNeeded);
                }
                return Ok(
                    match timeout(CONFIRMATION_TIMEOUT, Box::pin(source.has_user(directory, account))).await {
                        Ok(Some(true)) => Answer::FoundInLdap,
                        Ok(Some(false)) if account.was_found_in_ldap => Answer::LostInLdap,
                        _ => Answer::Silent,
                    },
                );
            }
            if let Some(has_credential) = directory.has_scim_credential(account.id).await? {
                let is_confirmed =
                    has_credential && link.is_active && !directory.is_suspension_held(account.id).await?;
                return Ok(if is_confirmed { Answer::Confirmed } else { Answer::Silent });
            }
        }
        // The stored time keeps access from returning with a rename, a reset, or the removal of the provider.
        let signs_on = has_logged_in
            || account.identity.is_some()
            || account.user_confirmed.is_some()
            || (link.is_some() && self.has_identity_provider(account));
        Ok(if !has_password && (source.is_some() || signs_on) { Answer::Silent } else { Answer::NotNeeded })
    }

    /// Stores what the answer changes, and returns the result for [`Self::renew_confirmation`].
    async fn follow_answer(&self, account: &Account, answer: Answer) -> Option<Timestamp> {
        let now = Timestamp::now();
        let is_due = matches!(answer, Answer::Silent | Answer::LostInLdap);
        let stands = |at: &Timestamp| self.is_fresh(*at) || (is_due && *at < now);
        let confirmed =
            (answer != Answer::NotNeeded).then(|| account.user_confirmed.filter(stands).unwrap_or(now));
        let was_found = answer == Answer::FoundInLdap || (account.was_found_in_ldap && confirmed.is_some());
        if (confirmed, was_found) != (account.user_confirmed, account.was_found_in_ldap) {
            let update = |stored: &mut Account| {
                // This copy may be outdated, and the next login tries again.
                if stored.user_confirmed == account.user_confirmed {
                    stored.user_confirmed = confirmed;
                    stored.was_found_in_ldap = was_found;
                }
                Ok(())
            };
            let write =
                timeout(CONFIRMATION_TIMEOUT, self.shared.directory.update_account(account.id, update));
            if !matches!(write.await, Ok(Ok(_))) {
                tracing::debug!(account = %account.address, "cannot store the confirmation of a user");
            }
        }
        confirmed.filter(|_| is_due).map(|at| at.plus(self.shared.settings().confirmation_lifetime))
    }
}
