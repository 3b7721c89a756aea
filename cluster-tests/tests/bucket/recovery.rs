//! All machines are lost. The mail is recovered from the bucket, using a copy of the cluster key.

use std::fs;

use serde_json::Value;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::s3::S3Server;
use sterna_cluster_tests::server::{TestServer, address};

use super::server::{deliver, options, wait_until_packed};
use super::support::BUCKET;
use crate::support::mail;

const MESSAGES: usize = 40;

#[test]
fn mail_of_lost_machines_is_recovered_from_bucket() {
    let s3 = S3Server::start(&[BUCKET]);
    let folder = tempfile::tempdir().expect("a folder");
    let key = folder.path().join("cluster.key");
    let maildirs = folder.path().join("mail");
    let options = options(&s3, "");
    let lost = TestServer::start_with(&["ann", "bob"], &options);
    deliver(&lost, 0..MESSAGES, 6_000);
    mail::deliver(&lost, "bob", "for bob");
    wait_until_packed(&lost);
    fs::copy(lost.data().join("cluster.key"), &key).expect("copied");
    drop(lost);

    let server = TestServer::prepare(&options);
    let folder = maildirs.to_str().expect("a path");
    let key = key.to_str().expect("a path");
    let recover = || -> Value {
        let mut command = server.command(&["--json", "bodies", "recover", folder, "--cluster-key", key]);
        let shown = run(command.envs(options.environment.iter().copied())).succeeded().stdout;
        serde_json::from_str(&shown).expect("JSON")
    };
    let recovered = recover();
    assert_eq!((&recovered["recovered"], &recovered["failed"]), (&(MESSAGES + 1).into(), &0.into()));
    let files = || maildir_files(&maildirs);
    let written = files();
    recover();
    assert_eq!(files(), written, "repeating the command must give the same files");

    // Start a new installation, which stores its bodies elsewhere.
    let server = TestServer::start(&["ann"]);
    let accounts = recovered["accounts"].as_array().expect("a list");
    let account = accounts.iter().find(|account| account["messages"] == MESSAGES).expect("ann");
    let maildir = maildirs.join(account["maildir"].as_str().expect("a name"));
    server.cli(&["import", "maildir", &address("ann"), maildir.to_str().expect("a path")]);
    let mut wire = mail::log_in(&server, "ann");
    let listed = mail::command(&mut wire, "LIST \"\" \"Mailbox*\"").join("\n");
    let mailbox = listed.split('"').find(|part| part.starts_with("Mailbox ")).expect("an imported mailbox");
    let found = mail::command(&mut wire, &format!("STATUS \"{mailbox}\" (MESSAGES)")).join("\n");
    assert!(found.contains(&format!("(MESSAGES {MESSAGES})")), "{found}");
}

/// Returns the names of all messages below a folder, sorted.
pub(super) fn maildir_files(folder: &std::path::Path) -> Vec<std::path::PathBuf> {
    let mut folders = vec![folder.to_owned()];
    let mut files = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() { folders.push(path) } else { files.push(path) }
        }
    }
    files.sort();
    files
}
