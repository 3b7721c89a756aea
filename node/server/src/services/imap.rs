//! Builds the IMAP service.

use std::sync::Arc;

use sterna_gateway_checks::filters::learning::FilterTrainer;
use sterna_gateway_net::TlsMode;
use sterna_node_config::Config;
use sterna_node_imap as imap;
use sterna_node_imap::{ImapConfig, ImapContext};
use sterna_storage_mail::mailstore::max_stored_octets;

use crate::context::NodeContext;
use crate::listeners::{ListenerOptions, Ports};

const BUSY_IMAP: &[u8] = b"* BYE [UNAVAILABLE] Too many connections, try again later\r\n";

pub(super) fn bind(
    config: &Config,
    context: &NodeContext,
    ports: &mut Ports,
) -> anyhow::Result<Arc<ImapContext>> {
    let settings = context.config.map(|config| ImapConfig {
        trusted_networks: config.login.trusted_networks.clone(),
        append_limit_octets: max_stored_octets(config.smtp.message_octets),
        login_timeout_s: config.limits.login_timeout_seconds,
        // The configured timeout is 30 minutes by default. One minute is added, so that a client that sends a
        // command exactly every 30 minutes stays connected.
        idle_timeout_s: config.limits.command_timeout_seconds + 60,
        write_timeout_s: config.limits.write_timeout_seconds,
        search_index: config.search.index,
        jmap_url: config.public.jmap_session_url(&config.public_names()),
        ..ImapConfig::default()
    });
    let stores = &context.stores;
    let tls = context.tls.for_protocols(&["imap"]);
    let (trainer, lessons) = FilterTrainer::new(
        context.config.map(|config| config.filters.learning.clone()),
        stores.mail.clone(),
        stores.directory.clone(),
        context.intake.clone(),
    );
    context.drain.spawn_until_shutdown(lessons.run());
    let imap_context = Arc::new(ImapContext {
        store: stores.mail.clone(),
        bodies: stores.bodies.clone(),
        directory: stores.directory.clone(),
        authenticator: context.authenticator.clone(),
        tls: Some(tls.clone()),
        budget: context.budget.clone(),
        drain: context.drain.clone(),
        config: settings,
        trainer: Some(trainer),
        columns: imap::ColumnCache::default(),
    });
    let tls = TlsMode::ImplicitTls(tls);
    for (name, addresses, mode) in
        [("imap", &config.imap.imap, TlsMode::Plain), ("imaps", &config.imap.imaps, tls)]
    {
        let options = ListenerOptions {
            name,
            mode,
            connections: context
                .config
                .map(|config| (config.imap.connections, config.imap.connections_per_source)),
            for_users: true,
            busy: BUSY_IMAP,
        };
        let imap_context = imap_context.clone();
        ports.add(addresses, options, move |connection| imap::serve(connection, imap_context.clone()))?;
    }
    Ok(imap_context)
}
