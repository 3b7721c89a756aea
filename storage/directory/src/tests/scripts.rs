//! Mail filter scripts.

use sterna_storage_kv::Database;
use sterna_storage_kv::testing::distant::DistantEngine;
use sterna_storage_types::Error;

use super::fixture::*;
use crate::filters::scripts::ACCOUNT_SCRIPTS;
use crate::{DomainScripts, FilterScript, ScriptStage};

fn script(name: &str, text: &str) -> FilterScript {
    FilterScript { name: name.into(), text: text.into() }
}

#[tokio::test]
async fn active_script_follows_changes() {
    let directory = two_domains().await;
    let ann = account(&directory, "ann@a.example").await.id;
    assert_eq!(directory.active_script(ann).await.expect("reads"), None);
    directory.put_script(ann, &script("a", "keep;")).await.expect("stored");
    assert_eq!(directory.active_script(ann).await.expect("reads"), None);
    directory.activate_script(ann, Some("a")).await.expect("activated");
    directory.put_script(ann, &script("a", "stop;")).await.expect("replaced");
    let active = directory.active_script(ann).await.expect("reads").expect("active");
    assert_eq!(*active, script("a", "stop;"));
    assert!(matches!(directory.delete_script(ann, "a").await, Err(Error::Invalid(_))));
    directory.rename_script(ann, "a", "b").await.expect("renamed");
    let listed = directory.scripts(ann).await.expect("lists");
    let shown: Vec<_> = listed.iter().map(|one| (one.name.as_str(), one.octets, one.is_active)).collect();
    assert_eq!(shown, [("b", 5, true)]);
    directory.activate_script(ann, None).await.expect("deactivated");
    directory.delete_script(ann, "b").await.expect("deleted");
    assert_eq!(directory.active_script(ann).await.expect("reads"), None);
    assert!(matches!(directory.activate_script(ann, Some("b")).await, Err(Error::NotFound(_))));
}

/// The paused clock keeps the second node from reading the change log in between.
#[tokio::test(start_paused = true)]
async fn recipient_is_read_with_account_and_missing_script() {
    let engine = DistantEngine::new();
    let first = Directory::open(Database::new(engine.clone())).await.expect("opens");
    first.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    let ann = account(&first, "ann@a.example").await.id;
    let bob = account(&first, "bob@a.example").await.id;
    first.put_script(bob, &script("a", "stop;")).await.expect("stored");
    first.activate_script(bob, Some("a")).await.expect("activated");

    let second = Directory::open(Database::new(engine.clone())).await.expect("opens");
    second.resolve_addressed(&address("bob@a.example")).await.expect("resolves");
    assert!(second.active_script(bob).await.expect("reads").is_some());
    tokio::task::yield_now().await;
    engine.take_round_trips();
    second.resolve_addressed(&address("ann@a.example")).await.expect("resolves");
    assert_eq!(second.active_script(ann).await.expect("reads"), None);
    // Two for the address with its read version, and one for the rest.
    assert_eq!(engine.take_round_trips(), 3);

    second.put_script(ann, &script("a", "stop;")).await.expect("stored");
    second.activate_script(ann, Some("a")).await.expect("activated");
    assert!(second.active_script(ann).await.expect("reads").is_some());
}

#[tokio::test]
async fn scripts_are_limited_and_deleted_with_account() {
    let directory = two_domains().await;
    let ann = account(&directory, "ann@a.example").await.id;
    for number in 0..ACCOUNT_SCRIPTS {
        directory.put_script(ann, &script(&number.to_string(), "keep;")).await.expect("stored");
    }
    assert!(matches!(directory.put_script(ann, &script("x", "keep;")).await, Err(Error::TooLarge(_))));
    assert!(matches!(directory.put_script(ann, &script("a\nb", "keep;")).await, Err(Error::Invalid(_))));
    directory.put_script(ann, &script("0", "stop;")).await.expect("replacing is allowed at the limit");
    directory.activate_script(ann, Some("0")).await.expect("activated");
    directory.delete_account(ann).await.expect("deleted");
    assert_eq!(directory.scripts(ann).await.expect("lists"), []);
    assert_eq!(directory.active_script(ann).await.expect("reads"), None);
    assert!(matches!(directory.put_script(ann, &script("x", "keep;")).await, Err(Error::NotFound(_))));
}

#[tokio::test]
async fn domain_has_scripts_around_those_of_accounts() {
    let directory = two_domains().await;
    let name = "a.example".parse().expect("valid");
    let domain = directory.domain(&name).await.expect("reads").expect("exists").id;
    assert_eq!(*directory.domain_scripts(domain).await.expect("reads"), DomainScripts::default());
    for (name, text) in [("first", "keep;"), ("last", "stop;"), ("none", "stop;")] {
        directory.put_script(domain, &script(name, text)).await.expect("stored");
    }
    directory.activate_domain_script(domain, ScriptStage::Before, Some("first")).await.expect("activated");
    directory.activate_domain_script(domain, ScriptStage::After, Some("last")).await.expect("activated");
    let before = Some(script("first", "keep;"));
    let after = Some(script("last", "stop;"));
    assert_eq!(*directory.domain_scripts(domain).await.expect("reads"), DomainScripts { before, after });
    let listed = directory.scripts(domain).await.expect("lists");
    let active: Vec<_> = listed.iter().map(|one| (one.is_active, one.is_active_after)).collect();
    assert_eq!(active, [(true, false), (false, true), (false, false)]);
    assert!(matches!(directory.delete_script(domain, "last").await, Err(Error::Invalid(_))));
    directory.delete_script(domain, "none").await.expect("deleted");
    let ann = account(&directory, "ann@a.example").await.id;
    assert_eq!(directory.scripts(ann).await.expect("lists"), []);
}
