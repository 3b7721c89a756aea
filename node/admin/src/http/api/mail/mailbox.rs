//! Handlers for the mailboxes of an account.

use axum::Json;
use sterna_node_api::{Empty, MailboxView, NewMailboxView, Page};
use sterna_storage_types::Address;

use crate::http::api::account::load_or_404;
use crate::http::error::ApiResult;
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::Context;
use crate::mail_imports::storing::create_mailbox;

pub(crate) async fn list(state: Context, address: ApiPath<Address>) -> ApiResult<Json<Page<MailboxView>>> {
    let account = load_or_404(&state, &address).await?;
    let items = state.mail.mailboxes(account.id).await?.into_iter().map(Into::into).collect();
    Ok(Json(Page { items, next: None }))
}

/// Creates a mailbox, subscribes to it, or does both, as the request specifies. The request can safely be
/// repeated.
pub(crate) async fn create(
    state: Context,
    address: ApiPath<Address>,
    given: ApiJson<NewMailboxView>,
) -> ApiResult<Json<Empty>> {
    let account = load_or_404(&state, &address).await?;
    create_mailbox(&state.importing(), &account, given.0).await?;
    Ok(Json(Empty {}))
}
