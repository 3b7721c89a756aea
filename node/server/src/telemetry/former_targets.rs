//! Log filters name modules by their paths. A filter that was written when each layer was one crate, such as
//! `sterna_gateway::outbound=debug`, still selects the same code.

/// The former path of a module, and its present one. Both omit `sterna_`.
const MOVED: &[(&str, &str)] = &[
    ("storage::wal", "storage_kv::wal"),
    ("storage::kv", "storage_kv"),
    ("storage::durable_fs", "storage_kv::durable_fs"),
    ("storage::raft", "storage_raft"),
    ("storage::cluster", "storage_raft::cluster"),
    ("storage::bodies", "storage_stores::bodies"),
    ("storage::directory", "storage_stores::directory"),
    ("storage::mailstore", "storage_stores::mailstore"),
    ("storage::queue", "storage_stores::queue"),
    ("storage::certificates", "storage_stores::auxiliary::certificates"),
    ("storage::counters", "storage_stores::auxiliary::counters"),
    ("storage::doctor", "storage_stores::auxiliary::doctor"),
    ("storage::observations", "storage_stores::auxiliary::observations"),
    ("storage::policy_cache", "storage_stores::auxiliary::policy_cache"),
    ("storage::reports", "storage_stores::auxiliary::reports"),
    ("storage::trace", "storage_stores::auxiliary::trace"),
    ("storage::backup", "storage_transfer::backup"),
    ("storage::standby", "storage_transfer::standby"),
    ("storage::migrate", "storage_transfer::migrate"),
    ("gateway::net", "gateway_net"),
    ("gateway::dns", "gateway_net::dns"),
    ("gateway::budget", "gateway_net::budget"),
    ("gateway::log_rate_limit", "gateway_net::log_rate_limit"),
    ("gateway::message", "gateway_message"),
    ("gateway::documents", "gateway_message::documents"),
    ("gateway::sieve", "gateway_sieve"),
    ("gateway::login", "gateway_login"),
    ("gateway::smtp", "gateway_smtp"),
    ("gateway::checks", "gateway_checks"),
    ("gateway::filters", "gateway_checks::filters"),
    ("gateway::inbound", "gateway_delivery::inbound"),
    ("gateway::deliver", "gateway_delivery::deliver"),
    ("gateway::scripts", "gateway_delivery::scripts"),
    ("gateway::queue", "gateway_delivery::queue"),
    ("gateway::outbound", "gateway_delivery::outbound"),
    ("gateway::mta_sts", "gateway_delivery::mta_sts"),
    ("gateway::reports", "gateway_delivery::reports"),
    ("gateway::trace", "gateway_delivery::trace"),
    ("gateway::backup", "gateway_delivery::backup_mx"),
    ("gateway::search", "node_mailbox::search"),
    ("node::body_stream", "node_mailbox::body_stream"),
    ("node::imap", "node_imap"),
    ("node::pop3", "node_pop3"),
    ("node::managesieve", "node_managesieve"),
    ("node::jmap", "node_jmap"),
    ("node::web_push", "node_jmap::web_push"),
    ("node::config", "node_config"),
    ("node::data_folder", "node_config::data_folder"),
    ("node::cluster_key", "node_config::cluster_key"),
    ("node::cluster", "node_cluster"),
    ("node::mail_hosts", "node_cluster::mail_hosts"),
    ("node::http", "node_admin::http"),
    ("node::console", "node_admin::console"),
    ("node::doctor", "node_admin::doctor"),
    ("node::acme", "node_admin::acme"),
    ("node::backups", "node_admin::backups"),
    ("node::metrics", "node_admin::metrics"),
    ("node::client_setup", "node_admin::client_setup"),
    ("node::host_records", "node_admin::host_records"),
    ("node::tls_policy", "node_admin::tls_policy"),
    ("node::mail_sources", "node_import"),
    ("node::server", "node_server"),
    ("node::migrate", "node_server::migrate"),
    ("node::telemetry", "node_server::telemetry"),
];

/// Returns the filter with present paths in place of former ones.
pub(super) fn renamed(directives: &str) -> String {
    let rename = |directive: &str| {
        let path = directive.trim_start().strip_prefix("sterna_")?;
        MOVED.iter().find_map(|(former, present)| {
            let rest = path.strip_prefix(former)?;
            (rest.is_empty() || rest.starts_with([':', '=', '['])).then(|| format!("sterna_{present}{rest}"))
        })
    };
    let directives = directives.split(',').map(|one| rename(one).unwrap_or_else(|| one.to_owned()));
    directives.collect::<Vec<_>>().join(",")
}
