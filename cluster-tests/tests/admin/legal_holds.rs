//! Several named legal holds on one account, their list and their history.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};

/// Returns one line for each hold of a list: its account, its name, and the actors that began and released it.
fn lines(holds: &Value) -> Vec<String> {
    let line = |hold: &Value| {
        let fields = ["address", "name", "created_by", "released_by"];
        fields.map(|field| hold[field].as_str().unwrap_or("-")).join(", ").replace(DOMAIN, "")
    };
    holds.as_array().expect("a list").iter().map(line).collect()
}

#[test]
fn account_stays_held_until_its_last_release() {
    let server = TestServer::start(&["ann", "bob", "legal"]);
    let [ann, bob, legal, anna] = ["ann", "bob", "legal", "anna"].map(address);
    let refused = |arguments: &[&str]| run(&mut server.command(arguments)).failed().stderr;
    let listed = |options: &[&str]| {
        let printed = server.cli(&[&["account", "holds", "--json"], options].concat()).stdout;
        lines(&serde_json::from_str(&printed).expect("JSON"))
    };
    server.cli(&["account", "hold", &ann, "--reason", "case-1"]);
    for _ in 0..2 {
        server.cli(&["account", "hold", &ann, &bob, "--reason", "case-2"]);
    }
    let refusal = refused(&["account", "hold", &ann, "--release", "--yes"]);
    assert!(refusal.contains("case-1") && refusal.contains("case-2"), "{refusal}");
    assert!(
        refused(&["account", "hold", &ann, "--release", "--yes", "--name", "case-3"])
            .contains("no legal hold")
    );
    assert_eq!(
        listed(&["--name", "case-2"]),
        ["ann@, case-2, admin token, -", "bob@, case-2, admin token, -"]
    );

    server.cli(&["account", "role", &legal, "--only", "legal", "--whole-server"]);
    let path = format!("/accounts/{ann}/hold?name=case-2");
    assert_eq!(ApiCaller::log_in(&server, &legal).ok("DELETE", &path, &Value::Null)["reason"], "case-1");
    server.cli(&["account", "rename", &ann, &anna]);
    assert!(refused(&["account", "delete", &anna, "--yes"]).contains("under a legal hold"));
    assert_eq!(listed(&[]), ["anna@, case-1, admin token, -", "bob@, case-2, admin token, -"]);

    server.cli(&["account", "hold", &bob, "--release", "--yes", "--name", "case-2"]);
    server.cli(&["account", "hold", &anna, "--release", "--yes"]);
    let history = [
        "anna@, case-1, admin token, admin token",
        "anna@, case-2, admin token, legal@",
        "bob@, case-2, admin token, admin token",
    ];
    assert_eq!(listed(&["--released"]), history);
    let shown = server.cli(&["account", "hold", &anna]).stdout;
    assert!(shown.contains("under no legal hold") && shown.contains("case-2"), "{shown}");
    server.cli(&["account", "delete", &anna, "--yes"]);
}

#[test]
fn list_of_holds_stays_within_callers_rights() {
    let server = TestServer::start(&["ann", "boss", "legal"]);
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": "eve@other.test", "shared": true }));
    server.cli(&["account", "hold", &address("ann"), "eve@other.test", "--reason", "case-1"]);
    server.cli(&["account", "role", &address("boss"), "--domains", DOMAIN, "--mail-access"]);
    server.cli(&["account", "role", &address("legal"), "--only", "legal", "--domains", DOMAIN]);

    let of_domain = ApiCaller::log_in(&server, &address("legal")).get("/holds");
    assert_eq!(lines(&of_domain["items"]), ["ann@, case-1, admin token, -"]);
    for name in ["ann", "boss"] {
        assert_eq!(ApiCaller::log_in(&server, &address(name)).call("GET", "/holds", &Value::Null).0, 403);
    }
    let first = token.get("/holds?limit=2");
    let rest = token.get(&format!("/holds?after={}", first["next"].as_str().expect("a cursor")));
    let paged = [lines(&first["items"]), lines(&rest["items"])].concat();
    assert_eq!(paged, ["ann@, case-1, admin token, -", "eve@other.test, case-1, admin token, -"]);
}
