//! Subjects, outcomes and free searches in the trace, kinds in the audit log, and counts of the queue.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, address};
use sterna_cluster_tests::worst_cases::delivery::put_script;

use super::customers::{self, ANN, BOSS, EVE, NONE, items, traced};
use crate::support::mail;

/// Returns a field of each item.
fn each(page: &Value, field: &str) -> Vec<Value> {
    items(page).iter().map(|item| item[field].clone()).collect()
}

#[test]
fn subjects_need_mail_access() {
    let settings = "[trace]\nsubjects = true\n".to_owned();
    let (mut server, token) = customers::start_with(&Options { settings, ..Options::default() });
    mail::deliver(&server, "ann", "=?utf-8?q?Gr=C3=BC=C3=9Fe=1B?=");
    let id = traced(&token, &format!("recipient={ANN}"), "filed");
    let subjects = |caller: &ApiCaller| {
        let found = [caller.get(&format!("/trace/{id}")), caller.get("/trace")["items"][0].clone()];
        assert!(found.iter().all(|message| message["id"] == id.as_str()), "{found:?}");
        found.map(|message| message["steps"][0]["details"]["subject"].clone())
    };
    let ann = ApiCaller::log_in(&server, ANN);
    for caller in [&token, &ann, &ApiCaller::log_in(&server, BOSS)] {
        assert_eq!(subjects(caller), ["Grüße", "Grüße"]);
    }
    token.ok("PUT", &format!("/accounts/{BOSS}/role"), &json!({ "domains": [DOMAIN], "mail_access": false }));
    assert_eq!(subjects(&ApiCaller::log_in(&server, BOSS)), [Value::Null, Value::Null]);
    let set_role = |role: Value| token.ok("PUT", &format!("/accounts/{ANN}/role"), &role);
    set_role(json!({ "domains": [DOMAIN], "mail_access": true }));
    let made = token.ok("POST", &format!("/accounts/{ANN}/tokens"), &json!({ "name": "Monitoring" }));
    let credentials = format!("Authorization: Bearer {}\r\n", made["token"].as_str().expect("a token"));
    set_role(json!({}));
    let (_, found) = ApiCaller::with_credentials(&server, credentials).send("GET", "/trace", "");
    assert!(!found.contains("Grüße"), "{found}");

    let ann = ApiCaller::log_in(&server, ANN);
    server.cli(&["recall", &id]);
    traced(&token, &format!("recipient={ANN}"), "recalled");
    assert_eq!(subjects(&ann), [Value::Null, Value::Null]);

    server.restart_with("subjects = true", "subjects = false");
    mail::deliver(&server, "boss", "confidential");
    let token = ApiCaller::token(&server);
    let id = traced(&token, &format!("recipient={BOSS}"), "filed");
    assert!(!token.get(&format!("/trace/{id}")).to_string().contains("confidential"));
}

#[test]
fn subject_is_shown_only_where_message_has_arrived() {
    let names = NameServer::start();
    let settings = "[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n".to_owned();
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    let (server, token) = customers::start_with(&options);
    token.ok("POST", "/accounts", &json!({ "address": "hal@other.test", "password": PASSWORD }));
    token.ok(
        "PUT",
        "/accounts/hal@other.test/role",
        &json!({ "domains": ["other.test"], "mail_access": true }),
    );
    let callers = [ANN, BOSS, EVE, "hal@other.test"].map(|address| ApiCaller::log_in(&server, address));
    let seen = |id: &str| {
        let trace = |caller: &ApiCaller| caller.call("GET", &format!("/trace/{id}"), NONE).1.to_string();
        callers.each_ref().map(|caller| trace(caller).contains("Dismissal"))
    };
    let message = "Subject: Dismissal\r\n\r\nHello.\r\n";
    mail::submit_with(&server, "ann", "HOLDFOR=3600", &[EVE], message);
    assert_eq!(seen(&traced(&token, &format!("recipient={EVE}"), "held")), [true, true, false, false]);

    mail::submit(&server, "ann", &[EVE], message);
    let id = traced(&token, &format!("recipient={EVE}"), "filed");
    assert_eq!(seen(&id), [true; 4]);
    // The sender does not learn what the other customer does with its copy.
    server.cli(&["recall", &id, "--domain", "other.test"]);
    traced(&token, &format!("recipient={EVE}"), "recalled");
    assert_eq!(seen(&id), [true, true, false, true]);
    server.cli(&["recall", "--restore", &id]);
    traced(&token, &format!("recipient={EVE}"), "restored");
    assert_eq!(seen(&id), [true; 4]);

    server.cli(&["domain", "set", "other.test", "--rule", "quarantine header Subject: Dismissal"]);
    mail::send_text(server.port(Service::Mx), EVE, "Dismissal", "Hello.").expect("accepted");
    assert_eq!(
        seen(&traced(&token, &format!("recipient={EVE}"), "quarantined")),
        [false, false, false, true]
    );

    token.ok("PATCH", "/domains/other.test", &json!({ "rules": [] }));
    token.ok("PUT", "/domains/other.test/scripts/drop", &json!({ "text": "discard; stop;" }));
    token.ok("PATCH", "/domains/other.test/active-scripts", &json!({ "before": "drop" }));
    mail::submit(&server, "ann", &[EVE], message);
    assert_eq!(seen(&traced(&token, &format!("recipient={EVE}"), "discarded")), [true, true, false, false]);
}

#[test]
fn trace_is_searched_by_text_and_outcome() {
    let names = NameServer::start();
    let settings = "[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n".to_owned();
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    let (server, token) = customers::start_with(&options);
    server.cli(&["domain", "set", DOMAIN, "--rule", "junk header Subject: offer"]);
    let port = server.port(Service::Mx);
    mail::send_text(port, &address("unknown"), "one", "Hello.").expect_err("refused");
    mail::send_text(port, ANN, "offer", "Hello.").expect("sent");
    mail::send_text(port, EVE, "private\r\nMessage-ID: <private@elsewhere.test>", "Hello.").expect("sent");
    mail::submit(&server, "ann", &[BOSS], "Message-ID: <own@far.test>\r\nSubject: two\r\n\r\nHello.\r\n");
    traced(&token, &format!("recipient={BOSS}"), "filed");

    let boss = ApiCaller::log_in(&server, BOSS);
    let outcomes = |caller: &ApiCaller, query: &str| {
        let mut found = each(&caller.get(&format!("/trace?{query}")), "outcome");
        found.sort_by_key(Value::to_string);
        found
    };
    for caller in [&token, &boss] {
        assert_eq!(outcomes(caller, &format!("search={ANN}")), ["delivered", "junk"]);
        assert_eq!(outcomes(caller, "search=%3Cown@far.test%3E"), ["delivered"]);
        // The page is not short, although newer messages do not match.
        assert_eq!(outcomes(caller, "outcome=refused&limit=1"), ["refused"]);
        assert_eq!(outcomes(caller, "search=elsewhere.test&outcome=junk"), ["junk"]);
    }
    for hidden in [EVE, "other.test", "private@elsewhere.test"] {
        assert_eq!(outcomes(&token, &format!("search={hidden}")), ["delivered"]);
        assert_eq!(boss.get(&format!("/trace?search={hidden}")), json!({ "items": [] }));
    }
    assert_eq!(token.call("GET", "/trace?outcome=lost", NONE).0, 400);
    let table = server.cli(&["trace", "--outcome", "refused"]).stdout;
    assert!(table.contains("unknown@") && !table.contains(ANN), "{table}");
}

#[test]
fn fate_of_other_recipients_changes_no_outcome() {
    let (server, token) = customers::start();
    mail::submit(&server, "ann", &[EVE, "one@far.test"], "Subject: one\r\n\r\nHello.\r\n");
    let id = traced(&token, &format!("recipient={EVE}"), "filed");
    server.cli(&["queue", "hold", &id]);
    traced(&token, &format!("recipient={EVE}"), "held");
    let outcome =
        |address| ApiCaller::log_in(&server, address).get(&format!("/trace/{id}"))["outcome"].clone();
    assert_eq!([ANN, EVE].map(outcome), ["held", "delivered"]);
}

#[test]
fn audit_log_names_restores_and_separates_logins() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", folder.path());
    let (server, token) = customers::start_with(&Options { settings, ..Options::default() });
    assert_eq!(token.get("/statistics")["backup"]["state"], "missing");
    token.ok("POST", "/backups", NONE);
    assert_eq!(token.get("/statistics")["backup"]["state"], "good");
    let boss = ApiCaller::log_in(&server, BOSS);
    token.ok("POST", &format!("/backups/restore?account={ANN}"), NONE);
    ApiCaller::log_in(&server, ANN);
    for caller in [&token, &boss] {
        for kind in ["changes", "mail_access"] {
            let newest = caller.get(&format!("/audit?kind={kind}&limit=1"));
            assert_eq!(each(&newest, "action"), ["POST /backups/restore"]);
            assert_eq!(each(&newest, "objects"), [json!([ANN])]);
        }
        assert_eq!(each(&caller.get("/audit?kind=logins"), "actor"), [ANN, BOSS]);
    }
}

#[test]
fn queue_counts_only_visible_matches() {
    let (server, token) = customers::start();
    token.ok("PATCH", &format!("/accounts/{EVE}"), &json!({ "forward": ["private@home.test"] }));
    for recipient in ["one@far.test", "two@far.test", "one@near.test", EVE] {
        mail::submit(&server, "ann", &[recipient], "Subject: one\r\n\r\nHello.\r\n");
    }
    let boss = ApiCaller::log_in(&server, BOSS);
    for (query, of_server, of_domain) in
        [("", 4, 3), ("recipient=far.test", 2, 2), ("recipient=home.test", 1, 0)]
    {
        let path = format!("/queue/matches?{query}");
        assert_eq!(token.get(&path), json!({ "matches": of_server, "complete": true }));
        assert_eq!(boss.get(&path), json!({ "matches": of_domain, "complete": true }));
    }
    let counts = |options: &[&str]| -> Vec<String> {
        let table = server.cli(&[&["queue", "counts", "--by"], options].concat()).stdout;
        table.lines().map(|line| line.split_whitespace().take(2).collect::<Vec<_>>().join(" ")).collect()
    };
    assert_eq!(
        counts(&["destination"]),
        ["DESTINATION MESSAGES", "far.test 2", "home.test 1", "near.test 1"]
    );
    let of_ann = format!("{} 2", address("ann"));
    assert_eq!(counts(&["sender", "--destination", "far.test"]), ["SENDER MESSAGES", &of_ann]);
}

#[test]
fn redirect_is_traced_and_hides_senders_client() {
    let (server, token) = customers::start();
    put_script(&server, BOSS, &format!("redirect \"{EVE}\";"));
    put_script(
        &server,
        EVE,
        "require \"environment\"; if environment :contains \"remote-ip\" \".\" { discard; }",
    );
    mail::submit(&server, "ann", &[BOSS], "Subject: on\r\n\r\nHello.\r\n");
    let [id, ..] =
        ["\"helo\"", "\"forwarded\"", "\"filed\""].map(|text| traced(&token, &format!("sender={ANN}"), text));
    let path = format!("/trace/{id}");
    assert_eq!(token.get(&path)["outcome"], "delivered");
    for (reader, is_shown) in [(ANN, true), (BOSS, true), (EVE, false)] {
        let shown = ApiCaller::log_in(&server, reader).get(&path).to_string();
        assert!(shown.contains("\"accepted\"") && !shown.contains("discarded"), "{shown}");
        assert_eq!(["\"client\"", "\"helo\""].map(|name| shown.contains(name)), [is_shown; 2], "{shown}");
    }
}
