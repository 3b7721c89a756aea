//! `[push]`: notifications that are sent to JMAP clients through push services.

use std::path::PathBuf;

use serde::Deserialize;
use sterna_gateway_net::ip_network::Network;

/// `[push]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PushSection {
    /// Whether this node accepts push subscriptions and sends notifications.
    pub enabled: bool,
    /// Networks outside the public internet in which the server may contact push services.
    pub private_networks: Vec<Network>,
    /// PEM file with a CA certificate that is trusted in addition to the system's CAs.
    pub authority: Option<PathBuf>,
}

impl Default for PushSection {
    fn default() -> Self {
        Self { enabled: true, private_networks: Vec::new(), authority: None }
    }
}
