//! `Quota/get` and the other `Quota` methods (RFC 9425): the quota of the account, as IMAP shows it.

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::MailStore;

use crate::objects::{ChangesArguments, Comparator, GetArguments, Window};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::filter::{self, Filter};
use crate::protocol::ids;
use crate::protocol::query_changes::QueryChanges;
use crate::request::{MAIL, Request, arguments};
use crate::store::state;

const PROPERTIES: [&str; 10] = [
    "id",
    "resourceType",
    "used",
    "hardLimit",
    "scope",
    "name",
    "types",
    "warnLimit",
    "softLimit",
    "description",
];

/// Returns the account's Quota object. The list is empty if the account has no quota.
async fn quota_of(store: &MailStore, account: &Account) -> MethodResult<Vec<Map<String, Value>>> {
    let Some(limit) = account.quota_octets else { return Ok(Vec::new()) };
    let usage = store.usage(account.id).await?;
    let quota = json!({
        "id": "Q0",
        "resourceType": "octets",
        "used": usage.octets,
        "hardLimit": limit,
        "scope": "account",
        "name": account.address.to_string(),
        "types": ["Email"],
        "warnLimit": null,
        "softLimit": null,
        "description": null,
    });
    Ok(quota.as_object().cloned().into_iter().collect())
}

/// Returns the objects for a request. A client that does not know the quota's only type gets none (RFC 9425 §4.1).
async fn objects(request: &Request<'_>) -> MethodResult<Vec<Map<String, Value>>> {
    if request.uses(MAIL) { quota_of(request.store(), &request.account).await } else { Ok(Vec::new()) }
}

/// Returns the state string.
pub(crate) async fn state(store: &MailStore, account: &Account) -> MethodResult<String> {
    Ok(state_of(&quota_of(store, account).await?))
}

/// The state if the account has no quota.
const NO_QUOTA: &str = "0";

/// Returns the state: a hash of all properties except `used`, then a dot, then `used`. Comparing two states
/// therefore shows whether only `used` has changed.
fn state_of(objects: &[Map<String, Value>]) -> String {
    let Some(mut quota) = objects.first().cloned() else { return NO_QUOTA.to_owned() };
    let used = quota.remove("used").unwrap_or_default();
    format!("{}.{used}", state::of_content(&quota))
}

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: GetArguments = arguments(given)?;
    given.check(&PROPERTIES)?;
    let objects = objects(request).await?;
    let state = state_of(&objects);
    Ok(given.select(&ids::account(request.id()), &state, objects))
}

pub(crate) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    // The response has at most one id, so it fits any valid limit.
    let ChangesArguments { since_state, .. } = ChangesArguments::parse(given)?;
    changes_between(&ids::account(request.id()), &since_state, &state_of(&objects(request).await?))
}

/// Returns the response to `Quota/changes`. `updatedProperties` is null unless only `used` has changed
/// (RFC 9425 §4.3).
fn changes_between(account: &str, old: &str, new: &str) -> MethodResult {
    let mut response = state::no_changes(account, old);
    response["newState"] = new.into();
    response["updatedProperties"] = Value::Null;
    match (old.split_once('.'), new.split_once('.')) {
        _ if old == new => {}
        (None, _) if old == NO_QUOTA => response["created"] = json!(["Q0"]),
        (None, _) => return Err(MethodError::new(ErrorType::CannotCalculateChanges)),
        (Some(_), None) => response["destroyed"] = json!(["Q0"]),
        (Some((old_hash, _)), Some((new_hash, _))) => {
            response["updated"] = json!(["Q0"]);
            if old_hash == new_hash {
                response["updatedProperties"] = json!(["used"]);
            }
        }
    }
    Ok(response)
}

/// The arguments that select quotas (RFC 9425 §4.4).
#[derive(Deserialize)]
struct Selection {
    filter: Option<Value>,
    sort: Option<Vec<Comparator>>,
}

fn condition(name: &str, value: &Value) -> MethodResult<(String, String)> {
    if !["name", "scope", "resourceType", "type"].contains(&name) {
        return Err(filter::unsupported());
    }
    Ok((name.to_owned(), value.as_str().ok_or_else(|| filter::wrong_type(name))?.to_owned()))
}

/// Returns the ids of the selected quotas.
async fn results(request: &Request<'_>, selection: &Selection) -> MethodResult<Vec<&'static str>> {
    let filter = Filter::parse(selection.filter.as_ref(), condition)?;
    Comparator::checked(selection.sort.as_deref(), &["name", "used"])?;
    let is_match = |object: &Map<String, Value>| {
        filter.matches(&|(name, wanted): &(String, String)| match name.as_str() {
            "type" => wanted == "Email",
            "name" => object["name"].as_str().is_some_and(|name| name.contains(wanted.as_str())),
            name => object[name] == *wanted,
        })
    };
    Ok(objects(request).await?.iter().filter(|object| is_match(object)).map(|_| "Q0").collect())
}

/// Runs `Quota/query`. There is at most one result, and it always has the same id, so the number of results
/// can serve as the query state.
pub(crate) async fn query(request: &mut Request<'_>, given: Value) -> MethodResult {
    #[derive(Deserialize)]
    struct Arguments {
        #[serde(flatten)]
        selection: Selection,
        #[serde(flatten)]
        window: Window,
    }
    let given: Arguments = arguments(given)?;
    let ids = results(request, &given.selection).await?;
    let mut response = given.window.response(&ids::account(request.id()), &ids.len().to_string(), &ids)?;
    response["canCalculateChanges"] = true.into();
    Ok(response)
}

/// Runs `Quota/queryChanges` (RFC 9425 §4.5, RFC 8620 §5.6).
pub(crate) async fn query_changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Arguments {
        #[serde(flatten)]
        selection: Selection,
        since_query_state: String,
        max_changes: Option<usize>,
        #[serde(default)]
        calculate_total: bool,
    }
    let given: Arguments = arguments(given)?;
    let total = results(request, &given.selection).await?.len();
    let (removed, added) = match (given.since_query_state.as_str(), total) {
        ("0", 0) | ("1", 1) => (Vec::new(), Vec::new()),
        ("0", _) => (Vec::new(), vec![json!({ "id": "Q0", "index": 0 })]),
        ("1", _) => (vec!["Q0".to_owned()], Vec::new()),
        _ => return Err(MethodError::new(ErrorType::CannotCalculateChanges)),
    };
    let changes = QueryChanges {
        old_state: given.since_query_state,
        new_state: total.to_string(),
        removed,
        added,
        total: given.calculate_total.then_some(total),
    };
    changes.response(request.id(), given.max_changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_name_used_only_if_nothing_else_changed() {
        let state = |used: u64, limit: u64, name: &str| {
            let quota = json!({ "used": used, "hardLimit": limit, "name": name });
            state_of(&[quota.as_object().expect("an object").clone()])
        };
        let changes = |old: &str, new: &str| {
            let response = changes_between("A1", old, new).ok()?;
            assert_eq!(response["newState"], new);
            Some(json!(["created", "updated", "destroyed", "updatedProperties"].map(|name| &response[name])))
        };
        let old = state(1, 9, "ann");
        let none = state_of(&[]);
        assert_eq!(changes(&old, &old), Some(json!([[], [], [], null])));
        assert_eq!(changes(&old, &state(2, 9, "ann")), Some(json!([[], ["Q0"], [], ["used"]])));
        for new in [state(1, 8, "ann"), state(2, 8, "ann"), state(1, 9, "anna")] {
            assert_eq!(changes(&old, &new), Some(json!([[], ["Q0"], [], null])));
        }
        assert_eq!(changes(&none, &old), Some(json!([["Q0"], [], [], null])));
        assert_eq!(changes(&old, &none), Some(json!([[], [], ["Q0"], null])));
        assert_eq!(changes("unknown", &old), None);
    }
}
