//! Puts uploaded files into a card (RFC 9610 §3). A vCard contains its photo, so a `blobId` becomes a data URI.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};
use sterna_node_groupware::{Error, OBJECT_OCTETS};

use crate::protocol::error::SetError;
use crate::protocol::request_budget::Held;
use crate::request::Request;

/// Returns the type of an image that phones can show.
fn image_type(file: &[u8]) -> Option<&'static str> {
    match file {
        [0xff, 0xd8, 0xff, ..] => Some("image/jpeg"),
        [0x89, b'P', b'N', b'G', ..] => Some("image/png"),
        [b'G', b'I', b'F', b'8', ..] => Some("image/gif"),
        [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => Some("image/webp"),
        _ => None,
    }
}

/// Replaces each `blobId` in `media` with a `uri`.
pub(super) async fn embed(
    request: &Request<'_>,
    card: &mut Map<String, Value>,
    held: &mut Held,
) -> Result<(), SetError> {
    let invalid = |why: &str| SetError::invalid(["media"], why);
    let blobs = request.blobs();
    let mut total_octets = 0;
    let all = card.get_mut("media").and_then(Value::as_object_mut).into_iter().flat_map(Map::values_mut);
    for media in all.filter_map(Value::as_object_mut).collect::<Vec<_>>() {
        let Some(id) = media.remove("blobId") else { continue };
        let missing = || invalid("there is no such blob");
        let id = id.as_str().and_then(|id| blobs.id(id)).ok_or_else(missing)?;
        let blob = blobs.open(&id).await?.ok_or_else(missing)?;
        total_octets += blob.stored_octets();
        if total_octets > OBJECT_OCTETS as u64 {
            return Err(Error::ObjectTooLarge.into());
        }
        let file = blobs.load(blob).await?;
        let is_token =
            |name: &&str| name.bytes().all(|octet| octet.is_ascii_alphanumeric() || b"/+-.".contains(&octet));
        let named = media.get("mediaType").and_then(Value::as_str).filter(is_token);
        let media_type = match image_type(&file) {
            None if media.get("kind").is_some_and(|kind| kind == "photo") => {
                return Err(invalid("a photo must be JPEG, PNG, GIF or WebP"));
            }
            found => found.or(named).unwrap_or("application/octet-stream"),
        };
        held.add(3 * file.len()).await?;
        let uri = format!("data:{media_type};base64,{}", STANDARD.encode(&file));
        media.insert("uri".to_owned(), uri.into());
    }
    Ok(())
}
