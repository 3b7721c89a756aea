//! Detects that a load balancer or NAT hides the addresses of all clients.

use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use sterna_storage_types::Live;

use super::ip_network::Network;

/// A warning is logged if the first `HIDDEN_CLIENTS` clients that connect all have the same private address.
/// In that case a proxy or NAT probably hides their real addresses.
const HIDDEN_CLIENTS: usize = 100;

/// Warns once if the first clients all have the same private address. Cheap to clone; clones share the count.
#[derive(Debug, Clone, Default)]
pub struct AddressMonitor {
    /// Networks in which many clients are expected to share an address.
    shared_sources: Live<Vec<Network>>,
    seen: Arc<Mutex<Seen>>,
}

#[derive(Debug, Default)]
enum Seen {
    #[default]
    Nothing,
    One {
        address: IpAddr,
        clients: usize,
    },
    /// No more clients need to be counted, because their addresses differ or the warning was already logged.
    Decided,
}

impl AddressMonitor {
    /// Creates a monitor that expects shared addresses in these networks.
    pub fn new(shared_sources: Live<Vec<Network>>) -> Self {
        Self { shared_sources, seen: Arc::default() }
    }

    /// Counts a client once it has sent something, so that port checks are not counted.
    pub(super) fn count(&self, client: IpAddr) {
        if self.is_hidden(client) {
            // Meaning: a load balancer or NAT hides the clients' addresses, so limits per source apply to all
            // of them together; logged once.
            // Remedy: [show or share the addresses](docs/operate/cluster.md#client-addresses).
            tracing::warn!(
                address = %client, clients = HIDDEN_CLIENTS,
                "all clients have the same private address, so limits per source apply to all of them together: \
                 use the PROXY protocol, or add the address to login.shared_sources"
            );
        }
    }

    /// Counts a client. Returns true only once, when enough clients have connected to suggest that their real
    /// addresses are hidden.
    fn is_hidden(&self, client: IpAddr) -> bool {
        // Programs on this machine, such as monitoring, say nothing about the addresses of other clients.
        if client.is_loopback() {
            return false;
        }
        let mut seen = self.seen.lock();
        let clients = match *seen {
            Seen::Decided => return false,
            Seen::Nothing => 1,
            Seen::One { address, clients } if address == client => clients + 1,
            Seen::One { .. } => 0,
        };
        let is_expected = self.shared_sources.load().iter().any(|network| network.contains(client));
        let may_be_hidden = clients > 0 && is_private(client) && !is_expected;
        *seen = match may_be_hidden && clients < HIDDEN_CLIENTS {
            true => Seen::One { address: client, clients },
            false => Seen::Decided,
        };
        may_be_hidden && clients == HIDDEN_CLIENTS
    }
}

/// Returns whether an address is in a private network (RFC 1918, RFC 4193) or in the range for carrier-grade
/// NAT (RFC 6598).
fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => {
            let [a, b, ..] = address.octets();
            address.is_private() || (a == 100 && b & 0xC0 == 64)
        }
        IpAddr::V6(address) => address.is_unique_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of clients after which the warning is logged, or `None` if it is never logged.
    fn warned_after(shared: &[&str], clients: impl Iterator<Item = &'static str>) -> Option<usize> {
        let monitor = AddressMonitor::new(Live::new(
            shared.iter().map(|one| one.parse().expect("a network")).collect(),
        ));
        let warnings: Vec<usize> = clients
            .enumerate()
            .filter(|(_, client)| monitor.is_hidden(client.parse().expect("an address")))
            .map(|(number, _)| number + 1)
            .collect();
        assert!(warnings.len() <= 1, "{warnings:?}");
        warnings.first().copied()
    }

    #[test]
    fn single_private_address_of_all_clients_is_reported() {
        let all = |client| std::iter::repeat_n(client, 3 * HIDDEN_CLIENTS);
        for hidden in ["10.0.0.5", "172.16.0.1", "192.168.1.1", "100.64.0.1", "fd00::1"] {
            assert_eq!(warned_after(&[], all(hidden)), Some(HIDDEN_CLIENTS), "{hidden}");
        }
        for usual in ["192.0.2.1", "127.0.0.1", "100.128.0.1", "2001:db8::1"] {
            assert_eq!(warned_after(&[], all(usual)), None, "{usual}");
        }
        assert_eq!(warned_after(&["10.0.0.0/8"], all("10.0.0.5")), None, "a configured shared source");
        assert_eq!(warned_after(&[], all("10.0.0.5").take(50).chain(all("10.0.0.6"))), None, "two addresses");
        let local = std::iter::once("127.0.0.1").chain(all("10.0.0.5"));
        assert_eq!(
            warned_after(&[], local),
            Some(HIDDEN_CLIENTS + 1),
            "programs on this machine do not count"
        );
    }
}
