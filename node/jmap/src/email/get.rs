//! `Email/get` (RFC 8621 §4.2).

use std::collections::HashSet;

use futures::future::try_join_all;
use serde::Deserialize;
use serde_json::{Map, Value};
use sterna_node_mailbox::message_loader::{LoadedSummary, MessageLoader, MessageRecords};
use sterna_storage_mail::mailstore::{MessageMetadata, MessageReader};

use super::properties::{EmailProperties, MessageView, PropertyArguments};
use super::results::{all_emails, ids_of};
use crate::mime::message_octets::MessageOctets;
use crate::objects::{JMAP_OBJECTS_IN_GET, object_of};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::json_size::SMALL_OBJECT_OCTETS;
use crate::protocol::request_budget::Output;
use crate::protocol::{dates, keywords};
use crate::request::{Request, arguments};
use crate::store::blobs::BlobId;
use crate::store::emails::{Email, JMAP_PARALLEL_READS, Mail};
use crate::store::folders::Folders;

#[derive(Deserialize)]
struct Arguments {
    ids: Option<Vec<String>>,
    #[serde(flatten)]
    properties: PropertyArguments,
}

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let Arguments { ids, properties } = arguments(given)?;
    let properties = EmailProperties::new(properties, true)?;
    let mail = request.mail().await?;
    let state = mail.email_state();
    let Mail { folders, mut index } = mail;
    let wanted = match ids {
        Some(ids) => ids,
        None => {
            let all = Box::pin(all_emails(request, &mut index, false)).await?;
            ids_of(request, &mut index, &all).await?.iter().map(|(_, id)| id.to_string()).collect()
        }
    };
    if wanted.len() > JMAP_OBJECTS_IN_GET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let mut known = Vec::new();
    let mut not_found = Vec::new();
    let mut seen = HashSet::new();
    for id in wanted.iter().filter(|id| seen.insert(*id)) {
        match request.resolve(id).and_then(|id| id.parse::<EmailId>().ok()) {
            Some(id) => known.push(id),
            None => not_found.push(id.clone()),
        }
    }
    let mut finder = request.finder().in_index(index);
    let emails = finder.find(&known).await?;
    let missing =
        known.iter().zip(&emails).filter(|(_, email)| email.is_none()).map(|(id, _)| id.to_string());
    not_found.extend(missing);
    let emails = emails.into_iter().flatten().collect::<Vec<_>>();
    let output = request.budget.output();
    let mut list = Vec::with_capacity(emails.len());
    let mut damaged = 0;
    for step in emails.chunks(JMAP_PARALLEL_READS) {
        let reads = step.iter().map(|email| intact_object(request, &properties, &folders, email, &output));
        let objects = try_join_all(reads).await?;
        for (email, intact) in step.iter().zip(objects) {
            if let Some(intact) = intact {
                list.push(intact);
                continue;
            }
            // `/get` has no error for one object, and `notFound` would mean that it was deleted. The call still
            // fails if that withholds no intact Email, as when a client opens a draft in order to replace it.
            damaged += 1;
            if damaged == emails.len() {
                return Err(MethodError::new(ErrorType::ServerFail));
            }
            let properties = properties.for_damaged();
            list.push(Box::pin(object(request, &properties, &folders, email, &output)).await?);
        }
    }
    if let Some(index) = finder.into_index() {
        request.passed.leave(Mail { folders, index });
    }
    Ok(object_of([
        ("accountId", ids::account(request.id()).into()),
        ("state", state.into()),
        ("list", list.into()),
        ("notFound", not_found.into()),
    ]))
}

/// Like [`object`], but returns `None` if the message is damaged.
pub(crate) async fn intact_object(
    request: &Request<'_>,
    properties: &EmailProperties,
    folders: &Folders,
    email: &Email,
    output: &Output,
) -> MethodResult<Option<Value>> {
    match object(request, properties, folders, email, output).await {
        Err(error) if error.is_damage() => {
            let MessageMetadata { account, mailbox, uid, .. } = email.record;
            // Meaning: the client did not get the text of this message.
            // Remedy: run `sterna bodies verify --read`.
            tracing::error!(%account, %mailbox, %uid, "JMAP cannot read a damaged message");
            Ok(None)
        }
        read => read.map(Some),
    }
}

/// Returns the requested properties of an Email, which are charged to `output`.
async fn object(
    request: &Request<'_>,
    properties: &EmailProperties,
    folders: &Folders,
    email: &Email,
    output: &Output,
) -> MethodResult {
    let context = request.context.mailboxes();
    output.add(properties.names_octets()).await?;
    let mut out = Map::new();
    out.insert("id".to_owned(), email.id.to_string().into());
    if properties.needs_summary() {
        // A summary that is too large to be stored is computed from the body.
        let loaded;
        let summary = match load_summary(request, email).await {
            Ok(summary) => {
                loaded = summary;
                loaded.get().or_else(|error| properties.summary_after(error.into()))?
            }
            Err(error) => properties.summary_after(error)?,
        };
        let reader: Option<MessageReader> = match properties.needs_octets(&summary) {
            true => Some(context.store.read(&email.record).await?),
            false => None,
        };
        let added = u64::from(email.record.local_header_octets);
        let octets =
            reader.as_ref().map_or(MessageOctets::None, |reader| MessageOctets::Stored(reader, added));
        let blob = BlobId::message(email.id).to_string();
        MessageView { summary: &summary, octets, blob: &blob, output }.write(properties, &mut out).await?;
    }
    for name in &properties.metadata {
        let value = match &**name {
            "blobId" => BlobId::message(email.id).to_string().into(),
            "threadId" => email.thread.to_string().into(),
            "mailboxIds" => {
                output.build(email.copies.len() * SMALL_OBJECT_OCTETS, || mailbox_ids(folders, email)).await?
            }
            "keywords" => {
                let flags = email.flags();
                output
                    .build((flags.keywords.len() + 1) * SMALL_OBJECT_OCTETS, || keywords::to_value(&flags))
                    .await?
            }
            "size" => email.record.size_octets.into(),
            "receivedAt" => dates::utc(email.record.internal_date).into(),
            _ => continue,
        };
        out.insert(name.clone(), value);
    }
    Ok(Value::Object(out))
}

async fn load_summary(request: &Request<'_>, email: &Email) -> MethodResult<LoadedSummary> {
    let mailbox = email.record.mailbox;
    let uid = email.record.uid;
    let loader = MessageLoader { context: request.context.mailboxes(), account: request.id(), mailbox };
    let message = MessageRecords { uid, record: Some(email.record.clone()), summary: None };
    loader.summary(&message).await?.ok_or_else(|| MethodError::new(ErrorType::ServerUnavailable))
}

fn mailbox_ids(folders: &Folders, email: &Email) -> Value {
    let ids = email.copies.iter().filter_map(|copy| folders.of(copy.mailbox)).map(|folder| folder.id.clone());
    let ids: Map<String, Value> = ids.map(|id| (id, true.into())).collect();
    ids.into()
}
