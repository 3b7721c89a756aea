//! The message trace: steps of accepted, refused, relayed and failed mail, found by address and Message-ID.

use serde_json::Value;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::server::{TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use super::outbound;
use crate::support::mail;

/// Repeats `sterna trace` until the trace of the newest matching message ends with the step `last`. Returns
/// the steps of that message.
fn steps(server: &TestServer, arguments: &[&str], last: &str) -> Vec<Value> {
    wait_for(&format!("the step {last}"), || {
        let found = server.cli(&[&["trace", "--json"], arguments].concat()).stdout;
        let found: Value = serde_json::from_str(&found).expect("JSON");
        let message = if found.is_array() { &found[0] } else { &found };
        let steps = message["steps"].as_array()?;
        (steps.last()?["step"] == last).then(|| steps.clone())
    })
}

fn names(steps: &[Value]) -> Vec<&str> {
    steps.iter().filter_map(|step| step["step"].as_str()).collect()
}

#[test]
fn trace_shows_accepted_refused_and_relayed_mail() {
    require!(needs::program("smtp-sink"));
    let dns = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    dns.add_mx("far.test", 10, "mx.far.test");
    dns.add_address("mx.far.test", remote);
    dns.add_mx("null.test", 0, ".");
    let sink = Sink::accepting(remote, port);
    let mut server = outbound::server(&dns, port);

    mail::deliver(&server, "ann", "hello");
    let filed = steps(&server, &["--recipient", &address("ann")], "filed");
    assert_eq!(names(&filed), ["accepted", "filed"]);
    assert_eq!(filed[1]["details"]["folder"], "INBOX");
    assert_eq!(filed[0]["details"]["client"], "127.0.0.1");

    let mut wire = mail::greet(&server);
    wire.ask("MAIL FROM:<customer@shop.test>", "250");
    wire.ask(&format!("RCPT TO:<{}>", address("nobody")), "550");
    let refused = steps(&server, &["--sender", "shop.test", "--since", "1h"], "refused");
    assert_eq!(refused[0]["details"]["recipients"], address("nobody"));
    assert!(refused[0]["details"]["reply"].as_str().is_some_and(|reply| reply.starts_with("550")));

    let message = "Message-ID: <one@example.test>\r\nSubject: out\r\n\r\nHello.\r\n";
    mail::submit(&server, "ann", &["friend@far.test"], message);
    sink.wait_for(1);
    let relayed = steps(&server, &["--message-id", "<one@example.test>"], "delivered");
    assert_eq!(names(&relayed), ["accepted", "queued", "delivered"]);
    assert_eq!(relayed[0]["details"]["login"], address("ann"));
    assert!(relayed[2]["details"]["host"].as_str().is_some_and(|host| host.starts_with("mx.far.test")));
    assert_eq!(relayed[2]["details"]["tls"], "none: not offered");

    mail::submit(&server, "ann", &["friend@null.test"], "Subject: bounce\r\n\r\nHello.\r\n");
    let failed = steps(&server, &["--recipient", "null.test"], "reported");
    assert_eq!(names(&failed), ["accepted", "queued", "failed", "reported"]);
    let report = failed[3]["details"]["report"].as_str().expect("an id").to_owned();
    assert_eq!(names(&steps(&server, &[&report], "filed")), ["accepted", "filed"]);

    // Steps that were recorded just before the shutdown are stored.
    mail::deliver(&server, "bob", "last");
    server.terminate();
    assert!(server.wait().success());
    server.run();
    steps(&server, &["--recipient", &address("bob")], "filed");
    let table = server.cli(&["trace", "--sender", &address("ann")]).stdout;
    assert!(table.contains("friend@far.test") && table.contains("delivered"), "{table}");
}

#[test]
fn every_node_shows_the_trace() {
    let cluster = TestCluster::start(&["ann"]);
    mail::deliver(&cluster.nodes[0], "ann", "hello");
    for node in &cluster.nodes {
        assert_eq!(names(&steps(node, &["--recipient", &address("ann")], "filed")), ["accepted", "filed"]);
    }
}
