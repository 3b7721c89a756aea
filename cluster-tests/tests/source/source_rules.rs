//! Rules for the source tree that no compiler checks: the dependencies between the layers, unsafe code, and the lists of
//! the files that read the wall clock or remove folders.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The top-level folders that contain packages.
const FOLDERS: [&str; 4] = ["storage", "gateway", "node", "cluster-tests"];

pub(super) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package is in the workspace").to_owned()
}

fn rust_files(folder: &Path, found: &mut Vec<PathBuf>) {
    let Ok(entries) = fs::read_dir(folder) else { return };
    for entry in entries.flatten() {
        let path = entry.path();
        if path.is_dir() && !path.ends_with("fuzz") && !path.ends_with("node_modules") {
            rust_files(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Returns path and text of all source files below these folders. The fuzz package is left out.
pub(super) fn sources(folders: &[&str]) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for folder in folders {
        rust_files(&root().join(folder), &mut found);
    }
    found.sort();
    assert!(!found.is_empty(), "no sources found below {}", root().display());
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).expect("a source file is UTF-8");
        (path.strip_prefix(root()).expect("below the root").display().to_string(), text)
    };
    found.into_iter().map(read).collect()
}

/// Returns the names of all functions without type parameters, such as tests.
pub(super) fn function_names() -> HashSet<String> {
    let mut names = HashSet::new();
    for (_, text) in sources(&FOLDERS) {
        let signatures = text.split("fn ").skip(1).filter_map(|rest| rest.split_once('('));
        names.extend(signatures.map(|(name, _)| name.to_owned()));
    }
    names
}

/// Panics with the list of offenders, unless the list is empty.
pub(super) fn offenders(found: impl Iterator<Item = String>) {
    let found: Vec<String> = found.collect();
    assert!(found.is_empty(), "\n{}", found.join("\n"));
}

#[test]
fn storage_contains_no_protocol_code() {
    let words = ["smtp", "imap", "pop3", "hyper::", "axum", "tokio::net"];
    let code = |line: &str| !line.trim_start().starts_with("//");
    offenders(sources(&["storage"]).into_iter().flat_map(|(path, text)| {
        let hits = text.lines().enumerate().filter(|(_, line)| {
            // An account's setting names the protocol that it is for.
            let lower = line.replace("pop3_junk", "").replace("Let POP3 download", "").to_ascii_lowercase();
            code(line) && words.iter().any(|word| lower.contains(word))
        });
        hits.map(|(number, line)| format!("{path}:{}: {}", number + 1, line.trim())).collect::<Vec<_>>()
    }));
}

#[test]
fn gateway_does_not_depend_on_node() {
    let words = ["imap::", "pop3::", "axum", "sterna_node"];
    offenders(sources(&["gateway"]).into_iter().flat_map(|(path, text)| {
        let hits = text.lines().enumerate().filter(|(_, line)| words.iter().any(|word| line.contains(word)));
        hits.map(|(number, line)| format!("{path}:{}: {}", number + 1, line.trim())).collect::<Vec<_>>()
    }));
}

fn manifest(package: &str) -> String {
    fs::read_to_string(root().join(package).join("Cargo.toml")).expect("a Cargo.toml")
}

/// Returns the folders of the workspace's packages, in the order of the layers.
fn members() -> Vec<String> {
    let workspace = manifest("");
    let list = workspace.split_once("members = [").and_then(|(_, rest)| rest.split_once(']'));
    list.expect("the members").0.split('"').skip(1).step_by(2).map(str::to_owned).collect()
}

#[test]
fn packages_use_only_lower_layers() {
    let layers: Vec<String> = members().into_iter().filter(|one| !one.starts_with("cluster-tests")).collect();
    let upward = layers.iter().enumerate().flat_map(|(place, package)| {
        let manifest = manifest(package);
        let is_used = move |higher: &&String| {
            let name = format!("\nsterna-{}", higher.replace('/', "-"));
            manifest.contains(&format!("{name}.")) || manifest.contains(&format!("{name} "))
        };
        layers[place..].iter().filter(is_used).map(move |higher| format!("{package} uses {higher}"))
    });
    offenders(upward);
}

#[test]
fn protocols_do_not_use_each_other() {
    let protocols = ["imap", "pop3", "managesieve", "jmap", "dav"];
    for (user, used) in protocols.iter().flat_map(|user| protocols.map(|used| (user, used))) {
        let is_used = manifest(&format!("node/{user}")).contains(&format!("\nsterna-node-{used}"));
        assert!(!is_used, "{user} uses {used}: move what they share to node/mailbox or node/driver");
    }
}

#[test]
fn unsafe_code_is_limited_to_ffi_packages() {
    let may: Vec<_> =
        members().into_iter().filter(|one| !manifest(one).contains("[lints]\nworkspace = true")).collect();
    assert_eq!(
        may,
        [
            "storage/fdb-client",
            "node/allocator",
            "cluster-tests/fdb-double",
            "cluster-tests/simulator/kernel",
            "cluster-tests/fuzz"
        ],
        "only these may use `unsafe`"
    );
    let lax = may.into_iter().filter(|one| !manifest(one).contains("undocumented_unsafe_blocks = \"deny\""));
    offenders(lax.map(|one| format!("{one}: does not deny undocumented_unsafe_blocks")));
}

/// Files that may read the wall clock, each with its reason. The list is checked because the expiry of stored
/// data must depend on the store's own clock, not on the wall clock (`docs/develop/decisions.md#store-clock`).
const WALL_CLOCK: &[(&str, &str)] = &[
    ("storage/types/src/time.rs", "defines `Timestamp::now`"),
    ("node/src/cli/dispatch.rs", "the deadline of `--not-after`"),
    ("node/src/demo/company/fill.rs", "dates of the demo's mail and events, for display"),
    ("storage/types/src/ids.rs", "queue ids, which contain the time"),
    ("storage/kv/src/clock_sync.rs", "starts the store's clock"),
    ("storage/directory/src/domains/domain.rs", "when a domain was created, for display"),
    ("storage/directory/src/accounts/account.rs", "when an account was created, for display"),
    ("storage/directory/src/addresses/personal_alias.rs", "converts an expiry to the store's clock"),
    ("node/admin/src/http/api/people/personal_alias.rs", "when an alias expires, for display"),
    ("storage/directory/src/records/scim.rs", "when a resource was created and changed, for display"),
    ("storage/directory/src/groups/group.rs", "when a group was created, for display"),
    ("storage/directory/src/groups/group_members.rs", "when a member was added, for display"),
    ("storage/directory/src/listing.rs", "the hour in the state of a large domain"),
    ("gateway/smtp/src/driver.rs", "the latest time of release that a client may name"),
    ("storage/mail/src/queue/clock_lag.rs", "the lag of the store clock, which it confirms"),
    ("storage/mail/src/mailstore/commands/hold.rs", "the history of legal holds, for display"),
    ("gateway/delivery/src/queue/release.rs", "the time of release, for display; can only delay a release"),
    ("gateway/delivery/src/withheld/release.rs", "queue ids; return paths that expire"),
    (
        "gateway/delivery/src/withheld/restored.rs",
        "the time of a hold; whether scheduled mail may have been sent",
    ),
    ("gateway/delivery/src/scripts/mail_filter.rs", "return paths that expire"),
    ("gateway/delivery/src/scripts/notices.rs", "Date"),
    ("gateway/delivery/src/inbound/meeting_mail.rs", "Date"),
    ("gateway/delivery/src/deliver/rule_actions.rs", "queue ids"),
    ("gateway/delivery/src/queue/groups.rs", "queue ids; signatures that expire"),
    ("storage/directory/src/access/second_factor.rs", "when a second factor was created, for display"),
    ("node/admin/src/http/second_factor.rs", "codes of authenticator apps"),
    ("node/admin/src/http/api/access/second_factor.rs", "codes of authenticator apps"),
    ("storage/auxiliary/src/trace/store.rs", "time of an audit log entry, for display"),
    ("storage/mail/src/mailstore/commands/deliver.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/commands/append.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/commands/copy_move.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/commands/deleted.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/commands/merged_copies.rs", "SAVEDATE"),
    ("node/admin/src/http/api/mail/mail_archive.rs", "date of the files in an archive, for display"),
    ("node/admin/src/http/api/mail_search/", "the start of a search and the files of an export, for display"),
    ("node/admin/src/http/api_token.rs", "validity of tokens"),
    ("node/admin/src/http/api/access/tokens.rs", "validity of tokens"),
    ("storage/mail/src/mailstore/commands/copy_resealed.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/commands/import.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/commands/follow/copies.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/commands/replace.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/commands/edit_messages.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/commands/share_notifications.rs", "when rights changed, for display"),
    ("storage/mail/src/mailstore/commands/release.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/commands/placement.rs", "a date that is compared as SAVEDATE is"),
    ("storage/mail/src/mailstore/commands/retain.rs", "SAVEDATE"),
    ("storage/mail/src/mailstore/withheld/", "SAVEDATE; the age of a body, whose id contains the time"),
    ("node/admin/src/http/api/flow/recall.rs", "the age of a queue id"),
    ("node/admin/src/http/api/flow/recall_search.rs", "compared with the dates of a request"),
    ("storage/mail/src/mailstore/commands/mailboxes.rs", "UIDVALIDITY, which always increases"),
    (
        "storage/bodies/src/objects/capabilities.rs",
        "age of a bucket check's leftover objects, by the bucket's timestamps; never for mail",
    ),
    ("storage/groupware/src/store.rs", "when an object was changed, for display and to compare two regions"),
    ("storage/mail/src/account_index/", "the age of the last login"),
    ("storage/directory/src/lifecycle/domain_deletion.rs", "store times converted for display"),
    ("storage/directory/src/lifecycle/erasures.rs", "store times converted for display"),
    ("node/admin/src/http/api/people/remains.rs", "compared with times for display"),
    ("storage/directory/src/lifecycle/deletion.rs", "store times converted for display; as in rename.rs"),
    (
        "storage/directory/src/lifecycle/rename.rs",
        "a date that is compared with those of trace and audit log",
    ),
    (
        "storage/directory/src/domains/left_addresses.rs",
        "a date that is compared with the arrival of queued mail",
    ),
    ("storage/directory/src/accounts/tenure.rs", "a date that is compared with those of earlier releases"),
    ("storage/directory/src/access/login_dates.rs", "validity of sessions and roles; can only shorten it"),
    ("storage/directory/src/access/external_domains.rs", "a date that is compared with those of credentials"),
    ("storage/directory/src/access/password_link.rs", "validity of tokens"),
    ("storage/directory/src/model/role.rs", "validity of a role from an identity provider"),
    ("gateway/login/src/authenticator/console_login.rs", "validity of a role from an identity provider"),
    ("node/operations/src/webhooks/owner.rs", "validity of tokens"),
    ("node/operations/src/hsts.rs", "validity of certificates"),
    ("node/operations/src/issued.rs", "validity of certificates"),
    ("storage/directory/src/addresses/former_places.rs", "personal aliases that expire"),
    ("storage/bodies/src/write/writer.rs", "body ids, which contain the time"),
    ("storage/transfer/src/standby/copy_queue.rs", "the age of a body, from its id"),
    ("storage/bodies/src/disk_cache.rs", "file times, for the order of eviction"),
    ("node/operations/src/doctor/sync.rs", "the age of the last sync, for a finding"),
    ("node/operations/src/doctor/tokens.rs", "the expiry of API tokens"),
    ("node/provision/src/status.rs", "when a sync has ended, for display"),
    ("storage/transfer/src/backup/beside_bodies.rs", "the age of a backup, which has only a date"),
    ("storage/transfer/src/backup/holds.rs", "the age of a hold, whose writer may have no store"),
    ("storage/transfer/src/backup/listed_accounts.rs", "stands in for the date of a purge"),
    ("storage/transfer/src/backup/run.rs", "the time of a backup, for display"),
    ("storage/transfer/src/backup/state.rs", "when a backup failed, and the downtime since the last one"),
    ("gateway/delivery/src/inbound/receive.rs", "Received, INTERNALDATE"),
    ("gateway/delivery/src/inbound/message_trace.rs", "ids of refusals in the message trace"),
    ("gateway/delivery/src/tally.rs", "the hour of a count, for display"),
    ("node/server/src/background/sampling.rs", "the hour of a sample, for display"),
    ("node/admin/src/http/api/installation/statistics.rs", "the hours and days that are shown"),
    ("gateway/delivery/src/trace/steps.rs", "time of a trace step, for display"),
    ("node/import/src/directory_files/state.rs", "imported accounts that have expired"),
    ("storage/directory/src/configuration.rs", "the time of a revision, for display"),
    ("node/operations/src/doctor/configuration.rs", "the age of a revision, for a finding"),
    ("node/api/src/moment.rs", "ages that administrators type"),
    ("node/src/cli/commands/check.rs", "certificates"),
    ("node/src/cli/commands/doctor.rs", "certificates, the age of queued messages"),
    ("gateway/login/src/authenticator.rs", "temporary passwords"),
    ("gateway/login/src/authenticator/confirmation.rs", "credentials that expire"),
    ("gateway/login/src/authenticator/first_sign_on.rs", "compares with the dates of logins"),
    ("gateway/delivery/src/scripts/confirmation_notice.rs", "credentials that expire"),
    ("storage/directory/src/link_edits.rs", "credentials that expire"),
    ("storage/directory/src/scim/credential.rs", "validity of tokens"),
    ("node/provision/src/administration/roles.rs", "how long a reset admits a first sign-on"),
    ("gateway/login/src/authenticator/settings.rs", "temporary passwords"),
    ("gateway/login/src/app_password.rs", "when a password was used, for display; passwords that expire"),
    ("gateway/login/src/session_validity.rs", "credentials that expire"),
    ("gateway/login/src/ldap.rs", "end dates of users in Active Directory"),
    ("gateway/login/src/introspection.rs", "tokens that expire"),
    ("gateway/login/src/single_sign_on.rs", "compares with a provider's `auth_time`"),
    ("node/admin/src/http/api/access/login_link.rs", "when a link expires, for display; the age of a login"),
    (
        "node/operations/src/webhooks/",
        "timestamps that receivers read; the last success and error, for display",
    ),
    ("storage/auxiliary/src/subscribers.rs", "when a webhook was created, for display"),
    ("node/server/src/cleanup.rs", "app passwords that expire; the days of reports"),
    ("gateway/login/src/recent_logins.rs", "when a program logged in, for display"),
    ("gateway/delivery/src/deliver/envelope.rs", "when an attempt failed, for reports"),
    ("gateway/delivery/src/queue/attempt.rs", "when an attempt failed, for reports"),
    ("gateway/delivery/src/queue/bounce.rs", "the date of a report"),
    ("gateway/delivery/src/scripts/return_path.rs", "the day in a return path"),
    (
        "gateway/delivery/src/backup_mx/former_progress.rs",
        "the time that a sender has chosen; only holds mail",
    ),
    ("gateway/delivery/src/backup_mx/former_queue.rs", "converts that time to the store's clock"),
    ("storage/mail/src/mailstore/former/add.rs", "SAVEDATE"),
    (
        "storage/mail/src/mailstore/former/twin.rs",
        "whether a snooze, which a user has set to a date, has ended",
    ),
    ("gateway/delivery/src/backup_mx/primary.rs", "the day in a return path"),
    ("node/server/src/background/mailbox_upkeep.rs", "the lag of the store's clock, to compare SAVEDATE"),
    ("gateway/delivery/src/reports/send.rs", "the date of a report"),
    (
        "storage/mail/src/mailstore/commands/follow/steps.rs",
        "whether the INTERNALDATE of an imported file is in the future",
    ),
    ("node/operations/src/backups/service.rs", "when a verification has failed, for display"),
    ("node/operations/src/doctor/server.rs", "the age of queued messages"),
    ("node/operations/src/doctor/checker.rs", "certificates"),
    ("node/operations/src/doctor/machine.rs", "compares the clock with a time server"),
    ("node/operations/src/doctor/time_zones.rs", "the age of the time zones"),
    ("node/operations/src/doctor/schedule.rs", "the hour of the daily checks"),
    ("node/admin/src/http/api/installation/check_results.rs", "when the checks ran"),
    ("node/admin/src/http/session.rs", "logins in browsers, which expire"),
    ("node/driver/src/browser/validity.rs", "logins in browsers, which expire"),
    ("node/admin/src/http/api/access/app_password.rs", "when a password was created, for display"),
    ("node/provision/src/administration/account_change.rs", "temporary passwords"),
    ("node/provision/src/administration/actor.rs", "confirmations of sessions, which expire"),
    ("node/admin/src/http/caller.rs", "when a link expires, for display; validity of join tokens"),
    ("gateway/net/src/dns/update.rs", "signatures of DNS updates, which contain the time"),
    ("node/operations/src/acme/", "certificates"),
    (
        "node/admin/src/http/api/installation/cluster.rs",
        "tokens that expire; when a node was removed, for display",
    ),
    (
        "node/admin/src/http/api/domains/dkim.rs",
        "when a DKIM key was made; store times converted for display",
    ),
    ("node/operations/src/dkim/manager.rs", "when a DKIM key was made, and its age"),
    ("node/admin/src/http/api/flow/queue.rs", "store times converted for display"),
    ("storage/kv/src/damage_record.rs", "when damage was found and a scrub has ended, for display"),
    ("node/import/src/tokens/issuer.rs", "the period of an assertion, which the provider checks"),
    ("node/imap/src/cmd/append.rs", "INTERNALDATE"),
    ("node/dav/src/reports/objects.rs", "DTSTAMP"),
    ("node/groupware/src/", "DTSTAMP, schedule tags, and which meetings have ended"),
    ("node/jmap/src/", "INTERNALDATE, the dates of drafts and cards, expiry of push subscriptions"),
    ("node/imap/src/cmd/search_key.rs", "OLDER and YOUNGER, which compare INTERNALDATE"),
    ("node/src/cli/commands/cluster.rs", "certificates"),
    ("node/admin/src/metrics/process.rs", "when the process started"),
    ("node/server/src/migrate/installation.rs", "certificates"),
    ("gateway/delivery/src/scripts/quota_notice.rs", "date of the notice"),
    ("node/cluster/src/", "certificates, tokens"),
];

/// Returns the files of the product that contain one of these words outside their tests.
fn product_files_with(words: &[&str]) -> Vec<String> {
    let is_test =
        |path: &str| !path.contains("/src/") || path.contains("/tests/") || path.ends_with("tests.rs");
    let found = sources(&["storage", "gateway", "node"]).into_iter().filter(|(path, text)| {
        let code = text.split("#[cfg(test)]\nmod tests").next().expect("at least one part");
        !is_test(path) && words.iter().any(|word| code.contains(word))
    });
    found.map(|(path, _)| path).collect()
}

#[test]
fn wall_clock_is_read_only_where_listed() {
    let found = product_files_with(&["Timestamp::now", "SystemTime::now", "Utc::now"]);
    let unknown = found.iter().filter(|path| !WALL_CLOCK.iter().any(|(known, _)| path.starts_with(known)));
    offenders(unknown.map(|path| format!("{path}: reads the wall clock and is not listed in WALL_CLOCK")));
    let idle = WALL_CLOCK.iter().filter(|(known, _)| !found.iter().any(|path| path.starts_with(known)));
    offenders(idle.map(|(known, _)| format!("{known}: no longer reads the wall clock")));
}

/// A crash can leave any part of a folder that is removed in place. Other files use `durable_fs::remove_folder`.
#[test]
fn folders_are_removed_in_place_only_where_listed() {
    let mut found = product_files_with(&["remove_dir_all"]);
    found.sort();
    let listed = [
        // No start accepts the folder of an unfinished salvage.
        "node/server/src/salvage.rs",
        // The demo's temporary folder.
        "node/src/demo/environment.rs",
        // These two rename a folder first.
        "storage/kv/src/durable_fs.rs",
        "storage/raft/src/storage/replica_folder.rs",
        // A start opens only the current tree.
        "storage/raft/src/storage/trees.rs",
    ];
    assert_eq!(found, listed);
}
