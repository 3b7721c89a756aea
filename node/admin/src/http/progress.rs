//! Responses that report the progress of a long operation (NDJSON).

use std::convert::Infallible;

use axum::Extension;
use axum::body::Body;
use axum::http::header;
use axum::response::IntoResponse;
use bytes::Bytes;
use futures::FutureExt as _;
use serde::Serialize;
use sterna_gateway_net::budget;
use sterna_node_api::ProgressLine;
use tokio::sync::{mpsc, watch};

use super::cost::RunningJob;
use super::error::ApiResult;
use super::reply::Lines;

/// Number of progress lines buffered for a slow client. When the buffer is full, the operation waits.
const ADMIN_PROGRESS_LINES: usize = 64;

/// Sends the progress of a long operation.
pub(super) struct Progress {
    lines: mpsc::Sender<Bytes>,
}

impl Progress {
    /// Reports how many items are done. If the client has disconnected, the operation continues without it.
    pub(super) async fn done(&self, things: u64) {
        self.line(&ProgressLine::<()>::Done(things)).await;
    }

    /// Waits until the client has disconnected.
    pub(super) async fn closed(&self) {
        self.lines.closed().await;
    }

    /// Waits until the work is done. Meanwhile, sends the counts that arrive on `seen` to the client as
    /// progress.
    pub(super) async fn follow<T>(
        &self,
        mut seen: watch::Receiver<u64>,
        mut work: impl Future<Output = sterna_storage_types::Result<T>> + Unpin,
    ) -> ApiResult<T> {
        loop {
            tokio::select! {
                biased;
                outcome = &mut work => return Ok(outcome?),
                Ok(()) = seen.changed() => {
                    let done = *seen.borrow_and_update();
                    self.done(done).await;
                }
            }
        }
    }

    async fn line<T: Serialize>(&self, line: &ProgressLine<T>) {
        if let Ok(mut octets) = serde_json::to_vec(line) {
            octets.push(b'\n');
            // An error only means that the client has disconnected.
            let _ = self.lines.send(octets.into()).await;
        }
    }
}

/// Responds with NDJSON: lines of progress, then the result or the error. The work runs in a task of its own,
/// at the cost of the caller, and holds the slot and the memory of the request until it ends. The handler must
/// not await anything between this call and its return.
pub(super) fn progress_response<T, F>(work: impl FnOnce(std::sync::Arc<Progress>) -> F) -> Lines<T>
where
    T: Serialize + Send + Sync + 'static,
    F: Future<Output = ApiResult<T>> + Send + 'static,
{
    let (lines, receiver) = mpsc::channel(ADMIN_PROGRESS_LINES);
    let progress = std::sync::Arc::new(Progress { lines });
    let mut work = budget::long_work(work(progress.clone()));
    // The first poll binds the work to the payer of the request.
    let finished = (&mut work).now_or_never();
    let job = RunningJob::default();
    let running = job.clone();
    tokio::spawn(async move {
        let outcome = match finished {
            Some(outcome) => outcome,
            None => work.await,
        };
        let last = match outcome {
            Ok(result) => ProgressLine::Result(result),
            Err(failure) => ProgressLine::Error(failure.into_view()),
        };
        progress.line(&last).await;
        drop(running);
    });
    let stream = futures::stream::unfold(receiver, |mut receiver| async {
        receiver.recv().await.map(|line| (Ok::<_, Infallible>(line), receiver))
    });
    let headers = [(header::CONTENT_TYPE, "application/x-ndjson")];
    Lines::new((headers, Extension(job), Body::from_stream(stream)).into_response())
}
