//! State that all listeners for mail clients and mail servers share: a connection limit, and the settings for
//! finding the address of a client behind a load balancer.

use std::sync::Arc;

use sterna_gateway_net::ip_network::Network;
use sterna_gateway_net::{AddressMonitor, ConnectionLimits, Listener, ProxyProtocol};
use sterna_node_config::{Config, ProxyProtocolSection};

use super::open_files;

/// Admission control for all listeners that serve mail clients and mail servers.
pub(super) struct ClientAdmission {
    /// Limit on the connections of all these listeners together.
    connections: ConnectionLimits,
    /// Networks that are exempt from the connection limit per source.
    shared_sources: Arc<[Network]>,
    monitor: AddressMonitor,
    balancers: Arc<ProxyProtocol>,
    settings: ProxyProtocolSection,
}

impl ClientAdmission {
    pub(super) fn new(config: &Config) -> Self {
        let connections = ConnectionLimits::new(open_files::connection_limit(config), usize::MAX);
        let shared_sources: Arc<[Network]> = config.login.shared_sources.as_slice().into();
        let settings = config.proxy_protocol.clone();
        let balancers = Arc::new(ProxyProtocol::new(settings.networks.clone(), &connections));
        let monitor = AddressMonitor::new(Arc::clone(&shared_sources));
        Self { connections, shared_sources, monitor, balancers, settings }
    }

    /// Returns the limits of one listener, nested within the limit that all listeners share.
    pub(super) fn limits(&self, permits: &ConnectionLimits) -> ConnectionLimits {
        permits.with_shared_sources(Arc::clone(&self.shared_sources)).with_shared_total(&self.connections)
    }

    /// Makes the listener report client addresses to the monitor, and read PROXY headers if they are
    /// configured for this port.
    pub(super) fn apply(&self, listener: Listener, port: u16) -> Listener {
        let listener = listener.monitored_by(self.monitor.clone());
        match self.settings.applies_to(port) {
            true => listener.behind(Arc::clone(&self.balancers)),
            false => listener,
        }
    }
}
