//! `CalendarEvent/parse`: shows the events in a file, such as the invitation in a message.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Map, Value};
use sterna_gateway_calendar::file::File;
use sterna_gateway_calendar::zone::Zone;
use sterna_gateway_calendar::{Kind, MAX_OBJECT_OCTETS, Object, content};
use sterna_gateway_message::Summary;
use sterna_node_groupware::{MAIL_FILES_MEMORY_OCTETS, refers_to_mail_files, with_mail_files};

use super::event::{CALENDAR_IDS, view_of};
use super::get::{event_octets, keep_properties};
use crate::objects::{JMAP_OBJECTS_IN_GET, distinct_properties, parse_response};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::account;
use crate::protocol::request_budget::Output;
use crate::request::{Request, arguments};
use crate::store::blobs::{Blob, BlobId, hold_summary};

/// The most that a transfer encoding makes of one octet: three characters, and their share of the line breaks.
const MOST_ENCODED_OCTETS: u64 = 4;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    blob_ids: BTreeSet<String>,
    #[serde(default, deserialize_with = "distinct_properties")]
    properties: Option<Vec<String>>,
}

/// Returns whether a file is sure to be larger than a calendar object.
pub(super) fn is_too_large(blob: &Blob) -> bool {
    blob.octets().unwrap_or(blob.stored_octets() / MOST_ENCODED_OCTETS) > MAX_OBJECT_OCTETS as u64
}

/// Returns the calendar `octets`, which are the file `id`, with the other parts of its message to which it refers.
/// Returns `None` if it gets none, also because the request can never have the memory.
pub(super) async fn with_files(
    request: &Request<'_>,
    id: &BlobId,
    octets: &[u8],
) -> MethodResult<Option<Bytes>> {
    let Some(container) = id.container().filter(|_| octets.len() <= MAX_OBJECT_OCTETS) else {
        return Ok(None);
    };
    unless_too_large(Box::pin(fill(request, &container, octets)).await).map(Option::flatten)
}

async fn fill(request: &Request<'_>, container: &BlobId, octets: &[u8]) -> MethodResult<Option<Bytes>> {
    let mut held = request.budget.hold(2 * content::memory_octets(octets)).await?;
    let Some(calendar) = content::parse(octets).ok().filter(refers_to_mail_files) else { return Ok(None) };
    let blobs = request.blobs();
    let Some(blob) = blobs.open(container).await? else { return Ok(None) };
    let mail = blobs.load(blob).await?;
    let _parsed = hold_summary(&request.budget, &mail).await?;
    held.add(MAIL_FILES_MEMORY_OCTETS).await?;
    let structure = Summary::from_message(&mail).structure;
    let text = with_mail_files(&calendar, &mail, &structure).map(|filled| filled.to_string());
    Ok(text.map(|text| held.attach(text.into_bytes())))
}

fn unless_too_large<T>(result: MethodResult<T>) -> MethodResult<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorType::RequestTooLarge => Ok(None),
        result => result.map(Some),
    }
}

async fn events(octets: &[u8], properties: Option<&[String]>, output: &Output) -> MethodResult<Vec<Value>> {
    if octets.len() > MAX_OBJECT_OCTETS {
        return Ok(Vec::new());
    }
    let _working = output.budget().hold(2 * content::memory_octets(octets)).await?;
    let tree = content::parse(octets).ok();
    let method = tree.as_ref().and_then(|tree| tree.value("METHOD")).map(str::to_ascii_lowercase);
    // An answer or a cancellation can lack what a stored event needs.
    let single = tree.and_then(|tree| Object::new(tree).ok());
    let file = single.is_none().then(|| File::read(octets));
    let objects = single.into_iter().chain(file.into_iter().flatten().flatten());
    let mut events = Vec::new();
    for object in objects {
        output.budget().pause().await;
        if object.kind() != Kind::Event {
            continue;
        }
        let mut held = output.budget().hold(0).await?;
        let mut event = view_of(&object, &mut held).await?.event();
        event.extend(method.clone().map(|method| ("method".to_owned(), method.into())));
        let metadata = ["id", CALENDAR_IDS, "isDraft", "isOrigin"];
        let wanted = properties.into_iter().flatten().filter(|name| metadata.contains(&name.as_str()));
        event.extend(wanted.map(|name| (name.clone(), Value::Null)));
        keep_properties(&mut event, properties, &Zone::UTC);
        output.add(event_octets(&event)).await?;
        events.push(event.into());
    }
    Ok(events)
}

pub(crate) async fn parse(request: &Request<'_>, given: Value) -> MethodResult {
    let Arguments { blob_ids, properties } = arguments(given)?;
    if blob_ids.len() > JMAP_OBJECTS_IN_GET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let blobs = request.blobs();
    let output = request.budget.output();
    let mut parsed = Map::new();
    let mut not_found = Vec::new();
    let mut not_parsable = Vec::new();
    for text in blob_ids {
        let blob = match blobs.id(&text) {
            Some(id) => blobs.open(&id).await?.map(|blob| (id, blob)),
            None => None,
        };
        let Some((id, blob)) = blob else {
            not_found.push(text);
            continue;
        };
        if is_too_large(&blob) {
            not_parsable.push(text);
            continue;
        }
        let octets = blobs.load(blob).await?;
        let filled = match with_files(request, &id, &octets).await? {
            Some(filled) => unless_too_large(events(&filled, properties.as_deref(), &output).await)?,
            None => None,
        };
        let found = match filled {
            Some(found) => found,
            None => events(&octets, properties.as_deref(), &output).await?,
        };
        match found {
            events if events.is_empty() => not_parsable.push(text),
            events => drop(parsed.insert(text, events.into())),
        }
    }
    Ok(parse_response(&account(request.id()), parsed, not_parsable, not_found))
}
