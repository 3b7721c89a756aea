//! Settings that decide what happens to mail.

use std::net::IpAddr;
use std::sync::LazyLock;

use serde::Deserialize;
use sterna_gateway_net::ip_network::Network;
pub use sterna_storage_directory::{DomainPolicy, FailureAction, ListedAction};
use sterna_storage_types::DomainName;

use super::arrival::Arrival;
use super::blocklist::BlocklistConfig;
use super::devices::DeviceConfig;
use super::gateways::GatewayConfig;

/// Loopback, and the private networks (RFC 1918, RFC 4193).
static PRIVATE_NETWORKS: LazyLock<[Network; 6]> = LazyLock::new(|| {
    ["127.0.0.0/8", "::1", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"]
        .map(|network| network.parse().expect("a valid network"))
});

/// Settings for mail from other servers.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PolicyConfig {
    /// Whether mail is checked at all.
    pub enabled: bool,
    /// Whether the built-in spam filter learns from users and judges mail.
    pub learning: bool,
    /// Whether a domain's rules and phishing checks also apply to mail from the other domains of this system.
    pub checks_between_domains: bool,
    /// The operator's own machines, whose mail is only scanned for viruses. If the list is empty or names a part of
    /// loopback, the rest of loopback counts as other servers.
    pub unchecked_networks: Option<Vec<Network>>,
    /// Whether the domains' rules apply to mail from private addresses.
    pub rules_for_private_networks: bool,
    /// Servers that pass on the mail of others. Their mail is checked, whatever `unchecked_networks` says.
    pub gateway: Vec<GatewayConfig>,
    /// Machines that send as an account without a login.
    pub device: Vec<DeviceConfig>,
    /// Action for mail that fails DMARC, if the domain in From has a policy of quarantine or reject.
    pub dmarc_fail: FailureAction,
    /// Action for mail that claims to come from a domain of this system, if neither SPF nor DKIM confirms it.
    pub own_domain_unauthenticated: FailureAction,
    /// Action for mail that an account resends in the name of others.
    pub resent_mail: ResentAction,
    /// Domains whose ARC seals are trusted, such as those of mailing lists.
    pub arc_sealers: Vec<DomainName>,
    /// Action for mail in which a virus scanner identifies known malware.
    pub malware: MalwareAction,
    /// Score at or above which mail is junk.
    pub junk_score: f32,
    /// What a sender's domain that does not exist, or that has a null MX record, adds to the score.
    pub unknown_sender_score: f32,
    /// Action for mail from clients that are on a block list.
    pub listed_clients: ListedAction,
    /// Which mail is greylisted. The client must send such mail again after a minute.
    pub greylisting: Greylisting,
    /// Maximum number of unknown recipients that a client may try within an hour; 0 means no limit.
    ///
    /// Past the limit: `450 4.7.1` for every recipient, for up to two hours.
    pub unknown_recipients: u32,
    /// DNS block lists.
    pub dnsbl: Vec<BlocklistConfig>,
    /// DNS allow lists. Their scores are subtracted.
    pub dnswl: Vec<BlocklistConfig>,
    /// DNS block lists for the domains of senders and links.
    pub dbl: Vec<BlocklistConfig>,
    /// Action for junk that is sent to an address that only forwards to other systems.
    pub junk_without_mailbox: UnforwardedAction,
    /// Rate limits for mail from other servers.
    ///
    /// Past the limit: `450 4.7.1` for every recipient, until the next full hour.
    pub messages_per_hour: MessagesPerHour,
}

/// Maximum number of messages that other servers may send within an hour; 0 means no limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MessagesPerHour {
    /// Limit for one IPv4 address or IPv6 /64.
    pub client: u32,
    /// Limit for one IPv4 /24 or IPv6 /48.
    pub network: u32,
    /// Limit for one envelope sender.
    pub sender: u32,
    /// Limit for all envelope senders of one domain together.
    pub sender_domain: u32,
}

/// What happens to junk that is sent to an address that only forwards. This needs a setting because junk is
/// never forwarded, and the address has no mailbox to store it in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum UnforwardedAction {
    /// The message is put on hold in the queue.
    Hold,
    /// The message is refused, unless another of its recipients has a mailbox.
    Refuse,
}

/// What happens to mail that an account resends (RFC 5322 §3.6.6) with addresses in From or Sender that it may not use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ResentAction {
    /// Sender is set to the account.
    Sender,
    /// As `Sender`, but the message is refused if such an address is in a domain of this system, unless its author's
    /// signature verifies.
    Refuse,
}

/// Which mail is greylisted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Greylisting {
    /// No mail is greylisted.
    Off,
    /// Mail that reaches the spam score for greylisting and has no SPF or DMARC pass.
    Suspicious,
}

/// What happens to mail with malware.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MalwareAction {
    /// The message is delivered to Junk.
    Junk,
    /// The message is refused.
    Refuse,
}

impl Default for PolicyConfig {
    fn default() -> Self {
        Self {
            enabled: true,
            learning: true,
            checks_between_domains: true,
            unchecked_networks: None,
            rules_for_private_networks: true,
            gateway: Vec::new(),
            device: Vec::new(),
            dmarc_fail: FailureAction::Junk,
            own_domain_unauthenticated: FailureAction::Junk,
            resent_mail: ResentAction::Refuse,
            arc_sealers: Vec::new(),
            malware: MalwareAction::Refuse,
            junk_score: 5.0,
            unknown_sender_score: 4.0,
            listed_clients: ListedAction::Score,
            greylisting: Greylisting::Off,
            unknown_recipients: 100,
            dnsbl: Vec::new(),
            dnswl: Vec::new(),
            dbl: Vec::new(),
            junk_without_mailbox: UnforwardedAction::Hold,
            messages_per_hour: MessagesPerHour::default(),
        }
    }
}

impl PolicyConfig {
    /// Returns whether the built-in spam filter learns.
    pub fn learns(&self) -> bool {
        self.enabled && self.learning
    }

    /// Returns the score at or above which mail is junk, in tenths.
    pub fn junk_score_tenths(&self) -> u32 {
        (self.junk_score * 10.0).round().clamp(10.0, 1_000.0) as u32
    }

    /// Returns `unknown_sender_score` in tenths.
    pub fn unknown_sender_tenths(&self) -> u32 {
        (self.unknown_sender_score * 10.0).round().clamp(0.0, 1_000.0) as u32
    }

    /// Returns whether this client is a declared gateway. There are none while the checks are off.
    pub fn is_gateway(&self, client: IpAddr) -> bool {
        self.enabled && self.gateway.iter().any(|gateway| gateway.has(client))
    }

    /// Returns what a client of port 25 is.
    pub fn arrival(&self, client: IpAddr) -> Arrival {
        let is_in = |networks: &[Network]| networks.iter().any(|network| network.contains(client));
        let is_loopback = |address: IpAddr| address.to_canonical().is_loopback();
        let has_loopback = |network: &Network| network.addresses().take(1).any(is_loopback);
        match &self.unchecked_networks {
            _ if self.is_gateway(client) => Arrival::Server,
            Some(own) if is_in(own) => Arrival::OwnMachine,
            Some(own) if is_loopback(client) && (own.is_empty() || own.iter().any(has_loopback)) => {
                Arrival::Server
            }
            _ if is_in(PRIVATE_NETWORKS.as_slice()) => Arrival::PrivateAddress,
            _ => Arrival::Server,
        }
    }

    /// Returns the effective policy of a domain: these settings, overridden by the settings in `domain`.
    pub fn of_domain(&self, domain: &DomainPolicy) -> Self {
        let mut policy = self.clone();
        policy.dmarc_fail = domain.dmarc_fail.unwrap_or(policy.dmarc_fail);
        let own_domain = domain.own_domain_unauthenticated;
        policy.own_domain_unauthenticated = own_domain.unwrap_or(policy.own_domain_unauthenticated);
        policy.junk_score = domain.junk_score_tenths.map_or(policy.junk_score, |tenths| tenths as f32 / 10.0);
        policy.listed_clients = domain.listed_clients.unwrap_or(policy.listed_clients);
        policy
    }
}
