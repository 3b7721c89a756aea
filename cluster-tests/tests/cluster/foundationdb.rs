//! The real binary on FoundationDB, with a test double as its client library. Mail is delivered and read
//! despite faults and an outage. If the client library is missing, an error says what to install.

use std::path::{Path, PathBuf};

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs;
use sterna_cluster_tests::server::{Options, TestServer, address};

use crate::support::mail;

/// Returns the path of the double's library, which is built beside this program.
fn library() -> PathBuf {
    let program = std::env::current_exe().expect("a test knows its path");
    program.with_file_name(format!(
        "{}sterna_fdb_double{}",
        std::env::consts::DLL_PREFIX,
        std::env::consts::DLL_SUFFIX
    ))
}

/// Writes `faults` to FoundationDB's cluster file. The test double reads this file to learn which faults to
/// inject.
fn say(folder: &Path, faults: &str) {
    let new = folder.join("new");
    let file = folder.join("fdb.cluster");
    let text = format!("# double: {faults}\nmail:test@127.0.0.1:4500\n");
    std::fs::write(&new, text).and_then(|()| std::fs::rename(new, file)).expect("written");
}

fn start(folder: &Path, accounts: &[&str]) -> TestServer {
    let library = library();
    let file = folder.join("fdb.cluster");
    let metadata =
        format!("engine = \"foundationdb\"\ncluster_file = {file:?}\nclient_library = {library:?}\n");
    let settings = format!("[metadata]\n{metadata}[bodies]\nfolder = {:?}\n", folder.join("bodies"));
    TestServer::start_with(accounts, &Options { settings, ..Options::default() })
}

#[test]
fn foundationdb_server_delivers_and_reads_mail() {
    let folder = tempfile::tempdir().expect("a folder");
    say(folder.path(), "");
    let mut server = start(folder.path(), &["ann", "bob"]);
    let mut idle = mail::log_in(&server, "ann");
    mail::command(&mut idle, "SELECT INBOX");
    idle.send_line("i IDLE");
    idle.expect("+ ");
    mail::deliver(&server, "ann", "direct");
    idle.expect_after("* 1 EXISTS");
    // A message with two recipients goes through the queue.
    mail::submit(&server, "ann", &[&address("ann"), &address("bob")], "Subject: queued\r\n\r\nHello.\r\n");
    idle.expect_after("* 2 EXISTS");
    wait_for("the second copy", || (mail::count(&server, "bob") == 1).then_some(()));
    let messages = mail::messages(&server, "ann");
    assert!(
        messages[0].contains("Subject: direct") && messages[1].contains("Subject: queued"),
        "{messages:?}"
    );
    server.terminate();
    assert_eq!(server.wait().code(), Some(0));
}

#[test]
fn unknown_commits_neither_lose_nor_duplicate_mail() {
    let folder = tempfile::tempdir().expect("a folder");
    say(folder.path(), "");
    let server = start(folder.path(), &["ann"]);
    say(folder.path(), "seed=11 unknown-applied=15 unknown-lost=15 conflict=10");
    for number in 0..20 {
        mail::deliver(&server, "ann", &format!("number {number}"));
    }
    say(folder.path(), "");
    assert_eq!(mail::count(&server, "ann"), 20);
}

#[test]
fn unreachable_foundationdb_causes_only_temporary_errors() {
    let folder = tempfile::tempdir().expect("a folder");
    say(folder.path(), "");
    let server = start(folder.path(), &["ann"]);
    mail::deliver(&server, "ann", "before");
    say(folder.path(), "away");
    let mut wire = mail::greet(&server);
    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
    wire.ask("RCPT TO:<nobody-knows@example.test>", "451");
    wait_for("the node to become not ready", || (!server.is_ready()).then_some(()));
    say(folder.path(), "");
    wait_for("the node to become ready", || server.is_ready().then_some(()));
    mail::deliver(&server, "ann", "after");
    assert_eq!(mail::count(&server, "ann"), 2);
}

#[test]
fn missing_foundationdb_library_error_names_package() {
    let folder = tempfile::tempdir().expect("a folder");
    let configuration = folder.path().join("sterna.toml");
    let metadata = "engine = \"foundationdb\"\nclient_library = \"libfdb_c.so\"\n";
    let text = format!("[server]\ndata = \"data\"\n[metadata]\n{metadata}[bodies]\nfolder = \"bodies\"\n");
    std::fs::write(&configuration, text).expect("written");
    let mut command = std::process::Command::new(sterna_cluster_tests::binary::sterna());
    let run = programs::run(command.arg("serve").arg("--config").arg(&configuration)).failed();
    for word in ["foundationdb-clients", "7.3", "libfdb_c.so"] {
        assert!(run.stderr.contains(word), "{word} is not in: {}", run.stderr);
    }
}
