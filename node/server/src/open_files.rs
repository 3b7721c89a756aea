//! The open-file limit. Each connection and each open file needs a descriptor. Connections may use only some
//! of the descriptors that the system allows, so that the stores can always open their files.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use sterna_gateway_delivery::outbound::OUTBOUND_IDLE_CONNECTIONS;
use sterna_node_config::Config;
use sterna_storage_kv::lsm::resources::{OPEN_TABLES_MIN, open_tables};

/// Number of file descriptors that are reserved for logs, tables, bodies, DNS lookups and the admin API.
///
/// Past the limit: if the rest of `LimitNOFILE` or `ulimit -n` is used up, connections are treated as beyond
/// `smtp.connections`. The server raises its own limit as far as the system allows, and logs a warning if
/// that is less than the configured connections need. It also keeps up to a 64th of the limit for further
/// tables of the metadata.
const DESCRIPTORS_RESERVED: usize = 1_024;

/// Raises the process's open-file limit to the system's maximum. Stores read the limit when they open.
pub(crate) fn raise() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
    {
        // Remedy: set `LimitNOFILE=1048576` in the service.
        tracing::warn!(%error, "cannot raise the open-file limit");
    }
}

/// Returns the process's open-file limit.
fn allowed() -> usize {
    // `None` means unlimited.
    let now = getrlimit(Resource::Nofile).current;
    now.map_or(usize::MAX, |now| usize::try_from(now).unwrap_or(usize::MAX))
}

/// Returns the maximum number of client connections of all listeners together.
pub(crate) fn connection_limit(config: &Config) -> usize {
    let allowed = allowed();
    let outbound = config.outbound.connections + OUTBOUND_IDLE_CONNECTIONS;
    let connections = left_for_connections(allowed, outbound + open_tables() - OPEN_TABLES_MIN);
    let wanted = configured_connections(config);
    if wanted > connections {
        // Remedy: set `LimitNOFILE=1048576` in the service.
        tracing::warn!(
            open_files = allowed,
            connections,
            wanted,
            needed = allowed.saturating_add(wanted - connections),
            "the limit of open files allows fewer connections than are configured: raise LimitNOFILE or `ulimit -n`"
        );
    }
    connections
}

/// Returns how many descriptors are left for clients after reserving some for the stores, outbound deliveries
/// and the admin API. `further` are reserved beyond [`DESCRIPTORS_RESERVED`].
fn left_for_connections(allowed: usize, further: usize) -> usize {
    // At most half of the descriptors are reserved, so that some remain for clients even if the limit is very
    // low.
    let reserved = DESCRIPTORS_RESERVED.saturating_add(further).min(allowed / 2);
    allowed - reserved
}

/// Returns the sum of the configured connection limits.
pub(crate) fn configured_connections(config: &Config) -> usize {
    let smtp = &config.smtp;
    let imap = &config.imap;
    let pop3 = &config.pop3;
    let public = &config.public;
    let none = Vec::new();
    let listeners = [
        (smtp.connections, [&smtp.mx, &smtp.lmtp]),
        (smtp.connections, [&smtp.submission, &smtp.submissions]),
        (imap.connections, [&imap.imap, &imap.imaps]),
        (pop3.connections, [&pop3.pop3, &pop3.pop3s]),
        (public.connections(), [&public.https, &public.http]),
        (config.managesieve.connections, [&config.managesieve.listen, &none]),
    ];
    let of = |(each, addresses): (usize, [&Vec<_>; 2])| each * addresses.map(Vec::len).iter().sum::<usize>();
    listeners.into_iter().map(of).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_limit_reserves_descriptors_for_stores() {
        assert_eq!(left_for_connections(20_000, 200), 20_000 - 200 - DESCRIPTORS_RESERVED);
        assert_eq!(left_for_connections(1_000, 200), 500);
        assert_eq!(left_for_connections(usize::MAX, 10_000), usize::MAX - 10_000 - DESCRIPTORS_RESERVED);
        let config = Config::default();
        assert_eq!(configured_connections(&config), 3 * 2_000 + 2 * 50_000 + 2 * 5_000 + 1_000);
    }
}
