//! Settings of a route: which recipient domains it applies to, and how mail to these domains is sent.

use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;

use serde::Deserialize;
use sterna_gateway_login::PasswordSource;
use sterna_gateway_smtp::codec::MailDomain;
use sterna_storage_types::DomainName;

/// How mail to some domains is sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteConfig {
    /// The recipient domains to which the route applies.
    pub domains: DomainPattern,
    /// The relay host that receives this mail. With `None`, the mail goes to the MX hosts of each domain.
    pub relay: Option<RelayConfig>,
    /// When to use TLS, and whether to verify certificates.
    pub tls: TlsPolicy,
    /// PEM file with CA certificates that are trusted in addition to the system's.
    pub authority: Option<PathBuf>,
    /// Addresses to connect from. If the list is not empty, only the address families that occur in it are
    /// used.
    pub source_addresses: Vec<SourceAddress>,
    /// Name to send in EHLO from source addresses that have no name of their own. With `None`, this server's
    /// name is sent.
    pub helo_name: Option<DomainName>,
    /// Which address family of a host to try first. After that, IPv4 and IPv6 addresses alternate.
    pub first_family: AddressFamily,
}

/// A local IP address from which outgoing connections are made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceAddress {
    /// The address. A node that does not have this address uses the route's next source address.
    pub address: IpAddr,
    /// Name to send in EHLO, which should match the PTR record of the address. With `None`,
    /// [`RouteConfig::helo_name`] applies.
    pub helo_name: Option<DomainName>,
}

impl SourceAddress {
    /// Returns the family of the address.
    pub fn family(&self) -> AddressFamily {
        AddressFamily::of(self.address)
    }
}

/// Recipient domains of a route.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DomainPattern {
    /// `*`: all domains and address literals.
    All,
    /// `.example.org`: all subdomains of this domain, but not the domain itself.
    Subdomains(DomainName),
    /// `example.org`: this domain only.
    Domain(DomainName),
}

/// A server that forwards mail to any domain, also called smarthost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RelayConfig {
    /// The relay host's name or IP address. MX records of the name are not used.
    pub host: String,
    /// The relay host's port.
    pub port: u16,
    /// The login at the relay host. With `None`, mail is sent without a login.
    pub login: Option<LoginConfig>,
    /// The signatures that the relay host gets.
    pub dkim_signatures: DkimSignatures,
    /// Whether the relay host accepts the null reverse-path.
    pub takes_empty_sender: bool,
    /// Whether the relay host accepts a From outside this system's domains.
    pub takes_foreign_authors: bool,
}

/// How many DKIM signatures a message keeps, those of other servers included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DkimSignatures {
    /// All.
    All,
    /// The one that is most likely to confirm the author.
    One,
    /// None.
    None,
}

/// This server's account at a relay host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginConfig {
    /// Login name.
    pub name: String,
    /// The password. It is read for each connection, so that a change of its file applies at once.
    pub password: PasswordSource,
}

/// When to use TLS with another server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsPolicy {
    /// Never.
    Off,
    /// If the server offers it, with any certificate (RFC 7435).
    Opportunistic,
    /// Always, by STARTTLS, with a certificate that is valid for the host's name.
    Required,
    /// Like `Required`, but TLS is used from the start of the connection (RFC 8314 §3).
    Implicit,
}

impl TlsPolicy {
    /// Returns whether mail is sent only to hosts with a valid certificate.
    pub fn verifies_hosts(self) -> bool {
        matches!(self, Self::Required | Self::Implicit)
    }
}

/// IPv4 or IPv6.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressFamily {
    /// IPv4.
    Ipv4,
    /// IPv6.
    Ipv6,
}

impl AddressFamily {
    /// Returns the family of an address. IPv4-mapped IPv6 addresses count as IPv4.
    pub fn of(address: IpAddr) -> Self {
        if address.to_canonical().is_ipv4() { Self::Ipv4 } else { Self::Ipv6 }
    }
}

impl DomainPattern {
    /// Returns how specific the pattern is for the domain, or `None` if it does not match.
    pub(super) fn specificity(&self, domain: &MailDomain) -> Option<usize> {
        let name = match domain {
            MailDomain::Name(name) => name.as_str(),
            MailDomain::Literal(_) => "",
        };
        match self {
            Self::All => Some(0),
            Self::Subdomains(parent) => {
                let labels = name.strip_suffix(parent.as_str())?;
                labels.ends_with('.').then_some(parent.as_str().len())
            }
            Self::Domain(exact) => (exact.as_str() == name).then_some(usize::MAX),
        }
    }
}

impl FromStr for DomainPattern {
    type Err = String;

    /// Parses `*`, `example.org` and `.example.org`. `*.example.org` means the same as `.example.org`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = |name: &str| {
            let form = "write a domain as \"example.org\", its subdomains as \".example.org\", or all others as \"*\"";
            name.parse::<DomainName>().map_err(|_| format!("{text:?} is not a domain: {form}"))
        };
        match text.strip_prefix("*.").or_else(|| text.strip_prefix('.')) {
            _ if text == "*" => Ok(Self::All),
            Some(parent) => parse(parent).map(Self::Subdomains),
            None => parse(text).map(Self::Domain),
        }
    }
}

impl fmt::Display for DomainPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("*"),
            Self::Subdomains(parent) => write!(f, ".{parent}"),
            Self::Domain(domain) => domain.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_domains_by_labels() {
        let specificity = |pattern: &str, domain: &str| {
            let domain = match domain.parse() {
                Ok(address) => MailDomain::Literal(address),
                Err(_) => MailDomain::Name(domain.parse().expect("a domain")),
            };
            pattern.parse::<DomainPattern>().expect("a pattern").specificity(&domain)
        };
        assert_eq!(specificity("*", "192.0.2.1"), Some(0));
        assert_eq!(specificity(".example.org", "192.0.2.1"), None);
        assert_eq!(specificity("Example.ORG", "example.org"), Some(usize::MAX));
        assert_eq!(specificity("example.org", "a.example.org"), None);
        assert_eq!(specificity("*.example.org", "a.b.example.org"), Some(11));
        assert_eq!(specificity(".example.org", "example.org"), None);
        assert_eq!(specificity(".example.org", "another-example.org"), None);
        for wrong in ["", ".", "*.", "ann@example.org", "a b", "**"] {
            assert!(wrong.parse::<DomainPattern>().is_err(), "{wrong}");
        }
    }
}
