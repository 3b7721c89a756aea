//! Rotates the cluster key, and checks mail from before and after.

use serde_json::Value;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Service, TestServer, address};

use super::mail;

/// Rotates the key, and returns the report.
pub(crate) fn rotate(node: &TestServer) -> Value {
    serde_json::from_str(&node.cli(&["cluster", "key", "rotate", "--json"]).stdout).expect("JSON")
}

/// Returns the key that `sterna cluster key` prints.
pub(crate) fn key(node: &TestServer) -> String {
    node.cli(&["cluster", "key"]).stdout.trim().to_owned()
}

/// Delivers a message to `ann` that is so long that it is written to the storage of bodies at once.
pub(crate) fn deliver_long(node: &TestServer, subject: &str) {
    let text = "A line of a long message.\r\n".repeat(12_000);
    wait_for("acceptance", || mail::send_text(node.port(Service::Mx), &address("ann"), subject, &text).ok());
}

/// Waits until the INBOX of `ann` has exactly the messages with these subjects, and all can be read.
pub(crate) fn wait_for_subjects(node: &TestServer, subjects: &[&str]) {
    wait_for(&format!("the messages {subjects:?}"), || {
        let messages = mail::messages_now(node, "ann")?;
        let has = |subject| messages.iter().any(|message| message.contains(&format!("Subject: {subject}")));
        (messages.len() == subjects.len() && subjects.iter().all(has)).then_some(())
    });
}
