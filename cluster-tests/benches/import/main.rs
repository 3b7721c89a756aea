//! Measures an import from a distant Dovecot beside `mbsync`, and its memory for ten times the mail.
//!
//! `cargo bench --bench import`; `docs/develop/performance.md#imports` has the method.

#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::fs;
use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::delay_proxy::Delay;
use sterna_cluster_tests::dovecot::{self, Dovecot};
use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::programs::{run, run_within};
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};

const ROUND_TRIP: Duration = Duration::from_millis(30);
const MESSAGES: usize = 3_000;
/// Half of the mail is in INBOX, and the rest is spread over this many folders.
const FOLDERS: usize = 30;

/// Writes a Maildir, and lets Dovecot index it.
fn fill(dovecot: &Dovecot, user: &str, messages: usize) {
    let root = dovecot.maildir(user);
    for number in 0..messages {
        let folder =
            if number % 2 == 0 { root.clone() } else { root.join(format!(".F{}", number / 2 % FOLDERS)) };
        let line = format!("line of message {number}, with some words that fill it to the usual length\n");
        let body = line.repeat(if number % 50 == 0 { 2_000 } else { 20 + number % 80 });
        let text = format!("Message-ID: <{number}@old.test>\nFrom: a@old.test\nSubject: {number}\n\n{body}");
        let sizes = format!("S={},W={}", text.len(), text.len() + text.lines().count());
        fs::create_dir_all(folder.join("cur")).expect("a writable folder");
        fs::write(folder.join(format!("cur/{}.m,{sizes}:2,S", 1_700_000_000 + number)), text)
            .expect("written");
    }
    run(Command::new("chown").args(["-R", "5000:5000"]).arg(root.parent().expect("a home"))).succeeded();
}

/// Imports the user's mail. Returns the seconds and the command's peak memory.
fn import(server: &TestServer, user: &str, port: u16, options: &[&str]) -> (f64, u64) {
    let password = server.data().join("password");
    fs::write(&password, dovecot::PASSWORD).expect("written");
    let mut command = server.command(&["import", "imap", &address("ann"), "127.0.0.1", "--security", "none"]);
    command
        .args(["--login", user, "--port", &port.to_string(), "--password-file"])
        .arg(password)
        .args(options);
    let start = Instant::now();
    let mut child = command.stdout(Stdio::null()).spawn().expect("the binary runs");
    let mut peak_octets = 0;
    let status = loop {
        peak_octets = Process(child.id()).status("VmHWM:").unwrap_or(peak_octets);
        if let Some(status) = child.try_wait().expect("a child") {
            break status;
        }
        #[expect(clippy::disallowed_methods, reason = "the interval of the samples")]
        std::thread::sleep(Duration::from_millis(5));
    };
    assert!(status.success());
    (start.elapsed().as_secs_f64(), peak_octets >> 20)
}

fn mbsync(server: &TestServer, user: &str, port: u16) -> f64 {
    let folder = tempfile::tempdir().expect("a folder");
    let configuration = format!(
        "IMAPStore old\nHost 127.0.0.1\nPort {port}\nSSLType None\nAuthMechs LOGIN\nUser {user}\nPass \"{}\"\n\n\
         IMAPStore new\nHost localhost\nPort {}\nSSLType IMAPS\nCertificateFile {}\nAuthMechs LOGIN\nUser {}\n\
         Pass \"{PASSWORD}\"\n\n\
         Channel all\nFar :old:\nNear :new:\nPatterns INBOX F*\nSync Pull\nCreate Near\nCopyArrivalDate yes\n\
         SyncState {}/\n",
        dovecot::PASSWORD,
        server.port(Service::Imaps),
        server.authority().display(),
        address("ann"),
        folder.path().display(),
    );
    let path = folder.path().join("mbsyncrc");
    fs::write(&path, configuration).expect("written");
    let start = Instant::now();
    run_within(Command::new("mbsync").args(["-q", "-c"]).arg(path).arg("all"), b"", Duration::from_secs(100))
        .succeeded();
    start.elapsed().as_secs_f64()
}

fn check_count(server: &TestServer, messages: usize) {
    assert_eq!(ApiCaller::token(server).get(&format!("/accounts/{}", address("ann")))["messages"], messages);
}

fn main() {
    let dovecot = Dovecot::start();
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("bound").port();
    let delay = Delay::default();
    delay.set(ROUND_TRIP);
    delay.forward(listener, dovecot.plain_port);
    println!(
        "{:<8}{:>10}{:>9}{:>11}{:>13}{:>12}",
        "", "messages", "seconds", "unchanged", "command MiB", "server MiB"
    );
    let mut own_seconds = Vec::new();
    for (user, messages) in [("one", MESSAGES), ("ten", 10 * MESSAGES)] {
        fill(&dovecot, user, messages);
        let server = TestServer::start(&["ann"]);
        import(&server, user, dovecot.plain_port, &["--dry-run"]);
        let (seconds, command_mib) = import(&server, user, port, &[]);
        check_count(&server, messages);
        let server_mib = Process(server.pid()).peak_octets() >> 20;
        let (again, _) = import(&server, user, port, &[]);
        println!("{:<8}{messages:>10}{seconds:>9.2}{again:>11.2}{command_mib:>13}{server_mib:>12}", "sterna");
        own_seconds.push(seconds);
    }
    let server = TestServer::start(&["ann"]);
    let seconds = mbsync(&server, "one", port);
    check_count(&server, MESSAGES);
    println!("{:<8}{MESSAGES:>10}{seconds:>9.2}", "mbsync");
    println!("The import is {:.1} times as fast as mbsync.", seconds / own_seconds[0]);
}
