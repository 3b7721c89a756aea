//! Handlers that create links with which users set their password, and the text form of such links.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sterna_node_api::{
    AccountLinkView, DomainLoginsView, PASSWORD_LINKS_BATCH, Page, PasswordLinkView, PasswordLinksRequest,
};
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_directory::Account;
use sterna_storage_types::{AccountId, Address, DomainName, Error};

use crate::http::api::account::load_or_404;
use crate::http::author::Author;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::reply::Created;
use crate::http::state::{ApiState, Context};

/// Path prefix of the links. It is followed by `<account id>.<secret>`.
pub(in crate::http) const PATH: &str = "/password";
/// How long a password link is valid: it can be sent in the week before an employee's first day.
///
/// Past the limit: a password link gets `404`.
const LINK_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Creates a link. Its holder can set the password, so the caller needs the same rights as for that.
pub(in crate::http) async fn create(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Created<PasswordLinkView>> {
    let account = load_or_404(&state, &address.0).await?;
    state.administration.check_password_reset(caller.actor(), &account).await?;
    if state.authenticator.has_external_password(&account) {
        return Err(ApiError::invalid("LDAP or SQL checks the password of this account: set it there"));
    }
    let link = new_link(&state, &caller, &account).await?;
    // If a notice fails, nobody sees the link.
    if let Some(holder) = caller.signed_in().filter(|_| caller.is_limited()) {
        let readers = notified_accounts(&state, &account).await?;
        let recovery =
            state.recovery.as_ref().ok_or_else(|| ApiError::internal("this node sends no notices"))?;
        recovery.tell_of_shown_link(&readers, &account, &holder.account).await?;
    }
    Ok(Created(Json(link)))
}

/// Returns an account, and the administrators of its domain and of the server.
pub(super) async fn notified_accounts(
    state: &ApiState,
    account: &Arc<Account>,
) -> ApiResult<Vec<Arc<Account>>> {
    let mut found = vec![account.clone()];
    let mut roles = state.directory.all_admin_roles();
    while let Some((id, role)) = roles.next_role().await? {
        if role.administers(Some(account.domain))
            && let Some(administrator) = state.directory.account(id).await?
            && state.administration.is_active(&administrator).await?
        {
            found.push(administrator);
        }
    }
    Ok(found)
}

/// Creates links for those of the accounts that have no way to log in.
pub(in crate::http) async fn create_many(
    state: Context,
    author: Author,
    given: ApiJson<PasswordLinksRequest>,
) -> ApiResult<Json<Page<AccountLinkView>>> {
    let request = given.0;
    let count = request.addresses.len();
    let most = PASSWORD_LINKS_BATCH;
    if count > most {
        return Err(Error::TooLarge(format!("{count} accounts at once, at most {most}").into()).into());
    }
    for address in &request.addresses {
        author.caller.check_domain(&state, address.domain()).await?;
    }
    if !request.dry_run {
        author.caller.check_confirmed()?;
    }
    let mut items = Vec::new();
    let result = add_links(&state, &author.caller, &request, &mut items).await;
    let linked = items.iter().filter(|item| item.link.is_some());
    let change = RecordedChange {
        action: "POST /password-links".to_owned(),
        summary: "Creates a link that sets the password".to_owned(),
        objects: linked.map(|item| item.address.to_string()).collect(),
        mail_access: true,
        ..RecordedChange::default()
    };
    author.record(&state, change).await;
    result.map(|()| Json(Page { items, next: None }))
}

async fn add_links(
    state: &ApiState,
    caller: &Caller,
    request: &PasswordLinksRequest,
    items: &mut Vec<AccountLinkView>,
) -> ApiResult<()> {
    for address in &request.addresses {
        let Some(account) = state.directory.account_by_address(address).await? else { continue };
        let has_login = account.password_hash.is_some()
            || state.authenticator.has_external_password(&account)
            || state.authenticator.has_identity_provider(&account);
        if has_login || !account.may_log_in() || items.iter().any(|item| item.address == account.address) {
            continue;
        }
        // A link for an administrator needs the further checks of `create`.
        let is_guarded =
            caller.signed_in().is_some() && state.directory.covering_role(account.id).await?.is_any();
        if is_guarded || (!request.replace && state.directory.has_password_link(account.id).await?) {
            continue;
        }
        let link = if request.dry_run { None } else { Some(new_link(state, caller, &account).await?) };
        items.push(AccountLinkView { address: account.address.clone(), link });
    }
    Ok(())
}

/// Returns whether a new account without a password could get a link.
pub(in crate::http) async fn domain_logins(
    state: Context,
    name: ApiPath<DomainName>,
) -> ApiResult<Json<DomainLoginsView>> {
    let domain = state.administration.domain(&name.0).await?;
    Ok(Json(DomainLoginsView {
        external_passwords: state.authenticator.has_external_passwords(&domain.name),
    }))
}

async fn new_link(state: &ApiState, caller: &Caller, account: &Account) -> ApiResult<PasswordLinkView> {
    let creator = caller.signed_in().map(|signed_in| &*signed_in.account);
    let token = caller.api_token().map(|(id, _)| id);
    let secret = state.directory.create_password_link(account, creator, token, LINK_LIFETIME).await?;
    tracing::info!(account = %account.address, "password link created");
    let path = path_of(account.id, secret.expose());
    let url = public_url(state, &path);
    Ok(PasswordLinkView { url, path, expires: caller.expiry(LINK_LIFETIME) })
}

/// Returns the path of a link.
pub(super) fn path_of(account: AccountId, secret: &[u8; 32]) -> String {
    format!("{PATH}/{}.{}", account.0, URL_SAFE_NO_PAD.encode(secret))
}

/// Returns the URL of a path on the public HTTPS port, if there is one. The host is the configured one, because a
/// request can name any.
pub(in crate::http) fn public_url(state: &ApiState, path: &str) -> Option<String> {
    state.public.has_client_setup.then(|| state.public.client_setup.servers.url(path))
}

/// Returns the account and the secret in the last segment of a link.
pub(in crate::http) fn parse(token: &str) -> Option<(AccountId, [u8; 32])> {
    let (account, secret) = token.split_once('.')?;
    Some((AccountId(account.parse().ok()?), URL_SAFE_NO_PAD.decode(secret).ok()?.try_into().ok()?))
}
