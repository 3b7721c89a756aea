//! Handlers for the reports received from other mail systems.

use std::time::Duration;

use axum::Json;
use sterna_gateway_delivery::reports;
use sterna_node_api::{DmarcSourceView, Page, ReportQuery, TlsResultView};
use sterna_storage_types::DomainId;

use crate::http::api::domain::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::ApiResult;
use crate::http::extract::ApiQuery;
use crate::http::state::{ApiState, Context};

const DEFAULT_DAYS: u32 = 7;

pub(crate) async fn dmarc(
    state: Context,
    caller: Caller,
    query: ApiQuery<ReportQuery>,
) -> ApiResult<Json<Page<DmarcSourceView>>> {
    let domain = selected(&state, &caller, &query).await?;
    let domains = |id| domain.map_or_else(|| caller.administers(id), |domain| domain == id);
    let selection = reports::Selection { domains, has_foreign: domain.is_none() };
    let sources = reports::dmarc_sources(&state.logs.reports, selection, age(&query)).await?;
    Ok(Json(Page { items: sources.into_iter().map(source_view).collect(), next: None }))
}

pub(crate) async fn tls(
    state: Context,
    caller: Caller,
    query: ApiQuery<ReportQuery>,
) -> ApiResult<Json<Page<TlsResultView>>> {
    let domain = selected(&state, &caller, &query).await?;
    let domains = |id| domain.map_or_else(|| caller.administers(id), |domain| domain == id);
    let selection = reports::Selection { domains, has_foreign: domain.is_none() };
    let results = reports::tls_results(&state.logs.reports, selection, age(&query)).await?;
    Ok(Json(Page { items: results.into_iter().map(result_view).collect(), next: None }))
}

/// Returns the domain in the query, if the caller administers it.
async fn selected(state: &ApiState, caller: &Caller, query: &ReportQuery) -> ApiResult<Option<DomainId>> {
    let Some(name) = &query.domain else { return Ok(None) };
    caller.check_domain(state, name).await?;
    Ok(Some(load_or_404(state, name).await?.id))
}

fn age(query: &ReportQuery) -> Duration {
    Duration::from_hours(24) * query.days.unwrap_or(DEFAULT_DAYS)
}

fn source_view(source: reports::DmarcSource) -> DmarcSourceView {
    DmarcSourceView {
        source: source.source,
        messages: source.messages,
        passed: source.passed,
        dkim_passed: source.dkim,
        spf_passed: source.spf,
        quarantined: source.quarantined,
        rejected: source.rejected,
        reporters: source.reporters,
    }
}

fn result_view(result: reports::TlsResult) -> TlsResultView {
    let reports::TlsResult { result, host, sessions, reporters } = result;
    TlsResultView { result, host, sessions, reporters }
}
