//! Handlers for domains.

use std::sync::Arc;

use axum::Json;
use sterna_node_api::{DomainChange, DomainView, NewDomainView, Page, SearchQuery, WithPropagation};
use sterna_node_operations::domain_rules::DomainRules;
use sterna_storage_directory::{AdminRole, Domain};
use sterna_storage_types::DomainName;

use super::account::ADMIN_PAGE_ITEMS;
use super::list_search::{SearchText, select};
use crate::http::caller::Caller;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::{Created, Naming};
use crate::http::state::{ApiState, Context};

pub(crate) async fn list(
    state: Context,
    caller: Caller,
    query: ApiQuery<SearchQuery>,
) -> ApiResult<Json<Page<DomainView>>> {
    let page = page(&state, &caller, query.0).await?;
    Ok(Json(Page { items: page.items.iter().map(Into::into).collect(), next: page.next }))
}

/// Returns a page of the domains that the caller administers.
pub(super) async fn page(
    state: &ApiState,
    caller: &Caller,
    query: SearchQuery,
) -> ApiResult<Page<Arc<Domain>>> {
    let SearchQuery { search, after, limit } = query;
    let search = SearchText::new(search.as_deref());
    let first = parse_after(after.as_deref())?;
    if let Some(signed_in) = caller.signed_in().filter(|_| !caller.is_server_admin()) {
        let limit = limit.unwrap_or(ADMIN_PAGE_ITEMS);
        return administered(state, &signed_in.role, &search, first, limit).await;
    }
    let directory = &state.directory;
    let read = |after: Option<String>, limit| async move {
        let after: Option<DomainName> = after.and_then(|name| name.parse().ok());
        directory.domains(after.as_ref(), limit).await
    };
    let name = |domain: &Arc<Domain>| domain.name.to_string();
    let page = select(after, limit, read, name, |domain| search.is_in(&domain.name)).await?;
    Ok(Page { items: page.items, next: page.next })
}

/// Returns a page of the domains that an administrator's role covers.
async fn administered(
    state: &ApiState,
    role: &AdminRole,
    search: &SearchText,
    after: Option<DomainName>,
    limit: usize,
) -> ApiResult<Page<Arc<Domain>>> {
    let mut domains = Vec::with_capacity(role.domains.len());
    for id in &role.domains {
        domains.extend(state.directory.domain_by_id(*id).await?.filter(|domain| domain.deletion.is_none()));
    }
    domains.retain(|domain| {
        search.is_in(&domain.name) && after.as_ref().is_none_or(|after| domain.name > *after)
    });
    domains.sort_by(|one, other| one.name.cmp(&other.name));
    let rest = domains.split_off(limit.max(1).min(domains.len()));
    let next = domains.last().filter(|_| !rest.is_empty()).map(|last| last.name.to_string());
    Ok(Page { items: domains, next })
}

/// Parses the parameter `after` of a list of domain names.
pub(super) fn parse_after(text: Option<&str>) -> ApiResult<Option<DomainName>> {
    text.map(str::parse)
        .transpose()
        .map_err(|_| ApiError::invalid("after: not a valid domain name").in_field("after"))
}

pub(crate) async fn create(
    state: Context,
    given: ApiJson<NewDomainView>,
) -> ApiResult<Naming<Created<WithPropagation<DomainView>>>> {
    let domain = rules(&state).create(given.0).await?;
    Ok(Naming::one(&domain.name, Created(state.changed(DomainView::from(&domain)).await)))
}

pub(crate) async fn show(state: Context, name: ApiPath<DomainName>) -> ApiResult<Tagged<Json<DomainView>>> {
    let domain = load_or_404(&state, &name).await?;
    Ok(Tagged::new(&*domain, Json(DomainView::from(&domain))))
}

pub(crate) async fn load_or_404(state: &ApiState, name: &DomainName) -> ApiResult<Arc<Domain>> {
    Ok(state.administration.domain(name).await?)
}

pub(crate) async fn update(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    if_match: IfMatch,
    change: ApiJson<DomainChange>,
) -> ApiResult<Tagged<Json<WithPropagation<DomainView>>>> {
    let domain = rules(&state).change(caller.actor(), &name, change.0, if_match.0).await?;
    Ok(Tagged::new(&*domain, state.changed(DomainView::from(&domain)).await))
}

fn rules(state: &ApiState) -> DomainRules<'_> {
    DomainRules {
        administration: &state.administration,
        dkim: &state.dkim,
        mail_hosts: state.mail_host_source(),
        host_name: &state.public.host_name,
        mx_ports: &state.public.mx_ports,
        serves_https: state.public.has_client_setup,
    }
}
