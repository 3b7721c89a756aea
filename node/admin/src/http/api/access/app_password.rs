//! Handlers for app passwords.

use std::time::Duration;

use axum::Json;
use axum::extract::Extension;
use sterna_gateway_login::Protocol;
use sterna_gateway_login::app_password::{self, generate};
use sterna_gateway_net::http_client::Client;
use sterna_node_api::{
    APP_PASSWORD_MAX_DAYS, AppPasswordView, Empty, NewAppPasswordReply, NewAppPasswordView, Page,
    WithPropagation, shown_id,
};
use sterna_storage_directory::{AppPassword, Restrictions};
use sterna_storage_types::{Address, Timestamp};

use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::confirmation::Confirmation;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::reply::Created;
use crate::http::state::Context;

pub(crate) async fn list(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Json<Page<AppPasswordView>>> {
    let account = load_or_404(&state, &address).await?;
    let passwords = state.directory.app_passwords(account.id).await?;
    Ok(Json(Page { items: passwords.into_iter().map(Into::into).collect(), next: None }))
}

/// Creates a random password. This response is the only place where the password is ever shown.
pub(crate) async fn create(
    state: Context,
    caller: Caller,
    Extension(client): Extension<Client>,
    address: ApiPath<Address>,
    given: ApiJson<NewAppPasswordView>,
) -> ApiResult<Created<NewAppPasswordReply>> {
    let account = load_or_404(&state, &address).await?;
    let password = generate();
    let created = Timestamp::now();
    let restrictions = restrictions(&given.0, created)?;
    let NewAppPasswordView { name, password: own, code, .. } = given.0;
    let confirmation = Confirmation { password: own, code, source: client.peer.ip(), is_setup: false };
    confirmation.check(&state, &caller, &account).await?;
    let id = app_password::id(&password, &restrictions)
        .ok_or_else(|| ApiError::internal("a generated app password is not valid"))?;
    let scram = state.authenticator.app_password_keys(&account.address, &password, id).await;
    let new = AppPassword { id, name, created, last_used: None, scram, restrictions };
    caller.directory(&state).put_app_password(account.id, &new).await?;
    tracing::info!(account = %account.address, name = new.name, "app password created");
    Ok(Created(Json(NewAppPasswordReply { password: password.expose().clone(), view: new.into() })))
}

fn restrictions(new: &NewAppPasswordView, created: Timestamp) -> ApiResult<Restrictions> {
    if new.protocols.as_ref().is_some_and(Vec::is_empty) {
        return Err(ApiError::invalid("protocols: name at least one").in_field("protocols"));
    }
    if new.days.is_some_and(|days| !(1..=APP_PASSWORD_MAX_DAYS).contains(&days)) {
        return Err(
            ApiError::invalid(format!("days must be 1 to {}", APP_PASSWORD_MAX_DAYS)).in_field("days")
        );
    }
    let named = new.protocols.as_deref().unwrap_or_default();
    let protocols = Protocol::ALL.into_iter().filter(|protocol| named.contains(protocol));
    Ok(Restrictions {
        protocols: protocols.map(|protocol| protocol.name().to_owned()).collect(),
        expires: new.days.map(|days| created.plus(Duration::from_hours(24) * days)),
    })
}

pub(crate) async fn delete(
    state: Context,
    path: ApiPath<(Address, String)>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let (address, id) = path.0;
    let account = load_or_404(&state, &address).await?;
    let id = shown_id::parse(&id).ok_or_else(|| ApiError::not_found("this app password"))?;
    state.directory.delete_app_password(account.id, id).await?;
    tracing::info!(account = %account.address, "app password deleted");
    Ok(state.changed(Empty {}).await)
}
