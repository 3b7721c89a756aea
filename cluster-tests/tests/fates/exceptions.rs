//! The tables that the scenario treats specially, each with the reason. All others are covered without being named.

use sterna_storage_transfer::ALL_TABLES;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Engine {
    Local,
    Raft,
    FoundationDb,
}

/// On which engines the scenario fills a table.
#[derive(Debug, Clone, Copy)]
pub(super) enum Filled {
    /// On these, and on no other.
    On(&'static [Engine]),
    /// That depends on timing.
    Sometimes,
}

const NEVER: Filled = Filled::On(&[]);
const ON_RAFT: Filled = Filled::On(&[Engine::Raft]);
const IN_CLUSTERS: Filled = Filled::On(&[Engine::Raft, Engine::FoundationDb]);

/// The tables that stay empty on some or all engines.
const UNFILLED: &[(Filled, &str, &[&str])] = &[
    (NEVER, "only the first releases wrote it", &["OUTBOX"]),
    (NEVER, "it takes 255 data losses to use up the UIDs of a mailbox", &["RENUMBER_TASKS"]),
    (NEVER, "it takes a mailbox with more than 260,000 UIDs", &["CHECKPOINT_WRITERS"]),
    (NEVER, "only the journal of FoundationDB's engine expires, under another key", &["MOVE_JOURNAL_START"]),
    (
        NEVER,
        "it takes held mail with a changed header above 96 kB",
        &["LONG_DERIVATIONS", "DERIVATION_PARTS"],
    ),
    (
        NEVER,
        "it takes a restore with --serve-early",
        &["RESTORE_STATE", "UNCOPIED_OBJECTS", "RESTORED_OBJECTS"],
    ),
    (NEVER, "it takes four nodes and 512 accounts", &["BLOCK_BITS", "GC_CANDIDATES_BY_SHARD"]),
    (NEVER, "it takes a recalled invitation", &["RECALLED_INVITATIONS", "RECALL_MARKS"]),
    (NEVER, "it takes a recall that leaves out an account", &["RECALLED_COPIES"]),
    (
        NEVER,
        "it takes another mail server; the store's tests cover rotation and deletion",
        &[
            "DOMAIN_MOVES",
            "DOMAIN_MOVE_CREDENTIALS",
            "DOMAIN_MOVE_PASSWORDS",
            "DOMAIN_MOVE_ACCOUNTS",
            "DOMAIN_MOVE_REPORTS",
        ],
    ),
    (NEVER, "it takes an account over its hourly limit", &["LIMITED_ENTRIES", "LIMIT_NOTICES"]),
    (NEVER, "it takes much mail for a stalled server", &["DESTINATION_ENTRIES"]),
    (NEVER, "it takes LDAP or SQL", &["EXTERNAL_DOMAINS"]),
    (Filled::Sometimes, "they exist only while a restore runs", &["RESTORE_PLAN", "RESTORE_PARTS"]),
    (NEVER, "it takes a witness", &["NAMED_STANDBYS"]),
    (
        NEVER,
        "only a bucket gives ids to uploads",
        &["MULTIPART_UPLOADS", "BACKUP_UPLOADS", "MIGRATION_UPLOADS"],
    ),
    (
        Filled::Sometimes,
        "a server trims this log only after it has run for ten minutes",
        &["DIRECTORY_LOG_START"],
    ),
    (Filled::Sometimes, "it exists only while a standby is stopped", &["OUTSTANDING_OBJECTS"]),
    (Filled::Sometimes, "it exists only while a rotation runs", &["UNFINISHED_ROTATION"]),
    (NEVER, "it takes a damaged file or object", &["DAMAGE_FINDINGS", "DAMAGE_EXTENTS"]),
    (Filled::Sometimes, "a server has to run for a minute", &["BODY_SCRUB", "BODY_SWEEP"]),
    (
        NEVER,
        "it takes a repack by account",
        &[
            "REPACK_REQUEST",
            "REPACK_SWEEPS",
            "REPACK_CURSORS",
            "SMALL_SEGMENTS",
            "REPACKED_OCTETS",
            "LAST_REPACK",
        ],
    ),
    (Filled::Sometimes, "bodies have to move from one object to another", &["REPLACED_OBJECTS"]),
    (
        Filled::Sometimes,
        "a server has to run for ten minutes after a data loss",
        &["ORPHAN_SEARCH", "ORPHANS"],
    ),
    (Filled::Sometimes, "a rewrite of the metadata has to be late", &["LATE_REWRITE"]),
    (Filled::Sometimes, "a scrub has to end", &["COMPLETED_SCRUBS"]),
    (Filled::Sometimes, "a scrub of copies has to be planned", &["BACKUP_SCRUB", "STANDBY_SCRUB"]),
    (Filled::Sometimes, "a scrub of backups has to begin", &["BACKUP_SCRUB_LEASE"]),
    (Filled::Sometimes, "a cluster has to back up many objects", &["BACKUP_TASKS", "BACKUP_TASKS_REVISION"]),
    (Filled::Sometimes, "a single server has to make a backup", &["BACKUP_GENERATION"]),
    (Filled::Sometimes, "it exists only until the backup target has the change", &["UNLISTED_ACCOUNTS"]),
    (Filled::Sometimes, "a move has to fail", &["MOVE_PROBLEM"]),
    (
        Filled::Sometimes,
        "a node holds them only until it knows that no earlier release runs",
        &["PACKING_LEASE", "FORMER_INDEX_LEASE", "FORMER_PUSH_LEASE"],
    ),
    (
        Filled::On(&[Engine::Local, Engine::Raft]),
        "FoundationDB's engine has its own journal",
        &["MOVE_JOURNAL"],
    ),
    (
        Filled::On(&[Engine::FoundationDb]),
        "Raft's leader does that work",
        &["DEPOSITED_KEY", "FRONTENDS_LEASE"],
    ),
    (IN_CLUSTERS, "a single server keeps the locks in memory", &["MAILDROP_LOCKS"]),
    (
        IN_CLUSTERS,
        "a single server has no list of nodes",
        &["CLUSTER", "LAST_NODE", "NODES", "NODES_REVISION", "JOIN_TOKENS"],
    ),
    (
        IN_CLUSTERS,
        "a single server passes no key on",
        &["KEY_HOLDERS", "CONFIG_ANNOUNCEMENT", "MAIL_ANNOUNCEMENT"],
    ),
    (ON_RAFT, "only a frontend asks a voter for a backup", &["BACKUP_REQUESTS"]),
    (
        ON_RAFT,
        "the scenario has a second region only where it can merge",
        &[
            "PRIMARY_REGION",
            "REGIONS",
            "ABILITIES",
            "COPYING_STANDBYS",
            "SEGMENT_COPIES",
            "STANDBY_OBJECTS",
            "CONFIRMING_STANDBYS",
        ],
    ),
    (
        ON_RAFT,
        "only a second region hands mail over",
        &["CONFIRMATION_REQUESTS", "BODY_ORIGINS", "DERIVATIONS", "HELD_COPIES", "KEPT_MESSAGES"],
    ),
    (
        ON_RAFT,
        "only Raft has merges",
        &[
            "BASELINES",
            "BASELINE_DIGESTS",
            "MERGE_POSITIONS",
            "UNFINISHED_MERGES",
            "REPORT_LINES",
            "CONFIRMED_REPORTS",
            "MERGED_ACLS",
        ],
    ),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Backup,
    Migration,
    Move,
    Export,
    Rotation,
    Rename,
    Undelete,
    Restore,
    Purge,
    Merge,
}

/// The promises that the pairs cannot show.
const UNCHECKED: &[(Operation, &str, &str)] = &[
    (Operation::Backup, "DATA_LOSSES", "the restore counts one more loss"),
    (Operation::Migration, "CLOCK", "the new clock is set to the time of the old one"),
    (Operation::Export, "EXPUNGED_MESSAGES", "an import stores them as ordinary messages"),
    (Operation::Export, "FLAG_RANGES", "an import stores the flags with each message"),
    (Operation::Export, "BODY_PIECES", "whether a body has pieces depends on when it is packed"),
    (Operation::Restore, "LAST_ACCESSES", "the restore only reads it"),
    (Operation::Purge, "LINK_COUNTS", "a count stays when it has reached zero"),
];

/// The kinds of lines in a `ClientView`, each with the tables that it shows. An operation writes their pairs anew, so
/// the views are compared in place of the pairs.
pub(super) const SEEN: &[(&str, &[&str])] = &[
    ("folder", &["MAILBOXES"]),
    ("message", &["MESSAGES"]),
    ("subscription", &["SUBSCRIPTIONS"]),
    ("annotation", &["ANNOTATIONS"]),
    ("share", &["ACLS"]),
    ("received share", &[]),
    ("own view", &["UNSUBSCRIBED", "SHAREE_PROPERTIES"]),
    ("identity", &["IDENTITIES"]),
    ("script", &["SCRIPTS_OF_ACCOUNTS", "ACTIVE_ACCOUNT_SCRIPTS"]),
    ("absence", &[]),
    ("senders", &["SENDER_LISTS"]),
    ("alias", &["PERSONAL_ALIAS_OWNERS"]),
    ("group", &["GROUPS", "GROUP_MEMBERSHIPS"]),
    ("collection", &["COLLECTIONS", "COLLECTION_PROPERTIES"]),
    ("object", &["GROUPWARE_OBJECTS", "GROUPWARE_PIECES"]),
];

/// The tables that a backup has, and that the restore of an installation empties: their sessions may have ended since.
pub(super) const ENDED_BY_RESTORE: &[&str] = &["BROWSER_SESSIONS", "LOGIN_LINKS", "PASSWORD_LINKS"];

/// Tables with people's data that packing and garbage collection rewrite at any time.
pub(super) const REWRITTEN: &[&str] = &["BODIES", "BODY_PIECES"];

/// The tasks with which the mail store follows deletions, undeletes and renames.
pub(super) const FOLLOWING_TASKS: &[&str] = &["UNSETTLED_ACCOUNTS", "DELETED_ACCOUNTS", "ERASE_TASKS"];

/// The tasks that are due at once, and whose work changes the pairs of an account.
pub(super) const PROMPT_TASKS: &[&str] = &[
    "UNSETTLED_ACCOUNTS",
    "CHANGED_ACCOUNTS",
    "UNTOLD_ACCOUNTS",
    "CLAIMS",
    "SPAM_TASKS",
    "DUE_EMAIL_INDEXES",
    "DUE_INDEXES",
    "DRAIN_TASKS",
    "CHECKPOINT_TASKS",
    "TRIM_TASKS",
    "INVITATION_NOTES",
    "SCHEDULING_LANES",
];

/// The tasks with which the index of accounts follows their storage and logins.
pub(super) const ACTIVITY_TASKS: &[&str] = &["ACTIVITY_MARKS", "COLLECTED_MARKS"];

/// How the report of the merge names the change that the gap makes in each table that is only reported.
pub(super) const REPORT_LINES: &[(&str, &str)] = &[
    ("SETTINGS", "default domain and postmaster"),
    ("DOMAIN_NAMES", "alias domain gap.test"),
    ("DOMAIN_LOGOS", "logo of other.test"),
    ("SCRIPTS_OF_DOMAINS", "script \"gap\" of other.test"),
    ("ACTIVE_DOMAIN_SCRIPTS", "active script of other.test"),
    ("HELD_SUSPENSIONS", "held SCIM suspension"),
];

pub(super) fn filled(table: &str) -> Filled {
    let everywhere = Filled::On(&[Engine::Local, Engine::Raft, Engine::FoundationDb]);
    UNFILLED.iter().find(|(_, _, tables)| tables.contains(&table)).map_or(everywhere, |(filled, ..)| *filled)
}

pub(super) fn is_seen(table: &str) -> bool {
    SEEN.iter().any(|(_, tables)| tables.contains(&table))
}

pub(super) fn is_checked(operation: Operation, table: &str) -> bool {
    !UNCHECKED.iter().any(|(listed, name, _)| *listed == operation && *name == table)
}

#[test]
fn listed_tables_exist() {
    let mut names = [ENDED_BY_RESTORE, REWRITTEN, FOLLOWING_TASKS, PROMPT_TASKS, ACTIVITY_TASKS].concat();
    names.extend(UNFILLED.iter().flat_map(|(_, _, tables)| tables.iter().copied()));
    names.extend(SEEN.iter().flat_map(|(_, tables)| tables.iter().copied()));
    names.extend(UNCHECKED.iter().map(|(_, name, _)| *name));
    names.extend(REPORT_LINES.iter().map(|(name, _)| *name));
    let tables = ALL_TABLES.to_vec();
    names.retain(|name| tables.iter().all(|table| table.name != *name));
    assert_eq!(names, [""; 0]);
}
