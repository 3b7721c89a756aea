//! Handler that lists and searches accounts of all domains.

use std::sync::Arc;

use axum::Json;
use futures::{StreamExt, TryStreamExt, stream};
use sterna_node_api::{AccountDetails, AccountPage, AccountQuery, AccountRow, AccountSort};
use sterna_storage_directory::{Account, DIRECTORY_PAGE_ITEMS, PAGE_ADDRESSES};
use sterna_storage_mail::account_index::{AccountSelection, IndexPage};
use sterna_storage_types::{AccountId, Address, DomainId, Result};

use crate::http::api::account::{self, ADMIN_PAGE_ITEMS, ADMIN_USAGE_PARALLEL};
use crate::http::api::domain::load_or_404;
use crate::http::api::list_search::ADMIN_SEARCHED_RECORDS;
use crate::http::api::list_search::SearchText;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiQuery;
use crate::http::state::{ApiState, Context};

const NOT_INDEXED: &str = "accounts cannot be sorted yet: their index is being built";

/// Lists accounts with their storage use. A request with an order or a state is served by the index of accounts.
/// Without them, the accounts are sorted by name if the request names a domain and has no search text, and otherwise
/// by age. Such a search returns a short page if it has read many accounts that do not match.
pub(crate) async fn search(
    state: Context,
    caller: Caller,
    query: ApiQuery<AccountQuery>,
) -> ApiResult<Json<AccountPage>> {
    let AccountQuery { domain, search, sort, descending, state: filter, after, limit } = query.0;
    let limit = limit.unwrap_or(ADMIN_PAGE_ITEMS).clamp(1, DIRECTORY_PAGE_ITEMS);
    let domain = match domain {
        Some(name) => {
            caller.check_domain(&state, &name).await?;
            Some(load_or_404(&state, &name).await?)
        }
        None => None,
    };
    let domains: Option<Vec<DomainId>> = match &domain {
        Some(domain) => Some(vec![domain.id]),
        None => caller.domains().map(|domains| domains.iter().copied().collect()),
    };
    if sort.is_some() || descending.is_some() || filter.is_some() {
        let selection = AccountSelection {
            domains: domains.as_deref(),
            state: filter.map(Into::into),
            search: &with_a_labels(search.as_deref().unwrap_or_default()),
            order: sort.unwrap_or(AccountSort::Address).into(),
            is_descending: descending.unwrap_or(false),
        };
        let page = Box::pin(sorted(&state, selection, after.as_deref(), limit)).await?;
        return page.map(Json).ok_or_else(|| ApiError::unavailable(NOT_INDEXED));
    }
    let search = SearchText::new(search.as_deref());
    if let (Some(domain), true) = (&domain, search.is_empty()) {
        let page = state.directory.accounts(&domain.name, after.as_deref(), limit).await?;
        return Ok(Json(unsorted(&state, page.items, page.next).await?));
    }
    let after = after.map(|after| after.parse().map(AccountId)).transpose();
    let after = after
        .map_err(|_| ApiError::invalid("after: not the value of `next` for this search").in_field("after"))?;
    let is_selected = |account: &Account| {
        search.is_in(&account.address)
            || [&account.name, &account.department, &account.title].into_iter().any(|text| search.is_in(text))
    };
    let (found, next) = scan(&state, domains.as_deref(), after, limit, is_selected).await?;
    Ok(Json(unsorted(&state, found, next).await?))
}

/// Returns a search text in which a whole address has its domain in the stored form.
pub(in crate::http::api) fn with_a_labels(text: &str) -> String {
    let text = text.trim();
    match text.parse::<Address>() {
        Ok(address) if !text.is_ascii() => address.lookup_key(),
        _ => text.to_owned(),
    }
}

/// Returns a page from the index, or `None` until the index is built.
pub(in crate::http::api) async fn sorted(
    state: &ApiState,
    selection: AccountSelection<'_>,
    after: Option<&str>,
    limit: usize,
) -> Result<Option<AccountPage>> {
    let Some(page) = state.mail.account_index().list(selection, after, limit).await? else { return Ok(None) };
    let IndexPage { accounts: indexed, mut next, total, counts } = page;
    let ids: Vec<AccountId> = indexed.iter().map(|(entry, _)| entry.id()).collect();
    let mut current = stream::iter(ids).map(|id| state.directory.account(id)).buffered(ADMIN_USAGE_PARALLEL);
    let mut accounts = Vec::new();
    let mut entries = Vec::new();
    let mut addresses = 0;
    for (entry, cursor) in indexed {
        // The index may not know yet that the account is deleted, or has moved to another domain.
        let Some(account) = current.try_next().await?.flatten() else { continue };
        if selection.domains.is_some_and(|domains| !domains.contains(&account.domain)) {
            continue;
        }
        addresses += account.forward.len();
        accounts.push(account);
        entries.push(entry);
        if addresses >= PAGE_ADDRESSES {
            next = Some(cursor);
            break;
        }
    }
    drop(current);
    let details = with_usage(state, accounts).await?.into_iter();
    let items = details.zip(&entries).map(|(details, entry)| AccountRow::new(details, Some(entry))).collect();
    Ok(Some(AccountPage { items, next, total, counts: Some(counts.into()) }))
}

async fn unsorted(
    state: &ApiState,
    accounts: Vec<Arc<Account>>,
    next: Option<String>,
) -> Result<AccountPage> {
    let ids: Vec<AccountId> = accounts.iter().map(|account| account.id).collect();
    let entries = state.mail.account_index().entries(&ids).await?;
    let details = with_usage(state, accounts).await?.into_iter();
    let items =
        details.zip(&entries).map(|(details, entry)| AccountRow::new(details, entry.as_ref())).collect();
    Ok(AccountPage { items, next, total: None, counts: None })
}

/// Reads accounts in the order of their ids until the page is full or the scan limit is reached. With
/// `domains`, reads no account of another domain.
async fn scan(
    state: &ApiState,
    domains: Option<&[DomainId]>,
    mut after: Option<AccountId>,
    limit: usize,
    is_selected: impl Fn(&Account) -> bool,
) -> Result<(Vec<Arc<Account>>, Option<String>)> {
    let directory = &state.directory;
    let mut found = Vec::new();
    let mut addresses = 0;
    for _ in 0..ADMIN_SEARCHED_RECORDS / DIRECTORY_PAGE_ITEMS {
        let batch: Vec<(AccountId, Option<Account>)> = match domains {
            Some(domains) => {
                let ids = directory.account_ids_of(domains, after, DIRECTORY_PAGE_ITEMS).await?;
                ids.into_iter().map(|id| (id, None)).collect()
            }
            None => {
                let accounts = directory.accounts_by_id(after, DIRECTORY_PAGE_ITEMS).await?;
                accounts.into_iter().map(|account| (account.id, Some(account))).collect()
            }
        };
        let is_last = batch.len() < DIRECTORY_PAGE_ITEMS;
        for (id, account) in batch {
            let account = match account {
                Some(account) => Some(Arc::new(account)),
                None => directory.account(id).await?,
            };
            if let Some(account) = account.filter(|account| is_selected(account)) {
                if found.len() == limit || addresses >= PAGE_ADDRESSES {
                    return Ok((found, after.map(|after| after.0.to_string())));
                }
                addresses += account.forward.len();
                found.push(account);
            }
            after = Some(id);
        }
        if is_last {
            return Ok((found, None));
        }
    }
    Ok((found, after.map(|after| after.0.to_string())))
}

async fn with_usage(state: &ApiState, accounts: Vec<Arc<Account>>) -> Result<Vec<AccountDetails>> {
    let read = |account: Arc<Account>| async move {
        let usage = state.mail.usage(account.id).await?;
        Ok(AccountDetails {
            filter_forwards: Vec::new(),
            sending_held: false,
            source: None,
            account: account::view(state, &account).await?,
            used_octets: usage.octets,
            messages: usage.messages,
        })
    };
    stream::iter(accounts).map(read).buffered(ADMIN_USAGE_PARALLEL).try_collect().await
}
