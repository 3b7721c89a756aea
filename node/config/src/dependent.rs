//! Finds settings that have no effect, because a setting on which they depend is off.

use std::path::PathBuf;

use super::acme::AcmeSection;
use super::backup::{BackupSection, BackupStore};
use super::bodies::StoreKind;
use super::bucket::CredentialsSource;
use super::metadata::MetadataEngine;
use super::settings::Config;

/// The state of a setting that switches others off, whether it is in that state, and those others. Each of them comes
/// with whether it is set.
type Rule = (&'static str, bool, Vec<(&'static str, bool)>);

/// Returns a warning for each setting that is set in vain.
pub(super) fn warnings(config: &Config) -> Vec<String> {
    // A trial copy switches features off by itself.
    if config.is_trial {
        return Vec::new();
    }
    let usual = Config::default();
    let rules = [services(config, &usual), checks(config, &usual), storage(config), cluster(config, &usual)];
    let mut warnings = Vec::new();
    for (state, _, settings) in rules.into_iter().flatten().filter(|rule| rule.1) {
        let set = settings.into_iter().filter(|setting| setting.1);
        warnings.extend(set.map(|(name, _)| format!("{name} is ignored: {state}")));
    }
    warnings
}

fn services(config: &Config, usual: &Config) -> Vec<Rule> {
    let Config { public, acme, push, trace, search, .. } = config;
    // `sterna domain publish` uses `[acme.dns]` in any case.
    let has_acme = *acme != AcmeSection { dns: acme.dns.clone(), ..AcmeSection::default() };
    vec![
        (
            "public.https is empty",
            public.https.is_empty(),
            vec![
                ("public.console", public.console),
                ("public.jmap", public.jmap),
                ("scim.public", config.scim.public),
            ],
        ),
        (
            "public.webmail is false",
            !public.webmail,
            vec![("public.webmail_private_networks", !public.webmail_private_networks.is_empty())],
        ),
        ("acme.enabled is false", !acme.enabled, vec![("[acme]", has_acme)]),
        (
            "push.enabled is false",
            !push.enabled,
            vec![
                ("push.private_networks", !push.private_networks.is_empty()),
                ("push.authority", push.authority.is_some()),
            ],
        ),
        ("trace.days is 0", trace.days == 0, vec![("trace.octets", trace.octets != usual.trace.octets)]),
        (
            "search.index is false",
            !search.index,
            vec![("search.cache_octets", search.cache_octets != usual.search.cache_octets)],
        ),
        (
            "dkim.rotation_seconds is 0",
            config.dkim.rotation_seconds == 0,
            vec![("dkim.rotate_without_zone", config.dkim.rotate_without_zone)],
        ),
    ]
}

fn checks(config: &Config, usual: &Config) -> Vec<Rule> {
    let Config { policy, filters, doctor, .. } = config;
    vec![
        (
            "policy.enabled is false",
            !policy.enabled,
            vec![
                ("policy.dnswl", !policy.dnswl.is_empty()),
                ("policy.dbl", !policy.dbl.is_empty()),
                ("policy.arc_sealers", !policy.arc_sealers.is_empty()),
                ("policy.greylisting", policy.greylisting != usual.policy.greylisting),
            ],
        ),
        (
            "policy.dnsbl is empty",
            policy.dnsbl.is_empty(),
            vec![("policy.listed_clients", policy.listed_clients != usual.policy.listed_clients)],
        ),
        (
            "filters.learning.rspamd is not set",
            filters.learning.rspamd.is_none(),
            vec![("filters.learning.rspamd_password", filters.learning.rspamd_password.is_some())],
        ),
        ("doctor.daily is false", !doctor.daily, vec![("doctor.hour", doctor.hour != usual.doctor.hour)]),
    ]
}

fn storage(config: &Config) -> Vec<Rule> {
    let Config { bodies, backup, metadata, .. } = config;
    let is_unread = |source: &CredentialsSource, file: &Option<PathBuf>| {
        file.is_some() && *source != CredentialsSource::File
    };
    let is_bucket = !matches!(backup.store, BackupStore::Bodies | BackupStore::None | BackupStore::Folder);
    vec![
        (
            "backup.store is \"none\"",
            backup.store == BackupStore::None,
            vec![(
                "[backup]",
                *backup
                    != BackupSection {
                        interval_seconds: backup.interval_seconds,
                        point_interval_seconds: backup.point_interval_seconds,
                        store: BackupStore::None,
                        ..BackupSection::default()
                    },
            )],
        ),
        (
            "backup.store is \"bodies\"",
            backup.store == BackupStore::Bodies,
            vec![("backup.folder", backup.folder.is_some()), ("backup.bucket", backup.bucket.is_some())],
        ),
        (
            "backup.store is \"folder\"",
            backup.store == BackupStore::Folder,
            vec![("backup.bucket", backup.bucket.is_some()), ("backup.endpoint", backup.endpoint.is_some())],
        ),
        ("backup.store is not \"folder\"", is_bucket, vec![("backup.folder", backup.folder.is_some())]),
        (
            "backup.credentials is not \"file\"",
            is_bucket,
            vec![("backup.credentials_file", is_unread(&backup.credentials, &backup.credentials_file))],
        ),
        (
            "bodies.credentials is not \"file\"",
            bodies.store != StoreKind::Folder,
            vec![("bodies.credentials_file", is_unread(&bodies.credentials, &bodies.credentials_file))],
        ),
        (
            "metadata.move_to is not set",
            metadata.move_to.is_none(),
            vec![("metadata.new_prefix", metadata.new_prefix.is_some())],
        ),
    ]
}

fn cluster(config: &Config, usual: &Config) -> Vec<Rule> {
    let Config { cluster, metadata, failover, .. } = config;
    vec![
        (
            "metadata.engine is \"local\"",
            metadata.engine == MetadataEngine::Local && metadata.move_to.is_none(),
            vec![
                ("cluster.secret_file", cluster.secret_file.is_some()),
                ("cluster.region", cluster.region.is_some()),
            ],
        ),
        (
            "metadata.engine is not \"foundationdb\"",
            !metadata.involves(MetadataEngine::FoundationDb),
            vec![("cluster.primary_region", cluster.primary_region.is_some())],
        ),
        (
            "cluster.region is not set",
            cluster.region.is_none(),
            vec![("standby.bodies", config.standby.bodies.is_some())],
        ),
        (
            "failover.witness is not set",
            failover.witness.is_none(),
            vec![
                ("failover.secret_file", failover.secret_file.is_some()),
                ("failover.max_lag_seconds", failover.max_lag_seconds != usual.failover.max_lag_seconds),
            ],
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_without_effect_cause_warning() {
        let found = |text: &str| warnings(&Config::parse(text).expect("valid"));
        for (text, expected) in [
            ("[public]\nconsole = true", "public.console is ignored: public.https is empty"),
            ("[scim]\npublic = true", "scim.public is ignored: public.https is empty"),
            ("[acme]\ncontact = \"ann@a.example\"", "[acme] is ignored: acme.enabled is false"),
            ("[backup]\nfolder = \"/backup\"", "backup.folder is ignored: backup.store is \"bodies\""),
            ("[backup]\nstore = \"none\"\nkeep_last = 2", "[backup] is ignored: backup.store is \"none\""),
            (
                "[failover]\nsecret_file = \"s\"",
                "failover.secret_file is ignored: failover.witness is not set",
            ),
            (
                "[policy]\nlisted_clients = \"refuse\"",
                "policy.listed_clients is ignored: policy.dnsbl is empty",
            ),
        ] {
            assert_eq!(found(text), [expected]);
        }
        for text in ["", "[public]\nconsole = true\nhttps = [\"[::]:443\"]", "[acme.dns]\nwait_seconds = 1"] {
            assert_eq!(found(text), [""; 0], "{text}");
        }
    }
}
