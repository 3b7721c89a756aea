//! What only several nodes, or a restore, can get wrong: races, the size of a commit, and the validity of tokens.

use std::thread;

use rand::SeedableRng;
use rand::distr::{Alphanumeric, SampleString};
use rand::rngs::StdRng;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dav_client::{DavClient, card, event};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Options, TestServer, address};

use crate::support::calendars::{find, people, query};
use crate::support::many_accounts::QUICK_LOGINS;

const RACES: usize = 4;
const OBJECT_OCTETS: usize = 4 << 20;
const ATTENDEES: usize = 1_000;

/// Runs a test on three voters, and on three nodes with FoundationDB.
pub(super) fn on_each_engine(accounts: &[&str], test: &dyn Fn(&TestCluster)) {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let settings = format!("{QUICK_LOGINS}[public]\ndav = true\n");
    let options = |settings| Options { settings, ..Options::default() };
    test(&TestCluster::start_with(
        accounts,
        &options(format!("{settings}[bodies]\nfolder = {:?}\n", bodies.path())),
    ));
    test(&TestCluster::on_foundationdb(accounts, &options(settings)));
}

/// Runs a request with each client at the same time, and returns the statuses.
fn race(clients: &[DavClient; 3], request: &(dyn Fn(usize, &DavClient) -> u16 + Sync)) -> [u16; 3] {
    thread::scope(|scope| {
        let threads = [0, 1, 2].map(|index| scope.spawn(move || request(index, &clients[index])));
        threads.map(|thread| thread.join().expect("a response"))
    })
}

fn one_conditional_write_wins(cluster: &TestCluster) {
    let clients = cluster.nodes.each_ref().map(|node| DavClient::new(node, "ann"));
    let path = clients[0].contacts("contacts/raced.vcf");
    let mut condition = ("If-None-Match", "*".to_owned());
    for round in 0..RACES {
        let text = |index: usize| card("raced", &format!("FN:Round {round} on node {index}"));
        let fields = [("Content-Type", "text/vcard"), (condition.0, condition.1.as_str())];
        let statuses =
            race(&clients, &|index, client| client.send("PUT", &path, &fields, &text(index)).status);
        assert_eq!(statuses.iter().filter(|status| **status == 412).count(), 2, "{statuses:?}");
        let winner = statuses.iter().position(|status| *status < 300).expect("a winner");
        let stored = clients[(winner + 1) % 3].get(&path).expect(200);
        assert_eq!(stored.body, text(winner));
        condition = ("If-Match", stored.field("etag").expect("an ETag").to_owned());
    }
}

fn one_booking_wins(cluster: &TestCluster) {
    let names = ["ann", "bob", "carl"];
    let clients = [0, 1, 2].map(|index| DavClient::new(&cluster.nodes[index], names[index]));
    cluster.nodes[0].cli(&["account", "add", &address("hall"), "--shared"]);
    cluster.nodes[0].cli(&["account", "set", &address("hall"), "--room"]);
    for day in 1..=RACES {
        let uid = |index: usize| format!("booking-{day}-{index}");
        // Each overlaps the others, and none has the same start.
        let book = |index: usize, client: &DavClient| {
            let lines = format!(
                "DTSTART:209801{day:02}T09{index}000Z\nDURATION:PT1H\n{}",
                people(names[index], "hall")
            );
            client.put(&client.calendars(&format!("calendar/{day}.ics")), &event(&uid(index), &lines)).status
        };
        assert_eq!(race(&clients, &book), [201; 3]);
        let answers = [0, 1, 2].map(|index| {
            wait_for("the room's answer", || {
                let text = find(&clients[index], &uid(index))?.text;
                ["PARTSTAT=ACCEPTED", "PARTSTAT=DECLINED"].into_iter().find(|answer| text.contains(answer))
            })
        });
        assert_eq!(answers.iter().filter(|answer| answer.ends_with("ACCEPTED")).count(), 1, "{answers:?}");
    }
}

/// The meeting and its copy in the outbox are one commit. Only bob exists among the attendees.
fn largest_meeting_is_delivered(cluster: &TestCluster) {
    let mut lines = format!("DTSTART:20980301T090000Z\nDURATION:PT1H\n{}\n", people("ann", "bob"));
    lines.extend(
        (2..ATTENDEES).map(|number| format!("ATTENDEE:mailto:{}\n", address(&format!("absent{number}")))),
    );
    // The server adds parameters to each attendee. A folded line has 74 octets of the value, and 3 more.
    let room = (OBJECT_OCTETS - 200 * ATTENDEES) / 77;
    let mut random = StdRng::seed_from_u64(0);
    let parts: Vec<String> = (0..room).map(|_| Alphanumeric.sample_string(&mut random, 74)).collect();
    lines += &format!("DESCRIPTION:\n {}", parts.join("\n "));
    let ann = DavClient::new(&cluster.nodes[1], "ann");
    ann.put(&ann.calendars("calendar/largest.ics"), &event("largest", &lines)).expect(201);
    let bob = DavClient::new(&cluster.nodes[2], "bob");
    let copy = wait_for("the invitation", || find(&bob, "largest"));
    assert!(copy.value("DESCRIPTION") == Some(parts.concat().as_str()), "the description has changed");
}

#[test]
fn nodes_settle_races_and_commit_largest_meeting() {
    on_each_engine(&["ann", "bob", "carl"], &|cluster| {
        one_conditional_write_wins(cluster);
        one_booking_wins(cluster);
        largest_meeting_is_delivered(cluster);
    });
}

#[test]
fn tokens_from_before_restore_are_refused() {
    let backups = tempfile::tempdir().expect("a temporary folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", backups.path());
    let options = Options { settings, ..Options::default() };
    let mut original = TestServer::start_with(&["ann"], &options);
    let ann = DavClient::new(&original, "ann");
    let book = ann.contacts("contacts/");
    let store = |client: &DavClient, uid: &str| {
        client.put(&format!("{book}{uid}.vcf"), &card(uid, "FN:Someone")).expect(201);
        client.sync(&book, "", None).expect("a token").token
    };
    let saved = store(&ann, "saved");
    original.cli(&["backup", "run"]);
    let lost = store(&ann, "lost");
    original.stop();

    let mut restored = TestServer::prepare(&options);
    let key = original.data().join("cluster.key");
    let key = key.to_str().expect("a path");
    restored.cli(&["backup", "restore", "--all", "--ignore-running", "--cluster-key", key]);
    restored.run();
    let ann = DavClient::new(&restored, "ann");
    // This change has the number of the lost one.
    let new = store(&ann, "new");
    for token in [saved, lost] {
        assert_eq!(
            ann.sync(&book, &token, None).expect_err("a refusal").refusal(),
            (403, "valid-sync-token".into())
        );
    }
    assert!(ann.sync(&book, &new, None).expect("no changes").changed.is_empty());
    let mut paths: Vec<_> =
        query(&ann, &book).expect("the cards").into_iter().map(|found| found.path).collect();
    paths.sort();
    assert_eq!(paths, ["new", "saved"].map(|uid| format!("{book}{uid}.vcf")));
}
