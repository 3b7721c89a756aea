//! Postfix's smtp-source: many messages over parallel sessions, none lost or duplicated.

use std::process::Command;

use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Service, TestServer};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

const MESSAGES: usize = 500;

#[test]
fn parallel_smtp_sessions_deliver_each_message_once() {
    require!(needs::program("smtp-source"));
    let server = TestServer::start(&["ann"]);
    let mut command = Command::new("smtp-source");
    command.args(["-s", "10", "-m", &MESSAGES.to_string(), "-l", "4096", "-d"]);
    command.args(["-f", "source@elsewhere.test", "-t", "ann@example.test"]);
    run(command.arg(format!("inet:127.0.0.1:{}", server.port(Service::Mx)))).succeeded();
    assert_eq!(mail::count(&server, "ann"), MESSAGES);
}
