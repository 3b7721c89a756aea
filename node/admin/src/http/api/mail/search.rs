//! Handlers for the full-text search index.

use axum::Json;
use sterna_node_api::{Empty, IndexingView, MailboxIndexView, Page};
use sterna_storage_mail::mailstore::IndexPart;
use sterna_storage_types::{Address, MailboxKey};

use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiPath;
use crate::http::state::Context;

/// Limit at which `status` stops counting the mailboxes that wait to be indexed.
const COUNTED: usize = 10_000;

/// Returns how many mailboxes are waiting to be indexed.
pub(crate) async fn status(state: Context) -> ApiResult<Json<IndexingView>> {
    let due = state.mail.due_for_indexing(COUNTED, false).await?;
    Ok(Json(IndexingView { due_mailboxes: due.len() as u64 }))
}

/// Returns the state of the index of each mailbox of an account.
pub(crate) async fn list(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Json<Page<MailboxIndexView>>> {
    let account = load_or_404(&state, &address).await?.id;
    let mut items = Vec::new();
    for mailbox in state.mail.mailboxes(account).await? {
        let mut parts = state.mail.index_parts(MailboxKey { account, mailbox: mailbox.id }).await?;
        parts.retain(|part| !part.is_stale());
        items.push(MailboxIndexView {
            mailbox: mailbox.name,
            messages: state.mail.status(account, mailbox.id).await?.messages,
            indexed: parts.iter().map(|part| u64::from(part.messages())).sum(),
            indexed_uid: parts.last().map_or(0, |part| part.last().get()),
            parts: parts.len() as u64,
            octets: parts.iter().map(IndexPart::octets).sum(),
        });
    }
    Ok(Json(Page { items, next: None }))
}

/// Starts a rebuild of the index of an account. The replaced index takes space outside the quota, so only an
/// administrator of the whole server may repeat that without a limit.
pub(crate) async fn rebuild(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<Empty>> {
    let account = load_or_404(&state, &address).await?;
    if caller.is_server_admin() {
        state.mail.rebuild_index(Some(account.id)).await?;
    } else if !state.mail.rebuild_index_once(account.id).await? {
        return Err(ApiError::locked(
            "the search index was rebuilt recently: ask an administrator of the whole server to repeat that",
        ));
    }
    Ok(Json(Empty {}))
}

/// Starts a rebuild of the indexes of all accounts.
pub(crate) async fn rebuild_all(state: Context) -> ApiResult<Json<Empty>> {
    state.mail.rebuild_index(None).await?;
    Ok(Json(Empty {}))
}
