//! Handlers that recall messages from all mailboxes, and restore them.

use std::collections::BTreeSet;

use axum::Json;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_delivery::deliver::journal::is_archive_copy;
use sterna_node_api::{Page, PageQuery, RecallRequest, RecallView, WithheldView};
use sterna_storage_stores::auxiliary::trace::{Search, Term};
use sterna_storage_stores::mailstore::{CopyCounts, CopyFilter, RECALL_WINDOW, WithheldKind};
use sterna_storage_types::{DomainName, Error, QueueId, Result, Timestamp};

use super::withheld::{self, MESSAGES_CONCURRENCY, Reach, Selected};
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::progress::progress_response;
use crate::http::reply::{Lines, Naming};
use crate::http::state::{ApiState, Context};

/// Maximum messages that one request recalls or restores.
const RECALLED_MESSAGES: usize = 10_000;
/// Maximum pages of the trace that one request reads to find them.
const RECALL_SEARCH_PAGES: usize = 20;
/// Maximum length of the note of a recall, in octets.
const RECALL_REASON_OCTETS: usize = 500;
/// Maximum groups in groups through which the id of a member's copy is followed to the original message.
const SENT_ON_STEPS: usize = 10;

pub(in crate::http) async fn list(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<WithheldView>>> {
    Ok(Json(withheld::page(&state, &name.0, WithheldKind::Recalled, query.0).await?))
}

pub(in crate::http) async fn recall(
    state: Context,
    caller: Caller,
    given: ApiJson<RecallRequest>,
) -> ApiResult<Naming<Lines<RecallView>>> {
    let state = state.0;
    let request = given.0;
    let reason = request.reason.clone().unwrap_or_default();
    if reason.len() > RECALL_REASON_OCTETS || reason.contains(char::is_control) {
        let text = format!("the reason exceeds {RECALL_REASON_OCTETS} octets or has control characters");
        return Err(ApiError::invalid(text).in_field("reason"));
    }
    if !state.mail.can_withhold() {
        return Err(ApiError::invalid("a recall needs all nodes to run this release"));
    }
    let reach = Reach::of(&state, caller, request.domain.as_ref()).await?;
    let mut messages = select(&state, &reach, &request).await?;
    let oldest = Timestamp::now().minus(RECALL_WINDOW);
    messages.retain(|message| message.id.time() >= oldest);
    if messages.is_empty() {
        return Err(ApiError::not_found("a message of the last 30 days with copies in your domains"));
    }
    let objects = withheld::audit_objects(&state, &messages).await?;
    let reason = (!request.dry_run).then_some(reason);
    let lines = progress_response(move |progress| async move {
        let works = messages.iter().map(|one| recall_one(&state, &reach, one, reason.as_deref()).boxed());
        withheld::follow(works.collect(), progress).await
    });
    Ok(Naming(objects, lines))
}

/// Recalls a message with this reason. Without a reason, only counts its copies.
async fn recall_one(
    state: &ApiState,
    reach: &Reach,
    message: &Selected,
    reason: Option<&str>,
) -> Result<CopyCounts> {
    let has_account = |_, domain| reach.includes(domain);
    let filter = CopyFilter { has_account: &has_account, is_archived: is_archive_copy };
    let mut total = CopyCounts::default();
    let Some(reason) = reason else {
        for body in &message.bodies {
            total += state.mail.count_recallable(*body, filter).await?;
        }
        return Ok(total);
    };
    let domains = message.domains();
    for domain in &domains {
        state.mail.begin_recall(*domain, message.id, reason).await?;
    }
    // The queue may have stored further bodies until now.
    let bodies = Selected::read(state, reach, message.id).await?.bodies;
    for domain in domains {
        let mut counts = CopyCounts::default();
        for body in &bodies {
            if body.domain == domain {
                counts += state.mail.recall(*body, filter).await?;
            }
        }
        message.record(state, "recalled", domain, counts.copies).await?;
        total += counts;
    }
    tracing::info!(id = %message.id, copies = total.copies, failed = total.failed, "message recalled");
    Ok(total)
}

pub(in crate::http) async fn restore(
    state: Context,
    caller: Caller,
    given: ApiJson<RecallRequest>,
) -> ApiResult<Naming<Lines<RecallView>>> {
    let state = state.0;
    let request = given.0;
    if request.dry_run {
        return Err(ApiError::invalid("dry_run is for a recall").in_field("dry_run"));
    }
    let reach = Reach::of(&state, caller, request.domain.as_ref()).await?;
    let selected = select(&state, &reach, &request).await?;
    let reads: Vec<_> =
        selected.into_iter().map(|one| one.where_withheld(&state, WithheldKind::Recalled)).collect();
    let mut messages: Vec<Selected> =
        stream::iter(reads).buffered(MESSAGES_CONCURRENCY).try_collect().await?;
    messages.retain(|message| !message.bodies.is_empty());
    if messages.is_empty() {
        return Err(ApiError::not_found("a recalled message in your domains"));
    }
    let objects = withheld::audit_objects(&state, &messages).await?;
    let lines = progress_response(move |progress| async move {
        let works = messages
            .iter()
            .map(|one| withheld::release(&state, &reach, one, WithheldKind::Recalled, &[]).boxed());
        withheld::follow(works.collect(), progress).await
    });
    Ok(Naming(objects, lines))
}

/// Returns the selected messages that have copies within reach.
async fn select(state: &ApiState, reach: &Reach, request: &RecallRequest) -> ApiResult<Vec<Selected>> {
    let RecallRequest { ids, message_id, sender, since, until, .. } = request;
    let message_id = message_id.as_deref().map(|id| id.trim().trim_matches(['<', '>']).to_owned());
    let sender = sender.as_deref().map(|sender| sender.trim().trim_start_matches('@').to_owned());
    if message_id.iter().chain(&sender).any(String::is_empty) {
        return Err(ApiError::invalid("message_id and sender must not be empty"));
    }
    let terms: Vec<Term> =
        message_id.map(Term::MessageId).into_iter().chain(sender.map(Term::Sender)).collect();
    let has_times = since.is_some() || until.is_some();
    let ids = match (ids.is_empty(), terms.is_empty()) {
        (true, false) => search(state, Search { terms, since: *since, until: *until, before: None }).await?,
        (false, true) if ids.len() > RECALLED_MESSAGES => return Err(too_many()),
        (false, true) if !has_times => originals(state, ids).await?,
        _ => return Err(ApiError::invalid("select messages either by ids, or by message_id or sender")),
    };
    let reads: Vec<_> = ids.into_iter().map(|id| Selected::read(state, reach, id)).collect();
    let mut messages: Vec<Selected> =
        stream::iter(reads).buffered(MESSAGES_CONCURRENCY).try_collect().await?;
    messages.retain(|message| !message.bodies.is_empty());
    Ok(messages)
}

async fn search(state: &ApiState, mut search: Search) -> ApiResult<BTreeSet<QueueId>> {
    let mut ids = BTreeSet::new();
    for _ in 0..RECALL_SEARCH_PAGES {
        let found = state.trace.search(&search, RECALLED_MESSAGES / 10).await?;
        ids.extend(found.messages);
        search.before = found.next;
        if ids.len() > RECALLED_MESSAGES {
            break;
        } else if search.before.is_none() {
            return Ok(ids);
        }
    }
    Err(too_many())
}

/// Parses queue ids, and replaces those that a group has given to its members' copies by the original id.
async fn originals(state: &ApiState, texts: &[String]) -> ApiResult<BTreeSet<QueueId>> {
    let ids = texts.iter().map(|text| text.parse()).collect::<Result<Vec<QueueId>>>().in_field("ids")?;
    let reads: Vec<_> = ids.into_iter().map(|id| original(state, id)).collect();
    Ok(stream::iter(reads).buffered(MESSAGES_CONCURRENCY).try_collect().await?)
}

async fn original(state: &ApiState, mut id: QueueId) -> Result<QueueId> {
    for _ in 0..SENT_ON_STEPS {
        if !state.mail.delivered_bodies(id).await?.is_empty() {
            break;
        }
        let steps = match state.trace.steps(id).await {
            Err(Error::NotFound(_)) => break,
            steps => steps?,
        };
        let mut details = steps.iter().flat_map(|step| &step.details);
        let Some((_, earlier)) = details.find(|(name, _)| name == "sent_on_from") else { break };
        id = earlier.parse()?;
    }
    Ok(id)
}

fn too_many() -> ApiError {
    Error::TooLarge(format!("more than {RECALLED_MESSAGES} messages: select a shorter time").into()).into()
}
