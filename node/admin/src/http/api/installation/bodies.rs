//! Handlers for message bodies.

use axum::Json;
use sterna_node_api::{BodiesView, RequestsView, VerifyBodiesQuery, VerifyView};
use sterna_storage_bodies::{Problem, RequestKind, VerifyOptions, VerifyReport};
use sterna_storage_transfer::OwnerNames;
use tokio::sync::watch;

use super::damage::owner_names;
use crate::http::caller::Caller;
use crate::http::error::ApiResult;
use crate::http::extract::ApiQuery;
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::state::Context;

/// Messages that a verification names for each damaged body.
const NAMED_MESSAGES: usize = 10;

/// Returns where bodies are stored, how many bodies are waiting to be packed, and statistics of this node's
/// requests to the object store.
pub(crate) async fn status(state: Context) -> ApiResult<Json<BodiesView>> {
    let waiting = state.bodies.pack_backlog().await?;
    let meter = state.bodies.bucket().meter();
    let requests = RequestKind::ALL.into_iter().map(|kind| {
        let traffic = meter.traffic(kind);
        RequestsView {
            kind: kind.name().to_owned(),
            requests: traffic.requests,
            faults: traffic.faults,
            sent_octets: traffic.sent_octets,
            received_octets: traffic.received_octets,
        }
    });
    Ok(Json(BodiesView {
        store: state.bodies.bucket().name().to_owned(),
        away: state.bodies.is_unavailable(),
        staged: waiting.bodies,
        staged_octets: waiting.octets,
        requests: requests.collect(),
        cost_microdollars: meter.cost_microdollars(),
    }))
}

/// Checks that each reference has a stored body, and that each stored body has a reference. Reports the
/// number of bodies checked so far.
pub(crate) async fn verify(
    state: Context,
    caller: Caller,
    query: ApiQuery<VerifyBodiesQuery>,
) -> ApiResult<Lines<VerifyView>> {
    let bodies = state.bodies.clone();
    let has_mail_access = caller.has_mail_access();
    let options = VerifyOptions { read_bodies: query.read };
    Ok(progress_response(async move |progress| {
        let (reached, mut looked_at) = watch::channel(0);
        let work = async move {
            bodies
                .verify(options, |report| {
                    reached.send_replace(report.bodies);
                })
                .await
        };
        let mut work = std::pin::pin!(work);
        loop {
            tokio::select! {
                biased;
                report = &mut work => return Ok(view(&report?, owner_names(&state, has_mail_access)).await),
                Ok(()) = looked_at.changed() => {
                    let bodies = *looked_at.borrow_and_update();
                    progress.done(bodies).await;
                }
            }
        }
    }))
}

/// Describes a problem, with the messages that it touches if their records can be read.
async fn describe(problem: &Problem, names: OwnerNames<'_>) -> String {
    let (messages, has_more) = match problem {
        Problem::Damaged { body, .. } => {
            names.describe_bodies(&[*body], NAMED_MESSAGES).await.unwrap_or_default()
        }
        Problem::Dangling { owner, .. } => {
            (Vec::from_iter(names.describe(*owner).await.ok().flatten()), false)
        }
        _ => (Vec::new(), false),
    };
    let mut messages = messages.join("; ");
    if has_more {
        messages += "; …";
    } else if messages.is_empty() {
        messages += "none found";
    }
    // The manual explains the first word, and scripts look for it.
    match problem {
        Problem::Damaged { body, what } => {
            format!("Damaged: messages cannot be read: {messages} (body {body}: {what})")
        }
        Problem::Dangling { body, .. } => {
            format!("Dangling: a message has no body: {messages} (body {body})")
        }
        Problem::Unreferenced { body } => format!("Unreferenced: no message needs the body {body}"),
        Problem::Orphan { object } => format!("Orphan: no message needs the object {object}"),
        Problem::Record { object, what } => {
            format!("Record: the space in the object {object} cannot be reclaimed: {what}")
        }
        Problem::Footer { object, what } => {
            format!("Footer: the end of the object {object} cannot be read: {what}")
        }
    }
}

async fn view(report: &VerifyReport, names: OwnerNames<'_>) -> VerifyView {
    let mut problems = Vec::new();
    for problem in &report.problems {
        problems.push(describe(problem, names).await);
    }
    VerifyView {
        bodies: report.bodies,
        octets: report.octets,
        staged: report.staged,
        references: report.references,
        objects: report.objects,
        problem_count: report.problem_count,
        problems,
    }
}
