//! `CalendarEvent/applyMessage`, Sterna's own method: applies the iTIP message in a file, which the user has confirmed.

use serde::Deserialize;
use serde_json::{Value, json};
use sterna_gateway_calendar::MAX_OBJECT_OCTETS;
use sterna_gateway_calendar::itip::Refusal;
use sterna_node_groupware::Verdict;

use super::parse::{is_too_large, with_files};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::account;
use crate::request::{Request, arguments};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    blob_id: String,
    attendee: Option<String>,
}

pub(crate) async fn apply(request: &Request<'_>, given: Value) -> MethodResult {
    let Arguments { blob_id, attendee } = arguments(given)?;
    if request.id() != request.user.id {
        return Err(MethodError::described(ErrorType::Forbidden, "only the owner applies a message"));
    }
    let blobs = request.blobs();
    let blob = match blobs.id(&blob_id) {
        Some(id) => blobs.open(&id).await?.map(|blob| (id, blob)),
        None => None,
    };
    let (id, blob) = blob.ok_or_else(|| MethodError::invalid("blobId names no file"))?;
    if is_too_large(&blob) {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let octets = blobs.load(blob).await?;
    if octets.len() > MAX_OBJECT_OCTETS {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let groupware = request.groupware();
    let mut verdict = None;
    if let Some(filled) = with_files(request, &id, &octets).await? {
        verdict = Some(groupware.confirm_message(request.user.id, &filled, attendee.as_deref()).await?);
    }
    // Its files must not keep a change out of the calendar.
    let verdict = match verdict.filter(|verdict| !verdict.lacks_room()) {
        Some(verdict) => verdict,
        None => groupware.confirm_message(request.user.id, &octets, attendee.as_deref()).await?,
    };
    let outcome = match verdict {
        Verdict::Applied => "applied",
        Verdict::Refused(Refusal::Unchanged) => "unchanged",
        Verdict::Refused(Refusal::Outdated) => "outdated",
        _ => "refused",
    };
    Ok(json!({"accountId": account(request.id()), "outcome": outcome, "description": verdict.to_string()}))
}
