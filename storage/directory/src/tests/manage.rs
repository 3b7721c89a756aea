//! Create, change, list and delete domains, accounts and aliases.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use sterna_storage_kv::record::Record;
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_kv::{
    CLEAR_RANGE_KEYS, Database, LocalConfig, LocalEngine, MemoryEngine, RangeOptions, Transaction, data_loss,
};
use sterna_storage_types::{Error, Result, Secret, Timestamp};

use super::fixture::*;
use crate::domains::domain::{ALIAS_DOMAINS, DKIM_KEYS, MAIL_RULES};
use crate::mail_rule::MAIL_RULE_OCTETS;
use crate::model::account::ACCOUNT_NAME_OCTETS;
use crate::store::{DIRECTORY_RECORD_OCTETS, SKIPPED_IDS};
use crate::tables::ADDRESSES;
use crate::{DkimAlgorithm, DkimKey, DkimOrigin, Domain};

fn is_taken<T>(result: Result<T>) -> bool {
    matches!(result, Err(Error::Exists(_)))
}

#[tokio::test]
async fn duplicate_names_and_addresses_are_rejected() {
    let directory = two_domains().await;
    account(&directory, "ann@a.example").await;
    alias(&directory, "sales@a.example", &["ann@a.example"]).await;
    directory.create_alias_domain(&name("c.example"), &name("a.example")).await.expect("created");
    assert!(is_taken(directory.create_domain(NewDomain::named(name("C.example"))).await));
    assert!(is_taken(directory.create_alias_domain(&name("b.example"), &name("a.example")).await));
    for at in ["ANN@a.example", "Sales@a.example"] {
        assert!(is_taken(directory.create_account(NewAccount::at(address(at)), async |_, _| Ok(())).await));
        let alias = Alias::new(address(at), addresses(&["x@else.example"]));
        assert!(is_taken(directory.create_alias(&alias).await));
    }
    let elsewhere =
        directory.create_account(NewAccount::at(address("x@else.example")), async |_, _| Ok(())).await;
    assert!(matches!(elsewhere, Err(Error::NotFound(_))));
    let further = directory.create_account(NewAccount::at(address("x@c.example")), async |_, _| Ok(())).await;
    assert!(matches!(further, Err(Error::Invalid(_))), "an alias domain has no accounts of its own");
}

#[tokio::test]
async fn account_is_created_after_its_mailboxes() {
    let directory = two_domains().await;
    let made = parking_lot::Mutex::new(Vec::new());
    let new = NewAccount::at(address("ann@a.example"));
    let refused = directory.create_account(new.clone(), async |_, _| Err(Error::Closed)).await;
    assert!(matches!(refused, Err(Error::Closed)));
    let first = async |id, domain| {
        made.lock().push((id, domain));
        Ok(())
    };
    let ann = directory.create_account(new.clone(), first).await.expect("created");
    assert_eq!(*made.lock(), [(ann.id, ann.domain)]);
    let again = directory.create_account(new, async |_, _| panic!("mailboxes created for an address in use"));
    assert!(matches!(again.await, Err(Error::Exists(_))));
}

#[tokio::test]
async fn account_creation_skips_used_ids() {
    let directory = two_domains().await;
    let offered = parking_lot::Mutex::new(Vec::new());
    let first = async |id, _| {
        let mut offered = offered.lock();
        offered.push(id);
        if offered.len() < 3 { Err(Error::Exists("account".into())) } else { Ok(()) }
    };
    let ann = directory.create_account(NewAccount::at(address("ann@a.example")), first).await.expect("made");
    let offered = offered.into_inner();
    assert_eq!((offered.len(), offered.last()), (3, Some(&ann.id)));
    let always = async |_, _| Err(Error::Exists("account".into()));
    let refused = directory.create_account(NewAccount::at(address("bob@a.example")), always).await;
    assert!(is_taken(refused), "the number of attempts is limited");
}

#[tokio::test]
async fn account_creation_fails_if_domain_was_replaced() {
    let directory = two_domains().await;
    let first = async |_, _| {
        directory.delete_domain(&name("b.example")).await?;
        directory.create_domain(NewDomain::named(name("b.example"))).await.map(drop)
    };
    let made = directory.create_account(NewAccount::at(address("ann@b.example")), first).await;
    assert!(matches!(made, Err(Error::NotFound(_))), "{made:?}");
}

#[tokio::test]
async fn deleted_ids_are_never_reused() {
    let (directory, database) = empty().await;
    let domain = directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    let first = account(&directory, "ann@a.example").await;
    directory.delete_account(first.id).await.expect("deleted");
    let second = account(&directory, "ann@a.example").await;
    directory.delete_account(second.id).await.expect("deleted");
    directory.delete_domain(&name("a.example")).await.expect("deleted");
    drop(directory);
    let directory = Directory::open(database).await.expect("opens");
    let again = directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    let third = account(&directory, "ann@a.example").await;
    assert!(first.id < second.id && second.id < third.id && domain.id < again.id);
    let deleted = directory.deleted_accounts(None, 10).await.expect("lists");
    assert_eq!(deleted.iter().map(|deleted| deleted.id).collect::<Vec<_>>(), [first.id, second.id]);
    let domains = directory.deleted_domains().await.expect("lists");
    assert_eq!(domains.iter().map(|(id, _)| *id).collect::<Vec<_>>(), [domain.id]);
    directory.forget_deleted_account(first.id).await.expect("forgets");
    assert_eq!(directory.deleted_accounts(None, 10).await.expect("lists").len(), 1);
    directory.forget_deleted_domain(domain.id).await.expect("forgets");
    assert!(directory.deleted_domains().await.expect("lists").is_empty());
}

#[tokio::test]
async fn domain_with_many_aliases_is_deleted() {
    const MANY: usize = CLEAR_RANGE_KEYS + 1;
    let folder = tempfile::tempdir().expect("a temporary folder");
    let local = LocalConfig { path: folder.path().into(), ..LocalConfig::default() };
    let database = Database::new(LocalEngine::open(local).await.expect("opens"));
    let directory = Directory::open(database.clone()).await.expect("opens");
    let domain = directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    alias(&directory, "sales@a.example", &["x@else.example"]).await;
    let one = ADDRESSES.key(domain.id, "sales");
    let fill = async |tx: &mut Transaction| {
        let value = tx.get(&one).await?.expect("the alias exists");
        (0..MANY)
            .for_each(|number| tx.set(ADDRESSES.key(domain.id, &format!("sales{number}")), value.clone()));
        Ok(())
    };
    database.run(fill).await.expect("fills");
    assert_eq!(recipients(&directory, "sales7@a.example").await, ">x@else.example");
    directory.delete_domain(&name("a.example")).await.expect("deleted");
    assert_eq!(recipients(&directory, "sales8@a.example").await, "not local");
    let left =
        database.begin().range(ADDRESSES.of(domain.id).range(), RangeOptions::default()).collect().await;
    assert_eq!(left.expect("reads").len(), 0);
    drop(directory);
    database.close().await;
}

#[tokio::test]
async fn domain_with_accounts_cannot_be_deleted() {
    let directory = two_domains().await;
    let ann = account(&directory, "ann@a.example").await;
    alias(&directory, "sales@a.example", &["ann@a.example"]).await;
    directory.create_alias_domain(&name("c.example"), &name("a.example")).await.expect("created");
    assert!(matches!(directory.delete_domain(&name("a.example")).await, Err(Error::Invalid(_))));
    assert_eq!(recipients(&directory, "ann@c.example").await, "ann@a.example");
    directory.delete_account(ann.id).await.expect("deleted");
    assert_eq!(recipients(&directory, "ann@a.example").await, "unknown");
    directory.delete_domain(&name("a.example")).await.expect("deleted");
    for to in ["ann@a.example", "ann@c.example", "sales@a.example"] {
        assert_eq!(recipients(&directory, to).await, "not local", "{to}");
    }
    assert_eq!(directory.settings().await.expect("reads").default_domain, None);
    directory.create_domain(NewDomain::named(name("c.example"))).await.expect("the name is free");
}

#[tokio::test]
async fn login_accepts_address_or_default_domain_name() {
    let directory = two_domains().await;
    let ann = account(&directory, "ann@a.example").await;
    alias(&directory, "sales@a.example", &["ann@a.example"]).await;
    directory.create_alias_domain(&name("c.example"), &name("a.example")).await.expect("created");
    for (login, found) in [
        ("ann", true),
        ("ANN", true),
        ("ann@a.example", true),
        ("Ann@C.example", true),
        ("sales@a.example", false),
        ("ann@b.example", false),
        ("@a.example", false),
        ("", false),
        ("ann\0", false),
    ] {
        let account = directory.account_by_login(login).await.expect("reads");
        assert_eq!(account.map(|account| account.id), found.then_some(ann.id), "{login:?}");
    }
}

#[tokio::test]
async fn account_update_keeps_id_and_validates_fields() {
    let directory = two_domains().await;
    let ann = account(&directory, "ann@a.example").await;
    let update = |account: &mut Account| {
        account.id = sterna_storage_types::AccountId(99);
        account.address = address("eve@a.example");
        account.name = "Ann".into();
        account.quota_octets = Some(5);
        Ok(())
    };
    let updated = directory.update_account(ann.id, update).await.expect("updated");
    assert_eq!((updated.id, &updated.address, updated.name.as_str()), (ann.id, &ann.address, "Ann"));
    let itself = |account: &mut Account| {
        account.forward = addresses(&["ANN@a.example"]);
        Ok(())
    };
    assert!(matches!(directory.update_account(ann.id, itself).await, Err(Error::Invalid(_))));
    let control = |account: &mut Account| {
        account.name = "a\r\nb".into();
        Ok(())
    };
    assert!(matches!(directory.update_account(ann.id, control).await, Err(Error::Invalid(_))));
    let none = directory.create_alias(&Alias::new(address("x@a.example"), Vec::new())).await;
    assert!(matches!(none, Err(Error::Invalid(_))));
}

#[tokio::test]
async fn directory_lists_are_paged() {
    let directory = two_domains().await;
    for local_part in ["dan", "ann", "cyd", "bob"] {
        account(&directory, &format!("{local_part}@a.example")).await;
        alias(&directory, &format!("{local_part}-alias@a.example"), &["x@else.example"]).await;
    }
    let mut after = None;
    let mut seen = Vec::new();
    loop {
        let page = directory.accounts(&name("a.example"), after.as_deref(), 3).await.expect("lists");
        seen.push(
            page.items.iter().map(|account| account.address.local_part().to_owned()).collect::<Vec<_>>(),
        );
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    assert_eq!(seen, [vec!["ann", "bob", "cyd"], vec!["dan"]]);
    let aliases = directory.aliases(&name("a.example"), Some("bob"), 10).await.expect("lists").items;
    assert_eq!(aliases.len(), 3, "bob-alias, cyd-alias, dan-alias");
    let domains = directory.domains(Some(&name("a.example")), 10).await.expect("lists");
    assert_eq!(domains.items.iter().map(|domain| domain.name.to_string()).collect::<Vec<_>>(), ["b.example"]);
    assert_eq!(domains.next, None);
}

/// Listing accounts may have to skip many aliases. It must not read them all in one transaction, because on
/// FoundationDB a transaction lasts five seconds at most.
#[tokio::test]
async fn page_among_many_others_needs_no_long_transaction() {
    let reads = Arc::<AtomicUsize>::default();
    let is_counted = Arc::<AtomicBool>::default();
    let done = reads.clone();
    let counts = is_counted.clone();
    let engine = InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |call| {
        match call {
            EngineCall::ReadVersion => done.store(0, Ordering::SeqCst),
            _ if done.fetch_add(1, Ordering::SeqCst) >= 10 && counts.load(Ordering::SeqCst) => {
                return Err(Error::TooOld);
            }
            _ => {}
        }
        Ok(())
    });
    let directory = Directory::open(Database::new(engine)).await.expect("opens");
    directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    for number in 0..100 {
        alias(&directory, &format!("a{number}@a.example"), &["x@else.example"]).await;
    }
    account(&directory, "zoe@a.example").await;
    is_counted.store(true, Ordering::SeqCst);
    let page = directory.accounts(&name("a.example"), None, 3).await.expect("lists");
    assert_eq!(page.items.len(), 1);
}

#[tokio::test]
async fn dkim_private_keys_are_never_printed() {
    let directory = two_domains().await;
    let key = |selector: &str| DkimKey {
        selector: selector.into(),
        algorithm: DkimAlgorithm::Ed25519Sha256,
        private_key: Secret::new(b"very private".to_vec()),
        public_key: b"public".to_vec(),
        origin: DkimOrigin::Generated,
        created: Timestamp::now(),
    };
    let add = |selector: &'static str| {
        move |domain: &mut Domain| {
            domain.dkim.push(key(selector));
            Ok(())
        }
    };
    let domain = directory.update_domain(&name("a.example"), add("s1")).await.expect("updated");
    assert_eq!(domain.dkim[0].private_key.expose(), b"very private");
    assert!(!format!("{domain:?}").contains(&format!("{:?}", b"very private")));
    assert!(is_taken(directory.update_domain(&name("a.example"), add("s1")).await));
    let bad = directory.update_domain(&name("a.example"), add("no selector")).await;
    assert!(matches!(bad, Err(Error::Invalid(_))));
}

#[test]
fn arbitrary_directory_records_never_panic() {
    use proptest::prelude::*;

    use crate::records::{AccountRecord, AddressRecord, DomainRecord, NameRecord};
    proptest!(|(octets: Vec<u8>)| {
        // Decoding must terminate for any value, and a decoded record must not be longer than the input when
        // it is encoded again.
        if let Ok(record) = NameRecord::decode(&octets) {
            prop_assert!(record.encode().len() <= octets.len());
        }
        let _ = (AccountRecord::decode(&octets).is_ok(), DomainRecord::decode(&octets).is_ok());
        let _ = AddressRecord::decode(&octets).is_ok();
    });
}

#[tokio::test]
async fn oversized_domain_or_account_is_rejected() {
    let directory = two_domains().await;
    let ann = account(&directory, "ann@a.example").await;
    let named = |octets: usize| {
        move |account: &mut Account| {
            account.name = "x".repeat(octets);
            Ok(())
        }
    };
    directory.update_account(ann.id, named(ACCOUNT_NAME_OCTETS)).await.expect("fits");
    let refused = directory.update_account(ann.id, named(ACCOUNT_NAME_OCTETS + 1)).await;
    assert!(matches!(refused, Err(Error::Invalid(_))));

    let keys = |count: usize, octets: usize| {
        move |domain: &mut Domain| {
            let key = |number: usize| DkimKey {
                selector: format!("s{number}"),
                algorithm: DkimAlgorithm::Ed25519Sha256,
                private_key: Secret::new(vec![0; octets]),
                public_key: b"public".to_vec(),
                origin: DkimOrigin::Generated,
                created: Timestamp::now(),
            };
            domain.dkim = (0..count).map(key).collect();
            Ok(())
        }
    };
    let a = name("a.example");
    directory.update_domain(&a, keys(DKIM_KEYS, 100)).await.expect("fits");
    let rules = |count: usize| {
        move |domain: &mut Domain| {
            let longest = format!("junk header {}", "x".repeat(MAIL_RULE_OCTETS - 12));
            domain.rules = vec![longest.parse().expect("a rule"); count];
            Ok(())
        }
    };
    let full = directory.update_domain(&a, rules(MAIL_RULES)).await.expect("fits");
    assert_eq!(full.rules.len(), MAIL_RULES);
    let too_many = directory.update_domain(&a, rules(MAIL_RULES + 1)).await;
    assert!(matches!(too_many, Err(Error::TooLarge(_))));
    let too_many = directory.update_domain(&a, keys(DKIM_KEYS + 1, 100)).await;
    assert!(matches!(too_many, Err(Error::TooLarge(_))));
    let too_long = directory.update_domain(&a, keys(1, DIRECTORY_RECORD_OCTETS)).await;
    assert!(matches!(too_long, Err(Error::TooLarge(_))));

    for number in 0..ALIAS_DOMAINS {
        directory.create_alias_domain(&name(&format!("n{number}.example")), &a).await.expect("created");
    }
    let one_more = directory.create_alias_domain(&name("one-more.example"), &a).await;
    assert!(matches!(one_more, Err(Error::TooLarge(_))));
    directory.create_alias_domain(&name("one-more.example"), &name("b.example")).await.expect("other domain");
}

#[tokio::test]
async fn directory_skips_ids_after_data_loss() {
    let (directory, database) = empty().await;
    directory.create_domain(NewDomain::named(name("a.example"))).await.expect("created");
    let before = account(&directory, "ann@a.example").await.id;
    data_loss::record_data_loss(&database).await.expect("commits");
    let directory = Directory::open(database.clone()).await.expect("opens");
    directory.skip_lost_ids().await.expect("skips");
    let after = account(&directory, "bob@a.example").await.id;
    assert!(after.0 > before.0 + SKIPPED_IDS);
    directory.skip_lost_ids().await.expect("nothing to do");
    assert_eq!(account(&directory, "cai@a.example").await.id.0, after.0 + 1);
    let later = directory.accounts_by_id(Some(before), 10).await.expect("lists");
    assert_eq!(later.iter().map(|account| account.id.0).collect::<Vec<_>>(), [after.0, after.0 + 1]);
}
