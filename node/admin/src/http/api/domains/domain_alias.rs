//! Handlers for domain aliases.

use axum::Json;
use sterna_node_api::{AliasDomainQuery, AliasDomainView, Empty, Page, WithPropagation};
use sterna_storage_directory as directory;
use sterna_storage_directory::{AliasDomain, DIRECTORY_PAGE_ITEMS};
use sterna_storage_types::DomainName;

use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::api::domain::parse_after;
use crate::http::caller::Caller;
use crate::http::error::ApiResult;
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::{Created, Naming};
use crate::http::state::Context;

pub(crate) async fn list(
    state: Context,
    caller: Caller,
    query: ApiQuery<AliasDomainQuery>,
) -> ApiResult<Json<Page<AliasDomainView>>> {
    let after = parse_after(query.after.as_deref())?;
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS);
    let domains = match &query.target {
        Some(target) => {
            let id = state.directory.domain(target).await?.map(|domain| domain.id);
            Some(id.into_iter().filter(|id| caller.administers(*id)).collect())
        }
        None => caller.domains().cloned(),
    };
    let page = match domains {
        None => state.directory.alias_domains(after.as_ref(), limit).await?,
        Some(domains) => {
            let mut items = Vec::new();
            let limit = limit.clamp(1, DIRECTORY_PAGE_ITEMS);
            for target in domains {
                let names = state.directory.alias_domains_of(target).await?.into_iter();
                let names = names.filter(|name| after.as_ref().is_none_or(|after| name > after));
                items.extend(names.map(|name| AliasDomain { name, target }));
                items.sort_by(|one, other| one.name.cmp(&other.name));
                items.truncate(limit + 1);
            }
            let rest = items.split_off(limit.min(items.len()));
            let next = items.last().filter(|_| !rest.is_empty()).map(|last| last.name.to_string());
            directory::Page { items, next }
        }
    };
    let mut items = Vec::with_capacity(page.items.len());
    for further in page.items {
        if let Some(target) = state.directory.domain_by_id(further.target).await?
            && target.deletion.is_none()
        {
            items.push(AliasDomainView { name: further.name, target: target.name.clone() });
        }
    }
    Ok(Json(Page { items, next: page.next }))
}

pub(crate) async fn create(
    state: Context,
    given: ApiJson<AliasDomainView>,
) -> ApiResult<Naming<Created<WithPropagation<AliasDomainView>>>> {
    state.directory.create_alias_domain(&given.0.name, &given.0.target).await?;
    tracing::info!(name = %given.0.name, domain = %given.0.target, "domain alias created");
    if state.dkim.zones.of(&given.0.name).is_some()
        && let Some(domain) = state.directory.domain(&given.0.target).await?
    {
        state.directory.wake_dkim_tasks(&[domain.id]).await?;
    }
    Ok(Naming::one(&given.0.name.clone(), Created(state.changed(given.0).await)))
}

pub(crate) async fn delete(
    state: Context,
    name: ApiPath<DomainName>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let domain = state.directory.domain(&name.0).await?;
    state.directory.delete_alias_domain(&name.0).await?;
    if let Some(domain) = domain {
        state.dkim.withdraw(&domain, std::slice::from_ref(&name.0)).await;
    }
    state.doctor.forget(&name.0).await;
    tracing::info!(name = %name.0, "domain alias deleted");
    Ok(state.changed(Empty {}).await)
}
