//! Measures a server from outside.

use std::time::{Duration, Instant};
use std::{fs, thread};

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dav_client::DavClient;
use sterna_cluster_tests::host::{wait_for, wait_within};
use sterna_cluster_tests::server::{Options, PASSWORD, TestServer, address};

use crate::meter::Meter;
use crate::texts::{self, DECLINED_DAYS, EVENTS, GUESTS, INVITATIONS, user};

/// The repetitions of a short step, of which the median counts.
const SAMPLES: usize = 7;
/// The connections that fill a calendar.
const WRITERS: usize = 8;

pub(crate) struct Cost {
    pub(crate) processor_ms: f64,
    pub(crate) written_octets: u64,
    pub(crate) wall_ms: f64,
}

/// Starts a server with ann and so many other accounts that can log in.
fn start(users: usize) -> (TestServer, DavClient) {
    let settings = "[public]\ndav = true\n[login]\nhash_memory_kib = 8192\nhash_passes = 1\n".to_owned();
    let smtp = "recipients_per_hour = 1000000000\n".to_owned();
    let options = Options { settings, smtp, log_filter: Some("warn".to_owned()), ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    let api = ApiCaller::token(&server);
    for number in 0..users {
        api.ok("POST", "/accounts", &json!({ "address": address(&user(number)), "password": PASSWORD }));
    }
    let ann = DavClient::new(&server, "ann");
    (server, ann)
}

fn written_octets(server: &TestServer) -> u64 {
    let counters = fs::read_to_string(format!("/proc/{}/io", server.pid())).expect("a running server");
    counters.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse().ok()).expect("a counter")
}

/// Runs a step on an idle server, and includes the work that follows it, except in the wall time.
fn measure(server: &TestServer, step: impl FnOnce()) -> Cost {
    const QUIET: Duration = Duration::from_millis(250);
    let mut meter = Meter::start(server);
    meter.await_idle_ms(QUIET);
    let before = written_octets(server);
    let started = Instant::now();
    step();
    let wall_ms = started.elapsed().as_secs_f64() * 1e3;
    let processor_ms = meter.await_idle_ms(QUIET);
    Cost { processor_ms, written_octets: written_octets(server) - before, wall_ms }
}

fn median(mut costs: Vec<Cost>) -> Cost {
    costs.sort_by(|one, two| one.processor_ms.total_cmp(&two.processor_ms));
    costs.swap_remove(costs.len() / 2)
}

pub(crate) fn answers() -> Vec<(String, Cost)> {
    let (server, ann) = start(GUESTS);
    let guests: Vec<DavClient> = (0..GUESTS).map(|number| DavClient::new(&server, &user(number))).collect();
    let addresses: Vec<String> = guests.iter().map(|guest| guest.address.clone()).collect();
    let path = |client: &DavClient| client.calendars("calendar/daily.ics");
    let copy = |client: &DavClient| {
        wait_for("the invitation", || Some(client.get(&path(client))).filter(|reply| reply.status == 200))
            .body
    };
    ann.put(&path(&ann), &texts::meeting("daily", &ann.address, &addresses, "RRULE:FREQ=DAILY")).expect(201);
    for guest in &guests {
        guest.put(&path(guest), &texts::accepted(&copy(guest), &guest.address)).expect(204);
    }
    let mut costs = Vec::new();
    let mut done = 0;
    for days in DECLINED_DAYS {
        let mut samples = Vec::new();
        for number in done..days + SAMPLES {
            let guest = &guests[number % GUESTS];
            let text = texts::declined(&copy(guest), number);
            let decline = || drop(guest.put(&path(guest), &text).expect(204));
            if number < days { decline() } else { samples.push(measure(&server, decline)) }
        }
        done = days + SAMPLES;
        wait_for("all answers", || (copy(&ann).matches("RECURRENCE-ID").count() == done).then_some(()));
        costs.push((format!("an answer after {days} declined days"), median(samples)));
    }
    costs
}

pub(crate) fn queries() -> Vec<(String, Cost)> {
    let (mut server, ann) = start(0);
    let query = "<d:prop><d:getetag/></d:prop><c:filter><c:comp-filter name='VCALENDAR'><c:comp-filter name='VEVENT'>\
                 <c:prop-filter name='UID'><c:text-match>event-7-x</c:text-match></c:prop-filter>\
                 </c:comp-filter></c:comp-filter></c:filter>";
    let calendar = ann.calendars("calendar/");
    let ask = || assert_eq!(ann.report(&calendar, "c:calendar-query", query).expect(207).hrefs().len(), 1);
    let mut costs = Vec::new();
    let mut done = 0;
    for events in EVENTS {
        let fill = |writer: usize| {
            for number in (done + writer..events).step_by(WRITERS) {
                ann.put(&format!("{calendar}{number}.ics"), &texts::plain_event(number)).expect(201);
            }
        };
        thread::scope(|scope| {
            for writer in 0..WRITERS {
                scope.spawn(move || fill(writer));
            }
        });
        done = events;
        server.stop();
        server.run();
        // The login is no part of the query.
        ann.propfind(&calendar, 0, "<d:getetag/>").expect(207);
        costs.push((format!("a query by UID in {events} events, cold"), measure(&server, ask)));
        let warm = (0..SAMPLES).map(|_| measure(&server, ask)).collect();
        costs.push((format!("a query by UID in {events} events, warm"), median(warm)));
    }
    costs
}

pub(crate) fn invitations() -> Vec<(String, Cost)> {
    let mut costs = Vec::new();
    for (members, file_octets, is_listed) in INVITATIONS {
        let (server, ann) = start(1);
        let api = ApiCaller::token(&server);
        let group = address("all");
        api.ok("POST", "/groups", &json!({ "address": group, "owners": [ann.address] }));
        api.ok("PATCH", &format!("/groups/{group}"), &json!({ "senders": "anyone" }));
        let addresses: Vec<String> = (0..members).map(|number| address(&user(number))).collect();
        for some in addresses[1..].chunks(250) {
            let accounts: Vec<Value> = some.iter().map(|member| json!({ "address": member })).collect();
            api.ok("POST", "/accounts/import", &json!(accounts));
        }
        for some in addresses.chunks(250) {
            api.ok("PATCH", &format!("/groups/{group}/members"), &json!({ "add": some }));
        }
        let path = ann.calendars("calendar/all.ics");
        let guests = if is_listed { addresses } else { vec![group] };
        let text = texts::meeting("all", &ann.address, &guests, &texts::file(file_octets));
        let invite = || {
            ann.put(&path, &text).expect(201);
            // The status changes after the last calendar. The tag spares the server from sending the file again.
            let mut tag = String::from("\"none\"");
            wait_within(Duration::from_secs(300), "the status", || {
                let reply = ann.send("GET", &path, &[("If-None-Match", &tag)], "");
                tag = reply.field("ETag").unwrap_or(&tag).to_owned();
                reply.body.replace("\r\n ", "").contains("SCHEDULE-STATUS=1.2").then_some(())
            });
        };
        let step = texts::invitation_step(members, file_octets, is_listed);
        costs.push((step, measure(&server, invite)));
        let member = DavClient::new(&server, &user(0));
        assert!(member.get(&member.calendars("calendar/all.ics")).expect(200).body.len() > file_octets);
    }
    costs
}
