//! `[proxy_protocol]`: load balancers that announce the client's address.

use serde::Deserialize;
use sterna_gateway_net::ip_network::Network;

use super::error::InvalidSetting;

/// `[proxy_protocol]`
#[derive(Debug, Clone, PartialEq, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ProxyProtocolSection {
    /// Networks of the load balancers. Connections from these networks must begin with a PROXY header.
    pub networks: Vec<Network>,
    /// Listen ports on which the PROXY header is expected. An empty list means all ports for mail clients and
    /// servers.
    pub ports: Vec<u16>,
}

impl ProxyProtocolSection {
    /// Returns whether load balancers send a header to this listen port.
    pub fn applies_to(&self, port: u16) -> bool {
        !self.networks.is_empty() && self.has_port(port)
    }

    /// Returns whether they would, if there were any.
    pub fn has_port(&self, port: u16) -> bool {
        self.ports.is_empty() || self.ports.contains(&port)
    }

    /// Checks that all ports are among `served`, the listen ports for mail clients and servers.
    pub(super) fn check(&self, served: &[u16]) -> Option<InvalidSetting> {
        let unknown = self.ports.iter().find(|port| !served.contains(port))?;
        Some(("proxy_protocol.ports", format!("no listener for mail clients or servers uses port {unknown}")))
    }

    /// Returns a warning about settings that have no effect.
    pub(super) fn ignored_settings(&self) -> Option<String> {
        (self.networks.is_empty() && !self.ports.is_empty())
            .then(|| "proxy_protocol.ports is ignored: proxy_protocol.networks is empty".into())
    }
}
