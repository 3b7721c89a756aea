//! Declared devices: printers and programs that send as an account without a login.

use std::net::IpAddr;

use serde::Deserialize;
use sterna_gateway_net::ip_network::Network;
use sterna_storage_types::Address;

/// Machines whose mail is treated as the submission of an account.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeviceConfig {
    /// The addresses from which they connect.
    pub networks: Vec<Network>,
    /// The account as which they send. They stay with it after a rename.
    pub account: Address,
}

impl DeviceConfig {
    /// Returns what is wrong with the settings.
    pub fn problems(&self) -> Vec<String> {
        if self.networks.is_empty() {
            return vec!["needs at least one address in `networks`".to_owned()];
        }
        // A whole private range has the addresses of routers and proxies, which pass on the mail of anybody.
        let wide = self.networks.iter().filter(|network| !network.is_one_site());
        wide.map(|network| {
            format!("{network} could make this server an open relay: use at most a /16, or a /48 of IPv6")
        })
        .collect()
    }
}

/// Finds the account of a client.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Devices {
    /// The declared devices. The first that matches counts.
    pub declared: Vec<DeviceConfig>,
    /// Gateways and load balancers. They connect for others, so they are never devices.
    pub intermediaries: Vec<Network>,
}

impl Devices {
    /// Returns the network and the address with which this client is declared, if it is a device.
    pub fn find(&self, client: IpAddr) -> Option<(Network, &Address)> {
        let has_client = |network: &&Network| network.contains(client);
        let mut declared = self.declared.iter();
        let found = declared.find_map(|one| Some((*one.networks.iter().find(has_client)?, &one.account)));
        found.filter(|_| !self.intermediaries.iter().any(|network| network.contains(client)))
    }
}
