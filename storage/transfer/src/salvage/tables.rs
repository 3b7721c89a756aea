//! The tables that a salvage treats in a way of their own, and the keys of those that belong to mailboxes.

use sterna_storage_kv::KeyRange;
use sterna_storage_kv::table::{Backup, Export, Merge, Restore, Schema};
use sterna_storage_types::{AccountId, MailboxId, MailboxKey};

use crate::ALL_TABLES;

/// Takes the place of a domain's id in the keys of the webhooks of the whole server.
pub(super) const WHOLE_SERVER: u64 = 0;

/// The tables whose records grant something, so that a doubtful record is removed (invariant I13).
const GRANTS: [&str; 10] = [
    "ACLS",
    "ADMIN_ROLES",
    "API_TOKEN_HASHES",
    "APP_PASSWORD_HASHES",
    "BROWSER_SESSIONS",
    "LOGIN_LINKS",
    "PASSWORD_LINKS",
    "PUSH_SUBSCRIPTIONS",
    "RECOVERY_ADDRESSES",
    "STORED_WEBHOOKS",
];

/// The tables whose old records can allow a login, or send mail to a former recipient. Their records cannot be removed,
/// since mail would then be refused, so the operator decides about a doubtful one.
const RULES: [&str; 8] = [
    "ACTIVE_ACCOUNT_SCRIPTS",
    "ACTIVE_DOMAIN_SCRIPTS",
    "ADDRESSES",
    "DOMAINS",
    "GROUPS",
    "GROUP_MEMBERSHIPS",
    "SCRIPTS_OF_ACCOUNTS",
    "SCRIPTS_OF_DOMAINS",
];

/// Tables that the fates do not show as derived, but that no user would miss, or whose losses are listed by message.
const UNLISTED: [&str; 9] = [
    "ACCOUNT_REVISIONS",
    "AUDIT_SEARCH_TERMS",
    "BODIES",
    "INDEXED_ACCOUNTS",
    "MAIL_ACCOUNTS",
    "MESSAGES",
    "OPERATION_RESULTS",
    "REFERENCES",
    "TRACE_SEARCH_TERMS",
];

/// Tables of other crates, which keep their types to themselves.
pub(super) struct KnownTables {
    pub(super) accounts: &'static Schema,
    pub(super) second_factors: &'static Schema,
    pub(super) skip_progress: &'static Schema,
    pub(super) domains: &'static Schema,
    pub(super) next_id: &'static Schema,
    pub(super) acls: &'static Schema,
    pub(super) webhooks: &'static Schema,
    pub(super) bodies: &'static Schema,
    pub(super) mailboxes: &'static Schema,
    pub(super) names: &'static Schema,
    pub(super) counters: &'static Schema,
    pub(super) messages: &'static Schema,
    pub(super) summaries: &'static Schema,
    pub(super) expunged: &'static Schema,
    /// Each has one record for a mailbox, on which the flags of all its messages depend.
    pub(super) of_flags: [&'static Schema; 2],
    pub(super) grants: [&'static Schema; GRANTS.len()],
    pub(super) rules: [&'static Schema; RULES.len()],
    /// The tables that have what users or administrators have given, and that no other table can replace.
    pub(super) given: Vec<&'static Schema>,
}

impl KnownTables {
    pub(super) fn new() -> Self {
        let all = ALL_TABLES.to_vec();
        let named =
            |name: &str| *all.iter().find(|table| table.name == name).expect("a test finds the table");
        let is_given = |table: &&Schema| {
            let fates = &table.fates;
            let is_kept = fates.export != Export::Internal
                || matches!(fates.merge, Merge::Applied(_) | Merge::Reported(_) | Merge::By(_))
                || matches!(fates.restore, Restore::Copied | Restore::By(_))
                || GRANTS.contains(&table.name);
            let is_derived = matches!(fates.merge, Merge::Derived(_)) || UNLISTED.contains(&table.name);
            is_kept && !is_derived && fates.backup == Backup::Copied
        };
        Self {
            accounts: named("ACCOUNTS"),
            second_factors: named("SECOND_FACTORS"),
            skip_progress: named("SKIP_PROGRESS"),
            domains: named("DOMAINS"),
            next_id: named("NEXT_ID"),
            acls: named("ACLS"),
            webhooks: named("STORED_WEBHOOKS"),
            bodies: named("BODIES"),
            mailboxes: named("MAILBOXES"),
            names: named("MAILBOX_NAMES"),
            counters: named("MAILBOX_COUNTERS"),
            messages: named("MESSAGES"),
            summaries: named("SUMMARIES"),
            expunged: named("EXPUNGED_MESSAGES"),
            of_flags: ["KEYWORD_TABLES", "FLAG_RANGES"].map(named),
            grants: GRANTS.map(named),
            rules: RULES.map(named),
            given: all.iter().copied().filter(is_given).collect(),
        }
    }
}

/// Returns the key of a mailbox in a table whose first part is one, or what its keys begin with.
pub(super) fn mailbox_key(table: &Schema, mailbox: MailboxKey) -> Vec<u8> {
    let [account, id] = [mailbox.account.0, mailbox.mailbox.0].map(u64::to_be_bytes);
    [table.prefix, &account, &id, table.columns[0].suffix].concat()
}

/// Returns the mailbox of a key in such a table.
pub(super) fn mailbox_of(table: &Schema, key: &[u8]) -> Option<MailboxKey> {
    let (account, rest) = key.strip_prefix(table.prefix).filter(|_| table.has(key))?.split_first_chunk()?;
    let mailbox = MailboxId(u64::from_be_bytes(*rest.first_chunk()?));
    Some(MailboxKey { account: AccountId(u64::from_be_bytes(*account)), mailbox })
}

/// Returns the UID of a key in a table of messages.
pub(super) fn uid_of(key: &[u8]) -> u32 {
    key.last_chunk().copied().map_or(0, u32::from_be_bytes)
}

/// Returns the first and the last UID of a range within the keys that begin with `prefix`. It may add one at each end.
pub(super) fn uids_in(prefix: &[u8], keys: &KeyRange) -> (u32, u32) {
    let uid = |key: &[u8]| {
        let rest = key.strip_prefix(prefix)?;
        Some(u32::from_be_bytes(std::array::from_fn(|at| rest.get(at).copied().unwrap_or_default())))
    };
    (uid(&keys.begin).unwrap_or_default().max(1), uid(&keys.end).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::table::Undelete;

    use super::*;

    #[test]
    fn only_given_records_are_listed() {
        let tables = KnownTables::new();
        let given: Vec<_> = tables.given.iter().map(|table| table.name).collect();
        for name in
            ["ACCOUNTS", "ADDRESSES", "MAILBOXES", "QUEUE_ENTRIES", "SCRIPTS_OF_ACCOUNTS", "LEGAL_HOLDS"]
        {
            assert!(given.contains(&name), "{name}: {given:?}");
        }
        for name in ["SUMMARIES", "MAILBOX_COUNTERS", "REFERENCES", "EMAILS", "DUE_ENTRIES"] {
            assert!(!given.contains(&name), "{name}");
        }
    }

    #[test]
    fn all_credentials_count_as_grants() {
        let is_revoked =
            |table: &&Schema| table.fates.undelete == Undelete::Cleared("the deletion revokes it");
        let revoked: Vec<_> =
            ALL_TABLES.to_vec().into_iter().filter(is_revoked).map(|table| table.name).collect();
        assert!(!revoked.is_empty() && revoked.iter().all(|name| GRANTS.contains(name)), "{revoked:?}");
    }

    #[test]
    fn keys_of_mailboxes_fit_their_tables() {
        let KnownTables { mailboxes, counters, of_flags, messages, summaries, .. } = KnownTables::new();
        let mailbox = MailboxKey { account: AccountId(3), mailbox: MailboxId(4) };
        for table in of_flags.into_iter().chain([mailboxes, counters]) {
            assert_eq!(mailbox_of(table, &mailbox_key(table, mailbox)), Some(mailbox), "{}", table.name);
        }
        for table in [messages, summaries] {
            let prefix = mailbox_key(table, mailbox);
            let key = [&prefix[..], &[0, 0, 1, 0]].concat();
            assert_eq!((mailbox_of(table, &key), uid_of(&key)), (Some(mailbox), 256));
            assert_eq!(uids_in(&prefix, &KeyRange::key(&key)), (256, 256));
            assert_eq!(uids_in(&prefix, &KeyRange::prefix(&prefix)), (1, u32::MAX));
        }
    }
}
