//! Handler that lists and searches accounts of all domains.

use std::sync::Arc;

use axum::Json;
use futures::{StreamExt, TryStreamExt, stream};
use sterna_node_api::{AccountDetails, AccountQuery, AccountView, Page};
use sterna_storage_stores::directory::{Account, DIRECTORY_PAGE_ITEMS, PAGE_ADDRESSES};
use sterna_storage_types::{AccountId, DomainId, Result};

use super::account::ADMIN_PAGE_ITEMS;
use super::domain::load_or_404;
use super::list_search::ADMIN_SEARCHED_RECORDS;
use super::list_search::SearchText;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiQuery;
use crate::http::state::{ApiState, Context};

/// Number of accounts whose storage usage is read concurrently.
const ADMIN_USAGE_PARALLEL: usize = 32;

/// Lists accounts with their storage use. If the request names a domain and has no search text, the accounts
/// are sorted by name. Otherwise they are sorted by age. A search returns a short page if it has read many
/// accounts that do not match.
pub(in crate::http) async fn search(
    state: Context,
    caller: Caller,
    query: ApiQuery<AccountQuery>,
) -> ApiResult<Json<Page<AccountDetails>>> {
    let AccountQuery { domain, search, after, limit } = query.0;
    let limit = limit.unwrap_or(ADMIN_PAGE_ITEMS).clamp(1, DIRECTORY_PAGE_ITEMS);
    let search = SearchText::new(search.as_deref());
    let domain = match domain {
        Some(name) => {
            caller.check_domain(&state, &name).await?;
            Some(load_or_404(&state, &name).await?)
        }
        None => None,
    };
    if let (Some(domain), true) = (&domain, search.is_empty()) {
        let page = state.directory.accounts(&domain.name, after.as_deref(), limit).await?;
        return Ok(Json(Page { items: with_usage(&state, page.items).await?, next: page.next }));
    }
    let after = after.map(|after| after.parse().map(AccountId)).transpose();
    let after = after
        .map_err(|_| ApiError::invalid("after: not the value of `next` for this search").in_field("after"))?;
    let domains: Option<Vec<DomainId>> = match domain {
        Some(domain) => Some(vec![domain.id]),
        None => caller.domains().map(|domains| domains.iter().copied().collect()),
    };
    let is_selected = |account: &Account| search.is_in(&account.address) || search.is_in(&account.name);
    let (found, next) = scan(&state, domains.as_deref(), after, limit, is_selected).await?;
    Ok(Json(Page { items: with_usage(&state, found).await?, next }))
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
            source: None,
            account: AccountView::from(&account),
            used_octets: usage.octets,
            messages: usage.messages,
        })
    };
    stream::iter(accounts).map(read).buffered(ADMIN_USAGE_PARALLEL).try_collect().await
}
