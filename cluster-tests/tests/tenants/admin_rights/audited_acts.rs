//! The audit log records what users do in mail programs: deletions and moves in shared mailboxes, filters and shares.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Map, Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};

use crate::support::jmap_objects::{all, call, client, create_id, destroy, update};
use crate::support::mail::{self, command};

/// Returns Ann's entries with this action, oldest first: the object, the protocol, and the values.
fn entries(reader: &ApiCaller, action: &str) -> Vec<Value> {
    let log = reader.get(&format!("/audit?actor={}&limit=1000", address("ann")));
    let shown = |entry: &Value| {
        assert_eq!(entry["client"], "127.0.0.1");
        let value =
            |change: &Value| (change["field"].as_str().expect("a name").to_owned(), change["new"].clone());
        let values: Map<String, Value> =
            entry["changes"].as_array().expect("a list").iter().map(value).collect();
        json!([entry["objects"][0], entry["program"], values])
    };
    let items = log["items"].as_array().expect("a list").iter().rev();
    items.filter(|entry| entry["action"] == action).map(shown).collect()
}

/// Waits for the entry at a position of [`entries`].
fn entry(reader: &ApiCaller, action: &str, position: usize) -> Value {
    wait_for(action, || entries(reader, action).get(position).cloned())
}

#[test]
fn deletions_in_shared_mailbox_name_their_user() {
    let server = TestServer::start(&["ann", "boss"]);
    let token = ApiCaller::token(&server);
    let team = address("team");
    server.cli(&["account", "add", &team, "--shared"]);
    server.cli(&["account", "share", &team, "--with", &address("ann")]);
    server.cli(&["account", "role", &address("boss"), "--domains", DOMAIN]);
    for account in ["ann", "team", "team", "team", "team"] {
        mail::deliver(&server, account, "secret");
    }
    mail::wait_for_empty_queue(&server);
    let mut wire = mail::log_in(&server, "ann");
    let [inbox, done] = ["INBOX", "Done"].map(|name| format!("\"Shared/{team}/{name}\""));
    for mailbox in ["INBOX", inbox.as_str()] {
        command(&mut wire, &format!("SELECT {mailbox}"));
        command(&mut wire, "UID STORE 1:2 +FLAGS (\\Deleted)");
        command(&mut wire, "EXPUNGE");
    }
    let expunged = json!([team, "IMAP", { "count": "2", "messages": "INBOX 1:2" }]);
    assert_eq!(entry(&token, "delete messages", 0), expunged);
    assert_eq!(entry(&token, "delete flag", 0), expunged);
    command(&mut wire, &format!("CREATE {done}"));
    command(&mut wire, &format!("UID MOVE 3 {done}"));
    let moved = json!([team, "IMAP", { "count": "1", "messages": "INBOX 3", "to": "Done" }]);
    assert_eq!(entry(&token, "move messages", 0), moved);
    command(&mut wire, &format!("DELETE {done}"));
    assert_eq!(
        entry(&token, "delete mailbox", 0),
        json!([team, "IMAP", { "count": "1", "mailbox": "Done" }])
    );

    let mut member = client(&server, "ann");
    let session = member.send("GET /jmap/session", "", b"").response().1;
    let session: Value = serde_json::from_slice(&session).expect("JSON");
    let mut accounts = session["accounts"].as_object().expect("accounts").keys();
    member.account = accounts.find(|id| **id != member.account).expect("the shared account").clone();
    let last = call(&member, "Email/query", json!({}))["ids"][0].take();
    destroy(&member, "Email", last.as_str().expect("an id")).expect("destroyed");
    let destroyed = json!([team, "JMAP", { "count": "1", "messages": "INBOX 4" }]);
    assert_eq!(entry(&token, "delete messages", 1), destroyed);

    let without_mail_access = entries(&ApiCaller::log_in(&server, &address("boss")), "delete messages");
    assert_eq!(
        without_mail_access,
        [json!([team, "IMAP", { "count": "2" }]), json!([team, "JMAP", { "count": "1" }])]
    );
}

#[test]
fn filters_and_shares_of_mail_programs_are_audited() {
    let options = Options {
        settings: "[public]\ndav = true\n[login]\ntrusted_networks = [\"127.0.0.1\"]\n".into(),
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann", "bob"], &options);
    let token = ApiCaller::token(&server);
    let [ann, bob] = ["ann", "bob"].map(address);
    let plain = BASE64_STANDARD.encode(format!("\0{ann}\0{PASSWORD}"));
    let mut sieve = LineClient::connect(server.port(Service::ManageSieve));
    sieve.expect_after("OK");
    let mut manage = |line: &str| {
        sieve.send_line(line);
        sieve.expect("OK");
    };
    manage(&format!("AUTHENTICATE \"PLAIN\" \"{plain}\""));
    manage(&format!("PUTSCRIPT \"main\" {:?}", format!("redirect \"{bob}\";")));
    assert_eq!(
        entry(&token, "change filter", 0),
        json!([ann, "ManageSieve", { "count": "1", "script": "main" }])
    );
    manage("SETACTIVE \"main\"");
    let forwards = json!({ "count": "1", "active": "main", "forwards": "1", "forward": bob });
    assert_eq!(entry(&token, "change filter", 1), json!([ann, "ManageSieve", forwards]));

    command(&mut mail::log_in(&server, "ann"), &format!("SETACL INBOX {bob} lr"));
    let shared = json!([ann, "IMAP", { "count": "1", "mailbox": "INBOX", "with": format!("{bob} =lr") }]);
    assert_eq!(entry(&ApiCaller::log_in(&server, &ann), "change share", 0), shared);

    let [owner, other] = ["ann", "bob"].map(|name| client(&server, name));
    call(&owner, "VacationResponse/set", json!({ "update": { "singleton": { "textBody": "Away" } } }));
    assert_eq!(entry(&token, "change filter", 2)[1], "JMAP");
    let rights = json!({ other.account.as_str(): { "mayReadItems": true } });
    create_id(&owner, "Mailbox", json!({ "name": "Plans", "shareWith": rights }));
    assert_eq!(entry(&token, "change share", 1)[2]["mailbox"], "Plans");
    let rights = json!({ other.account.as_str(): { "mayReadFreeBusy": true } });
    create_id(&owner, "Calendar", json!({ "name": "Plans", "shareWith": rights }));
    assert_eq!(entry(&token, "change share", 2)[2]["with"], format!("{bob} free_busy"));
    let identity = all(&owner, "Identity")[0]["id"].take();
    update(&owner, "Identity", identity.as_str().expect("an id"), json!({ "bcc": [{ "email": bob }] }))
        .expect("updated");
    assert_eq!(entry(&token, "change identity", 0), json!([ann, "JMAP", { "count": "1", "to": bob }]));

    let forwarding = json!({ "forwarding": { "to": [bob], "keep_copy": true } });
    ApiCaller::log_in(&server, &ann).ok("PATCH", &format!("/accounts/{ann}/filter"), &forwarding);
    let values = |reader: &ApiCaller| entry(reader, "PATCH /accounts/{address}/filter", 0)[2].take();
    assert_eq!(values(&token)["forward"], bob);
    server.cli(&["account", "role", &bob, "--domains", DOMAIN]);
    let without_mail_access = values(&ApiCaller::log_in(&server, &bob));
    assert_eq!(
        [&without_mail_access["forwards"], &without_mail_access["forward"]],
        [&json!("1"), &Value::Null]
    );
}

#[test]
fn acknowledged_act_survives_kill() {
    let mut server = TestServer::start(&["ann", "bob"]);
    let mut wire = mail::log_in(&server, "ann");
    command(&mut wire, &format!("SETACL INBOX {} lr", address("bob")));
    server.kill();
    server.run();
    assert_eq!(entries(&ApiCaller::token(&server), "change share").len(), 1);
}

#[test]
fn flood_of_acts_is_summed_up() {
    let mut server = TestServer::start(&["ann", "bob"]);
    let mut wire = mail::log_in(&server, "ann");
    let mut share = || command(&mut wire, &format!("SETACL INBOX {} lr", address("bob")));
    let token = ApiCaller::token(&server);
    for _ in 0..300 {
        share();
    }
    assert_eq!(entries(&token, "change share").len(), 200);
    drop(wire);
    server.stop();
    server.run();
    assert_eq!(entry(&ApiCaller::token(&server), "change share", 200)[2]["count"], "100");
}
