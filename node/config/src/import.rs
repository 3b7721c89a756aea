//! `[import]`: the IMAP servers from which the console may import mail.

use std::path::PathBuf;

use serde::Deserialize;
use sterna_gateway_net::ip_network::Network;

/// `[import]`
#[derive(Debug, Clone, PartialEq, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ImportSection {
    /// Networks that imports may reach on any port, also outside the public internet.
    pub private_networks: Vec<Network>,
    /// PEM file with a CA certificate that is trusted in addition to the system's CAs.
    pub authority: Option<PathBuf>,
}
