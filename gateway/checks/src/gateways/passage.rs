//! Follows a message from a gateway back to the client that has handed it in. A Received field is believed only if
//! the field above it, or the connection, names a trusted machine as its writer.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use sterna_gateway_message::header;
use sterna_storage_types::DomainName;

use super::config::GatewayConfig;
use super::received::{self, Hop, Received};
use super::results;
use crate::arrival::Arrival;

/// The field that Sterna adds to mail for the server of a relay domain.
pub const RELAY_MARK_FIELD: &str = "X-Relay-Mark";

/// How a message has reached the gateways.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    /// From another server.
    Client {
        /// Its address.
        address: IpAddr,
        /// The name that it gave in HELO or EHLO.
        helo_name: String,
    },
    /// From a user or a program of a gateway.
    Inside,
    /// A gateway's Received field names no client.
    Unnamed,
    /// A gateway's Received field cannot be read. The sender may have caused that.
    Unreadable,
}

/// What the gateways in front of this server say about a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Passage {
    /// How the message has reached them.
    pub entry: Entry,
    /// Whether one of them has marked it as junk.
    pub is_junk: bool,
    /// Whether it has a [`RELAY_MARK_FIELD`]. Its user may then be any customer of this system.
    pub was_relayed: bool,
    /// Whether the entry was read below a login from a trusted machine. A user there may have written it.
    is_below_login: bool,
    /// Whether the entry was read below a private address that is not declared, and has not logged in.
    pub is_below_private_address: bool,
    /// Whether the first gateway on the message's way is shared.
    is_shared: bool,
    /// The domain for which a gateway has found that DMARC passes, if its results are trusted.
    dmarc_pass: Option<String>,
    /// [`GatewayConfig::domains`] of each gateway on the way that has some.
    domains: Vec<Vec<DomainName>>,
}

impl Passage {
    /// Reads the header of a message from `peer`. Returns `None` if that is no gateway. `arrival` tells what any
    /// other address is.
    pub fn read(
        gateways: &[GatewayConfig],
        arrival: impl Fn(IpAddr) -> Arrival,
        peer: IpAddr,
        message: &[u8],
    ) -> Option<Self> {
        let mut index = gateways.iter().position(|gateway| gateway.has(peer))?;
        let section = &message[..header::length(message)];
        // What each gateway on the way has written, without the text that a sender can choose.
        let mut passed = BTreeMap::from([(index, String::new())]);
        let mut entry = Entry::Inside;
        let (mut is_below_login, mut is_below_private_address) = (false, false);
        // The fields above the one that names the client cannot be the sender's.
        let mut own_octets = 0;
        let mut has_client = false;
        let mut fields = header::fields(section).filter(|field| field.is("Received"));
        while let Some(field) = fields.next() {
            let gateway = &gateways[index];
            let Some(Received { hop, writer }) = received::read(&field.text()) else {
                entry = Entry::Unreadable;
                break;
            };
            let written = passed.entry(index).or_default();
            for above in header::fields(&section[own_octets..field.offset]) {
                written.extend([&*String::from_utf8_lossy(above.name).to_ascii_lowercase(), " "]);
            }
            written.extend([writer.as_str(), " "]);
            own_octets = field.offset;
            let (address, helo_name, is_user) = match hop {
                Hop::Local => continue,
                Hop::Submitted => break,
                Hop::Remote { address, helo_name, is_user } => (address, helo_name, is_user),
                // If fields follow, a rule of the mailbox has redirected the mail of someone else.
                Hop::Mailbox if fields.next().is_none() => break,
                Hop::Mailbox | Hop::Unnamed => {
                    entry = Entry::Unnamed;
                    break;
                }
            };
            // Mail that a shared service gets from such a service is that of another customer.
            let is_before = |other: &GatewayConfig| other.has(address) && !(gateway.shared && other.shared);
            match gateways.iter().position(is_before) {
                Some(before) => {
                    // If the login is the gateway's own, stopping here would make every sender a user.
                    is_below_login |= is_user;
                    index = before;
                    passed.entry(index).or_default();
                    if gateways[before].shared {
                        // A customer of the service is checked by the service's address.
                        entry = Entry::Client { address, helo_name };
                    } else {
                        entry = Entry::Inside;
                    }
                }
                None if is_internal(gateway, address) || arrival(address) != Arrival::Server => {
                    is_below_private_address |= !is_user
                        && !is_internal(gateway, address)
                        && arrival(address) == Arrival::PrivateAddress;
                    // This login may be that of a relay too.
                    is_below_login |= is_user;
                    written.extend([helo_name.as_str(), " "]);
                }
                None if is_user => break,
                None => {
                    entry = Entry::Client { address, helo_name };
                    has_client = true;
                    break;
                }
            }
        }
        let on_way = || passed.keys().map(|index| &gateways[*index]);
        let trusts_results = has_client && on_way().any(|one| one.trust_results);
        Some(Self {
            is_junk: passed
                .iter()
                .any(|(index, written)| results::is_marked(section, &gateways[*index], written)),
            was_relayed: header::fields(section).any(|field| field.is(RELAY_MARK_FIELD)),
            is_below_login,
            is_below_private_address,
            is_shared: gateways[index].shared,
            dmarc_pass: trusts_results.then(|| results::dmarc_pass(&section[..own_octets])).flatten(),
            domains: on_way().map(|one| one.domains.clone()).filter(|domains| !domains.is_empty()).collect(),
            entry,
        })
    }

    /// Returns whether the message is from a customer of a shared service, for which no gateway vouches.
    pub fn is_from_shared_service(&self) -> bool {
        self.entry == Entry::Inside && self.is_shared
    }

    /// Returns whether what the gateways say may count in favour of the sender.
    pub fn is_reliable(&self) -> bool {
        match self.entry {
            Entry::Client { .. } => !self.is_below_login,
            Entry::Inside => true,
            Entry::Unnamed | Entry::Unreadable => false,
        }
    }

    /// Returns whether a gateway on the way may confirm only some domains of this system.
    pub fn has_domains(&self) -> bool {
        !self.domains.is_empty()
    }

    /// Returns whether each gateway on the way may confirm one of these names of a domain of this system.
    pub fn may_confirm(&self, names: &[&DomainName]) -> bool {
        self.domains.iter().all(|domains| names.iter().any(|name| domains.contains(name)))
    }

    /// Returns whether a user or a program of a gateway has sent the message, and may write from this domain of this
    /// system.
    pub fn is_from_user_in(&self, domain: &DomainName) -> bool {
        self.entry == Entry::Inside && !self.is_shared && self.may_confirm(&[domain])
    }

    /// Returns whether a gateway has found that the message passes DMARC for this domain.
    pub fn has_passed_dmarc(&self, domain: &DomainName) -> bool {
        self.dmarc_pass.as_deref() == Some(domain.as_str())
    }
}

/// Returns whether an address in a field of `gateway` is that of a machine that is believed too.
fn is_internal(gateway: &GatewayConfig, address: IpAddr) -> bool {
    // The private networks of a shared service have no customers in them.
    let is_near = match address {
        IpAddr::V4(address) => address == Ipv4Addr::LOCALHOST || (gateway.shared && address.is_private()),
        IpAddr::V6(address) => address == Ipv6Addr::LOCALHOST || address.is_unicast_link_local(),
    };
    is_near || gateway.has_internal(address)
}
