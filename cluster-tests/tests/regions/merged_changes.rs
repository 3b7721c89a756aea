//! A merge applies what users have done with older mail and settings in the gap, and reports only conflicts.

use std::fs;

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::server::{TestServer, address};

use super::merge_directory::{await_pass, begin_gap, report, take_over};
use super::pair::Places;
use super::promotion::{await_merge, rejoin};
use crate::support::jmap_objects::{all, changes, client, create_id, state, update};
use crate::support::mail;

const SHARED_INBOX: &str = "\"Other Users/ann@example.test/INBOX\"";

/// Returns the untagged responses of the last command.
fn imap(node: &TestServer, account: &str, lines: &[&str]) -> Vec<String> {
    let mut wire = mail::log_in(node, account);
    let mut responses = Vec::new();
    for line in lines {
        responses = mail::command(&mut wire, line);
    }
    responses
}

/// Gives ann the messages `m1` to `m6`, with these UIDs.
fn fill_inbox(node: &TestServer) {
    for number in 1..=6 {
        mail::deliver(node, "ann", &format!("m{number}"));
        mail::wait_for_messages(node, "ann", number);
    }
}

fn put_script(node: &TestServer, text: &str) {
    let path = format!("/accounts/{}/scripts/main", address("ann"));
    ApiCaller::token(node).ok("PUT", &path, &json!({ "text": text }));
}

fn of_ann(node: &TestServer, part: &str) -> String {
    ApiCaller::token(node).get(&format!("/accounts/{}/{part}", address("ann"))).to_string()
}

/// Returns each message of a mailbox as its subject and its sorted flags, such as `m1 \Seen`. The list is sorted.
fn messages(node: &TestServer, account: &str, mailbox: &str) -> Vec<String> {
    let mut wire = mail::log_in(node, account);
    if mail::command(&mut wire, &format!("EXAMINE {mailbox}")).contains(&"* 0 EXISTS".to_owned()) {
        return Vec::new();
    }
    let describe = |line: &String| {
        let flags = line.split_once("FLAGS (").and_then(|(_, rest)| rest.split_once(')')).expect("flags").0;
        let mut words: Vec<_> = flags.split_whitespace().filter(|flag| *flag != "\\Recent").collect();
        words.sort_unstable();
        // The messages have no date, so the first text of the envelope is the subject.
        words.insert(0, line.split('"').nth(1).expect("a subject"));
        words.join(" ")
    };
    let fetched = mail::command(&mut wire, "FETCH 1:* (FLAGS ENVELOPE)");
    let mut found: Vec<_> = fetched.iter().filter(|line| line.contains("ENVELOPE")).map(describe).collect();
    found.sort_unstable();
    found
}

/// Returns what the clients of ann and bob see.
fn view(node: &TestServer) -> Vec<String> {
    let mut lines = Vec::new();
    for mailbox in ["INBOX", "Archive", "New", "Renamed", "Renamed/Child"] {
        lines.push(format!("{mailbox}: {:?}", messages(node, "ann", mailbox)));
    }
    for mailbox in ["INBOX", SHARED_INBOX] {
        lines.push(format!("{mailbox} for bob: {:?}", messages(node, "bob", mailbox)));
    }
    let mut wire = mail::log_in(node, "ann");
    for command in [
        "LIST \"\" *",
        "LSUB \"\" *",
        "STATUS New (UIDVALIDITY)",
        "GETACL New",
        "GETMETADATA New /private/comment",
        "GETMETADATA (DEPTH infinity) \"\" /private/vendor/sterna/webmail",
    ] {
        lines.extend(mail::command(&mut wire, command));
    }
    let jmap = client(node, "ann");
    lines.extend(["Identity", "VacationResponse"].map(|kind| json!(all(&jmap, kind)).to_string()));
    lines.push(of_ann(node, "scripts/main"));
    lines.push(format!("blocked: {}", of_ann(node, "senders").contains("bore.test")));
    lines.sort_unstable();
    lines
}

fn work_in_gap(south: &TestServer) {
    mail::deliver(south, "ann", "new");
    mail::wait_for_messages(south, "ann", 6);
    let lines = [
        "CREATE New",
        "SUBSCRIBE New",
        "UNSUBSCRIBE Archive",
        "SETACL New bob@example.test lr",
        "SETMETADATA New (/private/comment \"from the gap\")",
        "SETMETADATA \"\" (/private/vendor/sterna/webmail/one \"gap\" /private/vendor/sterna/webmail/two NIL)",
        "RENAME One Renamed",
        "DELETE Two",
        "SELECT INBOX",
        "UID STORE 1 +FLAGS (\\Flagged $Work)",
        "UID MOVE 2 New",
        "UID COPY 3 Archive",
        "UID STORE 4 +FLAGS (\\Deleted)",
        "EXPUNGE",
    ];
    imap(south, "ann", &lines);
    imap(south, "bob", &[&format!("SELECT {SHARED_INBOX}"), "UID STORE 5,7 +FLAGS (\\Seen)"]);
    let jmap = client(south, "ann");
    create_id(&jmap, "Identity", json!({ "email": address("ann"), "textSignature": "Ann" }));
    let absence = json!({ "isEnabled": true, "textBody": "Away" });
    assert_eq!(update(&jmap, "VacationResponse", "singleton", absence), Ok(()));
    put_script(south, "discard;");
    south.cli(&["spam", "block", &address("ann"), "bore.test"]);
}

#[test]
fn changes_of_users_need_no_operator() {
    let maildir = tempfile::tempdir().expect("a folder");
    for name in ["cur", "new", "tmp"] {
        fs::create_dir(maildir.path().join(name)).expect("created");
    }
    let file = maildir.path().join("cur/1700000000.M1P1.old:2,S");
    fs::write(file, "Subject: imported\r\n\r\nHello.\r\n").expect("written");
    let import = |node: &TestServer| {
        node.cli(&["import", "maildir", &address("bob"), maildir.path().to_str().expect("a path")]);
    };
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    fill_inbox(&south);
    let lines = [
        "CREATE One/Child",
        "CREATE Two",
        "SUBSCRIBE Archive",
        "SETACL INBOX bob@example.test lrs",
        "SETMETADATA \"\" (/private/vendor/sterna/webmail/two \"older\")",
        "SELECT INBOX",
        "UID MOVE 6 Two",
    ];
    imap(&south, "ann", &lines);
    begin_gap(&mut north);
    work_in_gap(&south);
    import(&south);
    let expected = view(&south);
    take_over(&mut south, &mut north);
    import(&north);
    let jmap = client(&north, "ann");
    let known_state = state(&jmap, "Email");
    let status = imap(&north, "ann", &["STATUS INBOX (HIGHESTMODSEQ)"]).concat();
    let known_modseq = status.rsplit(' ').next().expect("a number").trim_end_matches(')').to_owned();

    rejoin(&mut south, &north);
    await_pass(&south);
    assert!(!south.log().contains("is not fully merged"), "{:?}", report(&north));
    assert_eq!(view(&north), expected);
    assert_eq!(messages(&north, "ann", "INBOX"), ["m1 $Work \\Flagged", "m3", "m5", "new"]);

    // Clients that have synchronized before the merge learn of its changes.
    let fetch = format!("UID FETCH 1:6 (FLAGS) (CHANGEDSINCE {known_modseq})");
    let mut changed = imap(&north, "ann", &["SELECT INBOX", &fetch]);
    changed.retain(|line| line.contains(" FETCH "));
    assert!(changed.len() == 1 && changed[0].contains("$Work"), "{changed:?}");
    let changed = changes(&jmap, "Email", &known_state);
    assert!((0..3).all(|kind| changed[kind] != json!([])), "{changed}");

    north.cli(&["account", "undelete", &address("ann"), "--since", "1h"]);
    assert!(messages(&north, "ann", "INBOX").contains(&"m4".to_owned()));
}

#[test]
fn conflicts_lose_nothing_and_are_reported() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    fill_inbox(&south);
    imap(&south, "ann", &["CREATE One", "CREATE Two", "CREATE Open", "SETACL Open bob@example.test lr"]);
    begin_gap(&mut north);
    let in_south = [
        "RENAME One South",
        "DELETE Two",
        "CREATE Open/Private",
        "DELETEACL Open/Private bob@example.test",
        "SETACL Sent bob@example.test lr",
        "SETMETADATA INBOX (/private/comment \"south\")",
        "SELECT INBOX",
        "UID STORE 1 +FLAGS (\\Flagged)",
        "UID MOVE 2,6 Archive",
        "UID MOVE 4 Open/Private",
        "UID STORE 3 +FLAGS (\\Deleted)",
        "EXPUNGE",
    ];
    imap(&south, "ann", &in_south);
    put_script(&south, "discard;");
    take_over(&mut south, &mut north);
    let in_north = [
        "RENAME One North",
        "SETACL Sent bob@example.test lr",
        "DELETEACL Sent bob@example.test",
        "SETMETADATA INBOX (/private/comment \"north\")",
        "SELECT INBOX",
        "UID STORE 1,3 +FLAGS (\\Answered)",
        "UID MOVE 2 North",
        "UID MOVE 5 Two",
        "UID MOVE 6 Archive",
    ];
    imap(&north, "ann", &in_north);
    put_script(&north, "keep;");
    rejoin(&mut south, &north);
    await_pass(&south);

    for (mailbox, expected) in [
        ("INBOX", &["m1 \\Answered \\Flagged", "m3 \\Answered"][..]),
        ("North", &["m2"][..]),
        ("Open/Private", &["m4"][..]),
        ("Two", &["m5"][..]),
        ("Archive", &["m6"][..]),
    ] {
        assert_eq!(messages(&north, "ann", mailbox), expected, "{mailbox}");
    }
    for mailbox in ["Sent", "Open/Private"] {
        let rights = imap(&north, "ann", &[&format!("GETACL {mailbox}")]).concat();
        assert!(!rights.contains("bob@"), "{rights}");
    }
    assert!(imap(&north, "ann", &["GETMETADATA INBOX /private/comment"]).concat().contains("north"));
    assert!(of_ann(&north, "scripts/main").contains("keep;"));
    let (id, lines) = report(&north);
    let expected = [
        "annotations of INBOX of ann@: changed: content",
        "folder South of ann@: changed: name",
        "folder Two of ann@: deleted",
        "older messages of ann@: 2 changed in both regions, and left where they are here",
        "script \"main\" of ann@: changed: content",
        "shares of Sent of ann@: ",
        "older messages of ann@: 1 with the flags of both regions",
    ];
    let is_expected = lines.iter().zip(expected).all(|(line, start)| line.starts_with(start));
    assert!(is_expected && lines.len() == expected.len(), "{lines:#?}");
    north.cli(&["region", "confirm", "--yes", &id]);
    await_merge(&south);
}

#[test]
fn moved_folder_keeps_no_withdrawn_share() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    imap(&south, "ann", &["CREATE Open", "CREATE Open/Child", "SETACL Open bob@example.test lr"]);
    begin_gap(&mut north);
    imap(&south, "ann", &["DELETEACL Open bob@example.test", "RENAME Open/Child Moved"]);
    take_over(&mut south, &mut north);
    rejoin(&mut south, &north);
    await_pass(&south);
    let rights = imap(&north, "ann", &["GETACL Moved"]).concat();
    assert!(rights.contains("Moved") && !rights.contains("bob@"), "{rights}");
}
