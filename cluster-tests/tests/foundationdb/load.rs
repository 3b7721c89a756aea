//! What the servers ask of the database under load.

use std::thread;

use sterna_cluster_tests::on_foundationdb::SharedDatabase;
use sterna_cluster_tests::s3::S3Server;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::test_env::print_uncaptured;
use sterna_fdb_server::TestDatabase;

use crate::bucket::server::{self, staged, wait_until_packed};
use crate::bucket::support::BUCKET;
use crate::support::mail;
use crate::support::many_accounts::{self, QUICK_LOGINS, random_text};

/// Each account gets mail of several sizes, sends through the queue, and changes its mailbox.
fn work(nodes: &[TestServer], accounts: &[String]) {
    let texts = [500, 1_000, 2_000, 4_000, 30_000].map(random_text);
    let texts = &texts;
    thread::scope(|scope| {
        for (node, accounts) in nodes.iter().cycle().zip(accounts.chunks(16)) {
            scope.spawn(move || {
                for (account, other) in accounts.iter().zip(accounts.iter().rev()) {
                    for text in texts {
                        mail::send_text(node.port(Service::Mx), &address(account), "load", text)
                            .expect("accepted");
                    }
                    mail::submit(
                        node,
                        account,
                        &[&address(account), &address(other)],
                        "Subject: both\r\n\r\nHello.\r\n",
                    );
                    let mut client = mail::log_in(node, account);
                    for command in ["SELECT INBOX", "STORE 1:3 +FLAGS (\\Seen)", "MOVE 1 Trash"] {
                        mail::command(&mut client, command);
                    }
                }
            });
        }
    });
    mail::wait_for_empty_queue(&nodes[0]);
    wait_until_packed(&nodes[0]);
}

fn largest_percent(counts: &[u64]) -> f64 {
    100.0 * *counts.iter().max().expect("ranges") as f64 / counts.iter().sum::<u64>() as f64
}

#[test]
fn writes_are_spread_and_transactions_are_small() {
    let shared = SharedDatabase::new(TestDatabase::double());
    let double = shared.database.server();
    let settings =
        format!("{QUICK_LOGINS}[bodies]\nfolder = {:?}\nsegment_age_seconds = 1\n", shared.path("bodies"));
    let nodes: [_; 3] =
        shared.start(&[], &Options { settings, log_filter: Some("info".into()), ..Options::default() });
    let accounts = many_accounts::create(&nodes[0], 96);
    work(&nodes, &accounts);
    double.reset_counters(64);
    work(&nodes, &accounts);
    // The index of accounts follows once a minute, or when it is read. So its writes are always counted.
    nodes[0].cli(&["account", "list", "--sort", "storage"]);
    let counters = double.counters();
    let [writes, octets] = [&counters.writes, &counters.written_octets].map(|counts| largest_percent(counts));

    let mut client = mail::log_in(&nodes[0], &accounts[0]);
    (0..3).for_each(|_| many_accounts::append(&mut client, 0..1000));
    for command in [
        "SELECT INBOX",
        "COPY 1:1900 Trash",
        "MOVE 1:600 Trash",
        "STORE 1:* +FLAGS.SILENT (\\Deleted)",
        "CLOSE",
    ] {
        mail::command(&mut client, command);
    }
    wait_until_packed(&nodes[0]);
    let largest = double.counters().largest_commit;
    print_uncaptured(&format!(
        "FoundationDB: the busiest of 64 ranges has {writes:.1} % of {} writes, and {octets:.1} % of the octets; \
         the largest transaction has {largest} octets",
        counters.writes.iter().sum::<u64>()
    ));
    assert!(writes <= 5.0, "{:?}", counters.writes);
    assert!(largest <= 1_000_000);
    assert!(counters.batch_versions > 0, "background work has batch priority");
}

#[test]
fn larger_bodies_avoid_database_unless_bucket_fails() {
    let s3 = S3Server::start(&[BUCKET]);
    let shared = SharedDatabase::new(TestDatabase::double());
    let double = shared.database.server();
    let [mut node] = shared.start(&["ann"], &server::options(&s3, ""));
    let text = random_text(100_000);
    let send = |text: &str| {
        mail::send_text(node.port(Service::Mx), &address("ann"), "large", text).expect("accepted")
    };
    double.reset_counters(1);
    (0..10).for_each(|_| drop(send(&text)));
    // On a busy machine, an upload can take so long that its body is staged.
    assert!(double.counters().written_octets[0] < 400_000, "{:?}", double.counters());

    s3.plan().set_away(true);
    send(&text);
    assert!(staged(&node) > 0);
    send(&random_text(3_000_000));
    assert!(double.counters().largest_commit <= 1_000_000);
    s3.plan().clear();
    node.kill();
    node.run();
    wait_until_packed(&node);
    assert_eq!(mail::messages(&node, "ann").iter().filter(|message| message.contains(&text)).count(), 11);
    node.cli(&["bodies", "verify", "--read"]);
}
