//! Handlers for accounts.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use sterna_gateway_delivery::inbound::outgoing_filter;
use sterna_gateway_login::StoredPassword;
use sterna_gateway_login::password::is_usable_hash;
use sterna_node_api::{
    AccountChange, AccountDetails, AccountRename, AccountView, Empty, NewAccountView, Page, PageQuery,
    WithPropagation, WithReferences, into_addresses,
};
use sterna_storage_directory::{
    Account, Linked, NewAccount, ScramKeys, TemporaryPassword, check_display_name, check_targets, held_error,
};
use sterna_storage_mail::mailstore::Usage;
use sterna_storage_types::{AccountId, Address, DomainName, Error, Result, Secret, Timestamp};

use super::references;
use crate::http::audit::changed_fields;
use crate::http::caller::Caller;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::{Created, Naming};
use crate::http::state::{ApiState, Context};

/// Default page size of listings.
pub(super) const ADMIN_PAGE_ITEMS: usize = 100;
/// How long a temporary password is valid.
const TEMPORARY_PASSWORD_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

pub(in crate::http) async fn list(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<AccountView>>> {
    let limit = query.0.limit.unwrap_or(ADMIN_PAGE_ITEMS);
    let page = state.directory.accounts(&name.0, query.0.after.as_deref(), limit).await?;
    Ok(Json(Page { items: page.items.iter().map(Into::into).collect(), next: page.next }))
}

pub(in crate::http) async fn create(
    state: Context,
    caller: Caller,
    given: ApiJson<NewAccountView>,
) -> ApiResult<Naming<Created<WithPropagation<WithReferences<AccountView>>>>> {
    let NewAccountView { address, name, password, password_hash, quota_octets, shared } = given.0;
    let address = address.into_inner();
    caller.check_domain(&state, address.domain()).await.in_field("address")?;
    check_display_name(&name).in_field("name")?;
    let (password_hash, scram) = match (password, password_hash) {
        (Some(_), Some(_)) => {
            return Err(ApiError::invalid("give either password or password_hash, not both")
                .in_field("password_hash"));
        }
        (Some(password), None) => {
            let stored = store(&state, &address, Secret::new(password)).await.in_field("password")?;
            (Some(stored.hash), stored.scram.into_iter().collect())
        }
        (None, hash) => (check_password_hash(hash)?, Vec::new()),
    };
    let new = NewAccount { name, password_hash, quota_octets, shared, scram, ..NewAccount::at(address) };
    let mailboxes = |id, domain| state.mail.init_account(id, domain);
    let field = if shared && new.password_hash.is_some() { "shared" } else { "address" };
    let account = state.directory.create_account(new, mailboxes).await.in_field(field)?;
    tracing::info!(account = %account.address, "account created");
    if caller.session().is_some() {
        Box::pin(state.mail.account_index().add_now(account.id)).await;
    }
    let found = state.directory.references_to(account.domain, &account.address).await;
    let created = references::with(AccountView::from(&account), &caller, found);
    Ok(Naming::one(&account.address, Created(state.changed(created).await)))
}

/// Checks a password hash that was computed elsewhere.
pub(in crate::http) fn check_password_hash(hash: Option<String>) -> ApiResult<Option<Secret<String>>> {
    match hash {
        Some(hash) if !is_usable_hash(&hash) => Err(ApiError::invalid(
            "password_hash: unknown scheme, or cost parameters too high; accepted schemes are argon2, \
             bcrypt, yescrypt, SHA-crypt, SSHA and PBKDF2",
        )
        .in_field("password_hash")),
        hash => Ok(hash.map(Secret::new)),
    }
}

/// Checks that a new password is long enough, and returns the form in which it is stored.
pub(in crate::http) async fn store(
    state: &ApiState,
    address: &Address,
    password: Secret<String>,
) -> ApiResult<StoredPassword> {
    let least = state.password_characters;
    if password.expose().chars().count() < least {
        return Err(ApiError::invalid(format!(
            "the password is too short: it needs at least {least} characters"
        )));
    }
    Ok(state.authenticator.store(address, password.expose()).await?)
}

pub(in crate::http) async fn show(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Tagged<Json<AccountDetails>>> {
    let account = load_or_404(&state, &address.0).await?;
    let Usage { octets: used_octets, messages } = state.mail.usage(account.id).await?;
    let source = state.directory.link_of(Linked::Account(account.id)).await?.map(|link| link.source);
    Ok(Tagged::new(
        &*account,
        Json(AccountDetails { account: AccountView::from(&account), used_octets, messages, source }),
    ))
}

pub(in crate::http) async fn load_or_404(state: &ApiState, address: &Address) -> ApiResult<Arc<Account>> {
    let account = state.directory.account_by_address(address).await?;
    account.ok_or_else(|| ApiError::not_found(format!("account {address}")))
}

pub(in crate::http) async fn update(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
    change: ApiJson<AccountChange>,
) -> ApiResult<Tagged<Json<WithPropagation<AccountView>>>> {
    let account = load_or_404(&state, &address.0).await?;
    let change = change.0;
    let fields = changed_fields(&change);
    check_change(&state, &caller, &account, &change).await?;
    let forward = change.forward.map(into_addresses);
    check_targets(&account.address, forward.as_deref().unwrap_or_default()).in_field("forward")?;
    caller.check_targets(&state, forward.iter().flatten(), &account.forward).await.in_field("forward")?;
    let networks = change.login_networks.as_deref();
    let networks = super::login_networks::of_account(&state, &caller, &account, networks).await?;
    let mut scram = Vec::new();
    let password_hash =
        store_change(&state, &account, change.password, &mut scram).await.in_field("password")?;
    let temporary_hash = store_change(&state, &account, change.temporary_password, &mut scram)
        .await
        .in_field("temporary_password")?;
    let expires = Timestamp::now().plus(TEMPORARY_PASSWORD_LIFETIME);
    let temporary_password = temporary_hash.map(|hash| hash.map(|hash| TemporaryPassword { hash, expires }));
    let apply = |account: &mut Account| -> Result<()> {
        if let Some(name) = &change.name {
            account.name.clone_from(name);
        }
        if let Some(forward) = &forward {
            account.forward.clone_from(forward);
        }
        if let Some(hash) = &password_hash {
            account.password_hash.clone_from(hash);
        }
        if let Some(password) = &temporary_password {
            account.temporary_password.clone_from(password);
        }
        if let Some(networks) = &networks {
            account.login_networks.clone_from(networks);
        }
        account.scram.extend(scram.iter().cloned());
        if change.shared == Some(true) && !account.shared && password_hash.is_none() {
            account.password_hash = None;
        }
        account.shared = change.shared.unwrap_or(account.shared);
        account.enabled = change.enabled.unwrap_or(account.enabled);
        account.keep_copy = change.keep_copy.unwrap_or(account.keep_copy);
        account.quota_octets = change.quota_octets.unwrap_or(account.quota_octets);
        account.recipients_per_day = change.recipients_per_day.unwrap_or(account.recipients_per_day);
        Ok(())
    };
    let account = state.directory.only_if(if_match.0).update_account(account.id, apply).await?;
    tracing::info!(account = %account.address, fields, "account changed");
    let is_own = caller.signed_in().is_some_and(|own| own.account.id == account.id);
    if (password_hash.is_some() || temporary_password.is_some())
        && !is_own
        && let Err(error) = outgoing_filter::lift_block(&state.queue, account.id).await
    {
        tracing::warn!(account = %account.address, %error, "cannot reset the account's spam counter");
    }
    if matches!(temporary_password, Some(Some(_))) {
        tracing::info!(account = %account.address, "temporary password created");
    }
    Ok(Tagged::new(&*account, state.changed(AccountView::from(&account)).await))
}

/// Checks the name in a change, and the caller's right to change limits and logins.
async fn check_change(
    state: &ApiState,
    caller: &Caller,
    account: &Account,
    change: &AccountChange,
) -> ApiResult<()> {
    if !caller.is_server_admin() && change.recipients_per_day.is_some() {
        let text = "only server administrators may change recipients_per_day";
        return Err(ApiError::forbidden(text).in_field("recipients_per_day"));
    }
    if change.password.is_some() || matches!(change.temporary_password, Some(Some(_))) {
        let field = if change.password.is_some() { "password" } else { "temporary_password" };
        caller.check_password_reset(state, account).await.in_field(field)?;
    }
    // A shared mailbox loses its password. Made personal again, it would take the one in LDAP or SQL.
    if change.shared.is_some_and(|shared| shared != account.shared) {
        caller.check_login_change(state, account).await.in_field("shared")?;
    }
    change.name.as_deref().map(check_display_name).transpose().in_field("name")?;
    Ok(())
}

/// Replaces a new password by its hash, and adds its keys to `scram`. `Some(None)` removes the password.
async fn store_change(
    state: &ApiState,
    account: &Account,
    change: Option<Option<String>>,
    scram: &mut Vec<ScramKeys>,
) -> ApiResult<Option<Option<Secret<String>>>> {
    let Some(new) = change else { return Ok(None) };
    let Some(password) = new else { return Ok(Some(None)) };
    let stored = store(state, &account.address, Secret::new(password)).await?;
    scram.extend(stored.scram);
    Ok(Some(Some(stored.hash)))
}

pub(in crate::http) async fn rename(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
    given: ApiJson<AccountRename>,
) -> ApiResult<Naming<Tagged<Json<WithPropagation<WithReferences<AccountView>>>>>> {
    let new = given.0.address.into_inner();
    caller.check_domain(&state, new.domain()).await.in_field("address")?;
    if let Some(account) = state.directory.account_by_address(&address.0).await? {
        // In LDAP or SQL, the address decides whose password applies.
        caller.check_login_change(&state, &account).await?;
        if new.domain() != account.address.domain() {
            check_domain_quota(&state, account.id, new.domain()).await?;
        }
    }
    let directory = state.directory.only_if(if_match.0);
    let account = directory.rename_account(&address.0, &new).await.in_field("address")?;
    tracing::info!(account = %account.address, old = %address.0, "account renamed");
    let found = match state.directory.domain(address.0.domain()).await? {
        Some(left) if left.id != account.domain => {
            settle(&state, &account).await;
            state.directory.references_to(left.id, &address.0).await
        }
        _ => Ok(Vec::new()),
    };
    let renamed = references::with(AccountView::from(&account), &caller, found);
    Ok(Naming::one(&account.address, Tagged::new(&*account, state.changed(renamed).await)))
}

/// Fails if the mail of an account that is about to join a domain exceeds the rest of that domain's quota.
pub(super) async fn check_domain_quota(
    state: &ApiState,
    account: AccountId,
    name: &DomainName,
) -> Result<()> {
    let Some(domain) = state.directory.domain(name).await? else { return Ok(()) };
    let Some(quota) = domain.quota_octets else { return Ok(()) };
    let free = quota.saturating_sub(state.mail.domain_usage(domain.id).await?);
    match state.mail.usage(account).await?.octets > free {
        true => Err(Error::OverQuota(format!("domain {name}").into())),
        false => Ok(()),
    }
}

/// Applies a change of the directory to the account's mail. After an error, the cleanup does so.
pub(super) async fn settle(state: &ApiState, account: &Account) {
    if let Err(error) = Box::pin(state.mail.settle_account(&state.directory, account.id)).await {
        tracing::warn!(account = %account.address, %error, "cannot update the account's mail, will retry");
    }
}

pub(in crate::http) async fn delete(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
) -> ApiResult<Json<WithPropagation<WithReferences<Empty>>>> {
    let account = load_or_404(&state, &address.0).await?;
    check_not_held(&state, &account).await?;
    state.directory.only_if(if_match.0).close_account(account.id).await?;
    tracing::info!(account = %account.address, "account deleted");
    let found = state.directory.end_references(&account).await;
    settle(&state, &account).await;
    Ok(state.changed(references::with(Empty {}, &caller, found)).await)
}

/// Fails if the account is under a legal hold. The directory also marks held accounts and refuses to delete
/// them. This function is still needed, because older releases set holds without marking the account.
pub(super) async fn check_not_held(state: &ApiState, account: &Account) -> ApiResult<()> {
    match state.mail.hold(account.id).await? {
        Some(_) => Err(held_error(&account.address).into()),
        None => Ok(()),
    }
}
