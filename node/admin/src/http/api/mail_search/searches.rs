//! Handlers that start, show and delete searches, and the rule of which caller sees a search.

use axum::Json;
use sterna_node_api::{Empty, MailSearchRequest, MailSearchView, Page};
use sterna_storage_mail::mailstore::{SEARCH_RETENTION, SearchCounts, StoredSearch};
use sterna_storage_types::{QueueId, Timestamp};

use super::{accounts, conditions};
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::reply::{AuditObjects, Naming};
use crate::http::state::{ApiState, Context};

/// Maximum searches across accounts that one account has stored.
///
/// Past the limit: `413`.
const STORED_SEARCHES: usize = 100;
/// Maximum size of a request for a search across accounts, in octets: about a thousand accounts.
///
/// Past the limit: `413`.
const SEARCH_REQUEST_OCTETS: usize = 32 * 1024;

/// Returns whether the caller may read the mail of others. `legal` is the only limited role on these routes.
pub(super) fn reads_mail(caller: &Caller) -> bool {
    caller.signed_in().is_none() || caller.is_limited()
}

/// Returns whether the caller is the admin token, or has started the search and still has the rights of that time.
fn sees(caller: &Caller, search: &StoredSearch) -> bool {
    let Some(account) = caller.account() else { return true };
    search.owner.is_some_and(|(owner, _)| owner == account.id)
        && (reads_mail(caller) || !search.reads_mail)
        && caller.domains().is_none_or(|own| search.scope.as_ref().is_some_and(|scope| scope.is_subset(own)))
}

/// Returns a search that the caller sees.
pub(super) async fn load(
    state: &ApiState,
    caller: &Caller,
    id: &str,
) -> ApiResult<(QueueId, MailSearchView)> {
    let id = id.parse::<QueueId>().in_field("id")?;
    let search = state.mail.stored_search(id).await?.filter(|search| sees(caller, search));
    Ok((id, view(state, id, search.ok_or_else(|| ApiError::not_found("the search"))?).await?))
}

/// Like [`load`], but fails while the results are incomplete.
pub(in crate::http::api) async fn load_finished(
    state: &ApiState,
    caller: &Caller,
    id: &str,
) -> ApiResult<(QueueId, MailSearchView)> {
    let (id, search) = load(state, caller, id).await?;
    if search.done { Ok((id, search)) } else { Err(ApiError::invalid("the search is still running")) }
}

async fn view(state: &ApiState, id: QueueId, search: StoredSearch) -> ApiResult<MailSearchView> {
    let SearchCounts { accounts, messages, hits, unsearched } = state.mail.search_counts(id).await?;
    Ok(MailSearchView {
        id: id.to_string(),
        author: search.author,
        created: search.started,
        expires: search.started.plus(SEARCH_RETENTION),
        request: serde_json::from_str(&search.request).map_err(ApiError::internal)?,
        done: accounts >= search.accounts,
        accounts: search.accounts,
        searched_accounts: accounts,
        messages,
        hits,
        unsearched,
    })
}

/// Returns the record of a search that begins now, and needs no right to mail.
pub(in crate::http::api) fn new_search(caller: &Caller, request: String, accounts: usize) -> StoredSearch {
    StoredSearch {
        owner: caller.account().map(|account| (account.id, account.domain)),
        author: caller.name(),
        scope: caller.domains().cloned(),
        reads_mail: false,
        started: Timestamp::now(),
        accounts: accounts as u64,
        request,
        saved_since: None,
    }
}

pub(crate) async fn start(
    state: Context,
    caller: Caller,
    given: ApiJson<MailSearchRequest>,
) -> ApiResult<Naming<Json<MailSearchView>>> {
    let reads_mail = reads_mail(&caller);
    if !reads_mail {
        conditions::check_for_administrator(&given.0)?;
    }
    conditions::compile(&given.0)?;
    let request = serde_json::to_string(&given.0).map_err(ApiError::internal)?;
    if request.len() > SEARCH_REQUEST_OCTETS {
        return Err(ApiError::too_large(
            "the search is too long: name groups or domains in place of accounts",
        ));
    }
    if let Some(owner) = caller.account().map(|account| account.id) {
        let stored = state.mail.stored_searches(Some(owner)).await?;
        if stored.iter().filter(|(_, search)| sees(&caller, search)).count() >= STORED_SEARCHES {
            return Err(ApiError::too_large(format!("you have {STORED_SEARCHES} searches: delete one")));
        }
    }
    let (accounts, refusal) = Box::pin(accounts::select(&state, &caller, &given.0)).await?;
    refusal?;
    let search = StoredSearch { reads_mail, ..new_search(&caller, request, accounts.len()) };
    // A legal search is as confidential as a hold. Without objects, only those of the whole server see its entry.
    let mut objects = Vec::new();
    for domain in caller.domains().filter(|_| !reads_mail).into_iter().flatten() {
        objects.extend(state.directory.domain_by_id(*domain).await?.map(|domain| domain.name.to_string()));
    }
    let id = state.mail.start_search(&search, &accounts).await?;
    Ok(Naming(AuditObjects(objects), Json(view(&state, id, search).await?)))
}

pub(crate) async fn list(state: Context, caller: Caller) -> ApiResult<Json<Page<MailSearchView>>> {
    let mut stored = state.mail.stored_searches(caller.account().map(|account| account.id)).await?;
    stored.retain(|(_, search)| sees(&caller, search));
    let mut items = Vec::new();
    for (id, search) in stored.into_iter().rev().take(STORED_SEARCHES) {
        items.push(view(&state, id, search).await?);
    }
    Ok(Json(Page { items, next: None }))
}

pub(crate) async fn show(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
) -> ApiResult<Json<MailSearchView>> {
    Ok(Json(load(&state, &caller, &id).await?.1))
}

pub(crate) async fn delete(state: Context, caller: Caller, id: ApiPath<String>) -> ApiResult<Json<Empty>> {
    let (id, _) = load(&state, &caller, &id).await?;
    state.mail.delete_search(id).await?;
    Ok(Json(Empty {}))
}
