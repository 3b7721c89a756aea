//! References to addresses without an account. One that gets the address of a deleted account inherits nothing.

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::binary;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, TestServer, address};

use super::customers::{self, ANN, BOSS, EVE, NONE, items};
use crate::support::mail;

const TEAM: &str = "/groups/team@example.test";
const FOREIGN: &str = "/groups/board@other.test";

/// Makes Ann an owner, a named sender and a member of a group in each domain, in several spellings.
fn add_to_groups(token: &ApiCaller) {
    token.ok("POST", "/alias-domains", &json!({ "name": "old.test", "target": DOMAIN }));
    token.ok("POST", "/groups", &json!({ "address": address("team"), "owners": [ANN] }));
    token.ok("POST", "/groups", &json!({ "address": "board@other.test", "owners": [EVE, ANN] }));
    for group in [TEAM, FOREIGN] {
        token.ok("PATCH", group, &json!({ "senders": "named", "named_senders": ["Ann@old.test"] }));
        let members = json!({ "add": [ANN, "ann+news@old.test", BOSS] });
        token.ok("PATCH", &format!("{group}/members"), &members);
    }
}

/// Creates Ann's address again, and checks that the account has no rights in the groups.
fn assert_new_ann_owns_nothing(server: &TestServer, token: &ApiCaller) {
    token.ok("POST", "/accounts", &json!({ "address": ANN, "password": PASSWORD }));
    let ann = ApiCaller::log_in(server, ANN);
    for (group, owners) in [(TEAM, address("postmaster")), (FOREIGN, EVE.to_owned())] {
        assert_eq!(ann.call("GET", group, NONE).0, 403, "{group}");
        let shown = token.get(group);
        assert_eq!((&shown["owners"], &shown["named_senders"]), (&json!([owners]), &json!([])));
    }
}

#[test]
fn commands_warn_of_missing_targets() {
    let (server, token) = customers::start();
    let [typo, team] = ["anne", "team"].map(address);
    let file = tempfile::NamedTempFile::new().expect("a file");
    let text = format!(
        "[aliases]\n\"sales@{DOMAIN}\" = [\"{typo}\", \"later@{DOMAIN}\", \"eve@far.test\"]\n[accounts.\"later@{DOMAIN}\"]\n"
    );
    std::fs::write(&file, text).expect("written");
    let assert_warns = |command: &[&str]| {
        let warnings = server.cli(command).stderr;
        let named: Vec<&str> = warnings.lines().filter(|line| line.contains("does not exist")).collect();
        assert!(matches!(named[..], [line] if line.contains("anne@")), "{command:?}: {warnings}");
    };
    assert_warns(&["domain", "set", DOMAIN, "--journal", &typo]);
    let findings = token.get(&format!("/domains/{DOMAIN}/checks")).to_string();
    assert!(findings.contains("copies for it wait in the queue"), "{findings}");
    assert_warns(&["group", "add", &team, "--owner", ANN, "--member", &typo]);
    assert_warns(&["group", "add-member", &team, BOSS, &typo, "eve@far.test"]);
    assert_warns(&["group", "set", &team, "--owner", &typo]);
    assert_warns(&["settings", "set", "--postmaster", &typo]);
    assert_warns(&["domain", "add", "new.test", "--catch-all", &typo]);
    assert_warns(&["apply", "-f", file.path().to_str().expect("UTF-8")]);
    token.ok("PATCH", &format!("/domains/{DOMAIN}"), &json!({ "catch_all": BOSS }));
    assert_warns(&["account", "set", ANN, "--forward", &typo]);
    let findings = token.get(&format!("/domains/{DOMAIN}/checks")).to_string();
    assert!(findings.contains("the catch-all gets the copies"), "{findings}");
}

#[test]
fn recreated_address_inherits_nothing() {
    let (server, token) = customers::start();
    add_to_groups(&token);
    token.ok("POST", "/aliases", &json!({ "address": address("sales"), "targets": [ANN] }));
    token.ok("PATCH", &format!("/domains/{DOMAIN}"), &json!({ "personal_aliases": 1, "contact": ANN }));
    let personal = token.ok("POST", &format!("/accounts/{ANN}/personal-aliases"), &json!({}));
    token.ok("PUT", &format!("/accounts/{ANN}/role"), &json!({ "domains": [DOMAIN], "mail_access": true }));
    server.cli(&["account", "share", BOSS, "--with", ANN]);
    let deleted = ApiCaller::log_in(&server, BOSS).ok("DELETE", &format!("/accounts/{ANN}"), NONE);

    assert_new_ann_owns_nothing(&server, &token);
    for group in [TEAM, FOREIGN] {
        let members = token.get(&format!("{group}/members"));
        assert_eq!((items(&members).len(), &token.get(group)["members"]), (1, &json!(1)), "{members}");
    }
    let personal = personal["address"].as_str().expect("an address");
    assert_eq!(token.get(&format!("/resolve/{personal}"))["accounts"], json!([]));
    assert_eq!(token.get(&format!("/accounts/{ANN}/role"))["domains"], json!([]));
    let folders = mail::command(&mut mail::log_in(&server, "ann"), "LIST \"\" *");
    assert!(!folders.concat().contains("boss"), "{folders:?}");
    let team = address("team");
    let expected = [
        ("owner", &*team),
        ("sender", &team),
        ("member", &team),
        ("alias", "sales@example.test"),
        ("contact", DOMAIN),
    ];
    let expected = expected.map(|(kind, object)| json!({ "kind": kind, "object": object }));
    assert_eq!(deleted["references"], json!(expected), "the group of the other domain is not named");
}

#[test]
fn commands_name_what_refers_to_account() {
    let (server, token) = customers::start();
    add_to_groups(&token);
    token.ok("POST", "/aliases", &json!({ "address": address("sales"), "targets": [ANN] }));
    let deleted = server.cli(&["account", "delete", ANN, "--yes"]).stderr;
    for part in ["no longer an owner of board@other.test", "a target of the alias sales@example.test"] {
        assert!(deleted.contains(part), "{part} in {deleted}");
    }
    token.ok("POST", "/aliases", &json!({ "address": address("info"), "targets": [ANN] }));
    let created = server.cli(&["account", "add", ANN, "--no-password"]).stderr;
    assert!(
        created.contains("a target of the alias info@example.test")
            && !created.contains("board")
            && !created.contains("sales"),
        "{created}"
    );
}

#[test]
fn renamed_account_leaves_nothing_at_old_address() {
    let (server, token) = customers::start();
    add_to_groups(&token);
    token.ok("POST", &format!("/accounts/{ANN}/rename"), &json!({ "address": address("anna") }));
    token.ok("DELETE", &format!("/aliases/{ANN}"), NONE);
    token.ok("POST", "/accounts", &json!({ "address": ANN }));
    let anna = ApiCaller::log_in(&server, &address("anna"));
    for group in [TEAM, FOREIGN] {
        assert_eq!(anna.get(group)["named_senders"], json!([address("anna")]));
        let members = anna.get(&format!("{group}/members"));
        let members: Vec<_> = items(&members).iter().map(|member| member["address"].clone()).collect();
        assert_eq!(members, [json!(address("anna")), json!(BOSS)]);
    }
}

#[test]
fn recreated_domain_inherits_no_places_in_groups() {
    let (_server, token) = customers::start();
    token.ok("POST", "/groups", &json!({ "address": address("team"), "owners": [ANN, EVE] }));
    token.ok("PATCH", &format!("{TEAM}/members"), &json!({ "add": [EVE] }));
    token.ok("DELETE", "/domains/other.test?accounts=true", NONE);
    token.ok("DELETE", "/deleted-domains/other.test", NONE);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE }));
    assert_eq!(token.get(TEAM)["owners"], json!([ANN]));
    assert_eq!(token.get(&format!("{TEAM}/members")), json!({ "items": [] }));
    assert_eq!(token.ok("PATCH", &format!("{TEAM}/members"), &json!({ "add": [EVE] }))["added"], 1);
    assert_eq!(token.get(TEAM)["members"], 1);
}

#[test]
fn owner_deleted_by_other_release_leaves_no_rights() {
    let options = Options { binary: Some(binary::other_release()), ..Options::default() };
    let (mut server, token) = customers::start_with(&options);
    add_to_groups(&token);
    token.ok("DELETE", &format!("/accounts/{ANN}"), NONE);
    server.kill();
    server.install(binary::sterna());
    server.run();
    assert_new_ann_owns_nothing(&server, &token);
    ApiCaller::log_in(&server, EVE).ok("PATCH", FOREIGN, &json!({ "name": "Board" }));
}
