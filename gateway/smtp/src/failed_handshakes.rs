//! Clients on port 25 for which the last TLS handshake failed. They are not offered STARTTLS for a while,
//! because some of them would try it on every connection and never deliver their mail.

use std::net::IpAddr;
use std::time::Duration;

use sterna_gateway_net::ip_network::Network;
use sterna_storage_types::{Cache, Live};

/// Maximum number of hosts and destinations for which a status is kept in memory.
pub const HOSTS_TRACKED: usize = 10_000;
/// How long STARTTLS is withheld from a client after its TLS handshake failed on port 25. This is longer than
/// one hour, because slow servers retry only after an hour.
///
/// Past the limit: STARTTLS is offered again.
const STARTTLS_FAILURE_TTL: Duration = Duration::from_secs(2 * 60 * 60);

/// IP addresses of clients with a recent failed TLS handshake. Cheap to clone; clones share the list.
#[derive(Debug, Clone)]
pub struct FailedHandshakes {
    clients: Cache<IpAddr, ()>,
    /// Networks in which many clients share an address. Failures are not recorded there, because one client's
    /// failure says nothing about the other clients.
    shared_sources: Live<Vec<Network>>,
}

impl Default for FailedHandshakes {
    fn default() -> Self {
        Self::new(Live::default())
    }
}

impl FailedHandshakes {
    /// Creates an empty list. Clients in the networks `shared_sources` are never added to it.
    pub fn new(shared_sources: Live<Vec<Network>>) -> Self {
        let cache = Cache::builder();
        let clients = cache.max_capacity(HOSTS_TRACKED as u64).time_to_live(STARTTLS_FAILURE_TTL).build();
        Self { clients, shared_sources }
    }

    /// Returns whether the last handshake of this client failed.
    pub(super) fn contains(&self, client: IpAddr) -> bool {
        self.clients.contains_key(&client.to_canonical())
    }

    pub(super) fn record_failure(&self, client: IpAddr) {
        if !self.shared_sources.load().iter().any(|network| network.contains(client)) {
            self.clients.insert(client.to_canonical(), ());
        }
    }

    pub(super) fn record_success(&self, client: IpAddr) {
        self.clients.invalidate(&client.to_canonical());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_of_shared_address_is_not_recorded() {
        let shared: [Network; 1] = ["192.0.2.0/24".parse().expect("a network")];
        let failed = FailedHandshakes::new(shared.to_vec().into());
        for (client, is_recorded) in [("192.0.2.1", false), ("198.51.100.1", true)] {
            let client = client.parse().expect("an address");
            failed.record_failure(client);
            assert_eq!(failed.contains(client), is_recorded, "{client}");
        }
    }
}
