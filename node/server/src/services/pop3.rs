//! Builds the POP3 service.

use std::sync::Arc;

use sterna_gateway_net::TlsMode;
use sterna_node_config::Config;
use sterna_node_pop3::{ALPN, BUSY_REPLY, Pop3Context, serve};

use super::driver::driver_context;
use crate::context::NodeContext;
use crate::listeners::{ListenerOptions, Ports};

pub(super) fn bind(config: &Config, context: &NodeContext, ports: &mut Ports) -> anyhow::Result<()> {
    let shared = Arc::new(Pop3Context::new(
        driver_context(context, ALPN),
        config.host_name().to_string(),
        context.stores.mail.clone(),
        context.stores.queue.incarnation(),
        context.budget.clone(),
    ));
    let tls = TlsMode::ImplicitTls(context.tls.for_protocols(ALPN));
    for (name, addresses, mode) in
        [("pop3", &config.pop3.pop3, TlsMode::Plain), ("pop3s", &config.pop3.pop3s, tls)]
    {
        let options = ListenerOptions {
            name,
            mode,
            connections: context
                .config
                .map(|config| (config.pop3.connections, config.pop3.connections_per_source)),
            for_users: true,
            busy: BUSY_REPLY,
        };
        let shared = shared.clone();
        ports.add(addresses, options, move |connection| serve(connection, shared.clone()))?;
    }
    Ok(())
}
