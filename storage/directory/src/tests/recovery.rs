//! Tests of recovery addresses, and of the links that are sent to them.

use std::time::Duration;

use super::fixture::{account, address, empty, name, two_domains};
use crate::{NewDomain, end_restored_sessions};

const CODE: [u8; 32] = [1; 32];

#[tokio::test]
async fn reset_links_are_limited_and_expire() {
    let (directory, database) = empty().await;
    directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    let ann = account(&directory, "ann@a.example").await;
    let home = address("ann@home.example");
    directory.start_recovery_address(&ann, &home, &CODE).await.expect("stored");
    let create =
        async || directory.create_reset_link(ann.id).await.expect("reads").map(|link| *link.secret.expose());
    let is_valid = async |secret: [u8; 32]| directory.account_of_reset_link(ann.id, &secret).await.is_ok();
    assert!(create().await.is_none() && !is_valid(CODE).await, "the address is not confirmed");
    assert_eq!(directory.confirm_recovery_address(ann.id, &[2; 32]).await.expect("reads"), None);
    assert_eq!(directory.confirm_recovery_address(ann.id, &CODE).await.expect("stored"), Some(home));

    let of_administrator =
        directory.create_password_link(&ann, None, None, Duration::from_hours(99)).await.expect("stored");
    let first = create().await.expect("a link");
    create().await.expect("a link");
    let third = create().await.expect("a link");
    assert!(create().await.is_none() && is_valid(third).await && !is_valid(first).await);
    database.advance_clock(Duration::from_mins(61)).await.expect("set");
    assert!(!is_valid(third).await);
    assert!(create().await.is_some() && create().await.is_none(), "one link in each hour");
    database.advance_clock(Duration::from_hours(26)).await.expect("set");
    create().await.expect("a link");
    let last = create().await.expect("the count has begun again");
    directory.account_of_password_link(ann.id, of_administrator.expose()).await.expect("still valid");

    directory.revoke_credentials(ann.id, None).await.expect("revoked");
    assert!(!is_valid(last).await);
    directory.start_recovery_address(&ann, &address("thief@far.example"), &CODE).await.expect("stored");
    assert_eq!(
        directory.recovery_address(ann.id).await.expect("reads"),
        None,
        "it began before the revocation"
    );
}

#[tokio::test]
async fn address_that_has_changed_hands_gets_no_link() {
    let directory = two_domains().await;
    let ann = account(&directory, "ann@a.example").await;
    directory.start_recovery_address(&ann, &address("ann@home.example"), &CODE).await.expect("stored");
    directory.confirm_recovery_address(ann.id, &CODE).await.expect("stored");
    assert!(directory.create_reset_link(ann.id).await.expect("reads").is_some());
    directory.create_domain(NewDomain::named(name("home.example"))).await.expect("created");
    account(&directory, "ann@home.example").await;
    assert!(directory.create_reset_link(ann.id).await.expect("reads").is_none());

    account(&directory, "home@b.example").await;
    directory.start_recovery_address(&ann, &address("home+ann@b.example"), &CODE).await.expect("stored");
    directory.confirm_recovery_address(ann.id, &CODE).await.expect("stored");
    assert!(directory.create_reset_link(ann.id).await.expect("reads").is_some());
    account(&directory, "home+ann@b.example").await;
    assert!(directory.create_reset_link(ann.id).await.expect("reads").is_none());
    assert!(!directory.recovery_address(ann.id).await.expect("reads").expect("an address").is_confirmed);
}

#[tokio::test]
async fn restore_ends_links_that_set_passwords() {
    let (directory, database) = empty().await;
    directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    let ann = account(&directory, "ann@a.example").await;
    directory.start_recovery_address(&ann, &address("ann@home.example"), &CODE).await.expect("stored");
    directory.confirm_recovery_address(ann.id, &CODE).await.expect("stored");
    let reset = directory.create_reset_link(ann.id).await.expect("reads").expect("a link").secret;
    let given =
        directory.create_password_link(&ann, None, None, Duration::from_hours(1)).await.expect("stored");
    let are_valid = async || {
        [
            directory.account_of_reset_link(ann.id, reset.expose()).await.is_ok(),
            directory.account_of_password_link(ann.id, given.expose()).await.is_ok(),
        ]
    };
    assert_eq!(are_valid().await, [true; 2]);
    end_restored_sessions(&database).await.expect("ended");
    assert_eq!(are_valid().await, [false; 2]);
    assert!(directory.create_reset_link(ann.id).await.expect("reads").is_some(), "the address stays");
}
