//! Watches on a node without a replica. One open call to a voter returns the fingerprints of all changed keys,
//! and this node matches them with its watches. The voter keeps no state for the node, so any voter can
//! continue the feed.
//!
//! The call names the watched keys, and the voter delays its response until one of them changes. The response still
//! has all changes, so the filter only decides when they arrive. A watch that the open call does not name starts a
//! second call, without a filter.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_kv::Version;
use sterna_storage_types::{Error, Result, spawn_detached};
use tokio::sync::{Notify, oneshot};

use crate::recent_changes::{ChangedKeys, RecentChanges, fingerprint, fingerprints_in};
use crate::rpc::message::{ChangesOf, Request, Response};
use crate::rpc::router::{Router, WATCH_POLL_TIMEOUT};

/// Shortest time between the starts of two calls, so that their number does not grow with the commits.
const CALL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a call is retried. It allows for a silent voter, and then for a whole call to another one.
const FEED_TIMEOUT: Duration = WATCH_POLL_TIMEOUT.saturating_mul(3);
/// If no voter answers, watches wait this long and then complete spuriously.
const FAILURE_PAUSE: Duration = Duration::from_secs(1);
/// Maximum watches for which a call has a filter. With more, the voter answers after each change.
const FILTER_KEYS: usize = 1024;
/// How long calls have no filter after one was of no use. A voter holds an abandoned call until its timeout.
const FILTER_PAUSE: Duration = Duration::from_secs(1);

/// The watches of a node on one group.
pub(crate) struct ChangeFeed {
    route: Arc<Router>,
    state: Mutex<FeedState>,
    /// Notified when a watch begins.
    registered: Notify,
}

#[derive(Default)]
struct FeedState {
    /// `None` while no task reads the feed.
    recent: Option<RecentChanges>,
    watchers: BTreeMap<WatcherId, Watcher>,
    next_number: u64,
}

/// The fingerprint of the watched key, and a serial number.
type WatcherId = (u32, u64);

struct Watcher {
    key: Bytes,
    at: Version,
    /// Dropping it completes the watch.
    _waiting: oneshot::Sender<()>,
}

/// Removes a watcher when its watch is dropped.
struct Registration<'f>(&'f ChangeFeed, WatcherId);

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        self.0.state.lock().watchers.remove(&self.1);
    }
}

impl ChangeFeed {
    pub(crate) fn new(route: Arc<Router>) -> Arc<Self> {
        Arc::new(Self { route, state: Mutex::default(), registered: Notify::new() })
    }

    /// Waits until the key may have changed after version `at`.
    pub(crate) async fn changed(self: &Arc<Self>, key: Bytes, at: Version) {
        let (waiting, ended) = oneshot::channel();
        if let Some(_registration) = self.register(Watcher { key, at, _waiting: waiting }) {
            // The sender is only ever dropped.
            let _ = ended.await;
        }
    }

    /// Returns the version up to which the feed has been read, if it is being read.
    pub(crate) fn position(&self) -> Option<Version> {
        self.state.lock().recent.as_ref().map(RecentChanges::newest)
    }

    /// Completes all watches.
    pub(crate) fn end_watches(&self) {
        self.state.lock().watchers.clear();
    }

    /// Returns `None` if the key may have changed already.
    fn register(self: &Arc<Self>, watcher: Watcher) -> Option<Registration<'_>> {
        let mut state = self.state.lock();
        let recent = state.recent.get_or_insert_with(|| {
            spawn_detached(self.clone().follow(watcher.at));
            RecentChanges::new(watcher.at)
        });
        if recent.after(watcher.at)?.any(|changed| changed.may_include(&watcher.key)) {
            return None;
        }
        state.next_number += 1;
        let id = (fingerprint(&watcher.key), state.next_number);
        state.watchers.insert(id, watcher);
        self.registered.notify_one();
        Some(Registration(self, id))
    }

    /// Reads the feed until nobody watches or changes were missed.
    async fn follow(self: Arc<Self>, first: Version) {
        let mut next = Some(first);
        let mut earlier = BTreeSet::new();
        let mut filter_from = Instant::now();
        while let Some(after) = next {
            let pause = tokio::time::sleep(CALL_INTERVAL);
            let watched = self.state.lock().filter().filter(|_| Instant::now() >= filter_from);
            let response = match watched {
                Some(mut watched) => {
                    watched.append(&mut earlier);
                    self.call_filtered(ChangesOf { after, watched }, &mut filter_from).await
                }
                None => self.call(Request::Changes(after)).await,
            };
            let changes = match response {
                Ok(Response::Changes(changes)) => changes,
                Ok(_) => None,
                Err(error) => {
                    tracing::debug!(%error, "cannot read the change feed");
                    tokio::time::sleep(FAILURE_PAUSE).await;
                    None
                }
            };
            // The watches that complete now stay in the filter, because most of them begin again.
            earlier = self.state.lock().filter().unwrap_or_default();
            next = self.state.lock().advance(changes);
            pause.await;
        }
    }

    async fn call(&self, request: Request) -> Result<Response> {
        self.route.call_any(&request, FEED_TIMEOUT).await
    }

    /// Calls with a filter. If a new watch is outside it or the voter refuses it, also calls without one, returns
    /// the first response, and postpones `filter_from`.
    async fn call_filtered(&self, request: ChangesOf, filter_from: &mut Instant) -> Result<Response> {
        let ChangesOf { after, watched } = request.clone();
        let mut filtered = pin!(self.call(Request::ChangesOf(request)));
        let is_open = tokio::select! {
            biased;
            () = self.wait_for_watch_outside(&watched) => true,
            response = &mut filtered => match response {
                Err(Error::Invalid(_)) => false,
                response => return response,
            },
        };
        *filter_from = Instant::now() + FILTER_PAUSE;
        tokio::select! {
            Ok(response) = &mut filtered, if is_open => Ok(response),
            response = self.call(Request::Changes(after)) => response,
        }
    }

    async fn wait_for_watch_outside(&self, watched: &BTreeSet<u32>) {
        while self.state.lock().is_within(watched) {
            self.registered.notified().await;
        }
    }
}

impl FeedState {
    /// Returns the fingerprints of the watched keys, unless they are too many.
    fn filter(&self) -> Option<BTreeSet<u32>> {
        (self.watchers.len() <= FILTER_KEYS).then(|| self.watchers.keys().map(|id| id.0).collect())
    }

    fn is_within(&self, watched: &BTreeSet<u32>) -> bool {
        self.watchers.len() <= FILTER_KEYS && self.watchers.keys().all(|id| watched.contains(&id.0))
    }

    /// Completes the watches on changed keys, or all of them if the changes are unknown. Returns the version
    /// after which the feed continues, unless it ends.
    fn advance(&mut self, changes: Option<Vec<ChangedKeys>>) -> Option<Version> {
        let mut recent = self.recent.take()?;
        let Some(changes) = changes.filter(|_| !self.watchers.is_empty()) else {
            self.watchers.clear();
            return None;
        };
        for changed in changes {
            self.complete(&changed);
            recent.push(changed, Instant::now());
        }
        Some(self.recent.insert(recent).newest())
    }

    fn complete(&mut self, changed: &ChangedKeys) {
        let between = |first: u32, last: u32| self.watchers.range((first, 0)..=(last, u64::MAX));
        let written = changed.fingerprints.iter().flat_map(|fingerprint| between(*fingerprint, *fingerprint));
        let cleared = changed.cleared.iter().flat_map(|range| {
            let (first, last) = fingerprints_in(range).into_inner();
            between(first, last).filter(|(_, watcher)| range.contains(&watcher.key))
        });
        let affected = written.chain(cleared).filter(|(_, watcher)| watcher.at < changed.version);
        for id in affected.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.watchers.remove(&id);
        }
    }
}
