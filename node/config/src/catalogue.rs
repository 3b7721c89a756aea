//! The list of all settings. `sterna.example.toml` gives their names, defaults and descriptions, and the lists here
//! say where each can be set and when it applies.

use std::sync::LazyLock;

const EXAMPLE_FILE: &str = include_str!("../../sterna.example.toml");

/// Settings and sections that only a node's file can have, besides paths. They belong to the machine, or are needed
/// before the cluster's store is open or to restore it, or could lead a secret of the file to another server.
const OF_MACHINE: &[&str] = &[
    "server.host_name",
    "server.public_names",
    "server.data",
    "metadata",
    "log.format",
    "tls",
    "acme.enabled",
    "acme.challenge",
    "acme.account",
    "acme.directory",
    "acme.dns",
    "smtp.mx",
    "smtp.submission",
    "smtp.submissions",
    "smtp.lmtp",
    "sendmail",
    "imap.imap",
    "imap.imaps",
    "pop3.pop3",
    "pop3.pop3s",
    "managesieve.listen",
    "public.https",
    "public.http",
    "proxy_protocol.ports",
    "http",
    "monitoring",
    "cluster",
    "login.hash_memory_kib",
    "login.hash_threads",
    "dns",
    "scrub",
    "search.cache_octets",
    "bodies",
    "standby",
    "failover",
    "backup",
    "limits.session_octets",
];

/// The exceptions from [`OF_MACHINE`].
const OF_CLUSTER: &[&str] = &[
    "http.upload_origins",
    "http.cors_origins",
    "backup.interval_seconds",
    "backup.point_interval_seconds",
    "backup.octets_per_second",
    "backup.keep_last",
    "backup.keep_daily",
    "backup.keep_weekly",
    "backup.keep_monthly",
    "backup.second_place",
    "backup.saved_key",
];

/// Settings and sections of the cluster that a node reads only at its start. Every use of all others must follow
/// [`LiveConfig`](crate::LiveConfig).
const AT_START: &[&str] = &[
    "acme",
    "sharing.across_domains",
    "public.host_name",
    "public.imaps_port",
    "public.submissions_port",
    "public.calendar_host",
    "public.webmail",
    "public.webmail_url",
    "public.console",
    "public.jmap",
    "public.dav",
    "public.dav_port",
    "public.jmap_url",
    "scim.public",
    "push.enabled",
    "login.stored_hints",
    "policy.learning",
    "queue.entries",
    "trace.days",
    "trace.subjects",
    "reports.send",
    "repack.extra_octets",
    "search",
];

/// Settings that would give an administrator more than a role can: requests and queries to the nodes' own networks, changes
/// without a record, or the deletion of backups.
const NEEDS_TOKEN: &[&str] = &[
    "public.webmail_private_networks",
    "push.private_networks",
    "dkim.private_networks",
    "webhooks.private_networks",
    "webhooks.domain_private_networks",
    "import.private_networks",
    "login.sql",
    "outbound.loopback",
    "audit.days",
    "backup.keep_last",
    "backup.keep_daily",
    "backup.keep_weekly",
    "backup.keep_monthly",
];

/// Where a setting can be set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Only in a node's file.
    Machine,
    /// Also for the whole cluster.
    Cluster,
}

/// A value that is set as a whole. A list of tables, such as `outbound.route`, is one setting.
#[derive(Debug, Clone)]
pub struct Setting {
    /// Its path, such as `smtp.recipients`.
    pub key: String,
    /// Its default, unless it has none, or one that follows from other settings.
    pub default: Option<toml::Value>,
    /// A value in TOML. Empty for a list of tables.
    pub example: &'static str,
    /// What it does, with a line for each item of a list.
    pub description: String,
    /// Where it can be set.
    pub scope: Scope,
    /// Whether a change applies only after a restart.
    pub needs_restart: bool,
    /// Whether only the admin token may change it.
    pub needs_token: bool,
}

/// A section of the example file.
#[derive(Debug)]
pub struct Section {
    /// The header, such as `[smtp]`, or `[[outbound.route]]` for a list of tables.
    pub header: &'static str,
    /// The comment above the header.
    pub introduction: String,
    /// Its lines, grouped by the comment above them.
    pub entries: Vec<(String, Vec<Line>)>,
}

/// A line of the example file that sets a value.
#[derive(Debug)]
pub struct Line {
    /// The name within the section.
    pub name: &'static str,
    /// The value in TOML.
    pub value: &'static str,
    /// Whether the value is the default. Otherwise it is an example, in a comment.
    pub is_default: bool,
}

impl Section {
    /// Returns the header without its brackets.
    pub fn name(&self) -> &'static str {
        self.header.trim_matches(['[', ']'])
    }

    /// Returns all lines.
    pub fn lines(&self) -> impl Iterator<Item = &Line> {
        self.entries.iter().flat_map(|(_, lines)| lines)
    }
}

/// Returns the sections of the example file.
pub fn sections() -> Vec<Section> {
    let mut sections = Vec::<Section>::new();
    let mut comment = String::new();
    let mut current = 0;
    for whole in EXAMPLE_FILE.lines().skip_while(|line| !line.starts_with('[')) {
        let line = whole.trim_start_matches("# ");
        if section_of(line).is_some() {
            let introduction = std::mem::take(&mut comment);
            // Some tables have several examples.
            current = sections.iter().position(|one| one.header == line).unwrap_or(sections.len());
            if current == sections.len() {
                sections.push(Section { header: line, introduction, entries: Vec::new() });
            }
        } else if let Some((name, value)) = line.split_once(" = ").filter(|(name, _)| is_path(name)) {
            let section = &mut sections[current];
            let description = std::mem::take(&mut comment);
            if section.lines().all(|other| other.name != name) {
                let line = Line { name, value, is_default: line == whole };
                match section.entries.last_mut().filter(|_| description.is_empty()) {
                    Some((_, lines)) => lines.push(line),
                    None => section.entries.push((description, vec![line])),
                }
            }
        } else if let Some(text) = whole.strip_prefix('#').map(str::trim) {
            if !comment.is_empty() {
                comment.push(if text.starts_with("- ") { '\n' } else { ' ' });
            }
            comment += text.trim_start_matches("- ");
        }
    }
    sections
}

/// Returns all settings, in the order of the example file.
pub fn settings() -> &'static [Setting] {
    static SETTINGS: LazyLock<Vec<Setting>> = LazyLock::new(parse_settings);
    &SETTINGS
}

/// Returns the setting with this key.
pub fn setting(key: &str) -> Option<&'static Setting> {
    settings().iter().find(|setting| setting.key == key)
}

fn parse_settings() -> Vec<Setting> {
    let mut settings = Vec::new();
    for section in sections() {
        let name = section.name();
        if section.header.starts_with("[[") {
            let default = Some(toml::Value::Array(Vec::new()));
            settings.push(Setting { default, ..Setting::new(name.to_owned(), &section.introduction) });
            continue;
        }
        for (description, lines) in &section.entries {
            settings.extend(lines.iter().map(|line| Setting {
                default: line.value.parse().ok().filter(|_| line.is_default),
                example: line.value,
                ..Setting::new(format!("{name}.{}", line.name), description)
            }));
        }
    }
    settings
}

impl Setting {
    fn new(key: String, description: &str) -> Self {
        let is_in = |list: &[&str]| {
            let section = key.rsplit_once('.').map_or("", |(section, _)| section);
            list.contains(&key.as_str()) || list.contains(&section)
        };
        let is_of_machine = is_in(OF_MACHINE) && !is_in(OF_CLUSTER) || names_file(&key);
        Self {
            default: None,
            example: "",
            description: description.to_owned(),
            scope: if is_of_machine { Scope::Machine } else { Scope::Cluster },
            needs_restart: is_of_machine || is_in(AT_START),
            needs_token: is_in(NEEDS_TOKEN),
            key,
        }
    }
}

/// Returns whether a setting, or a field of its tables, is the path of a file.
pub(crate) fn names_file(name: &str) -> bool {
    name.ends_with("_file") || name.ends_with("authority")
}

/// Returns whether a field of a table is a secret.
pub(crate) fn names_secret(name: &str) -> bool {
    name.ends_with("password") || name.ends_with("secret")
}

/// Returns the name in a header such as `[acme]` or `[[login.ldap]]`.
pub(crate) fn section_of(line: &str) -> Option<&str> {
    let name = line.strip_prefix('[')?.strip_suffix(']')?.trim_matches(['[', ']', ' ']);
    is_path(name).then_some(name)
}

fn is_path(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|one| one.is_ascii_alphanumeric() || matches!(one, '_' | '.'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Config;

    #[test]
    fn lists_name_existing_settings() {
        let settings = settings();
        for name in [OF_MACHINE, OF_CLUSTER, AT_START, NEEDS_TOKEN].concat() {
            let is_named = |one: &Setting| one.key == name || one.key.starts_with(&format!("{name}."));
            assert!(settings.iter().any(is_named), "{name}");
        }
    }

    #[test]
    fn paths_and_listen_addresses_belong_to_machine() {
        let listeners = Config::default().client_listeners().map(|(key, _)| key);
        for setting in settings() {
            if setting.example.starts_with("\"/") || listeners.contains(&setting.key.as_str()) {
                assert_eq!(setting.scope, Scope::Machine, "{}", setting.key);
            }
        }
        for section in sections().iter().filter(|section| section.header.starts_with("[[")) {
            for line in section.lines() {
                assert_eq!(line.value.starts_with("\"/"), names_file(line.name), "{}", line.name);
            }
        }
    }
}
