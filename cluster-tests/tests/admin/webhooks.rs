//! Webhooks, with a receiver on loopback that verifies with the package `standardwebhooks`.

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::server::TestServer;
use sterna_cluster_tests::{needs, require};

use crate::console::script;
use crate::support::https_service::HttpsService;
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
fn console_manages_webhooks() {
    require!(script::needs());
    let receiver = HttpsService::prepare();
    let server = TestServer::start_with(&["ann"], &options(&receiver, FOR_DOMAINS));
    receiver.describe(std::slice::from_ref(&server));
    script::run(&server, "webhooks");
}
