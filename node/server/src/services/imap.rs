//! Builds the IMAP service.

use std::sync::Arc;

use sterna_gateway_checks::filters::learning::Teacher;
use sterna_gateway_net::TlsMode;
use sterna_node_config::Config;
use sterna_node_imap as imap;
use sterna_node_imap::session::recent::RecentMarks;
use sterna_node_imap::{ImapConfig, ImapContext};

use crate::context::NodeContext;
use crate::listeners::{ListenerOptions, Ports};

const BUSY_IMAP: &[u8] = b"* BYE [UNAVAILABLE] Too many connections, try again later\r\n";

pub(super) fn bind(
    config: &Config,
    runtime: &NodeContext,
    ports: &mut Ports,
) -> anyhow::Result<Arc<ImapContext>> {
    let settings = ImapConfig {
        trusted_networks: config.login.trusted_networks.clone(),
        append_limit_octets: config.smtp.message_octets,
        login_timeout_s: config.limits.login_timeout_seconds,
        // The configured timeout is 30 minutes by default. One minute is added, so that a client that sends a
        // command exactly every 30 minutes stays connected.
        idle_timeout_s: config.limits.command_timeout_seconds + 60,
        write_timeout_s: config.limits.write_timeout_seconds,
        search_index: config.search.index,
        ..ImapConfig::default()
    };
    let (stores, tls) = (&runtime.stores, runtime.tls.for_protocols(&["imap"]));
    let teacher = Teacher::new(&config.filters.learning, stores.mail.clone()).map(|(teacher, lessons)| {
        runtime.drain.spawn_until_shutdown(lessons.run());
        teacher
    });
    let context = Arc::new(ImapContext {
        store: stores.mail.clone(),
        bodies: stores.bodies.clone(),
        directory: stores.directory.clone(),
        authenticator: runtime.authenticator.clone(),
        tls: Some(tls.clone()),
        budget: runtime.budget.clone(),
        drain: runtime.drain.clone(),
        config: settings,
        teacher,
        recent: RecentMarks::default(),
        columns: imap::ColumnCache::default(),
    });
    let tls = TlsMode::ImplicitTls(tls);
    for (name, addresses, mode) in
        [("imap", &config.imap.imap, TlsMode::Plain), ("imaps", &config.imap.imaps, tls)]
    {
        let options = ListenerOptions {
            name,
            mode,
            connections: config.imap.connections,
            connections_per_source: config.imap.connections_per_source,
            for_users: true,
            busy: BUSY_IMAP,
        };
        let context = context.clone();
        ports.add(addresses, options, move |connection| imap::serve(connection, context.clone()))?;
    }
    Ok(context)
}
