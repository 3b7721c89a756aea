//! `.ci/qualify`, which runs what CI leaves out. Its tests are in `.ci/qualification/tests`.

use std::process::Command;
use std::time::Duration;

use sterna_cluster_tests::programs::run_within;
use sterna_cluster_tests::{needs, require};

use super::source_rules::root;

#[test]
fn qualification_resumes_and_reports_only_what_ran() {
    require!(needs::program("python3"), needs::program("git"), needs::program("npm"), needs::program("jq"));
    let mut command = Command::new("python3");
    command.args(["-B", "-m", "unittest", "discover", "--start-directory", "qualification/tests"]);
    command.args(["--top-level-directory", "."]).current_dir(root().join(".ci"));
    let ended = run_within(&mut command, b"", Duration::from_secs(300)).succeeded();
    assert!(!ended.stderr.contains("Ran 0 tests"), "{}", ended.all());
}
