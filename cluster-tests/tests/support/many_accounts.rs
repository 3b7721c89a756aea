//! Fills many accounts quickly.

use std::ops::Range;

use rand::distr::{Alphanumeric, SampleString};
use rand::prelude::*;
use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{PASSWORD, TestServer, address};

/// Settings with cheap password hashes.
pub(crate) const QUICK_LOGINS: &str = "[login]\nhash_memory_kib = 8192\nhash_passes = 1\n";

/// Creates accounts, and returns their names.
pub(crate) fn create(server: &TestServer, count: usize) -> Vec<String> {
    let names: Vec<_> = (0..count).map(|number| format!("user{number}")).collect();
    let api = ApiCaller::token(server);
    for name in &names {
        api.ok("POST", "/accounts", &json!({ "address": address(name), "password": PASSWORD }));
    }
    names
}

/// Appends short messages to INBOX, with one command.
pub(crate) fn append(client: &mut LineClient, numbers: Range<usize>) {
    let literal = |number| {
        let message = format!("From: someone@elsewhere.test\r\nSubject: number {number}\r\n\r\nHello.\r\n");
        format!(" {{{}+}}\r\n{message}", message.len())
    };
    client.send_line(&format!("a APPEND INBOX{}", numbers.map(literal).collect::<String>()));
    let answer = client.expect_after("a ");
    assert!(answer.last().is_some_and(|line| line.starts_with("a OK")), "{answer:?}");
}

/// Returns lines that hardly compress.
pub(crate) fn random_text(octets: usize) -> String {
    let mut random = StdRng::seed_from_u64(octets as u64);
    (0..octets / 72).map(|_| Alphanumeric.sample_string(&mut random, 70) + "\r\n").collect()
}
