//! neomutt, run non-interactively: sends from the command line, then reads and files a message by scripted
//! keystrokes.

use std::fs;
use std::process::Command;

use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// Finds a message by its text, saves it to the file `taken`, moves it to Archive, and quits.
const KEYS: &str = "<limit>~b news<enter><pipe-message>cat > taken<enter>\
                    <save-message><kill-line>+Archive<enter><sync-mailbox><quit>";

#[test]
fn neomutt_sends_reads_and_files_mail() {
    require!(needs::program("neomutt"), needs::program("script"));
    let server = TestServer::start(&["ann"]);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let settings = format!(
        "set folder = \"imaps://localhost:{imap}/\"\nset spoolfile = +INBOX\nset copy = no\n\
         set imap_user = {ann}\nset imap_pass = \"{PASSWORD}\"\n\
         set smtp_url = \"smtps://{login}@localhost:{smtp}/\"\nset smtp_pass = \"{PASSWORD}\"\n\
         set ssl_ca_certificates_file = {authority}\nset from = {ann}\n\
         set confirmappend = no\nset delete = yes\nset wait_key = no\n",
        imap = server.port(Service::Imaps),
        smtp = server.port(Service::Submissions),
        ann = address("ann"),
        login = address("ann").replace('@', "%40"),
        authority = server.authority().display(),
    );
    fs::write(folder.path().join("neomuttrc"), settings).expect("a writable folder");
    fs::write(folder.path().join("figures.csv"), "1,2\n").expect("a writable folder");
    let in_folder = |program: &str| {
        let mut command = Command::new(program);
        command.current_dir(folder.path()).env("HOME", folder.path()).env("TERM", "xterm");
        command
    };

    for (subject, text) in [("first", "Good news."), ("second", "Nothing.")] {
        let mut send = in_folder("neomutt");
        send.args(["-F", "neomuttrc", "-s", subject, "-a", "figures.csv", "--", &address("ann")]);
        run_with(&mut send, text.as_bytes()).succeeded();
    }
    mail::wait_for_messages(&server, "ann", 2);
    let read = format!("neomutt -F neomuttrc -e 'push \"{KEYS}\"'");
    run(in_folder("script").args(["--quiet", "--return", "--command", &read, "/dev/null"])).succeeded();
    let taken = fs::read_to_string(folder.path().join("taken")).expect("neomutt saved the message");
    assert!(taken.contains("Subject: first") && taken.contains("figures.csv"), "{taken}");
    let mut ann = mail::log_in(&server, "ann");
    for (name, count) in [("INBOX", 1), ("Archive", 1)] {
        let status = mail::command(&mut ann, &format!("STATUS {name} (MESSAGES)"));
        assert!(status[0].ends_with(&format!("(MESSAGES {count})")), "{status:?}");
    }
}
