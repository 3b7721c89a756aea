//! Handlers that show a move, its accounts and its report.

use std::sync::Arc;

use axum::Json;
use sterna_node_api::{
    DomainMoveView, ImportFailureView, MoveProgressView, MoveReportView, MovingAccountView, Page, PageQuery,
};
use sterna_storage_auxiliary::domain_moves::{
    Halt, MoveSnapshot, MoveSummary, MovingAccount, ProblemKind, Shortfall, Stage,
};
use sterna_storage_directory::{Account, DIRECTORY_PAGE_ITEMS, Domain};
use sterna_storage_types::{AccountId, DomainId, DomainName};

use crate::domain_move::roster;
use crate::http::api::domain::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::state::{ApiState, Context};

/// Default page size of the list of accounts.
const PAGE_ACCOUNTS: usize = 200;
/// Accounts on one page of the report of a domain's move. Each can have 90 kB.
///
/// Past the limit: the page ends.
const MOVE_REPORT_PAGE: usize = 25;

/// Returns a domain with its move, which may have ended.
async fn load(state: &ApiState, name: &DomainName) -> ApiResult<(Arc<Domain>, MoveSnapshot)> {
    let domain = load_or_404(state, name).await?;
    let snapshot = state.domain_moves.find(domain.id).await?;
    Ok((domain, snapshot.ok_or_else(|| ApiError::not_found(format!("move of {name}")))?))
}

/// Returns a domain with its move, unless that has ended.
pub(super) async fn load_unfinished(
    state: &ApiState,
    name: &DomainName,
) -> ApiResult<(Arc<Domain>, MoveSnapshot)> {
    let (domain, snapshot) = load(state, name).await?;
    match snapshot.job.has_ended {
        true => Err(ApiError::invalid(format!("the move of {name} has ended"))),
        false => Ok((domain, snapshot)),
    }
}

pub(crate) async fn show(state: Context, name: ApiPath<DomainName>) -> ApiResult<Json<DomainMoveView>> {
    view(&state, &name).await
}

pub(super) async fn view(state: &ApiState, name: &DomainName) -> ApiResult<Json<DomainMoveView>> {
    let (domain, snapshot) = load(state, name).await?;
    let sum = MoveSummary::of(&snapshot, &state.domain_moves.all_accounts(domain.id).await?);
    let job = &snapshot.job;
    let pause = match snapshot.halt() {
        Some(Halt::Ended) => None,
        Some(Halt::Paused) => Some(("administrator", "`sterna move resume` continues it")),
        Some(Halt::DataLoss) => Some((
            "data_loss",
            "this installation has returned to an earlier state. After a takeover, first merge the former primary \
             region. Then run `sterna move resume`, and repeat each `sterna move switch` and `sterna move back` of \
             the lost time",
        )),
        None => job.problem.as_ref().map(|problem| (problem.kind.name(), problem.text.as_str())),
    };
    let running = if pause.is_some() { "paused" } else { "running" };
    Ok(Json(DomainMoveView {
        host: job.source.host.clone(),
        port: job.source.port,
        connections: job.connections,
        state: if job.has_ended { "ended" } else { running }.to_owned(),
        reason: pause.map(|(reason, _)| reason.to_owned()),
        problem: pause.map(|(_, text)| text.to_owned()),
        stuck: sum.is_stuck(&snapshot),
        warnings: Vec::new(),
        accounts: sum.accounts,
        copied: sum.copied,
        incomplete: sum.incomplete,
        empty: sum.empty,
        switched: sum.switched,
        paused: sum.paused,
        passes_due: sum.due,
        progress: MoveProgressView {
            copied_messages: sum.copied_messages,
            copied_octets: sum.copied_octets,
            left_octets: Some(sum.left_octets).filter(|left| *left > 0 || sum.copied == sum.accounts),
            octets_per_second: sum.octets_per_second,
            left_seconds: sum.left_octets.checked_div(sum.octets_per_second),
        },
        tested: None,
    }))
}

pub(crate) async fn accounts(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<MovingAccountView>>> {
    let (domain, at) = load(&state, &name).await?;
    let limit = query.limit.unwrap_or(PAGE_ACCOUNTS).clamp(1, DIRECTORY_PAGE_ITEMS);
    let Page { items, next } = page(&state, domain.id, query.after.as_deref(), limit).await?;
    let has_mail = has_mail(&state, domain.id, &at, &items).await?;
    let importing = state.importing();
    let view = |(entry, account): &(MovingAccount, Arc<Account>)| {
        let problem = entry.problem.as_ref();
        let rate = if at.halt().is_none() { entry.octets_per_second } else { 0 };
        MovingAccountView {
            address: account.address.to_string(),
            stage: stage_name(entry).to_owned(),
            state: state_name(entry).to_owned(),
            reason: problem.map(|problem| match problem.kind {
                ProblemKind::Other if entry.failures == 0 => "incomplete".to_owned(),
                kind => kind.name().to_owned(),
            }),
            source_empty: entry.shortfall(has_mail) == Some(Shortfall::EmptySource),
            problem: problem.filter(|_| caller.has_mail_access()).map(|problem| problem.text.clone()),
            retry_seconds: problem.filter(|_| at.halt().is_none()).map(|_| entry.due.since(at.now).as_secs()),
            last_pass_seconds: entry.last_pass.map(|begun| at.now.since(begun).as_secs()),
            follows_deletions: entry.may_delete(&at),
            has_login: roster::has_login(&importing, account),
            gets_password: entry.owes_password,
            progress: MoveProgressView {
                copied_messages: entry.copied_messages,
                copied_octets: entry.copied_octets,
                left_octets: entry.left_octets,
                octets_per_second: rate,
                left_seconds: entry.left_octets.and_then(|left| left.checked_div(rate)),
            },
        }
    };
    Ok(Json(Page { items: items.iter().map(view).collect(), next }))
}

pub(crate) async fn report(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<MoveReportView>>> {
    let (domain, at) = load(&state, &name).await?;
    let limit = query.limit.unwrap_or(MOVE_REPORT_PAGE).clamp(1, MOVE_REPORT_PAGE);
    let Page { items, next } = page(&state, domain.id, query.after.as_deref(), limit).await?;
    let has_mail = has_mail(&state, domain.id, &at, &items).await?;
    let mut views = Vec::new();
    for (entry, account) in items {
        let stored = state.domain_moves.report(domain.id, entry.id).await?;
        let compared = stored.is_some();
        let mut report = stored.unwrap_or_default();
        // The list names folders and scripts.
        if !state.administration.covers_account(caller.actor(), entry.id).await? {
            report.is_shortened |= !std::mem::take(&mut report.left_behind).is_empty();
        }
        let shortfall = entry.shortfall(has_mail).filter(|_| compared);
        let verdict = shortfall.map(|shortfall| (String::new(), shortfall_text(shortfall).to_owned()));
        let lines = verdict.into_iter().chain(report.left_behind);
        views.push(MoveReportView {
            address: account.address.to_string(),
            state: state_name(&entry).to_owned(),
            compared,
            folders: report.folders,
            there: report.there,
            here: report.here,
            missing: report.missing,
            scripts: report.scripts,
            shares: report.shares,
            objects: report.objects,
            left_behind: lines.map(|(name, reason)| ImportFailureView { name, reason }).collect(),
            shortened: report.is_shortened,
        });
    }
    Ok(Json(Page { items: views, next }))
}

/// Returns a page of the accounts of a move that are still in the domain.
async fn page(
    state: &ApiState,
    domain: DomainId,
    after: Option<&str>,
    limit: usize,
) -> ApiResult<Page<(MovingAccount, Arc<Account>)>> {
    let after = after.map(str::parse::<u64>).transpose();
    let after = after.map_err(|_| ApiError::invalid("after: not an id").in_field("after"))?;
    let entries = state.domain_moves.accounts(domain, after.map(AccountId), limit).await?;
    let next = entries.last().filter(|_| entries.len() == limit).map(|last| last.id.to_string());
    let mut items = Vec::new();
    for entry in entries {
        let account = state.directory.account(entry.id).await?.filter(|account| account.domain == domain);
        items.extend(account.map(|account| (entry, account)));
    }
    Ok(Page { items, next })
}

/// Returns whether any account of the move has mail. Reads all of them only if none on the page has.
async fn has_mail(
    state: &ApiState,
    domain: DomainId,
    at: &MoveSnapshot,
    page: &[(MovingAccount, Arc<Account>)],
) -> ApiResult<bool> {
    Ok(page.iter().any(|(entry, _)| entry.copied_messages > 0)
        || MoveSummary::of(at, &state.domain_moves.all_accounts(domain).await?).has_mail())
}

pub(super) fn shortfall_text(shortfall: Shortfall) -> &'static str {
    match shortfall {
        Shortfall::FirstCopy => "its first copy is not complete",
        Shortfall::Failed => "its last pass has failed",
        Shortfall::Incomplete => "its copy is incomplete",
        Shortfall::EmptySource => "the old server shows no mail for it, so its login there may be wrong",
    }
}

fn stage_name(entry: &MovingAccount) -> &'static str {
    match entry.stage {
        Stage::Following if entry.last_pass.is_some() => "following",
        Stage::Following if entry.left_octets.is_some() => "copying",
        Stage::Following => "waiting",
        Stage::Switching => "switching",
        Stage::Switched => "switched",
        Stage::GoingBack => "going_back",
    }
}

fn state_name(entry: &MovingAccount) -> &'static str {
    if entry.problem.is_some() { "paused" } else { stage_name(entry) }
}
