//! Tests that the word table finds the same messages as a plain search of the same texts.

use bytes::Bytes;
use proptest::prelude::*;
use sterna_storage_types::Uid;

use crate::mailstore::word_tables::builder::WordTableBuilder;
use crate::mailstore::word_tables::pattern::SearchPattern;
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
        let table = WordTable::decode(&Bytes::from(builder.finish())).expect("decodes");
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
}

#[test]
fn truncated_word_table_is_corrupt() {
    let mut builder = WordTableBuilder::default();
    builder.push(Uid::MIN, "subject: one\n", "two three\n");
    let table = Bytes::from(builder.finish());
    assert!(WordTable::decode(&table).is_ok());
    for length in 0..table.len() {
        assert!(WordTable::decode(&table.slice(table.len() - length..)).is_err());
        assert!(WordTable::decode(&table.slice(..length)).is_err());
    }
}
