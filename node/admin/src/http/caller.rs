//! The caller of a request, and what that caller may see and change.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use sterna_gateway_net::budget::Payer;
use sterna_node_driver::browser::{SessionScope, SessionSecret};
use sterna_node_operations::audit_log::TOKEN_ACTOR;
use sterna_node_operations::log_views::scope::CallerScope;
use sterna_node_provision::administration::{ActingAccount, Actor};
use sterna_storage_directory::{Account, AdminRole, Directory, LimitedGrant, LimitedRole, WebSession};
use sterna_storage_types::{DomainId, DomainName, Timestamp};

use super::error::{ApiError, ApiResult};
use super::state::ApiState;

/// The sender of a request.
#[derive(Debug, Clone)]
pub(in crate::http) enum Caller {
    /// A program with the admin token, which allows everything.
    Token,
    /// An account that has logged in.
    Account(Arc<SignedIn>),
}

/// An account that has logged in.
#[derive(Debug, Clone)]
pub(in crate::http) struct SignedIn {
    pub(in crate::http) account: Arc<Account>,
    pub(in crate::http) role: AdminRole,
    /// Its limited roles; none in a login with an administrator's role. See [`Caller::on_route`].
    pub(in crate::http) limited: LimitedGrant,
    /// Whether the account must set up a second factor before it can do anything else. It has no role until then.
    pub(in crate::http) needs_second_factor: bool,
    pub(in crate::http) proof: Proof,
    /// The address from which the request comes. It is set once the login networks have been checked.
    pub(in crate::http) source: Option<IpAddr>,
    /// Whether the request has the field `Origin`, which browsers send with each change. It is set with `source`.
    pub(in crate::http) is_from_browser: bool,
    /// Whether the request has come by a path that the webmail's page can reach, so that a script may have sent it.
    pub(in crate::http) is_from_webmail: bool,
}

/// How an account has identified itself.
#[derive(Debug, Clone)]
pub(in crate::http) enum Proof {
    /// The account has logged in, usually with its password, and has a session.
    Password {
        session: Box<WebSession>,
        /// The secret in the request's cookie.
        secret: SessionSecret,
    },
    /// The account has sent one of its API tokens. A token has only administrative rights, and none of the
    /// personal rights of the account's owner.
    Token {
        id: [u8; 16],
        is_read_only: bool,
        expires: Timestamp,
        /// Id of the identity provider whose session has created the token.
        provider: Option<String>,
    },
}

impl Proof {
    /// Returns whether the request has come with the webmail's cookie.
    pub(in crate::http) fn is_mail_session(&self) -> bool {
        matches!(self, Self::Password { secret, .. } if secret.scope == SessionScope::Mail)
    }
}

impl Caller {
    /// Returns the caller of a route that is open to these limited roles. On that route alone, their holder is an
    /// administrator of its domains.
    pub(in crate::http) fn on_route(self, roles: &[LimitedRole], mail_access: bool) -> Self {
        match self {
            Self::Account(holder) if roles.iter().any(|role| holder.limited.roles.contains(role)) => {
                let role = holder.limited.scope(mail_access);
                Self::Account(Arc::new(SignedIn { role, ..Arc::unwrap_or_clone(holder) }))
            }
            other => other,
        }
    }

    /// Returns whether the caller acts by a limited role on this route.
    pub(in crate::http) fn is_limited(&self) -> bool {
        self.signed_in().is_some_and(|signed_in| signed_in.limited.is_any() && signed_in.role.is_any())
    }

    /// Returns the caller as the rules for administrators know it.
    pub(in crate::http) fn actor(&self) -> Actor<'_> {
        let Some(signed_in) = self.signed_in() else { return Actor::AdminToken };
        Actor::Account(ActingAccount {
            account: &signed_in.account,
            role: &signed_in.role,
            session: self.session(),
            source: signed_in.source,
            is_from_browser: signed_in.is_from_browser,
        })
    }

    /// Returns whether the caller may administer everything.
    pub(in crate::http) fn is_server_admin(&self) -> bool {
        self.actor().is_server_admin()
    }

    /// Returns whether the caller may administer anything besides its own account.
    pub(in crate::http) fn is_admin(&self) -> bool {
        match self {
            Self::Token => true,
            Self::Account(signed_in) => signed_in.role.is_any(),
        }
    }

    /// Returns whether the caller may administer the domain.
    pub(in crate::http) fn administers(&self, domain: DomainId) -> bool {
        self.actor().administers(domain)
    }

    /// Returns whether the caller may make changes that give it access to the mail of other accounts.
    pub(in crate::http) fn has_mail_access(&self) -> bool {
        self.actor().has_mail_access()
    }

    /// Returns the party that the caller's requests are charged to.
    pub(in crate::http) fn payer(&self) -> Payer {
        self.account().map_or(Payer::Node, |account| Payer::Account(account.id))
    }

    /// Returns the domains that the caller administers, or `None` if it administers the whole server.
    pub(in crate::http) fn domains(&self) -> Option<&BTreeSet<DomainId>> {
        self.actor().domains()
    }

    /// Returns the caller's scope in the logs, or `None` if the caller may see everything.
    pub(in crate::http) fn scope<'a>(&'a self, directory: &'a Directory) -> Option<CallerScope<'a>> {
        self.domains().map(|domains| CallerScope::new(directory, domains, self.account()))
    }

    /// Returns whether the caller has every right of `role`.
    pub(in crate::http) fn covers(&self, role: &AdminRole) -> bool {
        self.actor().covers(role)
    }

    /// Returns the caller's account, or `None` if the caller uses the admin token.
    pub(in crate::http) fn account(&self) -> Option<&Account> {
        Some(&self.signed_in()?.account)
    }

    /// Returns what the audit log calls the caller.
    pub(in crate::http) fn name(&self) -> String {
        self.account().map_or_else(|| TOKEN_ACTOR.to_owned(), |account| account.address.to_string())
    }

    /// Returns the caller's login, or `None` if the caller uses the admin token.
    pub(in crate::http) fn signed_in(&self) -> Option<&Arc<SignedIn>> {
        match self {
            Self::Token => None,
            Self::Account(signed_in) => Some(signed_in),
        }
    }

    /// Returns the session, if the request comes from a browser.
    pub(in crate::http) fn session(&self) -> Option<&WebSession> {
        match &self.signed_in()?.proof {
            Proof::Password { session, .. } => Some(&**session),
            Proof::Token { .. } => None,
        }
    }

    /// Returns the id and the expiry of the API token, if the request has one.
    pub(in crate::http) fn api_token(&self) -> Option<([u8; 16], Timestamp)> {
        match self.signed_in()?.proof {
            Proof::Password { .. } => None,
            Proof::Token { id, expires, .. } => Some((id, expires)),
        }
    }

    /// Returns when something expires that the caller creates now. It does not outlast the caller's API token.
    pub(in crate::http) fn expiry(&self, lifetime: Duration) -> Timestamp {
        let wanted = Timestamp::now().plus(lifetime);
        self.api_token().map_or(wanted, |(_, expires)| expires.min(wanted))
    }

    /// Fails unless the caller may administer the domain `name`.
    pub(in crate::http) async fn check_domain(&self, state: &ApiState, name: &DomainName) -> ApiResult<()> {
        Ok(state.administration.check_domain(self.actor(), name).await?)
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Caller {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        parts.extensions.get::<Self>().cloned().ok_or_else(ApiError::unauthorized)
    }
}
