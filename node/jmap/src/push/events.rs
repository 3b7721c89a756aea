//! Reports changes to clients that hold a connection open (RFC 8620 §7.3).

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, Stream, StreamExt as _};
use serde_json::Value;
use sterna_gateway_login::session_validity::{self, SessionValidity};
use sterna_node_driver::browser::{SessionId, still_opens_mail};
use sterna_storage_directory::{Account, Directory};
use sterna_storage_types::{Error, Result};
use tokio::time::Instant;

use super::feed::Feed;
use super::states::{self, TYPES};
use crate::context::{JmapContext, JmapServices};
use crate::protocol::request_budget::RequestBudget;

/// How long changes are collected before a client is notified of them.
pub(crate) const JMAP_PUSH_DELAY: Duration = Duration::from_millis(200);

/// Which events a client has requested.
#[derive(Debug, Clone)]
pub(crate) struct PushOptions {
    /// Types of objects to report; `None` means all types.
    pub(crate) types: Option<Vec<String>>,
    /// Whether the stream ends after the first change.
    pub(crate) ends_after_change: bool,
    /// Interval between pings; `None` means that no pings are sent.
    pub(crate) ping: Option<Duration>,
    /// Id of the last state that the client has seen, if it was connected before.
    pub(crate) last_id: Option<String>,
}

/// An event to send to the client.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum PushEvent {
    /// A `StateChange`, and the id of the new state.
    Change(Value, String),
    /// Shows that the connection works.
    Ping(Duration),
}

/// Follows the accounts of a user for one client.
struct Watcher {
    context: Arc<JmapContext>,
    account: Arc<Account>,
    mail_session: Option<SessionId>,
    options: PushOptions,
    feed: Feed,
    /// Hashes of the states that the client knows.
    known: Option<Vec<u64>>,
    last_event: Instant,
    is_over: bool,
}

/// Returns the stream of events for a client. The stream starts at the last state that the client has seen,
/// or now if there is no such state. The stream ends when the server shuts down or the session ends, which is
/// checked before each event.
pub(crate) async fn events(
    context: Arc<JmapContext>,
    account: Arc<Account>,
    mail_session: Option<SessionId>,
    mut options: PushOptions,
) -> Result<impl Stream<Item = PushEvent> + Send> {
    // The stream lasts long, so it keeps no more of the client's input than it needs.
    let known = options.last_id.take().as_deref().filter(|id| !id.is_empty()).map(states::hashes_of);
    options.types = options
        .types
        .map(|wanted| TYPES.into_iter().map(str::to_owned).filter(|name| wanted.contains(name)).collect());
    let last_event = Instant::now();
    let JmapServices { store, directory, groupware, .. } = &context.services;
    let groupware = states::wants_collections(options.types.as_deref()).then(|| groupware.clone());
    let feed = Feed::new(store.clone(), directory.clone(), groupware, account.id, None);
    let mut watcher =
        Watcher { context, account, mail_session, options, feed, known, last_event, is_over: false };
    let missed = watcher.changed().await?;
    let later = stream::unfold(watcher, |mut watcher| async move {
        let event = watcher.next().await?;
        Some((event, watcher))
    });
    Ok(stream::iter(missed).chain(later))
}

/// Returns whether the login of an open connection still holds, and updates its copy of the account. The connection
/// stays open while the directory cannot be read.
pub(crate) async fn is_logged_in(
    directory: &Directory,
    account: &mut Arc<Account>,
    mail_session: Option<SessionId>,
) -> bool {
    match session_validity::check(directory, account).await {
        SessionValidity::Revoked => return false,
        SessionValidity::Valid(current) => *account = current,
        SessionValidity::Unknown => {}
    }
    match mail_session {
        Some(id) => still_opens_mail(directory, account.id, id).await.unwrap_or(true),
        None => true,
    }
}

impl Watcher {
    async fn next(&mut self) -> Option<PushEvent> {
        if self.is_over {
            return None;
        }
        loop {
            let ping = self.options.ping;
            let ping_at = self.last_event + ping.unwrap_or_default();
            let drain = self.context.services.drain.clone();
            let is_ping = tokio::select! {
                () = drain.started() => return None,
                () = self.feed.changed() => false,
                () = tokio::time::sleep_until(ping_at), if ping.is_some() => true,
            };
            if !is_ping {
                // The delay combines several changes within a short time into one event.
                tokio::time::sleep(JMAP_PUSH_DELAY).await;
            }
            self.check_session().await?;
            if is_ping {
                self.last_event = Instant::now();
                return ping.map(PushEvent::Ping);
            }
            let changed = self.changed().await;
            // The session is checked again after the states are read, so that no later change is reported.
            self.check_session().await?;
            match changed {
                Ok(Some(event)) => return Some(event),
                Ok(None) => {}
                Err(error) => {
                    tracing::debug!(
                        %error, account = %self.account.id,
                        "cannot read the account's JMAP states for an event stream, will retry"
                    )
                }
            }
        }
    }

    /// Returns `None` if the session has ended.
    async fn check_session(&mut self) -> Option<()> {
        is_logged_in(&self.context.services.directory, &mut self.account, self.mail_session)
            .await
            .then_some(())
    }

    /// Returns the change since the last event, if there is one.
    async fn changed(&mut self) -> Result<Option<PushEvent>> {
        let Self { context, account, feed, .. } = self;
        let read = |budget: RequestBudget| async move { feed.read(&budget, account).await };
        let new = Box::pin(RequestBudget::run(&context.services.budget, read)).await;
        let new = new.map_err(|error| Error::Unavailable(format!("{error:?}").into()))?;
        let hashes = new.hashes();
        let id = states::event_id(&hashes);
        // A client that has named no earlier state gets no initial event. Such a client fetches the current
        // states itself.
        let Some(old) = self.known.replace(hashes) else { return Ok(None) };
        let changes = new.since(&old, self.options.types.as_deref());
        if changes.is_empty() {
            return Ok(None);
        }
        self.last_event = Instant::now();
        self.is_over = self.options.ends_after_change;
        Ok(Some(PushEvent::Change(states::state_change(&changes), id)))
    }
}
