//! Meetings between colleagues on different nodes.

use std::thread;

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::address;

fn meeting(uid: &str, organizer: &DavClient, day: usize, attendee: &str) -> String {
    let times = format!("DTSTART:210003{day:02}T100000Z\nDURATION:PT1H");
    event(
        uid,
        &format!("{times}\nORGANIZER:mailto:{}\nATTENDEE:mailto:{}", organizer.address, address(attendee)),
    )
}

fn path(client: &DavClient, uid: &str) -> String {
    client.calendars(&format!("calendar/{uid}.ics"))
}

/// Waits until the user's copy of a meeting has one of `words`, and returns that word.
fn await_word<'a>(client: &DavClient, uid: &str, words: &[&'a str]) -> &'a str {
    wait_for("a change of the meeting", || {
        let text = client.get(&path(client, uid)).body.replace("\r\n ", "");
        words.iter().copied().find(|word| text.contains(word))
    })
}

#[test]
fn nodes_exchange_answers_and_book_room_once() {
    let cluster = TestCluster::start(&["ann", "bob"]);
    let hall = address("hall");
    let ann = DavClient::new(&cluster.nodes[0], "ann");
    let bob = DavClient::new(&cluster.nodes[1], "bob");
    // A node stores calendars only once it knows the data format of all others.
    for client in [&ann, &bob] {
        wait_for("calendars", || {
            (client.propfind(&client.calendars(""), 1, "<d:getetag/>").status == 207).then_some(())
        });
    }
    cluster.nodes[0].cli(&["account", "add", &hall, "--shared"]);
    cluster.nodes[0].cli(&["account", "set", &hall, "--room"]);

    let created = ann.put(&path(&ann, "talk"), &meeting("talk", &ann, 1, "bob")).expect(201);
    assert!(created.field("etag").is_none() && created.field("schedule-tag").is_some());
    await_word(&bob, "talk", &["UID:talk"]);
    let copy = bob.get(&path(&bob, "talk")).body;
    bob.put(&path(&bob, "talk"), &copy.replace("ATTENDEE", "ATTENDEE;PARTSTAT=ACCEPTED")).expect(204);
    await_word(&ann, "talk", &["PARTSTAT=ACCEPTED"]);
    ann.delete(&path(&ann, "talk")).expect(204);
    await_word(&bob, "talk", &["STATUS:CANCELLED"]);

    for day in 2..10 {
        let book = |client: &DavClient| {
            let uid = format!("{}-{day}", client.address.replace('@', "-"));
            client.put(&path(client, &uid), &meeting(&uid, client, day, "hall")).expect(201);
            await_word(client, &uid, &["ACCEPTED", "DECLINED"])
        };
        let mut answers = thread::scope(|scope| {
            let other = scope.spawn(|| book(&bob));
            [book(&ann), other.join().expect("an answer")]
        });
        answers.sort_unstable();
        assert_eq!(answers, ["ACCEPTED", "DECLINED"], "day {day}");
    }
}
