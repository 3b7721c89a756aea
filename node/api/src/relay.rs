//! Domains that relay their mail to another server.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::DomainRelay;
use sterna_storage_types::DomainName;

use super::TypedAddress;

/// The SMTP port, used if the target names no port.
const SMTP_PORT: u16 = 25;

/// The server that hosts the mailboxes of a domain: `HOST` or `HOST:PORT`. An IPv6 address is written in
/// brackets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct RelayTarget {
    /// Its name or IP address.
    pub host: String,
    /// Its port.
    pub port: u16,
}

sterna_storage_types::string_schema!(RelayTarget { "format": "host-port" });

impl From<&DomainRelay> for RelayTarget {
    fn from(relay: &DomainRelay) -> Self {
        Self { host: relay.host.clone(), port: relay.port }
    }
}

impl FromStr for RelayTarget {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok(address) = text.parse::<SocketAddr>() {
            return Ok(Self { host: address.ip().to_string(), port: address.port() });
        }
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        if let Ok(address) = bare.parse::<IpAddr>() {
            return Ok(Self { host: address.to_string(), port: SMTP_PORT });
        }
        let (host, port) = match text.split_once(':') {
            Some((host, port)) => (host, port.parse().ok()),
            None => (text, Some(SMTP_PORT)),
        };
        match (host.trim_end_matches('.').parse::<DomainName>(), port) {
            (Ok(name), Some(port @ 1..)) => Ok(Self { host: name.to_string(), port }),
            _ => Err(format!(
                "{text:?} is not a host: write a host name or an IP address, optionally followed by \":port\""
            )),
        }
    }
}

impl TryFrom<String> for RelayTarget {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<RelayTarget> for String {
    fn from(target: RelayTarget) -> Self {
        target.to_string()
    }
}

impl fmt::Display for RelayTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// Changes to the recipients of a domain that relays its mail.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RecipientsChange {
    /// Addresses to add.
    pub add: Vec<TypedAddress>,
    /// Addresses to remove.
    pub remove: Vec<TypedAddress>,
}

/// One half of a [`RecipientsChange`], as the command line sends it. The server validates the addresses.
#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
pub enum RecipientsBatch<'a> {
    /// Addresses to add.
    Add(&'a [String]),
    /// Addresses to remove.
    Remove(&'a [String]),
}

/// Result of a change of recipients.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RecipientsChanged {
    /// Number of recipients added. Addresses that were already listed do not count.
    pub added: usize,
    /// Number of recipients removed. Addresses that were not listed do not count.
    pub removed: usize,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relay_target_is_host_with_optional_port() {
        for (text, shown) in [
            ("Mail.Example.com", "mail.example.com:25"),
            ("mail.example.com.:2525", "mail.example.com:2525"),
            ("192.0.2.1", "192.0.2.1:25"),
            ("192.0.2.1:26", "192.0.2.1:26"),
            ("2001:db8::1", "[2001:db8::1]:25"),
            ("[2001:db8::1]:26", "[2001:db8::1]:26"),
        ] {
            let target: RelayTarget = text.parse().expect(text);
            assert_eq!(target.to_string(), shown);
            assert_eq!(shown.parse(), Ok(target));
        }
        for wrong in
            ["", "mail.example.com:", "mail.example.com:0", "a b", "smtp://mail.example.com", "a:70000"]
        {
            assert!(wrong.parse::<RelayTarget>().is_err(), "{wrong}");
        }
    }
}
