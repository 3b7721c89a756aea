//! `.ci/pool`, which runs the tests. It runs this file's first test again here, which then acts out a case.

use std::path::Path;
use std::process::{self, Command};
use std::{env, fs, thread};

use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::{needs, require};
use sterna_require::needs::check;

use super::source_rules::root;

/// The variable that names the case.
const CASE: &str = "STERNA_TEST_POOL_CASE";

fn act_out(case: &str) {
    match case {
        "panic" => panic!("the reason of the failure"),
        "exit" => process::exit(0),
        "hang" => loop {
            thread::park();
        },
        _ => {
            let shell = Command::new("sh").args(["-c", "sleep 600 & echo daemon $!"]).status();
            assert!(shell.expect("a shell").success());
        }
    }
}

/// Runs the pool on one case. Returns the outcome in its file of results, and its output.
fn pool(folder: &Path, case: &str, options: &[&str]) -> (String, String) {
    let binaries = folder.join("binaries");
    let binary = env::current_exe().expect("a test knows its path");
    fs::write(&binaries, format!("cluster-tests\t{}\n", binary.display())).expect("a writable folder");
    let mut command = Command::new(root().join(".ci/pool"));
    command.arg("--binaries").arg(binaries).args(options).arg("source::pool::pool_reports_");
    let ended = run(command.env(CASE, case).env_remove("STERNA_NO_SKIPS"));
    let results = fs::read_to_string(folder.join("test-results.tsv")).unwrap_or_default();
    let outcome = results.lines().last().and_then(|line| line.split('\t').next()).unwrap_or_default();
    assert_eq!(ended.status.success(), ["passed", "skipped"].contains(&outcome), "{}", ended.all());
    (outcome.to_owned(), ended.all())
}

#[test]
fn pool_reports_outcomes_and_kills_leftovers() {
    if let Ok(case) = env::var(CASE) {
        require!(check(case != "skip", "something is missing"));
        act_out(&case);
        return;
    }
    require!(needs::program("python3"));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    assert_eq!(pool(folder, "skip", &[]).0, "skipped");
    assert_eq!(pool(folder, "exit", &[]).0, "crashed");
    assert_eq!(pool(folder, "hang", &["--timeout", "0.5"]).0, "timeout");
    let (outcome, output) = pool(folder, "panic", &[]);
    assert!(outcome == "failed" && output.contains("the reason of the failure"), "{output}");

    let (outcome, output) = pool(folder, "daemon", &["--failed"]);
    assert_eq!(outcome, "passed");
    let daemon = output.lines().find_map(|line| line.trim().strip_prefix("daemon ")).expect("a process id");
    assert!(!Path::new("/proc").join(daemon).exists(), "the daemon still runs");
}

#[test]
fn binary_that_lists_no_tests_stops_the_run() {
    require!(needs::program("python3"));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let binaries = folder.path().join("binaries");
    for binary in ["/bin/true", "/bin/false", "missing"] {
        fs::write(&binaries, format!("cluster-tests\t{binary}\n")).expect("a writable folder");
        let ended = run(Command::new(root().join(".ci/pool")).arg("--binaries").arg(&binaries));
        assert!(ended.stderr.contains("cannot list the tests"), "{}", ended.all());
        assert_eq!(ended.status.code(), Some(2));
    }
}
