//! The tests that CI and the manual name exist.

use std::collections::HashSet;
use std::fs;

use super::source_rules::{function_names, offenders, root};

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).expect("a file of the repository")
}

/// Returns the section of the manual that lists security guarantees with their tests.
fn security_guarantees() -> String {
    let page = read("docs/reference/rare-operations.md");
    let section = page.split("\n## ").find(|section| section.starts_with("Security guarantees\n"));
    section.expect("the section of the guarantees").to_owned()
}

#[test]
fn each_thorough_test_leaves_one_in_ci() {
    let list = read(".ci/thorough.txt");
    let lines = list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let pairs: Vec<_> = lines.map(|line| line.split_once('\t').expect("two tests and a tab")).collect();
    let left_out: HashSet<&str> = pairs.iter().map(|(test, _)| *test).collect();
    let functions = function_names();
    let is_unknown = |test: &&str| !functions.contains(test.rsplit("::").next().expect("at least one part"));
    let unknown = pairs.iter().flat_map(|(test, kept)| [*test, *kept]).filter(is_unknown);
    offenders(unknown.map(|test| format!("{test}: no such test")));
    let orphans = pairs.iter().filter(|(_, kept)| left_out.contains(kept));
    offenders(orphans.map(|(test, kept)| format!("{test}: CI leaves out {kept} too")));
}

#[test]
fn each_security_guarantee_names_its_tests() {
    let page = security_guarantees();
    let rows = page.lines().filter(|line| line.starts_with("| ") && !line.starts_with("| ---"));
    let rows: Vec<&str> = rows.filter(|line| !line.ends_with("| tests |")).collect();
    assert!(!rows.is_empty(), "the page has no table");
    let functions = function_names();
    let mut wrong = Vec::new();
    for row in rows {
        let cell = row.trim_end_matches('|').rsplit('|').next().expect("at least one cell");
        for name in cell.split(',').map(|name| name.trim().trim_matches('`')) {
            if !functions.contains(name) {
                wrong.push(format!("no test {name:?}, in {row:.60}"));
            }
        }
    }
    offenders(wrong.into_iter());
}
