//! The counts and samples that the cluster keeps.

use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for, wait_within};
use sterna_cluster_tests::server::{DOMAIN, INTERVALS, Options, PASSWORD, Service, TestServer, address};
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

/// Returns the highest sampled age of the queue, in seconds.
fn queue_age(caller: &ApiCaller, query: &str) -> u64 {
    column(&caller.get(&format!("/statistics?{query}")), "queue_age_seconds").into_iter().max().expect("rows")
}

/// Returns the number of domains in each sample of the storage that a node has logged.
fn sampled_domains(node: &TestServer) -> Vec<u64> {
    let count =
        |rest: &str| rest.split_whitespace().next().and_then(|count| count.parse().ok()).expect("a number");
    node.log().split("storage of domains sampled domains=").skip(1).map(count).collect()
}

/// Restarts a server, and waits for the sample of the storage that it then takes. Returns its number of domains.
fn restart_and_sample(server: &mut TestServer) -> u64 {
    server.stop();
    let earlier = sampled_domains(server).len();
    server.run();
    wait_within(SAMPLE_TIMEOUT, "a sample of the storage", || sampled_domains(server).get(earlier).copied())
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
            "[trace]\ndays = 0\n[queue]\nfirst_retry_seconds = 3600\n[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n\
             [bodies]\nfolder = {:?}\n",
            bodies.path()
        ),
        environment: vec![(INTERVALS, "queue_samples=3")],
        ..Options::default()
    };
    let mut cluster = TestCluster::start_with(&["ann", "boss"], &options);
    let token = ApiCaller::token(&cluster.nodes[0]);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE, "password": PASSWORD }));
    token.ok(
        "PUT",
        &format!("/accounts/{}/role", address("boss")),
        &json!({ "domains": [DOMAIN], "mail_access": true }),
    );
    cluster.nodes[0].cli(&["domain", "set", DOMAIN, "--rule", "junk header Subject: offer"]);

    cluster.nodes.iter().for_each(receive_mail);
    // The report of the failure is received mail too.
    let submitted = Instant::now();
    mail::submit(&cluster.nodes[1], "ann", &[EVE, "friend@later.test", "friend@null.test"], MESSAGE);
    await_total(&token, "", [11, 3, 3, 9, 1, 1]);
    // A sample can fall into the time in which the message still waits for the other domain.
    mail::wait_for_queue(&cluster.nodes[1], 1);
    let delivered_within = submitted.elapsed().as_secs() + 2;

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
    wait_within(SAMPLE_TIMEOUT, "a later sample of the queue", || {
        (queue_age(&boss, "") > delivered_within).then_some(())
    });
    assert!(queue_age(&token, "") > delivered_within);
    assert!(queue_age(&token, "domain=other.test") <= delivered_within);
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
    assert_eq!(restart_and_sample(&mut server), 1);
    let token = ApiCaller::token(&server);
    clock.set(3 * 3600);
    let day = token.get(&path);
    // The last row shows the present storage even without a sample.
    assert!(column(&day, "storage_octets").iter().rev().skip(1).any(|one| *one == used), "{day}");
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

#[test]
fn samples_follow_new_and_deleted_domains() {
    let mut server = TestServer::start(&[]);
    assert_eq!(restart_and_sample(&mut server), 1);
    for name in ["kept.test", "gone.test"] {
        server.cli(&["domain", "add", name]);
    }
    ApiCaller::token(&server).ok("DELETE", "/domains/gone.test", &Value::Null);
    server.cli(&["domain", "purge", "--yes", "gone.test"]);
    assert_eq!(restart_and_sample(&mut server), 2);
}

#[test]
fn long_queue_hides_no_age_of_other_domains() {
    /// As many as one part of a sample reads.
    const MESSAGES: usize = 2_000;
    const SENDERS: usize = 8;
    let settings = "[trace]\ndays = 0\n".to_owned();
    let mut server = TestServer::start_with(
        &[],
        &Options { settings, log_filter: Some("info".into()), ..Options::default() },
    );
    for domain in ["large.test", "small.test"] {
        server.cli(&["domain", "add", domain, "--relay-to", &format!("127.0.0.1:{}", free_port())]);
        server.cli(&["domain", "add-recipient", &format!("bob@{domain}")]);
    }
    let port = server.port(Service::Mx);
    let send = |recipient: &str| drop(mail::send_text(port, recipient, "waits", "Hello.").expect("accepted"));
    thread::scope(|scope| {
        for _ in 0..SENDERS {
            scope.spawn(|| (0..MESSAGES / SENDERS).for_each(|_| send("bob@large.test")));
        }
    });
    // Queue ids of the same millisecond have no order, and this command takes longer.
    server.cli(&["statistics"]);
    send("bob@small.test");
    // A node takes a sample when it starts.
    server.stop();
    server.run();
    let token = ApiCaller::token(&server);
    // The store clock has lost the seconds since its last sync, so the first sample may find no age yet.
    for domain in ["domain=small.test", "domain=large.test"] {
        wait_within(SAMPLE_TIMEOUT, domain, || (queue_age(&token, domain) > 0).then_some(()));
    }
}

#[test]
fn deferred_forward_counts_for_forwarding_domain() {
    let names = NameServer::start();
    names.add_mx("later.test", 10, "mx.later.test");
    names.add_address("mx.later.test", loopback_address());
    let server = TestServer::start_with(
        &["ann"],
        &Options {
            name_server: Some(names.address()),
            outbound_port: Some(free_port()),
            settings: "[queue]\nfirst_retry_seconds = 3600\n".to_owned(),
            ..Options::default()
        },
    );
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/aliases", &json!({ "address": EVE, "targets": ["one@later.test", "two@later.test"] }));
    mail::submit(&server, "ann", &["friend@later.test", EVE], MESSAGE);
    await_total(&token, "domain=other.test", [0, 0, 0, 0, 2, 0]);
    await_total(&token, &format!("domain={DOMAIN}"), [0, 2, 0, 0, 1, 0]);
}
