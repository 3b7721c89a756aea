//! Handlers for message bodies.

use axum::Json;
use sterna_node_api::{BodiesView, RequestsView, VerifyBodiesQuery, VerifyView};
use sterna_storage_bodies::{RequestKind, VerifyOptions, VerifyReport};
use tokio::sync::watch;

use crate::http::error::ApiResult;
use crate::http::extract::ApiQuery;
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::state::Context;

/// Returns where bodies are stored, how many bodies are waiting to be packed, and statistics of this node's
/// requests to the object store.
pub(in crate::http) async fn status(state: Context) -> ApiResult<Json<BodiesView>> {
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
pub(in crate::http) async fn verify(
    state: Context,
    query: ApiQuery<VerifyBodiesQuery>,
) -> ApiResult<Lines<VerifyView>> {
    let bodies = state.bodies.clone();
    let options = VerifyOptions { read_bodies: query.0.read };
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
                report = &mut work => return Ok(view(&report?)),
                Ok(()) = looked_at.changed() => {
                    let bodies = *looked_at.borrow_and_update();
                    progress.done(bodies).await;
                }
            }
        }
    }))
}

fn view(report: &VerifyReport) -> VerifyView {
    VerifyView {
        bodies: report.bodies,
        octets: report.octets,
        staged: report.staged,
        references: report.references,
        objects: report.objects,
        problem_count: report.problem_count,
        problems: report.problems.iter().map(|problem| format!("{problem:?}")).collect(),
    }
}
