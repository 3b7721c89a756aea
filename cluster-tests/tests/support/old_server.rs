//! A Sterna in the role of the server that a domain moves away from.

use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, TestServer};

use super::incoming::own_machine;

/// Starts a server with [`DOMAIN`] and these accounts. It has a host name of its own, because a server relays
/// nothing to a mailbox server that greets with the same name.
pub(crate) fn start(accounts: &[&str]) -> TestServer {
    let mut server = TestServer::prepare(&own_machine());
    server.reconfigure(HOST_NAME, "mx.old.test");
    server.run();
    server.cli(&["domain", "add", DOMAIN]);
    accounts.iter().for_each(|account| server.add_account(account));
    server
}
