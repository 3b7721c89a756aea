//! Steps that the tests of clusters share.

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Options, TestServer, address};
use tempfile::TempDir;

use crate::support::mail;

/// Delivers one message as a mail server does: retries after a temporary failure or a closed connection.
pub(super) fn deliver(server: &TestServer, account: &str, subject: &str) {
    wait_for("the message to be accepted", || {
        let mut wire: LineClient = mail::greet(server);
        let steps = [
            ("MAIL FROM:<someone@elsewhere.test>".to_owned(), "250"),
            (format!("RCPT TO:<{}>", address(account)), "250"),
            ("DATA".to_owned(), "354"),
            (format!("Subject: {subject}\r\n\r\nHello.\r\n."), "250"),
        ];
        for (line, expected) in steps {
            wire.send_line(&line);
            let reply = wire.line()?;
            assert!(reply.starts_with(expected) || reply.starts_with('4'), "{line}: {reply}");
            if !reply.starts_with(expected) {
                return None;
            }
        }
        Some(())
    });
}

/// Waits until INBOX has all these messages.
pub(super) fn assert_has(server: &TestServer, account: &str, subjects: &[String]) {
    let messages = mail::wait_for_messages(server, account, subjects.len());
    for subject in subjects {
        let line = format!("Subject: {subject}\r\n");
        assert!(messages.iter().any(|message| message.contains(&line)), "{subject}");
    }
}

/// Returns options for nodes that share a folder of bodies, and the folder.
pub(super) fn shared_bodies() -> (Options, TempDir) {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let settings = format!("[bodies]\nfolder = {:?}\n", bodies.path());
    (Options { settings, ..Options::default() }, bodies)
}
