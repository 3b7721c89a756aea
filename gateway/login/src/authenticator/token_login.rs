//! Logins by token: finds the identity provider of a token, and the account that the token names.

use std::net::IpAddr;
use std::sync::Arc;

use sterna_storage_directory::{Account, ExternalIdentity};
use sterna_storage_types::Secret;
use tokio::time::timeout;

use super::{Authenticator, LOGIN_OCTETS, LoginError, unavailable};
use crate::identity_provider::{self, IdentityProvider, TokenError};
use crate::provider_client::IDENTITY_PROVIDER_TIMEOUT;
use crate::sasl::logged_login;
use crate::subject::Subject;
use crate::token_claims::TokenUser;

impl Authenticator {
    /// Returns the account for which an identity provider has issued this token. `login` is the name that the
    /// client has sent with the token, and may be empty. Invalid tokens do not count as failed logins,
    /// because tokens cannot be guessed and mail programs often try an expired token first.
    pub(super) async fn verify_token(
        &self,
        login: &str,
        token: &Secret<String>,
        source: IpAddr,
    ) -> Result<Arc<Account>, LoginError> {
        let settings = self.shared.settings();
        let provider = self.provider_of(&settings.identity_providers, login, token).await?;
        let issuer = &provider.config().issuer;
        let user = Box::pin(provider.check(token)).await.map_err(|error| match error {
            TokenError::Invalid(reason) => {
                tracing::info!(issuer, reason, "token refused");
                LoginError::Invalid
            }
            TokenError::Unavailable(_) => LoginError::Unavailable,
        })?;
        self.account_of(provider, user, source).await
    }

    /// Returns the account of a user that the provider has confirmed.
    pub(super) async fn account_of(
        &self,
        provider: &IdentityProvider,
        user: TokenUser,
        source: IpAddr,
    ) -> Result<Arc<Account>, LoginError> {
        let TokenUser { name, subject, source_ids } = user;
        let issuer = &provider.config().issuer;
        let account = self.account_for_login(&name, source).await?;
        let is_served =
            |account: &Arc<Account>| !account.shared && provider.config().serves(account.address.domain());
        let account = match account.filter(is_served) {
            Some(account) if !account.may_log_in() => Err(LoginError::Disabled),
            Some(account) if !provider.config().binds_subject => Ok(account),
            Some(account) => {
                let is_first = match (&account.identity, &subject) {
                    (None, _) => true,
                    // A newcomer may have got the login name, so such a binding proves as little as none.
                    (Some(bound), Some(user)) => user.is_login_name(&bound.subject),
                    (Some(_), None) => false,
                };
                if is_first {
                    Box::pin(self.check_first_sign_on(&account, &source_ids, subject.is_some(), source))
                        .await?;
                }
                Box::pin(self.check_identity(account, issuer, subject)).await
            }
            None => {
                tracing::info!(
                    issuer,
                    name = logged_login(&name),
                    "token refused: the provider's domains have no account with this name"
                );
                Err(LoginError::Invalid)
            }
        }?;
        self.confirm_by_login(&account).await;
        Ok(account)
    }

    /// Binds the account to the token's user if this is its first login by token. Refuses every other user:
    /// a provider may give an address to another user, but never an id.
    async fn check_identity(
        &self,
        mut account: Arc<Account>,
        issuer: &str,
        user: Option<Subject>,
    ) -> Result<Arc<Account>, LoginError> {
        let directory = &self.shared.directory;
        if let (None, Some(user)) = (&account.identity, &user) {
            let subject = user.id.clone();
            let identity = ExternalIdentity { issuer: issuer.to_owned(), subject };
            let bind = |account: &mut Account| {
                account.identity = account.identity.take().or_else(|| Some(identity.clone()));
                Ok(())
            };
            let bound = timeout(IDENTITY_PROVIDER_TIMEOUT, directory.update_account(account.id, bind)).await;
            let bound = bound.map_err(|_| LoginError::Unavailable)?.map_err(unavailable)?;
            // All else stays as it was checked, so that a revocation during the login ends its session.
            account = Arc::new(Account { identity: bound.identity.clone(), ..Account::clone(&account) });
            tracing::info!(
                account = %account.address, identity = ?account.identity,
                "account bound to a user of an identity provider"
            );
        }
        match (&account.identity, &user) {
            (None, None) => {}
            (Some(bound), Some(user)) if bound.issuer == issuer && user.matches(&bound.subject) => {
                if user.is_login_name(&bound.subject) {
                    // After a failure the binding stays as it is, and the next login tries again.
                    let rebind = directory.rebind_identity(account.id, bound, &user.id);
                    let _ = timeout(IDENTITY_PROVIDER_TIMEOUT, rebind).await;
                }
            }
            _ => {
                // Meaning: the address now belongs to another user at the provider. If that is intended:
                // `sterna account identity --reset`.
                tracing::info!(
                    account = %account.address, issuer, ?user,
                    "token refused: the account is bound to another user"
                );
                return Err(LoginError::Invalid);
            }
        }
        Ok(account)
    }

    /// Returns the provider that the token names as its issuer. If the token names no issuer, returns the
    /// provider that serves the login's domain and supports introspection.
    ///
    /// Fails if several providers qualify. Asking all of them would disclose the token to providers that did
    /// not issue it and could misuse it.
    async fn provider_of<'a>(
        &self,
        providers: &'a [IdentityProvider],
        login: &str,
        token: &Secret<String>,
    ) -> Result<&'a IdentityProvider, LoginError> {
        let mut providers = providers.iter().filter(|one| one.config().serves_mail_programs());
        if let Some(issuer) = identity_provider::issuer(token) {
            return providers.find(|provider| provider.config().issuer == issuer).ok_or_else(|| {
                tracing::info!(
                    issuer = logged_login(&issuer),
                    "token of an unknown identity provider refused"
                );
                LoginError::Invalid
            });
        }
        let mut candidates: Vec<_> = providers.collect();
        candidates.retain(|provider| provider.config().introspection.is_some());
        if !login.is_empty() && login.len() <= LOGIN_OCTETS {
            let address = self.shared.directory.canonical_login(login).await.map_err(unavailable)?;
            let domain = address.rsplit_once('@').and_then(|(_, domain)| domain.parse().ok());
            candidates
                .retain(|provider| domain.as_ref().is_some_and(|domain| provider.config().serves(domain)));
        }
        match candidates[..] {
            [provider] => Ok(provider),
            _ => {
                let login = logged_login(login);
                let providers = candidates.len();
                tracing::info!(
                    login,
                    providers,
                    "token without an issuer refused: it matches no provider, or more than one"
                );
                Err(LoginError::Invalid)
            }
        }
    }
}

#[cfg(test)]
mod tests;
