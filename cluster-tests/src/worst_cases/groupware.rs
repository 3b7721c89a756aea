//! Worst cases of events, cards and invitations.

use serde_json::{Map, Value, json};

use super::case::SENDER;
use super::stage::{FeatureCase, LONG_TIMEOUT, OUTSIDER, Stage, outcome};
use crate::dav_client::{DavClient, card, event};
use crate::host::wait_within;
use crate::jmap_client::JmapClient;
use crate::server::{TestServer, address};

macro_rules! cases {
    ($($name:literal: $prepare:ident, $send:ident;)*) => {
        &[$(FeatureCase { name: $name, routes: &[], prepare: $prepare, send: $send }),*]
    };
}

/// The cases.
pub const CASES: &[FeatureCase] = cases! {
    "groupware: invitation whose properties nest in each other": nested_invitation, read_events;
    "groupware: event with a key of 9 MB": open_calendar, long_key;
    "groupware: card with two million commas": large_card, read_cards;
    "groupware: invitations that recur every other second": dense_invitations, read_week;
    "groupware: invitations during two imports of 9,000 series": open_calendar, import_or_invite;
};

const START: &str = "DTSTART:20600105T090000Z";

/// Returns a message with an invitation, without From. `lines` are further content lines, separated by LF.
pub fn invitation(organizer: &str, attendee: &str, uid: &str, lines: &str) -> String {
    let lines =
        format!("{START}\nSUMMARY:Plans\nORGANIZER:mailto:{organizer}\nATTENDEE:mailto:{attendee}\n{lines}");
    let calendar = event(uid, &lines).replace("VERSION:2.0", "VERSION:2.0\r\nMETHOD:REQUEST");
    let fold = |line: &str| {
        line.as_bytes().chunks(900).map(String::from_utf8_lossy).collect::<Vec<_>>().join("\r\n ")
    };
    let folded = calendar.lines().map(fold).collect::<Vec<_>>().join("\r\n");
    format!(
        "To: {attendee}\r\nSubject: Plans\r\nContent-Type: text/calendar; method=REQUEST\r\n\r\n{folded}\r\n"
    )
}

/// Stores a first event, so that the account's calendar takes invitations.
pub fn use_calendar(server: &TestServer, account: &str) -> DavClient {
    let client = DavClient::new(server, account);
    client.list(&client.calendars(""));
    client.put(&client.calendars("calendar/first.ics"), &event("first", START)).expect(201);
    client
}

/// Stores a card of [`SENDER`] whose note has this many commas.
pub fn store_commas(server: &TestServer, commas: usize) {
    let client = DavClient::new(server, SENDER);
    let books = client.propfind(&client.contacts(""), 1, "<d:resourcetype/>").hrefs();
    let text = card("commas", &format!("FN:A\nNOTE:{}", "a,".repeat(commas)));
    client.put(&format!("{}commas.vcf", books[1]), &text).expect(201);
}

/// Lets SPF confirm the outsider, and prepares the API's path of another calendar.
fn open_calendar(stage: &mut Stage) {
    stage.names.add_text("away.test", "v=spf1 ip4:127.0.0.1 -all");
    stage.configure("[policy]\nunchecked_networks = [\"127.0.0.200\"]");
    use_calendar(&stage.server, SENDER);
    let all = format!("/accounts/{}/collections", address(SENDER));
    stage.prepared =
        format!("{all}/{}", stage.token.ok("POST", &all, &json!({}))["id"].as_str().expect("an id"));
}

fn invite(stage: &Stage, uid: &str, lines: &str) -> Result<String, String> {
    stage.deliver(&[address(SENDER)], &invitation(OUTSIDER, &address(SENDER), uid, lines))
}

fn store_invitation(stage: &Stage, uid: &str, lines: &str) {
    let path = format!("/trace/{}", invite(stage, uid, lines).expect("accepted"));
    let decision = || Some(stage.token.send("GET", &path, "").1).filter(|trace| trace.contains("calendar_"));
    let trace = wait_within(LONG_TIMEOUT, "the invitation", decision);
    assert!(trace.contains("calendar_changed"), "{trace}");
}

fn nested_invitation(stage: &mut Stage) {
    open_calendar(stage);
    let value = "[".repeat(120) + "0" + &"]".repeat(120);
    let line = |number: usize| format!("JSPROP;JSPTR=a\\,b{}:{value}\n", "/0".repeat(120 * number));
    store_invitation(stage, "nested", &(0..stage.scaled(100)).map(line).collect::<String>());
}

fn dense_invitations(stage: &mut Stage) {
    open_calendar(stage);
    let rule = format!("RRULE:FREQ=SECONDLY;INTERVAL=2;COUNT={}", stage.scaled(9_000));
    for number in 0..stage.scaled(12) {
        store_invitation(stage, &format!("dense{number}"), &rule);
    }
}

fn large_card(stage: &mut Stage) {
    store_commas(&stage.server, stage.scaled(2_000_000));
}

fn by_jmap(stage: &Stage, send: impl FnOnce(JmapClient) -> Result<Value, String>) -> String {
    let outcome =
        JmapClient::log_in(&stage.server, SENDER).and_then(send).err().unwrap_or_else(|| "OK".to_owned());
    assert_ne!(outcome, "serverFail");
    outcome
}

fn read_events(stage: &Stage) -> String {
    by_jmap(stage, |client| client.call("CalendarEvent/get", json!({})))
}

fn read_cards(stage: &Stage) -> String {
    by_jmap(stage, |client| client.call("ContactCard/get", json!({})))
}

fn read_week(stage: &Stage) -> String {
    let filter = json!({"after": "2060-01-04T00:00:00", "before": "2060-01-11T00:00:00"});
    by_jmap(stage, |client| {
        client.call("CalendarEvent/query", json!({"filter": filter, "expandRecurrences": true}))
    })
}

fn long_key(stage: &Stage) -> String {
    by_jmap(stage, |client| {
        let calendars = client.call("Calendar/get", json!({}))?;
        let calendar = calendars["list"][0]["id"].as_str().expect("a calendar");
        let member = |number| (format!("example.test:{number}"), Value::from(true));
        let members: Map<String, Value> = (0..stage.scaled(99)).map(member).collect();
        let key = "k".repeat(stage.scaled(3_000).pow(2));
        let event = json!({"calendarIds": {calendar: true}, "start": "2060-01-05T09:00:00", "relatedTo": {key: members}});
        let response = client.call("CalendarEvent/set", json!({"create": {"a": event}}))?;
        response["notCreated"]["a"]["type"].as_str().map(str::to_owned).map_or(Ok(Value::Null), Err)
    })
}

/// Two imports use all turns that the account has on a small machine.
fn import_or_invite(stage: &Stage) -> String {
    let client = stage.client_number();
    if client >= 2 {
        return invite(stage, &format!("during{client}"), "").err().unwrap_or_else(|| "OK".to_owned());
    }
    let series = |number| event(&format!("{client}-{number}"), &format!("{START}\nRRULE:FREQ=MINUTELY"));
    let file: String = (0..stage.scaled(9_000)).map(series).collect();
    outcome(&stage.admin.send("POST", &format!("{}/import", stage.prepared), &file))
}
