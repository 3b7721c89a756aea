//! The rules, the forwarding and the out-of-office reply that users set through the admin API.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::{DOMAIN, PASSWORD, TestServer, address};

use crate::support::mail;

const FILTER: &str = "/accounts/ann@example.test/filter";
/// Text that would end a Sieve string, name a variable, or be a wildcard.
const SIEVE_SYNTAX: &str = r#"a"; discard; \ ${x} *?"#;

fn when(field: &str, comparison: &str, value: &str) -> Value {
    json!({ "field": field, "comparison": comparison, "value": value })
}

/// Returns a rule. Each action is its kind, and after a space its value.
fn rule(conditions: &[Value], actions: &[&str]) -> Value {
    let action = |action: &&str| match action.split_once(' ') {
        Some((kind, value)) => json!({ "kind": kind, "value": value }),
        None => json!({ "kind": action }),
    };
    let actions: Vec<Value> = actions.iter().map(action).collect();
    json!({ "name": "", "enabled": true, "any": false, "conditions": conditions, "actions": actions })
}

fn with(mut rule: Value, field: &str, value: bool) -> Value {
    rule[field] = value.into();
    rule
}

/// Sends Ann a message from outside, and expects this reply.
fn send(server: &TestServer, fields: &str, text: &str, reply: &str) {
    let mut wire = mail::greet(server);
    wire.ask("MAIL FROM:<>", "250");
    wire.ask("RCPT TO:<ann@example.test>", "250");
    wire.ask("DATA", "354");
    wire.ask(&format!("{fields}\r\n\r\n{text}\r\n."), reply);
}

/// Returns how many messages in one of Ann's folders match an IMAP search.
fn found(server: &TestServer, folder: &str, search: &str) -> usize {
    let mut wire = mail::log_in(server, "ann");
    mail::command(&mut wire, &format!("EXAMINE {folder}"));
    mail::command(&mut wire, &format!("SEARCH {search}"))[0].split(' ').count() - 2
}

#[test]
fn each_condition_of_rule_selects_mail() {
    let server = TestServer::start(&["ann"]);
    let header = json!({ "field": "header", "header": "X-Team", "comparison": "is", "value": "red" });
    let size = json!({ "field": "size", "comparison": "over", "octets": 9000 });
    let both = [when("subject", "begins_with", "one"), when("subject", "ends_with", "two")];
    let others = [when("subject", "is_not", "one"), when("subject", "not_contains", "two")];
    let rules = json!([
        rule(&[when("from", "is", "boss@far.test")], &["copy From"]),
        rule(&[when("to", "contains", "team@")], &["copy To"]),
        rule(&[when("to_or_cc", "contains", "team@")], &["copy ToOrCc"]),
        rule(&[when("body", "contains", "invoice")], &["copy Body"]),
        rule(&[when("list", "contains", "dev.far.test")], &["copy List"]),
        rule(&[header], &["copy Header"]),
        rule(&[size], &["copy Size"]),
        rule(&both, &["copy All"]),
        with(rule(&both, &["copy Any"]), "any", true),
        rule(&others, &["copy Not"]),
        rule(&[when("subject", "ends_with", SIEVE_SYNTAX)], &["copy Syntax"]),
        with(rule(&[], &["discard"]), "enabled", false),
    ]);
    ApiCaller::log_in(&server, &address("ann")).ok("PATCH", FILTER, &json!({ "rules": rules }));
    send(&server, "From: Boss <boss@far.test>\r\nTo: team@far.test\r\nSubject: one", "An invoice.", "250");
    send(&server, "Cc: team@far.test\r\nList-Id: <dev.far.test>\r\nSubject: one, two", "Hello.", "250");
    send(&server, &format!("X-Team: Red\r\nSubject: {SIEVE_SYNTAX}"), &"long line\r\n".repeat(1000), "250");
    send(&server, &format!("Subject: {}", SIEVE_SYNTAX.replace("*?", "no wildcard")), "Hello.", "250");
    mail::wait_for_empty_queue(&server);
    let folders =
        ["From", "To", "ToOrCc", "Body", "List", "Header", "Size", "All", "Any", "Not", "Syntax", "INBOX"];
    assert_eq!(folders.map(|folder| found(&server, folder, "ALL")), [1, 1, 2, 1, 1, 1, 1, 1, 2, 2, 1, 4]);
}

#[test]
fn each_action_works_after_jmap_sets_note() {
    let server = TestServer::start(&["ann", "bob"]);
    let about = |subject: &str, actions: &[&str]| rule(&[when("subject", "contains", subject)], actions);
    let rules = json!([
        about("welcome", &["stop"]),
        about("move", &["move Work/Moved", "mark_read"]),
        about("copy", &["copy Copies", "flag"]),
        about("forward", &["forward bob@example.test"]),
        about("discard", &["discard"]),
        about("reject", &["reject Not \"here\""]),
    ]);
    let ann = ApiCaller::log_in(&server, &address("ann"));
    ann.ok("PATCH", FILTER, &json!({ "rules": rules }));
    let note = json!({ "update": { "singleton": { "isEnabled": true, "textBody": "Away" } } });
    JmapClient::log_in(&server, "ann").expect("a session").call("VacationResponse/set", note).expect("set");
    let filter = ann.get(FILTER);
    assert_eq!([&filter["rules"], &filter["note"]["text"]], [&rules, &json!("Away")]);

    for subject in ["welcome: move, reject", "move", "copy", "forward", "discard"] {
        send(&server, &format!("Subject: {subject}"), "Hello.", "250");
    }
    send(&server, "Subject: copy, reject", "Hello.", "550 5.7.1 Not \"here\"");
    mail::wait_for_empty_queue(&server);
    let searches = [
        ("INBOX", "ALL"),
        ("INBOX", "SUBJECT welcome UNSEEN UNFLAGGED"),
        ("INBOX", "SUBJECT copy FLAGGED"),
        ("INBOX", "SUBJECT forward"),
        ("Copies", "ALL"),
        ("Work/Moved", "ALL"),
        ("Work/Moved", "SEEN"),
    ];
    assert_eq!(searches.map(|(folder, search)| found(&server, folder, search)), [3, 1, 1, 1, 1, 1, 1]);
    let forwarded = mail::messages(&server, "bob");
    assert!(forwarded.len() == 1 && forwarded[0].contains("Subject: forward"), "{forwarded:?}");
}

#[test]
fn settings_of_earlier_release_open_unchanged() {
    let server = TestServer::start(&["ann"]);
    let ann = ApiCaller::log_in(&server, &address("ann"));
    let script = [
        r#"# sterna-console {"note":{"active":true,"from":"2026-07-01","until":"2026-07-14","subject":"","text":"Away"},"rules":[{"field":"from","contains":"a","folder":"b"}],"include":null}"#,
        r#"require ["fileinto", "mailbox", "vacation", "date", "relational", "include"];"#,
        r#"if allof (true, currentdate :zone "-0500" :value "ge" "date" "2026-07-01", currentdate :zone "-0500" :value "le" "date" "2026-07-14") {"#,
        r#"    vacation "Away"; }"#,
        r#"if address :contains "from" "a" { fileinto :create "b"; stop; }"#,
    ];
    ann.ok(
        "PUT",
        "/accounts/ann@example.test/scripts/Sterna%20console",
        &json!({ "text": script.join("\r\n") }),
    );
    ann.ok("PUT", "/accounts/ann@example.test/active-script", &json!({ "name": "Sterna console" }));
    for filter in [ann.get(FILTER), ann.ok("PATCH", FILTER, &json!({}))] {
        assert_eq!(filter["rules"], json!([rule(&[when("from", "contains", "a")], &["move b", "stop"])]));
        // Midnight at the start of 1 July and of 15 July, five hours west of UTC.
        let period = [&filter["note"]["from"], &filter["note"]["until"]];
        assert_eq!(period, [1_782_882_000_000_i64, 1_784_091_600_000]);
    }
}

#[test]
fn invalid_filter_is_refused_at_its_field() {
    let server = TestServer::start(&["ann"]);
    let ann = ApiCaller::log_in(&server, &address("ann"));
    let one = |conditions: &[Value], actions: &[&str]| json!({ "rules": [rule(conditions, actions)] });
    let note = |text: &str, from: i64| json!({ "note": { "active": true, "subject": "", "text": text, "from": from } });
    for (change, field) in [
        (one(&[], &[]), "rules[0].actions"),
        (one(&[], &["reject No", "copy Work"]), "rules[0].actions"),
        (one(&[], &["move"]), "rules[0].actions[0].value"),
        (one(&[], &["flag", "forward bob"]), "rules[0].actions[1].value"),
        (one(&[], &["forward gone@example.test"]), "rules[0].actions[0].value"),
        (one(&[], &["forward ann@example.test"]), "rules[0].actions[0].value"),
        (one(&[when("subject", "is", "a\r\nb")], &["flag"]), "rules[0].conditions[0].value"),
        (one(&[when("subject", "over", "1")], &["flag"]), "rules[0].conditions[0].comparison"),
        (one(&[when("header", "is", "a")], &["flag"]), "rules[0].conditions[0].header"),
        (note("", 5000), "note.text"),
        (note("Away", i64::MAX), "note.from"),
        (json!({ "include": "missing" }), "include"),
    ] {
        let (status, answer) = ann.call("PATCH", FILTER, &change);
        assert_eq!((status, answer["error"]["field"].as_str()), (400, Some(field)), "{change}: {answer}");
    }
    assert_eq!(ann.call("PATCH", FILTER, &note(&"a".repeat(40_000), 5000)).0, 413);
    assert_eq!(ann.get("/accounts/ann@example.test/scripts"), json!([]));
}

#[test]
fn domain_decides_where_users_forward() {
    let server = TestServer::start(&["ann", "bob"]);
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": "eve@other.test", "password": PASSWORD }));
    let ann = ApiCaller::log_in(&server, &address("ann"));
    let forward =
        |to: &str| ann.call("PATCH", FILTER, &json!({ "forwarding": { "to": [to], "keep_copy": false } })).0;
    let deliver = || {
        mail::deliver(&server, "ann", "hello");
        mail::wait_for_empty_queue(&server);
        ["ann@example.test", "bob@example.test", "eve@other.test"]
            .map(|account| token.get(&format!("/accounts/{account}"))["messages"].clone())
    };
    for target in ["missing@other.test", "eve@other.test"] {
        assert_eq!(forward(target), 200);
        mail::remove_forward_notice(&server, "ann");
    }
    assert_eq!(deliver(), [0, 0, 1]);

    server.cli(&["domain", "set", DOMAIN, "--no-external-forwarding"]).succeeded();
    assert_eq!(deliver(), [1, 0, 1], "the stored forwarding stops, and the message is kept");
    assert_eq!([forward("ann@far.test"), forward("bob@example.test")], [403, 200]);
    assert_eq!(deliver(), [1, 1, 1]);

    token.ok("POST", "/groups", &json!({ "address": address("team"), "owners": [address("ann")] }));
    assert_eq!(forward("team@example.test"), 403, "an owner can add any address to a group");

    let script = json!({ "text": "require \"copy\"; redirect :copy \"eve@other.test\";" });
    token.ok("PUT", &format!("/domains/{DOMAIN}/scripts/archive"), &script);
    token.ok("PATCH", &format!("/domains/{DOMAIN}/active-scripts"), &json!({ "before": "archive" }));
    assert_eq!(deliver(), [1, 2, 2], "the domain's own script still forwards");
}

#[test]
fn deleted_target_leaves_other_forwarding_working() {
    let server = TestServer::start(&["ann", "bob", "cy"]);
    let token = ApiCaller::token(&server);
    token.ok(
        "PATCH",
        FILTER,
        &json!({ "forwarding": { "to": [address("bob"), address("cy")], "keep_copy": false } }),
    );
    token.ok("DELETE", "/accounts/bob@example.test", &Value::Null);
    mail::deliver(&server, "ann", "hello");
    mail::wait_for_empty_queue(&server);
    assert_eq!(["ann", "cy"].map(|account| mail::count(&server, account)), [1, 1]);
}

#[test]
fn audit_log_lacks_texts_of_users_filter() {
    let server = TestServer::start(&["ann"]);
    let token = ApiCaller::token(&server);
    let ann = ApiCaller::log_in(&server, &address("ann"));
    let note = |text: &str| json!({ "note": { "active": true, "subject": "", "text": text } });
    ann.ok("PATCH", FILTER, &note("In hospital"));
    ann.ok("PUT", "/accounts/ann@example.test/scripts/own", &json!({ "text": "# hospital" }));
    ann.ok("PATCH", "/accounts/ann@example.test/senders", &json!({ "allow": ["hospital.test"] }));
    ann.ok("POST", "/accounts/ann@example.test/mailboxes", &json!({ "name": "hospital" }));
    let shares = "/accounts/ann@example.test/shares";
    ann.ok("PUT", shares, &json!({ "mailbox": "hospital", "with": "anyone", "rights": "lr" }));
    token.ok("PUT", shares, &json!({ "mailbox": "INBOX", "with": "anyone", "rights": "l" }));
    let own = rule(&[when("from", "is", "doctor@hospital.test")], &["move Private"]);
    let forwarding = |to: &[&str]| json!({ "to": to, "keep_copy": true });
    ann.ok("PATCH", FILTER, &json!({ "rules": [own], "forwarding": forwarding(&["ann@hospital.test"]) }));

    token.ok("PATCH", FILTER, &note("In hospital until May"));
    token.ok("PATCH", FILTER, &json!({ "rules": [own, rule(&[], &["forward first@far.test"])] }));
    token.ok(
        "PATCH",
        FILTER,
        &json!({ "forwarding": forwarding(&["ann@hospital.test", "second@far.test"]) }),
    );
    token.ok("PUT", "/accounts/ann@example.test/scripts/own", &json!({ "text": "# hospital\r\nkeep;" }));
    token.ok("PUT", "/accounts/ann@example.test/scripts/new", &json!({ "text": "# Has left" }));
    token.ok("PATCH", "/accounts/ann@example.test/senders", &json!({ "allow": ["partner.test"] }));
    // With another active script, the next change disables the rules that forward.
    ann.ok("PUT", "/accounts/ann@example.test/active-script", &json!({ "name": "own" }));
    token.ok("PATCH", FILTER, &json!({ "include": "new" }));
    token.ok("POST", "/accounts", &json!({ "address": address("boss"), "password": PASSWORD }));
    server.cli(&["account", "role", &address("boss"), "--domains", DOMAIN]);
    let without_mail_access = ApiCaller::log_in(&server, &address("boss"));
    let log = without_mail_access.get("/audit?object=ann@example.test").to_string();
    for text in ["first@far.test", "second@far.test", "Has left", "partner.test"] {
        assert!(log.contains(text), "the log lacks {text}: {log}");
    }
    assert!(!log.contains("hospital"), "{log}");
}

#[test]
fn accepted_filter_stays_within_limits_of_sieve() {
    let server = TestServer::start(&["ann", "bob"]);
    let ann = ApiCaller::log_in(&server, &address("ann"));
    let refused_field = |change: Value| {
        let (status, answer) = ann.call("PATCH", FILTER, &change);
        assert_eq!(status, 400, "{answer}");
        answer["error"]["field"].clone()
    };
    let bob = |number: usize| address(&format!("bob+{number}"));
    let forwarding =
        |count: usize| json!({ "to": (0..count).map(bob).collect::<Vec<_>>(), "keep_copy": true });
    let always = [when("subject", "not_contains", "never")];
    let forward = |number: usize| rule(&always, &[format!("forward {}", bob(number)).as_str()]);
    let copies = |count: usize, last: &str| -> Vec<Value> {
        (0..count).map(|number| rule(&always, &[format!("copy F{number}").as_str(), last])).collect()
    };
    let change = json!({ "forwarding": forwarding(10), "rules": [forward(0), forward(10)] });
    assert_eq!(refused_field(change), "rules[1].actions");
    ann.ok("PATCH", FILTER, &json!({ "forwarding": forwarding(9), "rules": [forward(10)] }));
    assert_eq!(refused_field(json!({ "forwarding": forwarding(10) })), "forwarding.to");
    assert_eq!(refused_field(json!({ "rules": copies(22, "flag") })), "rules[21].actions");
    ann.ok("PATCH", FILTER, &json!({ "rules": copies(40, "stop") }));

    let note = json!({ "active": true, "subject": "", "text": "Away" });
    ann.ok(
        "PATCH",
        FILTER,
        &json!({ "note": note, "forwarding": forwarding(10), "rules": copies(20, "flag") }),
    );
    send(&server, "Subject: all rules", "Hello.", "250");
    mail::wait_for_empty_queue(&server);
    assert_eq!(["F19", "INBOX"].map(|folder| found(&server, folder, "FLAGGED")), [1, 1]);
}
