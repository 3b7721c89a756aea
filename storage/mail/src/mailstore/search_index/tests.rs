//! Tests that the word table finds the same messages as a plain search of the same texts, and that a merged
//! table equals one that is built from the texts.

use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use sterna_storage_types::Uid;

use crate::mailstore::word_tables::builder::WordTableBuilder;
use crate::mailstore::word_tables::pattern::SearchPattern;
use crate::mailstore::word_tables::table_merger::{DamagedTable, TableMerger};
use crate::mailstore::word_tables::word_table::WordTable;

/// Texts with repeated words, long words, several writing systems, and lines that end in LF.
fn text() -> impl Strategy<Value = String> {
    let pieces = vec![
        "a",
        "b",
        "ab",
        "ba",
        " ",
        " ",
        ".",
        "-",
        "@",
        "ü",
        "中",
        "文",
        "本",
        "ไ",
        "가",
        "\n",
        "0",
        "é",
        "abababababababababababababababababababab",
        "ccccccccccccccccccccccccccccccccccccccccccccccccccccccc",
    ];
    proptest::collection::vec(prop::sample::select(pieces), 0..14).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    /// An exact pattern finds what a plain search finds; an inexact pattern finds a superset.
    #[test]
    fn word_table_agrees_with_plain_search(
        messages in proptest::collection::vec((text(), text()), 1..6),
        other in text(), (from, length) in (0..200usize, 0..60usize),
    ) {
        let mut builder = WordTableBuilder::default();
        for (uid, (header, body)) in (3..).step_by(2).zip(&messages) {
            builder.push(Uid::new(uid).expect("not 0"), header, body);
        }
        let table = WordTable::decode(&Bytes::from(builder.finish().concat())).expect("decodes");
        let whole = &messages[0].1;
        let start = whole.floor_char_boundary(from.min(whole.len()));
        let own = &whole[start..whole.ceil_char_boundary((start + length).min(whole.len()))];
        for needle in [own, &other].iter().flat_map(|needle| needle.split('\n')) {
            let pattern = SearchPattern::new(needle);
            let found = table.find(&pattern).expect("decodes");
            for (doc, (header, body)) in messages.iter().enumerate() {
                for (text, found) in [(header, &found.in_header), (body, &found.in_body)] {
                    let expected = text.contains(needle);
                    let found = found.contains(doc);
                    prop_assert!(found || !expected, "{needle:?} is not found in {text:?}");
                    prop_assert!(expected || !found || !pattern.is_exact, "{needle:?} is not in {text:?}");
                }
            }
        }
    }

    #[test]
    fn merged_table_equals_table_of_kept_texts(
        parts in proptest::collection::vec(proptest::collection::vec((text(), text(), any::<bool>()), 0..40), 0..4),
    ) {
        let mut uids = (3..).step_by(2).filter_map(Uid::new);
        let mut merger = TableMerger::default();
        let mut expected = WordTableBuilder::default();
        for messages in &parts {
            let mut builder = WordTableBuilder::default();
            let mut kept = Vec::new();
            for ((header, body, is_kept), uid) in messages.iter().zip(&mut uids) {
                builder.push(uid, header, body);
                if *is_kept {
                    expected.push(uid, header, body);
                    kept.push(uid);
                }
            }
            let table = WordTable::decode(&Bytes::from(builder.finish().concat())).expect("decodes");
            merger.push(Arc::new(table), |uid| kept.contains(&uid));
        }
        prop_assert_eq!(merger.finish().expect("merges"), expected.finish());
    }
}

#[test]
fn merge_names_damaged_table() {
    // The section, the position in it, and the wrong octet.
    let repeated_word = (0, 3, b'b');
    let unsorted_word = (0, 3, b'a');
    let unknown_message = (2, 0, 1 << 2);
    for (section, at, octet) in [repeated_word, unsorted_word, unknown_message] {
        let mut merger = TableMerger::default();
        for uid in (1..=3).filter_map(Uid::new) {
            let mut builder = WordTableBuilder::default();
            builder.push(uid, "", "b c");
            let mut sections = builder.finish();
            if uid.get() == 2 {
                sections[section][at] = octet;
            }
            let table = WordTable::decode(&Bytes::from(sections.concat())).expect("decodes");
            merger.push(Arc::new(table), |_| true);
        }
        assert_eq!(merger.finish(), Err(DamagedTable(1)));
    }
}

#[test]
fn truncated_word_table_is_corrupt() {
    let mut builder = WordTableBuilder::default();
    builder.push(Uid::MIN, "subject: one\n", "two three\n");
    let table = Bytes::from(builder.finish().concat());
    assert!(WordTable::decode(&table).is_ok());
    for length in 0..table.len() {
        assert!(WordTable::decode(&table.slice(table.len() - length..)).is_err());
        assert!(WordTable::decode(&table.slice(..length)).is_err());
    }
}

#[test]
fn merge_of_changed_table_fails_or_stays_searchable() {
    let table = |uid| {
        let mut builder = WordTableBuilder::default();
        builder.push(Uid::new(uid).expect("not 0"), "subject: one\n", "two three\n");
        builder.push(Uid::new(uid + 1).expect("not 0"), "subject: two\n", "three four\n");
        builder.finish().concat()
    };
    let sound = Arc::new(WordTable::decode(&table(1_000).into()).expect("decodes"));
    let mut merged_tables = 0;
    for (at, bit) in (0..table(1).len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
        let mut changed = table(1);
        changed[at] ^= 1 << bit;
        let Ok(changed) = WordTable::decode(&changed.into()) else { continue };
        let mut merger = TableMerger::default();
        merger.push(Arc::new(changed), |uid| uid.get() < 1_000);
        merger.push(Arc::clone(&sound), |_| true);
        let Ok(merged) = merger.finish().inspect_err(|damaged| assert_eq!(damaged.0, 0)) else { continue };
        let merged = WordTable::decode(&merged.concat().into()).expect("decodes");
        let found = merged.find(&SearchPattern::new("four")).expect("has valid postings");
        assert!(found.in_body.contains(merged.messages.len() - 1), "bit {bit} of octet {at}");
        merged_tables += 1;
    }
    assert!(merged_tables > 0);
}
