//! Purged mail leaves the bodies and new backups by its deadline, although it shares a segment with other mail.

use std::fs;
use std::path::Path;
use std::process::Command;

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, TestServer, address};
use sterna_cluster_tests::store_clock::pass_days;

use super::recovery::maildir_files;
use super::server::wait_until_packed;
use crate::support::incoming::json;
use crate::support::mail;

const LOCAL_ENGINE: &str = "[metadata]\nengine = \"local\"\n";

/// Returns how many of Ann's and of Ben's messages `bodies recover` finds. `None` if it fails, as it does when an
/// object is deleted meanwhile.
fn recoverable(server: &TestServer) -> Option<[usize; 2]> {
    let folder = tempfile::tempdir().expect("a folder");
    let recovered = run(&mut server.command(&["bodies", "recover", folder.path().to_str().expect("a path")]));
    let read = |file| fs::read_to_string(file).expect("a message");
    let texts: Vec<String> = maildir_files(folder.path()).into_iter().map(read).collect();
    let count = |subject: &str| texts.iter().filter(|text| text.contains(subject)).count();
    recovered.status.success().then(|| [count("Subject: for ann"), count("Subject: for ben")])
}

/// A folder outside the data folder has the grace period of a bucket.
fn options(folder: &Path) -> Options {
    let [bodies, backups] = ["bodies", "backups"].map(|name| folder.join(name));
    let settings = format!(
        "{LOCAL_ENGINE}[bodies]\nfolder = {bodies:?}\nsegment_age_seconds = 3600\n\
         [backup]\nstore = \"folder\"\nfolder = {backups:?}\ninterval_seconds = 0\n"
    );
    Options { settings, ..Options::default() }
}

#[test]
fn purged_mail_is_unrecoverable_after_sixty_days() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut server = TestServer::start_with(&["ann", "ben"], &options(folder.path()));
    for (account, messages) in [("ann", 4), ("ben", 6)] {
        (0..messages).for_each(|number| mail::deliver(&server, account, &format!("for {account} {number}")));
    }
    mail::wait_for_empty_queue(&server);
    server.shorten_intervals("garbage_collection=1,mailbox_tasks=1,purges=1,cleanup=1");
    server.restart_with("segment_age_seconds = 3600", "segment_age_seconds = 1");
    wait_until_packed(&server);
    let segments = || maildir_files(&folder.path().join("bodies/segments"));
    let mixed = segments();
    for command in ["delete", "purge"] {
        server.cli(&["account", command, &address("ann"), "--yes"]);
    }
    wait_for("the purge", || (json(&server, &["bodies", "verify"])["bodies"] == 6).then_some(()));
    assert_eq!(segments(), mixed, "less than half is garbage");
    assert_eq!(recoverable(&server), Some([4, 6]));

    pass_days(&mut server, 29);
    wait_for("a new segment", || (segments() != mixed).then_some(()));
    pass_days(&mut server, 31);
    wait_for("the erasure", || (recoverable(&server) == Some([0, 6])).then_some(()));
    assert_eq!(mail::messages(&server, "ben").len(), 6);

    server.cli(&["backup", "run"]);
    let names = |place: &str| -> Vec<_> {
        let files = maildir_files(&folder.path().join(place));
        files.iter().filter_map(|file| Some(file.file_name()?.to_owned())).collect()
    };
    assert_eq!(names("backups/segments"), names("bodies/segments"));
}

#[test]
fn doctor_reports_what_endangers_erasure() {
    let settings = format!("{LOCAL_ENGINE}[bodies]\ngrace_seconds = 3456000\n[trace]\ndays = 90\n");
    let mut server = TestServer::start_with(&[], &Options { settings, ..Options::default() });
    let findings = |server: &TestServer| ApiCaller::token(server).get("/checks?hosts=false").to_string();
    assert!(findings(&server).contains("recovered for 70 days instead of 60"));
    assert!(findings(&server).contains("the trace of purged mail can be recovered for 105 days"));

    server.shorten_intervals("garbage_collection=1,mailbox_tasks=1,purges=1,cleanup=1");
    server.restart_with("grace_seconds = 3456000", "grace_seconds = 2592000");
    // A run of garbage collection deletes this body, and begins the schedule.
    server.add_account("ann");
    mail::deliver(&server, "ann", "deleted");
    for command in ["delete", "purge"] {
        server.cli(&["account", command, &address("ann"), "--yes"]);
    }
    wait_for("the purge", || (json(&server, &["bodies", "verify"])["bodies"] == 0).then_some(()));
    // From now on, the first run comes a minute after the start.
    server.shorten_intervals("garbage_collection=60");
    pass_days(&mut server, 10);
    assert!(findings(&server).contains("deleted mail may outlast its deadline"));
}

/// Delivers a message to each account, and packs them into one segment.
fn pack_together(server: &mut TestServer, accounts: &[&str]) {
    // Only a body that has left the queue names its account for certain.
    server.restart_with("segment_age_seconds = 1", "segment_age_seconds = 3600");
    for account in accounts {
        mail::deliver(server, account, &format!("for {account}"));
    }
    mail::wait_for_empty_queue(server);
    server.restart_with("segment_age_seconds = 3600", "segment_age_seconds = 1");
    wait_until_packed(server);
}

/// Returns a server that was put back to a snapshot. A message for Ben is left in an orphan, and one for Ann in another.
fn restored_server(folder: &Path, names: &NameServer) -> TestServer {
    restored_after(folder, names, &["ann", "ben"], |server| {
        pack_together(server, &["ann"]);
        pack_together(server, &["ben"]);
    })
}

/// Returns a server that has lost what `lost` has done, and the key of its domain. Ann is purged afterwards.
fn restored_after(
    folder: &Path,
    names: &NameServer,
    accounts: &[&str],
    lost: impl FnOnce(&mut TestServer),
) -> TestServer {
    let mut options = Options { name_server: Some(names.address()), ..options(folder) };
    options.settings = options.settings.replace("segment_age_seconds = 3600", "segment_age_seconds = 1");
    let mut server = TestServer::start_with(accounts, &options);
    let copy = |from: &Path, to: &Path| run(Command::new("cp").arg("-a").args([from, to])).succeeded();
    let snapshot = folder.join("data");
    server.stop();
    copy(&server.data(), &snapshot);
    server.run();
    lost(&mut server);
    server.stop();
    fs::remove_dir_all(server.data()).expect("removed");
    copy(&snapshot, &server.data());
    server.cli(&["restored"]);
    server.shorten_intervals("orphan_search=1,garbage_collection=1");
    server.run();
    for command in ["delete", "purge"] {
        server.cli(&["account", command, &address("ann"), "--yes"]);
    }
    server
}

fn wait_for_finding(server: &TestServer, text: &str) {
    let findings = || ApiCaller::token(server).get("/checks?hosts=false").to_string();
    wait_for(text, || findings().contains(text).then_some(()));
}

#[test]
fn orphans_of_restore_are_erased_unless_held() {
    let folder = tempfile::tempdir().expect("a folder");
    let names = NameServer::start();
    let mut server = restored_server(folder.path(), &names);
    let reports = |server: &TestServer| {
        let findings = ApiCaller::token(server).get("/checks?hosts=false").to_string();
        let remains = server.cli(&["account", "remains", &address("ann")]).stdout;
        [findings, remains].map(|text| text.contains("orphans"))
    };
    wait_for("both reports", || (reports(&server) == [true; 2]).then_some(()));
    server.cli(&["account", "hold", &address("ben"), "--name", "Case 7"]);
    server.cli(&["account", "role", &address("ben"), "--whole-server"]);
    // The daily run is off, so no administrator has been warned.
    pass_days(&mut server, 51);
    wait_for_finding(&server, "Days until they are erased: 21");
    for _ in 0..3 {
        run(&mut server.command(&["doctor", "--store"]));
    }
    let is_warning = |message: &String| message.contains("server, orphans: ");
    wait_for("the warning", || mail::messages(&server, "ben").iter().any(is_warning).then_some(()));
    pass_days(&mut server, 20);
    assert_eq!(recoverable(&server), Some([1, 1]));

    pass_days(&mut server, 2);
    wait_for("the erasure of Ann's mail", || (recoverable(&server) == Some([0, 1])).then_some(()));
    wait_for_finding(&server, "orphans are kept");
    server.cli(&["account", "hold", &address("ben"), "--release", "--yes"]);
    pass_days(&mut server, 8);
    wait_for("the erasure of Ben's mail", || (recoverable(&server) == Some([0, 0])).then_some(()));
    wait_for("the end of the reports", || (reports(&server) == [false; 2]).then_some(()));
}

#[test]
fn orphans_stay_while_another_server_writes() {
    let folder = tempfile::tempdir().expect("a folder");
    let names = NameServer::start();
    let mut server = restored_server(folder.path(), &names);
    server.cli(&["account", "role", &address("ben"), "--whole-server"]);
    wait_for_finding(&server, "Days until they are erased: 50");
    pass_days(&mut server, 49);
    wait_for_finding(&server, "Days until they are erased: 21");
    let found = ApiCaller::token(&server).get("/checks?hosts=false");
    let due = found.as_array().into_iter().flatten().find(|one| one["check"] == "orphans");
    server.cli(&["doctor", "--accept", due.and_then(|one| one["id"].as_str()).expect("a finding")]);
    let segments = folder.path().join("bodies/segments");
    let foreign = segments.join("0".repeat(32));
    fs::write(&foreign, "of another server").expect("written");
    pass_days(&mut server, 22);
    wait_for_finding(&server, "Days until they are erased: 50");
    fs::remove_file(foreign).expect("removed");
    assert_eq!(recoverable(&server), Some([1, 1]));

    for orphan in maildir_files(&segments) {
        fs::remove_file(orphan).expect("removed");
    }
    let findings = || ApiCaller::token(&server).get("/checks?hosts=false").to_string();
    wait_for("the end of the report", || (!findings().contains("orphans")).then_some(()));
}

#[test]
fn orphans_are_erased_without_administrator() {
    let folder = tempfile::tempdir().expect("a folder");
    let names = NameServer::start();
    let mut server = restored_server(folder.path(), &names);
    wait_for_finding(&server, "Days until they are erased: 50");
    pass_days(&mut server, 51);
    wait_for("the erasure", || (recoverable(&server) == Some([0, 0])).then_some(()));
}

#[test]
fn lost_mail_outlasts_new_mail_of_its_domain() {
    let folder = tempfile::tempdir().expect("a folder");
    let names = NameServer::start();
    let server = restored_server(folder.path(), &names);
    mail::deliver(&server, "ben", "for ben again");
    mail::wait_for_empty_queue(&server);
    wait_until_packed(&server);
    wait_for("all three messages", || (recoverable(&server) == Some([1, 2])).then_some(()));
}

#[test]
fn hold_of_lost_account_keeps_only_its_mail() {
    let folder = tempfile::tempdir().expect("a folder");
    let names = NameServer::start();
    let mut server = restored_after(folder.path(), &names, &["ann"], |server| {
        server.cli(&["backup", "run"]);
        server.add_account("ben");
        server.cli(&["account", "hold", &address("ben"), "--name", "Case 7"]);
        let listed = folder.path().join("backups/accounts");
        wait_for("the listed hold", || fs::read_dir(&listed).ok()?.next().map(drop));
        pack_together(server, &["ann", "ben"]);
    });
    wait_for_finding(&server, "Days until they are erased: 50");
    assert_eq!(recoverable(&server), Some([1, 1]));
    pass_days(&mut server, 51);
    wait_for_finding(&server, "orphans are kept");
    wait_for("the erasure of Ann's mail", || (recoverable(&server) == Some([0, 1])).then_some(()));
}
