//! Handler that exports the messages of a mailbox, including their full text.

use std::sync::Arc;

use axum::body::Body;
use axum::http::header;
use axum::response::IntoResponse as _;
use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt as _, TryStreamExt as _, stream};
use sterna_node_api::{ExportQuery, ExportedMessageView, flag_names};
use sterna_node_mailbox::body_stream;
use sterna_node_mailbox::export::ExportReader;
use sterna_storage_bodies::BODY_LOADED_OCTETS;
use sterna_storage_mail::mailstore::MessageMetadata;
use sterna_storage_types::{AccountId, Address, Error, MailboxId, Result, Uid};

use crate::http::api::account::load_or_404;
use crate::http::error::ApiResult;
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::reply::Messages;
use crate::http::state::{ApiState, Context};
use crate::mail_imports::storing::IMPORT_MEMORY_TIMEOUT;

/// Streams the messages, lowest UID first. Each message is a line of JSON, followed by the message's text.
pub(crate) async fn messages(
    state: Context,
    path: ApiPath<(Address, u64)>,
    query: ApiQuery<ExportQuery>,
) -> ApiResult<Messages> {
    let (address, mailbox) = path.0;
    let after = query.0.after;
    let account = load_or_404(&state, &address).await?;
    let mailbox = MailboxId(mailbox);
    state.mail.status(account.id, mailbox).await?;
    tracing::info!(account = %account.address, %mailbox, after, "messages exported");
    let first = Uid::new(after.saturating_add(1)).unwrap_or(Uid::MAX);
    let records = state.mail.records(account.id, mailbox, first..=Uid::MAX);
    Ok(response(state.0, account.id, records.map_ok(|(_, record)| record)))
}

/// Returns the response with these messages.
pub(in crate::http::api) fn response(
    state: Arc<ApiState>,
    account: AccountId,
    records: impl Stream<Item = Result<MessageMetadata>> + Send + 'static,
) -> Messages {
    let export = ExportReader::new(&state.mail, &state.budget, account, records.boxed());
    let messages = stream::try_unfold((state, export), |(state, mut export)| async move {
        let Some(record) = export.next_record().await? else { return Ok(None) };
        let opened = open(&state, &mut export, &record).await;
        Ok::<_, Error>(Some((message(&record, opened), (state, export))))
    });
    // If an error occurs while streaming, the response is cut off, and the client notices that.
    let octets = messages.try_flatten();
    let headers = [(header::CONTENT_TYPE, "application/octet-stream")];
    Messages((headers, Body::from_stream(octets)).into_response())
}

/// The text of a message, or why it cannot be read.
type OpenedText = std::result::Result<BoxStream<'static, Result<Bytes>>, String>;

/// Starts to read a message's text. The part that is loaded at once is reserved until the stream is dropped.
async fn open(state: &ApiState, export: &mut ExportReader, record: &MessageMetadata) -> OpenedText {
    let loaded = record.size_octets.min(BODY_LOADED_OCTETS) as usize;
    let held = state.budget.reserve(loaded, IMPORT_MEMORY_TIMEOUT).await;
    let held = held.map_err(|error| error.to_string())?;
    let reader = export.open(record).await.map_err(|error| error.to_string())?;
    let text = body_stream::begin(&reader, 0..reader.len(), &state.budget).await;
    let hold = move |_: &Result<Bytes>| {
        let _until_the_end = &held;
    };
    Ok(text.map_err(|error| error.to_string())?.inspect(hold).boxed())
}

/// Returns one message. If it cannot be read, its line of JSON gives the reason.
fn message(record: &MessageMetadata, opened: OpenedText) -> impl Stream<Item = Result<Bytes>> + use<> {
    let mut head = ExportedMessageView {
        uid: record.uid.get(),
        flags: flag_names(&record.flags),
        internal_date: record.internal_date,
        octets: record.size_octets,
        error: None,
    };
    let text = opened.unwrap_or_else(|error| {
        tracing::warn!(account = %record.account, uid = %record.uid, %error, "cannot read a message to export");
        (head.octets, head.error) = (0, Some(error));
        stream::empty().boxed()
    });
    let line = serde_json::to_vec(&head).map(|mut line| {
        line.push(b'\n');
        Bytes::from(line)
    });
    let line = line.map_err(|error| Error::Corrupt(error.to_string().into()));
    stream::iter([line]).chain(text)
}
