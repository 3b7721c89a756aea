//! Handlers that import messages from other mail servers into an account. All of these requests can safely be
//! repeated.

use axum::Json;
use axum::body::{Body, HttpBody as _};
use axum::http::StatusCode;
use bytes::{Buf as _, Bytes};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_net::budget::{self, Exhausted, Reservation};
use sterna_node_api::{
    Empty, ImportIdView, ImportLookup, ImportOutcomeView, ImportOutcomesView, ImportTargetView,
    ImportedMessageView, ImportedView, parse_flags,
};
use sterna_node_import::copy::{IMPORT_REQUEST_MESSAGES, IMPORT_REQUEST_OCTETS};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{ImportOutcome, ImportedMessage};
use sterna_storage_types::{Address, DomainId, MailboxId};

use crate::http::api::account::load_or_404;
use crate::http::documented_json::DocumentedJson;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::{ApiState, Context};
use crate::mail_imports::ImportState;
use crate::mail_imports::lesson::ImportLesson;
use crate::mail_imports::storing::{
    IMPORT_CONCURRENT_BODIES, IMPORT_MEMORY_TIMEOUT, check_text, count_texts, free_octets, new_message, quota,
};

/// Maximum length of the line of JSON before a message, in octets: more than all keywords of a mailbox need.
///
/// Past the limit: a longer line of JSON before an imported message: `400`.
const IMPORT_HEAD_OCTETS: usize = 128 * 1024;

/// Memory for a parsed line of JSON, as a multiple of its length. A flag of one letter takes the most.
const IMPORT_HEAD_EXPANSION: usize = 24;

/// A message that was received in an import request.
struct ReceivedMessage {
    head: ImportedMessageView,
    text: Bytes,
}

/// Returns the limits on what can be imported into the account.
pub(crate) async fn target(state: Context, address: ApiPath<Address>) -> ApiResult<Json<ImportTargetView>> {
    let account = load_or_404(&state, &address).await?;
    let free_octets = free_octets(&state.importing(), &account).await?;
    Ok(Json(ImportTargetView { message_octets: state.message_octets(), free_octets, compares_texts: true }))
}

/// Returns which of the given messages have already been imported into the account, and which texts a
/// mailbox has.
pub(crate) async fn lookup(
    state: Context,
    address: ApiPath<Address>,
    given: ApiJson<ImportLookup>,
) -> ApiResult<Json<ImportedView>> {
    let account = load_or_404(&state, &address).await?;
    let ImportLookup { ids, mailbox, texts } = given.0;
    let ids: Vec<_> = ids.into_iter().map(|id| id.0).collect();
    let contents = state.mail.imported(account.id, &ids).await?;
    let copies = match &mailbox {
        Some(mailbox) => count_texts(&state.importing(), &account, mailbox, &texts).await?,
        None => None,
    };
    let contents = contents.into_iter().map(|content| content.map(ImportIdView)).collect();
    Ok(Json(ImportedView { contents, copies }))
}

/// Deletes the record of which messages have been imported into the account.
pub(crate) async fn forget(state: Context, address: ApiPath<Address>) -> ApiResult<Json<Empty>> {
    let account = load_or_404(&state, &address).await?;
    state.mail.forget_imports(account.id).await?;
    tracing::info!(account = %account.address, "import records deleted");
    Ok(Json(Empty {}))
}

/// Stores the messages of the request. Skips messages that were imported into the account before.
pub(crate) async fn messages(
    state: Context,
    path: ApiPath<(Address, u64)>,
    body: Body,
) -> ApiResult<Json<ImportOutcomesView>> {
    let (address, mailbox) = path.0;
    let account = load_or_404(&state, &address).await?;
    let (octets, mut held) = receive(&state, body).await?;
    let received = budget::compute(|| split(octets, &mut held)).await?;
    Ok(Json(ImportOutcomesView { outcomes: store(&state.importing(), &account, mailbox, received).await? }))
}

/// Stores messages in a mailbox, and returns the outcome of each.
async fn store(
    state: &ImportState,
    account: &Account,
    mailbox: u64,
    received: Vec<ReceivedMessage>,
) -> ApiResult<Vec<ImportOutcomeView>> {
    let quota = quota(state, account).await?;
    let prepared = received.into_iter().map(|message| prepare(state, account.domain, message));
    let prepared = stream::iter(prepared).buffered(IMPORT_CONCURRENT_BODIES).try_collect();
    let prepared: Vec<_> = budget::long_work(prepared).await?;
    let lesson = ImportLesson::begin(state, account).await?;
    let (messages, refused): (Vec<_>, Vec<_>) = prepared.into_iter().unzip();
    let messages: Vec<_> = messages.into_iter().flatten().collect();
    // From here on the server is responsible for the messages that it reports as stored.
    let outcomes = state.mail.import(account.id, MailboxId(mailbox), &messages, quota).await?;
    let stored = outcomes.iter().filter(|one| matches!(one, Ok(ImportOutcome::Stored))).count();
    tracing::info!(account = %account.address, mailbox, stored, "messages imported");
    lesson.end(state).await;
    let mut outcomes = outcomes.into_iter().map(|outcome| match outcome {
        Ok(ImportOutcome::Stored) => ImportOutcomeView::Stored,
        Ok(ImportOutcome::Existed) => ImportOutcomeView::Existed,
        Ok(ImportOutcome::TextNeeded) => ImportOutcomeView::TextNeeded,
        Err(error) => ImportOutcomeView::Refused(ApiError::from(error).into_view()),
    });
    let in_order = refused.into_iter().filter_map(|refused| match refused {
        Some(error) => Some(ImportOutcomeView::Refused(error.into_view())),
        None => outcomes.next(),
    });
    Ok(in_order.collect())
}

/// Returns the length of the request, so that one that is too large is refused before it is read.
fn content_length(body: &Body, message_octets: u64) -> ApiResult<usize> {
    let length = body.size_hint().exact().and_then(|length| usize::try_from(length).ok());
    let length: usize = length.ok_or_else(|| {
        ApiError::new(StatusCode::LENGTH_REQUIRED, "invalid", "the request needs a Content-Length")
    })?;
    let most = IMPORT_REQUEST_OCTETS + usize::try_from(message_octets).unwrap_or(usize::MAX / 2);
    if length > most {
        let message = format!("an import request may have at most {most} octets");
        return Err(ApiError::too_large(message));
    }
    Ok(length)
}

/// Reads the body. Memory is reserved as the data arrives, never for more than twice of what has arrived.
pub(in crate::http::api) async fn receive(state: &ApiState, body: Body) -> ApiResult<(Bytes, Reservation)> {
    let length = content_length(&body, state.message_octets())?;
    let mut held = state.budget.empty_reservation();
    let mut octets = Vec::new();
    let mut stream = body.into_data_stream();
    while let Some(part) = stream.next().await {
        let part = part.map_err(|error| ApiError::invalid(format!("the request ended early: {error}")))?;
        let needed = octets.len() + part.len();
        if needed > length {
            return Err(ApiError::invalid("the request is longer than its Content-Length"));
        }
        if needed > octets.capacity() {
            let capacity = (2 * needed).min(length);
            held.grow_to(capacity, IMPORT_MEMORY_TIMEOUT).await.map_err(exhausted)?;
            octets.reserve_exact(capacity - octets.len());
        }
        octets.extend_from_slice(&part);
    }
    Ok((octets.into(), held))
}

pub(in crate::http::api) fn exhausted(error: Exhausted) -> ApiError {
    ApiError::unavailable(error.to_string())
}

/// Splits a request into its messages. Adds the memory for their lines of JSON to `held`.
fn split(mut octets: Bytes, held: &mut Reservation) -> ApiResult<Vec<ReceivedMessage>> {
    let mut needed = octets.len();
    let mut messages = Vec::new();
    while !octets.is_empty() {
        let number = messages.len() + 1;
        let invalid = |what: &str| ApiError::invalid(format!("message {number}: {what}"));
        let line =
            memchr::memchr(b'\n', &octets).ok_or_else(|| invalid("no line of JSON before its text"))?;
        if line > IMPORT_HEAD_OCTETS {
            return Err(invalid(&format!("its line of JSON has more than {IMPORT_HEAD_OCTETS} octets")));
        }
        needed += line * IMPORT_HEAD_EXPANSION;
        held.try_grow_to(needed).map_err(exhausted)?;
        let DocumentedJson(head): DocumentedJson<ImportedMessageView> =
            serde_json::from_slice(&octets[..line]).map_err(|error| invalid(&error.to_string()))?;
        octets.advance(line + 1);
        let length = usize::try_from(head.octets).ok().filter(|length| *length <= octets.len());
        let length = length.ok_or_else(|| invalid("its text is shorter than announced"))?;
        messages.push(ReceivedMessage { head, text: octets.split_to(length) });
        if messages.len() > IMPORT_REQUEST_MESSAGES {
            let most = IMPORT_REQUEST_MESSAGES;
            return Err(ApiError::invalid(format!("a request may have at most {most} messages")));
        }
    }
    Ok(messages)
}

/// Writes a message's text to the body store. Returns the message, or why it cannot be stored.
async fn prepare(
    state: &ImportState,
    domain: DomainId,
    received: ReceivedMessage,
) -> ApiResult<(Option<ImportedMessage>, Option<ApiError>)> {
    let ReceivedMessage { head, text } = received;
    if let Err(error) = check_text(&text, state.message_octets) {
        return Ok((None, Some(error.into())));
    }
    let (flags, _) = parse_flags(head.flags.iter().map(String::as_str));
    let mut imported = ImportedMessage {
        copy: head.copy.0,
        source: head.source.0,
        content: head.content.0,
        message: None,
        flags,
    };
    if !text.is_empty() {
        let flags = imported.flags.clone();
        imported.message = Some(new_message(state, domain, text, flags, head.internal_date).await?);
    }
    Ok((Some(imported), None))
}
