//! The out-of-office reply, the rules, the forwarding and the senders in the webmail.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{DOMAIN, PASSWORD, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::client::{Client, Reply, at, options};
use super::script;
use crate::support::second_factor::add_second_factor;

fn change(client: &Client, body: &Value) -> Reply {
    client.send("PATCH /mail/filter", "", &body.to_string())
}

fn forwarding(to: &[&str]) -> Value {
    json!({ "to": to, "keep_copy": true })
}

/// Returns a rule that forwards the mail with this subject to Bob.
fn rule(subject: &str, enabled: bool) -> Value {
    let conditions = json!([{ "field": "subject", "comparison": "contains", "value": subject }]);
    let actions = json!([{ "kind": "forward", "value": address("bob") }]);
    json!({ "name": "", "enabled": enabled, "any": false, "conditions": conditions, "actions": actions })
}

#[test]
fn settings_are_pages_of_webmail() {
    require!(crate::console::script::needs());
    script::run("own_settings");
}

#[test]
fn webmail_reaches_only_own_settings() {
    let server = TestServer::start_with(&["ann", "bob"], &options(""));
    let admin = ApiCaller::token(&server);
    admin.ok("PUT", &at("ann", "/role"), &json!({ "server": true, "mail_access": true }));
    let mut ann = Client::new(&server);
    ann.log_in("ann", json!({}));
    let block = r#"{"block": ["shop.example"]}"#;
    assert_eq!(ann.send("PATCH /mail/senders", "", block).status, 403, "the console's token");
    let console_only = ann.with_cookie("sterna_session", &ann.cookies["sterna_session"]);
    assert_eq!(console_only.get("/mail/filter").status, 401);
    assert_eq!(Client::new(&server).send("GET /mail/filter", &admin.credentials, "").status, 401);
    assert_eq!(ann.send("GET /mail/filter", "Sec-Fetch-Site: same-site\r\n", "").status, 401);

    ann.token = ann.get("/mail/session").json()["csrfToken"].as_str().expect("a token").to_owned();
    let account = ann.get(&format!("/mail/account?address={}", address("bob")));
    assert_eq!(account.json()["address"], address("ann"));
    assert_eq!(account.field("cache-control"), "no-store");
    assert!(account.field("content-security-policy").starts_with("sandbox"));
    for request in ["PATCH /mail/account", "DELETE /mail/account", "PUT /mail/filter"] {
        assert_eq!(ann.send(request, "", "{}").status, 405, "{request}");
    }
    assert_eq!(ann.send("PATCH /mail/senders", "", block).status, 200);
    assert_eq!(admin.get(&at("ann", "/senders"))["blocked"].as_array().map(Vec::len), Some(1));
    wait_for("the entry in the audit log", || {
        let log = admin.get("/audit");
        let is_entry = |one: &Value| {
            one["action"] == "PATCH /accounts/{address}/senders" && one["actor"] == address("ann")
        };
        log["items"].as_array()?.iter().any(is_entry).then_some(())
    });

    let tag = format!("If-Match: {}\r\n", ann.get("/mail/filter").field("etag"));
    let rules = json!({ "rules": [rule("offer", false)] }).to_string();
    assert_eq!([(); 2].map(|()| ann.send("PATCH /mail/filter", &tag, &rules).status), [200, 412]);
    admin.ok("PUT", &at("ann", "/scripts/own"), &json!({ "text": "redirect \"eve@other.example\";" }));
    assert_eq!(change(&ann, &json!({ "include": "own", "password": PASSWORD })).status, 403);
}

#[test]
fn webmail_forwards_only_with_password() {
    require!(needs::program("python3"));
    let server = TestServer::start_with(&["ann", "bob"], &options(""));
    let ann = Client::for_mail(&server, "ann");
    let bob = address("bob");
    let confirmation = json!({ "password": PASSWORD });
    assert_eq!(ann.send("POST /v1/session/confirmation", "", &confirmation.to_string()).status, 200);
    let is_asked = |body: Value| {
        let error = change(&ann, &body).json()["error"].take();
        error["kind"] == "confirmation_needed" && error["field"] == "password"
    };
    assert!(is_asked(json!({ "forwarding": forwarding(&[&bob]) })));
    assert_eq!(change(&ann, &json!({ "rules": [rule("offer", false)] })).status, 200);
    assert!(is_asked(json!({ "rules": [rule("offer", true)] })));
    assert_eq!(change(&ann, &json!({ "rules": [rule("offer", true)], "password": "wrong" })).status, 403);
    assert_eq!(ann.get("/mail/filter").json()["rules"][0]["enabled"], false);
    assert_eq!(change(&ann, &json!({ "rules": [rule("offer", true)], "password": PASSWORD })).status, 200);
    assert!(is_asked(json!({ "rules": [rule("o", true)] })));
    assert!(is_asked(json!({ "forwarding": forwarding(&[&bob]) })));
    assert_eq!(change(&ann, &json!({ "rules": [rule("other", false), rule("offer", true)] })).status, 200);
    let mut stop = rule("secret", true);
    stop["actions"] = json!([{ "kind": "stop" }]);
    assert_eq!(change(&ann, &json!({ "rules": [stop, rule("offer", true)] })).status, 200);
    assert!(is_asked(json!({ "rules": [rule("offer", true), stop] })));
    assert!(is_asked(json!({ "rules": [rule("offer", true)] })));

    let admin = ApiCaller::token(&server);
    admin.ok("PATCH", &format!("/domains/{DOMAIN}"), &json!({ "external_forwarding": false }));
    let outside = json!({ "forwarding": forwarding(&["eve@other.example"]), "password": PASSWORD });
    assert_eq!(change(&ann, &outside).json()["error"]["field"], "forwarding.to");

    let credentials =
        format!("Cookie: sterna_mail={}\r\nX-CSRF-Token: {}\r\n", ann.cookies["sterna_mail"], ann.token);
    let codes = add_second_factor(&ApiCaller::with_credentials(&server, credentials), "ann", &confirmation);
    let mut inside = json!({ "forwarding": forwarding(&[&bob]), "password": PASSWORD });
    assert_eq!(change(&ann, &inside).json()["error"]["field"], "code");
    inside["code"] = codes[0].clone();
    assert_eq!(change(&ann, &inside).status, 200);
    assert_eq!(change(&ann, &json!({ "forwarding": forwarding(&[]), "rules": [] })).status, 200);
}

#[test]
fn webmail_confirms_paused_filter_only_with_password() {
    let server = TestServer::start_with(&["ann", "bob"], &options(""));
    let admin = ApiCaller::token(&server);
    admin.ok("PATCH", &at("ann", "/filter"), &json!({ "forwarding": forwarding(&[&address("bob")]) }));
    admin.ok("POST", &at("ann", "/secure"), &json!({ "password": PASSWORD }));
    let mut ann = Client::new(&server);
    ann.log_in("ann", json!({}));
    ann.token = ann.get("/mail/session").json()["csrfToken"].as_str().expect("a token").to_owned();
    let id = ann.get("/mail/paused").json()["items"][0]["id"].clone();
    for (password, is_accepted) in [(None, false), (Some(PASSWORD), true)] {
        let decision = json!({ "id": id, "confirm": true, "password": password });
        assert_eq!(ann.send("POST /mail/paused", "", &decision.to_string()).status == 200, is_accepted);
        assert_eq!(ann.get("/mail/filter").json()["active"], is_accepted);
    }
}
