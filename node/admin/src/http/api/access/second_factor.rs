//! Handlers for the second factor of an account.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use axum::Json;
use axum::extract::Extension;
use sterna_gateway_login::totp;
use sterna_gateway_net::http_client::Client;
use sterna_node_api::{
    CodeQuery, CodeView, Empty, NewSecondFactorReply, NewSecondFactorView, RecoveryCodesReply,
    SecondFactorView, WithPropagation,
};
use sterna_storage_directory::{Account, CodeMatch, CodeResult};
use sterna_storage_types::{Address, Error, Timestamp};

use super::password_link::notified_accounts;
use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::confirmation::Confirmation;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery, OptionalJson};
use crate::http::reply::Created;
use crate::http::state::{ApiState, Context};
use crate::http::{qr_code, second_factor};

pub(crate) async fn show(state: Context, address: ApiPath<Address>) -> ApiResult<Json<SecondFactorView>> {
    let account = load_or_404(&state, &address).await?;
    let factor = state.directory.second_factor(account.id).await?.filter(|factor| factor.is_confirmed);
    let required = is_required(&state, &account).await?;
    Ok(Json(SecondFactorView {
        active: factor.is_some(),
        required,
        needs_app_passwords: required || account.second_factor,
        created: factor.as_ref().map(|factor| factor.created),
        recovery_codes: factor.map_or(0, |factor| factor.recovery_codes.len()),
    }))
}

/// Returns whether the account's domain requires a second factor.
async fn is_required(state: &ApiState, account: &Account) -> ApiResult<bool> {
    let domain = state.directory.domain_by_id(account.domain).await?;
    Ok(domain.is_some_and(|domain| domain.needs_second_factor))
}

/// Creates a secret for an authenticator app. The secret has no effect until the user confirms it with a
/// code.
pub(crate) async fn create(
    state: Context,
    caller: Caller,
    Extension(client): Extension<Client>,
    address: ApiPath<Address>,
    given: OptionalJson<NewSecondFactorView>,
) -> ApiResult<Created<NewSecondFactorReply>> {
    let account = load_or_404(&state, &address).await?;
    // An account with a second factor gets no new secret, so there is nothing to confirm.
    if state.directory.has_second_factor(&account).await? {
        return Err(Error::Exists("a second factor of this account".into()).into());
    }
    let confirmation =
        Confirmation { password: given.0.password, code: None, source: client.peer.ip(), is_setup: true };
    confirmation.check(&state, &caller, &account).await?;
    let secret = totp::new_secret();
    caller.directory(&state).start_second_factor(account.id, &secret).await?;
    let uri = totp::uri(&secret, &account.address.to_string());
    let image = qr_code::image(&uri).ok_or_else(|| ApiError::internal("address too long for a QR code"))?;
    Ok(Created(Json(NewSecondFactorReply { secret: totp::secret_text(&secret), uri, image })))
}

/// Turns the second factor on, if the request contains a correct code from the app. If only a role has made the
/// user set it up, it changes nothing for mail programs.
pub(crate) async fn confirm(
    state: Context,
    caller: Caller,
    Extension(client): Extension<Client>,
    address: ApiPath<Address>,
    given: ApiJson<CodeView>,
) -> ApiResult<Json<RecoveryCodesReply>> {
    let account = load_or_404(&state, &address).await?;
    let factor = state.directory.second_factor(account.id).await?.filter(|factor| !factor.is_confirmed);
    let factor = factor.ok_or_else(|| ApiError::not_found("unconfirmed second factor"))?;
    let Some(CodeMatch::Step(step)) = totp::find(&factor, &given.0.code, Timestamp::now()) else {
        return Err(ApiError::invalid("the code is wrong: check the phone's clock").in_field("code"));
    };
    let is_for_role = caller.signed_in().is_some_and(|signed_in| signed_in.needs_second_factor)
        && !given.0.needs_app_passwords
        && !is_required(&state, &account).await?;
    // If a notice fails, nobody gets the role unnoticed.
    if state.directory.admin_role_parts(account.id).await?.is_any() {
        tell_administrators(&state, &account, client.peer.ip()).await?;
    }
    let (recovery_codes, hashes) = totp::recovery_codes();
    caller.directory(&state).confirm_second_factor(account.id, step, &hashes, is_for_role).await?;
    tracing::info!(account = %account.address, "second factor turned on");
    Ok(Json(RecoveryCodesReply { recovery_codes }))
}

/// Notifies the holder of a role and its administrators, because a thief of the password can set up the factor too.
async fn tell_administrators(state: &ApiState, holder: &Arc<Account>, peer: IpAddr) -> ApiResult<()> {
    let Some(recovery) = &state.recovery else { return Ok(()) };
    let mut readers = notified_accounts(state, holder).await?;
    let mut seen = BTreeSet::new();
    readers.retain(|reader| seen.insert(reader.id));
    Ok(recovery.tell_of_second_factor(&readers, holder, peer).await?)
}

/// Removes the second factor. Users must give a code to remove their own factor, so that another person
/// cannot remove it at an unattended browser. An administrator needs no code for another account, and can
/// therefore help a user with a lost phone.
pub(crate) async fn remove(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    query: ApiQuery<CodeQuery>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let account = load_or_404(&state, &address).await?;
    state.administration.check_login_change(caller.actor(), &account).await?;
    let has_factor = state.directory.has_second_factor(&account).await?;
    if has_factor && !caller.actor().is_account(&account) {
        caller.check_confirmed()?;
    } else if has_factor {
        let code = query.0.code.unwrap_or_default();
        if second_factor::check(&state, &account, &code).await? != CodeResult::Accepted {
            return Err(ApiError::forbidden("the code is wrong, or was used before").in_field("code"));
        }
    }
    state.directory.remove_second_factor(account.id, caller.session().map(|session| session.id)).await?;
    tracing::info!(account = %account.address, "second factor removed");
    Ok(state.changed(Empty {}).await)
}
