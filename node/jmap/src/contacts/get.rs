//! `ContactCard/get` and `ContactCard/changes` (RFC 9610 §3.1, §3.2).

use serde_json::{Map, Value, json};
use sterna_gateway_contacts::Card;
use sterna_node_groupware::{Item, Query, Select};

use super::books::KIND;
use crate::collections::changes::{of_objects, states};
use crate::collections::{ids, items};
use crate::objects::{GetArguments, JMAP_OBJECTS_IN_GET};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::account;
use crate::protocol::json_size::{memory_octets, names_octets};
use crate::request::{Request, arguments};

pub(super) const BOOK_IDS: &str = "addressBookIds";
/// The properties that need no vCard.
const INDEXED: [&str; 3] = ["id", BOOK_IDS, "uid"];

/// Returns the memory for converting a vCard to JSON.
pub(super) fn working_octets(vcard: &[u8]) -> usize {
    2 * sterna_gateway_contacts::memory_octets(vcard)
}

/// Returns the ContactCard of an object.
pub(super) fn object(item: &Item, card: Option<&Card>) -> Map<String, Value> {
    let mut object = card.map(Card::to_json).unwrap_or_default();
    let values =
        [ids::object(item.id).into(), json!({ids::collection(item.collection): true}), json!(item.uid)];
    object.extend(INDEXED.map(str::to_owned).into_iter().zip(values));
    object
}

pub(crate) async fn get(request: &Request<'_>, given: Value) -> MethodResult {
    let mut given: GetArguments = arguments(given)?;
    // A card can have properties of any name.
    let properties = given.properties.take();
    given.check(&[])?;
    given.properties = properties;
    given.resolve(request);
    let state = states(request, KIND).await?.objects;
    let select = given.ids.as_ref().map_or(Select::All, |wanted| {
        Select::Ids(wanted.iter().filter_map(|id| ids::parse_object(request, id)).collect())
    });
    let is_indexed = |names: &Vec<String>| names.iter().all(|name| INDEXED.contains(&name.as_str()));
    let with_content = !given.properties.as_ref().is_some_and(is_indexed);
    let mut items = items::select(request, KIND, Query { with_content, ..Query::of(select) }).await?;
    let output = request.budget.output();
    let mut objects = Vec::new();
    while let Some(item) = items.next().await? {
        if objects.len() == JMAP_OBJECTS_IN_GET {
            return Err(MethodError::new(ErrorType::RequestTooLarge));
        }
        let _working = request.budget.hold(item.content.as_deref().map_or(0, working_octets)).await?;
        let card = item.content.as_deref().and_then(|vcard| Card::parse(vcard).ok());
        let mut object = object(&item, card.as_ref());
        object.retain(|name, _| name == "id" || given.wants(name));
        output.add(names_octets(object.keys()) + object.values().map(memory_octets).sum::<usize>()).await?;
        objects.push(object);
    }
    Ok(given.select(&account(request.id()), &state, objects))
}

pub(crate) async fn changes(request: &Request<'_>, given: Value) -> MethodResult {
    of_objects(request, KIND, given).await
}
