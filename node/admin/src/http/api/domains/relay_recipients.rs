//! Handlers for the recipients of domains that relay their mail.

use axum::Json;
use sterna_node_api::{
    Page, PageQuery, RecipientsChange, RecipientsChanged, WithPropagation, into_addresses,
};
use sterna_storage_types::{Address, DomainName};

use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::api::domain::load_or_404;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::state::Context;

pub(crate) async fn list(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<String>>> {
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS);
    let page = state.directory.relay_recipients(&name, query.after.as_deref(), limit).await?;
    Ok(Json(Page { items: page.items.iter().map(Address::to_string).collect(), next: page.next }))
}

pub(crate) async fn change(
    state: Context,
    name: ApiPath<DomainName>,
    change: ApiJson<RecipientsChange>,
) -> ApiResult<Json<WithPropagation<RecipientsChanged>>> {
    let domain = load_or_404(&state, &name).await?;
    if domain.relay.is_none() {
        return Err(ApiError::invalid(format!(
            "{} does not relay its mail: set relay_to first",
            domain.name
        )));
    }
    let add = into_addresses(change.0.add);
    let remove = into_addresses(change.0.remove);
    let added = state.directory.add_relay_recipients(&name, &add).await?;
    let removed = state.directory.delete_relay_recipients(&name, &remove).await?;
    tracing::info!(domain = %domain.name, added, removed, "recipients of relay domain changed");
    Ok(state.changed(RecipientsChanged { added, removed }).await)
}
