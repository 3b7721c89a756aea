//! `Quota/get` and the other `Quota` methods (RFC 9425): the quota of the account, as IMAP shows it.

use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::error::{MethodError, MethodResult};
use super::objects::{GetArguments, Window};
use super::query_changes::QueryChanges;
use super::request::{Request, arguments};
use super::{ids, state};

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

/// Returns the quota; nothing if there is none.
async fn objects(request: &Request<'_>) -> MethodResult<Vec<Map<String, Value>>> {
    let Some(limit) = request.account.quota_octets else { return Ok(Vec::new()) };
    let usage = request.store().usage(request.id()).await?;
    let quota = json!({
        "id": "Q0",
        "resourceType": "octets",
        "used": usage.octets,
        "hardLimit": limit,
        "scope": "account",
        "name": request.account.address.to_string(),
        "types": ["Email"],
        "warnLimit": null,
        "softLimit": null,
        "description": null,
    });
    Ok(quota.as_object().cloned().into_iter().collect())
}

pub(super) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: GetArguments = arguments(given)?;
    given.check(&PROPERTIES)?;
    let objects = objects(request).await?;
    let state = state::of_content(&objects);
    Ok(given.select(&ids::account(request.id()), &state, objects))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ChangesArguments {
    #[serde(alias = "sinceQueryState")]
    since_state: String,
}

pub(super) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let ChangesArguments { since_state } = arguments(given)?;
    let objects = objects(request).await?;
    let (account, new) = (ids::account(request.id()), state::of_content(&objects));
    let mut response = state::no_changes(&account, &since_state);
    if new != since_state {
        // Only `used` is reported as changed. If the quota was removed, the changes cannot be calculated.
        if objects.is_empty() {
            return Err(MethodError::new("cannotCalculateChanges"));
        }
        response["newState"] = new.into();
        response["updated"] = json!(["Q0"]);
    }
    response["updatedProperties"] = json!(["used"]);
    Ok(response)
}

/// Returns the ids of the quotas that match a filter (RFC 9425 §4.4).
async fn results(
    request: &Request<'_>,
    filter: Option<&Map<String, Value>>,
) -> MethodResult<Vec<&'static str>> {
    let is_match = |object: &Map<String, Value>| {
        filter.into_iter().flatten().all(|(name, wanted)| match (&**name, wanted.as_str()) {
            ("type", Some(wanted)) => wanted == "Email",
            ("name", Some(wanted)) => object["name"].as_str().is_some_and(|name| name.contains(wanted)),
            (name, _) => object.get(name) == Some(wanted),
        })
    };
    Ok(objects(request).await?.iter().filter(|object| is_match(object)).map(|_| "Q0").collect())
}

/// Runs `Quota/query`. The query state is the number of results, because there is at most one result and it
/// always has the same id.
pub(super) async fn query(request: &mut Request<'_>, given: Value) -> MethodResult {
    #[derive(Deserialize)]
    struct Arguments {
        filter: Option<Map<String, Value>>,
        #[serde(flatten)]
        window: Window,
    }
    let given: Arguments = arguments(given)?;
    let ids = results(request, given.filter.as_ref()).await?;
    let mut response = given.window.response(&ids::account(request.id()), &ids.len().to_string(), &ids)?;
    response["canCalculateChanges"] = true.into();
    Ok(response)
}

/// Runs `Quota/queryChanges` (RFC 9425 §4.5, RFC 8620 §5.6).
pub(super) async fn query_changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Arguments {
        filter: Option<Map<String, Value>>,
        since_query_state: String,
        max_changes: Option<usize>,
        #[serde(default)]
        calculate_total: bool,
    }
    let given: Arguments = arguments(given)?;
    let total = results(request, given.filter.as_ref()).await?.len();
    let (removed, added) = match (given.since_query_state.as_str(), total) {
        ("0", 0) | ("1", 1) => (Vec::new(), Vec::new()),
        ("0", _) => (Vec::new(), vec![json!({ "id": "Q0", "index": 0 })]),
        ("1", _) => (vec!["Q0".to_owned()], Vec::new()),
        _ => return Err(MethodError::new("cannotCalculateChanges")),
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
