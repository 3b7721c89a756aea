//! Resolution of addresses to recipients.

use sterna_storage_types::Error;

use super::fixture::*;
use crate::accounts::account::ALIAS_TARGETS;
use crate::addresses::resolve::{EXPANSION_DEPTH, EXPANSION_RECIPIENTS};
use crate::domains::relay_recipients::RELAY_RECIPIENTS_BATCH;
use crate::{Domain, DomainRelay, Resolution};

#[tokio::test]
async fn addresses_resolve_with_subaddress_and_domain_alias() {
    let directory = two_domains().await;
    directory.create_alias_domain(&name("c.example"), &name("a.example")).await.expect("created");
    account(&directory, "Ann@a.example").await;
    account(&directory, "ann+own@a.example").await;
    alias(&directory, "sales@a.example", &["ann@a.example", "out@else.example"]).await;
    for (to, expected) in [
        ("ann@a.example", "Ann@a.example"),
        ("ANN@A.EXAMPLE", "Ann@a.example"),
        ("ann@c.example", "Ann@a.example"),
        ("ann+lists@a.example", "Ann@a.example"),
        ("ann+own@a.example", "ann+own@a.example"),
        ("sales+x@c.example", ">out@else.example Ann@a.example"),
        ("ann@b.example", "unknown"),
        ("+ann@a.example", "unknown"),
        ("ann@else.example", "not local"),
    ] {
        assert_eq!(recipients(&directory, to).await, expected, "{to}");
    }
}

#[tokio::test]
async fn nested_aliases_resolve_and_loops_end() {
    let directory = two_domains().await;
    account(&directory, "ann@a.example").await;
    account(&directory, "bob@b.example").await;
    alias(&directory, "all@a.example", &["team@b.example", "ann@a.example", "gone@b.example"]).await;
    alias(&directory, "team@b.example", &["all@a.example", "BOB@b.example", "x@else.example"]).await;
    alias(&directory, "l1@a.example", &["l2@a.example"]).await;
    alias(&directory, "l2@a.example", &["l1@a.example"]).await;
    assert_eq!(recipients(&directory, "all@a.example").await, ">x@else.example ann@a.example bob@b.example");
    assert_eq!(recipients(&directory, "team@b.example").await, recipients(&directory, "all@a.example").await);
    assert_eq!(recipients(&directory, "l1@a.example").await, "unknown");
}

#[tokio::test]
async fn forwarding_loops_deliver_locally() {
    let directory = two_domains().await;
    forwarding(&directory, "away@a.example", &["x@else.example"], false).await;
    forwarding(&directory, "both@a.example", &["x@else.example", "away@a.example"], true).await;
    forwarding(&directory, "ping@a.example", &["pong@a.example"], false).await;
    forwarding(&directory, "pong@a.example", &["ping@a.example"], false).await;
    forwarding(&directory, "dead@a.example", &["gone@a.example"], false).await;
    alias(&directory, "mix@a.example", &["dead@a.example", "away@a.example"]).await;
    for (to, expected) in [
        ("away@a.example", ">x@else.example"),
        ("both@a.example", ">x@else.example both@a.example"),
        ("ping@a.example", "ping@a.example pong@a.example"),
        ("dead@a.example", "dead@a.example"),
        ("mix@a.example", ">x@else.example dead@a.example"),
    ] {
        assert_eq!(recipients(&directory, to).await, expected, "{to}");
    }
}

#[tokio::test]
async fn catch_all_receives_mail_for_unknown_addresses() {
    let directory = two_domains().await;
    account(&directory, "ann@a.example").await;
    let catch = |to: &'static str| {
        move |domain: &mut Domain| {
            domain.catch_all = Some(address(to));
            Ok(())
        }
    };
    directory.update_domain(&name("b.example"), catch("ann@a.example")).await.expect("updated");
    assert_eq!(recipients(&directory, "whoever@b.example").await, "ann@a.example");
    directory.update_domain(&name("a.example"), catch("nobody@b.example")).await.expect("updated");
    assert_eq!(recipients(&directory, "whoever@a.example").await, "ann@a.example");
    directory.update_domain(&name("b.example"), catch("loop@a.example")).await.expect("updated");
    assert_eq!(recipients(&directory, "whoever@b.example").await, "unknown");
}

#[tokio::test]
async fn postmaster_and_abuse_resolve_in_every_domain() {
    let directory = two_domains().await;
    let nobody = directory.resolve(&address("postmaster@a.example")).await;
    assert!(matches!(nobody, Err(Error::Unavailable(_))), "temporary error until there is an account");
    account(&directory, "eve@a.example").await;
    account(&directory, "ann@a.example").await;
    for to in ["postmaster@a.example", "Abuse@a.example", "PostMaster@b.example"] {
        assert_eq!(
            recipients(&directory, to).await,
            "eve@a.example",
            "mail goes to the oldest account: {to}"
        );
    }
    directory
        .update_settings(|settings| settings.postmaster = Some(address("ann@a.example")))
        .await
        .expect("set");
    assert_eq!(recipients(&directory, "abuse@b.example").await, "ann@a.example");
    let contact = |domain: &mut Domain| {
        domain.contact = Some(address("x@else.example"));
        Ok(())
    };
    directory.update_domain(&name("b.example"), contact).await.expect("updated");
    assert_eq!(recipients(&directory, "abuse@b.example").await, ">x@else.example");
    account(&directory, "abuse@b.example").await;
    assert_eq!(recipients(&directory, "abuse@b.example").await, "abuse@b.example");
    let Resolution::Deliver { accounts, .. } = directory.resolve_postmaster().await.expect("resolves") else {
        panic!("<postmaster> without a domain did not resolve");
    };
    assert_eq!(accounts[0].address, address("ann@a.example"));
}

#[tokio::test]
async fn role_address_skips_contact_that_leads_nowhere() {
    let directory = two_domains().await;
    account(&directory, "eve@a.example").await;
    account(&directory, "bob@b.example").await;
    alias(&directory, "dead@a.example", &["gone@a.example", "postmaster@a.example"]).await;
    alias(&directory, "alive@a.example", &["gone@a.example", "bob@b.example"]).await;
    let contact = async |to: &str| {
        let to = address(to);
        let change = move |domain: &mut Domain| {
            domain.contact = Some(to.clone());
            Ok(())
        };
        directory.update_domain(&name("a.example"), change).await.expect("updated");
        recipients(&directory, "abuse@a.example").await
    };
    assert_eq!(contact("dead@a.example").await, "eve@a.example");
    assert_eq!(contact("alive@a.example").await, "bob@b.example");
    assert_eq!(contact("bob+abuse@b.example").await, "bob@b.example");
    let disable = |domain: &mut Domain| {
        domain.enabled = false;
        Ok(())
    };
    directory.update_domain(&name("b.example"), disable).await.expect("updated");
    assert_eq!(contact("bob@b.example").await, "eve@a.example");
}

#[tokio::test]
async fn deleted_postmaster_falls_back_to_oldest_account() {
    let directory = two_domains().await;
    account(&directory, "eve@a.example").await;
    let ann = account(&directory, "ann@a.example").await;
    directory
        .update_settings(|settings| settings.postmaster = Some(address("ann@a.example")))
        .await
        .expect("set");
    directory.delete_account(ann.id).await.expect("deleted");
    assert_eq!(recipients(&directory, "postmaster@b.example").await, "eve@a.example");
    let bare = directory.resolve_postmaster().await.expect("resolves");
    assert!(
        matches!(bare, Resolution::Deliver { accounts, .. } if accounts[0].address == address("eve@a.example"))
    );
}

#[tokio::test]
async fn disabled_domain_rejects_but_disabled_account_receives() {
    let directory = two_domains().await;
    let ann = account(&directory, "ann@a.example").await;
    let disable = |account: &mut Account| {
        account.enabled = false;
        Ok(())
    };
    directory.update_account(ann.id, disable).await.expect("updated");
    assert_eq!(recipients(&directory, "ann@a.example").await, "ann@a.example");
    let disable = |domain: &mut Domain| {
        domain.enabled = false;
        Ok(())
    };
    directory.update_domain(&name("a.example"), disable).await.expect("updated");
    assert_eq!(recipients(&directory, "ann@a.example").await, "unknown");
    assert!(directory.account_by_login("ann@a.example").await.expect("reads").is_none());
}

#[tokio::test]
async fn alias_expansion_over_limit_is_rejected() {
    let directory = two_domains().await;
    for list in 0..EXPANSION_RECIPIENTS / ALIAS_TARGETS + 1 {
        let targets: Vec<String> = (0..ALIAS_TARGETS).map(|n| format!("{n}@{list}.example")).collect();
        let targets: Vec<&str> = targets.iter().map(String::as_str).collect();
        alias(&directory, &format!("list{list}@a.example"), &targets).await;
        let next = format!("list{}@a.example", list + 1);
        alias(&directory, &format!("more{list}@a.example"), &[&format!("list{list}@a.example"), &next]).await;
    }
    assert!(recipients(&directory, "more0@a.example").await.split(' ').count() == 2 * ALIAS_TARGETS);
    let all: Vec<String> = (0..5).map(|list| format!("list{list}@a.example")).collect();
    alias(&directory, "all@a.example", &all.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let found = directory.resolve(&address("all@a.example")).await;
    assert!(matches!(found, Err(Error::Unavailable(_))), "{found:?}");
    for deep in 0..=EXPANSION_DEPTH + 1 {
        alias(&directory, &format!("d{deep}@a.example"), &[&format!("d{}@a.example", deep + 1)]).await;
    }
    assert!(matches!(directory.resolve(&address("d0@a.example")).await, Err(Error::Unavailable(_))));
}

#[tokio::test]
async fn account_sends_only_as_its_addresses() {
    let directory = two_domains().await;
    directory.create_alias_domain(&name("c.example"), &name("a.example")).await.expect("created");
    let ann = account(&directory, "ann@a.example").await;
    forwarding(&directory, "bob@a.example", &["ann@a.example"], true).await;
    alias(&directory, "sales@a.example", &["team@b.example"]).await;
    alias(&directory, "team@b.example", &["ann@a.example", "sales@a.example"]).await;
    assert!(!directory.may_send_as(ann.id, &address("team@b.example")).await.expect("reads"));
    let name_ann = |alias: &mut crate::Alias| alias.send_as = Some(vec![address("ann@a.example")]);
    directory.update_alias(&address("team@b.example"), &name_ann).await.expect("updated");
    let catch = |domain: &mut Domain| {
        domain.catch_all = Some(address("ann@a.example"));
        Ok(())
    };
    directory.update_domain(&name("a.example"), catch).await.expect("updated");
    for (from, expected) in [
        ("ann@a.example", true),
        ("Ann+x@c.example", true),
        ("sales@c.example", true),
        ("postmaster@a.example", true),
        ("bob@a.example", false),
        ("caught@a.example", false),
        ("ann@b.example", false),
        ("ann@else.example", false),
    ] {
        assert_eq!(directory.may_send_as(ann.id, &address(from)).await.expect("reads"), expected, "{from}");
    }
}

#[tokio::test]
async fn relaying_domain_accepts_listed_recipients_only() {
    let directory = two_domains().await;
    account(&directory, "ann@b.example").await;
    let domain = name("a.example");
    let relay_to = async |relay: Option<DomainRelay>| {
        let update = |domain: &mut Domain| {
            domain.relay.clone_from(&relay);
            Ok(())
        };
        directory.update_domain(&domain, update).await.expect("updated");
    };
    let mut relay = DomainRelay { host: "exchange.example".into(), port: 25, any_recipient: false };
    relay_to(Some(relay.clone())).await;
    directory.create_alias_domain(&name("c.example"), &domain).await.expect("created");
    let listed = addresses(&["Bob@a.example", "carl@a.example", "moved@a.example"]);
    assert_eq!(directory.add_relay_recipients(&domain, &listed).await.expect("added"), 3);
    assert_eq!(directory.add_relay_recipients(&domain, &listed).await.expect("repeated"), 0);
    // Creating an account replaces the relay recipient with the same address.
    let here = |domain: &mut Domain| {
        domain.new_accounts_here = true;
        Ok(())
    };
    directory.update_domain(&domain, here).await.expect("updated");
    account(&directory, "moved@a.example").await;
    alias(&directory, "team@a.example", &["bob@a.example", "ann@b.example"]).await;
    assert_eq!(directory.delete_relay_recipients(&domain, &listed[1..]).await.expect("removed"), 1);
    for (to, expected) in [
        ("bob@a.example", ">bob@a.example"),
        ("BOB@c.example", ">BOB@a.example"),
        ("bob+x@a.example", ">bob+x@a.example"),
        ("postmaster@a.example", ">postmaster@a.example"),
        ("team@a.example", ">bob@a.example ann@b.example"),
        ("moved@a.example", "moved@a.example"),
        ("carl@a.example", "unknown"),
    ] {
        assert_eq!(recipients(&directory, to).await, expected, "{to}");
    }
    let shown = directory.relay_recipients(&domain, None, 10).await.expect("listed");
    assert_eq!(shown.items, addresses(&["bob@a.example"]));

    relay.any_recipient = true;
    relay_to(Some(relay)).await;
    assert_eq!(recipients(&directory, "Zoe@a.example").await, ">Zoe@a.example");
    relay_to(None).await;
    assert_eq!(recipients(&directory, "bob@a.example").await, "unknown");

    let elsewhere = directory.add_relay_recipients(&domain, &addresses(&["x@b.example"])).await;
    assert!(matches!(elsewhere, Err(Error::Invalid(_))), "{elsewhere:?}");
    let many = vec![address("x@a.example"); RELAY_RECIPIENTS_BATCH + 1];
    let refused = directory.add_relay_recipients(&domain, &many).await;
    assert!(matches!(refused, Err(Error::TooLarge(_))), "{refused:?}");
}

#[tokio::test]
async fn last_account_before_other_system_is_named() {
    let directory = two_domains().await;
    alias(&directory, "out@a.example", &["out@else.example"]).await;
    forwarding(&directory, "last@a.example", &["out@a.example"], false).await;
    forwarding(&directory, "first@a.example", &["last@a.example"], false).await;
    forwarding(&directory, "keeps@a.example", &["out@else.example"], true).await;
    forwarding(&directory, "before@a.example", &["keeps@a.example"], false).await;
    for (to, expected) in [("out", ""), ("last", "last"), ("first", "last"), ("keeps", ""), ("before", "")] {
        let found = directory.resolve(&address(&format!("{to}@a.example"))).await;
        let Ok(Resolution::Deliver { external, .. }) = found else { panic!("{to}: {found:?}") };
        assert_eq!(external.addresses, [address("out@else.example")]);
        let named: Vec<_> = external.accounts.iter().map(|account| account.address.local_part()).collect();
        assert_eq!(named.join(" "), expected, "{to}");
    }
}
