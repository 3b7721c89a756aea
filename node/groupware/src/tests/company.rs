//! The company's address book, and principals.

use sterna_storage_directory::{Alias, EntryKind};

use super::outcome;
use crate::CollectionKind::AddressBook;
use crate::testing::{Fixture, card, service};
use crate::{COMPANY_BOOK, ChangesSince, CollectionKey, Result, Scope, Select};

#[tokio::test]
async fn another_node_syncs_only_changed_cards() -> Result<()> {
    let it = Fixture::new().await;
    let key = CollectionKey { owner: it.ann, id: COMPANY_BOOK };
    let first = it.groupware.sync(it.ann, key, None, 1).await?;
    let second = it.groupware.sync(it.ann, key, Some(&first.token), 1).await?;
    assert!(first.has_more && !second.has_more);
    assert_eq!(outcome(it.put(it.ann, key, "new", &card("new", "New")).await), "Denied");

    it.update(it.ann, |account| account.title = "Chief".to_owned()).await;
    it.update(it.bob, |account| account.hidden = true).await;
    let other = service(it.store.mail(), &it.directory);
    let changes = other.sync(it.ann, key, Some(&second.token), 10).await?;
    assert_eq!(changes.changed.len(), 1);
    assert_eq!(changes.changed[0].name, first.changed[0].name);
    assert_eq!(changes.removed, [second.changed[0].name.clone()]);
    assert_eq!(it.groupware.collection(it.ann, key).await?.token, changes.token);
    let found = it.names(it.ann, Scope::Collection(key), Select::Text("chief".into())).await?;
    assert_eq!(found, [first.changed[0].name.clone()]);
    assert_eq!(outcome(other.sync(it.ann, key, Some("1-1"), 10).await), "InvalidToken");
    Ok(())
}

#[tokio::test]
async fn full_company_book_is_reported() -> Result<()> {
    let mut it = Fixture::new().await;
    for number in 0..110 {
        it.account(&format!("user{number}@a.example")).await;
    }
    let domain = it.directory.account(it.ann).await?.expect("exists").domain;
    let whole = it.groupware.read_book(domain).await?.0;
    for (limit, percent) in [(whole.octets * 2, 50), (whole.octets - 1, 99), (whole.octets / 2, 100)] {
        it.groupware.book_octets = limit;
        assert_eq!(it.groupware.measure_book(domain).await?, percent);
        let book = it.groupware.read_book(domain).await?.0;
        assert_eq!(book.entries().count() < whole.entries().count(), percent == 100);
    }
    assert_eq!(it.groupware.company_book_percent(domain).await?, 100);
    Ok(())
}

#[tokio::test]
async fn unchanged_sync_cost_ignores_company_size() -> Result<()> {
    let it = Fixture::new().await;
    let key = CollectionKey { owner: it.ann, id: COMPANY_BOOK };
    let mut costs = Vec::new();
    for numbers in [0..1, 1..30] {
        for number in numbers {
            it.account(&format!("user{number}@a.example")).await;
        }
        let token = it.groupware.sync(it.ann, key, None, 100).await?.token;
        let mut least = u64::MAX;
        // The directory's own task may read in between.
        for _ in 0..3 {
            it.engine.take();
            assert_eq!(it.groupware.sync(it.ann, key, Some(&token), 100).await?.token, token);
            least = least.min(it.engine.take().keys_read);
        }
        costs.push(least);
    }
    assert_eq!(costs[0], costs[1]);
    Ok(())
}

#[tokio::test]
async fn account_changes_page_through_own_and_company_cards() -> Result<()> {
    let it = Fixture::new().await;
    let book = it.address_book(it.ann).await;
    let mut state = it.groupware.states(it.ann, it.ann, AddressBook).await?.objects;
    it.put(it.ann, book, "one", &card("one", "One")).await?;
    it.account("carl@a.example").await;
    it.update(it.bob, |account| account.enabled = false).await;
    let mut pages = Vec::new();
    for _ in 0..3 {
        let since = ChangesSince { kind: AddressBook, state: &state, limit: 1 };
        let page = it.groupware.object_changes(it.ann, it.ann, since).await?;
        pages.push((page.created.len(), page.destroyed.len(), page.has_more));
        state = page.state;
    }
    assert_eq!(pages, [(1, 0, true), (0, 1, true), (1, 0, false)]);
    assert_eq!(it.groupware.states(it.ann, it.ann, AddressBook).await?.objects, state);
    Ok(())
}

#[tokio::test]
async fn unlisted_principals_need_their_whole_address() -> Result<()> {
    let it = Fixture::new().await;
    let [address, target] =
        ["robert@a.example", "bob@a.example"].map(|text| text.parse().expect("an address"));
    let alias = Alias::new(address, vec![target]);
    it.directory.create_alias(&alias).await?;
    let bob = EntryKind::Person(it.bob);
    assert!(it.groupware.principals(it.ann).await?.entries().any(|entry| entry.kind == bob));
    it.groupware.config.store(crate::GroupwareConfig { has_calendars: true, list_principals: false });
    assert!(it.groupware.principals(it.ann).await?.entries().all(|entry| entry.kind != bob));
    assert_eq!(it.groupware.principal_at(it.ann, &alias.address).await?.map(|entry| entry.kind), Some(bob));
    assert_eq!(it.titles(it.ann, AddressBook).await?, ["Contacts"]);
    assert!(it.names(it.ann, Scope::Account(it.ann, AddressBook), Select::All).await?.is_empty());
    Ok(())
}

#[tokio::test]
async fn hidden_account_shows_no_details() -> Result<()> {
    let it = Fixture::new().await;
    let title = async |user| {
        let address = "bob@a.example".parse().expect("an address");
        it.groupware.principal_at(user, &address).await.expect("reads").expect("exists").title
    };
    it.update(it.bob, |account| account.title = "Chief".to_owned()).await;
    assert_eq!(title(it.ann).await, "Chief");
    it.update(it.bob, |account| account.hidden = true).await;
    assert_eq!([title(it.ann).await, title(it.bob).await], ["", "Chief"]);
    Ok(())
}
