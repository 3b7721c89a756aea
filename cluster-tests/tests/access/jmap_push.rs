//! JMAP's push subscriptions, with a push service on loopback.

use std::net::Ipv4Addr;

use sterna_cluster_tests::certificates::{self, Certificates};
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::programs::{python, run};
use sterna_cluster_tests::server::{INTERVALS, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};
use tempfile::TempDir;

use crate::support::mail;

/// Name, port and certificate of the push service. The service runs during each step of the Python script
/// `jmap_push.py`.
struct PushService {
    names: NameServer,
    port: u16,
    certificates: Certificates,
    folder: TempDir,
}

impl PushService {
    fn prepare() -> Self {
        let names = NameServer::start();
        let folder = tempfile::tempdir().expect("a folder");
        names.add_address("push.test", Ipv4Addr::LOCALHOST);
        let certificates = certificates::generate(folder.path(), &["push.test"]);
        Self { names, port: free_port(), certificates, folder }
    }

    /// Returns options with these lines in `[push]`.
    fn options(&self, settings: &str) -> Options {
        let bodies = self.folder.path().join("bodies");
        let authority = &self.certificates.authority;
        let settings =
            format!("[bodies]\nfolder = {bodies:?}\n[push]\nauthority = {authority:?}\n{settings}");
        Options { name_server: Some(self.names.address()), settings, ..Options::default() }
    }

    fn step(&self, name: &str, nodes: &[TestServer]) {
        let ports = |node: &TestServer| {
            [Service::Http, Service::Mx, Service::Imap]
                .map(|service| node.port(service).to_string())
                .join(":")
        };
        let mut script = python("jmap_push.py");
        script.args([name, &address("ann"), PASSWORD, &self.port.to_string()]);
        run(script
            .args([&self.certificates.certificate, &self.certificates.key])
            .args(nodes.iter().map(ports)))
        .succeeded();
    }
}

#[test]
fn push_to_loopback_needs_setting() {
    require!(needs::python_module("http_ece"));
    let service = PushService::prepare();
    service.step("refused", &[TestServer::start_with(&["ann"], &service.options(""))]);
}

#[test]
fn webmail_gets_pushes_only_for_news() {
    require!(needs::python_module("http_ece"));
    let service = PushService::prepare();
    let options = service.options("private_networks = [\"127.0.0.1\"]\n[public]\nwebmail = true\n");
    let options = Options { environment: vec![(INTERVALS, "snooze=1")], ..options };
    service.step("webmail", &[TestServer::start_with(&["ann"], &options)]);
}

#[test]
fn cluster_pushes_once_and_survives_failover() {
    require!(needs::python_module("http_ece"));
    let service = PushService::prepare();
    let mut cluster =
        TestCluster::start_with(&["ann"], &service.options("private_networks = [\"127.0.0.1\"]\n"));
    service.step("first", &cluster.nodes);

    let sends = |node: &TestServer| node.log().contains("this node now sends push messages");
    let sender = cluster.nodes.iter().rposition(sends).expect("one node sends the pushes");
    cluster.nodes[sender].terminate();
    cluster.nodes[sender].wait();
    let other = &cluster.nodes[(sender + 1) % 3];
    mail::deliver(other, "ann", "later");
    let logged =
        |text: &str| cluster.nodes.iter().map(|node| node.log().matches(text).count()).sum::<usize>();
    wait_for("a failed push", || (logged("cannot send a push message") > 0).then_some(()));
    service.step("later", &cluster.nodes);

    // `sterna account logins` lists the logins at all nodes, including the node that has stopped.
    wait_for("logins at other nodes", || {
        let logins = other.cli(&["account", "logins", &address("ann")]).succeeded().stdout;
        (logins.contains("jmap") && logins.contains("imap")).then_some(())
    });
    let revoked = || logged("its credential is revoked");
    assert_eq!(
        revoked(),
        1,
        "expected one revoked push subscription: the one created with the deleted app password"
    );
    other.cli(&["account", "password", &address("ann"), "--generate"]).succeeded();
    mail::deliver(other, "ann", "after another password");
    wait_for("the last subscription to be revoked", || (revoked() > 1).then_some(()));
}
