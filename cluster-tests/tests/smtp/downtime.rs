//! After downtime the store clock lags behind the wall clock for good. Dates must not follow it.

use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::{free_port, loopback_address};
use sterna_cluster_tests::server::{Options, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use super::groups::{send, value};
use crate::support::mail;

/// Starts a server whose store clock is a week behind.
fn lagging_server(clock: &FakeClock, options: Options) -> TestServer {
    clock.set(-7 * 86_400);
    let server = TestServer::start_with(&["ann"], &Options { environment: clock.environment(), ..options });
    clock.set(0);
    server
}

#[test]
fn return_paths_are_valid_after_downtime() {
    require!(needs::faketime(), needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_address("far.test", remote);
    let sink = Sink::accepting(remote, port);
    let clock = FakeClock::default();
    let options =
        Options { name_server: Some(names.address()), outbound_port: Some(port), ..Options::default() };
    let server = lagging_server(&clock, options);
    server.cli(&["alias", "add", &address("away"), "away@far.test"]);
    assert!(send(&server, "x@far.test", &address("away"), "Subject: x\r\n\r\nHi").starts_with("250"));
    let forwarded = sink.wait_for(1).remove(0);
    let path = value(&forwarded, "X-Mail-Args").split(['<', '>']).nth(1).expect("a path");
    assert!(send(&server, "", path, "\r\nFailed").starts_with("250"));
}

#[test]
fn recent_deletions_are_found_after_downtime() {
    require!(needs::faketime());
    let clock = FakeClock::default();
    let server = lagging_server(&clock, Options::default());
    mail::deliver(&server, "ann", "deleted");
    let mut wire = mail::log_in(&server, "ann");
    for command in ["SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "EXPUNGE"] {
        mail::command(&mut wire, command);
    }
    server.cli(&["account", "undelete", &address("ann"), "--since", "2h"]);
    assert_eq!(mail::count(&server, "ann"), 1);
}
