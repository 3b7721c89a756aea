//! A full disk causes only temporary errors: nothing is lost or corrupted, and the server recovers without a
//! restart.

use std::fs::{self, File};
use std::io::Write as _;
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::process::Command;

use serde_json::json;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// A separate file system. Dropping it unmounts it.
pub(crate) struct Mount {
    pub(crate) folder: tempfile::TempDir,
}

impl Mount {
    /// Mounts a tmpfs of this size.
    pub(crate) fn new(megabytes: u32) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut command = Command::new("mount");
        command.args(["-t", "tmpfs", "-o", &format!("size={megabytes}m"), "sterna-test"]).arg(folder.path());
        let output = command.output().expect("mount runs");
        assert!(output.status.success(), "{output:?}");
        Self { folder }
    }

    /// Changes the size.
    pub(crate) fn resize(&self, megabytes: u32) {
        let mut command = Command::new("mount");
        command.args(["-o", &format!("remount,size={megabytes}m")]).arg(self.folder.path());
        let output = command.output().expect("mount runs");
        assert!(output.status.success(), "{output:?}");
    }

    /// Fills all free space.
    pub(crate) fn fill(&self) {
        let mut ballast = File::create(self.ballast()).expect("a file");
        let block = vec![0; 64 * 1024];
        while ballast.write_all(&block).is_ok() {}
        while ballast.write_all(&[0]).is_ok() {}
    }

    /// Frees the space again.
    pub(crate) fn empty(&self) {
        fs::remove_file(self.ballast()).expect("the ballast");
    }

    fn ballast(&self) -> std::path::PathBuf {
        self.folder.path().join("ballast")
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        // Unmount lazily, because the server may still use the file system.
        let _ = Command::new("umount").arg("--lazy").arg(self.folder.path()).status();
    }
}

/// Delivers messages until the server rejects one. Returns how many it accepted.
pub(crate) fn deliver_until_refused(server: &TestServer, most: usize) -> usize {
    let body = incompressible(20_000);
    let mut wire = mail::greet(server);
    for taken in 0..most {
        for (line, code) in [("MAIL FROM:<a@elsewhere.test>", "250"), ("RCPT TO:<ann@example.test>", "250")] {
            wire.send_line(line);
            let reply = wire.line().expect("a reply");
            if reply.starts_with('4') {
                return taken;
            }
            assert!(reply.starts_with(code), "{reply}");
        }
        wire.ask("DATA", "354");
        wire.send_line(&format!("Subject: {taken}\r\n\r\n{body}\r\n."));
        let reply = wire.line().expect("a reply");
        if !reply.starts_with("250") {
            assert!(reply.starts_with("45"), "expected a temporary error: {reply}");
            return taken;
        }
    }
    panic!("the server accepted {most} messages of 20 kB despite a full disk");
}

/// Returns lines of text that hardly compress.
pub(crate) fn incompressible(octets: usize) -> String {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut text = String::with_capacity(octets + octets / 70 * 2);
    while text.len() < octets {
        for _ in 0..70 {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            text.push(char::from(b'0' + (state % 64) as u8 % 75));
        }
        text.push_str("\r\n");
    }
    text
}

#[test]
fn full_disk_causes_only_temporary_errors() {
    require!(needs::tmpfs());
    let mount = Mount::new(256);
    let data = mount.folder.path().join("data");
    let options = Options { data: Some(data.clone()), ..Options::default() };
    let mut server = TestServer::start_with(&["ann"], &options);
    mail::deliver(&server, "ann", "before");
    mount.fill();
    let taken = deliver_until_refused(&server, 5_000);
    append_is_refused(&server);
    // Accepted mail can be read while nothing can be written.
    assert_eq!(mail::count(&server, "ann"), taken + 1);
    // Port 25 closes, so that senders use the next MX.
    let is_mx_open = || TcpStream::connect((Ipv4Addr::LOCALHOST, server.port(Service::Mx))).is_ok();
    wait_for("port 25 to close", || (!is_mx_open()).then_some(()));
    assert!(server.is_ready(), "the server must stay ready, so that users can read their mail");
    mount.empty();
    wait_for("port 25 to open", || is_mx_open().then_some(()));
    wait_for("the server to accept mail again", || accepts(&server).then_some(()));
    let count = mail::count(&server, "ann");
    assert_eq!(count, taken + 2);
    server.kill();
    server.run();
    assert_eq!(mail::messages(&server, "ann").len(), count);
    assert!(Path::new(&data).exists());
}

#[test]
fn full_disk_hides_no_mail_from_jmap() {
    require!(needs::tmpfs());
    let mount = Mount::new(256);
    let options = Options { data: Some(mount.folder.path().join("data")), ..Options::default() };
    let server = TestServer::start_with(&["ann", "new", "behind", "current"], &options);
    let accounts = ["new", "behind", "current"];
    let [new, behind, current] = accounts.map(|name| JmapClient::log_in(&server, name).expect("a session"));
    // A call makes the account's index current. A single delivery does not.
    assert_eq!(email_counts(&behind), [Some(0); 3]);
    for name in accounts.into_iter().chain(["ann"]) {
        mail::deliver(&server, name, "before");
        wait_for("the delivery", || (mail::count(&server, name) == 1).then_some(()));
    }
    let mut imap = mail::log_in(&server, "ann");
    mail::command(&mut imap, "EXAMINE INBOX");
    let thread = mail::command(&mut imap, "FETCH 1 THREADID").remove(0);
    mail::deliver(&server, "ann", "not indexed");
    assert_eq!(email_counts(&current), [Some(1); 3]);
    mount.fill();
    deliver_until_refused(&server, 5_000);
    for client in [&new, &behind] {
        let counts = email_counts(client);
        assert!(counts.iter().flatten().all(|count| *count == 1), "{counts:?}");
    }
    assert_eq!(email_counts(&current), [Some(1); 3]);
    assert!(mail::command(&mut imap, "FETCH 1 THREADID").contains(&thread));
    mount.empty();
    for client in [&new, &behind] {
        wait_for("the index to catch up", || (email_counts(client) == [Some(1); 3]).then_some(()));
    }
}

/// Counts an account's Emails with three methods. `None` stands for a temporary error.
fn email_counts(client: &JmapClient) -> [Option<u64>; 3] {
    let list = |method: &str, field: &str| match client.call(method, json!({})) {
        Ok(response) => Some(response[field].as_array().expect("a list").clone()),
        Err(error) => {
            assert_eq!(error, "serverUnavailable", "{method}");
            None
        }
    };
    [
        list("Email/query", "ids").map(|ids| ids.len() as u64),
        list("Email/get", "list").map(|emails| emails.len() as u64),
        list("Mailbox/get", "list")
            .map(|mailboxes| mailboxes.iter().filter_map(|mailbox| mailbox["totalEmails"].as_u64()).sum()),
    ]
}

fn append_is_refused(server: &TestServer) {
    let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    wire.expect("* OK");
    mail::command(&mut wire, &format!("LOGIN {} \"{PASSWORD}\"", address("ann")));
    let message = format!("Subject: a\r\n\r\n{}", incompressible(60_000));
    wire.send(format!("a APPEND INBOX {{{}+}}\r\n{message}\r\n", message.len()).as_bytes());
    let answer = wire.expect_after("a ").pop().expect("a tagged line");
    let is_temporary = answer.starts_with("a NO [UNAVAILABLE]") || answer.starts_with("a NO [OVERQUOTA]");
    assert!(is_temporary, "{answer}");
}

/// Returns whether the server accepts one more message.
fn accepts(server: &TestServer) -> bool {
    let mut wire = mail::greet(server);
    wire.ask("MAIL FROM:<a@elsewhere.test>", "250");
    wire.send_line("RCPT TO:<ann@example.test>");
    if !wire.line().is_some_and(|reply| reply.starts_with("250")) {
        return false;
    }
    wire.ask("DATA", "354");
    wire.send_line("Subject: after\r\n\r\nHello.\r\n.");
    wire.line().is_some_and(|reply| reply.starts_with("250"))
}
