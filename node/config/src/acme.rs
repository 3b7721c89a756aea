//! `[acme]`: certificates that the server orders from a certificate authority.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use serde::Deserialize;
use sterna_storage_types::{Address, DomainName};

use super::error::InvalidSetting;

/// Maximum number of names in a certificate. Most authorities accept no more than this.
const NAMES: usize = 100;

/// `[acme]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AcmeSection {
    /// Whether the server orders certificates.
    pub enabled: bool,
    /// Email address at which the authority may contact the operator.
    pub contact: Option<Address>,
    /// Names in the default certificate. If the list is empty, the installation's public names are used.
    pub names: Vec<CertificateName>,
    /// Whether the domains' names for autoconfig, autodiscover and MTA-STS, and `public.host_name`, get certificates
    /// once DNS leads them here.
    pub automatic_names: bool,
    /// Whether a renewed certificate has the key of its predecessor.
    pub keep_key: bool,
    /// How the authority checks that the names belong to this server.
    pub challenge: ChallengeKind,
    /// URL of the authority's directory (RFC 8555 §7.1.1).
    pub directory: String,
    /// PEM file with an additional CA certificate for connections to `directory`.
    pub authority: Option<PathBuf>,
    /// Certificate profile to request, if the authority offers several.
    pub profile: Option<String>,
    /// Key id of an existing account at the authority (external account binding).
    pub account: Option<String>,
    /// File with the key for `account`, in base64url.
    pub account_key_file: Option<PathBuf>,
    /// Name server for `dns-01`.
    pub dns: AcmeDnsSection,
    /// Further certificates. Each is presented to clients that request one of its names.
    pub domain: Vec<AcmeDomain>,
}

/// `[acme.dns]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AcmeDnsSection {
    /// Primary name server, which accepts updates (RFC 2136).
    pub server: Option<SocketAddr>,
    /// File with the TSIG key that signs the DNS updates.
    pub key_file: Option<PathBuf>,
    /// Time to wait for a new record to reach all name servers of its zone.
    pub wait_seconds: u64,
}

/// `[[acme.domain]]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcmeDomain {
    /// Names in the certificate.
    pub names: Vec<CertificateName>,
}

/// How a certificate authority verifies that the server controls a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub enum ChallengeKind {
    /// A request to port 80 (RFC 8555 §8.3).
    #[serde(rename = "http-01")]
    Http,
    /// A TLS handshake at port 443 (RFC 8737).
    #[serde(rename = "tls-alpn-01")]
    TlsAlpn,
    /// A TXT record (RFC 8555 §8.4).
    #[serde(rename = "dns-01")]
    Dns,
}

/// A name in a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum CertificateName {
    /// A host name.
    Host(DomainName),
    /// All names one level below a domain, written as `*.example.org`.
    Below(DomainName),
    /// An IP address (RFC 8738).
    Address(IpAddr),
}

impl Default for AcmeSection {
    fn default() -> Self {
        Self {
            enabled: false,
            contact: None,
            names: Vec::new(),
            automatic_names: true,
            keep_key: true,
            challenge: ChallengeKind::Http,
            directory: "https://acme-v02.api.letsencrypt.org/directory".into(),
            authority: None,
            profile: None,
            account: None,
            account_key_file: None,
            dns: AcmeDnsSection::default(),
            domain: Vec::new(),
        }
    }
}

impl Default for AcmeDnsSection {
    fn default() -> Self {
        Self { server: None, key_file: None, wait_seconds: 15 }
    }
}

impl TryFrom<String> for CertificateName {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if let Ok(address) = text.parse() {
            return Ok(Self::Address(address));
        }
        let domain = |name: &str| name.parse().map_err(|error| format!("{text:?}: {error}"));
        match text.strip_prefix("*.") {
            Some(parent) => domain(parent).map(Self::Below),
            None => domain(&text).map(Self::Host),
        }
    }
}

impl std::fmt::Display for CertificateName {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Host(name) => write!(out, "{name}"),
            Self::Below(parent) => write!(out, "*.{parent}"),
            Self::Address(address) => write!(out, "{address}"),
        }
    }
}

impl AcmeSection {
    /// Returns the names of each certificate, starting with the default certificate. `public_names` are the
    /// installation's public names.
    pub fn certificates(&self, public_names: &[DomainName]) -> Vec<Vec<String>> {
        let text = |names: &[CertificateName]| names.iter().map(ToString::to_string).collect();
        let default = match &self.names[..] {
            [] => public_names.iter().map(ToString::to_string).collect(),
            names => text(names),
        };
        std::iter::once(default).chain(self.domain.iter().map(|domain| text(&domain.names))).collect()
    }

    /// Returns the names that identify the authority in CAA records. The usual name comes first. The list is
    /// empty for an unknown authority.
    pub fn caa_issuers(&self) -> &'static [&'static str] {
        let directory = url::Url::parse(&self.directory).ok();
        match directory.as_ref().and_then(url::Url::host_str).unwrap_or_default() {
            host if host.ends_with(".api.letsencrypt.org") => &["letsencrypt.org"],
            host if host.ends_with(".pki.goog") => &["pki.goog"],
            _ => &[],
        }
    }

    /// Returns the errors for invalid combinations of settings.
    pub(super) fn check(&self) -> Vec<InvalidSetting> {
        let mut wrong = Vec::new();
        if !self.enabled {
            return wrong;
        }
        if !self.directory.starts_with("https://") {
            wrong.push(("acme.directory", "must begin with https://".into()));
        }
        if self.account.is_some() != self.account_key_file.is_some() {
            wrong.push(("acme.account", "set acme.account_key_file too, or neither".into()));
        }
        if self.challenge == ChallengeKind::Dns && (self.dns.server.is_none() || self.dns.key_file.is_none())
        {
            wrong.push(("acme.challenge", "\"dns-01\" needs server and key_file in [acme.dns]".into()));
        }
        wrong.extend(self.check_names("acme.names", &self.names));
        for domain in &self.domain {
            if domain.names.is_empty() {
                wrong.push(("acme.domain", "names is empty".into()));
            }
            wrong.extend(self.check_names("acme.domain", &domain.names));
        }
        wrong
    }

    fn check_names(&self, key: &'static str, names: &[CertificateName]) -> Option<InvalidSetting> {
        if names.len() > NAMES {
            return Some((key, format!("{} names: a certificate contains at most {NAMES}", names.len())));
        }
        names.iter().find_map(|name| match (name, self.challenge) {
            (CertificateName::Below(_), ChallengeKind::Http | ChallengeKind::TlsAlpn) => {
                Some((key, format!("{name} needs acme.challenge = \"dns-01\"")))
            }
            (CertificateName::Address(_), ChallengeKind::Dns) => Some((
                key,
                format!("{name}: IP addresses cannot be checked with acme.challenge = \"dns-01\""),
            )),
            _ => None,
        })
    }

    /// Returns all paths in the section, so that relative ones can be resolved.
    pub(super) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        [&mut self.authority, &mut self.account_key_file, &mut self.dns.key_file].into_iter().flatten()
    }
}
