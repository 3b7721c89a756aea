//! State that all listeners for mail clients and mail servers share: a connection limit, and the settings for
//! finding the address of a client behind a load balancer.

use std::sync::Arc;

use sterna_gateway_net::ip_network::Network;
use sterna_gateway_net::{AddressMonitor, ConnectionLimits, Listener, ProxyProtocol};
use sterna_node_config::{Config, LiveConfig, ProxyProtocolSection};
use sterna_storage_types::Live;

use super::open_files;

/// Admission control for all listeners that serve mail clients and mail servers.
pub(super) struct ClientAdmission {
    /// Limit on the connections of all these listeners together.
    connections: ConnectionLimits,
    /// Networks that are exempt from the connection limit per source.
    shared_sources: Live<Vec<Network>>,
    /// The same for port 25, where the declared gateways are exempt too.
    mx_sources: Live<Vec<Network>>,
    monitor: AddressMonitor,
    balancers: Arc<ProxyProtocol>,
    settings: ProxyProtocolSection,
}

impl ClientAdmission {
    pub(super) fn new(config: &LiveConfig) -> anyhow::Result<Self> {
        let wanted =
            |config: &Config| (open_files::configured_connections(config), config.outbound.connections);
        let sizes = config.derive(wanted, |config| Ok((open_files::connection_limit(config), usize::MAX)))?;
        let connections = ConnectionLimits::following(sizes);
        let shared_sources = config.map(|config| config.login.shared_sources.clone());
        let mx_sources = config.map(|config| {
            let gateways = config.policy.gateway.iter().flat_map(|gateway| &gateway.networks);
            config.login.shared_sources.iter().chain(gateways).copied().collect()
        });
        let settings = config.current().proxy_protocol.clone();
        let networks = config.map(|config| config.proxy_protocol.networks.clone());
        let balancers = Arc::new(ProxyProtocol::new(networks, &connections));
        let monitor = AddressMonitor::new(shared_sources.clone());
        Ok(Self { connections, shared_sources, mx_sources, monitor, balancers, settings })
    }

    /// Returns the limits of one listener, nested within the limit that all listeners share.
    pub(super) fn limits(&self, permits: &ConnectionLimits) -> ConnectionLimits {
        permits.with_shared_sources(self.shared_sources.clone()).with_shared_total(&self.connections)
    }

    /// Like [`Self::limits`], for port 25.
    pub(super) fn mx_limits(&self, permits: &ConnectionLimits) -> ConnectionLimits {
        permits.with_shared_sources(self.mx_sources.clone()).with_shared_total(&self.connections)
    }

    /// Makes the listener report client addresses to the monitor, and read PROXY headers if they are
    /// configured for this port.
    pub(super) fn apply(&self, listener: Listener, port: u16) -> Listener {
        let listener = listener.monitored_by(self.monitor.clone());
        match self.settings.has_port(port) {
            true => listener.behind(Arc::clone(&self.balancers)),
            false => listener,
        }
    }
}
