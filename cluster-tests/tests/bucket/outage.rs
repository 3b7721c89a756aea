//! A cluster of three accepts mail at full rate while its bucket is unavailable, even though the leader is
//! killed and restarted during the outage. After the outage all message bodies are packed into the bucket,
//! and each message exists exactly once.

use std::collections::BTreeSet;
use std::thread;
use std::time::Instant;

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs;
use sterna_cluster_tests::s3::S3Server;
use sterna_cluster_tests::server::{TestServer, address};
use sterna_cluster_tests::test_env::{brief_or_thorough, print_uncaptured, setting};

use super::server::{message, options, staged};
use super::support::BUCKET;
use crate::support::mail;

/// Size of each message before its encoding.
const OCTETS: usize = 4_000;
const ACCOUNTS: [&str; 8] = ["ann", "bob", "cyd", "dan", "eve", "fay", "gus", "hal"];
/// Connections that deliver at the same time, in total over all nodes.
const SENDERS: usize = 24;

#[test]
fn cluster_packs_all_mail_after_bucket_outage() {
    let messages = setting("STERNA_OUTAGE_MESSAGES").unwrap_or_else(|| brief_or_thorough(240, 600)) as usize;
    let s3 = S3Server::start(&[BUCKET]);
    let mut trio = TestCluster::start_with(&ACCOUNTS, &options(&s3, ""));
    let early = messages / 10;
    deliver(&trio, 0..early);
    await_packed(&trio.nodes[0]);

    s3.plan().set_away(true);
    let begun = Instant::now();
    deliver(&trio, early..messages);
    let rate = (messages - early) as f64 / begun.elapsed().as_secs_f64();
    let leader = trio.leader("mail", 0);
    trio.nodes[leader].kill();
    trio.nodes[leader].run();
    let waiting = staged(&trio.nodes[leader]);
    assert!(waiting as usize >= messages - early, "only {waiting} bodies are staged");
    s3.plan().set_away(false);
    let begun = Instant::now();
    await_packed(&trio.nodes[leader]);
    print_uncaptured(&format!(
        "outage: {} messages at {rate:.0} a second, {waiting} bodies packed in {:?}",
        messages - early,
        begun.elapsed()
    ));
    for (at, account) in ACCOUNTS.iter().enumerate() {
        assert_holds(&trio.nodes[at % 3], account, (at..messages).step_by(ACCOUNTS.len()));
    }
    programs::run(&mut trio.nodes[0].command(&["bodies", "verify"])).succeeded();
}

/// Delivers these messages over all connections. A message's number determines its account.
fn deliver(trio: &TestCluster, numbers: std::ops::Range<usize>) {
    thread::scope(|scope| {
        for sender in 0..SENDERS {
            let node = &trio.nodes[sender % 3];
            let mine = numbers.clone().skip(sender).step_by(SENDERS);
            scope.spawn(move || {
                let mut wire = mail::greet(node);
                for number in mine {
                    let account = ACCOUNTS[number % ACCOUNTS.len()];
                    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
                    wire.ask(&format!("RCPT TO:<{}>", address(account)), "250");
                    wire.ask("DATA", "354");
                    wire.send(message(number, OCTETS).as_bytes());
                    wire.ask(".", "250");
                }
            });
        }
    });
}

/// Waits until no body is waiting to be packed. The number of waiting bodies must keep decreasing.
fn await_packed(node: &TestServer) {
    let mut left = u64::MAX;
    while left > 0 {
        left = wait_for("packing to continue", || Some(staged(node)).filter(|now| *now < left));
    }
}

/// Checks that INBOX contains exactly these messages, each complete and without duplicates.
fn assert_holds(node: &TestServer, account: &str, expected: impl Iterator<Item = usize>) {
    let mut expected: BTreeSet<usize> = expected.collect();
    // A node that found the bucket unavailable probes the bucket again within five seconds.
    let messages = wait_for("the node to read from the bucket", || mail::messages_now(node, account));
    for found in messages {
        let (_, rest) = found.split_once("Subject: number ").expect("a message of this test");
        let number = rest.lines().next().and_then(|line| line.parse().ok()).expect("a number");
        assert!(
            expected.remove(&number),
            "{account}: message {number} is duplicated, or belongs to another account"
        );
        assert!(found.ends_with(&message(number, OCTETS)), "{account}: message {number} is incomplete");
    }
    assert_eq!(expected, BTreeSet::new(), "{account} lacks messages");
}
