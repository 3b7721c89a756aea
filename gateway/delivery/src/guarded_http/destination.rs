//! Decides where requests may go. Users choose the URLs, so a URL must not be allowed to reach the
//! server's own networks (RFC 8620 §8.6).

use std::net::{IpAddr, Ipv4Addr};

use sterna_gateway_net::ip_network::Network;
use url::{Host, Url};

/// Longest URL of a push subscription or a webhook.
const GUARDED_URL_OCTETS: usize = 2048;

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

/// The addresses that requests may go to.
#[derive(Debug, Clone)]
pub(super) struct Destinations {
    special: Vec<Network>,
    allowed: Vec<Network>,
}

impl Destinations {
    /// Allows public addresses, and the addresses in the networks `allowed`.
    pub(super) fn new(allowed: Vec<Network>) -> Self {
        Self { special: SPECIAL_NETWORKS.map(|text| text.parse().expect("a valid network")).into(), allowed }
    }

    pub(super) fn allows(&self, address: IpAddr) -> bool {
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

    /// Parses a URL. The error says what is wrong with it. If the URL has a host name, its addresses must
    /// still be checked each time the name is resolved.
    pub(super) fn parse(&self, text: &str) -> Result<Url, &'static str> {
        if text.len() > GUARDED_URL_OCTETS {
            return Err("the URL is too long");
        }
        let url = Url::parse(text).ok().filter(|_| text.starts_with("https://"));
        let url = url.ok_or("the URL must be valid and begin with https://")?;
        if !url.username().is_empty() || url.password().is_some() {
            return Err("the URL must not contain a user name or password");
        }
        let is_allowed = match url.host() {
            Some(Host::Domain(_)) => true,
            Some(Host::Ipv4(address)) => self.allows(address.into()),
            Some(Host::Ipv6(address)) => self.allows(address.into()),
            None => false,
        };
        if is_allowed { Ok(url) } else { Err(NO_ADDRESS) }
    }
}

/// Unknown names and private addresses share this error text, so that users learn nothing about internal
/// names.
pub(super) const NO_ADDRESS: &str = "the host of the URL has no public address";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_public_and_listed_addresses_are_allowed() {
        let usual = Destinations::new(Vec::new());
        let wider = Destinations::new(vec!["10.1.0.0/16".parse().expect("valid")]);
        let allows =
            |destinations: &Destinations, text: &str| destinations.allows(text.parse().expect("an address"));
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

    #[test]
    fn urls_need_https_and_public_hosts() {
        let destinations = Destinations::new(Vec::new());
        assert!(destinations.parse("https://push.example:8443/a?b=c").is_ok());
        for host in [
            "127.0.0.1",
            "127.1",
            "2130706433",
            "0x7f.0.0.1",
            "0177.0.0.1",
            "127.0.0.1.",
            "[::1]",
            "[::ffff:7f00:1]",
        ] {
            assert_eq!(destinations.parse(&format!("https://{host}/")), Err(NO_ADDRESS), "{host}");
        }
        let long = format!("https://push.example/{}", "a".repeat(GUARDED_URL_OCTETS));
        for text in ["", "http://push.example/", "file:///a", "https://", "https://a:b@push.example/", &long]
        {
            assert!(destinations.parse(text).is_err(), "{text}");
        }
    }
}
