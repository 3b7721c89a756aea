//! Settings that the cluster stores, and files that change, while nodes serve.

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::symlink;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::relay_host::{self, RelayHost};
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::test_env::print_uncaptured;
use sterna_cluster_tests::wide_cluster::{VOTERS, WideCluster};
use sterna_cluster_tests::{needs, require};

use crate::support::load::Load;
use crate::support::mail;

/// Returns the message size that an open connection announces.
fn size_on(wire: &mut LineClient) -> u64 {
    let lines = wire.ask("EHLO client.example", "250");
    lines.iter().find_map(|line| line.split_once("SIZE ")?.1.parse().ok()).expect("SIZE")
}

/// Returns the message size that a node announces.
pub(crate) fn size(node: &TestServer) -> u64 {
    size_on(&mut mail::greet(node))
}

/// Stores settings, and returns the reply.
pub(crate) fn set(node: &TestServer, values: Value) -> Value {
    ApiCaller::token(node).ok("PATCH", "/config", &json!({ "set": values }))
}

#[test]
fn hundred_changes_drop_no_connection() {
    let mut cluster = WideCluster::start(2, &Options::default());
    cluster.nodes[0].add_account("ann");
    cluster.nodes[0].add_account("bob");
    let mut readers: Vec<_> = cluster.nodes.iter().map(|node| mail::log_in(node, "bob")).collect();
    let mut senders: Vec<_> = cluster.nodes.iter().map(mail::greet).collect();
    let start = |node: &TestServer| Load::start_with_pace(node.port(Service::Mx), Duration::from_millis(200));
    let loads: Vec<_> = cluster.nodes.iter().map(start).collect();
    let mut slowest = Duration::ZERO;
    for change in 0..100 {
        let octets = 1_000_000 + change;
        let mut values = json!({ "smtp.message_octets": octets });
        let (key, value) = match change % 5 {
            0 => ("policy.junk_score", json!(5 + change % 7)),
            1 => ("outbound.route", json!([{ "domain": format!("far{change}.test"), "host": "relay.test" }])),
            2 => ("login.trusted_networks", json!([format!("192.0.2.{change}")])),
            3 => ("policy.gateway", json!([{ "networks": [format!("198.51.100.{change}")] }])),
            _ => ("imap.connections", json!(1000 + change)),
        };
        values[key] = value;
        let begun = Instant::now();
        set(&cluster.nodes[change as usize % 5], values);
        wait_for("the change on all nodes", || {
            senders.iter_mut().all(|wire| size_on(wire) == octets).then_some(())
        });
        slowest = slowest.max(begun.elapsed());
        // A session ends after too many commands without a message.
        for wire in senders.iter_mut().filter(|_| change % 10 == 0) {
            wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
            wire.ask(&format!("RCPT TO:<{}>", address("bob")), "250");
            wire.ask("DATA", "354");
            wire.ask("Subject: on an old connection\r\n\r\nHello.\r\n.", "250");
        }
    }
    print_uncaptured(&format!("the slowest change was in force on all nodes after {slowest:?}"));
    let sent: usize = loads.into_iter().map(|load| load.stop().len()).sum();
    wait_for("all mail", || (mail::count(&cluster.nodes[0], "ann") == sent).then_some(()));
    for wire in &mut readers {
        let status = mail::command(wire, "STATUS INBOX (MESSAGES APPENDLIMIT)");
        let expected =
            mail::command(&mut mail::log_in(&cluster.nodes[0], "bob"), "STATUS INBOX (MESSAGES APPENDLIMIT)");
        assert!(
            status == expected && status[0].contains("MESSAGES 50") && !status[0].contains("APPENDLIMIT 5"),
            "{status:?}"
        );
    }

    for (place, octets) in [(1, 2_000_000), (VOTERS, 3_000_000)] {
        cluster.nodes[place].stop();
        set(&cluster.nodes[0], json!({ "smtp.message_octets": octets, "queue.entries": place }));
        cluster.nodes[place].run();
        assert_eq!(size(&cluster.nodes[place]), octets);
    }
    let waiting = cluster.nodes[0].cli(&["config", "diff"]).all();
    assert!(waiting.contains("queue.entries") && waiting.contains("restart"), "{waiting}");
}

#[test]
fn node_keeps_last_good_settings_and_obeys_its_file() {
    let mut cluster = TestCluster::start(&["ann"]);
    let [first, small, third] = &mut cluster.nodes;
    small.restart_with("[smtp]\n", "[limits]\nsession_octets = 120_000_000\n[smtp]\n");
    set(first, json!({ "smtp.message_octets": 1_000_000 }));
    let reply = set(first, json!({ "smtp.message_octets": 100_000_000 }));
    let problem = reply["exceptions"][0]["problem"].as_str().unwrap_or_default();
    assert!(problem.contains("more than half of limits.session_octets"), "{reply}");
    assert_eq!([size(first), size(small)], [100_000_000, 1_000_000]);
    small.stop();
    small.run();
    assert_eq!(size(small), 1_000_000);
    wait_for("the finding", || {
        let findings = ApiCaller::token(first).get("/checks?hosts=false").to_string();
        findings.contains("limits.session_octets").then_some(())
    });

    // Without a quorum, the file is the way out. A wrong file changes nothing.
    first.kill();
    third.kill();
    let mut open = mail::greet(small);
    small.reconfigure("[smtp]\n", "[smtp]\nmessage_octets = 1\n");
    small.reload();
    wait_for("the refusal", || small.log().contains("cannot apply the configuration file").then_some(()));
    assert_eq!(size_on(&mut open), 1_000_000);
    small.reconfigure("message_octets = 1\n", "message_octets = 500_000\n");
    small.reload();
    wait_for("the file", || small.log().contains("configuration file applied").then_some(()));
    assert_eq!(size_on(&mut open), 500_000);
}

#[test]
fn replaced_config_map_applies_without_signal() {
    let mut server = TestServer::prepare(&Options::default());
    let file = server.configuration();
    let text = fs::read_to_string(&file).expect("readable");
    // As the kubelet does it.
    let publish = |octets: u64| {
        let version = file.with_file_name(format!("..{octets}"));
        fs::create_dir(&version).expect("created");
        let text = text.replace("[smtp]\n", &format!("[smtp]\nmessage_octets = {octets}\n"));
        fs::write(version.join("sterna.toml"), text).expect("written");
        symlink(&version, file.with_file_name("..data_tmp")).expect("linked");
        fs::rename(file.with_file_name("..data_tmp"), file.with_file_name("..data")).expect("renamed");
    };
    publish(1_000_000);
    fs::remove_file(&file).expect("removed");
    symlink("..data/sterna.toml", &file).expect("linked");
    server.run();
    assert_eq!(size(&server), 1_000_000);
    publish(2_000_000);
    wait_for("the new file", || (size(&server) == 2_000_000).then_some(()));
}

#[test]
fn policy_and_filter_reach_open_connection() {
    let server = TestServer::start(&["ann"]);
    let mut wire = mail::greet(&server);
    let mut send = |codes: &[&str]| {
        let recipient = format!("RCPT TO:<{}>", address("ann"));
        let lines = ["MAIL FROM:<>", &recipient, "DATA", "Subject: again\r\n\r\nHello.\r\n."];
        for (line, code) in lines.iter().zip(codes) {
            wire.ask(line, code);
        }
        wire.ask("RSET", "250");
    };
    send(&["250", "250", "354", "250"]);
    let absent = json!([{ "address": format!("127.0.0.1:{}", free_port()) }]);
    set(&server, json!({ "policy.unchecked_networks": [], "filters.milter": absent }));
    send(&["451"]);
    server.cli(&["config", "rollback"]);
    send(&["250", "250", "354", "250"]);
}

#[test]
fn route_with_sealed_password_carries_queued_mail() {
    require!(needs::postfix());
    let port = free_port();
    let sink = Sink::accepting(Ipv4Addr::LOCALHOST, port);
    let relay = RelayHost::start(port);
    let names = NameServer::start();
    names.add_address(relay_host::RELAY_NAME, Ipv4Addr::LOCALHOST);
    // The cluster stores no path of a CA, so the system must trust it.
    let environment = vec![("SSL_CERT_FILE", &*relay.authority().display().to_string().leak())];
    let options = Options { name_server: Some(names.address()), environment, ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    let route = |password: &str| {
        json!({ "outbound.route": [{
            "domain": "*", "host": relay_host::RELAY_NAME, "port": relay.starttls_port,
            "login": relay_host::LOGIN, "password": password,
        }] })
    };
    set(&server, route("not the word"));
    mail::submit(&server, "ann", &["bob@far.test"], "Subject: far\r\n\r\nHello.\r\n");
    wait_for("the refusal", || server.log().contains("login at the relay host failed").then_some(()));
    set(&server, route(relay_host::PASSWORD));
    wait_for("the delivery", || {
        run(&mut server.command(&["queue", "retry", "--all"]));
        (!sink.messages().is_empty()).then_some(())
    });
    let shown =
        [server.log(), server.cli(&["audit"]).all(), server.cli(&["config", "history"]).all()].concat();
    assert!(!shown.contains(relay_host::PASSWORD) && !shown.contains("not the word"), "{shown}");
}
