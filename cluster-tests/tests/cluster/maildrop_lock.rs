//! An account can have only one POP3 session in the whole cluster.

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};

/// Logs in by POP3. Returns the session, or the server's error response.
fn log_in(node: &TestServer) -> Result<LineClient, String> {
    let mut wire = LineClient::connect_tls(node.port(Service::Pop3s), node.authority());
    wire.expect("+OK");
    wire.send_line(&format!("USER {}\r\nPASS {PASSWORD}", address("ann")));
    wire.expect("+OK");
    let reply = wire.expect("");
    if reply.starts_with("+OK") { Ok(wire) } else { Err(reply) }
}

#[track_caller]
fn assert_locked(nodes: &[TestServer]) {
    for node in nodes {
        let refusal = log_in(node).expect_err("locked");
        assert!(refusal.starts_with("-ERR [IN-USE]"), "{refusal}");
    }
}

#[test]
fn maildrop_lock_holds_on_all_nodes() {
    for mut cluster in TestCluster::on_each_engine(&["ann"]) {
        for node in &cluster.nodes {
            let mut session = log_in(node).expect("the lock is released before QUIT is answered");
            assert_locked(&cluster.nodes);
            session.ask("QUIT", "+OK");
        }
        drop(log_in(&cluster.nodes[0]).expect("free"));
        let _session = wait_for("the disconnected session to end", || log_in(&cluster.nodes[2]).ok());
        assert_locked(&cluster.nodes);
        cluster.nodes[2].kill();
        let _session = wait_for("the killed node's lock to expire", || log_in(&cluster.nodes[1]).ok());
        assert_locked(&cluster.nodes[..2]);
    }
}
