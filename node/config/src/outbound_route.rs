//! `[[outbound.route]]`: how mail for particular domains is sent. Settings that contradict each other are
//! refused when the table is read.

use std::net::IpAddr;
use std::path::PathBuf;

use serde::Deserialize;
use sterna_gateway_delivery::outbound::{
    AddressFamily, DkimSignatures, DomainPattern, LoginConfig, RelayConfig, RouteConfig, SourceAddress,
    TlsPolicy,
};
use sterna_gateway_login::{InlinePassword, PasswordSource};
use sterna_storage_types::DomainName;

/// A validated `[[outbound.route]]` table.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(try_from = "RouteTable")]
pub struct RouteSection(RouteConfig);

/// The table as written in the file, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RouteTable {
    domain: String,
    host: Option<String>,
    port: Option<u16>,
    login: Option<String>,
    password: Option<InlinePassword>,
    password_file: Option<PathBuf>,
    dkim_signatures: Option<DkimSignatures>,
    empty_sender: Option<bool>,
    foreign_authors: Option<bool>,
    tls: Option<TlsSetting>,
    authority: Option<PathBuf>,
    #[serde(default)]
    source_addresses: Vec<SourceSetting>,
    helo_name: Option<DomainName>,
    address_family: Option<FamilySetting>,
}

#[derive(Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "write a source address as \"192.0.2.10\" or as { address = \"192.0.2.10\", helo_name = \"out.example.org\" }"
)]
enum SourceSetting {
    Address(IpAddr),
    Named { address: IpAddr, helo_name: Option<DomainName> },
}

impl From<&SourceSetting> for SourceAddress {
    fn from(setting: &SourceSetting) -> Self {
        match setting {
            SourceSetting::Address(address) => Self { address: *address, helo_name: None },
            SourceSetting::Named { address, helo_name } => {
                Self { address: *address, helo_name: helo_name.clone() }
            }
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum TlsSetting {
    Off,
    Opportunistic,
    Required,
    Implicit,
}

#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum FamilySetting {
    Ipv4,
    Ipv6,
}

const SUBMISSIONS_PORT: u16 = 465;
const SUBMISSION_PORT: u16 = 587;
const SMTP_PORT: u16 = 25;

impl RouteSection {
    /// Returns the settings for the gateway.
    pub fn route_config(&self) -> RouteConfig {
        self.0.clone()
    }

    /// Returns the paths in the table.
    pub(super) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let login = self.0.relay.as_mut().and_then(|relay| relay.login.as_mut());
        login.and_then(|login| login.password.file_mut()).into_iter().chain(&mut self.0.authority)
    }

    /// Returns a warning if the relay password would be sent over the network without TLS.
    fn warning(&self) -> Option<String> {
        let RelayConfig { host, login: Some(_), .. } = self.0.relay.as_ref()? else { return None };
        (self.0.tls == TlsPolicy::Off && !is_loopback(host)).then(|| {
            format!("outbound.route sends the password for {host} without TLS: remove tls = \"off\"")
        })
    }
}

/// Returns whether a host name or IP address refers to this machine's loopback interface.
pub(super) fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

/// Returns an error for each conflict between two routes, or between a route and the setting `ipv6`.
pub(super) fn conflicts(routes: &[RouteSection], ipv6: bool) -> Vec<String> {
    let mut wrong = Vec::new();
    for (index, route) in routes.iter().enumerate() {
        let RouteConfig { domains, source_addresses, .. } = &route.0;
        if routes[..index].iter().any(|other| other.0.domains == *domains) {
            wrong.push(format!("there are two routes for domain = \"{domains}\": keep one of them"));
        }
        let is_ipv6 = |source: &SourceAddress| source.family() == AddressFamily::Ipv6;
        if !ipv6 && !source_addresses.is_empty() && source_addresses.iter().all(is_ipv6) {
            wrong.push(format!(
                "the route for domain = \"{domains}\" has only IPv6 source addresses, but outbound.ipv6 is false"
            ));
        }
    }
    wrong
}

/// Returns warnings about tables that are valid but probably contain a mistake.
pub(super) fn warnings(routes: &[RouteSection]) -> Vec<String> {
    routes.iter().filter_map(RouteSection::warning).collect()
}

impl TryFrom<RouteTable> for RouteSection {
    type Error = String;

    fn try_from(table: RouteTable) -> Result<Self, Self::Error> {
        let domains: DomainPattern = table.domain.parse()?;
        let named = |problem: String| format!("route for {domains}: {problem}");
        let relay = relay(&table).map_err(named)?;
        let tls = tls(&table, relay.as_ref()).map_err(named)?;
        let source_addresses: Vec<_> = table.source_addresses.iter().map(SourceAddress::from).collect();
        let first_family = check_addresses(&table, &source_addresses).map_err(named)?;
        let RouteTable { authority, helo_name, .. } = table;
        if authority.is_some() && !tls.verifies_hosts() {
            let text = "authority is used only where certificates are verified: set tls = \"required\"";
            return Err(named(text.into()));
        }
        Ok(Self(RouteConfig { domains, relay, tls, authority, source_addresses, helo_name, first_family }))
    }
}

fn relay(table: &RouteTable) -> Result<Option<RelayConfig>, String> {
    let Some(host) = &table.host else {
        let without_host = [
            ("port", table.port.is_some()),
            ("login", table.login.is_some()),
            ("password", table.password.is_some()),
            ("password_file", table.password_file.is_some()),
            ("dkim_signatures", table.dkim_signatures.is_some()),
            ("empty_sender", table.empty_sender.is_some()),
            ("foreign_authors", table.foreign_authors.is_some()),
        ];
        return match without_host.iter().find(|(_, is_set)| *is_set) {
            Some((name, _)) => Err(format!("{name} needs host, the name of the relay host")),
            None => Ok(None),
        };
    };
    let password = PasswordSource::either("password", table.password.as_ref(), table.password_file.as_ref())?;
    let login = match (&table.login, password) {
        (Some(name), _) if name.is_empty() || name.contains(char::is_control) => {
            return Err("login is empty or contains control characters".into());
        }
        (Some(name), Some(password)) => Some(LoginConfig { name: name.clone(), password }),
        (Some(_), None) => return Err("login needs password or password_file".into()),
        (None, Some(_)) => return Err("a password needs login, the name to log in with".into()),
        (None, None) => None,
    };
    let (host, port_of_host) = split_port(host)?;
    let port = match (port_of_host, table.port) {
        (Some(one), Some(other)) if one != other => {
            return Err(format!(
                "host includes port {one}, but the setting port is {other}: remove one of them"
            ));
        }
        (one, other) => one.or(other),
    };
    let default_port = match (table.tls, &login) {
        (Some(TlsSetting::Implicit), _) => SUBMISSIONS_PORT,
        (_, Some(_)) => SUBMISSION_PORT,
        (_, None) => SMTP_PORT,
    };
    // Amazon SES replaces signed fields, and refuses a second signature, the null reverse-path and a foreign From.
    let is_ses = host.starts_with("email-smtp") && host.ends_with(".amazonaws.com");
    let dkim_signatures =
        table.dkim_signatures.unwrap_or(if is_ses { DkimSignatures::None } else { DkimSignatures::All });
    let takes_empty_sender = table.empty_sender.unwrap_or(!is_ses);
    let takes_foreign_authors = table.foreign_authors.unwrap_or(!is_ses);
    match port.unwrap_or(default_port) {
        0 => Err("port is not between 1 and 65535".into()),
        port => Ok(Some(RelayConfig {
            host,
            port,
            login,
            dkim_signatures,
            takes_empty_sender,
            takes_foreign_authors,
        })),
    }
}

/// Splits `host`, `host:port`, `[host]`, `[host]:port`, and the same with IP addresses. In Postfix, square
/// brackets disable the MX lookup. Sterna never looks up MX records for a relay host, so the brackets have no
/// effect.
fn split_port(text: &str) -> Result<(String, Option<u16>), String> {
    let wrong = || {
        format!(
            "{text:?} is not a host: write its name or IP address, as in host = \"smtp.example.net\", and its port \
             as a number, as in port = 587"
        )
    };
    if text.parse::<IpAddr>().is_ok() {
        return Ok((text.to_owned(), None));
    }
    let (host, port) = match text.strip_prefix('[').map(|rest| rest.split_once(']')) {
        Some(Some((host, ""))) => (host, None),
        Some(Some((host, rest))) => (host, Some(rest.strip_prefix(':').ok_or_else(wrong)?)),
        Some(None) => return Err(wrong()),
        None => text.split_once(':').map_or((text, None), |(host, port)| (host, Some(port))),
    };
    let port = port.map(str::parse).transpose().map_err(|_| wrong())?;
    let host = match host.parse::<IpAddr>() {
        Ok(address) => address.to_string(),
        Err(_) => {
            let name: sterna_storage_types::DomainName = host.parse().map_err(|_| wrong())?;
            name.to_string()
        }
    };
    Ok((host, port))
}

fn tls(table: &RouteTable, relay: Option<&RelayConfig>) -> Result<TlsPolicy, String> {
    let is_465 = relay.is_some_and(|relay| relay.port == SUBMISSIONS_PORT);
    let has_login = relay.is_some_and(|relay| relay.login.is_some());
    Ok(match table.tls {
        None | Some(TlsSetting::Required) if is_465 => TlsPolicy::Implicit,
        Some(TlsSetting::Off | TlsSetting::Opportunistic) if is_465 => {
            return Err("port 465 always uses TLS: remove tls, or use another port".into());
        }
        Some(TlsSetting::Opportunistic) if has_login => {
            return Err("a login needs tls = \"required\", or \"off\" for a relay host in a network that you trust: with \
                        \"opportunistic\" an on-path attacker could get the password"
                .into());
        }
        Some(TlsSetting::Implicit) => match relay {
            None => return Err("tls = \"implicit\" needs host: MX hosts use STARTTLS".into()),
            Some(RelayConfig { port: port @ (SMTP_PORT | SUBMISSION_PORT), .. }) => {
                return Err(format!("port {port} begins without TLS: set tls = \"required\", or port = 465"));
            }
            Some(_) => TlsPolicy::Implicit,
        },
        Some(TlsSetting::Required) => TlsPolicy::Required,
        Some(TlsSetting::Off) => TlsPolicy::Off,
        Some(TlsSetting::Opportunistic) => TlsPolicy::Opportunistic,
        None if has_login => TlsPolicy::Required,
        None => TlsPolicy::Opportunistic,
    })
}

/// Checks the source addresses. Returns the address family to try first.
fn check_addresses(table: &RouteTable, sources: &[SourceAddress]) -> Result<AddressFamily, String> {
    let first_family = match table.address_family {
        Some(FamilySetting::Ipv4) => AddressFamily::Ipv4,
        Some(FamilySetting::Ipv6) | None => AddressFamily::Ipv6,
    };
    for (index, SourceAddress { address, .. }) in sources.iter().enumerate() {
        if address.is_unspecified() || address.is_multicast() {
            return Err(format!("source_addresses: {address} is not an address of this machine"));
        }
        if sources[..index].iter().any(|other| other.address == *address) {
            return Err(format!("source_addresses has {address} twice"));
        }
    }
    let has_first_family = sources.iter().any(|source| source.family() == first_family);
    if table.address_family.is_some() && !sources.is_empty() && !has_first_family {
        return Err("source_addresses has no address of the family in address_family".into());
    }
    Ok(first_family)
}
