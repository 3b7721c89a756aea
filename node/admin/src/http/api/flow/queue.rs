//! Handlers for the mail queue.

use axum::Json;
use schemars::{Schema, SchemaGenerator, json_schema};
use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::envelope::{self, Recipient};
use sterna_gateway_delivery::trace::steps;
use sterna_gateway_delivery::withheld::release_queued;
use sterna_node_api::{CountsView, Empty, FailureView, Page, PageQuery, QueueView, RecipientView};
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::queue::{ListedEntry, Queue};
use sterna_storage_types::{DomainId, Error, QueueId, Result, Timestamp};

use super::queue_scope;
use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::caller::Caller;
use crate::http::describe::PathParameters;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiPath;
use crate::http::reply::{AuditObjects, Naming};
use crate::http::state::{ApiState, Context};

/// Returns one page of a queue.
pub(in crate::http::api) async fn page_of(
    queue: &Queue,
    query: PageQuery,
) -> ApiResult<Json<Page<QueueView>>> {
    let after = query.after.as_deref().map(str::parse::<QueueId>).transpose()?;
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS).max(1);
    let listed = queue.list(after, limit).await?;
    // A page may hold fewer entries than requested if the entries are large. So a short page does not mark
    // the end of the queue; only an empty page does.
    let next = listed.last().map(|last| last.entry.id.to_string());
    let people = DisplayClock::of(queue);
    Ok(Json(Page { items: listed.iter().map(|one| view(one, people)).collect(), next }))
}

pub(crate) async fn show(state: Context, caller: Caller, id: ApiPath<String>) -> ApiResult<Json<QueueView>> {
    Ok(Json(view(&visible_entry(&state, &caller, id.0.parse()?).await?, DisplayClock::of(&state.queue))))
}

/// Applies an action to a message that the caller may see. Returns its id, and the objects for the audit log.
async fn act(
    state: &ApiState,
    caller: &Caller,
    id: &str,
    action: Action,
) -> ApiResult<(QueueId, AuditObjects)> {
    let id: QueueId = id.parse()?;
    if !caller.is_server_admin() {
        visible_entry(state, caller, id).await?;
    }
    // A damaged entry has no known sender, and can still be changed.
    let objects = AuditObjects(sender_names(state, id).await.unwrap_or_default());
    refund_released(state, caller, action, id).await?;
    carry_out(state, action, id).await?;
    Ok((id, objects))
}

/// Takes a message that an hourly limit holds off the daily count, if an administrator of the server releases it. Any
/// other could get around the daily limit in this way.
pub(super) async fn refund_released(
    state: &ApiState,
    caller: &Caller,
    action: Action,
    id: QueueId,
) -> Result<()> {
    if !matches!(action, Action::Release) || !caller.is_server_admin() {
        return Ok(());
    }
    match state.queue.refund(id).await {
        Err(Error::NotFound(_)) => Ok(()),
        refunded => refunded,
    }
}

/// Returns what the caller may see of a message. A hidden message gives the same error as a missing one.
async fn visible_entry(state: &ApiState, caller: &Caller, id: QueueId) -> ApiResult<ListedEntry> {
    let entry = match state.queue.entry(id).await {
        Err(Error::NotFound(_)) if !caller.is_server_admin() => None,
        entry => queue_scope::visible(&state.directory, caller, entry?).await?,
    };
    entry.ok_or_else(|| ApiError::not_found(format!("message {id}")))
}

/// Returns the domain that has sent a message, and the sender's address if it is in that domain.
async fn sender_names(state: &ApiState, id: QueueId) -> Result<Vec<String>> {
    let listed = state.queue.entry(id).await?;
    let Some(domain) = audited_domain(state, &listed).await? else { return Ok(Vec::new()) };
    let Some(domain) = state.directory.domain_by_id(domain).await? else { return Ok(Vec::new()) };
    let sender = Envelope::decode(&listed.entry.payload)?.sender.and_then(|sender| sender.address());
    let sender = sender.filter(|sender| *sender.domain() == domain.name).map(|sender| sender.to_string());
    Ok([domain.name.to_string()].into_iter().chain(sender).collect())
}

/// Returns the domain in whose audit log an action on this message belongs.
pub(super) async fn audited_domain(state: &ApiState, listed: &ListedEntry) -> Result<Option<DomainId>> {
    match Envelope::decode(&listed.entry.payload) {
        Ok(envelope) if !queue_scope::is_archive_copy(&envelope) => {
            queue_scope::sending_domain(&state.directory, listed.entry.id, &envelope).await
        }
        _ => Ok(None),
    }
}

pub(crate) async fn counts(state: Context) -> ApiResult<Json<CountsView>> {
    Ok(Json(counts_of(&state.queue).await?))
}

/// Counts the messages of a queue.
pub(in crate::http::api) async fn counts_of(queue: &Queue) -> ApiResult<CountsView> {
    let counts = queue.counts().await?;
    let entries = counts.entries;
    let claimed = counts.claimed;
    let held = counts.held;
    let people = DisplayClock::of(queue);
    let oldest = counts.oldest.map(|oldest| people.to_wall_clock(oldest));
    Ok(CountsView { entries, claimed, held, oldest })
}

pub(crate) async fn hold(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
) -> ApiResult<Naming<Json<Empty>>> {
    let (id, objects) = act(&state, &caller, &id, Action::Hold).await?;
    tracing::info!(%id, "message held");
    Ok(Naming(objects, Json(Empty {})))
}

pub(crate) async fn release(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
) -> ApiResult<Naming<Json<Empty>>> {
    let (id, objects) = act(&state, &caller, &id, Action::Release).await?;
    tracing::info!(%id, "held message released");
    Ok(Naming(objects, Json(Empty {})))
}

pub(crate) async fn retry(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
) -> ApiResult<Naming<Json<Empty>>> {
    let (id, objects) = act(&state, &caller, &id, Action::Retry).await?;
    tracing::info!(%id, "message scheduled for immediate delivery");
    Ok(Naming(objects, Json(Empty {})))
}

pub(crate) async fn cancel(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
) -> ApiResult<Naming<Json<Empty>>> {
    let (id, objects) = act(&state, &caller, &id, Action::Cancel).await?;
    tracing::info!(%id, "message removed from the queue");
    Ok(Naming(objects, Json(Empty {})))
}

/// What an administrator can do with a queued message.
#[derive(Debug, Clone, Copy, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Action {
    Hold,
    Release,
    Retry,
    Cancel,
}

impl PathParameters for Action {
    fn schemas(_: &mut SchemaGenerator) -> Vec<Schema> {
        vec![json_schema!({ "type": "string", "enum": ["hold", "release", "retry", "cancel"] })]
    }
}

/// Applies the action to a message, and records the action in the message trace.
pub(in crate::http::api) async fn carry_out(state: &ApiState, action: Action, id: QueueId) -> Result<()> {
    let queue = &state.queue;
    let step = match action {
        Action::Hold => queue.hold(id).await.map(|()| "held"),
        Action::Release => release_queued(queue, id).await.map(|()| "released"),
        Action::Retry => queue.retry_now(id, queue.now()).await.map(|()| "retried"),
        Action::Cancel => queue.cancel(id).await.map(|()| "cancelled"),
    };
    state.logs.recorder.record(steps::step(step?).with("reason", "administrator").of(id));
    Ok(())
}

/// Converts timestamps from the store clock to wall-clock time for display.
#[derive(Clone, Copy)]
pub(in crate::http::api) struct DisplayClock {
    store: Timestamp,
    wall: Timestamp,
}

impl DisplayClock {
    pub(in crate::http::api) fn of(queue: &Queue) -> Self {
        Self { store: queue.now(), wall: Timestamp::now() }
    }

    /// Like [`Self::of`], but rounds the lag to seconds, so that a time from one reply selects the same objects
    /// in a later request.
    pub(in crate::http::api) fn rounded(queue: &Queue) -> Self {
        let Self { store, wall } = Self::of(queue);
        let lag_seconds = (wall.as_millis() - store.as_millis() + 500).div_euclid(1000);
        Self { store, wall: Timestamp::from_millis(store.as_millis() + lag_seconds * 1000) }
    }

    pub(in crate::http::api) fn to_wall_clock(self, time: Timestamp) -> Timestamp {
        time.convert_clock(self.store, self.wall)
    }
}

/// Returns the state of a message, as the API names it.
pub(in crate::http::api) fn state(listed: &ListedEntry) -> &'static str {
    match (listed.entry.held, listed.claimed) {
        (true, _) => "held",
        (false, true) => "active",
        (false, false) => "waiting",
    }
}

pub(in crate::http::api) fn view(listed: &ListedEntry, people: DisplayClock) -> QueueView {
    let entry = &listed.entry;
    let envelope = Envelope::decode(&entry.payload);
    if let Err(error) = &envelope {
        // Meaning: the queue entry is damaged.
        // Remedy: run `sterna queue cancel ID`, or install a version that can read the entry and run
        // `sterna queue release ID`.
        tracing::error!(id = %entry.id, %error, "cannot decode a queue entry");
    }
    let sender = |envelope: &Envelope| envelope.sender.as_ref().map(ToString::to_string);
    QueueView {
        id: entry.id.to_string(),
        created: people.to_wall_clock(entry.created),
        due: people.to_wall_clock(entry.due),
        size_octets: entry.body_size,
        state: state(listed).to_owned(),
        sender: envelope.as_ref().ok().and_then(sender),
        recipients: envelope
            .map(|envelope| envelope.recipients.iter().map(|one| recipient(one, people)).collect())
            .unwrap_or_default(),
    }
}

fn recipient(recipient: &Recipient, people: DisplayClock) -> RecipientView {
    let state = match &recipient.state {
        envelope::RecipientState::Pending => "pending".to_owned(),
        envelope::RecipientState::Delivered => "delivered".to_owned(),
        envelope::RecipientState::Relayed { host, .. } => format!("relayed to {host}"),
        envelope::RecipientState::Failed => "failed".to_owned(),
    };
    let last_failure = recipient.last_failure.as_ref().map(|failure| FailureView {
        at: failure.at,
        status: failure.status.clone(),
        text: failure.text.clone(),
        host: failure.host.clone(),
    });
    RecipientView {
        address: recipient.address.to_string(),
        state,
        attempts: recipient.attempts,
        next_attempt: people.to_wall_clock(recipient.next_attempt),
        last_failure,
    }
}
