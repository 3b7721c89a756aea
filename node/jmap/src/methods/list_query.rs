//! Queries of short lists that are read whole: filters with operators, sorts, and the changes of their results
//! (RFC 8620 §5.5, §5.6).

use std::cmp::Ordering;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sterna_storage_types::AccountId;

use crate::objects::{Comparator, Window};
use crate::protocol::collation::Collation;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::filter::Filter;
use crate::protocol::ids;
use crate::protocol::query_changes::QueryChanges;
use crate::request::arguments;

/// An object that can be queried.
pub(super) trait Queried {
    /// Its `FilterCondition`.
    type Condition: DeserializeOwned;
    /// The properties of a condition.
    const CONDITIONS: &'static [&'static str];
    /// The properties by which it can be sorted.
    const SORTS: &'static [&'static str];

    fn id(&self) -> String;

    fn matches(&self, condition: &Self::Condition) -> bool;

    /// Returns the key for one of [`Self::SORTS`]. Keys are compared by their octets.
    fn sort_key(&self, property: &str, collation: Collation) -> String;
}

/// The ids of the objects that have changed between two states.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ChangedIds {
    pub(super) created: Vec<String>,
    pub(super) updated: Vec<String>,
    pub(super) destroyed: Vec<String>,
}

impl ChangedIds {
    /// Returns the response to `/changes`.
    pub(super) fn response(self, account: AccountId, old: &str, new: &str, has_more: bool) -> Value {
        json!({
            "accountId": ids::account(account),
            "oldState": old,
            "newState": new,
            "hasMoreChanges": has_more,
            "created": self.created,
            "updated": self.updated,
            "destroyed": self.destroyed,
        })
    }
}

/// Reads one member of a `FilterCondition`.
fn condition<T: Queried>(name: &str, value: &Value) -> MethodResult<T::Condition> {
    match T::CONDITIONS.contains(&name) {
        true => arguments(json!({name: value})),
        false => {
            Err(MethodError::described(ErrorType::UnsupportedFilter, format!("unknown condition {name}")))
        }
    }
}

/// The arguments `filter` and `sort`.
#[derive(Deserialize)]
struct Selection {
    filter: Option<Value>,
    sort: Option<Vec<Comparator>>,
}

impl Selection {
    /// Returns the ids of the matching objects. Objects that the sort does not tell apart keep their order.
    fn results<T: Queried>(self, objects: &[T]) -> MethodResult<Vec<String>> {
        let filter = Filter::parse(self.filter.as_ref(), condition::<T>)?;
        let sort = Comparator::checked(self.sort.as_deref(), T::SORTS)?;
        let keys = |object: &T| -> Vec<String> {
            sort.iter().map(|one| object.sort_key(&one.property, one.collation())).collect()
        };
        let matching = objects.iter().filter(|object| filter.matches(&|condition| object.matches(condition)));
        let mut rows: Vec<(Vec<String>, String)> =
            matching.map(|object| (keys(object), object.id())).collect();
        rows.sort_by(|(one, _), (other, _)| {
            let orders = sort
                .iter()
                .zip(one.iter().zip(other))
                .map(|(comparator, (one, other))| comparator.directed(one.cmp(other)));
            orders.fold(Ordering::Equal, Ordering::then)
        });
        Ok(rows.into_iter().map(|(_, id)| id).collect())
    }
}

/// Returns the response to `/query`.
pub(super) fn query<T: Queried>(
    given: Value,
    account: AccountId,
    state: &str,
    objects: &[T],
) -> MethodResult {
    #[derive(Deserialize)]
    struct Arguments {
        #[serde(flatten)]
        selection: Selection,
        #[serde(flatten)]
        window: Window,
    }
    let Arguments { selection, window } = arguments(given)?;
    window.response(&ids::account(account), state, &selection.results(objects)?)
}

/// Arguments of `/queryChanges`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct QueryChangesArguments {
    #[serde(flatten)]
    selection: Selection,
    pub(super) since_query_state: String,
    max_changes: Option<usize>,
    #[serde(default)]
    calculate_total: bool,
}

impl QueryChangesArguments {
    /// Returns the response. An updated object may have moved, so it is removed, and added again if it matches.
    pub(super) fn response<T: Queried>(
        self,
        account: AccountId,
        state: String,
        objects: &[T],
        changed: ChangedIds,
    ) -> MethodResult {
        let results = self.selection.results(objects)?;
        let is_added = |id: &String| changed.created.contains(id) || changed.updated.contains(id);
        let added = results.iter().enumerate().filter(|(_, id)| is_added(id));
        let changes = QueryChanges {
            old_state: self.since_query_state,
            new_state: state,
            added: added.map(|(index, id)| json!({"id": id, "index": index})).collect(),
            removed: [changed.updated, changed.destroyed].concat(),
            total: self.calculate_total.then_some(results.len()),
        };
        changes.response(account, self.max_changes)
    }
}
