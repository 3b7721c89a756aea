//! Tests of keys, ranges and the checks of declarations.

use bytes::Bytes;
use proptest::prelude::*;
use sterna_storage_types::{AccountId, MailboxId, MailboxKey};

use super::facts::existence;
use super::*;
use crate::testing::tables::{contents, problems};
use crate::{Database, MemoryEngine, RangeOptions, Versionstamp, key_part, tables};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Side {
    Left = 1,
    Right = 2,
}

key_part!(Side { Left, Right });

tables! {
    NOTES: u64 {
        key: [b"1", account: AccountId, b"n", name: Text, side: Side],
        database: Mail, stripe: Subspace, owner: Account,
        restore: Copied, merge: Reported(existence), deletion: Cleared,
        ..presets::INTERNAL
    }
    NOTE_COUNT: Counter {
        key: [b"1", account: AccountId, b"c"],
        database: Mail, stripe: Subspace, owner: Account,
        ..presets::follows("NOTES")
    }
    ALL_NOTES_COUNT: Counter {
        key: [b"1\0\0\0\0\0\0\0\0c"],
        reserved: "no account has the id 0",
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    NAMES: () {
        key: [b"2", name: Text, number: u16],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    LOG: Bytes {
        key: [b"3", shard: u8, stamp: Versionstamp, mailbox: MailboxKey],
        database: Mail, stripe: Subspace, owner: Account,
        ..presets::TASK
    }
}

const ANN: AccountId = AccountId(7);
const INBOX: MailboxKey = MailboxKey { account: ANN, mailbox: MailboxId(1) };

#[test]
fn key_has_its_parts_and_fixed_octets() {
    let key = NOTES.key(ANN, "a\0", Side::Right);
    assert_eq!(&key[..], b"1\0\0\0\0\0\0\0\x07na\0\xff\0\x02");
    assert_eq!(NOTES.parse(&key).expect("parses"), (ANN, "a\0".to_owned(), Side::Right));
    let short = &key[..key.len() - 1];
    for other in [short, &[short, b"\x03"].concat(), &[&key[..], b"\0"].concat(), &NOTE_COUNT.key(ANN)] {
        assert!(!NOTES.has(other) && NOTES.parse(other).is_err(), "{other:?}");
    }
}

#[test]
fn schema_finds_and_replaces_owner() {
    let [notes, log] = [NOTES.schema(), LOG.schema()];
    let key = NOTES.key(ANN, "a", Side::Left);
    assert_eq!(notes.owner_of(&key), Some(7));
    assert_eq!(notes.with_owner(&key, 8), Some(NOTES.key(AccountId(8), "a", Side::Left)));
    assert_eq!(notes.owned_range(7), Some(NOTES.of(ANN).range()));
    assert!(!NOTES.of(ANN).range().contains(&NOTE_COUNT.key(ANN)));
    assert!(NOTES.prefix().sharing(ANN).contains(&NOTE_COUNT.key(ANN)));
    assert_eq!(log.owner_of(&LOG.key(1, Versionstamp::default(), INBOX)), Some(7));
    assert_eq!(log.owned_range(7), None);
}

#[test]
fn list_finds_table_and_facts_of_key() {
    let name = |key: Bytes| TABLES.find(&key).map(|table| table.name);
    assert_eq!(name(NOTE_COUNT.key(ANN)), Some("NOTE_COUNT"));
    assert_eq!(name(NOTE_COUNT.key(AccountId(0))), Some("ALL_NOTES_COUNT"));
    let is_compared = |key: Bytes| TABLES.facts(&key, b"").expect("decodes").is_some();
    assert!(is_compared(NOTES.key(ANN, "a", Side::Left)) && is_compared("of a later release".into()));
    assert!(!is_compared(NOTE_COUNT.key(ANN)));
}

proptest! {
    #[test]
    fn ranges_select_by_next_part(one in "[a\\x00]{0,3}", other in "[a\\x00]{0,3}", number in 0..3_u16, bound in 0..3_u16) {
        let key = NAMES.key(&one, number);
        let names = NAMES.prefix();
        prop_assert_eq!(names.after(Some(&other)).contains(&key), one > other);
        prop_assert_eq!(names.since(&other).contains(&key), one >= other);
        prop_assert_eq!(names.before(&other).contains(&key), one < other);
        prop_assert_eq!(names.through(&other).contains(&key), one <= other);
        prop_assert_eq!(names.starting(&other).contains(&key), one.starts_with(&other));
        prop_assert_eq!(NAMES.of(&one).after(Some(bound)).contains(&key), number > bound);
        prop_assert_eq!(NAMES.of(&one).between(1, bound).contains(&key), (1..=bound).contains(&number));
    }

    #[test]
    fn ranges_end_at_highest_number(one in 253..=u8::MAX, other in 253..=u8::MAX) {
        let key = LOG.key(one, Versionstamp([0xff; 10]), INBOX);
        prop_assert_eq!(LOG.after(Some(other)).contains(&key), one > other);
        prop_assert_eq!(LOG.prefix().through(other).contains(&key), one <= other);
    }
}

#[tokio::test]
async fn rows_are_written_read_and_audited() {
    let database = Database::new(MemoryEngine::new());
    let mut tx = database.begin();
    NOTES.at(ANN, "a", Side::Left).set(&mut tx, &5);
    NOTE_COUNT.at(ANN).add(&mut tx, 2);
    LOG.set_versionstamped(&mut tx, LOG.at(1, Versionstamp::default(), INBOX), &Bytes::new());
    let malformed = NOTES.key(ANN, "b", Side::Left);
    tx.set(malformed.clone(), "short");
    tx.set("4", "");
    let stamp = tx.commit().await.expect("commits").versionstamp;

    let mut tx = database.begin();
    assert_eq!(NOTES.at(ANN, "a", Side::Left).get(&mut tx).await.expect("reads"), Some(5));
    assert_eq!(NOTE_COUNT.at(ANN).get_snapshot(&mut tx).await.expect("reads"), Some(Counter(2)));
    let log = tx.range(LOG.of(1).and(stamp).starting(ANN), RangeOptions::SNAPSHOT).collect().await;
    assert_eq!(LOG.keys(&log.expect("reads")).expect("parses"), [(1, stamp, INBOX)]);
    let found = contents(&database, &TABLES).await.expect("reads");
    assert_eq!(
        found.filled.iter().map(|(name, _)| *name).collect::<Vec<_>>(),
        ["LOG", "NOTES", "NOTE_COUNT"]
    );
    assert_eq!(found.strays, [malformed, "4".into()]);
}

mod faulty {
    use super::*;

    tables! {
        TAKEN_PREFIX: () {
            key: [b"2", number: u32],
            database: Mail, stripe: Subspace, owner: Installation,
            ..presets::INTERNAL
        }
        WRONG_STRIPE: () {
            key: [b"M", mailbox: MailboxKey],
            database: Mail, stripe: Part("mailbox"), owner: Installation,
            ..presets::INTERNAL
        }
        WRONG_FATES: () {
            key: [b"5", side: Side, account: AccountId],
            database: Mail, stripe: Subspace, owner: Account,
            deletion: Cleared, export: Dropped(""),
            ..presets::INTERNAL
        }
        OTHER_KIND: () {
            key: [b"5\x03", account: AccountId],
            database: Mail, stripe: Subspace, owner: Installation,
            ..presets::INTERNAL
        }
    }
}

#[test]
fn faulty_declarations_are_found() {
    static BOTH: Tables = Tables::Joined(&[&TABLES, &faulty::TABLES]);
    let found: Vec<_> =
        problems(&BOTH).iter().map(|line| line.replace(concat!(" in ", file!()), "")).collect();
    let expected = [
        "TAKEN_PREFIX: overlaps with NAMES",
        "WRONG_STRIPE: the octet at offset 8 selects its stripe",
        "WRONG_FATES: a reason is empty",
        "WRONG_FATES: a restore affects the data of an account",
        "WRONG_FATES: `Cleared` needs keys that begin with the owner",
    ];
    assert_eq!(found, expected);
}
