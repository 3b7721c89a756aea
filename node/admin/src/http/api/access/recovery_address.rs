//! Handlers for the recovery address of an account. The user confirms it with a code in the session, not with a link, so
//! the owner of a mistyped address cannot confirm it.

use axum::Json;
use axum::extract::Extension;
use sterna_gateway_net::http_client::Client;
use sterna_node_api::{Empty, NewRecoveryAddress, RecoveryAddressView, RecoveryConfirmation};
use sterna_storage_directory::Resolution;
use sterna_storage_types::Address;

use super::password_reset::{is_allowed, is_in_own_domain, recovery};
use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::confirmation::Confirmation;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::Context;

pub(crate) async fn show(state: Context, address: ApiPath<Address>) -> ApiResult<Json<RecoveryAddressView>> {
    let account = load_or_404(&state, &address).await?;
    let allowed = is_allowed(&state, &account).await?;
    let known = state.directory.recovery_address(account.id).await?;
    let confirmed = known.as_ref().is_some_and(|known| known.is_confirmed);
    Ok(Json(RecoveryAddressView { address: known.map(|known| known.address), confirmed, allowed }))
}

/// Stores an address, and sends it a code. The admin token may do that before the account may use the address.
pub(crate) async fn create(
    state: Context,
    caller: Caller,
    Extension(client): Extension<Client>,
    address: ApiPath<Address>,
    given: ApiJson<NewRecoveryAddress>,
) -> ApiResult<Json<Empty>> {
    let account = load_or_404(&state, &address).await?;
    let NewRecoveryAddress { address: to, password, code } = given.0;
    let to = to.into_inner();
    let recovery = recovery(&state)?;
    if caller.signed_in().is_some() && !is_allowed(&state, &account).await? {
        return Err(ApiError::invalid("this account cannot reset its password by mail"));
    }
    if is_in_own_domain(&state, &account, &to).await? {
        return Err(
            ApiError::invalid("choose an address outside the domain of your account").in_field("address")
        );
    }
    // An app password or a share of INBOX would then be enough to set the password.
    if let Resolution::Deliver { accounts, forwards, .. } = state.directory.resolve(&to).await?
        && let staying = state.directory.accounts_on_old_server(&forwards).await?
        && accounts.iter().chain(&staying).any(|receiver| receiver.id == account.id)
    {
        return Err(
            ApiError::invalid("choose an address that does not lead to your account").in_field("address")
        );
    }
    let confirmation = Confirmation { password, code, source: client.peer.ip(), is_setup: false };
    confirmation.check(&state, &caller, &account).await?;
    recovery.count_code(&account, &to).await?;
    let [a, b, c] = rand::random::<[u16; 3]>();
    let code = format!("{a:04x}-{b:04x}-{c:04x}");
    caller.directory(&state).start_recovery_address(&account, &to, &secret_of(&code)).await?;
    recovery.send_code(&account, &to, &code).await?;
    Ok(Json(Empty {}))
}

pub(crate) async fn confirm(
    state: Context,
    address: ApiPath<Address>,
    given: ApiJson<RecoveryConfirmation>,
) -> ApiResult<Json<Empty>> {
    let account = load_or_404(&state, &address).await?;
    let recovery = recovery(&state)?;
    let confirmed = state.directory.confirm_recovery_address(account.id, &secret_of(&given.0.code)).await?;
    let to =
        confirmed.ok_or_else(|| ApiError::invalid("the code is wrong, or has expired").in_field("code"))?;
    tracing::info!(account = %account.address, "recovery address confirmed");
    recovery.tell_of_address(&account, &to).await;
    Ok(Json(Empty {}))
}

pub(crate) async fn remove(state: Context, address: ApiPath<Address>) -> ApiResult<Json<Empty>> {
    let account = load_or_404(&state, &address).await?;
    state.directory.remove_recovery_address(account.id).await?;
    tracing::info!(account = %account.address, "recovery address removed");
    Ok(Json(Empty {}))
}

/// Returns the secret that a code stands for. Ignores case, hyphens and spaces.
fn secret_of(code: &str) -> [u8; 32] {
    let digits: String = code.chars().filter(char::is_ascii_alphanumeric).collect();
    *blake3::hash(digits.to_ascii_lowercase().as_bytes()).as_bytes()
}
