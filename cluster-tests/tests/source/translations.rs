//! The console must translate each phrase that the server sends, such as those of the doctor's findings.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use super::source_rules::{root, sources};

const TRANSLATIONS: &str = "node/console/src/assets/zh_findings.js";

fn value_names(text: &str) -> BTreeSet<&str> {
    text.split('{').skip(1).filter_map(|rest| rest.split('}').next()).collect()
}

#[test]
fn each_phrase_has_translation_with_same_values() {
    let code: String = sources(&["node"]).into_iter().map(|(_, text)| text).collect();
    let calls = code.split("text!(").skip(1);
    let keys: BTreeSet<&str> =
        calls.filter_map(|rest| rest.trim_start().strip_prefix('"')?.split('"').next()).collect();
    assert!(keys.contains("allows {addresses}"), "the phrases are not found: {keys:?}");
    let script = fs::read_to_string(root().join(TRANSLATIONS)).expect("the file exists");
    let entries = script.lines().filter_map(|line| line.strip_prefix("  \"")?.split_once("\": \""));
    let translations: BTreeMap<&str, &str> = entries.collect();
    let is_translated =
        |key: &str| translations.get(key).is_some_and(|chinese| value_names(chinese) == value_names(key));
    let missing: Vec<_> = keys.iter().filter(|key| !is_translated(key)).collect();
    assert!(missing.is_empty(), "add to {TRANSLATIONS}: {missing:#?}");
    let unused: Vec<_> = translations.keys().filter(|key| !keys.contains(*key)).collect();
    assert!(unused.is_empty(), "delete from {TRANSLATIONS}: {unused:#?}");
}
