//! Aliases that accounts create for themselves.

use std::time::Duration;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, KeyRange, RangeOptions};
use sterna_storage_types::{Error, Result, Timestamp};

use super::fixture::*;
use crate::model::domain::PERSONAL_ALIASES;
use crate::records::AddressRecord;
use crate::tables::address_of;
use crate::{Domain, PersonalAlias};

const HOUR: Duration = Duration::from_secs(3600);

async fn allow(directory: &Directory, count: u32) -> Result<Arc<Domain>> {
    let update = |domain: &mut Domain| {
        domain.personal_aliases = count;
        Ok(())
    };
    directory.update_domain(&name("a.example"), update).await
}

async fn with_ann() -> (Directory, Database, Arc<Account>) {
    let (directory, database) = empty().await;
    directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    allow(&directory, 2).await.expect("changed");
    let ann = account(&directory, "ann@a.example").await;
    (directory, database, ann)
}

async fn create(directory: &Directory, owner: &Account, at: &str, hours: Option<u32>) -> Result<()> {
    let expires = hours.map(|hours| Timestamp::now().plus(HOUR * hours));
    directory.create_personal_alias(owner.id, &PersonalAlias { address: address(at), expires }).await
}

async fn expire(directory: &Directory, database: &Database, hours: u32) -> usize {
    let then = database.now().await.expect("a time").plus(HOUR * hours);
    directory.delete_expired_aliases(then).await.expect("deleted")
}

/// Counts the records of personal aliases and their index keys.
async fn stored_keys(database: &Database) -> usize {
    let mut count = 0;
    for prefix in [b"du", b"dU", b"dz"] {
        let mut tx = database.begin();
        count +=
            tx.range(KeyRange::prefix(prefix), RangeOptions::SNAPSHOT).collect().await.expect("reads").len();
    }
    count
}

#[tokio::test]
async fn domain_limits_personal_aliases() {
    let (directory, _, ann) = with_ann().await;
    let bob = account(&directory, "bob@a.example").await;
    assert!(matches!(create(&directory, &ann, "bob@a.example", None).await, Err(Error::Exists(_))));
    for at in ["one@a.example", "two@a.example"] {
        create(&directory, &ann, at, None).await.expect("created");
    }
    assert!(matches!(create(&directory, &ann, "three@a.example", None).await, Err(Error::TooLarge(_))));
    let one = address("one@a.example");
    assert!(matches!(directory.delete_personal_alias(&bob, &one).await, Err(Error::NotFound(_))));
    directory.delete_personal_alias(&ann, &one).await.expect("deleted");
    create(&directory, &ann, "three@a.example", None).await.expect("created");
    allow(&directory, 0).await.expect("changed");
    assert!(matches!(create(&directory, &bob, "four@a.example", None).await, Err(Error::Denied(_))));
    assert_eq!(recipients(&directory, "two@a.example").await, "ann@a.example", "existing aliases stay");
    assert!(matches!(allow(&directory, PERSONAL_ALIASES + 1).await, Err(Error::Invalid(_))));
}

#[tokio::test]
async fn personal_alias_ends_with_expiry_or_owner() {
    let (directory, database, ann) = with_ann().await;
    create(&directory, &ann, "short@a.example", Some(2)).await.expect("created");
    create(&directory, &ann, "long@a.example", Some(9)).await.expect("created");
    directory.rename_account(&ann.address, &address("anna@a.example")).await.expect("renamed");
    assert_eq!((expire(&directory, &database, 1).await, stored_keys(&database).await), (0, 6));
    assert_eq!(recipients(&directory, "short@a.example").await, "anna@a.example");
    assert_eq!(expire(&directory, &database, 3).await, 1);
    assert_eq!(recipients(&directory, "short@a.example").await, "unknown");
    assert_eq!(directory.personal_aliases(ann.id).await.expect("lists").len(), 1);
    directory.delete_account(ann.id).await.expect("deleted");
    directory.forget_deleted_account(ann.id).await.expect("forgotten");
    assert_eq!(directory.alias(&address("long@a.example")).await.expect("reads"), None);
    assert_eq!(stored_keys(&database).await, 0);
}

#[tokio::test]
async fn alias_with_other_targets_does_not_expire() {
    let (directory, database, ann) = with_ann().await;
    let changed = |at: &str| Alias::new(address(at), addresses(&["x@else.example"]));
    let here = changed("one@a.example");
    let elsewhere = changed("two@a.example");
    for at in ["one@a.example", "two@a.example"] {
        create(&directory, &ann, at, Some(1)).await.expect("created");
    }
    directory.update_alias(&here.address, &|alias| alias.clone_from(&here)).await.expect("changed");
    // Change the second alias as an earlier release would: without updating the separate record that names
    // the alias's owner.
    let mut tx = database.begin();
    tx.set(address_of(ann.domain, &elsewhere.address).key(), AddressRecord::from(&elsewhere).encode());
    tx.commit().await.expect("committed");
    assert_eq!(directory.personal_aliases(ann.id).await.expect("lists"), []);
    expire(&directory, &database, 2).await;
    let left = directory.aliases(&name("a.example"), None, 10).await.expect("lists").items;
    assert_eq!((left, stored_keys(&database).await), (vec![here, elsewhere], 0));
}
