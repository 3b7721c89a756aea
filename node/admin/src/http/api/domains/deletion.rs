//! Deletes, restores and purges domains, on request and when their time is over.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use sterna_node_api::{
    DeleteDomainQuery, DeletedDomainView, DeletedView, DomainView, Page, PageQuery, WithPropagation,
};
use sterna_storage_directory::{Domain, DomainDeletion, Precondition, Revised as _, held_error};
use sterna_storage_kv::shards::{Duty, Outcome, Shard, Shards, Worker};
use sterna_storage_mail::mailstore::LegalHolds;
use sterna_storage_types::{AccountId, DomainName, Error, Result};

use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::api::domain::load_or_404;
use crate::http::caller::Caller;
use crate::http::entity_tag::IfMatch;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::progress::{Progress, progress_response};
use crate::http::reply::Lines;
use crate::http::state::{ApiState, Context};

/// Interval at which a node looks for deleted domains that are due.
const PURGE_INTERVAL: Duration = Duration::from_secs(60);

type Deleted = WithPropagation<DeletedView>;

pub(crate) async fn delete(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    query: ApiQuery<DeleteDomainQuery>,
    if_match: IfMatch,
) -> ApiResult<Lines<Deleted>> {
    let name = name.0;
    let found = load_or_404(&state, &name).await?;
    let domain = &found.name;
    if *domain != name {
        return Err(ApiError::invalid(format!("{name} is an alias of the domain {domain}")));
    }
    state.administration.check_domain_loss(caller.actor(), found.id).await?;
    let accounts = if query.accounts { check_none_held(&state, &name).await? } else { 0 };
    state.directory.only_if(if_match.0).close_domain(&name, query.accounts).await?;
    state.doctor.forget(&name).await;
    tracing::info!(domain = %name, accounts, "domain deleted");
    let deleted = reply(&state, accounts).await;
    Ok(progress_response(async move |_| Ok(deleted)))
}

pub(crate) async fn list(
    state: Context,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<DeletedDomainView>>> {
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS);
    let page = state.directory.restorable_domains(query.after.as_deref(), limit).await?;
    let items = page.items.into_iter().map(|one| DeletedDomainView { name: one.name, expires: one.expires });
    Ok(Json(Page { items: items.collect(), next: page.next }))
}

pub(crate) async fn restore(
    state: Context,
    name: ApiPath<DomainName>,
) -> ApiResult<Json<WithPropagation<DomainView>>> {
    let name = name.0;
    state.directory.reopen_domain(&name).await?;
    tracing::info!(domain = %name, "domain restored");
    let domain = load_or_404(&state, &name).await?;
    Ok(state.changed(DomainView::from(&domain)).await)
}

/// Purges a deleted domain. Reports progress, because the domain may have many accounts.
pub(crate) async fn purge(state: Context, name: ApiPath<DomainName>) -> ApiResult<Lines<Deleted>> {
    let state = state.0;
    let domain = begin_purge(&state, &name, None).await?;
    Ok(progress_response(async move |progress| {
        let accounts = finish_purge(&state, &domain, Some(&*progress)).await?;
        Ok(reply(&state, accounts).await)
    }))
}

async fn reply(state: &ApiState, deleted_accounts: u64) -> Deleted {
    WithPropagation { what: DeletedView { deleted_accounts }, in_force: state.in_force().await }
}

impl ApiState {
    /// Returns the worker that purges the deleted domains that are due, and finishes interrupted purges.
    pub fn domain_purge_worker(self: Arc<Self>) -> Worker {
        Worker::calling("domain_purges", PURGE_INTERVAL, self, |state, shards| Box::pin(round(state, shards)))
            .on_duty(Duty::Expiry)
    }
}

async fn round(state: &ApiState, shards: &Shards) -> Result<Outcome> {
    let mut after: Option<String> = None;
    while shards.owned().contains(Shard::of_job("domain_purges")) {
        let page = state.directory.restorable_domains(after.as_deref(), ADMIN_PAGE_ITEMS).await?;
        for due in page.items.into_iter().filter(|domain| domain.is_due) {
            let purged = match begin_purge(state, &due.name, Some(due.deletion)).await {
                Ok(domain) => finish_purge(state, &domain, None).await,
                Err(error) => Err(error),
            };
            if let Err(error) = purged {
                // Meaning: the domain stays, for example because an account is under a legal hold.
                // Remedy: see `error`.
                tracing::warn!(domain = %due.name, %error, "cannot purge a deleted domain, will retry");
            }
        }
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    Ok(Outcome::CAUGHT_UP)
}

/// Fails if an account of the domain is under a legal hold. Returns the number of accounts.
async fn check_none_held(state: &ApiState, name: &DomainName) -> Result<u64> {
    let mut count = 0;
    let mut after = None;
    loop {
        let page = state.directory.accounts(name, after.as_deref(), ADMIN_PAGE_ITEMS).await?;
        let ids: Vec<AccountId> = page.items.iter().map(|account| account.id).collect();
        if let Some(at) = state.mail.holds_of(&ids).await?.iter().position(LegalHolds::is_held) {
            return Err(held_error(&page.items[at].address));
        }
        count += ids.len() as u64;
        after = page.next;
        if after.is_none() {
            return Ok(count);
        }
    }
}

/// Returns a deleted domain, which can then no longer be restored. Fails if its state is not `expected`.
async fn begin_purge(
    state: &ApiState,
    name: &DomainName,
    expected: Option<DomainDeletion>,
) -> Result<Arc<Domain>> {
    let is_meant = |deletion: DomainDeletion| expected.is_none_or(|expected| expected == deletion);
    let found = state.directory.domain(name).await?.filter(|domain| domain.deletion.is_some_and(is_meant));
    let domain = found.ok_or_else(|| Error::NotFound(format!("deleted domain {name}").into()))?;
    check_none_held(state, name).await?;
    state.directory.begin_domain_purge(&domain).await?;
    Ok(domain)
}

/// Deletes the accounts and the domain for good, and returns the number of accounts. Another node may do so too, and
/// the name may then get a new domain.
async fn finish_purge(state: &ApiState, domain: &Domain, progress: Option<&Progress>) -> Result<u64> {
    let name = &domain.name;
    let mut accounts = 0;
    loop {
        let mut page = state.directory.accounts(name, None, ADMIN_PAGE_ITEMS).await?;
        page.items.retain(|account| account.domain == domain.id);
        if page.items.is_empty() {
            break;
        }
        for account in page.items {
            state.administration.check_not_held(&account).await?;
            match state.directory.delete_account_with_domain(&account).await {
                Ok(()) | Err(Error::NotFound(_)) => accounts += 1,
                Err(error) => return Err(error),
            }
        }
        if let Some(progress) = progress {
            progress.done(accounts).await;
        }
    }
    if let Some(domain) = state.directory.domain_by_id(domain.id).await? {
        let names = state.dkim.names(&domain).await?;
        let unchanged = Precondition::one_of([domain.revision()]);
        state.directory.only_if(unchanged).delete_domain(name).await?;
        state.dkim.withdraw(&domain, &names).await;
        crate::http::scim::forget_domain(state, name).await;
        tracing::info!(domain = %name, accounts, "domain purged");
    }
    Ok(accounts)
}
