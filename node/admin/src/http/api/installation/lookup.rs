//! Handler that finds any address, domain or message within the caller's domains.

use axum::Json;
use sterna_node_api::{FoundKind, FoundView, LookupQuery, LookupView, TraceQuery, unicode_name};
use sterna_storage_directory::AddressKind;
use sterna_storage_mail::account_index::{AccountOrder, AccountSelection};
use sterna_storage_types::{Address, DomainId, DomainName, QueueId, Result};

use crate::http::api::flow::mail_owners::MailOwners;
use crate::http::api::flow::trace;
use crate::http::api::people::account_list::{sorted, with_a_labels};
use crate::http::caller::Caller;
use crate::http::error::{ApiResult, InField as _};
use crate::http::extract::ApiQuery;
use crate::http::state::{ApiState, Context};

/// Maximum results of each kind.
const LOOKUP_RESULTS: usize = 6;
/// Number of domains in which aliases, groups and deleted accounts are searched, and whose names are searched for a
/// part. Other domains are reached by the beginning of their name.
///
/// Past the limit: in further domains, the search box finds aliases, groups and deleted accounts only once
/// the beginning of the domain is typed.
const LOOKUP_DOMAINS: usize = 100;

/// A name of a domain or a domain alias, with the id of the domain.
type Name = (DomainName, DomainId);

pub(crate) async fn find(
    state: Context,
    caller: Caller,
    query: ApiQuery<LookupQuery>,
) -> ApiResult<Json<LookupView>> {
    let text = with_a_labels(&query.search).to_lowercase();
    let mut found = LookupView::default();
    if text.is_empty() {
        return Ok(Json(found));
    }
    Box::pin(add_accounts(&state, &caller, &text, &mut found)).await.in_field("search")?;
    let (local_part, domain) = text.rsplit_once('@').unwrap_or((&text, ""));
    let names = names_starting(&state, &caller, domain).await?;
    found.more |= names.len() >= LOOKUP_DOMAINS;
    if !local_part.is_empty() {
        let start = Start { local_part, is_whole: text.contains('@') };
        Box::pin(add_addresses(&state, start, &names, &mut found)).await?;
    }
    if !text.trim_start_matches('@').contains('@') {
        Box::pin(add_domains(&state, &caller, text.trim_start_matches('@'), names, &mut found)).await?;
    }
    found.items.sort_by_key(|item| item.name.to_lowercase() != text);
    found.items.extend(Box::pin(messages(state, caller, query.search.trim())).await?);
    Ok(Json(found))
}

fn view(kind: FoundKind, name: &impl ToString, detail: String) -> FoundView {
    FoundView { kind, name: name.to_string(), detail, created: None }
}

async fn add_accounts(state: &ApiState, caller: &Caller, text: &str, found: &mut LookupView) -> Result<()> {
    let domains: Option<Vec<DomainId>> = caller.domains().map(|domains| domains.iter().copied().collect());
    let selection = AccountSelection {
        domains: domains.as_deref(),
        state: None,
        search: text,
        order: AccountOrder::Address,
        is_descending: false,
    };
    if let Some(page) = sorted(state, selection, None, LOOKUP_RESULTS).await? {
        found.more |= page.next.is_some();
        let accounts = page.items.into_iter().map(|row| row.account);
        found.items.extend(accounts.map(|account| view(FoundKind::Account, &account.address, account.name)));
    }
    Ok(())
}

/// Returns the first of the caller's domain names that begin with `start`.
async fn names_starting(state: &ApiState, caller: &Caller, start: &str) -> Result<Vec<Name>> {
    let whole = start.parse::<DomainName>().ok().filter(|_| !start.is_ascii());
    let start = whole.as_ref().map_or(start, DomainName::as_str);
    let Some(domains) = caller.domains() else {
        return state.directory.names_starting(start, LOOKUP_DOMAINS).await;
    };
    let mut names = Vec::new();
    for (at, id) in domains.iter().copied().enumerate() {
        names.extend(state.directory.domain_by_id(id).await?.map(|domain| (domain.name.clone(), id)));
        // Unlike domains, domain aliases are not cached.
        if at < LOOKUP_DOMAINS {
            names.extend(state.directory.alias_domains_of(id).await?.into_iter().map(|name| (name, id)));
        }
    }
    if let Ok(name) = start.parse::<DomainName>()
        && let Some(domain) = state.directory.domain(&name).await?
        && caller.administers(domain.id)
    {
        names.push((name, domain.id));
    }
    names.retain(|(name, _)| name.as_str().starts_with(start));
    names.sort_by(|one, other| one.0.cmp(&other.0));
    names.dedup();
    names.truncate(LOOKUP_DOMAINS);
    Ok(names)
}

/// What is typed of a local part.
struct Start<'t> {
    local_part: &'t str,
    /// Whether an `@` follows it.
    is_whole: bool,
}

/// Adds aliases, groups and deleted accounts. Also adds the accounts that the index has not found: those that are
/// named by a domain alias, and all while the index is built.
async fn add_addresses(
    state: &ApiState,
    start: Start<'_>,
    names: &[Name],
    found: &mut LookupView,
) -> Result<()> {
    let mut domains: Vec<Name> = Vec::new();
    for (_, id) in names {
        if domains.iter().all(|(_, known)| known != id) {
            domains.extend(state.directory.domain_by_id(*id).await?.map(|domain| (domain.name.clone(), *id)));
        }
    }
    let directory = &state.directory;
    let addresses =
        directory.addresses_starting(&domains, start.local_part, start.is_whole, LOOKUP_RESULTS).await?;
    found.more |= addresses.has_more;
    let needs_accounts = start.is_whole || found.items.is_empty();
    for (kind, address) in addresses.addresses {
        let kind = match kind {
            AddressKind::Account if needs_accounts && !has_account(found, &address) => FoundKind::Account,
            AddressKind::Account => continue,
            AddressKind::Alias => FoundKind::Alias,
            AddressKind::Group => FoundKind::Group,
            AddressKind::DeletedAccount => FoundKind::DeletedAccount,
        };
        found.items.push(view(kind, &address, String::new()));
    }
    Ok(())
}

fn has_account(found: &LookupView, address: &Address) -> bool {
    let address = address.to_string();
    found.items.iter().any(|item| item.kind == FoundKind::Account && item.name.to_lowercase() == address)
}

/// Adds the domains and domain aliases that begin with `text`, and those among `first` that contain it.
async fn add_domains(
    state: &ApiState,
    caller: &Caller,
    text: &str,
    first: Vec<Name>,
    found: &mut LookupView,
) -> Result<()> {
    let mut names = names_starting(state, caller, text).await?;
    for name in first {
        if unicode_name(name.0.as_str()).contains(text) && !names.contains(&name) {
            names.push(name);
        }
    }
    found.more |= names.len() > LOOKUP_RESULTS;
    for (name, id) in names.into_iter().take(LOOKUP_RESULTS) {
        let Some(domain) = state.directory.domain_by_id(id).await? else { continue };
        found.items.push(match domain.name == name {
            true => view(FoundKind::Domain, &name, String::new()),
            false => view(FoundKind::DomainAlias, &name, domain.name.to_string()),
        });
    }
    Ok(())
}

/// Returns the messages with this queue id or Message-ID. The handlers of the trace check the caller's rights.
async fn messages(state: Context, caller: Caller, text: &str) -> ApiResult<Vec<FoundView>> {
    // The results have no subjects, so the audit log gets no entry.
    let mut owners = MailOwners::default();
    let traces = if let Ok(id) = text.parse::<QueueId>() {
        match trace::read(&state, &caller, id, None, &mut owners).await {
            Err(error) if error.status().is_client_error() => Vec::new(),
            shown => vec![shown?],
        }
    } else {
        let message_id = Some(text.to_owned());
        let query = TraceQuery { message_id, limit: Some(LOOKUP_RESULTS), ..TraceQuery::default() };
        trace::find(&state, &caller, query, &mut owners).await?.items
    };
    let found = traces.into_iter().map(|trace| FoundView {
        created: Some(trace.created),
        ..view(FoundKind::Message, &trace.id, String::new())
    });
    Ok(found.collect())
}
