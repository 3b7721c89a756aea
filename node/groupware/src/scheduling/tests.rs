//! Meetings between accounts on the memory engine.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sterna_gateway_calendar::content;
use sterna_gateway_calendar::itip::{Delivery, Refusal};
use sterna_storage_directory::{Alias, GroupSenders, NewGroup};
use sterna_storage_groupware::{Lane, Source};
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::{Shards, Work};
use sterna_storage_mail::mailstore::Quota;
use sterna_storage_types::{
    AccountId, Address, Error as StorageError, QueueId, Result as StorageResult, Timestamp, boxed,
};

use super::apply::MailSource;
use super::inbox::InboxItem;
use super::task::Progress;
use super::worker::Scheduler;
use crate::testing::{Fixture, event};
use crate::{
    CollectionKind, Conditions, Delete, Item, Letter, Mailer, Query, Scope, Select, Sending, Verdict,
};

/// Notes the method and the recipients of each mail.
#[derive(Default)]
pub(super) struct Post {
    sent: Mutex<Vec<String>>,
    /// Whether the mail to other domains fails.
    pub(super) is_down: AtomicBool,
    /// What becomes of each mail, unless it is sent.
    pub(super) outcome: Mutex<Option<Delivery>>,
    /// The queue id of each mail to its first recipient.
    pub(super) ids: Mutex<Vec<QueueId>>,
}

#[boxed]
impl Mailer for Post {
    async fn send(&self, letter: &Letter<'_>) -> StorageResult<Vec<Delivery>> {
        let leaves = letter.recipients.iter().any(|one| one.domain() != letter.from.domain());
        if leaves && self.is_down.load(Ordering::Relaxed) {
            return Err(StorageError::Unavailable("the queue".into()));
        }
        let names: Vec<&str> = letter.recipients.iter().map(Address::local_part).collect();
        self.sent.lock().unwrap().push(format!(
            "{} {}",
            letter.message.value("METHOD").unwrap(),
            names.join(" ")
        ));
        self.ids.lock().unwrap().extend(super::mail::queue_ids(letter).into_values().take(1));
        Ok(vec![self.outcome.lock().unwrap().unwrap_or(Delivery::Sent); names.len()])
    }

    async fn blocking(&self, _: &Address, _: &[AccountId]) -> StorageResult<Vec<AccountId>> {
        Ok(Vec::new())
    }
}

pub(super) struct Office {
    pub(super) fixture: Fixture,
    pub(super) post: Arc<Post>,
}

impl std::ops::Deref for Office {
    type Target = Fixture;

    fn deref(&self) -> &Fixture {
        &self.fixture
    }
}

fn address(name: &str) -> Address {
    if name.contains('@') { name.parse() } else { format!("{name}@a.example").parse() }.unwrap()
}

pub(super) fn meeting(uid: &str, organizer: &str, attendees: &[&str], lines: &str) -> String {
    let line = |name: &&str| format!("ATTENDEE:mailto:{}\n", address(name));
    let attendees: String = attendees.iter().map(line).collect();
    event(uid, &format!("ORGANIZER:mailto:{}\n{attendees}{lines}", address(organizer)))
}

impl Office {
    pub(super) async fn new() -> Self {
        let mut fixture = Fixture::new().await;
        let post = Arc::new(Post::default());
        fixture.groupware = fixture.groupware.with_mailer(post.clone());
        Self { fixture, post }
    }

    pub(super) fn mail(&self) -> String {
        std::mem::take(&mut *self.post.sent.lock().unwrap()).join(", ")
    }

    pub(super) async fn room(&self) -> AccountId {
        let room = self.account("room@a.example").await;
        self.update(room, |room| {
            room.shared = true;
            room.room = true;
        })
        .await;
        room
    }

    pub(super) async fn group(&self, name: &str, members: &[&str]) {
        let new = NewGroup { address: address(name), is_list: false, owners: vec![address("bob")] };
        self.directory.create_group(new).await.unwrap();
        self.directory
            .update_group(&address(name), |group| group.senders = GroupSenders::Anyone)
            .await
            .unwrap();
        let members: Vec<Address> = members.iter().copied().map(address).collect();
        self.directory.add_group_members(&address(name), &members).await.unwrap();
    }

    pub(super) async fn store(&self, owner: AccountId, uid: &str, text: &str) {
        self.put(owner, self.calendar(owner).await, &format!("{uid}.ics"), text).await.unwrap();
    }

    /// Commits a write, and leaves its task in the outbox: another task is claimed meanwhile.
    async fn commit(&self, owner: AccountId, uid: &str, text: &str) {
        let waiting = self.store.claim(owner, Lane::Outgoing).await.unwrap();
        if let Some(claim) = waiting {
            self.store(owner, uid, text).await;
            return self.store.retry_later(&claim, Duration::ZERO).await.unwrap();
        }
        let edit = self.store.edit();
        let add = async |tx: &mut Transaction| {
            edit.open(tx, owner).await?.add_task(Lane::Outgoing, "-".into()).await
        };
        edit.run(add).await.unwrap();
        let claim = self.store.claim(owner, Lane::Outgoing).await.unwrap().unwrap();
        self.store(owner, uid, text).await;
        self.store.finish_task(&claim).await.unwrap();
    }

    pub(super) async fn work(&self) {
        let mut scheduler = Scheduler::new(self.groupware.clone());
        for _ in 0..2 {
            scheduler.round(&Shards::all()).await.unwrap();
            while let Some((_, turn)) = scheduler.turns.join_next().await {
                assert!(turn.is_some());
            }
        }
    }

    async fn items(&self, owner: AccountId, kind: CollectionKind) -> Vec<Item> {
        let query = Query::with_content(Select::All);
        let mut items = self.groupware.select(owner, Scope::Account(owner, kind), query).await.unwrap();
        let mut all = Vec::new();
        while let Some(item) = items.next().await.unwrap() {
            all.push(item);
        }
        all
    }

    async fn item(&self, owner: AccountId, uid: &str) -> Option<Item> {
        self.items(owner, CollectionKind::Calendar).await.into_iter().find(|item| item.uid == uid)
    }

    /// Returns an account's copy, unfolded; nothing if it has none.
    pub(super) async fn text(&self, owner: AccountId, uid: &str) -> String {
        let content = self.item(owner, uid).await.and_then(|item| item.content).unwrap_or_default();
        String::from_utf8(content.to_vec()).unwrap().replace("\r\n ", "")
    }

    /// Returns a parameter of an attendee in each part of a copy.
    pub(super) async fn parameter(&self, owner: AccountId, uid: &str, attendee: &str, name: &str) -> String {
        let calendar = content::parse(self.text(owner, uid).await.as_bytes()).unwrap();
        let attendees = calendar.components.iter().flat_map(|part| part.all("ATTENDEE"));
        let own = attendees.filter(|one| one.value == format!("mailto:{}", address(attendee)));
        own.filter_map(|one| one.parameter(name)).collect::<Vec<_>>().join(" ")
    }

    pub(super) async fn accept(&self, owner: AccountId, uid: &str, name: &str) {
        let mut calendar = content::parse(self.text(owner, uid).await.as_bytes()).unwrap();
        for attendee in calendar.components.iter_mut().flat_map(|part| part.all_mut("ATTENDEE")) {
            if attendee.value.contains(name) {
                attendee.set_parameter("PARTSTAT", "ACCEPTED");
            }
        }
        self.store(owner, uid, &calendar.to_string()).await;
    }

    async fn delete(&self, user: AccountId, owner: AccountId, name: &str) {
        let delete = Delete { name, conditions: &Conditions::default(), sending: Sending::Scheduled };
        self.groupware.delete(user, self.calendar(owner).await, delete).await.unwrap();
    }

    pub(super) async fn by_mail(&self, to: AccountId, from: &str, method: &str, text: &str) -> Verdict {
        let text = text.replace("VERSION:2.0", &format!("VERSION:2.0\r\nMETHOD:{method}"));
        let recipient = self.directory.account(to).await.unwrap().unwrap();
        let message = content::parse(text.as_bytes()).unwrap();
        let from = MailSource { sender: &address(from), source: &Source::default() };
        self.groupware.apply_message(&recipient, from, &message, 0).await.unwrap()
    }
}

#[tokio::test]
async fn invitation_answer_and_cancellation_reach_colleagues() {
    let office = Office::new().await;
    let Fixture { ann, bob, eve, .. } = office.fixture;
    let cat = office.account("cat@a.example").await;
    let attendees = ["bob", "cat", "eve@b.example", "gone", "zoe@outside.example"];
    office.store(ann, "m", &meeting("m", "ann", &attendees, "")).await;
    assert_eq!(office.mail(), "REQUEST bob cat eve zoe");
    for (attendee, status) in attendees.into_iter().zip(["1.2", "1.2", "1.1", "3.7", "1.1"]) {
        assert_eq!(office.parameter(ann, "m", attendee, "SCHEDULE-STATUS").await, status, "{attendee}");
    }
    assert_eq!(office.item(eve, "m").await, None);
    let tags = async || {
        [office.item(ann, "m").await, office.item(cat, "m").await].map(|item| item.unwrap().schedule_tag)
    };
    let before = tags().await;
    office.accept(bob, "m", "bob").await;
    assert_eq!(office.mail(), "REPLY ann");
    for owner in [ann, cat] {
        assert_eq!(office.parameter(owner, "m", "bob", "PARTSTAT").await, "ACCEPTED");
        assert_eq!(office.items(owner, CollectionKind::Inbox).await.len(), 1);
    }
    assert_eq!(tags().await, before);
    let delete = Delete { name: "m.ics", conditions: &Conditions::default(), sending: Sending::Scheduled };
    office.groupware.delete(ann, office.calendar(ann).await, delete).await.unwrap();
    assert_eq!(office.mail(), "CANCEL bob cat eve zoe");
    assert!(office.text(bob, "m").await.contains("STATUS:CANCELLED"));
    assert_eq!(office.store.due_lanes(Shards::all().owned()).await.unwrap().0, []);
}

#[tokio::test]
async fn worker_sends_left_tasks_in_order() {
    let office = Office::new().await;
    office.commit(office.ann, "m", &meeting("m", "ann", &["bob"], "")).await;
    office.commit(office.ann, "m", &meeting("m", "ann", &[], "")).await;
    assert_eq!(office.item(office.bob, "m").await, None);
    office.work().await;
    assert_eq!(office.mail(), "REQUEST bob, CANCEL bob");
    assert!(office.text(office.bob, "m").await.contains("STATUS:CANCELLED"));
}

#[tokio::test]
async fn tasks_follow_tenure_of_organizer() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    office.commit(ann, "m", &meeting("m", "ann", &["bob"], "")).await;
    office.commit(bob, "n", &meeting("n", "bob", &["ann"], "")).await;
    office.update(ann, |ann| ann.enabled = false).await;
    office.directory.revoke_credentials(bob, None).await.unwrap();
    office.work().await;
    assert_eq!(office.mail(), "");
    assert_eq!([office.item(bob, "m").await, office.item(ann, "n").await], [None, None]);
    assert_eq!(office.parameter(ann, "m", "bob", "SCHEDULE-STATUS").await, "1.0");
    assert_eq!(office.parameter(bob, "n", "ann", "SCHEDULE-STATUS").await, "3.8");
}

#[tokio::test]
async fn task_of_suspended_organizer_waits_five_days() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    office.commit(ann, "m", &meeting("m", "ann", &["bob"], "")).await;
    office.update(ann, |ann| ann.enabled = false).await;
    let mut claim = office.store.claim(ann, Lane::Outgoing).await.unwrap().unwrap();
    let deadline = tokio::time::Instant::now() + Duration::from_secs(60);
    for (hours, waits, status) in [(120, true, "1.0"), (121, false, "3.8")] {
        claim.age = Duration::from_secs(hours * 60 * 60);
        let pause = Box::pin(office.groupware.attempt(&claim, deadline, &mut Vec::new())).await.unwrap();
        assert_eq!(pause.is_some(), waits, "after {hours} hours");
        assert_eq!(office.parameter(ann, "m", "bob", "SCHEDULE-STATUS").await, status);
    }
    assert_eq!(office.item(bob, "m").await, None);
}

#[tokio::test]
async fn failing_mail_is_retried_then_given_up() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    office.post.is_down.store(true, Ordering::Relaxed);
    for (uid, failures, status) in [("m", 44, "5.1"), ("n", 0, "1.0")] {
        office.commit(ann, uid, &meeting(uid, "ann", &["bob", "zoe@outside.example"], "")).await;
        let claim = office.store.claim(ann, Lane::Outgoing).await.unwrap().unwrap();
        office
            .store
            .save_progress(&claim, &Progress { failures, ..Progress::default() }.encode())
            .await
            .unwrap();
        office.store.retry_later(&claim, Duration::ZERO).await.unwrap();
        office.work().await;
        assert!(office.item(bob, uid).await.is_some());
        assert_eq!(office.parameter(ann, uid, "zoe@outside.example", "SCHEDULE-STATUS").await, status);
    }
}

#[tokio::test]
async fn full_outbox_of_recipient_holds_up_no_sender() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    let room = office.room().await;
    office.store(ann, "m", &meeting("m", "ann", &["bob", "zoe@outside.example"], "")).await;
    for owner in [ann, room] {
        let edit = office.store.edit();
        let fill = async |tx: &mut Transaction| {
            let mut home = edit.open(tx, owner).await?;
            for _ in 0..500 {
                if home.add_task(Lane::Outgoing, "-".into()).await.is_err() {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        while !edit.run(fill).await.unwrap() {}
        office.store.claim(owner, Lane::Outgoing).await.unwrap().unwrap();
    }
    office.accept(bob, "m", "bob").await;
    assert_eq!(office.parameter(ann, "m", "bob", "PARTSTAT").await, "ACCEPTED");
    office.store(bob, "n", &meeting("n", "bob", &["room"], "")).await;
    assert_eq!(office.parameter(bob, "n", "room", "SCHEDULE-STATUS").await, "5.1");
}

#[tokio::test]
async fn groups_and_aliases_reach_each_account_once() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    let cat = office.account("cat@a.example").await;
    office.group("team", &["ann", "bob", "cat", "zoe@outside.example"]).await;
    office.directory.create_alias(&Alias::new(address("boss"), vec![address("bob")])).await.unwrap();
    office.store(ann, "m", &meeting("m", "ann", &["boss", "team"], "")).await;
    assert_eq!(office.mail(), "REQUEST boss team");
    assert_eq!(office.items(bob, CollectionKind::Inbox).await.len(), 1);
    office.accept(bob, "m", "boss").await;
    office.accept(cat, "m", "cat").await;
    let reply = |name| {
        meeting("m", "ann", &[], &format!("ATTENDEE;PARTSTAT=ACCEPTED:mailto:{name}@outside.example\n"))
    };
    assert_eq!(office.by_mail(ann, "zoe@outside.example", "REPLY", &reply("zoe")).await, Verdict::Applied);
    assert_eq!(
        office.by_mail(ann, "max@outside.example", "REPLY", &reply("max")).await,
        Refusal::NotInvited.into()
    );
    for attendee in ["boss", "cat", "zoe@outside.example"] {
        assert_eq!(office.parameter(ann, "m", attendee, "PARTSTAT").await, "ACCEPTED", "{attendee}");
    }
    let without_group =
        office.text(ann, "m").await.replace("ATTENDEE;SCHEDULE-STATUS=1.2:mailto:team@a.example\r\n", "");
    office.store(ann, "m", &without_group).await;
    assert!(office.text(cat, "m").await.contains("STATUS:CANCELLED"));
    assert!(!office.text(bob, "m").await.contains("STATUS:CANCELLED"));
}

#[tokio::test]
async fn answer_counts_where_only_group_is_listed() {
    let office = Office::new().await;
    let ann = office.fixture.ann;
    office.group("team", &["zoe@outside.example"]).await;
    let series =
        meeting("m", "ann", &["team"], "ATTENDEE:mailto:zoe@outside.example\nRRULE:FREQ=DAILY;COUNT=3\n");
    let start = series.lines().find_map(|line| line.strip_prefix("DTSTART")).unwrap().to_owned();
    let id = format!("RECURRENCE-ID{start}\n");
    let joined = |series: &str, occurrence: &str| {
        series.replace("END:VCALENDAR", occurrence[occurrence.find("BEGIN:VEVENT").unwrap()..].trim_end())
    };
    office.store(ann, "m", &joined(&series, &meeting("m", "ann", &["team"], &id))).await;
    let answer = "ATTENDEE;PARTSTAT=DECLINED:mailto:zoe@outside.example\n";
    let reply =
        joined(&meeting("m", "ann", &[], answer), &meeting("m", "ann", &[], &format!("{id}{answer}")));
    assert_eq!(office.by_mail(ann, "zoe@outside.example", "REPLY", &reply).await, Verdict::Applied);
    assert_eq!(office.text(ann, "m").await.matches("PARTSTAT=DECLINED").count(), 2);
}

#[tokio::test]
async fn cancellation_reaches_those_that_an_address_has_lost() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    let cat = office.account("cat@a.example").await;
    office.group("team", &["bob", "cat"]).await;
    office.group("crew", &["bob"]).await;
    let alias = Alias::new(address("boss"), vec![address("bob")]);
    office.directory.create_alias(&alias).await.unwrap();
    for name in ["team", "crew", "boss"] {
        office.store(ann, name, &meeting(name, "ann", &[name], "")).await;
    }
    // Another organizer's meeting has the same UID.
    office.store(cat, "crew", &meeting("crew", "cat", &["zoe@outside.example"], "")).await;
    office.directory.remove_group_members(&address("team"), &[address("bob")]).await.unwrap();
    office.directory.delete_group(&address("crew")).await.unwrap();
    office.directory.delete_alias(&address("boss")).await.unwrap();
    for name in ["team", "crew", "boss"] {
        assert!(!office.text(bob, name).await.contains("STATUS:CANCELLED"), "{name}");
        office.delete(ann, ann, &format!("{name}.ics")).await;
        assert!(office.text(bob, name).await.contains("STATUS:CANCELLED"), "{name}");
    }
    assert!(!office.text(cat, "crew").await.contains("STATUS:CANCELLED"));
}

#[tokio::test]
async fn booking_becomes_private_with_its_meeting() {
    let office = Office::new().await;
    let room = office.room().await;
    office.store(office.ann, "m", &meeting("m", "ann", &["room"], "")).await;
    let private = office.text(office.ann, "m").await.replace("END:VEVENT", "CLASS:PRIVATE\r\nEND:VEVENT");
    office.store(office.ann, "m", &private).await;
    assert!(office.text(room, "m").await.contains("CLASS:PRIVATE"));
    assert_eq!(office.parameter(room, "m", "room", "PARTSTAT").await, "ACCEPTED");
    assert_eq!(office.mail(), "");
    assert_eq!(office.store.due_lanes(Shards::all().owned()).await.unwrap().0, []);
}

#[tokio::test]
async fn silent_member_follows_privacy_but_no_answer() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    let cat = office.account("cat@a.example").await;
    office.group("team", &["cat"]).await;
    office.store(ann, "m", &meeting("m", "ann", &["bob", "team"], "")).await;
    office.mail();
    let private = office.text(ann, "m").await.replace("END:VEVENT", "CLASS:PRIVATE\r\nEND:VEVENT");
    office.store(ann, "m", &private).await;
    let copy = office.text(cat, "m").await;
    assert!(copy.contains("CLASS:PRIVATE"), "{copy}");
    assert_eq!(office.mail(), "");
    office.accept(bob, "m", "bob").await;
    assert_eq!(office.text(cat, "m").await, copy);
}

#[tokio::test]
async fn delegate_frees_room_of_deleted_organizer() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    let room = office.room().await;
    office.store(ann, "m", &meeting("m", "ann", &["room"], "")).await;
    office.directory.delete_account(ann).await.unwrap();
    office.share(office.calendar(room).await, bob, Some(crate::Level::Delegate)).await;
    office.delete(bob, room, "m.ics").await;
    office.store(bob, "n", &meeting("n", "bob", &["room"], "")).await;
    assert_eq!(office.parameter(bob, "n", "room", "PARTSTAT").await, "ACCEPTED");
}

#[tokio::test]
async fn closed_full_and_forwarding_recipients_get_no_copy() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    let full = office.account("full@a.example").await;
    let away = office.account("away@a.example").await;
    office.update(full, |full| full.quota_octets = Some(1)).await;
    office
        .update(away, |away| {
            away.forward = vec![address("away@outside.example")];
            away.keep_copy = false;
        })
        .await;
    office.group("board", &["bob"]).await;
    office
        .directory
        .update_group(&address("board"), |group| group.senders = GroupSenders::Members)
        .await
        .unwrap();
    office.store(ann, "m", &meeting("m", "ann", &["away", "board", "full"], "")).await;
    assert_eq!(office.mail(), "REQUEST away full");
    for (account, attendee, status) in [(away, "away", "1.1"), (bob, "board", "3.8"), (full, "full", "5.1")] {
        assert_eq!(office.item(account, "m").await, None);
        assert_eq!(office.parameter(ann, "m", attendee, "SCHEDULE-STATUS").await, status);
    }
}

#[tokio::test]
async fn past_meeting_sends_no_mail() {
    let office = Office::new().await;
    office.store(office.ann, "m", &meeting("m", "ann", &["bob"], "").replace(":2100", ":2001")).await;
    assert_eq!(office.mail(), "");
    assert!(office.item(office.bob, "m").await.is_some());
}

#[tokio::test]
async fn room_checks_each_occurrence_and_move() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    office.room().await;
    let single = |day: &str| meeting("s", "bob", &["room"], "").replace("0301T", day);
    office.store(bob, "s", &single("0315T")).await;
    assert_eq!(office.parameter(bob, "s", "room", "PARTSTAT").await, "ACCEPTED");
    assert_eq!(office.mail(), "");
    let series = |lines| meeting("w", "ann", &["room"], &format!("RRULE:FREQ=WEEKLY\n{lines}"));
    office.store(ann, "w", &series("")).await;
    assert_eq!(office.parameter(ann, "w", "room", "PARTSTAT").await, "ACCEPTED DECLINED");
    assert_eq!(office.mail(), "REPLY ann");
    office.store(ann, "w", &series("EXDATE:21000315T100000Z\n")).await;
    assert_eq!(office.parameter(ann, "w", "room", "PARTSTAT").await, "ACCEPTED");
    // The series has this day, ten years after its start.
    office.store(bob, "s", &single("0303T").replace(":2100", ":2110")).await;
    assert_eq!(office.parameter(bob, "s", "room", "PARTSTAT").await, "DECLINED");
    office
        .store(bob, "s", &single("0308T").replace("T110000", "T120000").replace("T100000", "T110000"))
        .await;
    assert_eq!(office.parameter(bob, "s", "room", "PARTSTAT").await, "ACCEPTED");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn room_accepts_one_of_concurrent_bookings() {
    let office = Arc::new(Office::new().await);
    let room = office.room().await;
    for day in 10..15 {
        let start = Arc::new(tokio::sync::Barrier::new(4));
        let book = |number| {
            let office = office.clone();
            let start = start.clone();
            tokio::spawn(async move {
                let uid = format!("{day}-{number}");
                // A long series takes a while to check.
                let request = meeting(&uid, "ann", &["room"], "RRULE:FREQ=MONTHLY;COUNT=50\n");
                start.wait().await;
                office.by_mail(room, "ann", "REQUEST", &request.replace("0301T", &format!("03{day}T"))).await;
                office.parameter(room, &uid, "room", "PARTSTAT").await
            })
        };
        let mut answers = futures::future::try_join_all([0, 1, 2, 3].map(book)).await.unwrap();
        answers.sort();
        assert_eq!(answers, ["ACCEPTED", "DECLINED", "DECLINED", "DECLINED"], "day {day}");
    }
}

#[tokio::test]
async fn only_permitted_colleagues_book_room() {
    let office = Office::new().await;
    let Fixture { ann, bob, .. } = office.fixture;
    let room = office.room().await;
    let foreign = meeting("o", "eve@b.example", &["room"], "");
    assert_eq!(office.by_mail(room, "eve@b.example", "REQUEST", &foreign).await, Verdict::NotBookable);
    office.work().await;
    office.update(room, |room| room.hidden = true).await;
    office.share(office.calendar(room).await, bob, Some(crate::Level::Read)).await;
    for (owner, name, status) in [(ann, "ann", "3.8"), (bob, "bob", "2.0")] {
        office.store(owner, name, &meeting(name, name, &["room"], "")).await;
        assert_eq!(office.parameter(owner, name, "room", "SCHEDULE-STATUS").await, status);
    }
}

#[tokio::test]
async fn looping_invitation_causes_no_message() {
    let office = Office::new().await;
    let bob = office.bob;
    let zoe = "zoe@outside.example";
    let request = meeting("m", zoe, &["bob"], "");
    assert_eq!(office.by_mail(bob, zoe, "REQUEST", &request).await, Verdict::Applied);
    assert_eq!(office.by_mail(bob, zoe, "REQUEST", &request).await, Refusal::Unchanged.into());
    let cancel = meeting("m", zoe, &["bob"], "SEQUENCE:1\n");
    assert_eq!(
        office.by_mail(bob, "max@outside.example", "CANCEL", &cancel).await,
        Refusal::NotOrganizer.into()
    );
    assert_eq!(office.by_mail(bob, zoe, "CANCEL", &cancel).await, Verdict::Applied);
    let delete = Delete { name: "m.ics", conditions: &Conditions::default(), sending: Sending::Scheduled };
    office.groupware.delete(bob, office.calendar(bob).await, delete).await.unwrap();
    assert_eq!(office.by_mail(bob, zoe, "REQUEST", &request).await, Refusal::Outdated.into());
    office.work().await;
    assert_eq!(office.mail(), "");
}

#[tokio::test]
async fn inbox_keeps_newest_messages() {
    let office = Office::new().await;
    for number in 0..102 {
        let request = meeting(&number.to_string(), "zoe@outside.example", &["bob"], "");
        office.by_mail(office.bob, "zoe@outside.example", "REQUEST", &request).await;
    }
    let items = office.items(office.bob, CollectionKind::Inbox).await;
    assert_eq!((items.len(), items.iter().any(|item| item.uid == "1")), (100, false));
}

#[tokio::test]
async fn inbox_keeps_messages_for_thirty_days() {
    let office = Office::new().await;
    let bob = office.bob;
    let zoe = "zoe@outside.example";
    office.by_mail(bob, zoe, "REQUEST", &meeting("first", zoe, &["bob"], "")).await;
    for (hours, left) in [(719_u64, 2), (721, 1)] {
        let text = meeting(&hours.to_string(), zoe, &["bob"], "");
        let item = InboxItem::of(&content::parse(text.as_bytes()).unwrap()).unwrap();
        let now = Timestamp::now().plus(Duration::from_secs(hours * 60 * 60));
        let edit = office.store.edit();
        let add = async |tx: &mut Transaction| {
            let mut home = edit.open(tx, bob).await?;
            item.add_at(&mut home, Quota::default(), now).await
        };
        edit.run(add).await.unwrap();
        assert_eq!(office.items(bob, CollectionKind::Inbox).await.len(), left, "after {hours} hours");
    }
}

#[test]
fn inbox_leaves_out_only_large_messages() {
    let is_kept = |name: &str, octets: usize| {
        let text = meeting("m", "ann", &["bob"], &format!("{name}:{}\n", "x".repeat(octets)));
        InboxItem::of(&content::parse(text.as_bytes()).unwrap()).is_some()
    };
    assert!(is_kept("DESCRIPTION", 240 << 10));
    assert!(!is_kept("DESCRIPTION", 256 << 10));
    assert!(is_kept("ATTACH", 256 << 10), "only the file is left out");
}

#[tokio::test]
async fn free_busy_shows_only_colleagues() {
    let office = Office::new().await;
    let Fixture { ann, bob, eve, .. } = office.fixture;
    for owner in [bob, eve] {
        office.store(owner, "e", &event("e", "SUMMARY:secret\n")).await;
    }
    let request = |organizer| {
        let text =
            meeting("q", organizer, &["bob", "eve@b.example", "gone"], "").replace("VEVENT", "VFREEBUSY");
        text.replace("VERSION:2.0", "METHOD:REQUEST").replace("T110000", "T230000")
    };
    let (responses, _) = office.groupware.free_busy(ann, ann, request("ann").as_bytes()).await.unwrap();
    assert_eq!(
        responses.iter().map(|response| &response.status[..3]).collect::<Vec<_>>(),
        ["2.0", "3.7", "3.7"]
    );
    let calendar = responses[0].calendar.as_deref().unwrap();
    assert!(
        calendar.contains("21000301T100000Z/21000301T110000Z") && !calendar.contains("secret"),
        "{calendar}"
    );
    for owner in [ann, bob] {
        assert!(office.groupware.free_busy(ann, owner, request("bob").as_bytes()).await.is_err());
    }
}
