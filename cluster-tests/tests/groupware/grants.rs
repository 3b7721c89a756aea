//! Every grant is listed, can be ended, and stays with the customer for which it was made.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dav_client::{DavClient, card, event};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer};

use super::caldav::set_properties;
use super::jmap_calls::{call, client, start, state, text, update, visiting};

const ANN: &str = "ann@example.test";
const BOB: &str = "bob@example.test";
const EVENT: &str = "calendar/a.ics";
const CARD: &str = "contacts/a.vcf";

/// Stores a private event for ann, and makes bob the delegate for all her calendars.
fn delegate(server: &TestServer) {
    let [ann, bob] = [ANN, BOB].map(|name| DavClient::new(server, name));
    ann.list(&ann.calendars(""));
    ann.put(&ann.calendars(EVENT), &event("a", "DTSTART:20270104T090000Z\nSUMMARY:Secret\nCLASS:PRIVATE"));
    let members = format!("<d:group-member-set><d:href>{}</d:href></d:group-member-set>", bob.principal());
    ann.send("PROPPATCH", &(ann.principal() + "calendar-proxy-write/"), &[], &set_properties(&members))
        .expect(207);
    assert!(reads_event(server, BOB, ANN));
}

fn reads_event(server: &TestServer, user: &str, owner: &str) -> bool {
    reads_secret(server, user, owner, "CalendarEvent/get")
}

fn reads_secret(server: &TestServer, user: &str, owner: &str, method: &str) -> bool {
    let [user, owner] = [user, owner].map(|address| JmapClient::log_in_as(server, address).expect("a login"));
    visiting(&user, &owner).call(method, json!({})).is_ok_and(|found| found.to_string().contains("Secret"))
}

#[test]
fn delegate_is_listed_and_can_be_removed() {
    let server = start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let before = state(&ann, "Calendar");
    let list = || server.cli(&["calendar", "list", ANN]).stdout;
    for level in ["none", "read"] {
        delegate(&server);
        assert!(list().contains("bob@example.test (delegate, all calendars)"), "{}", list());
        assert_ne!(state(&ann, "Calendar"), before);
        wait_for("the audit entry", || {
            server.cli(&["audit", "--actor", ANN]).stdout.contains(BOB).then_some(())
        });
        server.cli(&["calendar", "share", ANN, "--with", BOB, "--level", level]);
        assert!(!reads_event(&server, BOB, ANN) && !list().contains("delegate"));
    }
    delegate(&server);
    let calendars = call(&ann, "Calendar/get", json!({}))["list"].take();
    assert!(calendars[0]["shareWith"].to_string().contains("\"mayActAsOwner\":true"), "{calendars}");
    assert_eq!(update(&ann, "Calendar", &text(&calendars[0]["id"]), json!({ "shareWith": {} })), Ok(()));
    assert!(!reads_event(&server, BOB, ANN));
}

#[test]
fn calendar_of_team_lists_its_members() {
    let server = start(&["bob"]);
    let team = "team@example.test";
    server.cli(&["account", "add", team, "--shared"]);
    server.cli(&["account", "share", team, "--with", BOB]);
    let said = server.cli(&["calendar", "share", team, "--with", BOB, "--level", "none"]).stdout;
    assert!(said.contains("remain: bob@example.test (delegate, member)"), "{said}");
}

/// Starts a server on which ann shares her calendars, her contacts and her mail with bob.
fn start_sharing(across_domains: bool) -> TestServer {
    let settings = format!(
        "[public]\ndav = true\n[login]\ntrusted_networks = [\"127.0.0.0/8\"]\n[sharing]\nacross_domains = {across_domains}\n"
    );
    let server = TestServer::start_with(&["ann", "bob"], &Options { settings, ..Options::default() });
    server.cli(&["domain", "add", "other.test"]);
    delegate(&server);
    let ann = DavClient::new(&server, ANN);
    ann.put(&ann.contacts(CARD), &card("a", "FN:Secret")).expect(201);
    server.cli(&["calendar", "share", ANN, "Contacts", "--with", BOB, "--level", "read"]);
    server.cli(&["account", "share", ANN, "--with", BOB]);
    assert_eq!(reads(&server, BOB, ANN), [true; 3]);
    server
}

/// Returns whether the user reads the owner's event, card and mail.
fn reads(server: &TestServer, user: &str, owner: &str) -> [bool; 3] {
    let mut wire = LineClient::connect(server.port(Service::Imap));
    wire.expect("* OK");
    wire.send_line(&format!("a LOGIN {user} \"{PASSWORD}\""));
    wire.expect_after("a OK");
    wire.send_line(&format!("b EXAMINE \"Other Users/{owner}/INBOX\""));
    [
        reads_event(server, user, owner),
        reads_secret(server, user, owner, "ContactCard/get"),
        wire.expect_after("b ").pop().is_some_and(|line| line.starts_with("b OK")),
    ]
}

#[test]
fn shares_pause_while_domains_differ() {
    let server = start_sharing(false);
    let [ann, bob] = ["ann@other.test", "bob@other.test"];
    server.cli(&["account", "rename", BOB, bob]);
    assert_eq!(reads(&server, bob, ANN), [false; 3]);
    for command in [["calendar", "list", ANN], ["account", "shares", ANN]] {
        assert!(server.cli(&command).stdout.contains("paused)"));
    }
    server.cli(&["account", "rename", ANN, ann]);
    assert_eq!(reads(&server, bob, ann), [true; 3]);
    server.cli(&["account", "rename", ann, ANN]);
    assert_eq!(reads(&server, bob, ANN), [false; 3]);
    server.cli(&["calendar", "share", ANN, "--with", bob, "--level", "none"]);
    server.cli(&["account", "rename", bob, BOB]);
    assert_eq!(reads(&server, BOB, ANN), [false, true, true]);
}

#[test]
fn share_across_domains_follows_no_later_move() {
    let mut server = start_sharing(true);
    let bob = "bob@other.test";
    server.cli(&["account", "rename", BOB, bob]);
    server.restart_with("across_domains = true", "across_domains = false");
    assert_eq!(reads(&server, bob, ANN), [true; 3]);
    server.cli(&["domain", "add", "third.test"]);
    server.cli(&["account", "rename", bob, "bob@third.test"]);
    assert_eq!(reads(&server, "bob@third.test", ANN), [false; 3]);
    server.cli(&["account", "rename", "bob@third.test", bob]);
    assert_eq!(reads(&server, bob, ANN), [true; 3]);
}

#[test]
fn principals_of_jmap_leave_out_leavers() {
    let server = start(&["ann", "bob", "cid"]);
    let ann = client(&server, "ann");
    let count = |filter: Value| {
        call(&ann, "Principal/query", json!({ "filter": filter }))["ids"].as_array().expect("a list").len()
    };
    assert_eq!(count(json!({ "type": "individual" })), 3);
    ApiCaller::token(&server).ok("PATCH", &format!("/accounts/{BOB}"), &json!({ "enabled": false }));
    assert_eq!(count(json!({ "type": "individual" })), 2);
    assert!(!call(&ann, "Principal/get", json!({})).to_string().contains(BOB));
    let bob = json!({ "calendarAddress": format!("mailto:{BOB}") });
    assert_eq!(count(json!({ "operator": "NOT", "conditions": [bob] })), 3, "ann, cid and everyone");
    assert_eq!(count(bob), 1);
}
