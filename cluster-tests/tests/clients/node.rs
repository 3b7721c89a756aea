//! imapflow, a package for Node.

use std::process::Command;

use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

#[test]
fn imapflow_reads_and_follows_mailbox() {
    require!(needs::node_package("imapflow"));
    let server = TestServer::start(&["ann"]);
    let mut session = Command::new("node");
    session.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/clients/imapflow_session.mjs"));
    session.arg(server.port(Service::Imaps).to_string()).arg(server.authority());
    run(session.args([&address("ann"), PASSWORD])).succeeded();
}
