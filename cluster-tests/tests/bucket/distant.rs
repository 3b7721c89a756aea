//! Counts the requests with which a server reads from a distant bucket (invariant I10).

use serde_json::{Value, json};
use sterna_cluster_tests::distant_bucket::{
    Company, CompanySize, ImapClient, Measurement, ROWS, Site, Sizes, message,
};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::s3::Distance;
use sterna_cluster_tests::server::address;
use sterna_cluster_tests::test_env::print_uncaptured;

use crate::support::mail;

#[test]
fn bulk_reads_need_few_requests_in_a_row() {
    let sizes =
        Sizes { inbox: 100, single: 100, archive: 100, folders: 6, filed: 20, attachment_octets: 4 << 20 };
    // The most requests, and the most of them in a row. Both leave room for a busy machine.
    let limits = |name| match name {
        "headers" => (8, 4),
        "imap" | "jmap" | "export" | "restore" => (120, 10),
        "imap-repacked" => (16, 6),
        "pop3-repacked" => (30, 14),
        "pop3" | "pipelined" | "newest-first" => (120, 14),
        "search" | "search-jmap" => (12, 4),
        "search-each" => (30, 5),
        "attachment" => (24, 7),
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
fn search_across_accounts_reads_indexes_at_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let size = CompanySize { accounts: 40, messages: 16, has_short_mail: false };
    let mut company = Company::delivered(folder.path(), size);
    company.index();
    // Four indexes at a time need at least ten reads in a row. A busy machine only lengthens the chain, so the best of
    // several searches counts.
    let is_parallel = (0..5).any(|_| {
        let (Measurement { counts, .. }, hits, _) = company.search(10, Distance::InRounds);
        print_uncaptured(&format!("{counts:?}"));
        assert_eq!(hits, 80);
        counts.requests <= 100 && counts.in_a_row < 10
    });
    assert!(is_parallel);
}

#[test]
fn search_in_webmail_reads_folders_at_once() {
    let mut site = Site::start();
    let mut client = ImapClient::log_in(&site.server);
    // Each index is too long to be preloaded. A phrase needs its word table, and then its texts.
    let padding = "the same words fill each of these lines\r\n".repeat(750);
    let padded = |number: usize| {
        let end = if number.is_multiple_of(10) { "needle in haystack" } else { "nothing" };
        format!("{}{padding}{end}\r\n", message(number))
    };
    for folder in 0..20 {
        let name = format!("Folder{folder}");
        client.run(&format!("CREATE {name}"));
        client.append(&name, (20 * folder..20 * (folder + 1)).map(padded));
    }
    drop(client);
    site.index();
    // A busy machine only lengthens the chain, so the best of several searches counts.
    let is_parallel = (0..3).any(|_| {
        site.restart_cold();
        let jmap = JmapClient::log_in(&site.server, "ann").expect("a session");
        let link = site.s3.plan().link();
        link.set_distance(Distance::InRounds);
        link.take_counts();
        let filter = json!({"text": "\"needle in haystack\""});
        let query = json!({"filter": filter, "collapseThreads": true, "limit": 40});
        let ids = jmap.call("Email/query", query).expect("a list")["ids"].take();
        let get = json!({"filter": filter, "emailIds": ids});
        let snippets = jmap.call("SearchSnippet/get", get).expect("snippets")["list"].take();
        let counts = link.take_counts();
        link.set_distance(Distance::Near);
        print_uncaptured(&format!("{counts:?}"));
        let previews = snippets.as_array().expect("a list").iter().filter_map(|one| one["preview"].as_str());
        assert_eq!(previews.filter(|preview| preview.contains("<mark>needle")).count(), 40);
        counts.in_a_row <= 16
    });
    assert!(is_parallel);
}

#[test]
fn reading_ahead_changes_no_flag_and_no_answer() {
    let mut site = Site::start();
    // Too few messages to be indexed, so only the client reads. Each is in another segment, so none share a request.
    (0..7).for_each(|number| site.file("INBOX", number..number + 1));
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
fn old_small_mailbox_is_indexed_once_searched_or_rebuilt() {
    let mut site = Site::start();
    let mut client = ImapClient::log_in(&site.server);
    // Too few messages to make a mailbox due, as in one that an earlier release has filled.
    client.append("Archive", (0..12).map(message));
    client.append("INBOX", (0..12).map(message));
    drop(client);
    site.restart_cold();
    let mut client = ImapClient::log_in(&site.server);
    client.run("EXAMINE INBOX");
    assert_eq!(client.run("SEARCH BODY haystackneedle").lines, ["* SEARCH 1 11"]);
    wait_for("the index of INBOX", || (site.unindexed() == ["Archive"]).then_some(()));
    assert_eq!(client.run("SEARCH BODY haystackneedle").lines, ["* SEARCH 1 11"]);
    site.server.cli(&["search", "rebuild", &address("ann")]);
    wait_for("all indexes", || site.unindexed().is_empty().then_some(()));
}

#[test]
fn packed_headers_equal_those_of_bodies() {
    let mut site = Site::start();
    let mut client = ImapClient::log_in(&site.server);
    let long = format!("X-Long: {}\r\n", "word ".repeat(150)).repeat(50);
    let odd = [
        format!("Subject: too long\r\n{long}\r\ntext\r\n"),
        "Subject: only a header\r\n".to_owned(),
        "\r\nno header\r\n".to_owned(),
        "subject:  folded\r\n\tand Grüße \r\nnot a field\r\nSubject: twice\r\n\r\n\r\ntext\r\n".to_owned(),
    ];
    client.append("INBOX", odd.into_iter());
    // This message has a local header.
    mail::deliver(&site.server, "ann", "delivered");
    wait_for("the delivery", || (mail::count(&site.server, "ann") == 5).then_some(()));
    drop(client);
    site.file("INBOX", 0..30);
    site.index();
    site.restart_cold();
    let mut imap = ImapClient::log_in(&site.server);
    imap.run("EXAMINE INBOX");
    let items = "RFC822.HEADER BODY.PEEK[HEADER]<7.90> BODY.PEEK[HEADER.FIELDS (Subject Return-Path)] \
                 BODY.PEEK[HEADER.FIELDS.NOT (Received)]";
    let mut fetch = |set: &str| imap.run(&format!("FETCH {set} ({items})")).literals;
    let jmap = JmapClient::log_in(&site.server, "ann").expect("a session");
    let query = json!({"filter": {"inMailbox": jmap.inbox().expect("an id")}});
    let ids = jmap.call("Email/query", query).expect("a list")["ids"].take();
    let ids = ids.as_array().expect("a list");
    let get = |ids: &[Value]| {
        let get = json!({"ids": ids, "properties": ["headers", "header:Subject:all"]});
        jmap.call("Email/get", get).expect("Emails")["list"].as_array().expect("a list").clone()
    };
    let link = site.s3.plan().link();
    link.take_counts();
    let emails = get(ids);
    let fetched = fetch("1:*");
    let requests = link.take_counts().requests;
    assert!(requests <= 12, "{requests} requests");
    assert_eq!((emails.len(), fetched.len()), (35, 4 * 35));
    // A single header is read from its body.
    assert_eq!(emails, ids.chunks(1).flat_map(get).collect::<Vec<_>>());
    assert_eq!(fetched, (1..=35).flat_map(|number| fetch(&number.to_string())).collect::<Vec<_>>());
}
