//! Changes with a precondition.

use sterna_storage_types::{Error, Result, Secret};

use super::fixture::*;
use crate::{Precondition, Revised};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_of_competing_nodes_meets_precondition() {
    let (first, database) = empty().await;
    first.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    let ann = account(&first, "ann@a.example").await;
    let mut changes = Vec::new();
    for number in 0..8 {
        // Each node has its own cache, which contains the account.
        let node = Directory::open(database.clone()).await.expect("opens");
        let seen = node.account(ann.id).await.expect("reads").expect("exists");
        assert_eq!(seen.revision(), ann.revision());
        let node = node.only_if(Precondition::one_of([seen.revision()]));
        let id = ann.id;
        changes.push(async move {
            let rename = |account: &mut Account| -> Result<()> {
                account.name = format!("Ann {number}");
                Ok(())
            };
            node.update_account(id, rename).await
        });
    }
    let results = futures::future::join_all(changes).await;
    let refused = results.iter().filter(|result| matches!(result, Err(Error::Changed(_)))).count();
    assert_eq!((results.iter().flatten().count(), refused), (1, 7));
}

#[tokio::test]
async fn revision_reveals_nothing_of_password_hash() {
    let ann = account(&two_domains().await, "ann@a.example").await;
    let with =
        |hash: &str| Account { password_hash: Some(Secret::new(hash.into())), ..(*ann).clone() }.revision();
    assert!(with("one") == with("other") && with("one") != ann.revision());
}
