//! Accounts that are still on the old server of their domain.

use sterna_storage_types::{Error, Result};

use super::fixture::*;
use crate::{Domain, DomainRelay, Placement};

async fn change_domain(directory: &Directory, change: fn(&mut Domain)) {
    let update = |domain: &mut Domain| {
        change(domain);
        Ok(())
    };
    directory.update_domain(&name("a.example"), update).await.expect("updated");
}

/// Returns two domains, of which `a.example` has a relay.
async fn relaying() -> Directory {
    let directory = two_domains().await;
    change_domain(&directory, |domain| {
        domain.relay = Some(DomainRelay { host: "old.example".into(), port: 25, any_recipient: false });
    })
    .await;
    directory
}

async fn create(directory: &Directory, at: &str, placement: Placement) -> Result<Arc<Account>> {
    let new = NewAccount { placement, ..NewAccount::at(address(at)) };
    directory.create_account(new, async |_, _| Ok(())).await
}

#[tokio::test]
async fn every_address_of_account_is_relayed() {
    let directory = relaying().await;
    directory.create_alias_domain(&name("c.example"), &name("a.example")).await.expect("created");
    let ann = forwarding(&directory, "ann@a.example", &["out@else.example"], true).await;
    forwarding(&directory, "bob@b.example", &["ann@a.example"], false).await;
    alias(&directory, "info@a.example", &["ann@a.example"]).await;
    change_domain(&directory, |domain| domain.catch_all = Some(address("ann@a.example"))).await;
    let update = |account: &mut Account| {
        account.on_old_server = true;
        Ok(())
    };
    directory.update_account(ann.id, update).await.expect("updated");
    for to in ["ann@a.example", "ann@c.example", "info@a.example", "other@a.example", "bob@b.example"] {
        assert_eq!(recipients(&directory, to).await, ">ann@a.example", "{to}");
    }
    assert_eq!(recipients(&directory, "Ann+x@c.example").await, ">Ann+x@a.example");
    assert!(directory.may_send_as(ann.id, &address("info@a.example")).await.expect("reads"));

    let bob = directory.account_by_address(&address("bob@b.example")).await.expect("reads").expect("exists");
    assert!(matches!(directory.update_account(bob.id, update).await, Err(Error::Invalid(_))));
    let moved = directory.rename_account(&ann.address, &address("ann@b.example")).await;
    assert!(matches!(moved, Err(Error::Invalid(_))), "{moved:?}");
}

#[tokio::test]
async fn placement_follows_request_domain_and_recipients() {
    let directory = relaying().await;
    let listed = addresses(&["ann@a.example", "bob@a.example", "gus@a.example"]);
    directory.add_relay_recipients(&name("a.example"), &listed).await.expect("added");
    let stays = async |at: &str, placement: Placement| {
        create(&directory, at, placement).await.expect("created").on_old_server
    };
    assert!(stays("gus@a.example", Placement::ByDomain).await);
    change_domain(&directory, |domain| domain.new_accounts_here = true).await;
    assert!(stays("ann@a.example", Placement::Imported).await);
    assert!(!stays("bob@a.example", Placement::ByDomain).await);
    assert!(!stays("cai@a.example", Placement::Imported).await);
    change_domain(&directory, |domain| domain.new_accounts_on_old_server = true).await;
    assert!(stays("dora@a.example", Placement::ByDomain).await);
    assert!(!stays("eve@a.example", Placement::Here).await);
    let refused = create(&directory, "fay@b.example", Placement::OldServer).await;
    assert!(matches!(refused, Err(Error::Invalid(_))), "{refused:?}");
}

#[tokio::test]
async fn deleted_account_stays_a_recipient() {
    let directory = relaying().await;
    let ann = create(&directory, "ann@a.example", Placement::OldServer).await.expect("created");
    directory.close_account(ann.id).await.expect("closed");
    assert_eq!(recipients(&directory, "ann@a.example").await, ">ann@a.example");
    change_domain(&directory, |domain| domain.relay = None).await;
    let closed = directory.restorable_account(&ann.address, None).await.expect("restorable");
    assert!(!directory.reopen_account(&closed).await.expect("reopened").on_old_server);
}
