//! Creates, changes and reads single objects by JMAP, and prepares submissions.

use serde_json::{Value, json};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::TestServer;

/// Logs an account in.
pub(crate) fn client(server: &TestServer, name: &str) -> JmapClient {
    JmapClient::log_in(server, name).expect("a session")
}

/// Calls a method that must succeed.
#[track_caller]
pub(crate) fn call(client: &JmapClient, name: &str, arguments: Value) -> Value {
    client.call(name, arguments).expect(name)
}

/// Creates an object. Returns what the server reports of it, or the `SetError`.
pub(crate) fn create(client: &JmapClient, kind: &str, object: Value) -> Result<Value, Value> {
    let mut response = call(client, &format!("{kind}/set"), json!({"create": {"new": object}}));
    match response["created"]["new"].take() {
        Value::Null => Err(response["notCreated"]["new"].take()),
        created => Ok(created),
    }
}

/// Creates an object, and returns its id.
#[track_caller]
pub(crate) fn create_id(client: &JmapClient, kind: &str, object: Value) -> String {
    create(client, kind, object).expect("created")["id"].as_str().expect("an id").to_owned()
}

/// Updates an object. Returns the type of the `SetError` if there is one.
pub(crate) fn update(client: &JmapClient, kind: &str, id: &str, patch: Value) -> Result<(), Value> {
    let mut response = call(client, &format!("{kind}/set"), json!({"update": {id: patch}}));
    response["updated"].get(id).map(drop).ok_or_else(|| response["notUpdated"][id]["type"].take())
}

/// Destroys an object. Returns the type of the `SetError` if there is one.
pub(crate) fn destroy(client: &JmapClient, kind: &str, id: &str) -> Result<(), Value> {
    let mut response = call(client, &format!("{kind}/set"), json!({"destroy": [id]}));
    (response["destroyed"] == json!([id]))
        .then_some(())
        .ok_or_else(|| response["notDestroyed"][id]["type"].take())
}

/// Returns an object; null if it does not exist.
pub(crate) fn get(client: &JmapClient, kind: &str, id: &str) -> Value {
    call(client, &format!("{kind}/get"), json!({"ids": [id]}))["list"][0].clone()
}

/// Returns all objects of a type.
pub(crate) fn all(client: &JmapClient, kind: &str) -> Vec<Value> {
    call(client, &format!("{kind}/get"), json!({}))["list"].as_array().expect("a list").clone()
}

/// Returns the state of a type.
pub(crate) fn state(client: &JmapClient, kind: &str) -> Value {
    call(client, &format!("{kind}/get"), json!({"ids": []}))["state"].take()
}

/// Follows `/changes` from a state, one id at a time. Returns the ids that were created, updated and destroyed.
pub(crate) fn changes(client: &JmapClient, kind: &str, since: &Value) -> Value {
    let mut found = [Vec::new(), Vec::new(), Vec::new()];
    let mut state = since.clone();
    for _ in 0..100 {
        let page = call(client, &format!("{kind}/changes"), json!({"sinceState": state, "maxChanges": 1}));
        let lists = ["created", "updated", "destroyed"].map(|name| page[name].as_array().expect("a list"));
        assert!(lists.iter().map(|list| list.len()).sum::<usize>() <= 1, "{page}");
        found.iter_mut().zip(lists).for_each(|(found, list)| found.extend(list.iter().cloned()));
        state = page["newState"].clone();
        if page["hasMoreChanges"] == false {
            return json!(found);
        }
    }
    panic!("the changes of {kind} do not end");
}

/// Stores a message with these header fields in INBOX. Returns a submission of it with the account's first identity.
pub(crate) fn submission(client: &JmapClient, fields: &str) -> Value {
    let email = client.import(format!("{fields}\r\n\r\nHello.\r\n").as_bytes()).expect("stored");
    json!({"identityId": all(client, "Identity")[0]["id"], "emailId": email["id"]})
}

/// Gives a submission an envelope. `parameters` are those of MAIL.
pub(crate) fn with_envelope(submission: &Value, from: &str, parameters: Value, to: &[&str]) -> Value {
    let to: Vec<Value> = to.iter().map(|email| json!({"email": email})).collect();
    let mut submission = submission.clone();
    submission["envelope"] = json!({"mailFrom": {"email": from, "parameters": parameters}, "rcptTo": to});
    submission
}
