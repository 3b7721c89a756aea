//! `sterna backup restore --all` beside the running original: it is refused, unless it makes a trial copy.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::{node, refused};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::s3::{ACCESS_KEY, Fault, S3Server, SECRET_KEY};
use sterna_cluster_tests::server::{Options, TestServer, address};
use sterna_storage_bodies::RequestKind;

use crate::regions::backup_mx::found;
use crate::support::incoming::json;
use crate::support::keys::{deliver_long, wait_for_subjects};
use crate::support::mail;

fn key_file(original: &TestServer) -> String {
    original.data().join("cluster.key").to_str().expect("a path").to_owned()
}

/// Returns the files below a folder, with the time of their last change. Leaves out the generations of nodes.
fn files(folder: &Path) -> BTreeMap<PathBuf, SystemTime> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(folder).expect("a folder").flatten() {
        if entry.path().is_dir() {
            found.extend(files(&entry.path()));
        } else if !entry.file_name().to_string_lossy().starts_with("node-") {
            found.insert(entry.path(), entry.metadata().and_then(|file| file.modified()).expect("a file"));
        }
    }
    found
}

#[test]
fn restore_refuses_places_of_idle_original() {
    let s3 = S3Server::start(&["mail", "other"]);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let environment = vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)];
    let options = |bucket: &str, backups: &str| Options {
        settings: format!(
            "[bodies]\nstore = \"s3\"\nbucket = {bucket:?}\nendpoint = {:?}\nplain_http = true\n\
             [backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n",
            s3.endpoint(),
            folder.path().join(backups)
        ),
        environment: environment.clone(),
        ..Options::default()
    };
    let mut original = TestServer::start_with(&["ann"], &options("mail", "backups"));
    deliver_long(&original, "before");
    original.cli(&["backup", "run"]);
    let mut copy_backups = std::process::Command::new("cp");
    run(copy_backups.arg("-a").arg(folder.path().join("backups")).arg(folder.path().join("copied")))
        .succeeded();
    let key = key_file(&original);
    let restore = |copy: &TestServer| {
        let mut command = copy.command(&["backup", "restore", "--all", "--cluster-key", &key]);
        run(command.envs(environment.iter().copied()))
    };

    let mut copies = [("mail", "copied"), ("other", "backups")]
        .map(|(bucket, backups)| TestServer::prepare(&options(bucket, backups)));
    for (copy, place) in copies.iter().zip(["\"mail\"", "backups"]) {
        let refusal = restore(copy).failed().all();
        assert!(refusal.contains(&format!("{place} is in use by the running server")), "{refusal}");
    }
    original.cli(&["bodies", "verify"]);
    original.cli(&["backup", "verify"]);

    original.kill();
    restore(&copies[0]).succeeded();
    copies[0].run();
    wait_for_subjects(&copies[0], &["before"]);
}

#[test]
fn target_that_refuses_writes_is_restored() {
    let s3 = S3Server::start(&["backups"]);
    let options = Options {
        settings: format!(
            "[backup]\nstore = \"s3\"\nbucket = \"backups\"\nendpoint = {:?}\nplain_http = true\n\
             interval_seconds = 0\n",
            s3.endpoint()
        ),
        environment: vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)],
        ..Options::default()
    };
    let mut original = TestServer::start_with(&["ann"], &options);
    deliver_long(&original, "before");
    original.cli(&["backup", "run"]);
    original.kill();
    let key = key_file(&original);
    for refusal in [Fault::Refused(403, "AccessDenied"), Fault::Refused(400, "InvalidRequest")] {
        s3.plan().clear();
        for _ in 0..1000 {
            s3.plan().next(RequestKind::Put, refusal);
        }
        let mut restored = TestServer::prepare(&options);
        let mut command = restored.command(&["backup", "restore", "--all", "--cluster-key", &key]);
        run(command.envs(options.environment.iter().copied())).succeeded();
        restored.run();
        wait_for_subjects(&restored, &["before"]);
    }
}

#[test]
fn trial_copy_leaves_original_and_others_alone() {
    let outside = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    outside.set_nonblocking(true).expect("a socket");
    let port = outside.local_addr().expect("an address").port();
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [bodies, backups] = ["bodies", "backups"].map(|name| folder.path().join(name));
    let settings = format!(
        "[[outbound.route]]\ndomain = \"*\"\nhost = \"127.0.0.1\"\nport = {port}\n\
         [webhooks]\nprivate_networks = [\"127.0.0.1\"]\n[bodies]\nfolder = {bodies:?}\nsegment_age_seconds = 3600\n\
         [backup]\nstore = \"folder\"\nfolder = {backups:?}\ninterval_seconds = 0\nkeep_last = 1\n"
    );
    let options = Options { settings, ..Options::default() };
    let mut original = node(&options);
    found(&mut original);
    deliver_long(&original, "before");
    let url = format!("https://127.0.0.1:{port}/");
    let webhook = json(&original, &["webhook", "add", &url, "--events", "trace.failed"]);
    original.cli(&["backup", "run"]);
    let key = key_file(&original);
    let restore = ["backup", "restore", "--all", "--cluster-key", &key, "--trial"];
    assert!(refused(&original, &restore).contains("needs an empty data folder"));
    let untouched = files(folder.path());

    // The settings of the copy name a cluster, and the places of the original.
    let mut copy = node(&options);
    copy.cli(&restore);
    copy.run();
    copy.kill();
    assert!(refused(&copy, &restore[..5]).contains("add --trial"));
    assert!(refused(&copy, &["cluster", "init"]).contains("trial copy"));
    copy.run();
    deliver_long(&copy, "in the copy");
    wait_for_subjects(&copy, &["before", "in the copy"]);
    mail::submit(&copy, "ann", &["someone@elsewhere.test"], "Subject: stays\r\n\r\nHello.\r\n");
    wait_for("the reason in the queue", || {
        copy.cli(&["queue", "list", "--json"]).stdout.contains("a trial copy sends no mail").then_some(())
    });
    for command in [&["backup", "run"][..], &["webhook", "test", webhook["id"].as_str().expect("an id")]] {
        assert!(refused(&copy, command).contains("trial copy"), "{command:?}");
    }
    let findings = ApiCaller::token(&copy).get("/checks?hosts=false").to_string();
    for shown in [findings, copy.log(), copy.cli(&["check"]).all()] {
        assert!(shown.contains("this is a trial copy"), "{shown}");
    }
    copy.cli(&["backup", "verify"]);
    for command in ["delete", "purge"] {
        copy.cli(&["account", command, &address("ann"), "--yes"]);
    }
    assert_eq!(
        json(&copy, &["backup", "restore", "--skip-erasures", "--account", &address("ann")])["restored"],
        1
    );
    copy.stop();

    assert_eq!(outside.accept().expect_err("no connection").kind(), ErrorKind::WouldBlock);
    assert_eq!(files(folder.path()), untouched);
    wait_for_subjects(&original, &["before"]);
}
