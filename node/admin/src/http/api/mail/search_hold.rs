//! Handler that puts the accounts with hits of a search under a legal hold.

use axum::Json;
use sterna_node_api::{SearchHoldRequest, SearchHoldView};
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_types::{AccountId, Error};

use super::hold::put_on_hold;
use crate::http::api::mail_search::accounts::{Holder, holders};
use crate::http::api::mail_search::results::invalid_cursor;
use crate::http::api::mail_search::searches::load_finished;
use crate::http::author::Author;
use crate::http::error::ApiResult;
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::Context;

/// Accounts with hits that one request puts on hold.
const HELD_ACCOUNTS: usize = 100;

pub(crate) async fn hold(
    state: Context,
    author: Author,
    id: ApiPath<String>,
    given: ApiJson<SearchHoldRequest>,
) -> ApiResult<Json<SearchHoldView>> {
    let SearchHoldRequest { name, after } = given.0;
    let (id, _) = load_finished(&state, &author.caller, &id).await?;
    let mut after =
        after.map(|text| text.parse().map(AccountId).map_err(|_| invalid_cursor())).transpose()?;
    let mut done = SearchHoldView::default();
    for _ in 0..HELD_ACCOUNTS {
        after = state.mail.next_account_with_hit(id, after).await?;
        let Some(next) = after else { break };
        let Some(Holder::Known(address)) =
            holders(&state, &author.caller, [next].into()).await?.remove(&next)
        else {
            continue;
        };
        let Some(account) = state.directory.account(next).await? else {
            done.deleted.push(address.to_string());
            continue;
        };
        match put_on_hold(&state, &author.name(), &account, &name).await {
            Err(Error::Invalid(_)) if state.mail.holds(next).await?.is_held() => {
                done.refused.push(address.to_string());
                continue;
            }
            holds => holds?,
        };
        // The audit log hides the entries with this action from users and from administrators of domains.
        let change = RecordedChange {
            action: "PUT /accounts/{address}/hold".to_owned(),
            summary: "Puts an account under a legal hold".to_owned(),
            objects: vec![address.to_string()],
            values: [("reason".to_owned(), (None, Some(name.clone())))].into(),
            mail_access: true,
            ..RecordedChange::default()
        };
        author.record(&state, change).await;
        done.held.push(address.to_string());
    }
    done.next = after.map(|account| account.0.to_string());
    Ok(Json(done))
}
