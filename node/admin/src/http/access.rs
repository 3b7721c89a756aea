//! What each route requires of its callers.

use std::sync::Arc;

use axum::extract::{RawPathParams, Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use sterna_storage_directory::{Account, LimitedRole, Requester};
use sterna_storage_types::{Address, DomainName};

use super::caller::{Caller, Proof};
use super::error::{ApiError, ApiResult};
use super::state::ApiState;

/// Which callers a route serves. The admin token may do everything.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::http) enum Access {
    /// Administrators of the server.
    Server,
    /// Administrators of the server, and the limited roles of the route. The handler keeps these to their domains.
    Limited,
    /// Administrators of the server or of any domain. The handler checks which objects they may see and
    /// change.
    Admins,
    /// Administrators of the server, and administrators of the domain `{name}` in the path.
    Domain,
    /// Administrators of the server, and administrators of the domain of `{address}` in the path.
    /// No administrator can change an account that has rights beyond the administrator's own.
    Address,
    /// The administrators that [`Self::Address`] allows, and the account `{address}` itself.
    Account,
    /// Administrators of the server, the owners of the group `{address}` in the path, and administrators of
    /// that group's domain.
    Group,
    /// Only the account itself and the admin token, for example because the route shows the account's mail.
    Own,
    /// As [`Self::Own`]. If the account is a shared mailbox or is suspended, also the administrators that
    /// [`Self::Address`] allows to change it, provided that they have the right `mail_access`.
    Unattended,
    /// All callers, even without a login.
    Anyone,
    /// Every account. The handler checks which objects the account may see.
    Everyone,
    /// As [`Self::Everyone`], even with a token that may only read.
    EveryToken,
}

/// What the row of a route says about its callers.
#[derive(Clone, Copy)]
pub(super) struct Callers {
    pub(super) access: Access,
    pub(super) limited: &'static [LimitedRole],
    /// Whether these roles have `mail_access` here: only if the route is of no use without it.
    pub(super) mail_access: bool,
}

/// Marks a request of an account that has logged in, for itself or for a group that it owns.
#[derive(Debug, Clone, Copy)]
pub(super) struct OwnObject;

impl Access {
    /// Fails unless the route serves the caller.
    async fn check(
        self,
        state: &ApiState,
        caller: &Caller,
        path: &RawPathParams,
        is_read: bool,
    ) -> ApiResult<Option<OwnObject>> {
        let Some(signed_in) = caller.signed_in() else { return Ok(None) };
        let may_only_read = matches!(signed_in.proof, Proof::Token { is_read_only: true, .. });
        if may_only_read && !is_read && self != Self::EveryToken {
            return Err(ApiError::forbidden("this token may only read"));
        }
        let is_person = caller.session().is_some();
        let mut own = None;
        let is_allowed = match self {
            Self::Anyone | Self::Everyone | Self::EveryToken => true,
            // What a limited role may do to an account, it may do in its domains.
            Self::Server if caller.is_limited() && path.iter().any(|(name, _)| name == "address") => {
                let address = parameter::<Address>(path, "address")?;
                return caller.check_domain(state, address.domain()).await.map(|()| None);
            }
            Self::Server => caller.is_server_admin(),
            Self::Limited => caller.is_server_admin() || caller.is_limited(),
            Self::Admins => caller.is_admin(),
            Self::Domain => {
                let name = parameter::<DomainName>(path, "name")?;
                return caller.check_domain(state, &name).await.map(|()| None);
            }
            Self::Group => {
                let address = parameter::<Address>(path, "address")?;
                let is_owner = state.administration.check_group(caller.actor(), &address).await?;
                return Ok(is_owner.then_some(OwnObject));
            }
            Self::Address | Self::Account | Self::Own | Self::Unattended => {
                let address = parameter::<Address>(path, "address")?;
                let account = state.directory.account_by_address(&address).await?;
                let is_own =
                    is_person && account.as_ref().is_some_and(|account| account.id == signed_in.account.id);
                own = is_own.then_some(OwnObject);
                if is_own && self != Self::Address {
                    return Ok(own);
                }
                if self == Self::Own {
                    return Err(ApiError::forbidden("only the account itself may do this"));
                }
                caller.check_domain(state, address.domain()).await?;
                match account {
                    Some(account) if self == Self::Unattended => {
                        check_unattended(caller, &account)?;
                        state.administration.covers_account(caller.actor(), account.id).await?
                    }
                    // The holder of a limited role must not gain another account's role.
                    Some(account) if !is_read && caller.is_limited() => {
                        !state.directory.covering_role(account.id).await?.is_any()
                    }
                    Some(account) if !is_read => {
                        state.administration.covers_account(caller.actor(), account.id).await?
                    }
                    _ => true,
                }
            }
        };
        match is_allowed {
            true => Ok(own),
            false => Err(ApiError::forbidden("this needs more rights than your account has")),
        }
    }
}

/// Fails unless an administrator may reach the mail of the account.
fn check_unattended(caller: &Caller, account: &Account) -> ApiResult<()> {
    if account.may_log_in() {
        return Err(ApiError::forbidden(
            "only the account itself may do this, unless it is shared or suspended",
        ));
    }
    match caller.has_mail_access() {
        true => Ok(()),
        false => Err(ApiError::forbidden("this may expose other users' mail: your role needs mail_access")),
    }
}

fn parameter<T: std::str::FromStr>(path: &RawPathParams, name: &str) -> ApiResult<T> {
    let text = path.iter().find(|(key, _)| *key == name).map(|(_, text)| text);
    let text = text.ok_or_else(|| ApiError::internal(format!("route without the parameter {name}")))?;
    text.parse().map_err(|_| ApiError::invalid(format!("{name} in the path is not valid")).in_field(name))
}

/// Returns whether the request is for the caller's own session or second factor. An account that still has to
/// set up a second factor may use nothing else.
fn is_setup_request(path: &str, parameters: &RawPathParams, own: &Address) -> bool {
    match path.split('/').collect::<Vec<_>>()[..] {
        ["", "session"] => true,
        ["", "accounts", _, "second-factor"] => parameter::<Address>(parameters, "address")
            .is_ok_and(|address| address.lookup_key() == own.lookup_key()),
        _ => false,
    }
}

/// Rejects callers that the route does not serve.
pub(super) async fn check(
    State((state, callers)): State<(Arc<ApiState>, Callers)>,
    caller: Caller,
    path: RawPathParams,
    mut request: Request,
    next: Next,
) -> Response {
    if let Some(signed_in) = caller.signed_in()
        && signed_in.needs_second_factor
        && !is_setup_request(request.uri().path(), &path, &signed_in.account.address)
    {
        let text = "your domain or your role requires a second factor: set it up in the console, or log in with its code";
        return ApiError::new(StatusCode::FORBIDDEN, "second_factor_needed", text).into_response();
    }
    let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
    let caller = caller.on_route(callers.limited, callers.mail_access);
    match callers.access.check(&state, &caller, &path, is_read).await {
        Ok(own) => {
            request.extensions_mut().insert(caller.clone());
            if let Some(own) = own {
                request.extensions_mut().insert(own);
            }
            let requester = caller.signed_in().map(|signed_in| Requester::of(&signed_in.account));
            match requester {
                Some(requester) => requester.scope(next.run(request)).await,
                None => next.run(request).await,
            }
        }
        Err(refusal) => refusal.into_response(),
    }
}
