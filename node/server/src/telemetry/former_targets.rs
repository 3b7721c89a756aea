//! Log filters name modules by their paths. A filter that was written for an earlier release, such as
//! `sterna_gateway::outbound=debug`, still selects the same code. All paths in the tables omit `sterna_`.

/// The path of a module when each layer was one crate, and its path in Sterna 0.3.
const FIRST_LAYOUT: &[(&str, &str)] = &[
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

/// A path in Sterna 0.3, and a path at which some of its code logs now.
const MOVED: &[(&str, &str)] = &[
    ("storage_stores", "storage_mail"),
    ("storage_stores::directory", "storage_directory"),
    ("storage_stores::bodies", "storage_bodies"),
    ("storage_stores::auxiliary", "storage_auxiliary"),
    ("storage_stores::spam", "storage_auxiliary::spam"),
    ("node_admin", "node_operations"),
    ("node_admin::http::audit_log", "node_operations::audit_log"),
    ("node_admin::http::dkim_tasks", "node_operations::dkim::tasks"),
    ("node_admin::http::api::webhook_events", "node_operations::webhooks::events"),
    ("node_admin::http::api::domain", "node_operations::domain_rules"),
    ("node_admin::http::api::account", "node_provision::account_mail"),
    ("node_admin::http::api::account", "node_provision::administration::account_change"),
    ("node_admin::http::api::account", "node_provision::administration::accounts"),
    ("node_admin::http::api::deleted_account", "node_provision::administration::accounts"),
    ("node_admin::http::api::alias", "node_provision::administration::aliases"),
    ("node_admin::http::api::group", "node_provision::administration::groups"),
    ("node_admin::http::api::role", "node_provision::administration::roles"),
    ("node_admin::http::api::credentials", "node_provision::administration::roles"),
    ("node_cluster::region_merge", "node_cluster::merge::own_past"),
    ("node_provision::execute", "node_provision::account_mail"),
];

const API: &str = "node_admin::http::api";

/// Modules that log and have moved into a folder: their parent in Sterna 0.3, the folder, and their names.
const GROUPED: &[(&str, &str, &str)] = &[
    ("storage_stores::directory", "storage_directory::addresses", "former_places resolve"),
    ("storage_stores::directory", "storage_directory::caching", "cache cache_invalidator"),
    ("storage_stores::directory", "storage_directory::domains", "dkim_keys domain"),
    ("node_cluster", "node_cluster::copies", "generation mirror old_copies standby"),
    ("node_cluster", "node_cluster::keys", "key_distribution key_file key_rotation"),
    ("node_cluster", "node_cluster::lifecycle", "moving startup workers"),
    ("node_cluster", "node_cluster::membership", "frontends node_sync renewal"),
    ("node_cluster", "node_cluster::merge", "region_merge"),
    ("node_server", "node_server::background", "mailbox_upkeep probes sampling spared_accounts"),
    (API, "node_admin::http::api::access", "app_password credentials devices login_link password"),
    (API, "node_admin::http::api::access", "password_link second_factor session single_sign_on tokens"),
    (API, "node_admin::http::api::domains", "dkim domain_alias relay_recipients scripts settings"),
    (API, "node_admin::http::api::flow", "quarantine queue queue_filter recall webhook"),
    (API, "node_admin::http::api::installation", "cluster region region_merge"),
    (API, "node_admin::http::api::mail", "deleted hold import mail_archive mail_export mail_import spam"),
    (API, "node_admin::http::api::people", "filter personal_alias share"),
];

/// Returns the filter with the present paths of the modules that it names.
pub(super) fn renamed(directives: &str) -> String {
    let mut result = Vec::new();
    for directive in directives.split(',') {
        let Some(text) = directive.trim_start().strip_prefix("sterna_") else {
            result.push((0, directive.to_owned()));
            continue;
        };
        let (path, rule) = text.split_at(text.find(['=', '[']).unwrap_or(text.len()));
        let path = FIRST_LAYOUT
            .iter()
            .find_map(|(former, later)| replace_module(path, former, later))
            .unwrap_or_else(|| path.to_owned());
        result.extend(present_paths(&path).iter().map(|one| (path.len(), format!("sterna_{one}{rule}"))));
    }
    // Of two directives with one path the later counts, and that must be the one that named the narrower module.
    result.sort_by_key(|(length, _)| *length);
    result.into_iter().map(|(_, directive)| directive).collect::<Vec<_>>().join(",")
}

/// Returns the path itself, and the paths of the code that has moved away from it. Like a filter, a path
/// selects all paths that begin with its text.
fn present_paths(path: &str) -> Vec<String> {
    let moved = MOVED.iter().map(|(former, present)| (former.to_string(), present.to_string()));
    let grouped = GROUPED.iter().flat_map(|(parent, folder, names)| {
        names.split(' ').map(move |name| (format!("{parent}::{name}"), format!("{folder}::{name}")))
    });
    let mut paths = vec![path.to_owned()];
    for (former, present) in moved.chain(grouped) {
        let found = match former.starts_with(path) {
            true => Some(present),
            false => replace_module(path, &former, &present),
        };
        let new = found.filter(|found| !paths.iter().any(|known| found.starts_with(known.as_str())));
        paths.extend(new);
    }
    paths
}

/// Replaces `former` with `present`, if the path is that module or one of its submodules.
fn replace_module(path: &str, former: &str, present: &str) -> Option<String> {
    let rest = path.strip_prefix(former)?;
    (rest.is_empty() || rest.starts_with(':')).then(|| format!("{present}{rest}"))
}
