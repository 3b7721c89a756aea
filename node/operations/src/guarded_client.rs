//! Clients for URLs that users have chosen, which follow the configuration.

use std::sync::Arc;

use rustls::ClientConfig;
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_net::guarded_http::GuardedClient;
use sterna_gateway_net::ip_network::Network;
use sterna_node_config::{Config, LiveConfig};
use sterna_storage_types::Live;

/// Returns a client that may also reach the private `networks`, which are the value of `setting`. A change replaces the
/// client, so that no connection into a removed network is used again.
pub fn guarded_client(
    config: &LiveConfig,
    tls: Arc<ClientConfig>,
    setting: &'static str,
    networks: fn(&Config) -> &[Network],
) -> anyhow::Result<Live<GuardedClient>> {
    config.derive(
        move |config| (networks(config).to_vec(), config.outbound.ipv6),
        move |config| {
            let dns = Resolver::new(&config.dns.dns_config(&config.outbound))?;
            Ok(GuardedClient::new(dns, &tls, networks(config).to_vec(), setting)?)
        },
    )
}
