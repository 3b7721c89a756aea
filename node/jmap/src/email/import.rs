//! `Email/import` (RFC 8621 §4.8).

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_gateway_message::{date, header};
use sterna_storage_mail::mailstore::{BodyRef, MessageMetadata};
use sterna_storage_types::{Flags, Timestamp};

use super::new_email::{NewEmail, mailboxes, store};
use crate::mime::raw_message::{is_message, repaired};
use crate::objects::{JMAP_OBJECTS_IN_SET, check_state};
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::{dates, keywords};
use crate::request::{Request, arguments};
use crate::store::blobs::BlobSource;
use crate::store::folders::Folders;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    if_in_state: Option<String>,
    emails: Map<String, Value>,
}

pub(crate) async fn import(request: &mut Request<'_>, given: Value) -> MethodResult {
    let Arguments { if_in_state, emails } = arguments(given)?;
    if emails.len() > JMAP_OBJECTS_IN_SET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let seal = request.seal().await?;
    let mail = request.mail().await?;
    let old = mail.email_state(&seal);
    let folders = mail.folders;
    check_state(if_in_state.as_deref(), &old)?;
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
    let new = request.recent_mail().await?.email_state(&seal);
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
    let blobs = request.blobs();
    let id = email["blobId"].as_str().and_then(|id| blobs.id(id));
    let record = match &id {
        Some(id) => blobs.record(id).await?,
        None => None,
    };
    let mailboxes = mailboxes(request, folders, email.get("mailboxIds"));
    let flags = match &email["keywords"] {
        Value::Null => Some(Flags::default()),
        value => keywords::from_value(value),
    };
    let received = email["receivedAt"].as_str().and_then(dates::parse);
    let invalid: Vec<&str> = [
        record.is_none().then_some("blobId"),
        mailboxes.as_ref().is_err_and(SetError::is_invalid).then_some("mailboxIds"),
        flags.is_none().then_some("keywords"),
        (received.is_none() && !email["receivedAt"].is_null()).then_some("receivedAt"),
    ]
    .into_iter()
    .flatten()
    .collect();
    let (Some(id), Some(record), Some(flags), true) = (id, record, flags, invalid.is_empty()) else {
        return Err(SetError::invalid(
            invalid,
            "a value is missing or not valid, or its object does not exist",
        ));
    };
    let mailboxes = mailboxes?;
    let missing = || SetError::invalid(["blobId"], "there is no such file");
    let octets = blobs.load(blobs.open(&id).await?.ok_or_else(missing)?).await?;
    if !is_message(&octets) {
        return Err(SetError::new(ErrorType::InvalidEmail, "the file is not a message"));
    }
    let received = received.or_else(|| last_received(&octets)).unwrap_or_else(Timestamp::now);
    let repaired = repaired(&request.budget, &octets).await?;
    let is_changed = repaired.is_some();
    let message = repaired.map_or(octets, |(message, held)| held.attach(message));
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
