//! `[webhooks]`: where the events of the trace and the audit log may be sent.

use std::path::PathBuf;

use serde::Deserialize;
use sterna_gateway_net::ip_network::Network;

/// `[webhooks]`
#[derive(Debug, Clone, PartialEq, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WebhooksSection {
    /// Networks outside the public internet that the webhooks of the whole server may reach.
    pub private_networks: Vec<Network>,
    /// Networks outside the public internet that the webhooks of domains may reach.
    pub domain_private_networks: Vec<Network>,
    /// PEM file with a CA certificate that is trusted in addition to the system's CAs.
    pub authority: Option<PathBuf>,
}
