//! Reports changes to clients that hold a connection open (RFC 8620 §7.3).

use std::sync::Arc;
use std::time::Duration;

use futures::future::select_all;
use futures::stream::{self, Stream, StreamExt as _};
use serde_json::Value;
use sterna_gateway_login::session_validity::{self, SessionValidity};
use sterna_gateway_net::budget;
use sterna_storage_stores::directory::Account;
use sterna_storage_stores::mailstore::View;
use sterna_storage_types::{Error, Result};
use tokio::sync::watch;
use tokio::time::Instant;

use super::states::{States, TYPES};
use crate::context::JmapContext;

/// Interval at which an event stream looks for changes that it was not notified of, and checks whether its
/// account still exists.
pub(crate) const JMAP_PUSH_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// How long changes are collected before a client is notified of them.
pub(crate) const JMAP_PUSH_DELAY: Duration = Duration::from_millis(200);
/// Maximum number of mailboxes that one event stream watches. Changes in further mailboxes are found only by
/// polling, every [`JMAP_PUSH_CHECK_INTERVAL`].
const JMAP_WATCHED_MAILBOXES: usize = 100;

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

/// Watches the mailboxes of an account.
struct Watcher {
    context: Arc<JmapContext>,
    account: Arc<Account>,
    options: PushOptions,
    known: Option<States>,
    /// The view and change signal of each watched mailbox. A view must stay open to notice the commits of
    /// other nodes.
    watched: Vec<(Arc<View>, watch::Receiver<u64>)>,
    last_event: Instant,
    is_over: bool,
}

/// Returns the stream of events for a client. The stream starts at the last state that the client has seen,
/// or now if there is no such state. The stream ends when the server shuts down or the session ends, which is
/// checked before each event.
pub(crate) async fn events(
    context: Arc<JmapContext>,
    account: Arc<Account>,
    mut options: PushOptions,
) -> Result<impl Stream<Item = PushEvent> + Send> {
    // The stream lasts long, so it keeps no more of the client's input than it needs.
    let known = options.last_id.take().as_deref().and_then(States::from_id);
    options.types = options
        .types
        .map(|wanted| TYPES.into_iter().map(str::to_owned).filter(|name| wanted.contains(name)).collect());
    let last_event = Instant::now();
    let mut watcher =
        Watcher { context, account, options, known, watched: Vec::new(), last_event, is_over: false };
    let missed = watcher.changed().await?;
    let later = stream::unfold(watcher, |mut watcher| async move {
        let event = watcher.next().await?;
        Some((event, watcher))
    });
    Ok(stream::iter(missed).chain(later))
}

impl Watcher {
    async fn next(&mut self) -> Option<PushEvent> {
        if self.is_over {
            return None;
        }
        loop {
            let changed = self.changed().await;
            // The session is checked after the states are read, so that no later change is reported.
            self.check_session().await?;
            match changed {
                Ok(Some(event)) => return Some(event),
                Ok(None) => {}
                Err(Error::NotFound(_)) => return None,
                Err(error) => {
                    tracing::debug!(
                        %error, account = %self.account.id,
                        "cannot read the account's JMAP states for an event stream, will retry"
                    )
                }
            }
            let ping_at = self.options.ping.map(|interval| self.last_event + interval);
            let check_at = Instant::now() + JMAP_PUSH_CHECK_INTERVAL;
            let drain = self.context.services.drain.clone();
            tokio::select! {
                () = drain.started() => return None,
                () = any_change(&mut self.watched) => {
                    // The delay combines several changes within a short time into one event.
                    tokio::time::sleep(JMAP_PUSH_DELAY).await;
                }
                () = tokio::time::sleep_until(ping_at.unwrap_or(check_at).min(check_at)) => {
                    if let (Some(at), Some(interval)) = (ping_at, self.options.ping) && at <= Instant::now() {
                        self.check_session().await?;
                        self.last_event = Instant::now();
                        return Some(PushEvent::Ping(interval));
                    }
                }
            }
        }
    }

    /// Returns `None` if the session has ended.
    async fn check_session(&mut self) -> Option<()> {
        match session_validity::check(&self.context.services.directory, &self.account).await {
            SessionValidity::Revoked => return None,
            SessionValidity::Valid(account) => self.account = account,
            SessionValidity::Unknown => {}
        }
        Some(())
    }

    /// Returns the change since the last event, if there is one. Also starts watching new mailboxes.
    async fn changed(&mut self) -> Result<Option<PushEvent>> {
        // The watches are set before the states are read, so that no change is missed.
        self.watch().await?;
        let new = budget::long_work(States::read(&self.context.services.store, self.account.id)).await?;
        // A client that has named no earlier state gets no initial event. Such a client fetches the current
        // states itself.
        let old = self.known.replace(new.clone());
        let Some(old) = old.filter(|old| *old != new) else { return Ok(None) };
        let change = new.since(&old.hashes(), self.account.id, self.options.types.as_deref());
        Ok(change.map(|change| {
            self.last_event = Instant::now();
            self.is_over = self.options.ends_after_change;
            PushEvent::Change(change, new.id())
        }))
    }

    async fn watch(&mut self) -> Result<()> {
        let store = &self.context.services.store;
        let mailboxes = store.mailboxes(self.account.id).await?;
        self.watched.retain(|(view, _)| mailboxes.iter().any(|mailbox| mailbox.id == view.mailbox()));
        // Mailboxes beyond the limit are not watched. Their changes are found by the periodic check.
        for mailbox in mailboxes.iter().take(JMAP_WATCHED_MAILBOXES) {
            if self.watched.iter().any(|(view, _)| view.mailbox() == mailbox.id) {
                continue;
            }
            match store.open(self.account.id, mailbox.id).await {
                Ok(view) => {
                    let mut changes = view.subscribe();
                    changes.mark_unchanged();
                    self.watched.push((view, changes));
                }
                Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Waits for a change of any mailbox.
async fn any_change(watched: &mut [(Arc<View>, watch::Receiver<u64>)]) {
    if watched.is_empty() {
        return std::future::pending().await;
    }
    let changes = watched.iter_mut().map(|(_, changes)| Box::pin(async { drop(changes.changed().await) }));
    select_all(changes).await;
}
