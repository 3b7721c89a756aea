//! JMAP's event stream: every type, every mailbox, and shared accounts, with changes on another node.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::{JmapClient, Pending};
use sterna_cluster_tests::server::{TestServer, address};

use crate::support::jmap_objects::{
    all, call, client, create, create_id, state, submission, update, with_envelope,
};
use crate::support::mail;

/// Time within which an event must come. It suffices on a busy machine, and is far below the interval at which a stream
/// looks for changes by itself.
const PROMPTLY: Duration = Duration::from_secs(25);

struct Events {
    stream: Pending,
    last_id: String,
}

impl Events {
    /// Opens a stream. `fields` are further header lines.
    fn open(client: &JmapClient, types: &str, fields: &str) -> Self {
        let mut stream =
            client.send(&format!("GET /jmap/eventsource?types={types}&closeafter=no&ping=10"), fields, b"");
        assert_eq!(stream.status(), 200);
        Self { stream, last_id: String::new() }
    }

    /// Reads events until one has a change that `is_wanted` accepts. Returns all changes up to that one.
    #[track_caller]
    fn until(&mut self, what: &str, is_wanted: impl Fn(&Value) -> bool) -> Vec<Value> {
        let begun = Instant::now();
        let mut changes: Vec<Value> = Vec::new();
        loop {
            let line = self.stream.line().expect("an open stream");
            assert!(begun.elapsed() < PROMPTLY, "no event for {what}, but {changes:?}");
            match line.split_once(": ") {
                Some(("id", id)) => id.clone_into(&mut self.last_id),
                Some(("data", data)) => {
                    changes
                        .extend(serde_json::from_str::<Value>(data).expect("JSON").get("changed").cloned());
                }
                None if changes.last().is_some_and(&is_wanted) => return changes,
                _ => {}
            }
        }
    }

    /// Reads events until one has the current state of a type in the client's account.
    #[track_caller]
    fn until_current(&mut self, client: &JmapClient, kind: &str) -> Vec<Value> {
        let current = state(client, kind);
        self.until(kind, |changed| changed[&client.account][kind] == current)
    }
}

#[test]
fn every_type_is_pushed_from_other_node() {
    let cluster = TestCluster::start(&["ann", "bob"]);
    let [one, two, _] = &cluster.nodes;
    let ann = client(one, "ann");
    let own = address("ann");
    let message = submission(&ann, &format!("From: {own}"));
    let held = with_envelope(&message, &own, json!({"HOLDFOR": "3600"}), &[&address("bob")]);
    // A node schedules mail only once it knows the data format of all others.
    wait_for("scheduled mail", || create(&ann, "EmailSubmission", held.clone()).ok());
    let mut events = Events::open(&client(two, "ann"), "*", "");

    create_id(&ann, "Mailbox", json!({"name": "New"}));
    events.until_current(&ann, "Mailbox");
    assert_eq!(update(&ann, "VacationResponse", "singleton", json!({"subject": "Away"})), Ok(()));
    events.until_current(&ann, "VacationResponse");
    create_id(&ann, "SieveScript", json!({"blobId": ann.upload(b"keep;").expect("uploaded")}));
    events.until_current(&ann, "SieveScript");
    create_id(&ann, "Identity", json!({"email": own}));
    events.until_current(&ann, "Identity");
    one.cli(&["alias", "add", "info@example.test", &own]);
    events.until_current(&ann, "Identity");
    create_id(&ann, "EmailSubmission", held);
    events.until_current(&ann, "EmailSubmission");
    one.cli(&["account", "set", &own, "--quota", "1GB"]);
    events.until_current(&ann, "Quota");
    mail::deliver(one, "ann", "new");
    events.until("EmailDelivery", |changed| changed[&ann.account]["EmailDelivery"].is_string());
}

#[test]
fn any_mailbox_is_pushed_without_delivery() {
    let server = TestServer::start(&["ann"]);
    let ann = client(&server, "ann");
    let many: Value =
        (0..120).map(|number| (number.to_string(), json!({"name": format!("Z{number:03}")}))).collect();
    let last = call(&ann, "Mailbox/set", json!({"create": many}))["created"]["119"]["id"].take();
    let email = ann.import(b"Subject: x\r\n\r\n").expect("stored")["id"].take();
    let email = email.as_str().expect("an id");
    let mut events = Events::open(&ann, "Email,EmailDelivery", "");
    ann.upload(b"a file").expect("uploaded");
    for patch in
        [json!({"mailboxIds": {last.as_str().expect("an id"): true}}), json!({"keywords/$flagged": true})]
    {
        assert_eq!(update(&ann, "Email", email, patch), Ok(()));
        let changes = events.until_current(&ann, "Email");
        assert!(
            changes.iter().all(|changed| changed[&ann.account].get("EmailDelivery").is_none()),
            "{changes:?}"
        );
    }

    // A client that returns gets what it has missed, and only that.
    let last_id = format!("Last-Event-ID: {}\r\n", events.last_id);
    create_id(&ann, "Identity", json!({"email": address("ann")}));
    let missed = Events::open(&ann, "*", &last_id).until_current(&ann, "Identity");
    assert_eq!(missed, [json!({&ann.account: {"Identity": state(&ann, "Identity")}})]);
}

#[test]
fn shared_account_is_pushed_while_it_is_shared() {
    let server = TestServer::start(&["ann", "bob"]);
    let [ann, bob] = ["ann", "bob"].map(|name| client(&server, name));
    let mut events = Events::open(&ann, "*", "");
    let mut owner = mail::log_in(&server, "bob");
    mail::command(&mut owner, "SETACL INBOX ann lr");
    let changes = events.until("the new share", |changed| changed[&bob.account]["Mailbox"].is_string());
    assert!(
        changes.iter().any(|changed| changed[&ann.account]["ShareNotification"].is_string()),
        "{changes:?}"
    );
    mail::deliver(&server, "bob", "for both");
    let changes = events.until("shared mail", |changed| changed[&bob.account]["EmailDelivery"].is_string());
    let types = changes.last().and_then(|changed| changed[&bob.account].as_object()).expect("an event");
    assert_eq!(types.keys().collect::<Vec<_>>(), ["Email", "EmailDelivery", "Mailbox", "Thread"]);

    // The member of a team gets its identity with its rights.
    server.cli(&["account", "add", &address("team"), "--shared"]);
    server.cli(&["account", "share", &address("team"), "--with", &address("ann")]);
    assert_eq!(all(&ann, "Identity").len(), 2);
    events.until_current(&ann, "Identity");

    mail::command(&mut owner, "DELETEACL INBOX ann");
    mail::deliver(&server, "bob", "private");
    mail::deliver(&server, "ann", "own");
    let changes = events.until_current(&ann, "Email");
    assert!(changes.iter().all(|changed| changed.get(&bob.account).is_none()), "{changes:?}");
}
