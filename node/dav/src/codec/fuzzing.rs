//! The invariants of the decoders, for the fuzz target and for unit tests.

use super::fields::if_lists;
use super::filters::{calendar_filter, card_filter};
use super::parse::{self, parse};
use super::path::Path;
use super::wanted::Wanted;

/// Returns the memory that the server reserves to parse a document.
pub fn tree_octets(document: &[u8]) -> usize {
    parse::tree_octets(document)
}

/// Reads the input as XML, as a path and as the field `If`. Panics if what is read cannot be written again.
pub fn check_request(input: &[u8]) {
    if let Ok(root) = parse(input) {
        let _ = (Wanted::of(&root), calendar_filter(&root), card_filter(&root));
        // The encoding escapes a namespace and declares it at each use, which can exceed a limit.
        match parse(root.to_document().as_bytes()) {
            Ok(again) => assert_eq!(again, root),
            Err(reason) => {
                assert!(reason.contains("too many") || reason == "a namespace is too long", "{reason}")
            }
        }
    }
    let text = String::from_utf8_lossy(input);
    if let Some(path) = Path::parse(&text) {
        assert_eq!(Path::parse(&path.to_string()), Some(path));
    }
    if_lists(&text);
}

#[test]
fn seeds_and_their_beginnings_keep_invariants() {
    for line in include_str!("../../../../cluster-tests/fuzz/seeds/dav.txt").lines() {
        (0..=line.len()).for_each(|length| check_request(&line.as_bytes()[..length]));
    }
}
