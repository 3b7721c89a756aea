//! An invitation shares the fate of its mail, whether it comes from outside or from a colleague.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::mail_filter::{MALWARE, MailFilter};
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{DOMAIN, PASSWORD, TestServer, address};
use sterna_cluster_tests::worst_cases::delivery::put_script;
use sterna_cluster_tests::{needs, require};

use super::imip_shapes::Itip;
use crate::support::calendars::{find, people, query};
use crate::support::incoming::{checking_server, flags, json, send, trace_with};
use crate::support::mail;

const ORA: &str = "ora@far.test";
const TIMES: &str = "DTSTART:20980104T090000Z\nDURATION:PT1H";

/// A server with three colleagues, and a domain elsewhere that SPF confirms.
struct Office {
    server: TestServer,
    ann: DavClient,
    bob: DavClient,
    cid: DavClient,
    _names: NameServer,
}

impl Office {
    fn start(settings: &str) -> Self {
        let names = NameServer::start();
        names.add_text("far.test", "v=spf1 ip4:127.0.0.0/8 -all");
        let server =
            checking_server(&names, &["ann", "bob", "cid"], &format!("[public]\ndav = true\n{settings}"));
        let [ann, bob, cid] = ["ann", "bob", "cid"].map(|name| DavClient::new(&server, name));
        Self { server, ann, bob, cid, _names: names }
    }

    /// Sends an invitation from outside to bob and cid, and returns its queue id.
    fn mail(&self, uid: &str, sequence: u32, lines: &str) -> String {
        send(&self.server, ORA, &[&self.bob.address, &self.cid.address], &outside(uid, sequence, lines))
    }

    /// Lets ann store a meeting with this attendee, and waits until that has a status.
    fn invite(&self, uid: &str, attendee: &str, lines: &str) -> String {
        let meeting = event(uid, &format!("{lines}\n{}", people("ann", attendee)));
        self.ann.put(&self.ann.calendars(&format!("calendar/{uid}.ics")), &meeting).expect(201);
        let is_sent = |text: &String| text.contains("SCHEDULE-STATUS=") && !text.contains("STATUS=1.0");
        wait_for("a status", || find(&self.ann, uid).map(|found| found.text).filter(is_sent))
    }

    fn add_team(&self) {
        let [team, bob, cid] = ["team", "bob", "cid"].map(address);
        self.server.cli(&["group", "add", &team, "--owner", &bob, "--member", &bob, "--member", &cid]);
        self.server.cli(&["group", "set", &team, "--senders", "domain"]);
    }
}

fn outside(uid: &str, sequence: u32, lines: &str) -> String {
    let lines = &format!("{TIMES}\nORGANIZER:mailto:{ORA}\nATTENDEE:mailto:{}\n{lines}", address("bob"));
    Itip { from: ORA, method: "REQUEST", uid, sequence, lines }.outlook()
}

fn attachment(name: &str, content: &str) -> String {
    format!("ATTACH;ENCODING=BASE64;VALUE=BINARY;X-FILENAME={name}:{}", STANDARD.encode(content))
}

fn title(user: &DavClient, uid: &str) -> Option<String> {
    find(user, uid).and_then(|found| found.value("SUMMARY").map(str::to_owned))
}

#[track_caller]
fn wait_for_title(user: &DavClient, uid: &str, wanted: &str) {
    wait_for(wanted, || title(user, uid).filter(|title| title == wanted));
}

fn count(user: &DavClient, collection: &str) -> usize {
    query(user, &user.calendars(collection)).expect("a collection").len()
}

#[test]
fn recalled_invitation_leaves_calendar_and_stays_away() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let backups = folder.path().join("backups");
    let office =
        Office::start(&format!("[backup]\nstore = \"folder\"\nfolder = {backups:?}\ninterval_seconds = 0\n"));
    let Office { server, bob, cid, .. } = &office;
    office.invite("inside", "bob", &format!("{TIMES}\nSUMMARY:Salaries"));
    let received = mail::wait_for_messages(server, "bob", 1).remove(0);
    let mut words = received.split([' ', '\t', '\r', '\n', ';']).skip_while(|word| *word != "id");
    let inside = words.nth(1).expect("an id in Received");
    trace_with(server, inside, "calendar_changed");
    office.mail("moved", 0, "SUMMARY:Plans");
    wait_for_title(bob, "moved", "Plans");
    let update = office.mail("moved", 1, "SUMMARY:Click");
    let phish = office.mail("phish", 0, "SUMMARY:Password");
    for user in [bob, cid] {
        wait_for_title(user, "moved", "Click");
        wait_for_title(user, "phish", "Password");
    }
    server.cli(&["backup", "run"]);
    server.cli(&["account", "delete", &cid.address, "--yes"]);
    server.cli(&["account", "purge", &cid.address, "--yes"]);

    assert_eq!(count(bob, "inbox/"), 4);
    for id in [inside, &update, &phish] {
        assert_eq!(json(server, &["recall", id])["failed"], 0);
    }
    let titles = || ["inside", "moved", "phish"].map(|uid| title(bob, uid).unwrap_or_default());
    assert_eq!(titles(), ["", "Plans", ""]);
    assert_eq!(count(bob, "inbox/"), 1);
    let Value::Array(versions) = json(server, &["calendar", "deleted", &bob.address]) else {
        panic!("no list")
    };
    let recalled: Vec<&Value> = versions.iter().filter(|version| version["title"] != "Plans").collect();
    assert_eq!(recalled.len(), 3, "{versions:?}");
    for version in recalled {
        let id = version["id"].to_string();
        run(&mut server.command(&["calendar", "undelete", &bob.address, "--id", id.trim_matches('"')]))
            .failed();
    }
    for user in [bob, cid] {
        server.cli(&["backup", "restore", "--skip-erasures", "--account", &user.address]);
    }
    assert_eq!(titles(), ["", "Plans", ""]);
    assert_eq!(title(cid, "phish"), None);
    assert_eq!(count(cid, "calendar/"), 0);

    for id in [inside, &update, &phish] {
        server.cli(&["recall", "--restore", id]);
    }
    assert_eq!(titles(), ["Salaries", "Click", "Password"]);
}

#[test]
fn quarantined_invitation_arrives_at_its_release() {
    let office = Office::start("");
    let Office { server, bob, cid, .. } = &office;
    server.cli(&["domain", "set", DOMAIN, "--rule", "quarantine attachment .iso"]);
    // A copy for an account with a script is released through the queue.
    put_script(server, &cid.address, "keep;");
    let id = office.mail("bill", 0, &format!("SUMMARY:Bill\n{}", attachment("invoice.iso", "disk")));
    trace_with(server, &id, "quarantined");
    // An account's invitations are applied in their order.
    office.mail("later", 0, "SUMMARY:Later");
    for user in [bob, cid] {
        wait_for_title(user, "later", "Later");
    }
    mail::wait_for_empty_queue(server);
    assert_eq!([title(bob, "bill"), title(cid, "bill")], [None, None]);
    server.cli(&["quarantine", "release", &id]);
    for user in [bob, cid] {
        wait_for_title(user, "bill", "Bill");
    }
}

#[test]
fn blocked_sender_stores_no_event() {
    let office = Office::start("");
    let Office { server, ann, bob, cid, .. } = &office;
    office.add_team();
    server.cli(&["spam", "block", &bob.address, &ann.address, ORA]);
    let id = office.mail("outside", 0, "SUMMARY:Offer");
    assert!(trace_with(server, &id, "calendar_unchanged").contains("is junk"));
    office.invite("direct", "bob", TIMES);
    office.invite("group", "team", TIMES);
    mail::wait_for_empty_queue(server);
    wait_for_title(cid, "outside", "Offer");
    assert!(find(cid, "group").is_some());
    assert_eq!(flags(server, "bob", "Junk").len(), 3);
    assert_eq!([count(bob, "calendar/"), count(bob, "inbox/")], [0, 0]);

    // The mail of a blocked colleague can go into quarantine too.
    server.cli(&["domain", "set", DOMAIN, "--quarantine-score", "5"]);
    office.invite("held", "bob", &format!("{TIMES}\nSUMMARY:Held"));
    let held = wait_for("the quarantine", || {
        json(server, &["quarantine", "list"])[0]["id"].as_str().map(str::to_owned)
    });
    assert_eq!(title(bob, "held"), None);
    server.cli(&["quarantine", "release", &held]);
    wait_for_title(bob, "held", "Held");
}

#[test]
fn malware_in_event_reaches_no_calendar() {
    require!(needs::program("clamd"));
    let filter = MailFilter::clamd();
    let office = Office::start(&format!(
        "[filters]\noutgoing = true\n[filters.clamd]\naddress = \"{}\"\n",
        filter.address()
    ));
    let file = attachment("notes.txt", MALWARE);
    let mut wire = mail::greet(&office.server);
    wire.ask(&format!("MAIL FROM:<{ORA}>"), "250");
    wire.ask(&format!("RCPT TO:<{}>", office.bob.address), "250");
    wire.ask("DATA", "354");
    wire.send(outside("outside", 0, &file).as_bytes());
    wire.ask(".", "550");
    assert!(office.invite("inside", "bob", &format!("{TIMES}\n{file}")).contains("STATUS=3.8"));
    let clean = attachment("notes.txt", "harmless");
    assert!(office.invite("clean", "bob", &format!("{TIMES}\n{clean}")).contains("STATUS=1.2"));
    assert_eq!(count(&office.bob, "calendar/"), 1);
}

#[test]
fn internal_rule_keeps_meeting_from_calendar() {
    let office = Office::start("");
    let Office { server, ann, bob, .. } = &office;
    server.cli(&["domain", "set", DOMAIN, "--rule", "internal quarantine attachment .iso"]);
    let people = format!("ORGANIZER:mailto:{}\nATTENDEE:mailto:{}", ann.address, bob.address);
    for (uid, name) in [("bill", "invoice.iso"), ("notes", "notes.txt")] {
        let lines = format!("{TIMES}\nSUMMARY:{uid}\n{people}\n{}", attachment(name, "text"));
        ann.put(&ann.calendars(&format!("calendar/{uid}.ics")), &event(uid, &lines)).expect(201);
    }
    wait_for_title(bob, "notes", "notes");
    assert_eq!(title(bob, "bill"), None);
}

#[test]
fn rules_spare_meetings_within_company() {
    let office = Office::start("");
    let Office { server, ann, .. } = &office;
    let guest = "eve@other.test";
    server.cli(&["domain", "add", "other.test"]);
    let mut add = server.command(&["account", "add", guest, "--password-stdin"]);
    run_with(&mut add, format!("{PASSWORD}\n").as_bytes()).succeeded();
    for domain in [DOMAIN, "other.test"] {
        server.cli(&["domain", "set", domain, "--company", "acme"]);
    }
    server.cli(&["domain", "set", "other.test", "--rule", "quarantine attachment .iso"]);
    let eve = DavClient::new(server, guest);
    let people = format!("ORGANIZER:mailto:{}\nATTENDEE:mailto:{guest}", ann.address);
    for (uid, name) in [("bill", "invoice.iso"), ("notes", "notes.txt")] {
        let lines = format!("{TIMES}\nSUMMARY:{uid}\n{people}\n{}", attachment(name, "text"));
        ann.put(&ann.calendars(&format!("calendar/{uid}.ics")), &event(uid, &lines)).expect(201);
    }
    wait_for_title(&eve, "notes", "notes");
    wait_for_title(&eve, "bill", "bill");
    assert_eq!(json(server, &["quarantine", "list"]), serde_json::json!([]));
}

#[test]
fn past_meeting_shows_no_member_of_group() {
    let office = Office::start("");
    office.add_team();
    assert!(office.invite("past", "team", "DTSTART:20010104T090000Z\nDURATION:PT1H").contains("STATUS=5.2"));
    assert!(office.invite("future", "team", TIMES).contains("STATUS=1.2"));
    assert_eq!([count(&office.bob, "calendar/"), count(&office.cid, "calendar/")], [1, 1]);
}

#[test]
fn failing_recipient_holds_up_no_later_meeting() {
    require!(needs::milter());
    let filter = MailFilter::milter();
    let office = Office::start(&format!(
        "[filters]\noutgoing = true\n[[filters.milter]]\naddress = \"{}\"\n",
        filter.address()
    ));
    let lines = format!("{TIMES}\n{}\nATTENDEE:mailto:busy@far.test", people("ann", "bob"));
    office.ann.put(&office.ann.calendars("calendar/first.ics"), &event("first", &lines)).expect(201);
    assert!(office.invite("second", "bob", TIMES).contains("STATUS=1.2"));
    wait_for("both invitations", || (count(&office.bob, "calendar/") == 2).then_some(()));
    assert!(find(&office.ann, "first").expect("a meeting").text.contains("STATUS=1.0"));
}
