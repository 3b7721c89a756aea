//! Handler for the list of domains with their figures.

use std::collections::HashSet;

use axum::Json;
use futures::future::try_join_all;
use sterna_node_api::{DkimState, DomainSummaryView, Page, SearchQuery};
use sterna_node_operations::doctor::State;
use sterna_storage_directory::Domain;
use sterna_storage_types::Result;

use crate::http::api::domain;
use crate::http::caller::Caller;
use crate::http::error::ApiResult;
use crate::http::extract::ApiQuery;
use crate::http::state::{ApiState, Context};

/// Maximum number of domains on a page of summaries. Each takes three reads.
///
/// Past the limit: a page of `GET /domain-summaries` ends.
const SUMMARY_PAGE_DOMAINS: usize = 200;
/// Number of domains whose figures are read at the same time.
const PARALLEL_DOMAINS: usize = 25;

pub(crate) async fn list(
    state: Context,
    caller: Caller,
    query: ApiQuery<SearchQuery>,
) -> ApiResult<Json<Page<DomainSummaryView>>> {
    let limit = query.limit.unwrap_or(SUMMARY_PAGE_DOMAINS).min(SUMMARY_PAGE_DOMAINS);
    let page = domain::page(&state, &caller, SearchQuery { limit: Some(limit), ..query.0 }).await?;
    let accepted = state.doctor.accepted_ids().await?;
    let mut items = Vec::new();
    for batch in page.items.chunks(PARALLEL_DOMAINS) {
        let reads: Vec<_> = batch.iter().map(|domain| summary(&state, domain, &accepted)).collect();
        items.extend(try_join_all(reads).await?);
    }
    Ok(Json(Page { items, next: page.next }))
}

async fn summary(state: &ApiState, domain: &Domain, accepted: &HashSet<String>) -> Result<DomainSummaryView> {
    let index = state.mail.account_index();
    let ids = [domain.id];
    let (counts, used_octets, findings) = tokio::try_join!(
        Box::pin(index.counts(Some(&ids[..]))),
        state.mail.domain_usage(domain.id),
        state.doctor.store().findings(domain.name.as_str()),
    )?;
    let open = |wanted: State| {
        findings
            .iter()
            .filter(|one| State::named(&one.state) == wanted && !accepted.contains(&one.id))
            .count()
    };
    let problems = open(State::Problem);
    let has_result = problems > 0 || (!findings.is_empty() && open(State::Unknown) == 0);
    let states = domain.dkim_keys().map(|(_, stored)| DkimState::of(stored));
    Ok(DomainSummaryView {
        name: domain.name.clone(),
        enabled: domain.enabled,
        relays: domain.relay.is_some(),
        new_accounts_on_old_server: domain.new_accounts_on_old_server,
        accounts: counts.map(|counts| counts.all),
        used_octets,
        quota_octets: domain.quota_octets,
        dns_problems: has_result.then_some(problems),
        pending_keys: states.filter(|state| *state == DkimState::Pending).count(),
    })
}
