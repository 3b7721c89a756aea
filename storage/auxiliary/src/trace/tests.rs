//! Tests of the trace: searching and expiry.

use std::time::Duration;

use sterna_storage_kv::shards::ShardSet;
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::{Error, QueueId, Timestamp};

use super::*;

const HOUR: Duration = Duration::from_secs(3600);

fn start() -> Timestamp {
    Timestamp::from_secs(1_700_000_000)
}

fn traced(at: Timestamp, name: &str, terms: &[Term]) -> TracedSteps {
    let details = vec![("from".to_owned(), "ann@a.example".to_owned())];
    let step = Step { at, name: name.to_owned(), details };
    TracedSteps { id: QueueId::new(at), steps: vec![step], terms: terms.to_vec() }
}

fn sender(address: &str) -> Term {
    Term::Sender(address.into())
}

fn recipient(address: &str) -> Term {
    Term::Recipient(address.into())
}

#[tokio::test]
async fn ids_of_one_millisecond_are_in_order() {
    let audit = TraceStore::audit(Database::new(MemoryEngine::new()));
    let stores = [audit.clone(), audit];
    assert!(stores.iter().cycle().take(1000).map(TraceStore::next_id).is_sorted_by(|one, next| one < next));
}

#[tokio::test]
async fn steps_of_several_batches_are_in_order() {
    let trace = TraceStore::new(Database::new(MemoryEngine::new()));
    let first = traced(start(), "accepted", &[sender("ann@a.example")]);
    let later =
        |after: Duration, name| TracedSteps { id: first.id, ..traced(start().plus(after), name, &[]) };
    let days = 40 * HOUR;
    trace.add(&[later(days, "delivered")]).await.expect("added");
    trace.add(&[first.clone(), later(HOUR, "deferred")]).await.expect("added");
    let names: Vec<_> = trace.steps(first.id).await.expect("found").into_iter().map(|one| one.name).collect();
    assert_eq!(names, ["accepted", "deferred", "delivered"]);
    let other = trace.steps(QueueId::new(start())).await;
    assert!(matches!(other, Err(Error::NotFound(_))), "{other:?}");
}

#[tokio::test]
async fn acceptance_comes_first_within_its_millisecond() {
    let trace = TraceStore::new(Database::new(MemoryEngine::new()));
    let queued = traced(start(), "queued", &[]);
    let id = queued.id;
    trace.add(&[queued, TracedSteps { id, ..traced(start(), "accepted", &[]) }]).await.expect("added");
    let names: Vec<_> = trace.steps(id).await.expect("found").into_iter().map(|one| one.name).collect();
    assert_eq!(names, ["accepted", "queued"]);
}

#[tokio::test]
async fn search_matches_all_terms_and_times() {
    let trace = TraceStore::new(Database::new(MemoryEngine::new()));
    let mut ids = Vec::new();
    for number in 0..30u32 {
        let at = start().plus(number * HOUR);
        let to = if number % 3 == 0 { "bob@b.example" } else { "eve@b.example" };
        let one = traced(at, "accepted", &[sender("ann@a.example"), recipient(to), recipient("b.example")]);
        ids.push(one.id);
        trace.add(&[one]).await.expect("added");
    }
    ids.reverse();
    let to_bob: Vec<_> = ids.iter().copied().skip(2).step_by(3).collect();
    let all = async |mut search: Search, limit| {
        let mut messages = Vec::new();
        loop {
            let page = trace.search(&search, limit).await.expect("searched");
            messages.extend(page.messages);
            match page.next {
                Some(next) => search.before = Some(next),
                None => return messages,
            }
        }
    };
    let with = |terms: &[Term]| Search { terms: terms.to_vec(), ..Search::default() };
    for limit in [1, 4, 100] {
        assert_eq!(all(Search::default(), limit).await, ids, "{limit}");
        assert_eq!(all(with(&[sender("Ann@A.example")]), limit).await, ids, "{limit}");
        assert_eq!(all(with(&[sender("ann@a.example"), recipient("bob@b.example")]), limit).await, to_bob);
        assert_eq!(all(with(&[recipient("ann@a.example")]), limit).await, []);
        let since = Some(start().plus(10 * HOUR));
        let until = Some(start().plus(12 * HOUR));
        let some = Search { since, until, ..with(&[recipient("b.example")]) };
        assert_eq!(all(some, limit).await, ids[17..20], "{limit}");
    }
}

#[tokio::test]
async fn periods_expire_by_age_and_size() {
    let database = Database::new(MemoryEngine::new());
    let trace = TraceStore::new(database.clone());
    let keep = Retention { age: 720 * HOUR, octets: u64::MAX };
    let old = traced(start(), "accepted", &[sender("a@a.example")]);
    let new = traced(start().plus(9 * HOUR), "x", &[]);
    trace.add(std::slice::from_ref(&old)).await.expect("added");
    database.advance_clock(719 * HOUR).await.expect("set");
    trace.add(std::slice::from_ref(&new)).await.expect("added");
    assert_eq!(trace.expire(keep, ShardSet::ALL).await.expect("works"), ExpiredPeriods::default());
    database.advance_clock(2 * HOUR).await.expect("set");
    assert_eq!(
        trace.expire(keep, ShardSet::ALL).await.expect("works"),
        ExpiredPeriods { by_age: 1, by_size: 0 }
    );
    assert!(matches!(trace.steps(old.id).await, Err(Error::NotFound(_))));
    assert_eq!(trace.search(&Search::default(), 9).await.expect("works").messages, [new.id]);
    // The audit log is separate from the trace.
    let audit = TraceStore::audit(database.clone());
    assert_eq!(audit.search(&Search::default(), 9).await.expect("works").messages, []);
    audit.add(std::slice::from_ref(&new)).await.expect("added");
    assert_eq!(
        audit.expire(Retention { age: Duration::ZERO, ..keep }, ShardSet::ALL).await.expect("works").by_age,
        1
    );
    // The newest period stays, however large it is.
    trace.add(std::slice::from_ref(&old)).await.expect("added");
    let small = Retention { octets: 1, ..keep };
    assert_eq!(
        trace.expire(small, ShardSet::ALL).await.expect("works"),
        ExpiredPeriods { by_age: 0, by_size: 1 }
    );
    assert_eq!(trace.search(&Search::default(), 9).await.expect("works").messages, [new.id]);
}

#[tokio::test]
async fn period_is_forgotten_after_all_shards() {
    let database = Database::new(MemoryEngine::new());
    let trace = TraceStore::new(database.clone());
    let message =
        |minute: u32| traced(start().plus(minute * HOUR / 60), "accepted", &[sender("a@a.example")]);
    let messages: Vec<_> = (0..60).map(message).collect();
    trace.add(&messages).await.expect("added");
    let nodes = [1, 2, 3, 4];
    let mut forgotten = Vec::new();
    let mut left = messages.len();
    for node in nodes {
        let shards = ShardSet::of_node(node, &nodes).with_block_bits(Some(1));
        let none = Retention { age: Duration::ZERO, octets: u64::MAX };
        forgotten.push(trace.expire(none, shards).await.expect("works").by_age);
        let found = trace.search(&Search::default(), 99).await.expect("works").messages.len();
        assert!(found < std::mem::replace(&mut left, found));
    }
    assert_eq!((forgotten, left), (vec![0, 0, 0, 1], 0));
}

#[tokio::test]
async fn scope_merges_its_terms_and_reads_earlier_periods() {
    let database = Database::new(MemoryEngine::new());
    let trace = TraceStore::new(database.clone());
    let mut all = Vec::new();
    let mut own = Vec::new();
    for number in 0..1500u32 {
        let party = || Term::Party("ann@a.example".into());
        let terms = match number % 5 {
            0 => vec![party()],
            1 | 2 => vec![recipient("ann@a.example"), party()],
            _ => vec![recipient("bob@a.example")],
        };
        let one = traced(start().plus(number * Duration::from_secs(15)), "accepted", &terms);
        own.extend((number % 5 < 3).then_some(one.id));
        all.push(one);
    }
    trace.add(&all).await.expect("added");
    own.reverse();
    let list = async |before| {
        let terms = vec![recipient("ann@a.example"), Term::Party("ann@a.example".into())];
        let scope = Scope { terms, earlier_terms: Vec::new() };
        let search = Search { before, ..Search::default() };
        let mut search = trace.search_within(scope, search).await.expect("started");
        let mut ids = Vec::new();
        while let Some(id) = search.next_entry().await.expect("read") {
            ids.push(id);
        }
        ids
    };
    assert_eq!(list(None).await, own);
    assert_eq!(list(Some(own[300])).await, own[301..]);

    // An earlier release writes in each period.
    let write = database.run(async |tx| {
        all.iter().for_each(|one| tables::TRACE_SCOPED_SIZES.at(log::period_of(one.id)).clear(tx));
        Ok(())
    });
    write.await.expect("written");
    assert_eq!(list(None).await, all.iter().rev().map(|one| one.id).collect::<Vec<_>>());
}

#[tokio::test]
async fn last_member_of_large_group_is_found() {
    let trace = TraceStore::new(Database::new(MemoryEngine::new()));
    let terms = |number| [recipient(&format!("user{number}@a.example")), recipient("a.example")];
    let terms: Vec<Term> = (0..600).flat_map(terms).collect();
    let message = traced(start(), "accepted", &terms);
    trace.add(std::slice::from_ref(&message)).await.expect("added");
    let search = Search { terms: vec![recipient("user599@a.example")], ..Search::default() };
    assert_eq!(trace.search(&search, 10).await.expect("searched").messages, [message.id]);
}
