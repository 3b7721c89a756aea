//! Rules for what CI may repeat, and for the tests that the manual names as evidence of its promises.

use std::fs;
use std::process::Command;

use super::source_rules::{function_names, offenders, root};

/// Most tests that `.ci/run` may repeat.
const MOST_REPEATABLE: usize = 8;
/// Modules whose tests check invariants.
const INVARIANT_MODULES: [&str; 10] = [
    "attacks",
    "bucket",
    "disk",
    "durability",
    "raft",
    "region",
    "released",
    "standby",
    "tenants",
    "two_regions",
];

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).expect("a file of the repository")
}

/// Returns the text of the pages that list security guarantees with their tests.
fn security_guarantees() -> String {
    read("docs/operate/security.md") + &read("docs/operate/isolation.md")
}

/// Returns the output of `.ci/repeatable` for results in which these tests failed and one more test has the
/// outcome `other`, or `None` if it refuses.
fn repeated(failed: &[&str], other: &str) -> Option<String> {
    let line = |outcome: &str, name: &str| format!("{outcome}\t1.00\t0.50\tcluster-tests\t{name}\n");
    let mut text = line(other, "console::browser::console_of_backup_node_shows_regions");
    text.extend(failed.iter().map(|name| line("failed", name)));
    let results = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(&results, text).expect("a writable file");
    let output =
        Command::new(root().join(".ci/repeatable")).arg(results.path()).output().expect("the script runs");
    output.status.success().then(|| String::from_utf8(output.stdout).expect("names of tests"))
}

#[test]
fn only_listed_tests_are_repeated() {
    let listed = "console::browser::every_page_passes_axe_core";
    let invariant = "durability::kills::repeated_kills_lose_no_acknowledged_mail";
    assert_eq!(repeated(&[listed], "passed"), Some(format!("{listed}\n")));
    assert_eq!(repeated(&[invariant], "passed"), None);
    assert_eq!(repeated(&[listed, invariant], "passed"), None);
    assert_eq!(repeated(&[listed, "test_outside_of_modules"], "passed"), None);
    assert_eq!(repeated(&["console::browser::every_page"], "passed"), None, "part of a listed name");
    for other in ["crashed", "timeout", "pending"] {
        assert_eq!(repeated(&[listed], other), None, "another test has not ended by itself");
    }
}

#[test]
fn repeatable_tests_have_reasons_and_check_no_invariant() {
    let list = read(".ci/repeatable.txt");
    let lines: Vec<&str> = list.lines().filter(|line| !line.starts_with('#')).collect();
    assert!(lines.len() <= MOST_REPEATABLE, "the list is too long: make a test reliable instead");
    let functions = function_names();
    let promises = read("docs/develop/architecture.md") + &security_guarantees();
    offenders(lines.into_iter().filter_map(|line| {
        let Some((path, _reason)) = line.split_once(' ') else {
            return Some(format!("{line}: has no reason"));
        };
        let name = path.rsplit("::").next().expect("at least one part");
        let is_in_module =
            |module: &&str| path.split("::").any(|part| part != name && part.starts_with(module));
        if promises.contains(name) || INVARIANT_MODULES.iter().any(is_in_module) {
            return Some(format!("{path}: checks an invariant"));
        }
        (!functions.contains(name)).then(|| format!("{path}: no such test"))
    }));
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
