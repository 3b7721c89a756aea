//! The changes of the gap that a merge never applies are named in its report.

use serde_json::json;
use sterna_cluster_tests::server::{TestServer, address};

use super::merge_directory::{await_pass, begin_gap, merge, report, take_over};
use super::pair::Places;
use super::promotion::{await_merge, rejoin};
use crate::support::jmap_objects::{client, create_id};
use crate::support::mail;

fn imap(node: &TestServer, account: &str, lines: &[&str]) {
    let mut wire = mail::log_in(node, account);
    lines.iter().for_each(|line| drop(mail::command(&mut wire, line)));
}

fn add_identity(node: &TestServer, account: &str) {
    create_id(&client(node, account), "Identity", json!({ "email": address(account) }));
}

/// Changes four of the five older messages, the folders and the identities.
fn change_everything(node: &TestServer, account: &str) {
    let lines = [
        "CREATE New",
        "RENAME One Renamed",
        "DELETE Two",
        "SELECT INBOX",
        "UID STORE 1 +FLAGS (\\Flagged)",
        "UID MOVE 2 Archive",
        "UID COPY 3 Archive",
        "UID STORE 4 +FLAGS (\\Deleted)",
        "EXPUNGE",
    ];
    imap(node, account, &lines);
    add_identity(node, account);
}

#[test]
fn report_names_only_changes_of_gap() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    for account in ["ann", "bob"] {
        (0..5).for_each(|_| mail::deliver(&south, account, "older"));
        mail::wait_for_messages(&south, account, 5);
        imap(&south, account, &["CREATE One", "CREATE Two"]);
        add_identity(&south, account);
    }
    begin_gap(&mut north);
    change_everything(&south, "ann");
    mail::deliver(&south, "bob", "new");
    mail::wait_for_messages(&south, "bob", 6);
    imap(&south, "bob", &["CREATE Mixed", "SELECT INBOX", "COPY 1 Mixed", "MOVE 6 Mixed"]);
    take_over(&mut south, &mut north);
    change_everything(&north, "bob");
    imap(&north, "ann", &["SELECT INBOX", "UID STORE 5 +FLAGS (\\Seen)"]);
    rejoin(&mut south, &north);
    await_pass(&south);

    assert!(south.log().contains("is not fully merged"), "the former state was deleted without a report");
    let (id, lines) = report(&north);
    let expected = [
        "JMAP identities of ann@: 1 changed",
        "folders of ann@: 1 created, 1 renamed or changed, 1 deleted",
        "older messages of ann@: 1 moved, 1 copied, 1 deleted",
        "older messages of bob@: 1 copied",
        "older messages of ann@: 1 with other flags",
    ];
    assert_eq!(lines, expected);
    north.cli(&["region", "confirm", &id]);
    await_merge(&south);
}

#[test]
fn flags_and_new_mail_need_no_operator() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    mail::deliver(&south, "ann", "older");
    mail::wait_for_messages(&south, "ann", 1);
    begin_gap(&mut north);
    mail::deliver(&south, "ann", "new");
    mail::wait_for_messages(&south, "ann", 2);
    imap(&south, "ann", &["CREATE New", "SELECT INBOX", "STORE 1:2 +FLAGS (\\Seen)", "MOVE 2 New"]);
    take_over(&mut south, &mut north);
    rejoin(&mut south, &north);
    await_merge(&south);
    let log = south.log();
    assert!(
        log.contains("flags of older messages are not merged") && !log.contains("not fully merged"),
        "{log}"
    );
}

#[test]
fn report_names_node_removed_in_gap() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    begin_gap(&mut north);
    south.cli(&["cluster", "remove", "2"]);
    take_over(&mut south, &mut north);
    let shown = merge(&north, &south);
    assert!(shown.contains("node 2: removed from the cluster"), "{shown}");
}
