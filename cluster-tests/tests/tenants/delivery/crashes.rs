//! Queue entries that are active when the server crashes.

use std::net::{Ipv4Addr, TcpListener};

use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use super::customers::entries;
use crate::support::mail;

/// Starts a server that delivers to a port which accepts connections and never answers, so that its entries
/// stay active.
fn server_with_silent_peer(messages: usize) -> (TestServer, TcpListener) {
    let port = free_port();
    let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).expect("a free port");
    silent.set_nonblocking(true).expect("a socket");
    let server =
        TestServer::start_with(&["ann"], &Options { outbound_port: Some(port), ..Options::default() });
    for _ in 0..messages {
        mail::submit(&server, "ann", &["friend@[127.0.0.1]"], "Subject: x\r\n\r\nHello.\r\n");
    }
    (server, silent)
}

fn held(server: &TestServer) -> Vec<String> {
    let entries = entries(server);
    let held = entries.iter().filter(|entry| entry["state"] == "held");
    held.map(|entry| entry["id"].as_str().expect("an id").to_owned()).collect()
}

#[test]
fn entry_active_in_repeated_crashes_is_held() {
    require!(needs::program("smtp-sink"));
    let (mut server, silent) = server_with_silent_peer(1);
    let mut crashes = 0;
    // The second crash is enough unless it comes within the first second of the run.
    while let Some(_connection) = wait_for("a delivery or the hold", || match silent.accept() {
        Ok(connection) => Some(Some(connection)),
        Err(_) => (!held(&server).is_empty()).then_some(None),
    }) {
        assert!(crashes < 3, "the entry still runs after {crashes} crashes");
        server.kill();
        crashes += 1;
        server.run();
    }
    assert!(crashes >= 2, "held after {crashes} crashes");
    let id = held(&server).remove(0);
    let shown = server.cli(&["queue", "show", &id]).stdout;
    assert!(shown.contains("a node has crashed repeatedly"), "{shown}");

    // A released entry runs again, and one crash well into that run is enough.
    let blamed = |server: &TestServer| server.log().matches("gets more blame").count();
    let before = blamed(&server);
    server.cli(&["queue", "release", &id]);
    let _connection = wait_for("a delivery", || silent.accept().ok());
    wait_for("the full blame", || (blamed(&server) > before).then_some(()));
    server.kill();
    server.run();
    wait_for("the hold", || (held(&server) == [id.clone()]).then_some(()));
    assert!(silent.accept().is_err(), "the entry has run again");

    let port = silent.local_addr().expect("an address").port();
    drop(silent);
    let sink = Sink::accepting(Ipv4Addr::LOCALHOST, port);
    server.cli(&["queue", "release", &id]);
    sink.wait_for(1);
}

#[test]
fn two_crashes_hold_at_most_one_entry() {
    require!(needs::program("smtp-sink"));
    const MESSAGES: usize = 5;
    let (mut server, silent) = server_with_silent_peer(MESSAGES);
    let _connection = wait_for("a delivery", || silent.accept().ok());
    server.kill();
    server.run();
    wait_for("all entries to run", || {
        (server.log().matches("running it alone").count() == MESSAGES).then_some(())
    });
    server.kill();
    let port = silent.local_addr().expect("an address").port();
    drop(silent);
    let sink = Sink::accepting(Ipv4Addr::LOCALHOST, port);
    server.run();
    let left = wait_for("an idle queue", || {
        let left = entries(&server);
        left.iter().all(|entry| entry["state"] == "held").then_some(left.len())
    });
    assert!(left <= 1, "{left} entries are held");
    assert_eq!(sink.wait_for(MESSAGES - left).len(), MESSAGES - left);
}

#[test]
fn two_kills_hold_none_of_several_messages() {
    const MESSAGES: usize = 2;
    let (mut server, silent) = server_with_silent_peer(MESSAGES);
    let _connections = [(); MESSAGES].map(|()| wait_for("a delivery", || silent.accept().ok()));
    server.kill();
    server.run();
    wait_for("a long run of the last suspect", || {
        let log = server.log();
        let last_run = log.split("running it alone").nth(MESSAGES)?;
        last_run.contains("suspect still runs").then_some(())
    });
    server.kill();
    let port = silent.local_addr().expect("an address").port();
    drop(silent);
    let sink = Sink::accepting(Ipv4Addr::LOCALHOST, port);
    server.run();
    let left = wait_for("an idle queue", || {
        let left = entries(&server);
        left.iter().all(|entry| entry["state"] == "held").then_some(left)
    });
    assert!(left.is_empty(), "held: {left:?}");
    assert_eq!(sink.wait_for(MESSAGES).len(), MESSAGES);
}
