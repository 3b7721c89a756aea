//! Stored submissions of JMAP: delivery status, changes and queries, send later and undo.

use serde_json::{Value, json};
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::jmap_client::{JmapClient, request_text};
use sterna_cluster_tests::server::{DOMAIN, TestServer};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use crate::smtp::outbound;
use crate::support::jmap_objects::{
    call, changes, client, create, create_id, destroy, get, state, submission, update, with_envelope,
};
use crate::support::mail;

const KIND: &str = "EmailSubmission";
const ANN: &str = "ann@example.test";
const BOB: &str = "bob@example.test";
const FIELDS: &str =
    "From: ann@example.test\r\nTo: bob@example.test\r\nSubject: plans\r\nDate: 1 Jan 2001 00:00 +0000";

/// Returns a submission to bob that is held for so many seconds.
fn held(submission: &Value, seconds: u32) -> Value {
    with_envelope(submission, ANN, json!({"HOLDFOR": seconds.to_string()}), &[BOB])
}

fn cancel(client: &JmapClient, id: &str) -> Result<(), Value> {
    update(client, KIND, id, json!({"undoStatus": "canceled"}))
}

/// Waits until a recipient has this status and a reply that begins with `reply`.
fn wait_for_status(client: &JmapClient, id: &str, recipient: &str, delivered: &str, reply: &str) {
    wait_for(&format!("{recipient} to be {delivered}"), || {
        let status = get(client, KIND, id)["deliveryStatus"][recipient].take();
        (status["delivered"] == delivered && status["smtpReply"].as_str()?.starts_with(reply)).then_some(())
    });
}

#[test]
fn submission_shows_status_of_each_recipient() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let port = free_port();
    let [good, strict, slow] = ["good.test", "strict.test", "slow.test"].map(|name| {
        let address = loopback_address();
        names.add_address(name, address);
        address
    });
    let _sinks = [
        Sink::accepting(good, port),
        Sink::rejecting(strict, port, "RCPT"),
        Sink::deferring(slow, port, "RCPT"),
    ];
    let server = outbound::server(&names, port);
    server.cli(&["alias", "add", "hidden@example.test", "secret@strict.test"]);
    server.cli(&["group", "add", "staff@example.test", "--owner", ANN, "--member", BOB]);
    let ann = client(&server, "ann");
    let expected = [
        (ANN, "yes", "250 2."),
        ("a@good.test", "unknown", "250 "),
        ("b@strict.test", "no", "500 "),
        ("c@slow.test", "queued", "450 "),
        ("hidden@example.test", "no", "554 5.0.0 Not delivered"),
        ("staff@example.test", "yes", "250 2."),
    ];
    let wanted = with_envelope(&submission(&ann, FIELDS), ANN, Value::Null, &expected.map(|(to, ..)| to));
    let id = create_id(&ann, KIND, wanted.clone());
    for (recipient, delivered, reply) in expected {
        wait_for_status(&ann, &id, recipient, delivered, reply);
    }
    let stored = get(&ann, KIND, &id);
    assert_eq!((&stored["emailId"], &stored["undoStatus"]), (&wanted["emailId"], &json!("final")));
    assert_eq!(stored["envelope"]["rcptTo"][1], json!({"email": "a@good.test", "parameters": null}));
    assert_eq!(cancel(&ann, &id), Err(json!("cannotUnsend")));

    let before = state(&ann, KIND);
    server.cli(&["queue", "cancel", "--yes", &id[1..]]);
    wait_for_status(&ann, &id, "c@slow.test", "no", "554 ");
    assert_eq!(changes(&ann, KIND, &before), json!([[], [id], []]));
}

#[test]
fn submissions_are_queried_and_followed() {
    let server = TestServer::start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let message = submission(&ann, FIELDS);
    let empty = state(&ann, KIND);
    let [late, soon] = [7200, 3600].map(|seconds| create_id(&ann, KIND, held(&message, seconds)));
    assert_eq!(changes(&ann, KIND, &empty), json!([[late, soon], [], []]));
    let sent = create_id(&ann, KIND, message.clone());
    wait_for_status(&ann, &sent, BOB, "yes", "250 ");
    assert_eq!(get(&client(&server, "bob"), KIND, &sent), Value::Null);
    assert_eq!(cancel(&client(&server, "bob"), &soon), Err(json!("notFound")));

    let query = |filter: Value| json!({"filter": filter, "sort": [{"property": "sentAt"}]});
    let ids = |filter: Value| call(&ann, "EmailSubmission/query", query(filter))["ids"].take();
    let soon_at = get(&ann, KIND, &soon)["sendAt"].take();
    assert_eq!(ids(json!({"emailIds": [message["emailId"]]})), json!([sent, soon, late]));
    assert_eq!(ids(json!({"after": soon_at})), json!([soon, late]));
    assert_eq!(ids(json!({"operator": "NOT", "conditions": [{"before": soon_at}]})), json!([soon, late]));
    assert_eq!(ids(json!({"identityIds": ["I0"]})), json!([]));
    let unknown = ann.call("EmailSubmission/query", query(json!({"subject": "x"})));
    assert_eq!(unknown, Err("unsupportedFilter".to_owned()));

    let mut pending = query(json!({"undoStatus": "pending"}));
    pending["sinceQueryState"] = call(&ann, "EmailSubmission/query", pending.clone())["queryState"].take();
    let before = state(&ann, KIND);
    assert_eq!(destroy(&ann, KIND, &sent), Ok(()));
    assert_eq!(cancel(&ann, &soon), Ok(()));
    let first = create_id(&ann, KIND, held(&message, 600));
    assert_eq!(changes(&ann, KIND, &before), json!([[first], [soon], [sent]]));
    let changed = call(&ann, "EmailSubmission/queryChanges", pending);
    assert_eq!(
        (&changed["removed"], &changed["added"]),
        (&json!([soon, sent]), &json!([{"id": first, "index": 0}]))
    );
}

#[test]
fn submission_errors_name_their_cause() {
    let server = TestServer::start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let own = submission(&ann, FIELDS);
    let foreign = submission(&ann, "From: bob@example.test\r\nTo: bob@example.test");
    let until = |date: &str| with_envelope(&own, ANN, json!({"HOLDUNTIL": date}), &[BOB]);
    for (wanted, kind, properties) in [
        (foreign, "forbiddenFrom", Value::Null),
        (with_envelope(&own, BOB, Value::Null, &[BOB]), "forbiddenMailFrom", Value::Null),
        (submission(&ann, "To: bob@example.test"), "invalidEmail", json!(["from"])),
        (json!({"identityId": "I0", "emailId": 5}), "invalidProperties", json!(["identityId", "emailId"])),
        (held(&own, 30 * 86_400 + 1), "invalidProperties", json!(["envelope"])),
        (until("2999-01-01T00:00:00Z"), "invalidProperties", json!(["envelope"])),
    ] {
        let error = create(&ann, KIND, wanted).expect_err(kind);
        assert_eq!((&error["type"], &error["properties"]), (&json!(kind), &properties), "{error}");
    }
    assert_eq!((mail::count(&server, "bob"), mail::queue(&server).len()), (0, 0));

    // The envelope takes the address of the identity, not that in From.
    server.cli(&["alias", "add", "info@example.test", ANN]);
    let created = create(&ann, KIND, submission(&ann, "From: info@example.test\r\nTo: bob@example.test"));
    assert_eq!(created.expect("sent")["envelope"]["mailFrom"]["email"], ANN);
}

#[test]
fn cancelled_submission_leaves_no_trace_with_others() {
    let server = TestServer::start(&["ann", "bob", "archive"]);
    server.cli(&["domain", "set", DOMAIN, "--journal", "archive@example.test"]);
    let [ann, bob] = ["ann", "bob"].map(|name| client(&server, name));
    assert_eq!(update(&bob, "VacationResponse", "singleton", json!({"isEnabled": true})), Ok(()));
    let message = submission(&ann, FIELDS);
    let created = create(&ann, KIND, held(&message, 3600)).expect("scheduled");
    assert_eq!(
        (&created["undoStatus"], &created["deliveryStatus"][BOB]["delivered"]),
        (&json!("pending"), &json!("queued"))
    );
    let id = created["id"].as_str().expect("an id");

    // An administrator's retry does not release the message.
    server.cli(&["queue", "retry", "--all"]);
    let moved = json!({"sendAt": "2999-01-01T00:00:00Z", "undoStatus": "canceled"});
    assert_eq!(update(&ann, KIND, id, moved), Err(json!("invalidProperties")));
    let arguments = json!({
        "accountId": ann.account,
        "update": {id: {"undoStatus": "canceled"}},
        "onSuccessUpdateEmail": {id: {"keywords/$draft": true}},
    });
    let responses = ann.request(&request_text(&[("EmailSubmission/set", arguments)])).expect("a response");
    assert!(
        responses[1]["updated"].get(message["emailId"].as_str().expect("an id")).is_some(),
        "{responses:?}"
    );
    assert_eq!(get(&ann, KIND, id)["undoStatus"], "canceled");
    assert!(mail::queue(&server).is_empty());
    assert_eq!(["ann", "bob", "archive"].map(|name| mail::count(&server, name)), [1, 0, 0]);

    // Neither the Email nor the submission is needed for the release.
    let id = create_id(&ann, KIND, held(&message, 2));
    assert_eq!(destroy(&ann, "Email", message["emailId"].as_str().expect("an id")), Ok(()));
    assert_eq!(destroy(&ann, KIND, &id), Ok(()));
    let delivered = &mail::wait_for_messages(&server, "bob", 1)[0];
    assert!(delivered.contains("DKIM-Signature: ") && !delivered.contains("Jan 2001"), "{delivered}");
    assert!(
        mail::wait_for_messages(&server, "archive", 1).iter().any(|copy| copy.contains("Subject: plans"))
    );
    assert!(mail::wait_for_messages(&server, "ann", 1)[0].contains("I am away"));
}

#[test]
fn calls_with_same_state_send_once() {
    const ROUNDS: usize = 5;
    let server = TestServer::start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let message = held(&submission(&ann, FIELDS), 3600);
    for _ in 0..ROUNDS {
        let arguments = json!({"ifInState": state(&ann, KIND), "create": {"a": message, "b": message}});
        let results: Vec<Result<Value, String>> = std::thread::scope(|scope| {
            let send = || ann.call("EmailSubmission/set", arguments.clone());
            let calls = [scope.spawn(send), scope.spawn(send)];
            calls.into_iter().map(|one| one.join().expect("no panic")).collect()
        });
        let errors: Vec<&str> =
            results.iter().filter_map(|one| one.as_ref().err()).map(String::as_str).collect();
        assert_eq!(errors, ["stateMismatch"], "{results:?}");
    }
    let ids = call(&ann, "EmailSubmission/query", json!({}))["ids"].take();
    assert_eq!(ids.as_array().map(Vec::len), Some(2 * ROUNDS));
}

#[test]
fn cancellation_on_other_node_excludes_delivery() {
    const MESSAGES: usize = 12;
    let cluster = TestCluster::start(&["ann", "bob"]);
    let [sender, canceller] = [0, 1].map(|node| client(&cluster.nodes[node], "ann"));
    let message = submission(&sender, FIELDS);
    // A node schedules mail only once it knows the data format of all others.
    let kept = wait_for("scheduled mail", || create(&sender, KIND, held(&message, 3600)).ok());
    let mut ids: Vec<String> = (0..MESSAGES).map(|_| create_id(&sender, KIND, held(&message, 1))).collect();
    // The cancellations race with the releases of the later messages.
    wait_for("the first release", || (get(&canceller, KIND, &ids[0])["undoStatus"] == "final").then_some(()));
    ids.extend(kept["id"].as_str().map(str::to_owned));
    let mut delivered = 0;
    for id in &ids {
        let result = cancel(&canceller, id);
        let status = get(&sender, KIND, id)["undoStatus"].take();
        let expected =
            if result.is_ok() { (Ok(()), "canceled") } else { (Err(json!("cannotUnsend")), "final") };
        delivered += usize::from(result.is_err());
        assert_eq!((result, status.as_str().expect("a status")), expected);
    }
    mail::wait_for_empty_queue(&cluster.nodes[2]);
    assert!((1..=MESSAGES).contains(&delivered));
    assert_eq!(mail::count(&cluster.nodes[2], "bob"), delivered);
}

#[test]
fn status_confirms_no_guessed_forward() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let port = free_port();
    let home = loopback_address();
    names.add_address("home.test", home);
    let sink = Sink::accepting(home, port);
    let server = outbound::server(&names, port);
    let victim = "vic@other.test";
    server.cli(&["domain", "add", "other.test"]);
    server.cli(&["alias", "add", victim, "right@home.test"]);
    let ann = client(&server, "ann");
    for to in [[victim, "right@home.test", "wrong@home.test"], ["right@home.test", "wrong@home.test", victim]]
    {
        let id = create_id(&ann, KIND, with_envelope(&submission(&ann, FIELDS), ANN, Value::Null, &to));
        to.iter().for_each(|to| wait_for_status(&ann, &id, to, "unknown", "250 "));
        let status = get(&ann, KIND, &id)["deliveryStatus"].take();
        assert_eq!(status["right@home.test"], status["wrong@home.test"]);
        assert!(status[victim]["smtpReply"].to_string().contains("Passed on"), "{status}");
    }
    let reached: usize = sink.each_message().map(|message| message.matches("X-Rcpt-Args:").count()).sum();
    assert_eq!(reached, 6);
}
