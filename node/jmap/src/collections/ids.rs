//! The ids of collections and of their objects: `C` or `O`, and a hexadecimal number.

use sterna_node_groupware::{CollectionId, CollectionKey, ObjectId};

pub(crate) use crate::protocol::ids::object;
use crate::request::Request;

pub(crate) fn collection(id: CollectionId) -> String {
    format!("C{:x}", id.get())
}

fn number(text: &str) -> Option<u64> {
    u64::from_str_radix(text.get(1..)?, 16).ok()
}

/// Reads the id or the creation id of a collection in the request's account.
pub(crate) fn parse_collection(request: &Request<'_>, text: &str) -> Option<CollectionKey> {
    let text = request.resolve(text)?;
    let id = number(text).map(CollectionId::new).filter(|id| collection(*id) == text)?;
    Some(CollectionKey { owner: request.id(), id })
}

/// Reads the id or the creation id of an object.
pub(crate) fn parse_object(request: &Request<'_>, text: &str) -> Option<ObjectId> {
    let text = request.resolve(text)?;
    number(text).map(ObjectId).filter(|id| object(*id) == text)
}
