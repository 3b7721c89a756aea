//! Handlers for the stored result of `sterna doctor`, and for accepted findings.

use axum::Json;
use sterna_node_api::{
    AcceptanceView, Empty, FindingsQuery, LastRunView, Page, PageQuery, StoredFindingView, SubjectView,
};
use sterna_node_operations::doctor::DOCTOR_PAGE_SUBJECTS;
use sterna_node_operations::doctor::{Doctor, Finding, State, Tally};
use sterna_storage_auxiliary::doctor::{Acceptance, StoredFinding, SubjectFindings};
use sterna_storage_types::Timestamp;
use tokio::sync::watch;

use super::checks::CheckedInstallation;
use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::state::Context;

/// Maximum length of each text field in an operator's request to accept a doctor finding, in octets. These
/// fields are the subject (such as a domain or host), the name of the check, and the note.
///
/// Past the limit: the request is refused: `400`.
pub(crate) const DOCTOR_TEXT_OCTETS: usize = 400;

pub(crate) async fn last(state: Context) -> ApiResult<Json<LastRunView>> {
    Ok(Json(last_run(&state.doctor).await?))
}

async fn last_run(doctor: &Doctor) -> ApiResult<LastRunView> {
    let Tally { problems, unknown, accepted, alerts } = doctor.tally().await?;
    let last = doctor.store().last_run().await?;
    let (started, node, domains) =
        last.map_or((None, None, 0), |run| (Some(run.started), run.node, run.domains));
    Ok(LastRunView { started, node, domains, problems, unknown, accepted, alerts })
}

/// Runs all checks and stores the result. Reports the number of domains checked so far.
pub(crate) async fn run(state: Context) -> ApiResult<Lines<LastRunView>> {
    let previous = state.doctor.store().last_run().await?;
    let state = state.0;
    Ok(progress_response(async move |progress| {
        let (done, seen) = watch::channel(0);
        progress
            .follow(
                seen,
                Box::pin(state.doctor.run(
                    &CheckedInstallation(state.clone()),
                    previous,
                    Timestamp::now(),
                    done,
                )),
            )
            .await?;
        last_run(&state.doctor).await
    }))
}

/// Lists the stored findings by subject. If the filter `attention` is set, a page may be empty although more
/// pages follow.
pub(crate) async fn findings(
    state: Context,
    query: ApiQuery<FindingsQuery>,
) -> ApiResult<Json<Page<SubjectView>>> {
    let FindingsQuery { after, limit, attention } = query.0;
    if after.as_ref().is_some_and(|after| after.len() > DOCTOR_TEXT_OCTETS) {
        return Err(ApiError::invalid("`after` must be the `next` value of a page").in_field("after"));
    }
    let limit = limit.unwrap_or(DOCTOR_PAGE_SUBJECTS).clamp(1, DOCTOR_PAGE_SUBJECTS);
    let stored = state.doctor.store().subjects(after.as_deref(), limit).await?;
    let next = stored.get(limit - 1).map(|last| last.subject.clone());
    let accepted = state.doctor.accepted_ids().await?;
    let view = |SubjectFindings { subject, findings }: SubjectFindings| {
        let view = |stored: StoredFinding| {
            let StoredFinding { id, check, state, text, cure, runs, is_confirmed, phrases, .. } = stored;
            let phrases = serde_json::from_str(&phrases).unwrap_or_default();
            let accepted = accepted.contains(&id);
            let state = State::named(&state);
            let subject = subject.clone();
            let finding = Finding { id, subject, check, state, text, cure, accepted, phrases };
            StoredFindingView { finding, runs, alert: is_confirmed && !accepted }
        };
        let mut findings: Vec<_> = findings.into_iter().map(view).collect();
        findings.retain(|one| attention != Some(true) || one.finding.state.needs_attention());
        (!findings.is_empty()).then_some(SubjectView { subject, findings })
    };
    Ok(Json(Page { items: stored.into_iter().filter_map(view).collect(), next }))
}

pub(crate) async fn accepted(
    state: Context,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<AcceptanceView>>> {
    let PageQuery { after, limit } = query.0;
    let limit = limit.unwrap_or(ADMIN_PAGE_ITEMS).max(1);
    let mut all = state.doctor.store().acceptances().await?;
    all.retain(|one| Some(&one.id) > after.as_ref());
    let next = (all.len() > limit).then(|| all[limit - 1].id.clone());
    let view = |Acceptance { id, subject, check, note }| AcceptanceView { id, subject, check, note };
    Ok(Json(Page { items: all.into_iter().take(limit).map(view).collect(), next }))
}

/// Accepts a finding. The finding does not have to be a stored one, because it may come from a check that
/// the command line ran itself.
pub(crate) async fn accept(
    state: Context,
    given: ApiJson<AcceptanceView>,
) -> ApiResult<Json<AcceptanceView>> {
    let AcceptanceView { id, subject, check, note } = given.0.clone();
    check_id(&id)?;
    for (field, text) in [("subject", &subject), ("check", &check), ("note", &note)] {
        if text.len() > DOCTOR_TEXT_OCTETS || text.contains(char::is_control) {
            return Err(ApiError::invalid(format!(
                "{field} must be one line of at most {DOCTOR_TEXT_OCTETS} octets"
            )));
        }
    }
    state.doctor.store().accept(&Acceptance { id, subject, check, note }).await?;
    Ok(Json(given.0))
}

pub(crate) async fn reopen(state: Context, id: ApiPath<String>) -> ApiResult<Json<Empty>> {
    check_id(&id)?;
    state.doctor.store().reopen(&id).await?;
    Ok(Json(Empty {}))
}

fn check_id(id: &str) -> ApiResult<()> {
    if Finding::is_id(id) {
        Ok(())
    } else {
        Err(ApiError::invalid("id is not the id of a finding").in_field("id"))
    }
}
