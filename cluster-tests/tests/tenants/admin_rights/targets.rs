//! The targets of aliases, forwardings, filters and settings stay with their accounts. Receiving gives no right to send.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer, address};
use sterna_cluster_tests::{binary, needs, require};

use super::customers::{self, ANN, BOSS, EVE, NONE};
use crate::support::mail;

const PAYROLL: &str = "payroll@example.test";

fn recipients(token: &ApiCaller, name: &str) -> Value {
    token.get(&format!("/resolve/{}", address(name)))["accounts"].take()
}

fn sends_as(server: &TestServer, account: &str, sender: &str) -> bool {
    let mut wire = mail::log_in_to_submit(server, account);
    wire.send_line(&format!("MAIL FROM:<{sender}>"));
    wire.line().expect("a reply").starts_with("250")
}

/// Makes an alias, a forwarding, the contact and the catch-all lead to Ann.
fn refer_to_ann(server: &TestServer) {
    server.cli(&["alias", "add", PAYROLL, "Ann+pay@example.test"]);
    server.cli(&["account", "set", &address("bob"), "--forward", ANN, "--no-copy"]);
    server.cli(&["domain", "set", DOMAIN, "--contact", ANN, "--catch-all", ANN]);
}

#[track_caller]
fn assert_all_lead_to(token: &ApiCaller, account: &str) {
    for name in ["payroll", "bob", "postmaster", "anything"] {
        assert_eq!(recipients(token, name), json!([account]), "{name}");
    }
}

#[track_caller]
fn assert_newcomer_gets_nothing(server: &TestServer, token: &ApiCaller) {
    server.add_account("ann");
    for name in ["payroll", "bob", "postmaster", "anything"] {
        assert_ne!(recipients(token, name), json!([ANN]), "{name}");
    }
    assert!(!sends_as(server, "ann", PAYROLL));
}

fn start_with_backups(accounts: &[&str]) -> (tempfile::TempDir, TestServer) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", folder.path());
    (folder, TestServer::start_with(accounts, &Options { settings, ..Options::default() }))
}

fn put_script(server: &TestServer, owner: &str, text: &str) {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), text).expect("written");
    server.cli(&["sieve", "put", owner, "main", file.path().to_str().expect("a path"), "--activate"]);
}

/// Delivers a message to each of these accounts, and returns the number of messages that `reader` then has.
fn after_mail_to(server: &TestServer, accounts: &[&str], reader: &str) -> usize {
    accounts.iter().for_each(|account| mail::deliver(server, account, "hello"));
    mail::wait_for_empty_queue(server);
    mail::count(server, reader)
}

#[test]
fn targets_follow_deleted_and_restored_account() {
    let (_folder, server) = start_with_backups(&["bob", "ann"]);
    let token = ApiCaller::token(&server);
    refer_to_ann(&server);
    server.cli(&["alias", "add", &address("sales"), ANN]);
    server.cli(&["domain", "set", DOMAIN, "--add-rule", &format!("copy {ANN} sender bank.test")]);
    let copies_to_ann = || token.get(&format!("/domains/{DOMAIN}"))["rules"].to_string().contains(ANN);
    server.cli(&["backup", "run"]);
    let delete = || server.cli(&["account", "delete", ANN, "--yes"]);
    let purge = || server.cli(&["account", "purge", ANN, "--yes"]);
    delete();
    assert_newcomer_gets_nothing(&server, &token);
    assert!(!copies_to_ann());
    mail::deliver(&server, "bob", "kept, since its forwarding leads nowhere");
    mail::wait_for_messages(&server, "bob", 1);
    let mut wire = mail::greet(&server);
    wire.ask("MAIL FROM:<>", "250");
    wire.ask(&format!("RCPT TO:<{PAYROLL}>"), "550");
    server.cli(&["alias", "set", &address("sales"), &address("bob")]);
    server.cli(&["account", "rename", ANN, &address("new")]);
    server.cli(&["alias", "delete", ANN]);

    server.cli(&["account", "undelete", ANN]);
    assert_all_lead_to(&token, ANN);
    assert_eq!(token.get(&format!("/aliases/{PAYROLL}"))["targets"], json!(["ann+pay@example.test"]));
    assert_eq!(token.get(&format!("/aliases/{}", address("sales")))["targets"], json!([address("bob")]));

    delete();
    purge();
    server.cli(&["backup", "restore", "--skip-erasures", "--account", ANN]);
    assert_all_lead_to(&token, ANN);
    assert!(sends_as(&server, "ann", PAYROLL) && copies_to_ann());
}

#[test]
fn targets_follow_renamed_account() {
    for is_deleted in [false, true] {
        let server = TestServer::start(&["bob", "ann"]);
        let token = ApiCaller::token(&server);
        let anna = address("anna");
        refer_to_ann(&server);
        server.cli(&["account", "rename", ANN, &anna]);
        if is_deleted {
            server.cli(&["account", "delete", &anna, "--yes"]);
        }
        server.cli(&["alias", "delete", ANN]);
        assert_newcomer_gets_nothing(&server, &token);
        if is_deleted {
            server.cli(&["account", "undelete", &anna]);
        }
        assert_all_lead_to(&token, &anna);
        assert!(sends_as(&server, "anna", PAYROLL));
    }
}

#[test]
fn redirects_follow_their_account() {
    let server = TestServer::start(&["ann", "bob", "cid", "dan"]);
    let token = ApiCaller::token(&server);
    let reply = format!("vacation \"Please notify {ANN} instead.\";");
    put_script(
        &server,
        &address("bob"),
        &format!("require \"vacation\"; if false {{ {reply} }}\nredirect \"Ann+b@{DOMAIN}\";"),
    );
    let filter = format!("/accounts/{}/filter", address("cid"));
    token.ok("PATCH", &filter, &json!({ "forwarding": { "to": [ANN], "keep_copy": true } }));
    let of_dan = format!("if envelope \"to\" \"dan@{DOMAIN}\" {{ redirect \"{ANN}\"; }}");
    put_script(&server, DOMAIN, &format!("require \"envelope\"; {of_dan}"));
    let senders = ["bob", "cid", "dan"];

    server.cli(&["account", "delete", ANN, "--yes"]);
    server.add_account("ann");
    assert_eq!(after_mail_to(&server, &senders, "ann"), 0);
    assert_eq!(senders.map(|name| mail::count(&server, name)), [1; 3], "the mail is kept");
    assert!(server.cli(&["sieve", "get", &address("bob"), "main"]).stdout.contains(&reply));

    server.cli(&["account", "rename", ANN, &address("new")]);
    server.cli(&["alias", "delete", ANN]);
    server.cli(&["account", "undelete", ANN]);
    server.cli(&["account", "rename", ANN, &address("anna")]);
    server.cli(&["alias", "delete", ANN]);
    server.add_account("ann");
    assert_eq!(after_mail_to(&server, &senders, "anna"), 3);
    assert_eq!(token.get(&filter)["forwarding"]["to"], json!([address("anna")]));
}

#[test]
fn dormant_forwards_reach_no_newcomer() {
    let names = ["ann", "paused", "closed", "purged", "scripted"];
    let (_folder, server) = start_with_backups(&names);
    let token = ApiCaller::token(&server);
    let [_, paused, closed, purged, scripted] = names.map(address);
    for account in [&paused, &closed, &purged] {
        server.cli(&["account", "set", account, "--forward", ANN, "--no-copy"]);
    }
    put_script(&server, &scripted, &format!("redirect \"{ANN}\";"));
    server.cli(&["backup", "run"]);
    server.cli(&["account", "password", &paused, "--generate", "--revoke-all"]);
    server.cli(&["account", "delete", &closed, "--yes"]);
    for account in [&purged, &scripted] {
        server.cli(&["account", "delete", account, "--yes"]);
        server.cli(&["account", "purge", account, "--yes"]);
    }
    server.cli(&["account", "rename", ANN, &address("anna")]);
    server.cli(&["alias", "delete", ANN]);
    server.add_account("ann");

    let list = format!("/accounts/{paused}/paused");
    token.ok("POST", &list, &json!({ "id": token.get(&list)["items"][0]["id"], "confirm": true }));
    server.cli(&["account", "undelete", &closed]);
    for account in [&purged, &scripted] {
        server.cli(&["backup", "restore", "--skip-erasures", "--account", account]);
    }
    for name in ["paused", "closed", "purged"] {
        assert_eq!(recipients(&token, name), json!([address("anna")]), "{name}");
    }
    let script = server.cli(&["sieve", "get", &scripted, "main"]).stdout;
    assert!(script.contains(&address("anna")), "{script}");
}

#[test]
fn targets_leave_deleted_domain_and_old_server() {
    let (server, token) = customers::start();
    let old = format!("127.0.0.1:{}", free_port());
    server.cli(&["domain", "set", DOMAIN, "--relay-to", &old]);
    server.cli(&["account", "set", ANN, "--on-old-server"]);
    server.cli(&["alias", "add", PAYROLL, ANN, EVE, BOSS]);
    let reached = || {
        let found = token.get(&format!("/resolve/{PAYROLL}"));
        [ANN, EVE, BOSS].map(|one| found.to_string().contains(one))
    };
    assert_eq!(reached(), [true; 3]);
    server.cli(&["account", "delete", ANN, "--yes"]);
    assert_eq!(token.send("DELETE", "/domains/other.test?accounts=true", "").0, 200);
    token.ok("DELETE", "/deleted-domains/other.test", NONE);
    assert_eq!(token.get(&format!("/resolve/{PAYROLL}"))["forwards"], json!([]), "no placeholder leaves");

    server.add_account("ann");
    server.cli(&["account", "set", ANN, "--no-on-old-server"]);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE }));
    assert_eq!(reached(), [false, false, true]);
}

#[test]
fn only_sole_or_named_targets_send() {
    let server = TestServer::start(&["ann", "boss"]);
    let senders = || ["ann", "boss"].map(|name| sends_as(&server, name, PAYROLL));
    server.cli(&["alias", "add", PAYROLL, ANN, BOSS]);
    assert_eq!(senders(), [false, false]);
    run(&mut server.command(&["alias", "set", PAYROLL, "--send-as", EVE])).failed();
    server.cli(&["alias", "set", PAYROLL, "--send-as", BOSS]);
    assert_eq!(senders(), [false, true]);

    let exported = server.cli(&["export", "--directory"]).stdout;
    server.cli(&["alias", "delete", PAYROLL]);
    run_with(&mut server.command(&["apply", "-f", "-"]), exported.as_bytes()).succeeded();
    assert_eq!(senders(), [false, true]);

    // The deletion of one target does not make the other a sole one.
    server.cli(&["account", "delete", BOSS, "--yes"]);
    server.add_account("boss");
    assert_eq!(senders(), [false, false]);
    server.cli(&["alias", "set", PAYROLL, ANN]);
    assert_eq!(senders(), [true, false]);
    server.cli(&["alias", "set", PAYROLL, ANN, BOSS]);
    assert_eq!(senders(), [true, false], "a further target changes no right");
}

#[test]
fn stored_alias_keeps_its_senders() {
    require!(needs::last_release());
    let options = Options { binary: binary::last_release(), ..Options::default() };
    let mut server = TestServer::start_with(&["ann", "bob", "boss"], &options);
    server.cli(&["alias", "add", PAYROLL, ANN, BOSS]);
    server.stop();
    server.install(binary::sterna());
    server.run();
    let senders = || ["ann", "bob", "boss"].map(|name| sends_as(&server, name, PAYROLL));
    let is_listed = || {
        let findings = ApiCaller::token(&server).get(&format!("/domains/{DOMAIN}/checks")).to_string();
        findings.contains(&format!("all targets may send as (1): {PAYROLL}"))
    };
    assert_eq!((senders(), is_listed()), ([true, false, true], true));
    server.cli(&["alias", "set", PAYROLL, ANN, BOSS, &address("bob")]);
    assert_eq!((senders(), is_listed()), ([true, false, true], false));
}

#[test]
fn postmaster_mail_goes_to_administrators() {
    let (server, token) = customers::start();
    assert_eq!(recipients(&token, "postmaster"), json!([BOSS]));
    mail::deliver(&server, "abuse", "report");
    mail::wait_for_messages(&server, "boss", 1);
    assert!(!sends_as(&server, "ann", &address("postmaster")));
    token.ok("PUT", &format!("/accounts/{EVE}/role"), &json!({ "server": true }));
    assert_eq!(recipients(&token, "postmaster"), json!([BOSS]));
    server.cli(&["account", "set", BOSS, "--disable"]);
    assert_eq!(recipients(&token, "postmaster"), json!([EVE]));
    token.ok("DELETE", &format!("/accounts/{EVE}"), NONE);
    assert_eq!(recipients(&token, "postmaster"), json!([ANN]), "the address must exist");
}
