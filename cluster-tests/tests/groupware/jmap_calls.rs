//! The calls that the tests of JMAP for contacts and for calendars share.

use serde_json::{Value, json};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::{Options, TestServer};

pub(super) fn start(accounts: &[&str]) -> TestServer {
    TestServer::start_with(
        accounts,
        &Options { settings: "[public]\ndav = true\n".into(), ..Options::default() },
    )
}

pub(super) fn client(server: &TestServer, name: &str) -> JmapClient {
    JmapClient::log_in(server, name).expect("a login")
}

/// Returns a client of `user` that names the account of `owner`.
pub(super) fn visiting(user: &JmapClient, owner: &JmapClient) -> JmapClient {
    let mut client = user.clone();
    client.account.clone_from(&owner.account);
    client
}

pub(super) fn session(client: &JmapClient) -> Value {
    serde_json::from_slice(&client.send("GET /jmap/session", "", b"").response().1).expect("JSON")
}

#[track_caller]
pub(super) fn call(client: &JmapClient, name: &str, arguments: Value) -> Value {
    client.call(name, arguments).expect("a response")
}

#[track_caller]
pub(super) fn get(client: &JmapClient, kind: &str, id: &str) -> Value {
    call(client, &format!("{kind}/get"), json!({"ids": [id]}))["list"][0].clone()
}

#[track_caller]
pub(super) fn state(client: &JmapClient, kind: &str) -> Value {
    call(client, &format!("{kind}/get"), json!({"ids": []}))["state"].take()
}

pub(super) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value} is no text")).to_owned()
}

/// Returns the id of the new object, or the type of the error.
pub(super) fn create(client: &JmapClient, kind: &str, object: Value) -> Result<String, String> {
    let response = call(client, &format!("{kind}/set"), json!({"create": {"new": object}}));
    response["created"]
        .get("new")
        .map(|new| text(&new["id"]))
        .ok_or_else(|| text(&response["notCreated"]["new"]["type"]))
}

pub(super) fn update(client: &JmapClient, kind: &str, id: &str, patch: Value) -> Result<(), String> {
    let response = call(client, &format!("{kind}/set"), json!({"update": {id: patch}}));
    response["updated"].get(id).map(drop).ok_or_else(|| text(&response["notUpdated"][id]["type"]))
}

pub(super) fn destroy(client: &JmapClient, kind: &str, id: &str) -> Result<(), String> {
    let response = call(client, &format!("{kind}/set"), json!({"destroy": [id]}));
    response["destroyed"].get(0).map(drop).ok_or_else(|| text(&response["notDestroyed"][id]["type"]))
}

pub(super) fn refused<T>(kind: &str) -> Result<T, String> {
    Err(kind.to_owned())
}
