//! The answers of the admin API have the form that its OpenAPI document describes.

use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;
use std::time::Duration;

use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::programs::{python, run, run_within};
use sterna_cluster_tests::server::{Options, Service, TestServer};
use sterna_cluster_tests::test_env::{print_uncaptured, setting};
use sterna_cluster_tests::virtual_network::Router;
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

#[test]
fn answers_match_openapi_document() {
    require!(needs::python_module("jsonschema"));
    let names = NameServer::start();
    let options = Options { name_server: Some(names.address()), ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    mail::deliver(&server, "ann", "hello");
    let base = format!("http://127.0.0.1:{}/v1", server.port(Service::Http));
    let mut command = python("openapi.py");
    let checked = run(command.arg(base).arg(server.data().join("admin.token"))).succeeded();
    assert!(checked.stdout.contains("operations checked"), "{}", checked.stdout);
}

/// Schemathesis derives valid and invalid requests from the OpenAPI document that the server returns, and
/// compares the answers with that document. Some requests name other servers. To keep Sterna from contacting
/// those servers, the test runs on an isolated virtual host.
#[test]
fn schemathesis_finds_nothing() {
    require!(needs::network_namespaces(), needs::python_module("schemathesis"));
    let router = Router::start(&[Ipv4Addr::new(198, 18, 3, 1)]).expect("a virtual network");
    router.hosts()[0].run(|| {
        let seconds = setting("STERNA_SCHEMATHESIS_SECONDS").unwrap_or(40);
        let seed = setting("STERNA_SCHEMATHESIS_SEED").unwrap_or(5321);
        let names = NameServer::start();
        let options = Options { name_server: Some(names.address()), ..Options::default() };
        let server = TestServer::start_with(&["ann", "bob"], &options);
        mail::deliver(&server, "ann", "hello");
        let token = fs::read_to_string(server.data().join("admin.token")).expect("a token");
        let clients = concat!(env!("CARGO_MANIFEST_DIR"), "/clients");
        let folder = tempfile::tempdir().expect("a folder");
        let mut command = Command::new("python3");
        command.args(["-m", "schemathesis.cli", "--no-color", "--config-file"]);
        command.arg(format!("{clients}/schemathesis.toml")).arg("run");
        command.arg(format!("http://127.0.0.1:{}/v1/openapi.json", server.port(Service::Http)));
        command.arg("--header").arg(format!("Authorization: Bearer {}", token.trim()));
        command.args(["--seed", &seed.to_string(), "--max-time", &seconds.to_string()]);
        command.env("STERNA_CLIENTS", clients).current_dir(folder.path());
        let limit = Duration::from_secs(2 * seconds + 120);
        let found = run_within(&mut command, b"", limit);
        assert!(found.status.success(), "seed {seed}\n{}", found.all());
        let cases = found.stdout.lines().find(|line| line.contains(" generated, "));
        print_uncaptured(&format!("schemathesis: {}", cases.unwrap_or_default().trim()));
    });
}
