//! Handler that lists where the accounts of a domain forward their mail.

use axum::Json;
use sterna_node_api::{ForwardingView, Page, PageQuery};
use sterna_node_operations::forwardings;
use sterna_storage_types::DomainName;

use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::error::ApiResult;
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::state::Context;

pub(crate) async fn list(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<ForwardingView>>> {
    // Each account's scripts are parsed, so no page is larger than the default.
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS).min(ADMIN_PAGE_ITEMS);
    let page = state.directory.accounts(&name, query.after.as_deref(), limit).await?;
    let mut items = Vec::new();
    for account in &page.items {
        let view = forwardings::of(&state.directory, account).await?;
        if !view.forward.is_empty() || !view.filter_forwards.is_empty() {
            items.push(view);
        }
    }
    Ok(Json(Page { items, next: page.next }))
}
