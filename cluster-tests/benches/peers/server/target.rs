//! The interface through which all servers are measured.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use sterna_cluster_tests::server::TestServer;

/// The password of every user.
pub(crate) const PASSWORD: &str = sterna_cluster_tests::server::PASSWORD;

/// Returns the address of a user, which is also the login name.
pub(crate) fn address(user: usize) -> String {
    sterna_cluster_tests::server::address(&format!("user{user}"))
}

/// Ports on 127.0.0.1.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ports {
    /// SMTP, for mail from other hosts.
    pub(crate) smtp: u16,
    /// LMTP, for mail from programs on this machine.
    pub(crate) lmtp: u16,
    /// IMAP in plaintext. Logins are allowed.
    pub(crate) imap: u16,
    /// IMAP with implicit TLS.
    pub(crate) imaps: u16,
}

/// A running server. It is stopped when it is dropped.
pub(crate) trait Server: Sync {
    /// Returns the server's name in the report.
    fn name(&self) -> &'static str;

    /// Returns the ports of the server. A cluster returns the ports of its first node.
    fn ports(&self) -> Ports;

    /// Returns the ports of each node.
    fn ports_of_nodes(&self) -> Vec<Ports> {
        vec![self.ports()]
    }

    /// Returns the number of PUT requests to the server's bucket so far, or `None` if it has no bucket.
    fn puts(&self) -> Option<u64> {
        None
    }

    /// Returns the processes that the benchmark started. The server's other processes are their descendants.
    fn roots(&self) -> Vec<u32>;

    /// Returns the processes among [`Server::roots`] that serve IMAP.
    fn imap_roots(&self) -> Vec<u32>;

    /// Returns the path of the CA certificate that clients must trust.
    fn authority(&self) -> &Path;

    /// Returns the server's data folder.
    fn data(&self) -> &Path;

    /// Returns the longest time for which the server postpones work after a load, such as packing bodies.
    fn deferred_work(&self) -> Duration;

    /// Shuts the server down and starts it again. Returns the time from the start until it was ready.
    fn restart(&mut self) -> Result<Duration>;

    /// Returns Sterna's nodes. The list is empty for other servers.
    fn nodes(&self) -> Vec<&TestServer> {
        Vec::new()
    }

    /// Returns whether the server is Sterna, of any version.
    fn is_sterna(&self) -> bool {
        !self.nodes().is_empty()
    }

    /// Checks the stored messages after all loads, if the server has a command for that.
    fn verify(&self) -> Result<()>;
}
