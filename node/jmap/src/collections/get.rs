//! Describes a type of collections, and answers its `/get`.

use serde_json::{Map, Value, json};
use sterna_node_groupware::{Collection, CollectionKind, Components, property};

use super::changes::states;
use super::ids;
use super::sharing::{self, RightsTable};
use crate::objects::GetArguments;
use crate::protocol::error::MethodResult;
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::account;
use crate::protocol::json_size::memory_octets;
use crate::request::{Request, arguments};

/// The properties of all types.
const PROPERTIES: [&str; 8] =
    ["id", "name", "description", "sortOrder", "isDefault", "isSubscribed", "shareWith", "myRights"];

/// A property in the store, with its new value or `None` for its removal.
pub(crate) type StoredProperty = (String, Option<String>);

/// A property that only one type has.
pub(crate) struct OwnProperty {
    pub(crate) name: &'static str,
    pub(crate) read: fn(&Collection) -> Value,
    /// Returns `None` if the value is not valid. Null stands for the default.
    pub(crate) write: fn(&Value) -> Option<StoredProperty>,
}

/// AddressBook or Calendar.
pub(crate) struct CollectionType {
    pub(crate) kind: CollectionKind,
    pub(crate) rights: RightsTable,
    pub(crate) own_properties: &'static [OwnProperty],
    /// The error for destroying a collection that is not empty.
    pub(crate) not_empty: ErrorType,
}

impl CollectionType {
    /// Returns the collections of the request's account that the user may read.
    pub(crate) async fn list(&self, request: &Request<'_>) -> MethodResult<Vec<Collection>> {
        let mut all = request.groupware().collections(request.user.id, request.id(), self.kind).await?;
        all.retain(is_served);
        Ok(all)
    }

    /// Returns the object of a collection, with null for `shareWith`.
    pub(super) fn object(&self, collection: &Collection) -> Map<String, Value> {
        let order = collection.property(property::ORDER).and_then(|order| order.trim().parse::<i32>().ok());
        let values: [Value; PROPERTIES.len()] = [
            ids::collection(collection.key.id).into(),
            collection.title().into(),
            json!(collection.property(property::DESCRIPTION)),
            order.unwrap_or(0).max(0).into(),
            collection.is_default.into(),
            collection.property(property::HIDDEN).is_none().into(),
            Value::Null,
            sharing::my_rights(self.rights, collection),
        ];
        let own = self.own_properties.iter().map(|own| (own.name, (own.read)(collection)));
        PROPERTIES.into_iter().zip(values).chain(own).map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// Answers `/get`.
    pub(crate) async fn get(&self, request: &Request<'_>, given: Value) -> MethodResult {
        let mut given: GetArguments = arguments(given)?;
        let own = self.own_properties.iter().map(|own| own.name);
        given.check(&PROPERTIES.into_iter().chain(own).collect::<Vec<_>>())?;
        given.resolve(request);
        let state = states(request, self.kind).await?.collections;
        let output = request.budget.output();
        let mut objects = Vec::new();
        for collection in self.list(request).await? {
            if given.ids.as_ref().is_some_and(|wanted| !wanted.contains(&ids::collection(collection.key.id)))
            {
                continue;
            }
            let mut object = self.object(&collection);
            if given.wants("shareWith") {
                object["shareWith"] = sharing::share_with(request, self.rights, &collection).await?;
            }
            output.add(object.values().map(memory_octets).sum()).await?;
            objects.push(object);
        }
        Ok(given.select(&account(request.id()), &state, objects))
    }
}

/// JMAP has no use for a list of tasks.
pub(super) fn is_served(collection: &Collection) -> bool {
    collection.kind == CollectionKind::AddressBook || collection.components.contains(Components::EVENT)
}
