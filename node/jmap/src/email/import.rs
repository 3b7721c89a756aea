//! `Email/import` (RFC 8621 §4.8).

use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_gateway_message::{date, header, raw_files};
use sterna_node_mailbox::line_ends;
use sterna_storage_stores::mailstore::{BodyRef, MessageMetadata};
use sterna_storage_types::{Flags, Timestamp};

use super::new_email::{NewEmail, mailboxes, store};
use crate::objects::{JMAP_OBJECTS_IN_SET, check_state};
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::request_budget::RequestBudget;
use crate::protocol::{dates, keywords};
use crate::request::{Request, arguments};
use crate::store::blobs::BlobSource;
use crate::store::folders::Folders;
use crate::store::state::EmailState;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    if_in_state: Option<String>,
    emails: Map<String, Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct EmailImport {
    blob_id: String,
    mailbox_ids: Value,
    keywords: Option<Value>,
    received_at: Option<String>,
}

pub(crate) async fn import(request: &mut Request<'_>, given: Value) -> MethodResult {
    let Arguments { if_in_state, emails } = arguments(given)?;
    if emails.len() > JMAP_OBJECTS_IN_SET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let folders = request.folders().await?;
    let old = EmailState::of(&folders);
    let expected = if_in_state.filter(|state| !old.is_known_by(state));
    let old = old.encode();
    check_state(expected.as_deref(), &old)?;
    let mut created = Map::new();
    let mut not_created = Map::new();
    for (key, email) in emails {
        match Box::pin(import_one(request, &folders, email)).await {
            Ok(email) => {
                let id = email["id"].as_str().unwrap_or_default().to_owned();
                request.created.insert(key.clone(), id);
                created.insert(key, email);
            }
            Err(error) => drop(not_created.insert(key, error.into_value())),
        }
    }
    let new = EmailState::of(&request.folders().await?).encode();
    let unless_empty = |map: Map<String, Value>| if map.is_empty() { Value::Null } else { map.into() };
    Ok(json!({
        "accountId": ids::account(request.id()),
        "oldState": old,
        "newState": new,
        "created": unless_empty(created),
        "notCreated": unless_empty(not_created),
    }))
}

async fn import_one(request: &Request<'_>, folders: &Folders, email: Value) -> Result<Value, SetError> {
    let email: EmailImport =
        serde_json::from_value(email).map_err(|error| SetError::invalid::<&str>([], error.to_string()))?;
    let mailboxes = mailboxes(request, folders, Some(&email.mailbox_ids))?;
    let flags = match email.keywords.filter(|value| !value.is_null()) {
        Some(value) => {
            keywords::from_value(&value).ok_or_else(|| SetError::invalid(["keywords"], "invalid keyword"))?
        }
        None => Flags::default(),
    };
    let missing = || SetError::invalid(["blobId"], "there is no such file");
    let blobs = request.blobs();
    let id = blobs.id(&email.blob_id).ok_or_else(missing)?;
    let record = blobs.record(&id).await?.ok_or_else(missing)?;
    let octets = blobs.load(blobs.open(&id).await?.ok_or_else(missing)?).await?;
    if octets.is_empty() {
        return Err(SetError::new(ErrorType::InvalidEmail, "the file is empty"));
    }
    let received = match email.received_at {
        Some(text) => dates::parse(&text).ok_or_else(|| SetError::invalid(["receivedAt"], "not a date"))?,
        None => last_received(&octets).unwrap_or_else(Timestamp::now),
    };
    let (message, is_changed) = repaired(&request.budget, octets).await?;
    // If the message is an unchanged upload, its body is stored already and only needs another reference.
    let is_upload = matches!(id.source, BlobSource::Upload(..)) && id.is_whole() && !is_changed;
    let stored = is_upload.then_some(BodyRef { id: record.body, size: record.size_octets });
    if stored.is_some() {
        let email = EmailId::new(&MessageMetadata { internal_date: received, ..record }, b"");
        // Importing the same file with the same date again would produce the same Email id.
        if request.finder().find(&[email]).await?.pop().flatten().is_some() {
            let error = SetError::new(ErrorType::AlreadyExists, "the file was imported before");
            return Err(error.with("existingId", email.to_string()));
        }
    }
    store(request, NewEmail { message, stored, mailboxes, flags, received }).await
}

/// Returns the date of the first Received field, which is the most recent.
fn last_received(message: &[u8]) -> Option<Timestamp> {
    let section = &message[..header::length(message)];
    let field = header::fields(section).find(|field| field.is("Received"))?;
    let text = field.text();
    date::timestamp(&text[text.iter().rposition(|octet| *octet == b';')? + 1..])
}

/// Removes NUL octets and replaces bare LF by CR LF, as APPEND does. Returns whether anything has changed.
async fn repaired(budget: &RequestBudget, message: Bytes) -> MethodResult<(Bytes, bool)> {
    if !line_ends::needs_repair(&message) {
        return Ok((message, false));
    }
    // Base64 makes a file a third longer, and the encoded message is copied once more.
    let copies = if raw_files::has_any(&message) { 3 } else { 1 };
    let held = budget.hold(copies * message.len() + line_ends::bare_line_feeds(&message)).await?;
    Ok((held.attach(line_ends::repaired(&message)), true))
}
