//! What the advice on all records of a domain depends on: where its mail goes, and the stage of its move.

use std::net::IpAddr;

use sterna_gateway_checks::gateways::GatewayConfig;
use sterna_gateway_net::dns::{Records, Resolver};
use sterna_gateway_net::ip_network::Network;
use sterna_node_api::{AdviceAction, DnsRecord, DnsStage, Text};

use super::senders::Senders;
use crate::published::{addresses, mail_hosts};

/// What the server knows of a domain without DNS.
pub struct Situation<'a> {
    /// The domain or domain alias.
    pub domain: &'a str,
    /// Whether it relays mail to another server.
    pub relays: bool,
    /// The stage to advise on. By default, it follows from the MX records.
    pub stage: Option<DnsStage>,
    /// Addresses from which mail is sent, in addition to those of the mail hosts.
    pub networks: Vec<Network>,
    /// Whether these and the mail hosts' addresses are all.
    pub senders: Senders,
    /// The declared gateways.
    pub gateways: Vec<GatewayConfig>,
}

/// A domain, with its published MX records.
pub(super) struct Survey<'a> {
    pub(super) resolver: &'a Resolver,
    pub(super) situation: Situation<'a>,
    /// The records of a domain that publishes nothing yet.
    pub(super) needed: &'a [DnsRecord],
    pub(super) stage: DnsStage,
    /// The mail hosts of this installation.
    pub(super) hosts: Vec<String>,
    /// The hosts of the published MX records. The empty name is a null MX (RFC 7505).
    pub(super) exchanges: Records<String>,
    /// Those of them that belong to others.
    pub(super) foreign: Vec<String>,
    /// Whether all mailboxes are here, and the MX records stay at a declared gateway.
    pub(super) is_behind_gateway: bool,
}

impl<'a> Survey<'a> {
    pub(super) fn new(
        resolver: &'a Resolver,
        situation: Situation<'a>,
        needed: &'a [DnsRecord],
        exchanges: Records<String>,
    ) -> Self {
        let hosts: Vec<String> = mail_hosts(needed).collect();
        let found = exchanges.as_deref().unwrap_or_default();
        let foreign: Vec<String> =
            found.iter().filter(|host| !host.is_empty() && !hosts.contains(host)).cloned().collect();
        let leads_here = found.iter().any(|host| hosts.contains(host));
        // A relay domain without accounts has only MX records, and its purpose is to get mail.
        let sends = needed.iter().any(|record| record.kind == "TXT");
        // Without a relay, a domain that gets mail here has its mailboxes here. Another host is then a backup MX,
        // or a node that is gone.
        let stage = situation.stage.unwrap_or(if (foreign.is_empty() || leads_here) && !situation.relays {
            DnsStage::After
        } else if foreign.is_empty() || leads_here || !sends {
            DnsStage::During
        } else {
            DnsStage::Before
        });
        Self { resolver, situation, needed, stage, hosts, exchanges, foreign, is_behind_gateway: false }
    }

    /// Takes the move as finished if the domain does not relay, and all its MX records name declared gateways.
    pub(super) async fn find_gateways(&mut self) {
        let Situation { relays, stage, ref gateways, .. } = self.situation;
        if relays || stage.is_some() || gateways.is_empty() || self.stage != DnsStage::Before {
            return;
        }
        for host in &self.foreign {
            let found = addresses(self.resolver, host).await.unwrap_or_default();
            if !found.iter().any(|address| is_gateway(gateways, *address)) {
                return;
            }
        }
        self.stage = DnsStage::After;
        self.is_behind_gateway = true;
    }

    /// Returns whether another server has some of the mailboxes.
    pub(super) fn is_moving(&self) -> bool {
        self.stage != DnsStage::After
    }
}

fn is_gateway(gateways: &[GatewayConfig], address: IpAddr) -> bool {
    let mut networks = gateways.iter().flat_map(|one| one.networks.iter().chain(&one.internal_networks));
    networks.any(|network| network.contains(address))
}

/// The decision about one record.
pub(super) struct Decision {
    pub(super) action: AdviceAction,
    /// The value to publish, if it is not that of a new domain.
    pub(super) value: Option<String>,
    pub(super) published: Vec<String>,
    pub(super) text: Text,
}

impl Decision {
    pub(super) fn new(action: AdviceAction, published: Vec<String>) -> Self {
        Self { action, value: None, published, text: Text::default() }
    }

    pub(super) fn with_value(self, value: String) -> Self {
        Self { value: Some(value), ..self }
    }

    /// Appends a text.
    pub(super) fn with_text(self, text: Text) -> Self {
        Self { text: if self.text.english.is_empty() { text } else { self.text.then(text) }, ..self }
    }
}
