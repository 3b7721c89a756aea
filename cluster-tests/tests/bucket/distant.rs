//! Counts the requests with which a server reads from a distant bucket (invariant I10).

use sterna_cluster_tests::distant_bucket::{ImapClient, Measurement, ROWS, Site, Sizes, message};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::s3::Distance;
use sterna_cluster_tests::server::address;
use sterna_cluster_tests::test_env::print_uncaptured;

#[test]
fn bulk_reads_need_few_requests_in_a_row() {
    let sizes =
        Sizes { inbox: 100, single: 100, archive: 100, folders: 6, filed: 20, attachment_octets: 4 << 20 };
    // The most requests, and the most of them in a row. Both leave room for a busy machine.
    let limits = |name| match name {
        "headers" | "imap" | "export" | "restore" => (120, 10),
        "pop3" | "pipelined" | "newest-first" => (120, 14),
        "search" => (12, 4),
        "attachment" => (24, 4),
        _ => panic!("{name} has no limits"),
    };
    let mut site = Site::filled(&sizes);
    let mut exceeded = Vec::new();
    for row in ROWS {
        let Measurement { counts, .. } = row.measure(&mut site, &sizes, Distance::InRounds);
        print_uncaptured(&format!("{}: {counts:?}", row.name));
        let (requests, in_a_row) = limits(row.name);
        if counts.requests > requests || counts.in_a_row > in_a_row {
            exceeded.push(row.name);
        }
    }
    assert_eq!(exceeded, [""; 0]);
}

#[test]
fn reading_ahead_changes_no_flag_and_no_answer() {
    let mut site = Site::start();
    // Too few messages to be indexed, so only the client reads.
    site.file("INBOX", 0..7);
    site.restart_cold();
    let mut client = ImapClient::log_in(&site.server);
    client.run("SELECT INBOX");
    let link = site.s3.plan().link();
    let mut fetch = |command: &str, uid: usize| {
        assert_eq!(client.run(&format!("UID FETCH {uid} BODY[]")).literals, [message(uid - 1)]);
        client.run(command).lines
    };
    link.take_counts();
    fetch("NOOP", 7);
    fetch("NOOP", 1);
    assert!(
        link.take_counts().requests <= 4,
        "each message costs a request, and a second one if that is slow"
    );
    assert_eq!(fetch("SEARCH SEEN", 2), ["* SEARCH 1 2 7"]);
    let mut requests = 0;
    wait_for("the messages ahead", || {
        requests += link.take_counts().requests;
        (requests >= 3).then_some(())
    });
    fetch("UID STORE 3,4 +FLAGS.SILENT (\\Deleted)", 3);
    client.run("EXPUNGE");
    assert_eq!(client.run("UID FETCH 5 BODY.PEEK[]").literals, [message(4)]);
    assert_eq!(client.run("UID SEARCH SEEN").lines, ["* SEARCH 1 2 7"]);
}

#[test]
fn old_small_mailbox_is_indexed_only_once_searched() {
    let mut site = Site::start();
    let mut client = ImapClient::log_in(&site.server);
    client.append("INBOX", (0..12).map(message));
    drop(client);
    site.restart_cold();
    // A rebuild lists the mailboxes as an upgrade does.
    site.server.cli(&["search", "rebuild", &address("ann")]);
    wait_for("the indexer", || (site.json(&["search", "status"])["due_mailboxes"] == 0).then_some(()));
    assert_eq!(site.unindexed(), ["INBOX"]);
    let mut client = ImapClient::log_in(&site.server);
    client.run("EXAMINE INBOX");
    assert_eq!(client.run("SEARCH BODY haystackneedle").lines, ["* SEARCH 1 11"]);
    wait_for("the index", || site.unindexed().is_empty().then_some(()));
    assert_eq!(client.run("SEARCH BODY haystackneedle").lines, ["* SEARCH 1 11"]);
}
