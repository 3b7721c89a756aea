//! Webhooks, with a receiver on loopback that verifies with the package `standardwebhooks`.

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::programs::{python, run_within};
use sterna_cluster_tests::server::{Options, PASSWORD, TestServer};
use sterna_cluster_tests::{needs, require};

use crate::console::script;
use crate::support::https_service::HttpsService;

const FOR_DOMAINS: &str = "domain_private_networks = [\"127.0.0.1\"]\n";

/// Returns options that let the server's own webhooks reach the receiver. `rest` follows in `[webhooks]`.
fn options(receiver: &HttpsService, rest: &str) -> Options {
    let authority = &receiver.certificates.authority;
    let settings =
        format!("[webhooks]\nauthority = {authority:?}\nprivate_networks = [\"127.0.0.1\"]\n{rest}");
    Options { settings, ..Options::default() }
}

/// Runs a step of `webhooks.py`. The receiver listens only during a step.
fn step(name: &str, receiver: &HttpsService, nodes: &[TestServer]) {
    receiver.describe(nodes);
    let mut script = python("webhooks.py");
    script
        .args([name, PASSWORD])
        .arg(nodes[0].binary())
        .arg(nodes[0].configuration())
        .arg(receiver.folder.path());
    run_within(&mut script, b"", std::time::Duration::from_secs(600)).succeeded();
}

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
fn console_manages_webhooks() {
    require!(script::needs());
    let receiver = HttpsService::prepare();
    let server = TestServer::start_with(&["ann"], &options(&receiver, FOR_DOMAINS));
    receiver.describe(std::slice::from_ref(&server));
    script::run(&server, "webhooks");
}
