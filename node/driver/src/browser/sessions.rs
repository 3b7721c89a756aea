//! Finds and ends sessions by the cookies of a request.

use std::sync::Arc;

use axum::http::{HeaderMap, header};
use sterna_gateway_login::Authenticator;
use sterna_storage_directory::{Account, Directory, Domain, WebSession};
use sterna_storage_types::{Live, Result, boxed};

use super::secret::{SessionScope, SessionSecret};
use super::validity::{is_old, is_temporary, is_valid, opens_mail};

/// The sessions of all browsers. Cheap to clone.
#[derive(Clone)]
pub struct BrowserSessions {
    /// Stores the sessions.
    pub directory: Directory,
    /// Checks that LDAP or SQL still has their users.
    pub authenticator: Authenticator,
    /// Whether accounts may log in with a password.
    pub allows_passwords: Live<bool>,
}

/// A valid session.
pub struct OpenSession {
    /// Its record.
    pub session: WebSession,
    /// The account that has logged in.
    pub account: Arc<Account>,
    /// The domain of that account.
    pub domain: Arc<Domain>,
}

impl OpenSession {
    /// Returns whether its login is good enough for mail.
    pub fn opens_mail(&self) -> bool {
        opens_mail(&self.session, &self.account, &self.domain)
    }
}

#[boxed]
impl BrowserSessions {
    /// Returns the session of a secret, if it is valid. The caller must check the login networks.
    pub async fn find(&self, secret: &SessionSecret) -> Result<Option<OpenSession>> {
        let Some(session) = self.directory.web_session(secret.account, secret.id()).await? else {
            return Ok(None);
        };
        if !*self.allows_passwords.load() && session.single_sign_on.is_none() {
            return Ok(None);
        }
        let found = self.directory.account_with_domain(secret.account).await?.found;
        let Some((account, domain)) = found.filter(|(account, domain)| is_valid(&session, account, domain))
        else {
            return Ok(None);
        };
        // Only the webmail's secret lasts longer.
        if is_old(&session) && secret.scope != SessionScope::Mail {
            return Ok(None);
        }
        // The user of any other login need not be in LDAP or SQL.
        let is_by_own_password = session.single_sign_on.is_none() && !is_temporary(&session);
        if is_by_own_password && !self.authenticator.admit_stored_session(&account).await {
            return Ok(None);
        }
        Ok(Some(OpenSession { session, account, domain }))
    }

    /// Ends the sessions of both cookies. Returns the header fields that remove the cookies.
    pub async fn log_out(&self, headers: &HeaderMap, is_secure: bool) -> Result<HeaderMap> {
        let mut fields = HeaderMap::new();
        let secrets = [SessionSecret::of_console(headers), SessionSecret::of_mail(headers, is_secure)];
        for secret in secrets.into_iter().flatten() {
            self.directory.delete_web_session(secret.account, secret.id()).await?;
            fields.append(header::SET_COOKIE, secret.removed_cookie(is_secure));
        }
        Ok(fields)
    }
}
