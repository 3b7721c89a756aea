//! Builds the ManageSieve service.

use std::sync::Arc;

use sterna_gateway_net::TlsMode;
use sterna_node_config::{Config, ManageSieveSection};
use sterna_node_managesieve::{ALPN, BUSY_REPLY, serve};

use super::driver::driver_context;
use crate::context::NodeContext;
use crate::listeners::{ListenerOptions, Ports};

pub(super) fn bind(config: &Config, context: &NodeContext, ports: &mut Ports) -> anyhow::Result<()> {
    let shared = Arc::new(driver_context(config, context, ALPN));
    let section = &config.managesieve;
    let options = ListenerOptions {
        name: "managesieve",
        mode: TlsMode::Plain,
        connections: section.connections,
        connections_per_source: section.connections_per_source,
        for_users: true,
        busy: BUSY_REPLY,
    };
    let added = ports.add(&section.listen, options, move |connection| serve(connection, shared.clone()));
    match added {
        // Earlier releases did not use this port, so another program may be using it. Configurations from
        // those releases must keep working.
        Err(error) if *section == ManageSieveSection::default() && is_in_use(&error) => {
            // Meaning: the server runs without ManageSieve.
            tracing::warn!("ManageSieve is off, another program uses its port: set managesieve.listen");
            Ok(())
        }
        added => added,
    }
}

fn is_in_use(error: &anyhow::Error) -> bool {
    let kinds =
        error.chain().filter_map(|cause| cause.downcast_ref::<std::io::Error>()).map(std::io::Error::kind);
    kinds.into_iter().any(|kind| kind == std::io::ErrorKind::AddrInUse)
}
