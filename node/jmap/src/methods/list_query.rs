//! Queries of short lists that are read whole: filters with operators, sorts, and the changes of their results
//! (RFC 8620 §5.5, §5.6).

use std::cmp::Ordering;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use sterna_storage_types::AccountId;

use crate::objects::{Window, check_sort};
use crate::protocol::collation::Collation;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids;
use crate::protocol::query_changes::QueryChanges;
use crate::request::arguments;

/// Maximum conditions and operators in a filter.
const LIST_FILTER_NODES: usize = 200;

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

enum Filter<C> {
    Condition(C),
    And(Vec<Self>),
    Or(Vec<Self>),
    Not(Vec<Self>),
}

impl<C: DeserializeOwned> Filter<C> {
    /// Reads a filter. `left` is the number of nodes that it may still have.
    fn parse(mut given: Map<String, Value>, known: &[&str], left: &mut usize) -> MethodResult<Self> {
        let unsupported = |why: String| MethodError::described(ErrorType::UnsupportedFilter, why);
        *left = left.checked_sub(1).ok_or_else(|| unsupported("too many conditions".to_owned()))?;
        let Some(operator) = given.remove("operator") else {
            return match given.keys().find(|name| !known.contains(&name.as_str())) {
                Some(unknown) => Err(unsupported(format!("unknown condition {unknown}"))),
                None => arguments(given.into()).map(Self::Condition),
            };
        };
        let operands: Vec<Map<String, Value>> = arguments(given.remove("conditions").unwrap_or_default())?;
        let operands =
            operands.into_iter().map(|one| Self::parse(one, known, left)).collect::<MethodResult<_>>()?;
        match operator.as_str() {
            Some("AND") => Ok(Self::And(operands)),
            Some("OR") => Ok(Self::Or(operands)),
            Some("NOT") => Ok(Self::Not(operands)),
            _ => Err(MethodError::invalid("the operator must be AND, OR or NOT")),
        }
    }

    fn matches(&self, object: &impl Queried<Condition = C>) -> bool {
        match self {
            Self::Condition(condition) => object.matches(condition),
            Self::And(operands) => operands.iter().all(|one| one.matches(object)),
            Self::Or(operands) => operands.iter().any(|one| one.matches(object)),
            Self::Not(operands) => !operands.iter().any(|one| one.matches(object)),
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Comparator {
    property: String,
    is_ascending: Option<bool>,
    collation: Option<String>,
}

/// The arguments `filter` and `sort`.
#[derive(Deserialize)]
struct Selection {
    filter: Option<Map<String, Value>>,
    sort: Option<Vec<Comparator>>,
}

impl Selection {
    /// Returns the ids of the matching objects. Objects that the sort does not tell apart keep their order.
    fn results<T: Queried>(self, objects: &[T]) -> MethodResult<Vec<String>> {
        let mut left = LIST_FILTER_NODES;
        let filter =
            Filter::<T::Condition>::parse(self.filter.unwrap_or_default(), T::CONDITIONS, &mut left)?;
        let sort = self.sort.unwrap_or_default();
        check_sort(&sort)?;
        let collation = |one: &Comparator| {
            let collation = Collation::named(one.collation.as_deref());
            let known = collation.filter(|_| T::SORTS.contains(&one.property.as_str()));
            known.ok_or_else(|| MethodError::new(ErrorType::UnsupportedSort))
        };
        let collations = sort.iter().map(collation).collect::<MethodResult<Vec<_>>>()?;
        let keys = |object: &T| -> Vec<String> {
            sort.iter()
                .zip(&collations)
                .map(|(one, collation)| object.sort_key(&one.property, *collation))
                .collect()
        };
        let matching = objects.iter().filter(|object| filter.matches(*object));
        let mut rows: Vec<(Vec<String>, String)> =
            matching.map(|object| (keys(object), object.id())).collect();
        rows.sort_by(|(one, _), (other, _)| {
            let orders = sort.iter().zip(one.iter().zip(other)).map(|(comparator, (one, other))| {
                if comparator.is_ascending == Some(false) { other.cmp(one) } else { one.cmp(other) }
            });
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
