//! Validates what the configuration's types cannot express: ranges of numbers and combinations of settings.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::ops::RangeInclusive;

use sterna_gateway_checks::blocklist::BlocklistConfig;
use sterna_gateway_checks::filters::{FilterConfig, FiltersConfig};
use sterna_gateway_login::password::{PASSWORD_HASH_MEMORY_KIB, PASSWORD_HASH_PASSES};

use super::bodies::{SEPARATE_GRACE_SECONDS, StoreKind};
use super::error::InvalidSetting;
use super::metadata::{MetadataEngine, NO_FOUNDATIONDB};
use super::sections::ClusterSection;
use super::settings::Config;
use super::{dependent, ldap, outbound_route, shared_credentials};

/// Returns all invalid settings.
pub(super) fn check(config: &Config) -> Vec<InvalidSetting> {
    let mut wrong: Vec<InvalidSetting> = numbers(config)
        .into_iter()
        .filter(|(_, value, bounds)| !bounds.contains(value))
        .map(|(key, value, bounds)| {
            (key, format!("{value} is not between {} and {}", bounds.start(), bounds.end()))
        })
        .collect();
    wrong.extend(check_combinations(config));
    wrong.extend(duplicate_addresses(config));
    wrong
}

/// Minimum idle timeouts that the RFCs require: RFC 9051 §5.4 for IMAP, RFC 1939 §3 for POP3.
const IMAP_SILENCE_SECONDS: u64 = 30 * 60;
const POP3_SILENCE_SECONDS: u64 = 10 * 60;

/// Maximum number of voters. Each commit waits for a majority of them. A larger group would tolerate more
/// simultaneous failures, but operators do not plan for that many.
const MOST_VOTERS: usize = 7;

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
const DAY_SECONDS: u64 = 24 * 60 * 60;

/// The name, value and allowed range of a numeric setting.
type Number = (&'static str, u64, RangeInclusive<u64>);

fn numbers(config: &Config) -> Vec<Number> {
    let FiltersConfig { rspamd, spamd, clamd, milter, outgoing: _, learning: _ } = &config.filters;
    let filters = [
        ("filters.rspamd.timeout_seconds", rspamd),
        ("filters.spamd.timeout_seconds", spamd),
        ("filters.clamd.timeout_seconds", clamd),
    ];
    let timeout =
        |(name, filter): (_, &Option<FilterConfig>)| Some((name, filter.as_ref()?.timeout_seconds, 1..=60));
    let milters = milter.iter().map(|one| ("filters.milter.timeout_seconds", one.timeout_seconds, 1..=300));
    let pauses = config.outbound.reply.iter().filter_map(|reply| reply.pause_seconds);
    let pauses = pauses.map(|seconds| ("outbound.reply.pause_seconds", seconds, 1..=DAY_SECONDS));
    let filters = filters.into_iter().filter_map(timeout).chain(milters);
    filters.chain(pauses).chain(service_numbers(config)).chain(storage_numbers(config)).collect()
}

/// Returns the numeric settings of protocols, logins and keys.
fn service_numbers(config: &Config) -> Vec<Number> {
    let smtp = &config.smtp;
    let imap = &config.imap;
    let pop3 = &config.pop3;
    let login = &config.login;
    let connections = 1..=1_000_000;
    vec![
        ("server.shutdown_grace_seconds", config.server.shutdown_grace_seconds, 0..=3600),
        ("dkim.rotation_seconds", config.dkim.rotation_seconds, 0..=3650 * DAY_SECONDS),
        ("dkim.retired_seconds", config.dkim.retired_seconds, 1..=365 * DAY_SECONDS),
        ("dkim.name_server_port", config.dkim.name_server_port.into(), 1..=65_535),
        ("scim.max_suspensions_percent", config.scim.max_suspensions_percent.into(), 0..=100),
        ("doctor.hour", config.doctor.hour.into(), 0..=23),
        ("server.closing_delay_seconds", config.server.closing_delay_seconds, 0..=3600),
        ("smtp.message_octets", smtp.message_octets, 64 * KIB..=GIB),
        // RFC 5321 §4.5.3.1.8 requires at least 100.
        ("smtp.recipients", smtp.recipients as u64, 100..=10_000),
        ("smtp.recipients_per_day", smtp.recipients_per_day.into(), 1..=u32::MAX.into()),
        ("smtp.recipients_per_hour", smtp.recipients_per_hour.into(), 1..=u32::MAX.into()),
        ("smtp.connections", smtp.connections as u64, connections.clone()),
        ("smtp.connections_per_source", smtp.connections_per_source as u64, connections.clone()),
        ("imap.connections", imap.connections as u64, connections.clone()),
        ("imap.connections_per_source", imap.connections_per_source as u64, connections.clone()),
        ("pop3.connections", pop3.connections as u64, connections.clone()),
        ("pop3.connections_per_source", pop3.connections_per_source as u64, connections.clone()),
        ("managesieve.connections", config.managesieve.connections as u64, connections.clone()),
        (
            "managesieve.connections_per_source",
            config.managesieve.connections_per_source as u64,
            connections.clone(),
        ),
        ("public.connections", config.public.connections() as u64, connections.clone()),
        ("public.connections_per_source", config.public.connections_per_source() as u64, connections),
        ("acme.dns.wait_seconds", config.acme.dns.wait_seconds, 0..=3600),
        ("public.dav_port", config.public.https_port().into(), 1..=65_535),
        ("public.imaps_port", config.public.imaps_port.into(), 1..=65_535),
        ("public.submissions_port", config.public.submissions_port.into(), 1..=65_535),
        ("login.hash_memory_kib", login.hash_memory_kib.into(), 8 * KIB..=PASSWORD_HASH_MEMORY_KIB.into()),
        ("login.hash_passes", login.hash_passes.into(), 1..=PASSWORD_HASH_PASSES.into()),
        ("login.hash_threads", login.hash_threads as u64, 1..=1024),
        ("login.cache_seconds", login.cache_seconds, 1..=7 * DAY_SECONDS),
        ("login.password_characters", login.password_characters as u64, 8..=128),
        ("login.unconfirmed_days", login.unconfirmed_days, 14..=366),
        ("login.cut_off_seconds", login.cut_off_seconds, 0..=7 * DAY_SECONDS),
        ("outbound.port", config.outbound.port.into(), 1..=65_535),
        ("outbound.connections", config.outbound.connections as u64, 1..=10_000),
        (
            "outbound.connections_per_destination",
            config.outbound.connections_per_destination as u64,
            1..=1000,
        ),
    ]
}

/// Returns the numeric settings of the queue, the stores, the backups and `[limits]`.
fn storage_numbers(config: &Config) -> Vec<Number> {
    let queue = &config.queue;
    let bodies = &config.bodies;
    let limits = &config.limits;
    vec![
        ("queue.first_retry_seconds", queue.first_retry_seconds, 1..=DAY_SECONDS),
        ("queue.longest_retry_seconds", queue.longest_retry_seconds, 1..=DAY_SECONDS),
        ("queue.delay_notice_seconds", queue.delay_notice_seconds, 1..=30 * DAY_SECONDS),
        ("queue.lifetime_seconds", queue.lifetime_seconds, 1..=30 * DAY_SECONDS),
        ("queue.held_junk_seconds", queue.held_junk_seconds, 1..=3650 * DAY_SECONDS),
        ("repack.age_seconds", config.repack.age_seconds, 1..=3650 * DAY_SECONDS),
        ("repack.octets_per_second", config.repack.octets_per_second, 10_000..=1024 * GIB),
        ("repack.extra_octets", config.repack.extra_octets, MIB..=GIB * GIB),
        ("scrub.interval_seconds", config.scrub.interval_seconds, 1..=3650 * DAY_SECONDS),
        ("scrub.octets_per_second", config.scrub.octets_per_second, 10_000..=1024 * GIB),
        ("audit.days", config.audit.days, 0..=36500),
        ("trace.days", config.trace.days, 0..=3650),
        ("trace.octets", config.trace.octets, MIB..=1024 * GIB),
        ("metadata.cache_octets", config.metadata.cache_octets.unwrap_or(MIB), MIB..=1024 * GIB),
        ("search.cache_octets", config.search.cache_octets, MIB..=1024 * GIB),
        ("queue.entries", queue.entries as u64, 1..=100_000),
        ("bodies.connect_timeout_seconds", bodies.connect_timeout_seconds, 1..=60),
        ("bodies.timeout_seconds", bodies.timeout_seconds, 1..=300),
        ("bodies.requests", bodies.requests as u64, 1..=1000),
        ("bodies.away_octets", bodies.away_octets, 0..=1024 * GIB),
        ("bodies.staging_octets", bodies.staging_octets as u64, 4 * KIB..=MIB),
        ("bodies.segment_octets", bodies.segment_octets as u64, MIB..=256 * MIB),
        ("bodies.segment_age_seconds", bodies.segment_age_seconds, 1..=DAY_SECONDS),
        ("bodies.cache_octets", bodies.cache_octets, MIB..=1024 * GIB),
        ("bodies.disk_cache_octets", bodies.disk_cache_octets, 0..=1024 * GIB),
        (
            "bodies.grace_seconds",
            bodies.grace_seconds.unwrap_or(SEPARATE_GRACE_SECONDS),
            60..=365 * DAY_SECONDS,
        ),
        ("standby.octets_per_second", config.standby.octets_per_second, 0..=1024 * GIB),
        ("failover.max_lag_seconds", config.failover.max_lag_seconds, 30..=DAY_SECONDS),
        ("backup.interval_seconds", config.backup.interval_seconds, 0..=365 * DAY_SECONDS),
        ("backup.point_interval_seconds", config.backup.point_interval_seconds, 0..=DAY_SECONDS),
        ("backup.octets_per_second", config.backup.octets_per_second, 0..=1024 * GIB),
        ("backup.keep_last", config.backup.keep_last as u64, 1..=100_000),
        ("backup.keep_daily", config.backup.keep_daily as u64, 0..=100_000),
        ("backup.keep_weekly", config.backup.keep_weekly as u64, 0..=100_000),
        ("backup.keep_monthly", config.backup.keep_monthly as u64, 0..=100_000),
        ("limits.session_octets", limits.session_octets as u64, 64 * MIB..=1024 * GIB),
        ("limits.command_timeout_seconds", limits.command_timeout_seconds, 1..=DAY_SECONDS),
        ("limits.login_timeout_seconds", limits.login_timeout_seconds, 1..=3600),
        ("limits.write_timeout_seconds", limits.write_timeout_seconds, 1..=3600),
    ]
}

/// Returns warnings about settings that are valid but violate an RFC or have no effect.
pub(super) fn warnings(config: &Config) -> Vec<String> {
    let given = config.limits.command_timeout_seconds;
    let demands = [
        (
            "IMAP",
            !(config.imap.imap.is_empty() && config.imap.imaps.is_empty()),
            IMAP_SILENCE_SECONDS,
            "RFC 9051 §5.4",
        ),
        (
            "POP3",
            !(config.pop3.pop3.is_empty() && config.pop3.pop3s.is_empty()),
            POP3_SILENCE_SECONDS,
            "RFC 1939 §3",
        ),
    ];
    let broken = demands.into_iter().filter(|(_, is_served, least, _)| *is_served && given < *least);
    let silences = broken.map(|(protocol, _, least, source)| {
        format!("limits.command_timeout_seconds is {given}: {protocol} requires an idle timeout of at least {least} ({source})")
    });
    let ignored = config.bodies.ignored_settings().into_iter().chain(config.metadata.ignored_settings());
    let ignored = ignored.chain(config.proxy_protocol.ignored_settings()).chain(dependent::warnings(config));
    let ignored = ignored.chain(config.public.port_warning());
    let negative = config.policy.dnsbl.iter().filter(|list| list.score < 0.0);
    let ignored = ignored.chain(negative.map(|list| {
        format!(
            "the negative score of {} in policy.dnsbl is ignored: allow lists belong in policy.dnswl",
            list.name()
        )
    }));
    let ignored = ignored.chain(same_names(&config.policy.dnsbl)).chain(same_names(&config.policy.dnswl));
    let ignored = ignored.chain(same_names(&config.policy.dbl));
    let routes = outbound_route::warnings(&config.outbound.route).into_iter();
    let routes = routes.chain(ldap::warnings(&config.login.ldap));
    let routes = routes.chain(config.login.sql.iter().filter_map(|table| table.warning()));
    let FiltersConfig { rspamd, spamd, clamd, milter, outgoing, learning: _ } = &config.filters;
    let has_no_filter =
        *outgoing && rspamd.is_none() && spamd.is_none() && clamd.is_none() && milter.is_empty();
    let ignored = ignored.chain(
        has_no_filter.then(|| "filters.outgoing is ignored: no filter is set in [filters]".to_owned()),
    );
    let cluster = short_grace(config).into_iter().chain(even_voters(config));
    silences.chain(ignored).chain(cluster).chain(routes).chain(shared_credentials::warnings(config)).collect()
}

/// Returns a warning for each DNS list that has the name of an earlier one.
fn same_names(lists: &[BlocklistConfig]) -> impl Iterator<Item = String> {
    let is_repeated = |at: &usize| lists[..*at].iter().any(|other| other.name() == lists[*at].name());
    let warning =
        |at: usize| format!("several DNS lists are called {}: give each a `name`", lists[at].name());
    (0..lists.len()).filter(is_repeated).map(warning)
}

/// Returns a warning if the number of voters is even.
fn even_voters(config: &Config) -> Option<String> {
    let count = config.cluster.voters.len();
    (count > 0 && count.is_multiple_of(2))
        .then(|| format!("cluster.voters names {count} nodes: {} tolerate just as many failures", count - 1))
}

/// Returns a warning if `bodies.grace_seconds`, the delay before unreferenced bodies are deleted, is too
/// short for backups. Bodies could then be deleted while a backup from the last 30 days still needs them.
fn short_grace(config: &Config) -> Option<String> {
    let given = config.bodies.grace_seconds.filter(|given| *given < SEPARATE_GRACE_SECONDS)?;
    config.has_separate_bodies().then(|| {
        format!(
            "bodies.grace_seconds is {given}: a backup that is older than this cannot be restored completely, because \
             the bucket or shared folder no longer has all message bodies. Remove the setting to keep them for 30 days"
        )
    })
}

/// Returns a warning if the host name has no domain.
pub(super) fn short_host_name(config: &Config) -> Option<String> {
    let name = config.host_name();
    let text = || {
        format!(
            "host name {name} is not fully qualified: set server.host_name, for example to mail.example.org"
        )
    };
    (!name.as_str().contains('.')).then(text)
}

fn check_combinations(config: &Config) -> Vec<InvalidSetting> {
    let mut wrong = Vec::new();
    if config.metadata.involves(MetadataEngine::FoundationDb) && !cfg!(feature = "foundationdb") {
        wrong.push(("metadata.engine", NO_FOUNDATIONDB.into()));
    }
    if let Err(error) = config.metadata.foundationdb().check_prefix() {
        wrong.push(("metadata.prefix", error.to_string()));
    }
    match (&config.tls.certificate, &config.tls.key) {
        (Some(_), None) => wrong.push(("tls.certificate", "set tls.key too".into())),
        (None, Some(_)) => wrong.push(("tls.key", "set tls.certificate too".into())),
        _ => {}
    }
    let message = config.smtp.message_octets;
    let budget = config.limits.session_octets as u64;
    if message > budget / 2 {
        let text = format!("{message} is more than half of limits.session_octets");
        wrong.push(("smtp.message_octets", text));
    }
    if config.queue.first_retry_seconds > config.queue.longest_retry_seconds {
        let longest = config.queue.longest_retry_seconds;
        wrong.push((
            "queue.first_retry_seconds",
            format!("is greater than queue.longest_retry_seconds ({longest})"),
        ));
    }
    for list in config.policy.dnswl.iter().filter(|list| !(0.0..=100.0).contains(&list.score)) {
        wrong.push((
            "policy.dnswl.score",
            format!("{} is not between 0 and 100: it is subtracted", list.score),
        ));
    }
    for list in config.policy.dbl.iter().filter(|list| !(0.0..=100.0).contains(&list.score)) {
        wrong.push(("policy.dbl.score", format!("{} is not between 0 and 100", list.score)));
    }
    if !(1.0..=100.0).contains(&config.policy.junk_score) {
        wrong.push(("policy.junk_score", format!("{} is not between 1 and 100", config.policy.junk_score)));
    }
    if !(0.0..=100.0).contains(&config.policy.unknown_sender_score) {
        let score = config.policy.unknown_sender_score;
        wrong.push(("policy.unknown_sender_score", format!("{score} is not between 0 and 100")));
    }
    for device in &config.policy.device {
        wrong.extend(device.problems().into_iter().map(|problem| ("policy.device", problem)));
    }
    for gateway in &config.policy.gateway {
        wrong.extend(gateway.problems().into_iter().map(|problem| ("policy.gateway", problem)));
    }
    let routes = outbound_route::conflicts(&config.outbound.route, config.outbound.ipv6);
    wrong.extend(routes.into_iter().map(|problem| ("outbound.route", problem)));
    if !config.login.console_passwords
        && config.login.oidc.iter().all(|provider| provider.console().is_none())
    {
        wrong.push(("login.console_passwords", "needs a [[login.oidc]] table with console_url".into()));
    }
    let repeated = ldap::repeated_source(&config.login.ldap);
    wrong.extend(repeated.map(|name| ("login.ldap", format!("two sync tables have the name {name:?}"))));
    wrong.extend(config.acme.check());
    wrong.extend(config.public.check());
    wrong.extend(config.http.cors_origins.iter().filter_map(|origin| cors_origin(origin)));
    wrong.extend(config.bodies.wrong_bucket());
    wrong.extend(config.standby.wrong(&config.bodies));
    wrong.extend(config.failover.wrong(config.has_raft_region()));
    wrong.extend(config.backup.wrong());
    wrong.extend(config.proxy_protocol.check(&client_ports(config)));
    wrong.extend(level(&config.log.level));
    wrong.extend(cluster(config));
    wrong.extend(voters(&config.cluster));
    wrong.extend(standby(&config.cluster));
    wrong.extend(frontend(config));
    wrong.extend(config.metadata.wrong_move());
    wrong.extend(on_foundationdb(config));
    wrong.extend(shared_bodies(config));
    wrong
}

/// Checks that an origin is written as browsers send it (RFC 6454 §6.2).
fn cors_origin(origin: &str) -> Option<InvalidSetting> {
    let written = url::Url::parse(origin).ok().and_then(|url| {
        let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
        Some(format!("{}://{}{port}", url.scheme(), url.host_str().filter(|host| !host.contains('*'))?))
    });
    let problem = match written {
        Some(written) if written.eq_ignore_ascii_case(origin) => return None,
        Some(written) => format!("{origin:?} is not an origin: write {written:?}"),
        None => format!("{origin:?} is not an origin, such as \"https://webmail.example.org\""),
    };
    Some(("http.cors_origins", problem))
}

fn cluster(config: &Config) -> Option<InvalidSetting> {
    let metadata = &config.metadata;
    match config.cluster.listen.is_empty() {
true if metadata.engine == MetadataEngine::Raft => Some(("metadata.engine", "\"raft\" needs cluster.listen".into())),
false if metadata.involves(MetadataEngine::Local) => Some(("cluster.listen", "is allowed only with metadata.engine = \"raft\" or \"foundationdb\", and not for a move to \"local\"".into())),
false if config.cluster.address.is_none() => Some((
            "cluster.listen",
            "needs cluster.address, the address at which other nodes reach this one".into(),
        )),
        _ => None,
    }
}

/// Checks the section `[cluster]` of a node that uses FoundationDB, or moves there.
fn on_foundationdb(config: &Config) -> Option<InvalidSetting> {
    let Config { metadata, cluster, .. } = config;
    let (setting, problem) = match metadata.move_to {
        _ if !metadata.involves(MetadataEngine::FoundationDb) => return None,
        Some(MetadataEngine::Raft) if cluster.voters.is_empty() => {
            ("metadata.move_to", "\"raft\" needs cluster.voters")
        }
        Some(_) if cluster.standby => ("cluster.standby", "must be off during a move"),
        _ if !cluster.listen.is_empty() && cluster.region.is_some() && cluster.primary_region.is_none() => {
            ("cluster.region", "needs cluster.primary_region with FoundationDB")
        }
        _ => return None,
    };
    Some((setting, problem.into()))
}

/// Checks the list of voters.
fn voters(cluster: &ClusterSection) -> Option<InvalidSetting> {
    let ClusterSection { listen, voters, secret_file, .. } = cluster;
    let different: HashSet<_> = voters.iter().collect();
    let problem = match voters.len() {
        0 => return None,
        _ if listen.is_empty() => "needs cluster.listen and metadata.engine = \"raft\"".into(),
        _ if secret_file.is_none() => "needs cluster.secret_file, with the same secret on all nodes".into(),
        count if count > MOST_VOTERS => format!("{count} nodes: at most {MOST_VOTERS} can vote"),
        count if different.len() < count => "names a node twice".into(),
        _ => return None,
    };
    Some(("cluster.voters", problem))
}

/// Checks that a standby names its region.
fn standby(cluster: &ClusterSection) -> Option<InvalidSetting> {
    (cluster.standby && cluster.region.is_none())
        .then(|| ("cluster.standby", "needs cluster.region, different from the voters' region".into()))
}

/// Checks that a frontend can join automatically at each start, and that no setting requires it to store
/// data.
fn frontend(config: &Config) -> Option<InvalidSetting> {
    let ClusterSection { frontend, voters, address, standby, secret_file, .. } = &config.cluster;
    let needs_voters = config.metadata.engine != MetadataEngine::FoundationDb;
    let problem = match address {
        _ if !frontend => return None,
        _ if needs_voters && voters.is_empty() => {
            "needs cluster.voters, the nodes whose cluster it joins at each start"
        }
        _ if !needs_voters && secret_file.is_none() => {
            "needs cluster.secret_file, with which it joins at each start"
        }
        Some(own) if voters.contains(own) => "this node is in cluster.voters, and a frontend cannot vote",
        _ if *standby => "a standby keeps a copy of all metadata, and a frontend stores nothing",
        _ => return None,
    };
    Some(("cluster.frontend", problem.into()))
}

/// Checks that nodes with shared metadata also share the storage for bodies.
fn shared_bodies(config: &Config) -> Option<InvalidSetting> {
    let (setting, name) = match config.metadata.engine {
        MetadataEngine::Local => ("metadata.move_to", config.metadata.move_to?.name()),
        engine => ("metadata.engine", engine.name()),
    };
    let is_own = config.bodies.store == StoreKind::Folder && config.bodies.folder.is_none();
    let text = || format!("{name:?} needs a bucket, or a bodies.folder that all nodes share");
    is_own.then(|| (setting, text()))
}

/// Checks the log filter. A single word must be a level; a module's name without a level is rejected.
fn level(text: &str) -> Option<InvalidSetting> {
    let lone_word = |part: &&str| !part.contains(['=', '[']) && part.parse::<tracing::Level>().is_err();
    if let Some(word) = text.split(',').map(str::trim).filter(|part| *part != "off").find(lone_word) {
        return Some((
            "log.level",
            format!("{word:?} is not a log level: use error, warn, info, debug, trace or off"),
        ));
    }
    let parsed = tracing_subscriber::EnvFilter::builder().parse(text);
    parsed.err().map(|error| ("log.level", format!("{text:?}: {error}")))
}

fn client_ports(config: &Config) -> Vec<u16> {
    config.client_listeners().into_iter().flat_map(|(_, addresses)| addresses).map(SocketAddr::port).collect()
}

/// Returns listen addresses that are used more than once. Port 0 may be repeated.
fn duplicate_addresses(config: &Config) -> Vec<InvalidSetting> {
    let mut seen = HashSet::new();
    let mut wrong = Vec::new();
    for (key, address) in config.listen_addresses() {
        if address.port() != 0 && !seen.insert(address) {
            wrong.push((key, format!("{address} is used twice")));
        }
    }
    wrong
}
