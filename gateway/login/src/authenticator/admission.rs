//! The last step of every login of a mail program: checks what else must hold once the credential is known to
//! be correct, and records in the session's copy of the account how the session has logged in.

use std::net::IpAddr;
use std::sync::Arc;

use sterna_storage_directory::{Account, AppPassword};
use sterna_storage_types::{Credential, Login, Timestamp, boxed};

use super::{Authenticator, LoginError, unavailable};
use crate::protocol::Protocol;
use crate::session_validity::{SessionKind, needs_second_factor, with_login};
use crate::{app_password, login_networks};

#[boxed]
impl Authenticator {
    /// Returns the account for a login name. Outside its login networks an account counts as unknown, so that
    /// its credentials are not checked, and neither the reply nor its delay depends on them.
    pub(super) async fn account_for_login(
        &self,
        login: &str,
        source: IpAddr,
    ) -> Result<Option<Arc<Account>>, LoginError> {
        let account = self.shared.directory.account_by_login(login).await.map_err(unavailable)?;
        let Some(account) = account else { return Ok(None) };
        Ok(self.allows_source(&account, source).await?.then_some(account))
    }

    /// Returns whether `source` is in the account's login networks, and logs a refusal.
    pub async fn allows_source(&self, account: &Account, source: IpAddr) -> Result<bool, LoginError> {
        let domain = self.shared.directory.domain_by_id(account.domain).await.map_err(unavailable)?;
        let is_allowed = domain.is_some_and(|domain| login_networks::allows(account, &domain, source));
        if !is_allowed {
            // Meaning: precedes the refusal of a login or a request.
            tracing::info!(account = %account.address, peer = %source, "client is outside the login networks");
        }
        Ok(is_allowed)
    }

    /// Returns the account for a new session. `expires` is the expiry of an app password. Refuses the
    /// account's passwords if it needs a second factor, because a mail program cannot ask for a code.
    pub(super) async fn admit(
        &self,
        account: &Account,
        credential: Credential,
        expires: Option<Timestamp>,
        source: IpAddr,
    ) -> Result<(Arc<Account>, Credential), LoginError> {
        let domain = self.shared.directory.domain_by_id(account.domain).await.map_err(unavailable)?;
        let domain = domain.ok_or(LoginError::Invalid)?;
        let lacks_code = matches!(credential, Credential::Password | Credential::TemporaryPassword);
        if lacks_code && needs_second_factor(account, &domain) {
            return Err(LoginError::AppPasswordNeeded);
        }
        let login = SessionKind::MailProgram.login(account, &domain, credential);
        let expires =
            [login.expires, expires, self.session_end(account, credential)].into_iter().flatten().min();
        Ok((with_login(account, Login { expires, ..login }, Some(source)), credential))
    }

    /// Like [`Self::admit`], and checks the restrictions of the app password and that its user still exists.
    pub(super) async fn admit_app_password(
        &self,
        account: &Account,
        password: &AppPassword,
        protocol: Protocol,
        source: IpAddr,
    ) -> Result<(Arc<Account>, Credential), LoginError> {
        app_password::check_restrictions(account, password, protocol)?;
        self.check_external_user(account, password.created).await?;
        self.note_external_login(account);
        self.admit(account, Credential::AppPassword(password.id), password.restrictions.expires, source).await
    }

    /// Fails with [`LoginError::Disabled`] if the account has its password in LDAP or SQL, and the user was
    /// removed or disabled there, or if its directory no longer confirms it. Call this for a credential that works
    /// without that password, with the time of its creation. A directory that was removed since then counts as one
    /// that does not answer.
    pub async fn check_external_user(&self, account: &Account, created: Timestamp) -> Result<(), LoginError> {
        self.check_confirmed(account, created).await?;
        if account.password_hash.is_some() {
            return Ok(());
        }
        let settings = self.shared.settings();
        let domain = account.address.domain();
        let Some(source) = settings.external.source_of(domain) else {
            if !self.shared.directory.was_external_since(domain, created).await.map_err(unavailable)? {
                return Ok(());
            }
            // Meaning: see [removing a directory](docs/reference/rare-administration.md#removing-a-directory).
            tracing::info!(account = %account.address, "credential refused, its LDAP or SQL is no longer configured");
            return Err(LoginError::Unavailable);
        };
        match Box::pin(source.has_user(&self.shared.directory, account)).await {
            Some(true) => Ok(()),
            Some(false) => {
                // Meaning: an app password or API token was correct, but the lookup found no enabled user.
                tracing::info!(
                    account = %account.address,
                    "credential refused, user is missing or disabled in LDAP or SQL"
                );
                Err(LoginError::Disabled)
            }
            None => Err(LoginError::Unavailable),
        }
    }
}
