//! Runs random client commands on two nodes, either singly or in concurrent pairs, and compares the stores
//! with a naive model. At the end, checks that the purge leaves no data of deleted messages.

use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use sterna_storage_kv::testing::faulty::FaultyEngine;
use sterna_storage_types::{Error, ModSeq, Result};

use super::model::*;
use super::*;

struct Run {
    fixture: Fixture,
    second: MailStore,
    // Set if commits may have an unknown outcome while commands run.
    engine: Option<Arc<FaultyEngine>>,
    ids: [MailboxId; 3],
    naive: Mailboxes,
    // State of each mailbox after each step since its creation.
    past: [Vec<Naive>; 3],
    summary_octets: usize,
    size: u64,
    views: Vec<(usize, Arc<View>)>,
}

const TEXT: &str = "a message of the model";
// `TURNS` is the maximum number of yields during one engine call. `DOUBTFUL` is the percentage of commits
// with unknown outcome.
const TURNS: u32 = 3;
const DOUBTFUL: u32 = 15;

impl Run {
    async fn new(fixture: Fixture, summary_octets: usize) -> Self {
        let other = fixture.store.create_mailbox(ACCOUNT, &last(), None).await.expect("creates").id;
        let second = fixture.other_node();
        let ids = [fixture.inbox, fixture.archive, other];
        let size = fixture.message(TEXT, Flags::default()).await.size_octets();
        let naive = Mailboxes::default();
        let past = Default::default();
        let views = Vec::new();
        let mut run = Self { fixture, second, engine: None, ids, naive, past, summary_octets, size, views };
        run.settle(&[]).await;
        run
    }

    fn node(&self, second: bool) -> &MailStore {
        if second { &self.second } else { &self.fixture.store }
    }

    async fn message(&self, flags: Flags) -> NewMessage {
        let message = self.fixture.message(TEXT, flags).await;
        NewMessage { summary: Bytes::from(vec![b's'; self.summary_octets]), ..message }
    }

    fn limits(&self, room: Option<u64>) -> Quota {
        let kept = self.naive.iter().flat_map(|naive| naive.messages.values());
        let used: u64 = kept.map(|kept| kept.size).sum();
        Quota { account_octets: room.map(|room| used + room), domain_octets: None }
    }

    /// Runs the command and returns its result. Retries after `Overloaded`.
    async fn perform(&self, (command, second): Given) -> Done {
        let since = command.since(&self.naive);
        let mut tries = 0;
        let answered = loop {
            match self.ask(self.node(second), &command, since).await {
                Err(Error::Overloaded(reason)) if tries == 10_000 => panic!("{command:?}: still {reason}"),
                Err(Error::Overloaded(_)) => tokio::time::sleep(Duration::from_millis(1)).await,
                answered => break answered,
            }
            tries += 1;
        };
        let outcome = match answered {
            Err(Error::OverQuota(_)) => Outcome::OverQuota,
            Err(Error::NotFound(_)) => Outcome::NotFound,
            answered => answered.unwrap_or_else(|error| panic!("{command:?}: {error}")),
        };
        Done { command, since, outcome }
    }

    async fn ask(&self, store: &MailStore, command: &Command, since: Option<u64>) -> Result<Outcome> {
        match command {
            Command::Deliver { room } => {
                let message = self.message(Flags::default()).await;
                let limits = self.limits(*room);
                let delivery = Delivery { limits, ..delivery(message) };
                store.deliver(delivery).await.map(|delivered| Outcome::Filed(vec![delivered.uid.get()]))
            }
            Command::Append { mailbox, count, flags, room } => {
                let message = self.message(flags_of(*flags)).await;
                let messages = vec![message; *count];
                let filed = store.append(ACCOUNT, self.ids[*mailbox], messages, self.limits(*room)).await?;
                Ok(Outcome::Filed(numbers(filed.uids)))
            }
            Command::Store { mailbox, set, .. } => {
                let mailbox = self.ids[*mailbox];
                let set = set_of(*set);
                let since = since.map(ModSeq);
                let stored = store.store_flags(ACCOUNT, mailbox, &set, &command.change(), since).await?;
                let changed = stored.changed.iter().map(|(uid, _)| *uid);
                Ok(Outcome::Stored(numbers(changed), numbers(stored.modified.iter())))
            }
            Command::Expunge { mailbox, set } => {
                let set = set.map(set_of);
                let gone = store.expunge(ACCOUNT, self.ids[*mailbox], set.as_ref()).await?;
                Ok(Outcome::Expunged(numbers(gone.iter())))
            }
            Command::Copy { from, to, set, room } => {
                let set = set_of(*set);
                store
                    .copy(mailbox_key(self.ids[*from]), self.ids[*to], &set, self.limits(*room))
                    .await
                    .map(copied)
            }
            Command::Move { from, to, set } => {
                let set = set_of(*set);
                store.move_messages(ACCOUNT, self.ids[*from], self.ids[*to], &set).await.map(copied)
            }
            Command::Delete => store.delete_mailbox(ACCOUNT, &last()).await.map(|()| Outcome::Deleted),
        }
    }

    async fn step(&mut self, step: Step) {
        match step {
            Step::One(given) => self.give(vec![given]).await,
            Step::Two(one, other) => {
                let beside = |(command, second): Given| (command.beside_another(&self.naive), second);
                let given = vec![beside(one), beside(other)];
                self.give(given).await;
            }
            Step::Open { mailbox, second } => {
                let opened = self.node(second).open(ACCOUNT, self.ids[mailbox]).await;
                self.views.push((mailbox, opened.expect("opens")));
            }
            Step::Return { mailbox, ago } => self.come_back(mailbox, ago).await,
            Step::Checkpoint { mailbox } => {
                self.fixture.write_checkpoint(self.ids[mailbox]).await;
                self.settle(&[]).await;
            }
            Step::Work => {
                self.fixture.store.run_due_tasks(Fixture::in_two_days()).await.expect("works");
                self.settle(&[]).await;
            }
        }
    }

    async fn give(&mut self, given: Vec<Given>) {
        self.waver(DOUBTFUL);
        let done = futures::future::join_all(given.into_iter().map(|given| self.perform(given))).await;
        self.waver(0);
        self.settle(&done).await;
        if self.naive[LAST].is_deleted {
            let (gone, kept): (Vec<_>, Vec<_>) =
                std::mem::take(&mut self.views).into_iter().partition(|(mailbox, _)| *mailbox == LAST);
            self.views = kept;
            for (_, view) in gone {
                assert!(matches!(view.refresh().await, Err(Error::NotFound(_))));
            }
            let made = self.fixture.store.create_mailbox(ACCOUNT, &last(), None).await.expect("creates");
            self.ids[LAST] = made.id;
            self.naive[LAST] = Naive::default();
            self.past[LAST].clear();
            self.settle(&[]).await;
        }
    }

    fn waver(&self, doubtful: u32) {
        if let Some(engine) = &self.engine {
            engine.set_unknown_rate(doubtful, 50);
        }
    }

    /// Applies the commands to the model in each possible order. Checks that the real mailboxes and results
    /// match the model for at least one order.
    async fn settle(&mut self, done: &[Done]) {
        let found = self.look().await;
        let (forth, back): (Vec<_>, Vec<_>) = (done.iter().collect(), done.iter().rev().collect());
        let explained = self.explains(&forth, &found) || self.explains(&back, &found);
        assert!(explained, "commands: {done:?}\nbefore: {:?}\nafter: {found:?}", self.naive);
        for (before, now) in self.naive.iter().zip(&found).filter(|(_, now)| !now.is_deleted) {
            check_versions(before, now, done.len() < 2);
        }
        for (past, now) in self.past.iter_mut().zip(&found) {
            past.push(now.clone());
        }
        self.naive = found;
    }

    fn explains(&self, order: &[&Done], found: &Mailboxes) -> bool {
        let mut mailboxes = self.naive.clone();
        for (at, done) in order.iter().enumerate() {
            let bulk_insert = first_of_bulk_insert(&mailboxes, done);
            if let Some((to, first)) = bulk_insert {
                mailboxes[to].last_uid = first - 1;
            }
            let mut after = mailboxes.clone();
            if expected(&mut after, done, self.size) == done.outcome {
                mailboxes = after;
                continue;
            }
            let Some(other) = order.get(1 - at).filter(|_| bulk_insert.is_some()) else { return false };
            let mut late = self.naive.clone();
            expected(&mut late, other, self.size);
            if !copied_between(&mut mailboxes, done, &self.naive, &late, found) {
                return false;
            }
        }
        mailboxes.iter().zip(found).all(|(naive, found)| naive.is_like(found))
    }

    /// Returns all mailboxes, after checking that both nodes and all open views agree.
    async fn look(&self) -> Mailboxes {
        let mut mailboxes = Mailboxes::default();
        for (at, id) in self.ids.iter().enumerate() {
            let view = match self.fixture.store.open(ACCOUNT, *id).await {
                Err(Error::NotFound(_)) => {
                    mailboxes[at].is_deleted = true;
                    continue;
                }
                opened => opened.expect("opens").snapshot(),
            };
            let other = self.second.open(ACCOUNT, *id).await.expect("opens").snapshot();
            assert_eq!(
                (flat(&view), view.uid_next),
                (flat(&other), other.uid_next),
                "both nodes must see the same mailbox"
            );
            for (_, held) in self.views.iter().filter(|(mailbox, _)| *mailbox == at) {
                assert_eq!(flat(&held.refresh().await.expect("is open")), flat(&view));
            }
            let kept = |message: MessageEntry<'_>| {
                let flags = Flags::clone(message.flags);
                let modseq = message.modseq.0;
                (message.uid.get(), Kept { flags, size: self.size, modseq })
            };
            mailboxes[at].messages = view.messages().map(kept).collect();
            mailboxes[at].last_uid = view.uid_next - 1;
            mailboxes[at].highest_modseq = view.highest_modseq.0;
        }
        mailboxes
    }

    /// Checks that a client can update an old state from the lists of messages that were expunged or changed
    /// since that state (RFC 7162 §3.2.5).
    async fn come_back(&self, mailbox: usize, ago: usize) {
        let past = &self.past[mailbox];
        let known = &past[past.len().saturating_sub(1 + ago)];
        let since = ModSeq(known.highest_modseq);
        let id = self.ids[mailbox];
        let (vanished, is_complete) = self.second.vanished(ACCOUNT, id, since).await.expect("reads");
        let now = self.second.open(ACCOUNT, id).await.expect("opens").snapshot();
        let mut client = known.messages.clone();
        client.retain(|number, _| !vanished.contains(uid(*number)));
        for message in now.changed_since(since) {
            let flags = Flags::clone(message.flags);
            let modseq = message.modseq.0;
            client.insert(message.uid.get(), Kept { flags, size: self.size, modseq });
        }
        assert!(is_complete);
        assert_eq!(client, self.naive[mailbox].messages, "since {known:?}");
    }

    /// Checks that the counters match the records. Also purges all deleted messages, and checks that only
    /// existing messages still hold bodies.
    async fn end(self) {
        self.fixture.check().await;
        // Run the tasks twice. The first run may itself expunge messages, which are purged only on a later
        // day.
        for days in [0, 2] {
            let later = Fixture::in_two_days().plus(Duration::from_secs(days * 86_400));
            self.fixture.store.run_due_tasks(later).await.expect("works");
        }
        let there: usize = self.naive.iter().map(|naive| naive.messages.len()).sum();
        for (space, keys) in [(b'M', there), (b'E', there), (b'R', there), (b'Y', 0), (b'Z', 0)] {
            assert_eq!(self.fixture.keys_in(space).await, keys, "{}", char::from(space));
        }
    }
}

/// Checks that each change gets a higher MODSEQ than all earlier changes, and that unchanged messages keep
/// their MODSEQ.
fn check_versions(before: &Naive, now: &Naive, alone: bool) {
    let is_changed = !before.is_like(now);
    assert!(now.highest_modseq >= before.highest_modseq + u64::from(is_changed), "{before:?}, {now:?}");
    for (uid, kept) in &now.messages {
        assert!(kept.modseq <= now.highest_modseq);
        match before.messages.get(uid) {
            Some(old) if old == kept => {}
            // Of two concurrent commands, one may have undone the other's change.
            Some(old) if old.flags == kept.flags && alone => panic!("{uid}: {old:?} became {kept:?}"),
            _ => assert!(kept.modseq > before.highest_modseq, "{uid}: {kept:?}, {before:?}"),
        }
    }
}

fn last() -> MailboxName {
    named("other/one")
}

fn set_of((first, more): (u32, u32)) -> UidSet {
    let mut set = UidSet::new();
    set.insert_range(uid(first)..=uid(first + more));
    set
}

fn copied(copied: CopyUid) -> Outcome {
    Outcome::Copied(numbers(copied.source), numbers(copied.target))
}

fn numbers(uids: impl IntoIterator<Item = Uid>) -> Vec<u32> {
    uids.into_iter().map(Uid::get).collect()
}

/// Runs the steps on an engine that derives task scheduling from the seed, so that interleavings are
/// reproducible.
fn unsteadily(seed: u64, summary_octets: usize, steps: Vec<Step>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime").block_on(async {
        let engine = FaultyEngine::new(seed);
        let fixture = Fixture::over(Database::new(engine.clone()), config()).await;
        let mut run = Run::new(fixture, summary_octets).await;
        engine.set_max_yields(TURNS);
        run.engine = Some(engine);
        for step in steps {
            run.step(step).await;
        }
        run.end().await;
    });
}

fn durably(steps: Vec<Step>) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let mut run = Run::new(Fixture::on_disk().await, 10).await;
        for step in steps {
            run.step(step).await;
        }
        let db = run.fixture.db.clone();
        run.end().await;
        db.close().await;
    });
}

/// Returns a configuration with `usual` cases, unless `PROPTEST_CASES` overrides the number.
fn cases(usual: u32) -> ProptestConfig {
    match std::env::var_os("PROPTEST_CASES") {
        Some(_) => ProptestConfig::default(),
        None => ProptestConfig::with_cases(usual),
    }
}

proptest! {
    #![proptest_config(cases(48))]

    #[test]
    fn store_agrees_with_naive_mailbox(seed in any::<u64>(), steps in prop::collection::vec(step(), 1..40)) {
        unsteadily(seed, 10, steps);
    }
}

proptest! {
    #![proptest_config(cases(6))]

    #[test]
    fn durable_store_agrees_with_naive_mailbox(steps in prop::collection::vec(step(), 20..40)) {
        durably(steps);
    }
}

proptest! {
    #![proptest_config(cases(8))]

    #[test]
    fn bulk_inserts_agree_with_naive_mailbox(
        seed in any::<u64>(),
        filled in 0usize..2,
        steps in prop::collection::vec(large_step(), 1..6),
    ) {
        let first = Command::Append { mailbox: filled, count: LARGE, flags: 0, room: None };
        let steps = std::iter::once(Step::One((first, false))).chain(steps);
        unsteadily(seed, LARGE_SUMMARY_OCTETS, steps.collect());
    }
}
