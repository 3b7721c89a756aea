//! Builds the ManageSieve service.

use std::sync::Arc;

use sterna_gateway_net::TlsMode;
use sterna_node_config::Config;
use sterna_node_managesieve::{ALPN, BUSY_REPLY, serve};

use super::driver::driver_context;
use crate::context::NodeContext;
use crate::listeners::{ListenerOptions, Ports};

pub(super) fn bind(config: &Config, context: &NodeContext, ports: &mut Ports) -> anyhow::Result<()> {
    let shared = Arc::new(driver_context(context, ALPN));
    let options = ListenerOptions {
        name: "managesieve",
        mode: TlsMode::Plain,
        connections: context
            .config
            .map(|config| (config.managesieve.connections, config.managesieve.connections_per_source)),
        for_users: true,
        busy: BUSY_REPLY,
    };
    ports.add(&config.managesieve.listen, options, move |connection| serve(connection, shared.clone()))
}
