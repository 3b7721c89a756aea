//! Measures the round trips, octets and times of the webmail and of Roundcube, on one large account.
//!
//! `cargo bench --bench webmail`; `docs/develop/performance.md#running-the-benchmarks` has the method.

#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::path::{Path, PathBuf};
use std::{env, fs};

use sterna_cluster_tests::server::{DOMAIN, Options, TestServer};
use sterna_cluster_tests::test_env::setting;
use sterna_cluster_tests::webmail::WebProgram;
use sterna_cluster_tests::{browser_script, bulk_mail};

const ACCOUNT: &str = "ann";
const THREAD_LENGTH: u64 = 3;
/// Messages between two notes of the progress.
const STEP_MESSAGES: u64 = 10_000;

/// Starts a server whose data is in `folder`, and adds the messages that its inbox lacks.
fn start_filled(folder: &Path, messages: u64) -> TestServer {
    let mut server = TestServer::prepare(&Options {
        data: Some(folder.join("data")),
        log_filter: Some("warn".to_owned()),
        settings: "[public]\nwebmail = true\ndav = true\n[search]\nindex = false\n".to_owned(),
        ..Options::default()
    });
    server.run();
    let note = folder.join("messages");
    let noted: Option<u64> = fs::read_to_string(&note).ok().and_then(|text| text.parse().ok());
    if noted.is_none() {
        server.cli(&["domain", "add", DOMAIN]);
        server.add_account(ACCOUNT);
    }
    let mut stored = noted.unwrap_or(0);
    while stored < messages {
        let end = messages.min(stored + STEP_MESSAGES);
        bulk_mail::append(&server, ACCOUNT, "INBOX", stored..end, THREAD_LENGTH);
        stored = end;
        fs::write(&note, stored.to_string()).expect("a writable folder");
        println!("{stored} messages are stored");
    }
    server
}

fn main() {
    let temporary = tempfile::tempdir().expect("a temporary folder");
    let folder = env::var_os("STERNA_BENCH_DATA").map_or_else(|| temporary.path().to_owned(), PathBuf::from);
    fs::create_dir_all(&folder).expect("a writable folder");
    let server = start_filled(&folder, setting("STERNA_BENCH_MESSAGES").unwrap_or(200_000));
    let roundcube = WebProgram::roundcube(&server);
    let mut description = browser_script::describe(&server);
    description["roundcube"] = roundcube.url().into();
    browser_script::run("webmail/benchmark", &description);
}
