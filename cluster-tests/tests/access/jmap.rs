//! Tests third-party JMAP clients on the public HTTPS port. Also tests one account with JMAP and IMAP at the
//! same time.

use std::fs;
use std::process::Command;

use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{python, run};
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// Starts a server with two messages for ann, and returns its HTTPS port.
fn start() -> (TestServer, u16) {
    let mut server = TestServer::start(&["ann", "bob"]);
    server.kill();
    let https = free_port();
    let settings =
        format!("[public]\nhttps = [\"127.0.0.1:{https}\"]\nhost_name = \"localhost\"\nconsole = true\n");
    let configuration = fs::read_to_string(server.configuration()).expect("a configuration");
    fs::write(server.configuration(), configuration + &settings).expect("a writable folder");
    server.run();
    let mut wire = LineClient::connect(server.port(Service::Mx));
    wire.expect_reply("220");
    wire.ask("EHLO client.example", "250");
    for (subject, text) in [("=?utf-8?q?Gr=C3=BC=C3=9Fe?=", "Breakfast at eight"), ("Plans", "Nothing yet")] {
        wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
        wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
        wire.ask("DATA", "354");
        wire.ask(&format!("From: someone@elsewhere.test\r\nSubject: {subject}\r\n\r\n{text}\r\n."), "250");
    }
    (server, https)
}

fn arguments(command: &mut Command) -> &mut Command {
    command.args([&address("ann"), PASSWORD, &address("bob")])
}

#[test]
fn jmapc_reads_searches_moves_and_sends() {
    require!(needs::python_module("jmapc"));
    let (server, https) = start();
    let mut script = python("jmapc_session.py");
    script.env("REQUESTS_CA_BUNDLE", server.authority());
    run(arguments(script.arg(format!("localhost:{https}")))).succeeded();
    assert_eq!(mail::count(&server, "bob"), 1);
}

#[test]
fn jmap_client_ts_reads_searches_moves_and_sends() {
    require!(needs::node_package("jmap-client-ts"));
    let (server, https) = start();
    let mut script = Command::new("node");
    script.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/clients/jmap_client_ts.cjs"));
    script.env("NODE_EXTRA_CA_CERTS", server.authority());
    run(arguments(script.arg(format!("https://localhost:{https}")))).succeeded();
    assert_eq!(mail::count(&server, "bob"), 1);
}

#[test]
fn jmap_and_imap_see_same_account() {
    require!(needs::program("python3"));
    let (server, https) = start();
    server.cli(&["account", "set", &address("ann"), "--quota", "1GB"]);
    let mut script = python("jmap_with_imap.py");
    script.args([https.to_string(), server.port(Service::Imaps).to_string()]).arg(server.authority());
    run(script.args([&address("ann"), PASSWORD])).succeeded();
}

#[test]
fn websocket_carries_requests_files_and_push() {
    require!(needs::python_module("websockets"));
    let (server, https) = start();
    let mut script = python("jmap_websocket.py");
    script.args([https.to_string(), server.port(Service::Mx).to_string()]).arg(server.authority());
    run(script.args([&address("ann"), PASSWORD])).succeeded();
}
