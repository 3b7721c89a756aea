//! Builds the context of the driver that POP3 and ManageSieve share.

use std::time::Duration;

use sterna_node_driver::{DriverConfig, DriverContext};

use crate::context::NodeContext;

/// Returns the context for a protocol with these ALPN names.
pub(super) fn driver_context(context: &NodeContext, alpn: &[&str]) -> DriverContext {
    DriverContext {
        config: context.config.map(|config| DriverConfig {
            login_timeout: Duration::from_secs(config.limits.login_timeout_seconds),
            idle_timeout: Duration::from_secs(config.limits.command_timeout_seconds),
            write_timeout: Duration::from_secs(config.limits.write_timeout_seconds),
            trusted_networks: config.login.trusted_networks.clone(),
        }),
        tls: Some(context.tls.for_protocols(alpn)),
        authenticator: context.authenticator.clone(),
        directory: context.stores.directory.clone(),
        drain: context.drain.clone(),
    }
}
