//! `Email/parse` (RFC 8621 §4.9).

use std::collections::HashSet;

use serde::Deserialize;
use serde_json::{Map, Value};
use sterna_gateway_message::Summary;

use super::properties::{EmailProperties, MessageView, PropertyArguments};
use crate::mime::message_octets::MessageOctets;
use crate::mime::raw_message::is_message;
use crate::objects::{JMAP_OBJECTS_IN_GET, parse_response};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids;
use crate::request::{Request, arguments};
use crate::store::blobs::hold_summary;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ParseArguments {
    blob_ids: Vec<String>,
    #[serde(flatten)]
    properties: PropertyArguments,
}

pub(crate) async fn parse(request: &mut Request<'_>, given: Value) -> MethodResult {
    let ParseArguments { blob_ids, properties } = arguments(given)?;
    let properties = EmailProperties::new(properties, false)?;
    if blob_ids.len() > JMAP_OBJECTS_IN_GET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let blobs = request.blobs();
    let output = request.budget.output();
    let mut parsed = Map::new();
    let mut not_found = Vec::new();
    let mut not_parsable = Vec::new();
    let mut seen = HashSet::new();
    for text in blob_ids {
        if !seen.insert(text.clone()) {
            continue;
        }
        let found = match blobs.id(&text) {
            Some(id) => blobs.open(&id).await?.map(|blob| (id.to_string(), blob)),
            None => None,
        };
        let Some((id, blob)) = found else {
            not_found.push(text);
            continue;
        };
        let octets = blobs.load(blob).await?;
        if !is_message(&octets) {
            not_parsable.push(text);
            continue;
        }
        let _parsed = hold_summary(&request.budget, &octets).await?;
        let summary = Summary::from_message(&octets);
        output.add(properties.names_octets()).await?;
        let mut out: Map<String, Value> =
            properties.metadata.iter().map(|name| (name.clone(), Value::Null)).collect();
        if let Some(blob) = out.get_mut("blobId") {
            *blob = id.clone().into();
        }
        if let Some(size) = out.get_mut("size") {
            *size = octets.len().into();
        }
        let view = MessageView {
            summary: &summary,
            octets: MessageOctets::Loaded(&octets),
            blob: &id,
            output: &output,
        };
        view.write(&properties, &mut out).await?;
        parsed.insert(text, Value::Object(out));
    }
    Ok(parse_response(&ids::account(request.id()), parsed, not_parsable, not_found))
}
