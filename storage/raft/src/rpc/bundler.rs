//! Sends concurrent reads, or concurrent commits, to a voter in one call (`docs/develop/decisions.md#round-trips`).
//! Each request keeps its own response. If the call fails, all of them get its error, so the router knows of each
//! commit whether it was sent.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_types::{Error, spawn_detached};
use tokio::sync::{mpsc, oneshot};

use super::client::{CALL_TIMEOUT, GroupClient, Target};
use super::message::{BUNDLE_REQUESTS, BundleKind, Request, Response};
use crate::transport::{CallError, CallTimeouts, NodeId};

/// While fewer calls of its kind to its voter are running, a request leaves at once.
const DIRECT_CALLS: usize = 2;
/// Longest time for which a bundle waits for the end of running calls.
const BUNDLE_WAIT: Duration = Duration::from_millis(4);
/// Maximum size of a request in a bundle, in octets.
const BUNDLED_OCTETS: usize = 256 * 1024;
/// After a voter has not understood a bundle, requests travel alone for this long.
const BUNDLE_PAUSE: Duration = Duration::from_secs(10);

type LaneKey = (NodeId, BundleKind);

/// Sends the requests of a router to other nodes.
pub(super) struct Bundler {
    client: Arc<GroupClient>,
    lanes: Mutex<HashMap<LaneKey, Lane>>,
    /// When a voter last did not understand a bundle: it runs Sterna 1.1.
    refused: Mutex<Option<Instant>>,
}

/// The calls of one kind to one voter.
#[derive(Default)]
struct Lane {
    /// Includes the bundle that has not left yet.
    calls: usize,
    open: Option<OpenBundle>,
}

/// A bundle that takes further requests. Dropping it makes the bundle leave.
struct OpenBundle {
    requests: mpsc::Sender<Waiting>,
    _start: oneshot::Sender<()>,
}

struct Waiting {
    request: Bytes,
    timeout: Duration,
    outcome: oneshot::Sender<Outcome>,
}

enum Outcome {
    Called(Result<Bytes, CallError>),
    /// The request has had no effect, and its caller sends it alone.
    Alone(Option<Running>),
}

/// Guard that counts a call in its lane.
struct Running(Arc<Bundler>, LaneKey);

impl Drop for Running {
    fn drop(&mut self) {
        let mut lanes = self.0.lanes.lock();
        let Some(lane) = lanes.get_mut(&self.1) else { return };
        lane.calls -= 1;
        if lane.calls == 0 {
            lanes.remove(&self.1);
        } else if lane.calls <= DIRECT_CALLS {
            lane.open = None;
        }
    }
}

impl Bundler {
    pub(super) fn new(client: Arc<GroupClient>) -> Arc<Self> {
        Arc::new(Self { client, lanes: Mutex::default(), refused: Mutex::default() })
    }

    /// Like [`GroupClient::call`].
    pub(super) async fn call(
        self: &Arc<Self>,
        to: NodeId,
        call: &Request,
        timeouts: CallTimeouts,
    ) -> Result<Response, CallError> {
        let is_understood = self.refused.lock().is_none_or(|at| at.elapsed() > BUNDLE_PAUSE);
        // A request that is short of time cannot share the timeouts of others.
        let kind = call.bundle_kind().filter(|_| is_understood && timeouts.sending >= CALL_TIMEOUT);
        let mut running = kind.and_then(|kind| self.start_direct((to, kind)));
        if let Some(kind) = kind.filter(|_| running.is_none()) {
            match self.call_bundled((to, kind), call.encode(), timeouts.answer).await {
                Outcome::Called(response) => {
                    let response = Response::decode(&response?);
                    return response.map_err(|error| CallError::NoResponse(to, error.to_string()));
                }
                Outcome::Alone(counted) => running = counted,
            }
        }
        let response = self.client.call(Target::any_folder(to), call, timeouts).await;
        drop(running);
        response
    }

    fn start_direct(self: &Arc<Self>, key: LaneKey) -> Option<Running> {
        let mut lanes = self.lanes.lock();
        let lane = lanes.entry(key).or_default();
        (lane.calls < DIRECT_CALLS).then(|| {
            lane.calls += 1;
            Running(self.clone(), key)
        })
    }

    async fn call_bundled(self: &Arc<Self>, key: LaneKey, request: Bytes, timeout: Duration) -> Outcome {
        if request.len() > BUNDLED_OCTETS {
            return Outcome::Alone(None);
        }
        let (outcome, ended) = oneshot::channel();
        self.enqueue(key, Waiting { request, timeout, outcome });
        match tokio::time::timeout(timeout + BUNDLE_WAIT, ended).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) | Err(_) => Outcome::Called(Err(CallError::NoResponse(key.0, "timeout".into()))),
        }
    }

    fn enqueue(self: &Arc<Self>, key: LaneKey, waiting: Waiting) {
        let mut lanes = self.lanes.lock();
        let lane = lanes.entry(key).or_default();
        let first = match &lane.open {
            Some(open) => match open.requests.try_send(waiting) {
                Ok(()) => return,
                // That bundle is full, or has left.
                Err(refused) => refused.into_inner(),
            },
            None => waiting,
        };
        let (requests, mut others) = mpsc::channel(BUNDLE_REQUESTS - 1);
        let (start, started) = oneshot::channel();
        lane.calls += 1;
        lane.open = (lane.calls > DIRECT_CALLS).then_some(OpenBundle { requests, _start: start });
        drop(lanes);
        let running = Running(self.clone(), key);
        spawn_detached(async move {
            // The bundle leaves in either case.
            let _ = tokio::time::timeout(BUNDLE_WAIT, started).await;
            others.close();
            let mut bundle = vec![first];
            while let Some(waiting) = others.recv().await {
                bundle.push(waiting);
            }
            bundle.retain(|waiting| !waiting.outcome.is_closed());
            running.send(bundle).await;
        });
    }
}

impl Running {
    async fn send(self, mut bundle: Vec<Waiting>) {
        if bundle.len() < 2 {
            if let Some(only) = bundle.pop() {
                only.finish(Outcome::Alone(Some(self)));
            }
            return;
        }
        let (to, _) = self.1;
        let answer = bundle.iter().map(|waiting| waiting.timeout).fold(CALL_TIMEOUT, Duration::max);
        let timeouts = CallTimeouts { sending: CALL_TIMEOUT, answer };
        let call = Request::Bundle(bundle.iter().map(|waiting| waiting.request.clone()).collect());
        let shared = match self.0.client.call(Target::any_folder(to), &call, timeouts).await {
            Ok(Response::Bundle(responses)) if responses.len() == bundle.len() => {
                for (waiting, response) in bundle.into_iter().zip(responses) {
                    waiting.finish(Outcome::Called(Ok(response)));
                }
                return;
            }
            // A voter rejects a whole bundle only before it runs any of its requests.
            Ok(Response::Failed(Error::Invalid(_))) => {
                *self.0.refused.lock() = Some(Instant::now());
                None
            }
            Ok(Response::Failed(Error::Overloaded(_) | Error::Unavailable(_))) => None,
            Ok(_) => Some(CallError::NoResponse(to, "unexpected response".into())),
            Err(error) => Some(error),
        };
        for waiting in bundle {
            waiting.finish(shared.clone().map_or(Outcome::Alone(None), |error| Outcome::Called(Err(error))));
        }
    }
}

impl Waiting {
    fn finish(self, outcome: Outcome) {
        // A caller that has stopped waiting needs no response.
        drop(self.outcome.send(outcome));
    }
}
