//! What is left of a purged account, and until when (invariant I16).

use std::time::Duration;

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::{wait_for, wait_within};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::store_clock::pass_days;
use sterna_storage_kv::lsm::salvage::files_with;

use crate::support::incoming::json;
use crate::support::mail;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const SUBJECT: &str = "Quinceharvest";
const WORD: &str = "medlarjelly";
/// An idle server writes every few seconds, and each step of a rewrite waits for a write.
const TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn no_file_keeps_mail_of_purged_account() {
    let environment = vec![
        ("STERNA_TEST_LIMITS", "log_file_octets=1048576,value_scan_seconds=1"),
        ("STERNA_TEST_INTERVALS", "expiry=1,cleanup=1,store_clock=1,mailbox_tasks=1,garbage_collection=1"),
    ];
    let settings = "[metadata]\nengine = \"local\"\n".to_owned();
    let mut server =
        TestServer::start_with(&["ann", "bob"], &Options { environment, settings, ..Options::default() });
    let ann = address("ann");
    mail::send_text(server.port(Service::Mx), &ann, SUBJECT, WORD).expect("accepted");
    mail::deliver(&server, "bob", "Kept");
    mail::wait_for_messages(&server, "ann", 1);
    let is_traced = |server: &TestServer| server.cli(&["trace", &ann, "--json"]).stdout.contains(SUBJECT);
    wait_for("the trace", || is_traced(&server).then_some(()));
    server.cli(&["account", "delete", &ann]);
    server.cli(&["account", "purge", &ann, "--yes"]);
    wait_for("the purge", || (json(&server, &["bodies", "verify"])["bodies"] == 1).then_some(()));
    assert!(!files_with(&server.data(), SUBJECT).expect("reads").is_empty());

    pass_days(&mut server, 31);
    wait_for("the trace's expiry", || (!is_traced(&server)).then_some(()));
    let rewrites = |server: &TestServer| server.log().matches("metadata rewritten").count();
    wait_within(TIMEOUT, "a rewrite", || (rewrites(&server) == 1).then_some(()));
    pass_days(&mut server, 14);
    wait_within(TIMEOUT, "the next rewrite", || (rewrites(&server) == 2).then_some(()));
    pass_days(&mut server, 1);
    for text in [SUBJECT, WORD] {
        wait_within(TIMEOUT, text, || files_with(&server.data(), text).ok().filter(Vec::is_empty));
    }
    server.kill();
    server.run();
    assert!(mail::messages(&server, "bob")[0].contains("Kept"));
}

#[test]
fn late_rewrite_is_reported() {
    let environment = vec![("STERNA_TEST_INTERVALS", "store_clock=1,rewrite_report=1")];
    let settings = "[metadata]\nengine = \"local\"\n".to_owned();
    let mut server =
        TestServer::start_with(&["ann"], &Options { environment, settings, ..Options::default() });
    let ann = address("ann");
    mail::deliver(&server, "ann", SUBJECT);
    wait_for("the trace", || server.cli(&["trace", &ann, "--json"]).stdout.contains(SUBJECT).then_some(()));
    server.cli(&["account", "delete", &ann, "--yes"]);
    server.cli(&["account", "purge", &ann, "--yes"]);
    let reports = |server: &TestServer| {
        let findings = ApiCaller::token(server).get("/checks?hosts=false").to_string();
        let remains = json(server, &["account", "remains", &ann]);
        let mut rows = remains.as_array().expect("a list").iter();
        [
            findings.contains("the rewriting of the metadata is late"),
            rows.any(|row| row["place"] == "metadata" && row["until"].is_null()),
        ]
    };
    pass_days(&mut server, 14);
    wait_within(TIMEOUT, "a rewrite", || server.log().contains("metadata rewritten").then_some(()));
    assert_eq!(reports(&server), [false; 2]);
    // The log from before the rewrite is now overdue, and no file of it is deleted in the first minute after a start.
    pass_days(&mut server, 4);
    wait_for("both reports", || (reports(&server) == [true; 2]).then_some(()));
}

#[test]
fn command_names_what_is_left_of_person() {
    let target = tempfile::tempdir().expect("a folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\n", target.path().display().to_string());
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let ann = address("ann");
    let remains = || {
        let output = server.cli(&["account", "remains", &ann, "--json"]).stdout;
        serde_json::from_str::<Vec<serde_json::Value>>(&output).expect("a list")
    };
    let at = |place: &str| remains().into_iter().find(|row| row["place"] == place);
    let until = |place: &str| at(place).expect(place)["until"].as_u64().expect("a time");
    wait_for("a backup", || run(&mut server.command(&["backup", "run"])).status.success().then_some(()));
    server.cli(&["account", "hold", &ann, "--name", "Case 7"]);
    assert_eq!(at("hold").expect("a hold")["detail"], "Case 7");
    server.cli(&["account", "hold", &ann, "--release", "--yes"]);
    server.cli(&["account", "delete", &ann]);
    assert!(at("hold").is_none() && at("account").is_none());
    let waiting = until("metadata") - until("deleted_account");
    assert!(Duration::from_millis(waiting).abs_diff(60 * DAY) < DAY, "{waiting}");

    let later = until("metadata");
    server.cli(&["account", "purge", &ann, "--yes"]);
    assert!(at("deleted_account").is_none());
    assert!(until("trace") < until("metadata") && until("metadata") < later);
    assert!(until("backups") > later + 300 * 86_400_000);
    assert!(server.cli(&["account", "remains", &ann]).stdout.contains("Object Lock"));
}
