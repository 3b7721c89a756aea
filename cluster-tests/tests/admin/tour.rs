//! The tour of `cluster-tests/tour` on one server. `.ci/qualify` runs it on the other forms too.

use std::process::Command;
use std::time::Duration;

use sterna_cluster_tests::programs::run_within;
use sterna_cluster_tests::{binary, needs, require};

/// The tour takes about a minute on an idle machine.
const TOUR_TIMEOUT: Duration = Duration::from_secs(480);

#[test]
fn tour_passes_on_one_server() {
    require!(needs::program("python3"));
    require!(needs::program("openssl"));
    require!(needs::program("slapd"));
    let mut tour = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tour/run"));
    let printed = run_within(tour.arg("single").arg(binary::sterna()), b"", TOUR_TIMEOUT).succeeded().stdout;
    assert!(!printed.is_empty() && printed.lines().all(|line| line.ends_with(" passed")), "{printed}");
}
