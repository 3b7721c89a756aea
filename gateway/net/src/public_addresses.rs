//! Decides which addresses the server may connect to if a user has chosen the host.

use std::net::{IpAddr, Ipv4Addr};

use crate::ip_network::Network;

/// Networks that are not part of the public internet (RFC 6890), and networks that tunnel to arbitrary IPv4
/// addresses.
const SPECIAL_NETWORKS: [&str; 19] = [
    "0.0.0.0/8",
    "10.0.0.0/8",
    "100.64.0.0/10",
    "127.0.0.0/8",
    // Platform services of Azure.
    "168.63.129.16",
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.0.0.0/24",
    "192.0.2.0/24",
    "192.88.99.0/24",
    "192.168.0.0/16",
    "198.18.0.0/15",
    "198.51.100.0/24",
    "203.0.113.0/24",
    "224.0.0.0/3",
    "2001::/23",
    "2001:db8::/32",
    "2002::/16",
    "3fff::/20",
];

/// The public addresses, and further networks that the operator allows.
#[derive(Debug, Clone)]
pub struct PublicAddresses {
    special: Vec<Network>,
    allowed: Vec<Network>,
}

impl PublicAddresses {
    /// Allows public addresses, and the addresses in the networks `allowed`.
    pub fn new(allowed: Vec<Network>) -> Self {
        Self { special: SPECIAL_NETWORKS.map(|text| text.parse().expect("a valid network")).into(), allowed }
    }

    /// Returns whether the server may connect to this address.
    pub fn allows(&self, address: IpAddr) -> bool {
        self.is_public(address) || self.allowed.iter().any(|network| network.contains(address))
    }

    fn is_public(&self, address: IpAddr) -> bool {
        if let IpAddr::V6(address) = address.to_canonical() {
            match address.segments() {
                // A NAT64 address leads to the IPv4 address in its last 32 bits (RFC 6052).
                [0x64, 0xff9b, 0, 0, 0, 0, ..] => {
                    return self.is_public(Ipv4Addr::from(address.to_bits() as u32).into());
                }
                [0x2000..0x4000, ..] => {}
                _ => return false,
            }
        }
        !self.special.iter().any(|network| network.contains(address))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_public_and_listed_addresses_are_allowed() {
        let usual = PublicAddresses::new(Vec::new());
        let wider = PublicAddresses::new(vec!["10.1.0.0/16".parse().expect("valid")]);
        let allows = |destinations: &PublicAddresses, text: &str| {
            destinations.allows(text.parse().expect("an address"))
        };
        let private = "0.0.0.0 10.1.2.3 100.127.0.1 127.9.0.1 169.254.1.1 172.31.0.1 192.168.0.1 198.19.0.1 239.0.0.1 \
                       255.255.255.255 :: ::1 ::10.0.0.1 ::ffff:127.0.0.1 64:ff9b::10.0.0.1 64:ff9b:1::1 2001::1 \
                       2002:a00:1::1 fc00::1 fd12::1 fe80::1 fec0::1 ff02::1";
        for text in private.split(' ') {
            assert!(!allows(&usual, text), "{text}");
        }
        for text in "11.0.0.1 100.128.0.1 172.32.0.1 ::ffff:11.0.0.1 64:ff9b::11.0.0.1 2a00::1".split(' ') {
            assert!(allows(&usual, text), "{text}");
        }
        assert!(allows(&wider, "10.1.2.3") && !allows(&wider, "10.2.0.1"));
    }
}
