//! The size of the metadata by table, and what a message adds to it.

use std::collections::BTreeMap;

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::distant_bucket::{ImapClient, message};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Options, TestServer};

use crate::support::incoming::json;
use crate::support::mail;

/// More keys than the server counts in one page.
const MESSAGES: u64 = 512;
/// The tables with a key for each message, and the most octets of that key with its value.
const ROWS: [(&str, u64); 5] =
    [("SUMMARIES", 331), ("BODIES", 102), ("MESSAGES", 58), ("SEGMENT_BODIES", 41), ("REFERENCES", 38)];

/// Returns the keys and octets of each table.
fn tables(server: &TestServer) -> BTreeMap<String, (u64, u64)> {
    let size = json(server, &["metadata", "size"]);
    let rows = size["tables"].as_array().expect("a list");
    let [keys, octets] = ["keys", "octets"]
        .map(|field| rows.iter().map(|row| row[field].as_u64().expect("a number")).collect::<Vec<_>>());
    assert!(octets.iter().rev().is_sorted(), "{size}");
    assert_eq!(size["octets"], octets.iter().sum::<u64>());
    let names = rows.iter().map(|row| row["name"].as_str().expect("a name").to_owned());
    names.zip(keys.into_iter().zip(octets)).collect()
}

#[test]
fn message_has_five_small_rows() {
    let settings = "[bodies]\nsegment_age_seconds = 1\n[search]\nindex = false\n".to_owned();
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let mut client = ImapClient::log_in(&server);
    for first in (0..MESSAGES as usize).step_by(64) {
        client.append("INBOX", (first..first + 64).map(message));
    }
    wait_for("packing", || (json(&server, &["bodies", "status"])["staged"] == 0).then_some(()));

    let mut tables = tables(&server);
    for (name, most) in ROWS {
        let (keys, octets) = tables.remove(name).expect(name);
        assert_eq!(keys, MESSAGES, "{name}");
        assert!(octets <= most * MESSAGES, "{name} has {} octets for a message", octets / MESSAGES);
    }
    assert!(tables.values().all(|(keys, _)| *keys < MESSAGES), "{tables:?}");
    assert!(server.cli(&["metadata", "size"]).stdout.contains("SUMMARIES"));
}

#[test]
fn cluster_counts_tables_of_both_groups() {
    let trio = TestCluster::start(&["ann", "bob"]);
    mail::deliver(&trio.nodes[0], "ann", "one");
    mail::wait_for_messages(&trio.nodes[0], "ann", 1);
    for node in &trio.nodes {
        let tables = tables(node);
        assert_eq!((tables["ACCOUNTS"].0, tables["MESSAGES"].0), (2, 1));
    }
}
