//! Handlers for domain aliases.

use axum::Json;
use sterna_storage::types::DomainName;

use super::domain::parse_after;
use crate::http::caller::Caller;
use crate::http::error::ApiResult;
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::Created;
use crate::http::state::Context;
use crate::http::types::{AliasDomainView, Empty, Page, PageQuery, WithPropagation};
use crate::limits;

pub(in crate::http) async fn list(
    admin: Context,
    caller: Caller,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<AliasDomainView>>> {
    let (after, limit) =
        (parse_after(query.0.after.as_deref())?, query.0.limit.unwrap_or(limits::ADMIN_PAGE_ITEMS));
    let page = admin.directory.alias_domains(after.as_ref(), limit).await?;
    let mut items = Vec::with_capacity(page.items.len());
    for further in page.items {
        if !caller.administers(further.target) {
            continue;
        }
        if let Some(target) = admin.directory.domain_by_id(further.target).await? {
            items.push(AliasDomainView { name: further.name, target: target.name.clone() });
        }
    }
    Ok(Json(Page { items, next: page.next }))
}

pub(in crate::http) async fn create(
    admin: Context,
    given: ApiJson<AliasDomainView>,
) -> ApiResult<Created<WithPropagation<AliasDomainView>>> {
    admin.directory.create_alias_domain(&given.0.name, &given.0.target).await?;
    tracing::info!(name = %given.0.name, domain = %given.0.target, "domain alias created");
    Ok(Created(admin.changed(given.0).await))
}

pub(in crate::http) async fn delete(
    admin: Context,
    name: ApiPath<DomainName>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    admin.directory.delete_alias_domain(&name.0).await?;
    admin.doctor.forget(&name.0).await;
    tracing::info!(name = %name.0, "domain alias deleted");
    Ok(admin.changed(Empty {}).await)
}
