//! Handlers for the repacking of older mail by account.

use std::time::Duration;

use axum::Json;
use axum::http::StatusCode;
use sterna_node_api::{RepackQuery, RepackView};

use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiQuery;
use crate::http::state::Context;

const DEFAULT_AGE_DAYS: u16 = 7;

pub(crate) async fn status(state: Context) -> ApiResult<Json<RepackView>> {
    let status = state.mail.repack_status().await?;
    let name = match status {
        _ if !status.is_requested => "none",
        _ if status.is_running() => "running",
        _ if status.is_stopped => "stopped",
        _ => "complete",
    };
    Ok(Json(RepackView {
        state: name.to_owned(),
        waits_for: state.bodies.repack_hindrance().await?.map(|hindrance| hindrance.name().to_owned()),
        shards_left: status.shards_left,
        bodies: status.bodies,
        octets: status.octets,
        failed_accounts: status.failed_accounts,
        extra_octets: state.bodies.repacked_octets().await?,
    }))
}

pub(crate) async fn start(state: Context, query: ApiQuery<RepackQuery>) -> ApiResult<Json<RepackView>> {
    let RepackQuery { older_than_days, account: address } = query.0;
    let mut account = None;
    if let Some(address) = address {
        let missing = || ApiError::not_found(format!("account {address}")).in_field("account");
        account = Some(state.directory.account_by_address(&address).await?.ok_or_else(missing)?.id);
    }
    let age = Duration::from_hours(24) * u32::from(older_than_days.unwrap_or(DEFAULT_AGE_DAYS));
    if !state.mail.request_repack(age, account).await? {
        let message = "a repack is already running: wait for its end, or stop it";
        return Err(ApiError::new(StatusCode::CONFLICT, "exists", message));
    }
    status(state).await
}

pub(crate) async fn stop(state: Context) -> ApiResult<Json<RepackView>> {
    state.mail.stop_repack().await?;
    status(state).await
}
