//! IP networks, and the keys by which per-source limits group client addresses.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Deserializer};

/// An IPv4 or IPv6 network, as in `192.0.2.0/24`, or a single address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Network(IpNet);

/// Error for text that is not a valid [`Network`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid network: use an address, or a prefix whose host bits are zero, such as 192.0.2.0/24")]
pub struct NetworkError;

impl Network {
    /// Returns whether the network contains `address`. IPv4-mapped IPv6 addresses count as IPv4.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }

    /// Returns whether the network is no larger than an IPv4 /16 or an IPv6 /48.
    pub fn is_one_site(&self) -> bool {
        self.0.prefix_len() >= if self.0.addr().is_ipv4() { 16 } else { 48 }
    }

    /// Returns the addresses of the network in ascending order.
    pub fn addresses(self) -> impl Iterator<Item = IpAddr> {
        let next = |address: &IpAddr| match address {
            IpAddr::V4(address) => Some(IpAddr::V4(address.to_bits().checked_add(1)?.into())),
            IpAddr::V6(address) => Some(IpAddr::V6(address.to_bits().checked_add(1)?.into())),
        };
        std::iter::successors(Some(self.0.network()), next).take_while(move |address| self.contains(*address))
    }
}

impl From<IpAddr> for Network {
    fn from(address: IpAddr) -> Self {
        Self(address.into())
    }
}

impl FromStr for Network {
    type Err = NetworkError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (address, bits) = match text.split_once('/') {
            Some((address, bits)) => (address, Some(bits)),
            None => (text, None),
        };
        let address: IpAddr = address.parse().map_err(|_| NetworkError)?;
        let max = if address.is_ipv4() { 32 } else { 128 };
        let prefix_bits = match bits {
            Some(bits) => bits.parse().map_err(|_| NetworkError)?,
            None => max,
        };
        let network = IpNet::new(address, prefix_bits).map_err(|_| NetworkError)?;
        if network.network() == address { Ok(Self(network)) } else { Err(NetworkError) }
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl<'de> Deserialize<'de> for Network {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

/// Sizes of the IPv6 networks that providers assign to one customer. Each entry has a prefix length, and the
/// factor by which the per-source limit is multiplied for a network of that size.
const CUSTOMER_NETWORKS: [(u8, usize); 3] = [(64, 1), (56, 4), (48, 8)];

/// Returns the networks for which connections and failed logins from this address are counted. Each network
/// comes with a factor. The limit for that network is the limit per source times the factor.
pub fn source_networks(address: IpAddr) -> impl Iterator<Item = (Network, usize)> {
    let address = address.to_canonical();
    let networks = if address.is_ipv4() { &[(32, 1)][..] } else { &CUSTOMER_NETWORKS[..] };
    networks.iter().map(move |(bits, share)| (Network(IpNet::new_assert(address, *bits).trunc()), *share))
}

/// Returns the key for limits per source: the IPv4 address, or the IPv6 /64. A /64 is the smallest network
/// that providers usually assign to a customer.
pub fn source_key(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        address @ IpAddr::V4(_) => address,
        address @ IpAddr::V6(_) => prefix_of(address, 64),
    }
}

/// Returns the IPv4 /24 or the IPv6 /64. This key groups the neighbouring addresses that one sender may use.
pub fn neighbourhood_key(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        address @ IpAddr::V4(_) => prefix_of(address, 24),
        address @ IpAddr::V6(_) => prefix_of(address, 64),
    }
}

/// Returns the key for the network of one organization: the IPv4 /24, or the IPv6 /48.
pub fn network_key(address: IpAddr) -> IpAddr {
    let address = address.to_canonical();
    prefix_of(address, if address.is_ipv4() { 24 } else { 48 })
}

fn prefix_of(address: IpAddr, bits: u8) -> IpAddr {
    IpNet::new_assert(address, bits).network()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_contain_expected_addresses() {
        let inside = |network: &str, address: &str| {
            let network: Network = network.parse().expect("network");
            network.contains(address.parse().expect("address"))
        };
        assert!(inside("192.0.2.0/24", "192.0.2.255") && !inside("192.0.2.0/24", "192.0.3.0"));
        assert!(inside("192.0.2.1", "::ffff:192.0.2.1") && !inside("192.0.2.1", "192.0.2.2"));
        assert!(inside("0.0.0.0/0", "203.0.113.9") && !inside("0.0.0.0/0", "2001:db8::1"));
        assert!(inside("::/0", "2001:db8::1") && inside("2001:db8::/32", "2001:db8:ffff::1"));
        for bad in ["", "192.0.2.1/24", "192.0.2.0/33", "::1/129", "a/8", "192.0.2.0/", "192.0.2.0/-1"] {
            assert!(bad.parse::<Network>().is_err(), "{bad}");
        }
    }

    #[test]
    fn sources_group_ipv6_addresses_by_network() {
        let source = |address: &str| source_key(address.parse().expect("address")).to_string();
        assert_eq!(source("2001:db8:1:2:3:4:5:6"), "2001:db8:1:2::");
        assert_eq!(source("::ffff:192.0.2.7"), "192.0.2.7");
        let networks = |address: &str| {
            let networks = source_networks(address.parse().expect("address"));
            networks.map(|(network, share)| format!("{network} {share}")).collect::<Vec<_>>()
        };
        assert_eq!(
            networks("2001:db8:1:2345::9"),
            ["2001:db8:1:2345::/64 1", "2001:db8:1:2300::/56 4", "2001:db8:1::/48 8"]
        );
        assert_eq!(networks("::ffff:192.0.2.7"), ["192.0.2.7/32 1"]);
    }
}
