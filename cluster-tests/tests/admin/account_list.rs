//! `sterna account list` sorts and filters.

use serde_json::Value;
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};

use crate::support::mail;

fn listed(server: &TestServer, options: &[&str]) -> Vec<String> {
    let output = server.cli(&[&["account", "list", "--json"], options].concat()).stdout;
    let accounts: Vec<Value> = serde_json::from_str(&output).expect("JSON");
    accounts.iter().map(|account| account["address"].as_str().expect("an address").to_owned()).collect()
}

#[test]
fn account_list_sorts_and_filters_after_kill() {
    let mut server = TestServer::start(&["cai", "ann", "bob"]);
    for name in ["bob", "cai", "bob"] {
        mail::deliver(&server, name, "hello");
    }
    server.cli(&["account", "set", &address("ann"), "--disable", "--name", "Ann Müller"]);
    server.kill();
    server.run();
    assert_eq!(listed(&server, &["--sort", "storage", "--descending"]), ["bob", "cai", "ann"].map(address));
    assert_eq!(listed(&server, &[DOMAIN, "--sort", "created", "--limit", "2"]), ["cai", "ann"].map(address));
    assert_eq!(listed(&server, &["--state", "active"]), ["bob", "cai"].map(address));
    assert_eq!(listed(&server, &["--search", "mull"]), [address("ann")]);

    mail::log_in(&server, "cai");
    // A node stores the pending logins when it stops.
    server.stop();
    server.run();
    assert_eq!(listed(&server, &["--state", "unused"]), ["ann", "bob"].map(address));
    let table =
        server.cli(&["account", "list", "--sort", "last-login", "--descending", "--limit", "1"]).stdout;
    assert!(table.contains("LAST LOGIN") && table.contains(&address("cai")), "{table}");
}

#[test]
fn search_finds_unspaced_names_and_domains() {
    let server = TestServer::start(&["ann", "bob"]);
    server.cli(&["account", "set", &address("ann"), "--name", "王小明 김민준"]);
    for text in ["小明", "민준", &format!("an @{DOMAIN}")] {
        assert_eq!(listed(&server, &["--search", text]), [address("ann")], "{text}");
    }
}

#[test]
fn search_for_punctuation_finds_nothing() {
    assert_eq!(listed(&TestServer::start(&["ann"]), &["--search", "<"]), [""; 0]);
}
