//! The counts and samples that the cluster keeps.

use std::time::Duration;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for, wait_within};
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

const EVE: &str = "eve@other.test";
const MESSAGE: &str = "Subject: one\r\n\r\nHello.\r\n";
/// Longer than the interval of the samples.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(150);

fn counts([received, sent, junk, refused, deferred, failed]: [u64; 6]) -> Value {
    json!({
        "received": received, "sent": sent, "junk": junk, "refused": refused, "deferred": deferred, "failed": failed,
    })
}

/// Waits until as much is counted as expected, and compares the totals.
#[track_caller]
fn await_total(caller: &ApiCaller, query: &str, expected: [u64; 6]) {
    let total = wait_for(&format!("{expected:?} for {query:?}"), || {
        let total = caller.get(&format!("/statistics?{query}"))["total"].clone();
        let sum: u64 = total.as_object()?.values().filter_map(Value::as_u64).sum();
        (sum >= expected.iter().sum::<u64>()).then_some(total)
    });
    assert_eq!(total, counts(expected), "{query}");
}

/// Returns the values of a field in the rows of an answer.
fn column(answer: &Value, field: &str) -> Vec<u64> {
    answer["rows"].as_array().expect("rows").iter().filter_map(|row| row[field].as_u64()).collect()
}

/// Sends two messages and one of junk to `ann` and one to [`EVE`], and has three recipients refused.
fn receive_mail(node: &TestServer) {
    let port = node.port(Service::Mx);
    for (recipient, subject) in [("ann", "one"), ("ann", "two"), ("ann", "offer")] {
        mail::send_text(port, &address(recipient), subject, "Hello.").expect("accepted");
    }
    mail::send_text(port, EVE, "three", "Hello.").expect("accepted");
    for recipient in [address("unknown").as_str(), "unknown@other.test", "relay@far.test"] {
        let reply = mail::send_text(port, recipient, "four", "Hello.").expect_err("refused");
        assert!(reply.starts_with("550"), "{reply}");
    }
}

#[test]
fn counts_of_three_nodes_equal_sent_mail() {
    let names = NameServer::start();
    names.add_mx("null.test", 0, ".");
    names.add_mx("later.test", 10, "mx.later.test");
    names.add_address("mx.later.test", loopback_address());
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(free_port()),
        settings: format!(
            "[trace]\ndays = 0\n[queue]\nfirst_retry_seconds = 3600\n[policy]\nunchecked_networks = []\n\
             [bodies]\nfolder = {:?}\n",
            bodies.path()
        ),
        ..Options::default()
    };
    let mut cluster = TestCluster::start_with(&["ann", "boss"], &options);
    let token = ApiCaller::token(&cluster.nodes[0]);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE, "password": PASSWORD }));
    token.ok("PUT", &format!("/accounts/{}/role", address("boss")), &json!({ "domains": [DOMAIN] }));
    cluster.nodes[0].cli(&["domain", "set", DOMAIN, "--rule", "junk header Subject: offer"]);

    cluster.nodes.iter().for_each(receive_mail);
    // The report of the failure is received mail too.
    mail::submit(&cluster.nodes[1], "ann", &[EVE, "friend@later.test", "friend@null.test"], MESSAGE);
    await_total(&token, "", [11, 3, 3, 9, 1, 1]);

    // A node stores its last counts when it stops.
    receive_mail(&cluster.nodes[2]);
    cluster.nodes[2].stop();
    cluster.leader("mail", 0);
    await_total(&token, "", [14, 3, 4, 12, 1, 1]);
    await_total(&token, "period=month", [14, 3, 4, 12, 1, 1]);
    await_total(&token, "domain=other.test", [5, 0, 0, 4, 0, 0]);

    let boss = ApiCaller::log_in(&cluster.nodes[1], &address("boss"));
    await_total(&boss, "", [9, 3, 4, 4, 1, 1]);
    assert_eq!(boss.call("GET", "/statistics?domain=other.test", &Value::Null).0, 403);
    assert_eq!(boss.get("/statistics")["backup"], Value::Null);
    assert_eq!(token.get("/statistics")["backup"]["state"], "off");
    let has_waited = |caller: &ApiCaller, query: &str| {
        column(&caller.get(&format!("/statistics?{query}")), "queue_age_seconds").iter().any(|age| *age > 0)
    };
    wait_within(SAMPLE_TIMEOUT, "a sample of the queue", || has_waited(&boss, "").then_some(()));
    assert!(has_waited(&token, "") && !has_waited(&token, "domain=other.test"));
    wait_for("the accounts", || (token.get("/statistics")["accounts"] == 3).then_some(()));
    assert_eq!(boss.get("/statistics")["accounts"], 2);

    let table = cluster.nodes[1].cli(&["statistics", "other.test", "--period", "month"]).stdout;
    assert!(table.contains("5 received, 0 sent, 0 junk, 4 refused"), "{table}");
}

#[test]
fn earlier_hours_keep_their_counts_and_storage() {
    require!(needs::faketime());
    let clock = FakeClock::default();
    let options = Options { environment: clock.environment(), ..Options::default() };
    let mut server = TestServer::start_with(&["ann"], &options);
    mail::deliver(&server, "ann", "one");
    let path = format!("/statistics?domain={DOMAIN}");
    let token = ApiCaller::token(&server);
    let used = token.get(&path)["storage_octets"].as_u64().filter(|octets| *octets > 0).expect("storage");
    // A node takes a sample when it starts. The last row shows the present storage even without one.
    server.stop();
    server.run();
    let token = ApiCaller::token(&server);
    wait_within(SAMPLE_TIMEOUT, "a sample of the storage", || {
        clock.set(3 * 3600);
        let earlier =
            column(&token.get(&path), "storage_octets").iter().rev().skip(1).any(|one| *one == used);
        clock.set(0);
        earlier.then_some(())
    });
    clock.set(3 * 3600);
    let day = token.get(&path);
    assert_eq!((column(&day, "at").len(), &day["total"]), (24, &counts([1, 0, 0, 0, 0, 0])));
    assert_eq!(day["rows"][23]["mail"], counts([0; 6]));
    clock.set(25 * 3600);
    assert_eq!(token.get(&path)["total"], counts([0; 6]));
    assert_eq!(token.get(&format!("{path}&period=month"))["total"], counts([1, 0, 0, 0, 0, 0]));
}

#[test]
fn deferral_in_relay_domain_counts_for_it() {
    let server = TestServer::start(&["ann"]);
    server.cli(&["domain", "add", "relay.test", "--relay-to", &format!("127.0.0.1:{}", free_port())]);
    server.cli(&["domain", "add-recipient", "bob@relay.test"]);
    mail::submit(&server, "ann", &["bob@relay.test"], MESSAGE);
    let token = ApiCaller::token(&server);
    await_total(&token, "domain=relay.test", [0, 0, 0, 0, 1, 0]);
    await_total(&token, &format!("domain={DOMAIN}"), [0, 1, 0, 0, 0, 0]);
}
