//! Responses that report the progress of a long operation (NDJSON).

use std::convert::Infallible;
use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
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
        self.send(encode(&ProgressLine::<()>::Done(things))).await;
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

    async fn send(&self, line: Option<Bytes>) {
        if let Some(line) = line {
            // An error only means that the client has disconnected.
            let _ = self.lines.send(line).await;
        }
    }
}

fn encode<T: Serialize>(line: &ProgressLine<T>) -> Option<Bytes> {
    let mut octets = serde_json::to_vec(line).ok()?;
    octets.push(b'\n');
    Some(octets.into())
}

/// Responds with NDJSON: lines of progress, then the result or the error. The work runs in a task of its own,
/// at the cost of the caller, and holds the slot and the memory of the request until it ends. The handler must
/// not await anything between this call and its return.
pub(super) fn progress_response<T, F>(work: impl FnOnce(Arc<Progress>) -> F) -> Lines<T>
where
    T: Serialize + Send + Sync + 'static,
    F: Future<Output = ApiResult<T>> + Send + 'static,
{
    let (lines, receiver) = mpsc::channel(ADMIN_PROGRESS_LINES);
    let progress = Arc::new(Progress { lines });
    let last_line = work(progress.clone()).map(|outcome| match outcome {
        Ok(result) => encode(&ProgressLine::Result(result)),
        Err(failure) => encode(&ProgressLine::<()>::Error(failure.into_view())),
    });
    Lines::new(start(Box::pin(last_line), progress, receiver))
}

/// Starts the work, which ends with the last line, and returns the response that reads from `receiver`.
fn start(
    work: BoxFuture<'static, Option<Bytes>>,
    progress: Arc<Progress>,
    receiver: mpsc::Receiver<Bytes>,
) -> Response {
    let mut work = budget::long_work(work);
    // The first poll binds the work to the payer of the request.
    let finished = (&mut work).now_or_never();
    let job = RunningJob::default();
    let running = job.clone();
    tokio::spawn(async move {
        let last_line = match finished {
            Some(line) => line,
            None => work.await,
        };
        progress.send(last_line).await;
        drop(running);
    });
    let stream = futures::stream::unfold(receiver, |mut receiver| async {
        receiver.recv().await.map(|line| (Ok::<_, Infallible>(line), receiver))
    });
    let headers = [(header::CONTENT_TYPE, "application/x-ndjson")];
    (headers, Extension(job), Body::from_stream(stream)).into_response()
}
