//! SCRAM logins by two clients: GNU SASL, which supports TLS channel binding, and a Python script that
//! implements SCRAM with the standard library.

use std::process::Command;

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{python, run};
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

#[test]
fn scram_works_in_all_protocols() {
    require!(needs::program("python3"), needs::program("gsasl"));
    let options = Options { settings: "[login]\nscram = true\n".into(), ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    let is_offered = || {
        let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
        wire.expect("* OK").contains("AUTH=SCRAM-SHA-256-PLUS").then_some(())
    };
    wait_for("SCRAM to be offered", is_offered);

    // For the mechanism without PLUS, channel binding must be off in the client. Otherwise the client signals
    // that it supports binding, and the exchange fails as a downgrade attack.
    for (mechanism, binding) in [("SCRAM-SHA-256-PLUS", None), ("SCRAM-SHA-256", Some("--no-cb"))] {
        let log_in = |password: &str| {
            let mut gsasl = Command::new("gsasl");
            gsasl.args(["--imap", "--mechanism", mechanism, "--authentication-id", &address("ann")]);
            gsasl.args(["--authorization-id", "", "--password", password, "--x509-ca-file"]);
            gsasl.arg(server.authority()).args(binding);
            run(gsasl.args(["--connect", &format!("localhost:{}", server.port(Service::Imap))]))
        };
        log_in(PASSWORD).succeeded();
        log_in("wrong").failed();
    }
    let mut script = python("scram_session.py");
    script.args([Service::Pop3s, Service::ManageSieve].map(|service| server.port(service).to_string()));
    run(script.arg(server.authority()).args([&address("ann"), PASSWORD])).succeeded();
}
