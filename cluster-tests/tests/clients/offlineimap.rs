//! offlineimap in both directions: folders, messages, flags and deletions.

use std::fs;
use std::path::Path;
use std::process::Command;

use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

fn settings(server: &TestServer, folder: &Path) -> String {
    format!(
        "[general]\naccounts = ann\nmetadata = {folder}/state\nui = basic\n\
         [Account ann]\nlocalrepository = near\nremoterepository = far\n\
         [Repository near]\ntype = Maildir\nlocalfolders = {folder}/mail\n\
         [Repository far]\ntype = IMAP\nremotehost = localhost\nremoteport = {port}\nremoteuser = {user}\n\
         remotepass = {PASSWORD}\nssl = yes\nsslcacertfile = {authority}\n",
        folder = folder.display(),
        port = server.port(Service::Imaps),
        user = address("ann"),
        authority = server.authority().display(),
    )
}

/// Returns the names of the messages in a maildir.
fn files(folder: &Path) -> Vec<String> {
    let files =
        ["cur", "new"].into_iter().flat_map(|name| fs::read_dir(folder.join(name)).expect("a maildir"));
    let mut names: Vec<String> =
        files.map(|file| file.expect("a file").file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

#[test]
fn offlineimap_syncs_changes_in_both_directions() {
    require!(needs::program("offlineimap"));
    let server = TestServer::start(&["ann"]);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let configuration = folder.path().join("offlineimaprc");
    fs::write(&configuration, settings(&server, folder.path())).expect("a writable folder");
    let sync = || run(Command::new("offlineimap").arg("-o").arg("-c").arg(&configuration)).succeeded();
    for subject in ["first", "second"] {
        mail::deliver(&server, "ann", subject);
    }
    let mut ann = mail::log_in(&server, "ann");
    mail::command(&mut ann, "CREATE \"Gr&APwA3w-e/Z&APw-rich\"");
    sync();
    let inbox = folder.path().join("mail/INBOX");
    assert_eq!(files(&inbox).len(), 2);

    // Locally, mark the first message as read and add a new message. On the server, delete the second
    // message.
    let first = files(&inbox).into_iter().find(|name| name.contains("U=1")).expect("the first message");
    let (name, _) = first.split_once(":2,").unwrap_or((&first, ""));
    let from =
        ["cur", "new"].map(|place| inbox.join(place).join(&first)).into_iter().find(|path| path.exists());
    fs::rename(from.expect("a file"), inbox.join("cur").join(format!("{name}:2,S"))).expect("a rename");
    fs::write(inbox.join("new/1.local"), "Subject: written here\n\nHello.\n").expect("a writable folder");
    mail::command(&mut ann, "SELECT INBOX");
    mail::command(&mut ann, "STORE 2 +FLAGS (\\Deleted)");
    mail::command(&mut ann, "EXPUNGE");
    sync();
    assert_eq!(files(&inbox).len(), 2);
    let there = mail::command(&mut ann, "FETCH 1:* (FLAGS BODY.PEEK[HEADER.FIELDS (SUBJECT)])").join("\n");
    assert!(there.contains("FLAGS (\\Seen)") && there.contains("Subject: written here"), "{there}");

    // Both sides are equal now.
    let before = files(&inbox);
    sync();
    assert_eq!(files(&inbox), before);
}
