//! Roundcube's filter editor writes the active script anew, also if that is the console's. These tests run its own
//! classes, which read and store the script by ManageSieve.

use std::process::Command;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

const FILTER: &str = "/accounts/ann@example.test/filter";
const SCRIPT: &str = "/accounts/ann@example.test/scripts/Sterna%20console";
/// The start of the year 2100, in milliseconds.
const LATER: i64 = 4_102_444_800_000;
/// Adds a filter that discards mail with the subject `noise`.
const ADD_FILTER: &str = "$sieve->script->add_rule(['name' => 'Noise', 'disabled' => false, 'join' => true, \
    'tests' => [['test' => 'header', 'type' => 'is', 'arg1' => 'subject', 'arg2' => 'noise']], \
    'actions' => [['type' => 'discard']]]);";

/// Lets Roundcube load Ann's active script, run this PHP code, and save the script.
fn edit(server: &TestServer, change: &str) {
    let code = format!(
        "require '/usr/share/roundcube/program/lib/Roundcube/bootstrap.php'; require_once 'Net/Sieve.php'; \
         $classes = '/usr/share/roundcube/plugins/managesieve/lib/Roundcube'; \
         require \"$classes/rcube_sieve.php\"; require \"$classes/rcube_sieve_script.php\"; \
         $sieve = new rcube_sieve('{}', '{PASSWORD}', 'localhost', {}, 'PLAIN'); \
         $sieve->load($sieve->get_active()) || exit(3); {change} $sieve->save() || exit(4);",
        address("ann"),
        server.port(Service::ManageSieve)
    );
    run(Command::new("php").args(["-r", &code]).env("SSL_CERT_FILE", server.authority())).succeeded();
}

fn rule(subjects: &[&str], actions: &Value) -> Value {
    let condition = |value: &&str| json!({ "field": "subject", "comparison": "contains", "value": value });
    let conditions: Vec<Value> = subjects.iter().map(condition).collect();
    json!({ "name": "", "enabled": true, "any": true, "conditions": conditions, "actions": actions })
}

fn note(text: &str) -> Value {
    json!({ "active": true, "subject": "", "text": text, "from": 1_700_000_000_000_i64, "until": LATER })
}

fn write_to_ann(server: &TestServer, sender: &str, subject: &str) {
    let message = format!("To: {}\r\nSubject: {subject}\r\n\r\nHello.\r\n", address("ann"));
    mail::submit(server, sender, &[address("ann").as_str()], &message);
    mail::wait_for_empty_queue(server);
}

fn edits(filter: &Value) -> Value {
    json!([filter["other_rules"], filter["other_note"], filter["overridden"]])
}

#[test]
fn roundcube_and_console_keep_each_others_rules() {
    require!(needs::roundcube());
    let server = TestServer::start(&["ann", "bob", "cy"]);
    let ann = ApiCaller::log_in(&server, &address("ann"));
    let own = json!({ "text": "require \"imap4flags\"; addflag \"own\";" });
    ann.ok("PUT", "/accounts/ann@example.test/scripts/own", &own);
    let rules = json!([
        rule(&["welcome", "${x}"], &json!([{ "kind": "stop" }])),
        rule(&["offer", "deal"], &json!([{ "kind": "reject", "value": "No ${x}" }])),
        rule(&["plans"], &json!([{ "kind": "flag" }, { "kind": "copy", "value": "Archive" }])),
    ]);
    let forwarding = json!({ "to": [address("cy")], "keep_copy": true });
    let settings = json!({ "note": note("Away\r\nfor ${long}"), "rules": rules, "forwarding": forwarding, "include": "own" });
    ann.ok("PATCH", FILTER, &settings);

    edit(&server, ADD_FILTER);
    write_to_ann(&server, "bob", "plans");
    let replies = mail::messages(&server, "bob");
    assert!(replies.len() == 1 && replies[0].contains("for ${long}"), "{replies:?}");
    let check = |round: usize| {
        let filter = ann.get(FILTER);
        for (name, value) in settings.as_object().expect("an object") {
            assert_eq!(&filter[name], value, "{name}");
        }
        assert_eq!(edits(&filter), json!([1, false, false]));
        for subject in ["noise", "welcome offer", "${x} deal"] {
            mail::deliver(&server, "ann", subject);
        }
        let refusal = mail::send_text(server.port(Service::Mx), &address("ann"), "deal", "Hello.");
        assert!(refusal.as_ref().is_err_and(|reply| reply.contains("No ${x}")), "{refusal:?}");
        mail::wait_for_empty_queue(&server);
        assert_eq!(["ann", "cy"].map(|local| mail::count(&server, local)), [1 + 2 * round, 1 + 3 * round]);
    };
    check(1);
    ann.ok("PATCH", FILTER, &json!({}));
    check(2);
    assert!(ann.get(SCRIPT)["text"].as_str().expect("text").contains("# rule:[Noise]"));
    let mut imap = mail::log_in(&server, "ann");
    mail::command(&mut imap, "EXAMINE INBOX");
    assert_eq!(mail::command(&mut imap, "SEARCH FLAGGED KEYWORD own"), ["* SEARCH 1"]);
}

#[test]
fn rules_create_folders_after_roundcube_has_saved() {
    require!(needs::roundcube());
    let server = TestServer::start(&["ann"]);
    let ann = ApiCaller::log_in(&server, &address("ann"));
    let actions = json!([{ "kind": "copy", "value": "Copies" }, { "kind": "move", "value": "Work/Plans" }]);
    ann.ok("PATCH", FILTER, &json!({ "rules": [rule(&["plans"], &actions)] }));
    edit(&server, ADD_FILTER);
    assert!(!ann.get(SCRIPT)["text"].as_str().expect("text").contains(":create"));
    mail::deliver(&server, "ann", "plans");
    mail::wait_for_empty_queue(&server);
    assert_eq!(mail::count(&server, "ann"), 0);
    let mut imap = mail::log_in(&server, "ann");
    for folder in ["Copies", "Work/Plans"] {
        let status = mail::command(&mut imap, &format!("STATUS {folder} (MESSAGES)"));
        assert!(status[0].ends_with("(MESSAGES 1)"), "{status:?}");
    }
}

#[test]
fn settings_that_roundcube_changes_are_shown_off() {
    require!(needs::roundcube());
    let server = TestServer::start(&["ann", "bob", "cy"]);
    let ann = ApiCaller::log_in(&server, &address("ann"));
    let rules = json!([
        rule(&["one"], &json!([{ "kind": "discard" }])),
        rule(&["two"], &json!([{ "kind": "flag" }]))
    ]);
    ann.ok("PATCH", FILTER, &json!({ "note": note("Away"), "rules": rules }));
    edit(
        &server,
        "$sieve->script->content[0]['actions'][0]['reason'] = 'Ill'; $sieve->script->delete_rule(1);",
    );
    let filter = ann.get(FILTER);
    let shown = [&filter["note"]["active"], &filter["rules"][0]["enabled"], &filter["rules"][1]["enabled"]];
    assert_eq!(shown, [false, false, true]);
    assert_eq!(edits(&filter), json!([1, true, true]));

    assert_eq!(edits(&ann.ok("PATCH", FILTER, &json!({}))), json!([1, true, false]));
    write_to_ann(&server, "bob", "one");
    assert_eq!(edits(&ann.ok("PATCH", FILTER, &json!({ "note": note("Away") }))), json!([0, false, false]));
    write_to_ann(&server, "cy", "two");
    for (sender, text) in [("bob", "Ill"), ("cy", "Away")] {
        let replies = mail::messages(&server, sender);
        assert!(replies.len() == 1 && replies[0].contains(text), "{replies:?}");
    }
    assert_eq!(mail::count(&server, "ann"), 2);
}

#[test]
fn note_that_roundcube_has_flattened_is_off() {
    require!(needs::roundcube());
    let server = TestServer::start(&["ann"]);
    let ann = ApiCaller::log_in(&server, &address("ann"));
    let now = r#"currentdate :zone "+0000" :value"#;
    // The script of an earlier release.
    let lines = [
        r#"# sterna-console {"note":{"active":true,"text":"Away","until":"2099-12-31"}}"#,
        r#"require ["vacation", "date", "relational"];"#,
        &format!(
            r#"if allof (true, not anyof ({now} "gt" "date" "2100-01-01", allof ({now} "eq" "date" "2100-01-01", "#
        ),
        &format!(r#"{now} "ge" "time" "00:00:00"))) {{ vacation "Away"; }}"#),
    ];
    ann.ok("PUT", SCRIPT, &json!({ "text": lines.join("\r\n") }));
    ann.ok("PUT", "/accounts/ann@example.test/active-script", &json!({ "name": "Sterna console" }));
    assert_eq!(ann.get(FILTER)["note"]["active"], true);
    edit(&server, ADD_FILTER);
    assert_eq!(ann.get(FILTER)["note"]["active"], false);
    assert_eq!(edits(&ann.ok("PATCH", FILTER, &json!({ "note": note("Away") }))), json!([1, false, false]));
    mail::deliver(&server, "ann", "noise");
    mail::wait_for_empty_queue(&server);
    assert_eq!(mail::count(&server, "ann"), 0);
}
