//! Describes the messages of a recall's dry run, by their copies within reach or by their entries in the queue.

use bytes::Bytes;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::envelope::DeliveryTarget;
use sterna_gateway_delivery::deliver::journal::is_archive_copy;
use sterna_gateway_message::{Summary, header};
use sterna_gateway_net::budget;
use sterna_node_api::SelectedView;
use sterna_node_jmap::header_forms;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::queue::ListedEntry;
use sterna_storage_types::{AccountId, BodyId, Error, QueueId, Result};

use super::mail_owners::MailOwners;
use super::queue_scope;
use super::withheld::{MESSAGES_CONCURRENCY, Reach};
use crate::http::author::Author;
use crate::http::state::ApiState;

/// Recipients of a message, and characters of its author or subject, that a preview shows.
const PREVIEW_RECIPIENTS: usize = 3;
const PREVIEW_CHARACTERS: usize = 200;
/// Start of a message in which its author and subject are looked for, in octets.
const PREVIEW_HEADER_OCTETS: u64 = 64 * 1024;

/// What the caller may know of a message.
#[derive(Default)]
struct Known {
    /// `None` unless the message has come from the caller's domains, or has arrived there.
    body: Option<BodyId>,
    /// The stored summary of that body, or empty.
    summary: Bytes,
    sender: Option<String>,
    recipients: Vec<String>,
    /// The accounts that have the message, or have sent it to the queue.
    owners: Vec<AccountId>,
}

/// Describes the messages, and records the author's look at their subjects.
pub(super) async fn describe(
    state: &ApiState,
    author: &Author,
    reach: &Reach,
    ids: Vec<QueueId>,
) -> Result<Vec<SelectedView>> {
    let reads: Vec<_> = ids.into_iter().map(|id| describe_one(state, reach, id).boxed()).collect();
    let mut described = stream::iter(reads).buffered(MESSAGES_CONCURRENCY);
    let mut owners = MailOwners::default();
    let mut views = Vec::new();
    while let Some((view, accounts)) = described.try_next().await? {
        if view.subject.is_some() {
            for account in accounts {
                owners.add_account(account);
            }
        }
        views.push(view);
    }
    let summary = "Sees subjects in the preview of a recall";
    Box::pin(owners.record_look(state, author, "POST /recalls", summary)).await?;
    Ok(views)
}

/// Returns also the owners of the message.
async fn describe_one(
    state: &ApiState,
    reach: &Reach,
    id: QueueId,
) -> Result<(SelectedView, Vec<AccountId>)> {
    // The queue comes first, so that a message which leaves it meanwhile has copies.
    let listed = match state.queue.entry(id).await {
        Err(Error::NotFound(_)) => None,
        listed => Some(listed?),
    };
    let mut known = Box::pin(delivered(state, reach, id)).await?;
    if known.body.is_none()
        && let Some(listed) = listed
    {
        known = Box::pin(queued(state, reach, listed)).await?;
    }
    let stored = Summary::decode(&known.summary).ok().map(|summary| author_and_subject(&summary));
    let (from, subject) = match (stored, known.body) {
        (Some(stored), _) => stored,
        // A recall needs no body, so a damaged one or an unavailable bucket must not stop its preview.
        (None, Some(body)) => Box::pin(read_header(state, body)).await.unwrap_or_default(),
        (None, None) => (None, None),
    };
    let view = SelectedView {
        id: id.to_string(),
        at: id.time(),
        from: from.or(known.sender),
        to: Some(known.recipients.join(", ")).filter(|to| !to.is_empty()),
        subject: subject.filter(|_| reach.caller().has_mail_access()),
    };
    Ok((view, known.owners))
}

async fn delivered(state: &ApiState, reach: &Reach, id: QueueId) -> Result<Known> {
    let copies = state.mail.accounts_with_copy(id).await?;
    let mut known = Known { owners: copies.keys().copied().collect(), ..Known::default() };
    for (account, (mailbox, uid)) in copies {
        if !state.mail.last_domain(account).await?.is_some_and(|domain| reach.has_account(account, domain)) {
            continue;
        }
        let record = match state.mail.records_with_expunged(mailbox, &[uid]).await {
            Err(Error::Corrupt(_)) => None,
            records => records?.pop().flatten(),
        };
        let Some(record) = record else { continue };
        let (local_header, summary) = state.mail.headers_and_summaries(mailbox, &[uid]).await?.remove(0);
        if is_archive_copy(&local_header) {
            continue;
        }
        if known.body.is_none() {
            known.body = Some(record.body);
            known.summary = summary;
            known.sender = return_path(&local_header);
        }
        known.recipients.extend(state.directory.account(account).await?.map(|one| one.address.to_string()));
        if known.recipients.len() == PREVIEW_RECIPIENTS {
            break;
        }
    }
    Ok(known)
}

async fn queued(state: &ApiState, reach: &Reach, listed: ListedEntry) -> Result<Known> {
    let Ok(envelope) = Envelope::decode(&listed.entry.payload) else { return Ok(Known::default()) };
    let caller = reach.caller();
    let origin = queue_scope::sending_domain(&state.directory, listed.entry.id, &envelope).await?;
    let is_own = caller.is_server_admin() || origin.is_some_and(|domain| caller.administers(domain));
    // Mail of another customer stays with its sender until it arrives.
    if origin.is_some() && !is_own {
        return Ok(Known::default());
    }
    let mut known = Known {
        body: is_own.then_some(listed.entry.body),
        sender: envelope.sender.as_ref().map(ToString::to_string),
        owners: Vec::from_iter(envelope.origin.account),
        ..Known::default()
    };
    for recipient in &envelope.recipients {
        let Some(address) = recipient.directory_address() else { continue };
        let is_reached = match &recipient.target {
            DeliveryTarget::Local { account, domain } => {
                known.owners.push(*account);
                reach.has_account(*account, *domain)
            }
            DeliveryTarget::Remote => {
                state.directory.group(&address).await?.is_some_and(|group| reach.includes(group.domain))
            }
        };
        if is_reached && known.recipients.len() < PREVIEW_RECIPIENTS {
            known.recipients.push(address.to_string());
        }
    }
    Ok(known)
}

fn return_path(local_header: &[u8]) -> Option<String> {
    let field = header::fields(local_header).find(|field| field.is("Return-Path"))?;
    let sender = std::str::from_utf8(field.value).ok()?.trim().trim_matches(['<', '>']);
    (!sender.is_empty()).then(|| sender.to_owned())
}

/// Returns the author and the subject of a body.
async fn read_header(state: &ApiState, body: BodyId) -> Result<(Option<String>, Option<String>)> {
    let start = state.bodies.open_body(body).await?.read_all(0..PREVIEW_HEADER_OCTETS).await?;
    Ok(budget::compute(move || author_and_subject(&Summary::from_message(&start))).await)
}

fn author_and_subject(summary: &Summary<'_>) -> (Option<String>, Option<String>) {
    let shown = |text: String| -> String {
        text.chars().filter(|character| !character.is_control()).take(PREVIEW_CHARACTERS).collect()
    };
    let author = summary.envelope.from.iter().find(|author| author.host.is_some());
    let author = author.map(|author| shown(header_forms::email(author)));
    let subject = summary.envelope.subject.as_deref().map(|subject| shown(header_forms::text(subject)));
    (author, subject)
}
