//! Webhooks, with a receiver on loopback that verifies with the package `standardwebhooks`.

use std::net::{Ipv4Addr, TcpListener};
use std::thread;

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::TestServer;
use sterna_cluster_tests::{needs, require};

use crate::console::script;
use crate::support::https_service::HttpsService;
use crate::support::incoming::json;
use crate::support::webhooks::{options, step};

const FOR_DOMAINS: &str = "domain_private_networks = [\"127.0.0.1\"]\n";

#[test]
fn webhooks_get_what_their_administrators_see() {
    require!(needs::python_module("standardwebhooks"));
    let receiver = HttpsService::prepare();
    step("single", &receiver, &[TestServer::start_with(&["ann"], &options(&receiver, FOR_DOMAINS))]);
}

#[test]
fn webhook_events_survive_outage_and_node_loss() {
    require!(needs::python_module("standardwebhooks"));
    let receiver = HttpsService::prepare();
    let mut cluster = TestCluster::start_with(&["ann"], &options(&receiver, &receiver.shared_bodies()));
    step("outage", &receiver, &cluster.nodes);
    cluster.nodes[2].kill();
    step("recovery", &receiver, &cluster.nodes[..2]);
}

#[test]
fn webhooks_follow_private_networks_without_restart() {
    const SETTING: &str = "webhooks.private_networks";
    let receiver = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let url = format!("https://{}/", receiver.local_addr().expect("bound"));
    let server = TestServer::start(&[]);
    let add = || run(&mut server.command(&["webhook", "add", &url]));
    assert!(add().failed().stderr.contains(SETTING));

    server.cli(&["config", "set", SETTING, "127.0.0.0/8"]);
    wait_for("the webhook", || add().status.success().then_some(()));
    let id = json(&server, &["webhook", "list"])[0]["id"].as_str().expect("an id").to_owned();
    let is_refused = || run(&mut server.command(&["webhook", "test", &id])).failed().all().contains(SETTING);
    // The receiver speaks no TLS, so the event fails after the connection is made.
    let accepting = thread::spawn(move || drop(receiver.accept()));
    assert!(!is_refused());
    wait_for("a connection", || accepting.is_finished().then_some(()));

    server.cli(&["config", "unset", SETTING]);
    wait_for("the refusal", || is_refused().then_some(()));
}

#[test]
fn console_manages_webhooks() {
    require!(script::needs());
    let receiver = HttpsService::prepare();
    let server = TestServer::start_with(&["ann"], &options(&receiver, FOR_DOMAINS));
    receiver.describe(std::slice::from_ref(&server));
    script::run(&server, "webhooks");
}
