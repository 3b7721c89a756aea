//! Groups and their members.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::Error;

use super::fixture::*;
use crate::groups::group::LIST_NAME_OCTETS;
use crate::groups::group_members::{LIST_BOUNCE_DAYS, LIST_BOUNCE_MEMORY};
use crate::tables::GROUPS;
use crate::{GroupSenders, MemberToken, NewGroup};

const DAY: Duration = Duration::from_secs(25 * 60 * 60);

async fn group(directory: &Directory, at: &str, is_list: bool) {
    let new = NewGroup { address: address(at), is_list, owners: addresses(&["ann@a.example"]) };
    directory.create_group(new).await.expect("created");
}

#[tokio::test]
async fn group_address_leads_to_group_and_its_owners() {
    let directory = two_domains().await;
    account(&directory, "ann@a.example").await;
    group(&directory, "Dev@a.example", true).await;
    alias(&directory, "team@a.example", &["dev@a.example", "far@x.example"]).await;
    assert_eq!(recipients(&directory, "dev@a.example").await, ">Dev@a.example");
    assert_eq!(recipients(&directory, "team@a.example").await, ">Dev@a.example >far@x.example");
    for owners in ["dev-owner@a.example", "Dev-Owner+token@a.example"] {
        assert_eq!(recipients(&directory, owners).await, "ann@a.example", "{owners}");
    }
    assert_eq!(recipients(&directory, "ann-owner@a.example").await, "unknown", "an account has no owners");
    let taken =
        NewGroup { address: address("ann@a.example"), is_list: false, owners: addresses(&["b@x.example"]) };
    assert!(matches!(directory.create_group(taken).await, Err(Error::Exists(_))));
    directory.delete_group(&address("dev@a.example")).await.expect("deleted");
    assert_eq!(recipients(&directory, "dev@a.example").await, "unknown");
    assert_eq!(recipients(&directory, "dev-owner@a.example").await, "unknown");
}

#[tokio::test]
async fn members_are_counted_and_found_by_token() {
    let directory = two_domains().await;
    group(&directory, "dev@a.example", true).await;
    let dev = address("dev@a.example");
    let members = addresses(&["Bob@x.example", "ann@a.example", "bob@x.example"]);
    assert_eq!(directory.add_group_members(&dev, &members).await.expect("added"), 2);
    assert_eq!(directory.add_group_members(&dev, &members).await.expect("repeated"), 0);
    let stored = directory.group(&dev).await.expect("reads").expect("exists");
    assert_eq!((stored.members, stored.senders), (2, GroupSenders::Members));
    let page = directory.group_members(&stored, None, 1).await.expect("reads");
    assert_eq!(page.items[0].address, address("ann@a.example"));
    let rest = directory.group_members(&stored, page.next.as_deref(), 9).await.expect("reads");
    assert_eq!((rest.items.len(), rest.next), (1, None));
    assert!(directory.is_group_member(&stored, &address("BOB@x.example")).await.expect("reads"));
    let secret = directory.mail_secret().await.expect("reads");
    let token = MemberToken::new(&secret, &stored, &address("bob@x.example"));
    let path = token.return_path(&stored).expect("fits").to_string().to_uppercase();
    let (list, token) = MemberToken::of_return_path(&address(&path)).expect("a return path");
    assert_eq!(list.lookup_key(), "dev@a.example");
    assert_eq!(MemberToken::of_return_path(&address("dev-owner@a.example")), None);
    let found = directory.group_member_by_token(&stored, &token).await.expect("reads");
    assert_eq!(found, Some(address("bob@x.example")));
    assert_eq!(directory.remove_group_members(&dev, &members).await.expect("removed"), 2);
    assert_eq!(directory.group_member_by_token(&stored, &token).await.expect("reads"), None);
    assert_eq!(directory.group(&dev).await.expect("reads").expect("exists").members, 0);
    let itself = directory.add_group_members(&dev, &addresses(&["DEV@a.example"])).await;
    assert!(matches!(itself, Err(Error::Invalid(_))), "{itself:?}");
}

#[tokio::test]
async fn member_is_suspended_after_bounces_on_five_days() {
    let (directory, database) = empty().await;
    directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    group(&directory, "dev@a.example", true).await;
    let dev = address("dev@a.example");
    let bob = address("bob@x.example");
    directory.add_group_members(&dev, std::slice::from_ref(&bob)).await.expect("added");
    let group = directory.group(&dev).await.expect("reads").expect("exists");
    let bounce = async || directory.record_member_bounce(&group, &bob).await.expect("recorded");
    let member = async || directory.group_members(&group, None, 9).await.expect("reads").items.remove(0);
    bounce().await;
    database.advance_clock(LIST_BOUNCE_MEMORY + DAY).await.expect("set");
    for day in 1..=LIST_BOUNCE_DAYS {
        assert_eq!(bounce().await, day == LIST_BOUNCE_DAYS, "day {day}");
        assert!(!bounce().await, "a second bounce on the same day does not count");
        assert_eq!(member().await.bounces, day, "the expired bounce does not count");
        database.advance_clock(DAY).await.expect("set");
    }
    assert!(member().await.is_suspended);
    directory.add_group_members(&dev, std::slice::from_ref(&bob)).await.expect("added");
    assert_eq!((member().await.bounces, member().await.is_suspended), (0, false));
}

#[tokio::test]
async fn concurrent_bounces_report_one_suspension() {
    let engine = MemoryEngine::new();
    let database = Database::new(engine.clone());
    let directory = Directory::open(database.clone()).await.expect("opens");
    directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    group(&directory, "dev@a.example", true).await;
    let dev = address("dev@a.example");
    let bob = address("bob@x.example");
    directory.add_group_members(&dev, std::slice::from_ref(&bob)).await.expect("added");
    let group = directory.group(&dev).await.expect("reads").expect("exists");
    for _ in 1..LIST_BOUNCE_DAYS {
        directory.record_member_bounce(&group, &bob).await.expect("recorded");
        database.advance_clock(DAY).await.expect("set");
    }
    // Once armed, delays the next commit until the other call has finished.
    let gate = Arc::new((AtomicBool::new(false), tokio::sync::Barrier::new(2)));
    let hook = gate.clone();
    let slow = Database::new(InterceptedEngine::new(engine, move |call| {
        let gate = hook.clone();
        Box::pin(async move {
            if call == EngineCall::Commit && gate.0.swap(false, Ordering::SeqCst) {
                gate.1.wait().await;
                gate.1.wait().await;
            }
            Ok(())
        })
    }));
    slow.now().await.expect("opens the clock");
    let slow = Directory::open(slow).await.expect("opens");
    let (is_armed, barrier) = &*gate;
    is_armed.store(true, Ordering::SeqCst);
    let winner = async {
        barrier.wait().await;
        let suspended = directory.record_member_bounce(&group, &bob).await;
        barrier.wait().await;
        suspended
    };
    let (winner, loser) = tokio::join!(winner, slow.record_member_bounce(&group, &bob));
    assert_eq!((winner.expect("recorded"), loser.expect("recorded")), (true, false));
}

#[tokio::test]
async fn crossings_read_no_group() {
    let (directory, database) = empty().await;
    for domain in ["a.example", "b.example"] {
        directory.create_domain(NewDomain::named(name(domain))).await.expect("created");
    }
    account(&directory, "ann@a.example").await;
    group(&directory, "dev@a.example", false).await;
    alias(&directory, "info@b.example", &["dev+x@a.example"]).await;
    let dev = directory.group(&address("dev@a.example")).await.expect("reads").expect("exists");
    // A read of this record fails.
    let mut tx = database.begin();
    tx.set(GROUPS.key(dev.domain, dev.id), vec![0xff_u8]);
    tx.commit().await.expect("commits");
    let info = address("info@b.example");
    assert!(directory.resolve(&info).await.is_err());
    let crossings = directory.crossings(None, &info).await.expect("reads no group");
    let entered: Vec<Address> = crossings.into_iter().map(|crossing| crossing.address).collect();
    assert_eq!(entered, addresses(&["dev+x@a.example"]));
}

#[tokio::test]
async fn names_of_lists_are_limited() {
    let directory = two_domains().await;
    for (local, is_valid) in [
        ("x".repeat(LIST_NAME_OCTETS), true),
        ("x".repeat(LIST_NAME_OCTETS + 1), false),
        ("a..b".into(), false),
        ("a b".into(), false),
    ] {
        let at = address(&format!("{local}@a.example"));
        let new = NewGroup { address: at, is_list: true, owners: addresses(&["ann@a.example"]) };
        assert_eq!(directory.create_group(new).await.is_ok(), is_valid, "{local}");
    }
}
