//! Optional DNS records for the server's own names, which an administrator publishes by hand: addresses, PTR
//! records, CAA and TLSA.

use std::net::IpAddr;
use std::sync::Arc;

use rustls::sign::CertifiedKey;
use sterna_gateway_delivery::outbound::tlsa_of_key;
use sterna_gateway_net::presented_for;
use sterna_node_config::Config;
use sterna_storage_types::DomainName;

use crate::issued::valid_until;

const ADDRESS_NOTE: &str = "needed once for the server, unless a load balancer has this name";
const PTR_NOTE: &str = "set by the provider of the address; the name must resolve back to the address";
const CAA_NOTE: &str =
    "optional: other authorities then cannot issue for this name, its aliases and names below it";
const TLSA_NOTE: &str = "optional: only with DNSSEC, and if all nodes have this key and keep it on renewal";

/// A record, with a note that the administrator should read before publishing it.
#[derive(Debug, Clone)]
pub struct HostRecord {
    /// The owner name.
    pub name: String,
    /// The type, such as `TLSA`.
    pub kind: &'static str,
    /// The data, as in a zone file.
    pub value: String,
    /// What the record is for.
    pub note: &'static str,
}

/// The records that follow from the configuration.
#[derive(Debug, Clone, Default)]
pub struct HostRecords {
    fixed: Vec<HostRecord>,
    /// Host names that get a TLSA record. The list is empty if each renewal creates a new key.
    tlsa_hosts: Vec<DomainName>,
    /// Whether a self-signed certificate is about to be replaced, so that its key must not be published.
    has_acme: bool,
}

impl HostRecords {
    /// Derives the records from the configuration.
    pub fn of(config: &Config) -> Self {
        let hosts = config.public_names();
        let mut fixed = Vec::<HostRecord>::new();
        let mut add = |name: String, kind: &'static str, value: String, note: &'static str| {
            if !fixed.iter().any(|one| one.name == name && (one.value == value || kind == "PTR")) {
                fixed.push(HostRecord { name, kind, value, note });
            }
        };
        // With several host names, the configuration does not say which address belongs to which name.
        if let [host] = &hosts[..] {
            for address in config.smtp.mx.iter().map(|at| at.ip().to_canonical()).filter(is_public) {
                let kind = if address.is_ipv4() { "A" } else { "AAAA" };
                add(host.to_string(), kind, address.to_string(), ADDRESS_NOTE);
                add(reverse_name(address), "PTR", format!("{host}."), PTR_NOTE);
            }
        }
        for network in &config.outbound.public_addresses {
            if let [address] = network.addresses().take(2).collect::<Vec<_>>()[..] {
                add(reverse_name(address), "PTR", format!("{}.", config.host_name()), PTR_NOTE);
            }
        }
        if let Some(issuer) = config.acme.caa_issuers().first().filter(|_| config.acme.enabled) {
            let ordered = config.acme.certificates(&hosts).concat();
            for host in hosts.iter().map(ToString::to_string).filter(|host| ordered.contains(host)) {
                add(host, "CAA", format!("0 issue \"{issuer}\""), CAA_NOTE);
            }
        }
        let has_acme = config.acme.enabled;
        Self {
            fixed,
            tlsa_hosts: if has_acme && !config.acme.keep_key { Vec::new() } else { hosts },
            has_acme,
        }
    }

    /// Returns the records. `loaded` are the certificates in use, the default one first.
    pub fn with_certificates(&self, loaded: &[Arc<CertifiedKey>]) -> Vec<HostRecord> {
        let lasts = |host: &&DomainName| !self.has_acme || valid_until(loaded, host.as_str()).is_some();
        let keys = self.tlsa_hosts.iter().filter(lasts).filter_map(|host| {
            let key = presented_for(loaded, Some(host.as_str()))?;
            let value = tlsa_of_key(key.cert.first()?)?;
            Some(HostRecord { name: format!("_25._tcp.{host}"), kind: "TLSA", value, note: TLSA_NOTE })
        });
        self.fixed.iter().cloned().chain(keys).collect()
    }
}

pub(crate) fn is_public(address: &IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => {
            // 100.64.0.0/10 (RFC 6598)
            let is_shared = matches!(address.octets(), [100, 64..=127, ..]);
            let is_local = address.is_unspecified() || address.is_loopback() || address.is_link_local();
            !(is_local || is_shared || address.is_private())
        }
        // 2000::/3
        IpAddr::V6(address) => address.segments()[0] >> 13 == 1,
    }
}

/// Returns the name of an address's PTR record (RFC 1035 §3.5, RFC 3596 §2.5).
pub(crate) fn reverse_name(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => {
            let [a, b, c, d] = address.octets();
            format!("{d}.{c}.{b}.{a}.in-addr.arpa")
        }
        IpAddr::V6(address) => {
            let digits = format!("{:032x}", address.to_bits());
            digits.chars().rev().flat_map(|digit| [digit, '.']).chain("ip6.arpa".chars()).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn configuration_gives_addresses_reverse_names_and_caa() {
        let mut config = Config::default();
        config.server.host_name = Some("mx.a.example".parse().expect("a name"));
        let listen = ["192.0.2.1:25", "192.0.2.1:26", "[2001:db8::1]:25", "10.0.0.1:25", "[::]:25"];
        config.smtp.mx = listen.map(|at| at.parse().expect("an address")).into();
        let networks = ["192.0.2.1", "192.0.2.7", "192.0.2.8/31"];
        config.outbound.public_addresses = networks.map(|one| one.parse().expect("a network")).into();
        config.acme.enabled = true;
        let HostRecords { fixed, tlsa_hosts, .. } = HostRecords::of(&config);
        let lines: Vec<_> =
            fixed.iter().map(|one| format!("{} {} {}", one.name, one.kind, one.value)).collect();
        let long = format!("1.{}8.b.d.0.1.0.0.2.ip6.arpa PTR mx.a.example.", "0.".repeat(23));
        let expected = [
            "mx.a.example A 192.0.2.1",
            "1.2.0.192.in-addr.arpa PTR mx.a.example.",
            "mx.a.example AAAA 2001:db8::1",
            long.as_str(),
            "7.2.0.192.in-addr.arpa PTR mx.a.example.",
            "mx.a.example CAA 0 issue \"letsencrypt.org\"",
        ];
        assert_eq!(lines, expected);
        assert_eq!(tlsa_hosts.len(), 1);
        config.acme.keep_key = false;
        assert!(HostRecords::of(&config).tlsa_hosts.is_empty());
        config.acme.directory = "https://api.letsencrypt.org.example/directory".into();
        assert!(HostRecords::of(&config).fixed.iter().all(|one| one.kind != "CAA"));
    }
}
