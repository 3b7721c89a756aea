//! The state of the last backup, which the overview and the page Backups show.

use serde_json::Value;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::{needs, require};

#[test]
fn list_and_overview_judge_lateness_alike() {
    require!(needs::faketime());
    let clock = FakeClock::default();
    let folder = tempfile::tempdir().expect("a temporary folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", folder.path());
    let options = Options { environment: clock.environment(), settings, ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    let token = ApiCaller::token(&server);
    token.ok("POST", "/backups", &Value::Null);
    // Without a schedule, a backup is due after a week.
    for (days, state) in [(0, "good"), (3, "good"), (9, "late")] {
        clock.set(days * 86_400);
        assert_eq!(token.get("/statistics")["backup"]["state"], state, "after {days} days");
        assert_eq!(token.get("/backups")["last"]["state"], state, "after {days} days");
    }
}
