//! Compares the index of what names an address with a search of all records.

use sterna_storage_kv::{Database, RangeOptions};

use super::fixture::*;
use crate::tables::REFERRERS;
use crate::{Domain, FilterScript, NewGroup, ReferenceKind};

async fn convert(directory: &Directory) {
    while directory.referrers_conversion().advance().await.expect("converts") {}
}

async fn entries(database: &Database) -> Vec<(bytes::Bytes, bytes::Bytes)> {
    database.begin().range(REFERRERS.all(), RangeOptions::SNAPSHOT).collect().await.expect("reads")
}

/// Leaves the store as a node does that writes no index.
async fn drop_index(database: &Database) {
    let mut tx = database.begin();
    tx.clear_range(REFERRERS.all());
    tx.clear(b"Wcall_referrers".to_vec());
    tx.commit().await.expect("commits");
}

async fn kinds(directory: &Directory, account: &Account) -> Vec<ReferenceKind> {
    let found = directory.references_to(account.domain, &account.address).await.expect("reads");
    found.into_iter().map(|reference| reference.kind).collect()
}

/// Creates Ann's account, and names it in each kind of record and of spelling.
async fn fill(directory: &Directory) -> Arc<Account> {
    directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    let other = NewDomain { contact: Some(address("ann@a.example")), ..NewDomain::named(name("b.example")) };
    directory.create_domain(other).await.expect("created");
    directory.create_alias_domain(&name("c.example"), &name("a.example")).await.expect("created");
    let update = |domain: &mut Domain| {
        domain.subdomains = true;
        domain.catch_all = Some(address("ann@a.example"));
        Ok(())
    };
    directory.update_domain(&name("a.example"), update).await.expect("updated");
    let ann = account(directory, "ann@a.example").await;
    forwarding(directory, "bob@b.example", &["ANN@c.example"], false).await;
    alias(directory, "info@b.example", &["ann+info@sub.a.example", "ann@b.example"]).await;
    for (group, owner, member) in [
        ("dev@b.example", "ann@c.example", "far@x.example"),
        ("ops@b.example", "far@x.example", "Ann+ops@a.example"),
    ] {
        let new = NewGroup { address: address(group), is_list: false, owners: addresses(&[owner]) };
        directory.create_group(new).await.expect("created");
        directory.add_group_members(&address(group), &addresses(&[member])).await.expect("added");
    }
    ann
}

const ALL: [ReferenceKind; 6] = [
    ReferenceKind::Owner,
    ReferenceKind::Member,
    ReferenceKind::Alias,
    ReferenceKind::Forward,
    ReferenceKind::CatchAll,
    ReferenceKind::Contact,
];

#[tokio::test]
async fn conversion_indexes_what_earlier_release_wrote() {
    let (directory, database) = empty().await;
    let ann = fill(&directory).await;
    let written = entries(&database).await;
    drop_index(&database).await;
    convert(&directory).await;
    assert_eq!(entries(&database).await, written);
    assert_eq!(kinds(&directory, &ann).await, ALL);
}

#[tokio::test]
async fn write_of_starting_node_is_not_missed() {
    let (directory, database) = empty().await;
    let ann = fill(&directory).await;
    convert(&directory).await;
    drop_index(&database).await;
    assert_eq!(kinds(&directory, &ann).await, ALL);
}

#[tokio::test]
async fn script_of_earlier_release_follows_deleted_account() {
    let (directory, database) = empty().await;
    directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    convert(&directory).await;
    let ann = account(&directory, "ann@a.example").await;
    let bob = account(&directory, "bob@a.example").await.id;
    let script = FilterScript { name: "own".into(), text: r#"redirect "ann@a.example";"#.into() };
    directory.put_script(bob, &script).await.expect("stored");
    directory.activate_script(bob, Some("own")).await.expect("activated");
    // Sterna 1.1 writes no entry for a script, and leaves the marker of the conversion.
    let mut tx = database.begin();
    tx.clear_range(REFERRERS.all());
    tx.commit().await.expect("commits");

    directory.complete_referrers().await.expect("indexes");
    directory.close_account(ann.id).await.expect("deleted");
    directory.end_references(&ann).await.expect("ended");
    let active = directory.active_script(bob).await.expect("reads").expect("active");
    assert!(!active.text.contains("ann@"), "{}", active.text);
}

#[tokio::test]
async fn index_follows_changes_and_ends_with_records() {
    let (directory, database) = empty().await;
    convert(&directory).await;
    let ann = fill(&directory).await;
    assert_eq!(kinds(&directory, &ann).await, ALL);
    let anna = directory.rename_account(&ann.address, &address("anna@a.example")).await.expect("renamed");
    assert_eq!(kinds(&directory, &anna).await, ALL[..3]);
    assert_eq!(kinds(&directory, &ann).await, ALL[2..]);
    directory.delete_group(&address("ops@b.example")).await.expect("deleted");
    for account in directory.accounts_by_id(None, 10).await.expect("lists") {
        directory.delete_account(account.id).await.expect("deleted");
    }
    for domain in ["a.example", "b.example"] {
        directory.delete_domain(&name(domain)).await.expect("deleted");
    }
    assert!(entries(&database).await.is_empty());
}
