//! No recall, release, forward, move or deletion loses a meeting, or gives a right to it.

use std::fs;

use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};
use sterna_cluster_tests::worst_cases::delivery::put_script;

use super::caldav::calendar;
use super::jmap_calls::start;
use crate::support::calendars::{self, Found, find, people};
use crate::support::incoming::{checking_server, json, send, trace_with};
use crate::support::mail;

const ORA: &str = "ora@far.test";
const WHEN: &str = "DTSTART:20980104T090000Z\nDURATION:PT1H\nSUMMARY:Plan";
const CHANGED: &str = "calendar_changed";
const UNCHANGED: &str = "calendar_unchanged";

fn meeting(uid: &str, lines: &str) -> String {
    event(uid, &format!("{WHEN}\n{lines}"))
}

fn with_method(method: &str, object: &str) -> String {
    object.replace("VERSION:2.0", &format!("VERSION:2.0\r\nMETHOD:{method}"))
}

/// Returns a mail with these calendar parts.
fn letter(from: &str, subject: &str, parts: &[&str]) -> String {
    let parts: String =
        parts.iter().map(|part| format!("--b\r\nContent-Type: text/calendar\r\n\r\n{part}\r\n")).collect();
    format!(
        "From: <{from}>\r\nSubject: {subject}\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n{parts}--b--\r\n"
    )
}

fn invitation(from: &str, uid: &str) -> String {
    let lines = format!("ORGANIZER:mailto:{from}\nATTENDEE:mailto:{}", address("bob"));
    letter(from, uid, &[&with_method("REQUEST", &meeting(uid, &lines))])
}

fn path(user: &DavClient, uid: &str) -> String {
    user.calendars(&format!("calendar/{uid}.ics"))
}

#[track_caller]
fn sees(user: &DavClient, uid: &str, part: &str) -> Found {
    wait_for(&format!("{part} in {uid}"), || find(user, uid).filter(|found| found.text.contains(part)))
}

/// Starts a server with bob and cid, and with domains elsewhere that SPF confirms.
fn office(names: &NameServer, settings: &str) -> TestServer {
    for domain in ["far.test", "examp1e.test"] {
        names.add_text(domain, "v=spf1 ip4:127.0.0.0/8 -all");
    }
    checking_server(names, &["bob", "cid"], &format!("[public]\ndav = true\n{settings}"))
}

/// Returns when the mail that a user has got so far is applied: it keeps its order.
fn flush(server: &TestServer, user: &DavClient, uid: &str) {
    mail::wait_for_empty_queue(server);
    send(server, ORA, &[&user.address], &invitation(ORA, uid));
    sees(user, uid, "UID");
}

/// Submits a message, and expects this code at its end.
#[track_caller]
fn submit(server: &TestServer, account: &str, recipient: &str, message: &str, code: &str) -> String {
    let mut wire = mail::log_in_to_submit(server, account);
    wire.ask(&format!("MAIL FROM:<{}>", address(account)), "250");
    wire.ask(&format!("RCPT TO:<{recipient}>"), "250");
    wire.ask("DATA", "354");
    wire.send(message.as_bytes());
    wire.ask(".", code).remove(0)
}

#[test]
fn restore_follows_partial_recall_for_each_account() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let backups = folder.path().join("backups");
    let names = NameServer::start();
    let server = office(
        &names,
        &format!("[backup]\nstore = \"folder\"\nfolder = {backups:?}\ninterval_seconds = 0\n"),
    );
    let users = ["bob", "cid"].map(|name| DavClient::new(&server, name));
    let [spared, kept_out] = ["spared", "kept-out"].map(|uid| {
        let id = send(&server, ORA, &[&users[0].address, &users[1].address], &invitation(ORA, uid));
        for user in &users {
            sees(user, uid, "UID");
        }
        id
    });
    let moved = "cid@other.test";
    server.cli(&["domain", "add", "other.test"]);
    server.cli(&["account", "rename", &address("cid"), moved]);
    server.cli(&["backup", "run"]);

    server.cli(&["recall", &spared, "--domain", DOMAIN]);
    server.cli(&["recall", &kept_out]);
    server.cli(&["recall", "--restore", &kept_out, "--domain", DOMAIN]);
    for (account, expected) in [(moved, "spared"), (users[0].address.as_str(), "kept-out")] {
        server.cli(&["account", "delete", account, "--yes"]);
        server.cli(&["account", "purge", account, "--yes"]);
        server.cli(&["backup", "restore", "--skip-erasures", "--account", account]);
        let user = DavClient::new(&server, account);
        let found = ["spared", "kept-out"].into_iter().filter(|uid| find(&user, uid).is_some());
        assert_eq!(found.collect::<Vec<_>>(), [expected], "{account}");
    }
    // The restored account has another id.
    server.cli(&["recall", &kept_out]);
    assert!(find(&DavClient::new(&server, "bob"), "kept-out").is_none());
}

#[test]
fn released_impersonation_changes_no_calendar() {
    let names = NameServer::start();
    let server = office(&names, "");
    let users = ["bob", "cid"].map(|name| DavClient::new(&server, name));
    server.cli(&["domain", "set", DOMAIN, "--phishing-checks", "--rule", "quarantine header Subject: held"]);
    // A copy for an account with a script is released through the queue.
    put_script(&server, &users[1].address, "keep;");
    for (from, uid) in [("ora@examp1e.test", "held-forged"), (ORA, "held-honest")] {
        let id = send(&server, from, &[&users[0].address, &users[1].address], &invitation(from, uid));
        trace_with(&server, &id, "quarantined");
        mail::wait_for_empty_queue(&server);
        assert_eq!(json(&server, &["quarantine", "release", &id])["copies"], 2);
    }
    for user in &users {
        sees(user, "held-honest", "UID");
        flush(&server, user, "last");
        assert!(find(user, "held-forged").is_none());
    }
}

#[test]
fn guest_gains_nothing_from_junk_file_or_import() {
    let names = NameServer::start();
    let server = office(&names, "");
    let bob = DavClient::new(&server, "bob");
    server.cli(&["spam", "block", &bob.address, "blocked@far.test"]);
    put_script(
        &server,
        &bob.address,
        "require \"fileinto\"; if header :is \"subject\" \"real\" { fileinto \"Junk\"; }",
    );
    let lines = format!(
        "ORGANIZER;SCHEDULE-AGENT=CLIENT:mailto:{ORA}\nATTENDEE:mailto:{}\nATTENDEE:mailto:eve@far.test",
        bob.address
    );
    let deliver = |from: &str, subject: &str, method: &str, object: &str| {
        let message = letter(from, subject, &[&with_method(method, object)]);
        trace_with(&server, &send(&server, from, &[&bob.address], &message), UNCHANGED);
    };
    // The guest may also write from an address that the meeting does not list.
    let cases = [
        ("blocked", Some(("blocked@far.test", "offer")), "alias@far.test"),
        ("filed", Some((ORA, "real")), "alias@far.test"),
        ("file", None, "eve@far.test"),
        ("import", None, "alias@far.test"),
    ];
    for (uid, junk, guest) in cases {
        let object = meeting(uid, &lines);
        if let Some((from, subject)) = junk {
            deliver(from, subject, "REQUEST", &object);
        }
        deliver(guest, "again", "REQUEST", &object.replace("mailto:eve@", "mailto:max@"));
        flush(&server, &bob, &format!("after-{uid}"));
        if uid == "import" {
            import(&server, "bob", &object);
        } else {
            bob.put(&path(&bob, uid), &object).expect(201);
        }
        let cancellation =
            letter(guest, "off", &[&with_method("CANCEL", &meeting(uid, &format!("{lines}\nSEQUENCE:1")))]);
        send(&server, guest, &[&bob.address], &cancellation);
        flush(&server, &bob, &format!("last-{uid}"));
        assert!(!sees(&bob, uid, "UID").text.contains("CANCELLED"), "{uid}");
    }
}

#[test]
fn new_account_cannot_change_edited_older_copy() {
    let server = start(&["bob"]);
    let bob = DavClient::new(&server, "bob");
    bob.list(&bob.calendars(""));
    let work = calendar(&bob, "work");
    let copy = |uid: &str| {
        meeting(uid, &people("ann", "bob")).replace("ORGANIZER", "ORGANIZER;SCHEDULE-AGENT=CLIENT")
    };
    let uids = ["edited", "moved", "again", "whole", "untagged"];
    for uid in &uids[..3] {
        bob.put(&path(&bob, uid), &copy(uid)).expect(201);
    }
    // The deletion of a calendar does not visit the meetings that are over.
    let trial = calendar(&bob, "trial");
    bob.put(&format!("{trial}whole.ics"), &copy("whole").replace("DTSTART:2098", "DTSTART:2020")).expect(201);
    bob.put(&path(&bob, "untagged"), &copy("untagged").replace("mailto:bob@", "mailto:team@")).expect(201);
    server.add_account("ann");
    bob.delete(&trial).expect(204);
    bob.delete(&path(&bob, "untagged")).expect(204);
    for uid in &uids[3..] {
        bob.put(&path(&bob, uid), &copy(uid)).expect(201);
    }
    bob.put(&path(&bob, "edited"), &copy("edited").replace("NEEDS-ACTION", "ACCEPTED")).expect(204);
    bob.put(&format!("{work}moved.ics"), &copy("moved")).expect(201);
    bob.delete(&path(&bob, "moved")).expect(204);
    bob.delete(&path(&bob, "again")).expect(204);
    bob.put(&path(&bob, "again"), &copy("again")).expect(201);
    for uid in uids {
        let message =
            letter(&address("ann"), uid, &[&with_method("CANCEL", &meeting(uid, &people("ann", "bob")))]);
        let reply = submit(&server, "ann", &bob.address, &message, "250");
        let trace = trace_with(&server, reply.rsplit(' ').next().expect("an id"), UNCHANGED);
        assert!(trace.contains("not the organizer") && !trace.contains(CHANGED), "{trace}");
    }
}

fn import(server: &TestServer, account: &str, object: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("a.ics"), object).expect("written");
    let files = folder.path().to_str().expect("UTF-8");
    server.cli(&["import", "calendars", &address(account), files, "--into", "Calendar"]);
}

#[test]
fn older_account_gains_no_meeting_with_address() {
    let server = start(&["bob", "cat", "max"]);
    let bob = DavClient::new(&server, "bob");
    bob.list(&bob.calendars(""));
    for name in ["ann", "boss", "desk"] {
        import(&server, "bob", &meeting(name, &people(name, "bob")));
    }
    server.cli(&["account", "rename", &address("max"), &address("ann")]);
    server.cli(&["alias", "add", &address("boss"), &address("cat")]);
    server.cli(&[
        "alias",
        "add",
        &address("desk"),
        &address("cat"),
        &address("ann"),
        "--send-as",
        &address("cat"),
    ]);
    for (uid, login, from) in
        [("ann", "ann", "ann"), ("boss", "cat", "boss"), ("boss", "cat", "cat"), ("desk", "cat", "desk")]
    {
        let cancellation = with_method("CANCEL", &meeting(uid, &people(from, "bob")));
        let reply =
            submit(&server, login, &bob.address, &letter(&address(from), uid, &[&cancellation]), "250");
        let trace = trace_with(&server, reply.rsplit(' ').next().expect("an id"), UNCHANGED);
        assert!(trace.contains("not the organizer") && !trace.contains(CHANGED), "{uid} {from}: {trace}");
    }
}

#[test]
fn imported_meetings_follow_organizer_in_any_order() {
    let server = start(&["ann", "bob", "cat"]);
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| DavClient::new(&server, name));
    server.cli(&["alias", "add", &address("boss"), &ann.address]);
    let of = |name: &str| meeting(name, &format!("{}\nATTENDEE:mailto:{}", people(name, "bob"), cat.address));
    for (name, user) in [("bob", &bob), ("ann", &ann), ("cat", &cat)] {
        user.list(&user.calendars(""));
        import(&server, name, &format!("{}{}", of("ann"), of("boss")));
    }
    for uid in ["ann", "boss"] {
        ann.put(&sees(&ann, uid, "UID").path, &of(uid).replace("Plan", "Next")).expect(204);
        for guest in [&bob, &cat] {
            sees(guest, uid, "SUMMARY:Next");
        }
    }
}

#[test]
fn hand_over_overwrites_no_other_version() {
    let server = start(&["ann", "bob", "cat"]);
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| DavClient::new(&server, name));
    ann.list(&ann.calendars("calendar/"));
    server.cli(&["calendar", "share", &ann.address, "--with", &bob.address, "--level", "write"]);
    // Bob leaves a spare copy in ann's calendar, and ann edits that.
    let edit_spare = |uid: &str, from: &str, to: &str| {
        bob.put(&path(&ann, uid), &meeting(uid, &people("bob", "cat"))).expect(201);
        sees(&ann, uid, "SCHEDULE-STATUS=1.2");
        let stored = bob.get(&path(&ann, uid)).expect(200).body;
        bob.put(&path(&bob, uid), &stored).expect(201);
        ann.put(&path(&ann, uid), &stored.replace(from, to)).expect(204);
    };
    edit_spare("title", "SUMMARY:Plan", "SUMMARY:Hers");
    bob.delete(&path(&bob, "title")).expect(403);
    sees(&ann, "title", "SUMMARY:Hers");
    edit_spare("tag", "SUMMARY:Plan", "SUMMARY:Plan\r\nCATEGORIES:Hers");
    bob.delete(&path(&bob, "tag")).expect(204);
    let copy = sees(&cat, "tag", "NEEDS-ACTION");
    cat.put(&copy.path, &copy.text.replace("=NEEDS-ACTION", "=ACCEPTED").replace('\n', "\r\n")).expect(204);
    assert!(sees(&ann, "tag", "PARTSTAT=ACCEPTED").text.contains("CATEGORIES:Hers"));

    bob.put(&path(&bob, "own"), &meeting("own", "DESCRIPTION:Notes")).expect(201);
    bob.put(&path(&ann, "own"), &meeting("own", &people("bob", "cat"))).expect(201);
    sees(&ann, "own", "SCHEDULE-STATUS=1.2");
    ann.delete(&path(&ann, "own")).expect(403);
    sees(&bob, "own", "DESCRIPTION:Notes");
}

#[test]
fn meeting_on_behalf_takes_no_way_out() {
    let server = start(&["ann", "bob", "max"]);
    server.cli(&["config", "set", "policy.resent_mail", "sender"]);
    let [ann, bob, max, desk, team] = ["ann", "bob", "max", "desk", "team"].map(address);
    calendars::invite(&server, "m");
    server.cli(&["account", "share", &ann, "--with", &max, "--rights", "p"]);
    server.cli(&["account", "set", &bob, "--forward", ORA]);
    server.cli(&["group", "add", &team, "--owner", &max, "--member", ORA]);
    server.cli(&["group", "set", &team, "--senders", "domain"]);
    put_script(&server, &max, &format!("redirect \"{ORA}\";"));
    let file = meeting("m", &people("ann", "bob"));
    let cancellation = with_method("CANCEL", &file);
    for recipient in [&bob, &team, &max] {
        let reply = submit(&server, "max", recipient, &letter(&ann, "off", &[&cancellation]), "550");
        assert!(reply.contains("Only a delegate"), "{reply}");
    }
    let resent = |part: &str| format!("Resent-From: <{bob}>\r\n{}", letter(&ann, "again", &[part]));
    assert!(submit(&server, "bob", ORA, &resent(&cancellation), "550").contains("Only a delegate"));
    submit(&server, "bob", ORA, &resent(&file), "250");
    let files = [file.as_str(); 5];
    submit(&server, "max", ORA, &letter(&ann, "files", &files), "250");
    submit(&server, "max", ORA, &letter(&ann, "broken", &["BEGIN:VCALENDAR"]), "250");
    submit(
        &server,
        "max",
        ORA,
        &letter(&ann, "sixth", &[&files[..], &[cancellation.as_str()]].concat()),
        "550",
    );
    submit(&server, "max", ORA, &letter(&ann, "broken", &[&cancellation.replace("END:VEVENT", "")]), "550");

    server.cli(&["account", "add", &desk, "--shared"]);
    server.cli(&["account", "share", &desk, "--with", &max, "--rights", "p"]);
    let of_desk = |uid: &str| {
        meeting(uid, &people("desk", "ann").replace("ATTENDEE", "ATTENDEE;SCHEDULE-AGENT=CLIENT"))
    };
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("a.ics"), of_desk("kept")).expect("written");
    server.cli(&["import", "calendars", &desk, folder.path().to_str().expect("UTF-8")]);
    for (uid, code) in [("kept", "550"), ("other", "250")] {
        submit(&server, "max", ORA, &letter(&desk, uid, &[&with_method("CANCEL", &of_desk(uid))]), code);
    }
}

#[test]
fn deleted_nested_group_cancels_nothing() {
    let server = start(&["ann", "bob", "cat"]);
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| DavClient::new(&server, name));
    let [team, inner] = ["team", "inner"].map(address);
    server.cli(&["group", "add", &inner, "--owner", &ann.address, "--member", &cat.address]);
    server.cli(&[
        "group",
        "add",
        &team,
        "--owner",
        &ann.address,
        "--member",
        &bob.address,
        "--member",
        &inner,
    ]);
    ann.put(&path(&ann, "m"), &meeting("m", &people("ann", "team"))).expect(201);
    sees(&ann, "m", "SCHEDULE-STATUS=1.2");
    sees(&cat, "m", "SUMMARY:Plan");
    server.cli(&["group", "delete", "--yes", &inner]);
    ann.put(&path(&ann, "m"), &meeting("m", &people("ann", "team")).replace("Plan", "Next")).expect(204);
    // An account's tasks keep their order.
    calendars::invite(&server, "last");
    assert!(!sees(&cat, "m", "UID").text.contains("CANCELLED"));
    // The meeting still follows the remaining group.
    server.cli(&["group", "delete-member", &team, &bob.address]);
    ann.put(&path(&ann, "m"), &meeting("m", &people("ann", "team")).replace("Plan", "Third")).expect(204);
    sees(&bob, "m", "STATUS:CANCELLED");
    assert!(!sees(&cat, "m", "UID").text.contains("CANCELLED"));
}
