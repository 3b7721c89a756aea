//! Records each change in the audit log, with the values before and after the change. Also records each time
//! that the admin token is used to read an account's mail.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::{Query, RawPathParams, Request, State};
use axum::http::{Method, Uri};
use axum::middleware::Next;
use axum::response::Response;
use serde_json::{Map, Value};
use sterna_gateway_net::http_client::Client;
use sterna_node_operations::audit_log::{AUDIT_VALUES, RecordedChange, store};
use sterna_node_operations::audited_acts::forward_fields;
use sterna_storage_types::{Address, boxed};

use super::access::OwnObject;
use super::audit::client_name;
use super::caller::Caller;
use super::mail_access::UsesMailAccess;
use super::metering::JsonBody;
use super::reply::{AuditObjects, AuditSummary};
use super::state::ApiState;
use super::views::{ObjectView, SECRETS};

/// Fields that are not compared: they change without a request, or are a history.
const VOLATILE: [&str; 4] = ["used_octets", "messages", "last_used", "holds"];

/// What the audit log records of a route's requests. These are columns of the route table.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct AuditRules {
    /// Whether its changes are left out, as for the logout and for the routes that an import of thousands of
    /// messages calls.
    pub(super) is_unrecorded: bool,
    /// The path parameter that determines what a request does. It is stored with its value.
    pub(super) path_parameter: Option<&'static str>,
    /// The query parameters that are stored with their values. Most routes ignore unknown parameters, so a
    /// client may have put a secret into any other one.
    pub(super) query_parameters: &'static [&'static str],
    /// Whether only its account and administrators with `mail_access` may read the object. All administrators
    /// read the audit log, so it gets no value that may contain something of the account: see [`hide_private`].
    pub(super) is_private: bool,
    /// Whether the route can change where the account's filter forwards to. The entry has the targets.
    pub(super) records_forwards: bool,
    /// Whether the object gets the `address` of the body, and so is no longer at its path afterwards.
    pub(super) renames: bool,
    /// Whether a request with `dry_run` in its body changes and reveals nothing, and is therefore left out.
    pub(super) previews: bool,
}

/// The data needed to record the requests of one route.
#[derive(Clone)]
pub(super) struct RecordedRoute {
    pub(super) state: Arc<ApiState>,
    pub(super) view: ObjectView,
    pub(super) path: &'static str,
    /// What the route does, in a few words.
    pub(super) summary: &'static str,
    pub(super) rules: AuditRules,
}

impl RecordedRoute {
    /// Returns the address or name in the path. For an account, returns its canonical address even if the
    /// path uses a domain alias, because the account's owner finds entries in the audit log by the canonical
    /// address.
    async fn named_object(&self, parameters: &RawPathParams) -> Option<String> {
        let (_, named) = parameters.iter().find(|(name, _)| ["address", "name"].contains(name))?;
        if self.path.starts_with("/accounts/")
            && let Ok(address) = named.parse()
            && let Ok(Some(account)) = self.state.directory.account_by_address(&address).await
        {
            return Some(account.address.to_string());
        }
        Some(named.to_owned())
    }

    /// Returns the fields that say where the active filter of an account forwards to.
    #[boxed]
    async fn forwards(&self, address: Option<&str>) -> Option<Vec<(String, String)>> {
        let directory = &self.state.directory;
        let address: Address = address?.parse().ok()?;
        let account = directory.account_by_address(&address).await.ok()??;
        Some(forward_fields(directory, &account).await)
    }
}

/// Records a request that has succeeded. Its objects are the one in its path, for which the caller's rights
/// were checked, and those that the handler names.
pub(super) async fn record(
    State(route): State<RecordedRoute>,
    caller: Caller,
    parameters: RawPathParams,
    request: Request,
    next: Next,
) -> Response {
    let Some(audit) = route.state.audit().cloned() else { return next.run(request).await };
    let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
    let mail_access = request.extensions().get::<UsesMailAccess>().is_some();
    let is_own = request.extensions().get::<OwnObject>().is_some();
    let reads_mail = is_read && mail_access;
    if !reads_mail && (is_read || route.rules.is_unrecorded) {
        return next.run(request).await;
    }
    let action = format!("{} {}", request.method(), route.path);
    let path = request.uri().path().to_owned();
    let client = client_of(&request);
    let given = parameter_values(&parameters, route.rules, request.uri());
    let body = request.extensions().get::<JsonBody>().cloned().unwrap_or_default();
    if route.rules.previews && body.0["dry_run"] == true {
        return next.run(request).await;
    }
    let before = if reads_mail { Map::new() } else { route.view.read(&path).await.unwrap_or_default() };
    let named = route.named_object(&parameters).await;
    let mut response = next.run(request).await;
    if !response.status().is_success() {
        return response;
    }
    let mut after = if reads_mail { Map::new() } else { route.view.read(&path).await.unwrap_or_default() };
    if route.rules.renames {
        after = before.clone();
        after.extend(body.0.get("address").map(|address| ("address".to_owned(), address.clone())));
    }
    let summary = response.extensions().get::<AuditSummary>().map_or(route.summary, |summary| summary.0);
    let parts = objects_by_entry(named.as_deref(), response.extensions_mut().remove::<AuditObjects>());
    let actor = caller.name();
    let mut values = changed_values(&before, &after, &body.0);
    if route.rules.is_private {
        let sent: &Value = if is_own { &Value::Null } else { &body.0 };
        hide_private(&mut values, &before, sent);
    }
    if route.rules.records_forwards
        && let Some(fields) = route.forwards(named.as_deref()).await
    {
        values.extend(fields.into_iter().map(|(field, value)| (field, (None, Some(value)))));
    }
    // Parameters must not displace changed fields from the entry.
    let free = AUDIT_VALUES.saturating_sub(values.len());
    values.extend(given.into_iter().take(free).map(|(name, value)| (name, (None, Some(value)))));
    let mut writes = Vec::with_capacity(parts.len());
    for objects in parts {
        let change = RecordedChange {
            actor: actor.clone(),
            client: client.clone(),
            action: action.clone(),
            summary: summary.to_owned(),
            objects,
            values: values.clone(),
            mail_access,
        };
        writes.push(store(&audit, change));
    }
    futures::future::join_all(writes).await;
    response
}

/// Returns the address and the name of the client that has sent a request.
fn client_of(request: &Request) -> (String, String) {
    let address =
        request.extensions().get::<Client>().map(|client| client.peer.ip().to_canonical().to_string());
    (address.unwrap_or_default(), client_name(request.headers()))
}

/// Returns the objects of each entry, for at least one entry. An account sees only the entries that name it, so many
/// objects take several entries.
fn objects_by_entry(named: Option<&str>, of_handler: Option<AuditObjects>) -> Vec<Vec<String>> {
    let others =
        of_handler.into_iter().flat_map(|objects| objects.0).filter(|one| Some(one.as_str()) != named);
    let objects: Vec<String> = named.map(str::to_owned).into_iter().chain(others).collect();
    let mut parts: Vec<Vec<String>> = objects.chunks(AUDIT_VALUES).map(<[String]>::to_vec).collect();
    parts.resize(parts.len().max(1), Vec::new());
    parts
}

/// Hides the values of a private object. `given` is the body of the request, or `null` if the account itself has
/// sent it. An administrator's request may repeat what the account has written, so a field stays visible only if it
/// had no text before. Of the hidden fields, the addresses that the request adds are recorded, since mail may go there.
fn hide_private(
    values: &mut BTreeMap<String, (Option<String>, Option<String>)>,
    before: &Map<String, Value>,
    given: &Value,
) {
    let mut added = BTreeSet::new();
    for (field, (old, new)) in values.iter_mut() {
        let known = before.get(field).map(texts).unwrap_or_default();
        let is_visible = known.is_empty() && given.get(field).is_some();
        let new = new.as_mut().filter(|_| !is_visible);
        old.iter_mut().chain(new).for_each(|value| "(hidden)".clone_into(value));
        if !is_visible {
            added.extend(texts(&given[field.as_str()]).difference(&known).copied());
        }
    }
    added.retain(|text| !text.contains(char::is_whitespace) && text.parse::<Address>().is_ok());
    if !added.is_empty() {
        values.insert("added_addresses".to_owned(), (None, Some(serde_json::json!(added).to_string())));
    }
}

/// Returns the strings in a value that are not empty.
fn texts(value: &Value) -> BTreeSet<&str> {
    match value {
        Value::String(text) if !text.is_empty() => BTreeSet::from([text.as_str()]),
        Value::Array(items) => items.iter().flat_map(texts).collect(),
        Value::Object(fields) => fields.values().flat_map(texts).collect(),
        _ => BTreeSet::new(),
    }
}

/// Returns the parameters to record, named `{name}` for the path and `?name` for the query. The values of
/// secrets are replaced by `(hidden)`.
fn parameter_values(path: &RawPathParams, rules: AuditRules, uri: &Uri) -> Vec<(String, String)> {
    let of_path = path.iter().filter(|(name, _)| rules.path_parameter == Some(*name));
    let mut values: Vec<_> = of_path.map(|(name, value)| (format!("{{{name}}}"), value.to_owned())).collect();
    let query = Query::<BTreeMap<String, String>>::try_from_uri(uri).map(|query| query.0);
    for (name, value) in query.unwrap_or_default() {
        if SECRETS.contains(&name.as_str()) {
            values.push((format!("?{name}"), "(hidden)".to_owned()));
        } else if rules.query_parameters.contains(&name.as_str()) {
            values.push((format!("?{name}"), value));
        }
    }
    values
}

/// Returns the old and the new value of each field that has changed. Also returns the fields of the request
/// body that the object does not have. The values of secrets are replaced by `(hidden)`.
fn changed_values(
    before: &Map<String, Value>,
    after: &Map<String, Value>,
    body: &Value,
) -> BTreeMap<String, (Option<String>, Option<String>)> {
    let mut values = BTreeMap::new();
    for field in before.keys().chain(after.keys()).filter(|field| !VOLATILE.contains(&field.as_str())) {
        let old = before.get(field);
        let new = after.get(field);
        if old != new {
            values.insert(field.clone(), (old.and_then(shown), new.and_then(shown)));
        }
    }
    for (field, value) in body.as_object().into_iter().flatten() {
        if SECRETS.contains(&field.as_str()) {
            values.insert(field.clone(), (None, Some("(hidden)".to_owned())));
        } else if !before.contains_key(field) && !after.contains_key(field) {
            values.insert(field.clone(), (None, shown(value)));
        }
    }
    values
}

/// Returns a value as text, or `None` if the value is absent.
fn shown(value: &Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secrets_are_hidden_and_equal_values_left_out() {
        let before = json!({ "name": "Ann", "quota_octets": null, "messages": 1, "forward": [] });
        let after = json!({ "name": "Ann", "quota_octets": 5, "messages": 2, "forward": ["a@b"] });
        let body = json!({ "password": "geheim", "quota_octets": 5, "add": ["x"] });
        let before = before.as_object().expect("fields");
        let after = after.as_object().expect("fields");
        let changed = changed_values(before, after, &body);
        let text = |text: &str| Some(text.to_owned());
        let expected = [
            ("add", (None, text("[\"x\"]"))),
            ("forward", (text("[]"), text("[\"a@b\"]"))),
            ("password", (None, text("(hidden)"))),
            ("quota_octets", (None, text("5"))),
        ];
        assert_eq!(changed, expected.map(|(field, values)| (field.to_owned(), values)).into());
    }
}
