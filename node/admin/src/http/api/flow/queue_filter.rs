//! Selects queued messages by sender, recipient, destination, age and error, to list them or to act on all of
//! them.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::Json;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use sterna_gateway_checks::is_same_or_below;
use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::envelope::Recipient;
use sterna_gateway_delivery::deliver::redirect::{RedirectTarget, Redirected};
use sterna_gateway_delivery::trace::steps;
use sterna_node_api::{Page, QueueActionResult, QueueMatchesView, QueueQuery, QueueView};
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_auxiliary::trace::Term;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::queue::ListedEntry;
use sterna_storage_types::{DomainId, Error, QueueId, Result};

use super::mail_owners::MailOwners;
use super::queue::{self, Action, DisplayClock};
use super::{queue_of_account, queue_scope, withheld};
use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::author::Author;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::progress::progress_response;
use crate::http::reply::{AuditSummary, Lines};
use crate::http::state::{ApiState, Context};

/// Number of queued messages that are read in one batch when the queue is filtered.
const ADMIN_QUEUE_BATCH: usize = 1000;
/// Maximum batches of queued messages that are read for one page of a list. If the filter matches none of
/// these messages, the page is empty although more pages may follow.
const ADMIN_QUEUE_BATCHES: usize = 20;
/// Maximum number of queued messages that a bulk action changes at the same time.
const ADMIN_QUEUE_PARALLEL: usize = 32;

/// Size of its envelopes at which a page ends, in octets.
const PAGE_OCTETS: usize = 1 << 20;
/// Changed messages for which an administrator of domains gets one line of progress.
const PROGRESS_MESSAGES: u64 = 1000;

/// Lists the selected messages. The search reads a limited number of queued messages for each page, so a page
/// may be short or empty although more pages follow.
pub(crate) async fn list(
    state: Context,
    caller: Caller,
    query: ApiQuery<QueueQuery>,
) -> ApiResult<Json<Page<QueueView>>> {
    let query = query.0;
    let mut after = query.after.as_deref().map(str::parse::<QueueId>).transpose()?;
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS).max(1);
    let people = DisplayClock::of(&state.queue);
    let mut items = Vec::new();
    let mut examined = 0;
    let mut octets = 0;
    loop {
        let wanted = if query.selects_all() && caller.is_server_admin() { limit } else { ADMIN_QUEUE_BATCH };
        let listed = candidates(&state, &query, after, wanted).await?;
        if listed.is_empty() {
            return Ok(Json(Page { items, next: None }));
        }
        for entry in listed {
            after = Some(entry.entry.id);
            // A hidden entry neither counts nor ends the page, which would make it the cursor.
            let Some(entry) = queue_scope::visible(&state.directory, &caller, entry).await? else { continue };
            examined += 1;
            if selects(&state, &query, &entry).await? {
                octets += entry.entry.payload.len();
                items.push(queue::view(&entry, people));
            }
            let is_full = items.len() >= limit.min(ADMIN_QUEUE_BATCH) || octets >= PAGE_OCTETS;
            if is_full || examined >= ADMIN_QUEUE_BATCHES * ADMIN_QUEUE_BATCH {
                return Ok(Json(Page { items, next: after.map(|after| after.to_string()) }));
            }
        }
    }
}

/// Counts the selected messages among as many as one page examines.
pub(crate) async fn count(
    state: Context,
    caller: Caller,
    query: ApiQuery<QueueQuery>,
) -> ApiResult<Json<QueueMatchesView>> {
    let mut after = None;
    let mut matches = 0;
    let mut examined = 0;
    loop {
        let listed = candidates(&state, &query, after, ADMIN_QUEUE_BATCH).await?;
        let Some(last) = listed.last() else { return Ok(Json(QueueMatchesView { matches, complete: true })) };
        after = Some(last.entry.id);
        for entry in listed {
            let Some(entry) = queue_scope::visible(&state.directory, &caller, entry).await? else { continue };
            if examined == ADMIN_QUEUE_BATCHES * ADMIN_QUEUE_BATCH {
                return Ok(Json(QueueMatchesView { matches, complete: false }));
            }
            examined += 1;
            matches += u64::from(selects(&state, &query, &entry).await?);
        }
    }
}

/// Acts on all selected messages, and reports progress.
pub(crate) async fn act(
    state: Context,
    author: Author,
    action: ApiPath<Action>,
    query: ApiQuery<QueueQuery>,
) -> ApiResult<Lines<QueueActionResult>> {
    Ok(change_selected(state, author, query.0, Change::Action(action.0))
        .await?
        .with_summary(summary(action.0)))
}

fn summary(action: Action) -> AuditSummary {
    match action {
        Action::Hold => AuditSummary("Suspends the delivery of the selected messages"),
        Action::Release => AuditSummary("Resumes the delivery of the selected messages"),
        Action::Retry => AuditSummary("Tries to deliver the selected messages now"),
        Action::Cancel => AuditSummary("Deletes the selected messages"),
    }
}

/// Sends the selected messages to another address or domain, and reports progress.
pub(crate) async fn redirect(
    state: Context,
    author: Author,
    to: ApiPath<String>,
    query: ApiQuery<QueueQuery>,
) -> ApiResult<Lines<QueueActionResult>> {
    let target = to.0.parse().map_err(ApiError::invalid)?;
    change_selected(state, author, query.0, Change::Redirect(target)).await
}

/// What happens to each selected message.
#[derive(Debug)]
enum Change {
    Action(Action),
    Redirect(RedirectTarget),
}

/// Who changes which messages, and how.
#[derive(Clone, Copy)]
struct Request<'a> {
    caller: &'a Caller,
    query: &'a QueueQuery,
    change: &'a Change,
}

async fn change_selected(
    state: Context,
    author: Author,
    query: QueueQuery,
    change: Change,
) -> ApiResult<Lines<QueueActionResult>> {
    let caller = author.caller.clone();
    let state = state.0;
    query.id.as_deref().map(str::parse::<QueueId>).transpose()?;
    if query.selects_all() && query.all != Some(true) {
        return Err(ApiError::invalid("select messages, or set all=true"));
    }
    Ok(progress_response(async move |progress| {
        let mut after = None;
        let mut changed = 0;
        let mut reported = 0;
        loop {
            let listed = candidates(&state, &query, after, ADMIN_QUEUE_BATCH).await?;
            let Some(last) = listed.last() else { break };
            after = Some(last.entry.id);
            let mut selected: Vec<QueueId> = Vec::new();
            let mut domains = BTreeSet::new();
            for entry in listed {
                let entry = queue_scope::visible(&state.directory, &caller, entry).await?;
                let Some(entry) = entry else { continue };
                if !selects(&state, &query, &entry).await? {
                    continue;
                }
                selected.push(entry.entry.id);
                if matches!(change, Change::Action(_)) {
                    domains.extend(queue::audited_domain(&state, &entry).await?);
                }
            }
            let owners = Mutex::new(MailOwners::default());
            let request = Request { caller: &caller, query: &query, change: &change };
            let results: Vec<Result<u64>> = if matches!(change, Change::Action(Action::Retry)) {
                vec![retry_all(&state, &selected).await]
            } else {
                let results = stream::iter(selected).map(|id| carry_out(&state, request, id, &owners));
                results.buffer_unordered(ADMIN_QUEUE_PARALLEL).collect().await
            };
            let owners = std::mem::take(&mut *owners.lock());
            match &change {
                Change::Action(action) => record_action(&state, &author, *action, domains).await?,
                Change::Redirect(_) => record_redirect(&state, &author, owners).await?,
            }
            for result in results {
                changed += result?;
            }
            // A line for each batch would tell an administrator of domains how long the whole queue is.
            if caller.is_server_admin() {
                progress.done(changed).await;
            } else if changed >= reported + PROGRESS_MESSAGES {
                reported += PROGRESS_MESSAGES;
                progress.done(reported).await;
            }
        }
        // Meaning: an administrator's command.
        tracing::info!(?change, changed, "bulk queue action finished");
        Ok(QueueActionResult { changed })
    }))
}

/// Records the action in the audit log of each domain whose mail was selected.
async fn record_action(
    state: &ApiState,
    author: &Author,
    action: Action,
    domains: BTreeSet<DomainId>,
) -> Result<()> {
    let change = RecordedChange {
        action: "POST /queue/actions/{action}".to_owned(),
        summary: summary(action).0.to_owned(),
        objects: withheld::domain_objects(state, domains).await?.0,
        mail_access: matches!(action, Action::Cancel),
        ..RecordedChange::default()
    };
    author.record(state, change).await;
    Ok(())
}

/// Tells the accounts whose mail was sent elsewhere, in their audit log.
async fn record_redirect(state: &ApiState, author: &Author, owners: MailOwners) -> Result<()> {
    let change = RecordedChange {
        action: "POST /queue/redirect/{to}".to_owned(),
        summary: "Sends the selected messages elsewhere".to_owned(),
        objects: owners.resolve(state, &author.caller).await?,
        mail_access: true,
        ..RecordedChange::default()
    };
    author.record(state, change).await;
    Ok(())
}

/// Returns the next batch of messages that may match. The batch is empty at the end of the queue.
async fn candidates(
    state: &ApiState,
    query: &QueueQuery,
    after: Option<QueueId>,
    limit: usize,
) -> Result<Vec<ListedEntry>> {
    match query.id.as_deref().map(str::parse::<QueueId>).transpose()? {
        None => state.queue.list(after, limit).await,
        Some(_) if after.is_some() => Ok(Vec::new()),
        Some(id) => match state.queue.entry(id).await {
            Err(Error::NotFound(_)) => Ok(Vec::new()),
            entry => Ok(vec![entry?]),
        },
    }
}

/// Redirects one message: replaces the recipients that the query selects, and records the change in the
/// message trace.
async fn redirect_one(
    state: &ApiState,
    query: &QueueQuery,
    target: &RedirectTarget,
    id: QueueId,
    owners: &Mutex<MailOwners>,
) -> Result<()> {
    let now = state.queue.now();
    let queued = Envelope::decode(&state.queue.entry(id).await?.entry.payload)?;
    let addressees = target.addressees(&state.directory, &queued).await?;
    let redirected = Mutex::new(Vec::new());
    let rewritten = state.queue.rewrite(id, now, |payload| {
        let mut envelope = Envelope::decode(payload)?;
        let replaced =
            target.apply(&mut envelope, &addressees, now, |recipient| has_recipient(query, recipient));
        if replaced.is_empty() {
            return Err(Error::Invalid("no selected recipient is pending".into()));
        }
        let mut owners = owners.lock();
        envelope.sending_account().into_iter().for_each(|account| owners.add_account(account));
        replaced.iter().for_each(|one| owners.add_address(one.from.to_string()));
        envelope.forwards.iter().for_each(|forward| owners.add_address(forward.address.to_string()));
        *redirected.lock() = replaced;
        Ok(envelope.payload())
    });
    rewritten.await?;
    for Redirected { from, to } in redirected.into_inner() {
        let step = steps::step("redirected").with("recipient", from.to_string()).with("to", to.to_string());
        let mut traced = step.with("reason", "administrator").of(id);
        traced.terms.extend(steps::address_terms(&to, Term::Recipient));
        state.logs.recorder.record(traced);
    }
    Ok(())
}

/// Makes these messages due, except those on hold, and returns their number.
async fn retry_all(state: &ApiState, ids: &[QueueId]) -> Result<u64> {
    let mut count = 0;
    for id in state.queue.retry_all(ids, state.queue.now()).await? {
        state.logs.recorder.record(steps::step("retried").with("reason", "administrator").of(id));
        count += 1;
    }
    Ok(count)
}

/// Applies the change to one message, and returns 1 if the message was changed. A message that has been
/// delivered in the meantime is not changed. A redirect also skips a message that is being delivered.
async fn carry_out(
    state: &ApiState,
    request: Request<'_>,
    id: QueueId,
    owners: &Mutex<MailOwners>,
) -> Result<u64> {
    let Request { caller, query, change } = request;
    let changed = match change {
        Change::Action(action) => {
            queue::refund_released(state, caller, *action, id).await?;
            queue::carry_out(state, *action, id).await
        }
        Change::Redirect(target) => redirect_one(state, query, target, id, owners).await,
    };
    match changed {
        Ok(()) => Ok(1),
        Err(Error::NotFound(_) | Error::Invalid(_)) => Ok(0),
        Err(error) => Err(error),
    }
}

/// Returns whether a message matches all criteria in the query. Recipients for which delivery has finished
/// are ignored.
async fn selects(state: &ApiState, query: &QueueQuery, listed: &ListedEntry) -> Result<bool> {
    let entry = &listed.entry;
    let age = state.queue.now().since(entry.created);
    let is_old = query.older_than_seconds.is_none_or(|seconds| age >= Duration::from_secs(seconds));
    let is_in_state = query.state.as_deref().is_none_or(|wanted| queue::state(listed) == wanted);
    if !is_old || !is_in_state {
        return Ok(false);
    }
    if !query.needs_envelope() {
        return Ok(true);
    }
    let Ok(envelope) = Envelope::decode(&entry.payload) else { return Ok(false) };
    let mut senders = vec![envelope.sender.as_ref().map(ToString::to_string).unwrap_or_default()];
    let mut pending = envelope.recipients.iter().filter(|recipient| !recipient.is_final());
    let mut is_addressed = pending.any(|recipient| has_recipient(query, recipient));
    // An account's hold ends only with its last message, whatever sender that names and whichever recipients are hidden.
    if let Some(account) = queue_of_account::sender_of(&envelope).filter(|_| query.sender.is_some()) {
        senders.extend(state.directory.account(account).await?.map(|account| account.address.to_string()));
        is_addressed |=
            entry.held && query.recipient.is_none() && query.destination.is_none() && query.error.is_none();
    }
    let is_sender = |wanted| senders.iter().any(|sender| is_address(sender, wanted));
    Ok(is_addressed && query.sender.as_deref().is_none_or(is_sender))
}

fn has_recipient(query: &QueueQuery, recipient: &Recipient) -> bool {
    let address = recipient.address.to_string();
    let failure = recipient.last_failure.as_ref();
    let is_destination = |wanted: &str| {
        let wanted = &wanted.to_lowercase();
        // The host is written as `mx.example.org [192.0.2.1]`.
        let host = failure.and_then(|failure| failure.host.as_deref()?.split(' ').next());
        is_same_or_below(&recipient.address.domain().to_string(), wanted)
            || host.is_some_and(|host| is_same_or_below(host, wanted))
    };
    let has_error = |wanted: &str| {
        failure.is_some_and(|failure| {
            let text = format!("{} {}", failure.status, failure.text).to_lowercase();
            text.contains(&wanted.to_lowercase())
        })
    };
    query.recipient.as_deref().is_none_or(|wanted| is_address(&address, wanted))
        && query.destination.as_deref().is_none_or(is_destination)
        && query.error.as_deref().is_none_or(has_error)
}

/// Returns whether `address` equals `wanted`, or is in the domain `wanted`. `<>` is the null sender.
fn is_address(address: &str, wanted: &str) -> bool {
    let address = address.to_lowercase();
    let wanted = wanted.to_lowercase();
    match wanted.trim_start_matches('@') {
        "" | "<>" => address.is_empty(),
        whole if whole.contains('@') => address == whole,
        domain => address.rsplit_once('@').is_some_and(|(_, of)| of == domain),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_match_whole_or_by_domain() {
        for (address, wanted, matches) in [
            ("Bob@Far.example", "bob@far.example", true),
            ("bob@far.example", "far.example", true),
            ("bob@far.example", "@far.example", true),
            ("bob@mail.far.example", "far.example", false),
            ("bob@far.example", "ob@far.example", false),
            ("", "<>", true),
            ("bob@far.example", "<>", false),
        ] {
            assert_eq!(is_address(address, wanted), matches, "{address} {wanted}");
        }
        assert!(
            is_same_or_below("mx1.mail.example", "mail.example")
                && !is_same_or_below("email.example", "mail.example")
        );
    }
}
