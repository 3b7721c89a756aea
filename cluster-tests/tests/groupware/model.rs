//! Random writes, moves, shares and meetings by DAV and JMAP, each on any of three nodes. Clients that follow only sync
//! tokens or `/changes` must end equal to a fresh one, and a fresh one equal to the model.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use rand::{Rng, SeedableRng};
use serde_json::{Value, json};
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dav_client::{DavClient, card, document, event};
use sterna_cluster_tests::host::{TIMEOUT, wait_within};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::test_env::{print_uncaptured, setting};

use super::followers::{Clients, Follower, Subject};
use super::nodes::on_each_engine;
use crate::support::calendars::{self, Found, people, query};

const ANN: usize = 0;
const BOB: usize = 1;
/// Ann's collections: two calendars, then two address books. She shares the first with bob now and then.
const PLACES: [&str; 4] = ["work", "home", "friends", "family"];
const SHARED: usize = 0;
/// Of events, and of contacts. With so few, names and UIDs return after their deletion.
const UIDS: usize = 5;
const MEETINGS: usize = 3;
/// Steps between two comparisons.
const ROUND_STEPS: usize = 40;

/// The names that JMAP has for calendars or for address books.
struct Names {
    collection: &'static str,
    object: &'static str,
    parents: &'static str,
}

const NAMES: [Names; 2] = [
    Names { collection: "Calendar", object: "CalendarEvent", parents: "calendarIds" },
    Names { collection: "AddressBook", object: "ContactCard", parents: "addressBookIds" },
];

fn is_book(place: usize) -> bool {
    place >= 2
}

fn is_meeting(uid: &str) -> bool {
    uid.starts_with("meeting")
}

/// The place and the title of each UID.
type Model = BTreeMap<String, (usize, String)>;

struct Run {
    random: StdRng,
    /// By user and node.
    clients: [[Clients; 3]; 2],
    /// Ann's account in JMAP.
    account: String,
    /// The path and the JMAP id of each place.
    places: Vec<(String, String)>,
    /// The path of the shared calendar in bob's home.
    guest_path: String,
    is_shared: bool,
    followers: Vec<Follower>,
    model: Model,
    steps: usize,
    /// The writes and shares so far.
    log: Vec<String>,
}

impl Drop for Run {
    fn drop(&mut self) {
        if std::thread::panicking() {
            print_uncaptured(&self.log[self.log.len().saturating_sub(ROUND_STEPS)..].join("\n"));
        }
    }
}

/// Repeats a comparison until it holds, because a worker may finish what a request has left in the outbox.
#[track_caller]
fn settle<T: PartialEq + Debug>(what: &str, mut compare: impl FnMut() -> (T, T)) {
    let begun = Instant::now();
    wait_within(2 * TIMEOUT, what, || {
        let (found, expected) = compare();
        assert!(
            found == expected || begun.elapsed() < TIMEOUT,
            "{what}:\n{found:#?}\nshould be\n{expected:#?}"
        );
        (found == expected).then_some(())
    });
}

fn entry(found: &Found, place: usize) -> (String, (usize, String)) {
    let title = found.value("SUMMARY").or(found.value("FN")).expect("a title");
    (found.value("UID").expect("a UID").to_owned(), (place, title.to_owned()))
}

fn create_place(ann: &Clients, place: usize) -> (String, String) {
    let name = PLACES[place];
    let (path, method, root, kind) = match is_book(place) {
        true => {
            let kind = "<d:resourcetype><d:collection/><r:addressbook/></d:resourcetype>";
            (ann.dav.contacts(&format!("{name}/")), "MKCOL", "d:mkcol", kind)
        }
        false => (ann.dav.calendars(&format!("{name}/")), "MKCALENDAR", "c:mkcalendar", ""),
    };
    let properties = format!("<d:set><d:prop>{kind}<d:displayname>{name}</d:displayname></d:prop></d:set>");
    ann.dav
        .send(method, &path, &[("Content-Type", "application/xml")], &document(root, &properties))
        .expect(201);
    let method = format!("{}/get", NAMES[place / 2].collection);
    let all = ann.call(&ann.jmap.account, &method, json!({})).expect("the collections");
    let found = all["list"].as_array().expect("a list").iter().find(|one| one["name"] == name);
    (path, found.and_then(|one| one["id"].as_str()).expect("the new collection").to_owned())
}

impl Run {
    fn begin(cluster: &TestCluster, seed: u64) -> Self {
        let clients = ["ann", "bob"].map(|name| {
            cluster.nodes.each_ref().map(|node| Clients {
                dav: DavClient::new(node, name),
                jmap: JmapClient::log_in(node, name).expect("a session"),
            })
        });
        let [ann, bob] = [&clients[ANN][0], &clients[BOB][0]];
        let own = bob.dav.list(&bob.dav.calendars(""));
        let account = ann.jmap.account.clone();
        let places: Vec<_> = (0..PLACES.len()).map(|place| create_place(ann, place)).collect();
        let jmap = |account: &str, kind| Subject::Jmap { account: account.to_owned(), kind };
        let mut followers = vec![
            Follower::new(ANN, jmap(&account, "CalendarEvent"), false),
            Follower::new(ANN, jmap(&account, "ContactCard"), false),
            Follower::new(BOB, jmap(&account, "CalendarEvent"), true),
            Follower::new(BOB, jmap(&bob.jmap.account, "CalendarEvent"), false),
            Follower::new(BOB, Subject::Dav(bob.dav.calendars("calendar/")), false),
        ];
        followers
            .extend(places.iter().map(|(path, _)| Follower::new(ANN, Subject::Dav(path.clone()), false)));
        let mut run = Self {
            random: StdRng::seed_from_u64(seed),
            clients,
            account,
            places,
            guest_path: String::new(),
            is_shared: false,
            followers,
            model: Model::new(),
            steps: 0,
            log: Vec::new(),
        };
        run.toggle_share(0);
        let bob = &run.clients[BOB][0].dav;
        run.guest_path =
            bob.list(&bob.calendars("")).into_iter().find(|path| !own.contains(path)).expect("the share");
        run.followers.push(Follower::new(BOB, Subject::Dav(run.guest_path.clone()), true));
        run
    }

    fn step(&mut self) {
        self.steps += 1;
        let node = self.random.random_range(0..3);
        let title = format!("step {}", self.steps);
        let existing =
            self.model.iter().choose(&mut self.random).map(|(uid, (place, _))| (uid.clone(), *place));
        match (self.random.random_range(0..20), existing) {
            (0, _) => self.toggle_share(node),
            (1..3, _) if self.model.keys().filter(|uid| is_meeting(uid)).count() < MEETINGS => {
                let place = self.random.random_range(0..2);
                self.write(node, &format!("meeting{}", self.steps), Some((place, title)));
            }
            (3..6, Some((uid, _))) => self.write(node, &uid, None),
            (6..9, Some((uid, place))) => {
                let title = self.model[&uid].1.clone();
                self.write(node, &uid, Some((place ^ 1, title)));
            }
            (9..12, Some((uid, place))) => self.write(node, &uid, Some((place, title))),
            (12, _) => self.answer(node),
            _ => {
                let place = self.random.random_range(0..PLACES.len());
                let uid = format!("{}{}", NAMES[place / 2].object, self.random.random_range(0..UIDS));
                let place = self.model.get(&uid).map_or(place, |(place, _)| *place);
                self.write(node, &uid, Some((place, title)));
            }
        }
        // Most followers stay behind, or in the middle of their pages.
        for _ in 0..2 {
            let index = self.random.random_range(0..self.followers.len());
            let follower = &mut self.followers[index];
            let clients = &self.clients[follower.user][self.random.random_range(0..3)];
            follower.step(clients, self.random.random_range(1..4));
        }
    }

    fn toggle_share(&mut self, node: usize) {
        let bob = "<d:href>mailto:bob@example.test</d:href>";
        let change = match self.is_shared {
            true => format!("<s:remove>{bob}</s:remove>"),
            false => format!("<s:set>{bob}<s:read-write/></s:set>"),
        };
        let fields = [("Content-Type", "application/xml")];
        self.clients[ANN][node]
            .dav
            .send("POST", &self.places[SHARED].0, &fields, &document("s:share", &change))
            .expect(200);
        self.is_shared = !self.is_shared;
        self.log.push(format!("step {}: shared {}, node {node}", self.steps, self.is_shared));
    }

    /// Creates, changes, moves or deletes an object. Bob does some of that in the shared calendar.
    fn write(&mut self, node: usize, uid: &str, new: Option<(usize, String)>) {
        let old = self.model.get(uid).map(|(place, _)| *place);
        let is_in_shared =
            old.into_iter().chain(new.iter().map(|(place, _)| *place)).all(|place| place == SHARED);
        let is_guest = self.random.random_bool(0.5) && self.is_shared && is_in_shared && !is_meeting(uid);
        let by_jmap = self.random.random_bool(0.5) && !(is_meeting(uid) && old.is_none());
        let user = if is_guest { BOB } else { ANN };
        self.log.push(format!(
            "step {}: {uid} from {old:?} to {new:?}, user {user}, node {node}, JMAP {by_jmap}",
            self.steps
        ));
        let clients = &self.clients[user][node];
        match by_jmap {
            true => self.write_by_jmap(clients, uid, old, new.as_ref()),
            false => self.write_by_dav(&clients.dav, uid, old, new.as_ref()),
        }
        match new {
            Some(new) => self.model.insert(uid.to_owned(), new),
            None => self.model.remove(uid),
        };
    }

    fn write_by_dav(&self, client: &DavClient, uid: &str, old: Option<usize>, new: Option<&(usize, String)>) {
        let is_guest = client.address != self.clients[ANN][0].dav.address;
        let folder = |place: usize| if is_guest { &self.guest_path } else { &self.places[place].0 };
        let present = old.map(|place| {
            let mut all = query(client, folder(place)).expect("a collection").into_iter();
            all.find(|found| found.value("UID") == Some(uid)).expect("what another node has confirmed")
        });
        match (present, new) {
            (Some(found), None) => client.delete(&found.path).expect(204),
            (Some(found), Some((place, _))) if old != Some(*place) => {
                let destination = format!("{}{uid}", folder(*place));
                client.send("MOVE", &found.path, &[("Destination", &destination)], "").expect(201)
            }
            (Some(found), Some((place, title))) => {
                let (_, (_, former)) = entry(&found, *place);
                let text = found.text.replace(&format!(":{former}\n"), &format!(":{title}\n"));
                client.put(&found.path, &text.replace('\n', "\r\n")).expect(204)
            }
            (None, Some((place, title))) => {
                let people = if is_meeting(uid) { people("ann", "bob") } else { String::new() };
                let text = match is_book(*place) {
                    true => card(uid, &format!("FN:{title}")),
                    false => event(
                        uid,
                        &format!("DTSTART:20980104T090000Z\nDURATION:PT1H\nSUMMARY:{title}\n{people}"),
                    ),
                };
                client.put(&format!("{}{uid}", folder(*place)), &text).expect(201)
            }
            (None, None) => unreachable!("only existing objects are deleted"),
        };
    }

    fn write_by_jmap(&self, clients: &Clients, uid: &str, old: Option<usize>, new: Option<&(usize, String)>) {
        let place = old.or(new.map(|(place, _)| *place)).expect("a place");
        let Names { object, parents, .. } = NAMES[place / 2];
        let id = old.map(|_| {
            let all = self.objects(clients, object);
            let found = all.iter().find(|one| one["uid"] == uid).expect("what another node has confirmed");
            found["id"].as_str().expect("an id").to_owned()
        });
        let properties = new.map(|(place, title)| {
            let mut properties =
                if is_book(*place) { json!({"name": {"full": title}}) } else { json!({"title": title}) };
            properties[parents] = json!({self.places[*place].1.as_str(): true});
            properties
        });
        let mut arguments = match (id, properties) {
            (Some(id), None) => json!({"destroy": [id]}),
            (Some(id), Some(properties)) => json!({"update": {id: properties}}),
            (None, properties) => {
                let mut properties = properties.expect("only existing objects are deleted");
                properties["uid"] = uid.into();
                if !is_book(place) {
                    properties["start"] = "2098-01-04T09:00:00".into();
                }
                json!({"create": {"new": properties}})
            }
        };
        if is_meeting(uid) {
            arguments["sendSchedulingMessages"] = true.into();
        }
        let response = clients.call(&self.account, &format!("{object}/set"), arguments).expect("a response");
        let is_empty = |name: &&str| response[*name].as_object().is_none_or(|failed| failed.is_empty());
        assert!(["notCreated", "notUpdated", "notDestroyed"].iter().all(is_empty), "{response}");
    }

    fn objects(&self, clients: &Clients, kind: &str) -> Vec<Value> {
        let all =
            clients.call(&self.account, &format!("{kind}/get"), json!({"ids": null})).expect("the objects");
        all["list"].as_array().expect("a list").clone()
    }

    /// Lets bob accept an invitation, and waits until ann has his answer.
    fn answer(&mut self, node: usize) {
        let Some((uid, (place, _))) =
            self.model.iter().filter(|(uid, _)| is_meeting(uid)).choose(&mut self.random)
        else {
            return;
        };
        self.check_invitations(node);
        let [ann, bob] = [ANN, BOB].map(|user| &self.clients[user][node].dav);
        let copy = calendars::find(bob, uid).expect("the invitation");
        bob.put(&copy.path, &copy.text.replace("=NEEDS-ACTION", "=ACCEPTED").replace('\n', "\r\n"))
            .expect(204);
        settle("the answer", || {
            let all = query(ann, &self.places[*place].0).expect("a calendar");
            let own = all.iter().find(|found| found.value("UID") == Some(uid.as_str()));
            (own.is_some_and(|found| found.text.contains("PARTSTAT=ACCEPTED")), true)
        });
    }

    fn check_invitations(&self, node: usize) {
        let bob = &self.clients[BOB][node].dav;
        settle("bob's invitations", || {
            let mut copies = query(bob, &bob.calendars("calendar/")).expect("a calendar");
            copies.retain(|found| found.value("STATUS") != Some("CANCELLED"));
            let meetings = self.model.iter().filter(|(uid, _)| is_meeting(uid));
            let expected: Model =
                meetings.map(|(uid, (_, title))| (uid.clone(), (0, title.clone()))).collect();
            (copies.iter().map(|found| entry(found, 0)).collect(), expected)
        });
    }

    /// Returns what a fresh JMAP client finds in ann's collections.
    fn read_by_jmap(&self, clients: &Clients, names: &Names) -> Model {
        let entry = |object: &Value| {
            let place = self.places.iter().position(|(_, id)| object[names.parents][id] == true)?;
            let title = object["title"].as_str().or(object["name"]["full"].as_str())?;
            Some((object["uid"].as_str()?.to_owned(), (place, title.to_owned())))
        };
        self.objects(clients, names.object).iter().filter_map(entry).collect()
    }

    fn compare(&mut self) {
        let node = self.random.random_range(0..3);
        let [ann, bob] = [ANN, BOB].map(|user| &self.clients[user][node]);
        let read = |clients: &Clients, path: &str, place: usize| {
            query(&clients.dav, path)
                .map(|all| all.iter().map(|found| entry(found, place)).collect::<Vec<_>>())
        };
        let places = self.places.iter().enumerate();
        let mut by_dav: Vec<_> =
            places.flat_map(|(place, (path, _))| read(ann, path, place).expect("found")).collect();
        by_dav.sort();
        assert_eq!(by_dav, Vec::from_iter(self.model.clone()));
        assert_eq!(
            NAMES.iter().flat_map(|names| self.read_by_jmap(ann, names)).collect::<Model>(),
            self.model
        );

        let mut shared = self.model.clone();
        shared.retain(|_, (place, _)| *place == SHARED);
        let shared = self.is_shared.then_some(shared);
        assert_eq!(read(bob, &self.guest_path, SHARED).map(Model::from_iter), shared);
        match shared {
            Some(shared) => assert_eq!(self.read_by_jmap(bob, &NAMES[0]), shared),
            None => {
                let found = bob.call(&self.account, "CalendarEvent/get", json!({"ids": null}));
                assert!(
                    found.ok().is_none_or(|found| found["list"] == json!([])),
                    "bob still reads the calendar"
                );
            }
        }
        self.check_invitations(node);
        for follower in &mut self.followers {
            let clients = &self.clients[follower.user][node];
            settle("a follower", || follower.compare(clients, 2));
        }
    }
}

#[test]
fn following_calendar_clients_equal_fresh_ones() {
    let seed = setting("STERNA_GROUPWARE_MODEL_SEED").unwrap_or(5321);
    let length = Duration::from_secs(setting("STERNA_GROUPWARE_MODEL_SECONDS").unwrap_or(4));
    print_uncaptured(&format!("groupware model: STERNA_GROUPWARE_MODEL_SEED={seed}"));
    on_each_engine(&["ann", "bob"], &|cluster| {
        let mut run = Run::begin(cluster, seed);
        let begun = Instant::now();
        while run.steps == 0 || begun.elapsed() < length {
            (0..ROUND_STEPS).for_each(|_| run.step());
            run.compare();
        }
        print_uncaptured(&format!("groupware model: {} steps", run.steps));
    });
}
