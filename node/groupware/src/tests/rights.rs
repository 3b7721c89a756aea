//! What sharees, proxies, members and other customers can reach.

use sterna_gateway_calendar::time::Range;
use sterna_storage_directory::NewGroup;
use sterna_storage_mail::mailstore::{AclChange, Grantee, Rights, RightsChange};

use super::{MEETING, outcome, text};
use crate::CollectionKind::{AddressBook, Calendar, Inbox};
use crate::testing::{Fixture, event};
use crate::{
    ChangesSince, CollectionChange, Conditions, Deletion, Level, Put, Result, Scope, Select, Sending, Share,
    Transfer, property,
};

const SECRET: &str = "SUMMARY:Dentist\nCLASS:PRIVATE\n";

#[tokio::test]
async fn each_level_allows_only_its_actions() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { groupware, ann, bob, eve, .. } = &it;
    let key = it.calendar(*ann).await;
    let scope = Scope::Collection(key);
    // Busy periods, read, sync, add, overwrite a private event, invite, delete, list the shares.
    for (user, level, expected) in [
        (eve, None, "NotFound NotFound NotFound NotFound NotFound NotFound NotFound NotFound"),
        (bob, None, "ok NotFound NotFound NotFound NotFound NotFound NotFound NotFound"),
        (bob, Some(Level::FreeBusy), "ok NotFound NotFound NotFound NotFound NotFound NotFound NotFound"),
        (bob, Some(Level::Read), "ok ok ok Denied Denied Denied Denied Denied"),
        (bob, Some(Level::Write), "ok ok ok ok Denied Denied ok Denied"),
        (bob, Some(Level::Delegate), "ok ok ok ok ok ok ok Denied"),
        (bob, None, "ok NotFound NotFound NotFound NotFound NotFound NotFound NotFound"),
        (ann, None, "ok ok ok ok ok ok ok ok"),
    ] {
        it.put(*ann, key, "plain", &event("plain", "")).await?;
        it.put(*ann, key, "secret", &event("secret", SECRET)).await?;
        it.share(key, *bob, level).await;
        let outcomes = [
            outcome(groupware.busy_periods(*user, scope, Range::ALL).await),
            outcome(groupware.item(*user, key, "plain", true).await),
            outcome(groupware.sync(*user, key, None, 10).await),
            outcome(it.put(*user, key, "new", &event("new", "")).await),
            outcome(it.put(*user, key, "secret", &event("secret", "")).await),
            outcome(it.put(*user, key, "meeting", &event("meeting", MEETING)).await),
            outcome(it.remove(*user, key, "plain").await),
            outcome(groupware.shares(*user, key).await),
        ];
        assert_eq!(outcomes.join(" "), expected, "{level:?}");
    }
    Ok(())
}

#[tokio::test]
async fn private_events_show_only_their_times() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { ann, bob, .. } = it;
    let key = it.calendar(ann).await;
    let stored = it.put(ann, key, "secret", &event("secret", SECRET)).await?.item;
    it.share(key, bob, Some(Level::Write)).await;
    let masked = it.groupware.item(bob, key, "secret", true).await?;
    assert!(!text(&masked).contains("Dentist") && text(&masked).contains("DTSTART:21000301T100000Z"));
    assert!(masked.etag != stored.etag && masked.size_octets == text(&masked).len());
    let page = it.groupware.sync(bob, key, None, 10).await?;
    assert_eq!(page.changed[0].etag, masked.etag);
    let search = || it.names(bob, Scope::Account(ann, Calendar), Select::Text("dentist".into()));
    assert!(search().await?.is_empty());
    assert_eq!(outcome(it.remove(bob, key, "secret").await), "Denied");
    assert_eq!(outcome(it.put(bob, key, "own", &event("own", SECRET)).await), "Denied");
    let busy = it.groupware.busy_periods(bob, Scope::Account(ann, Calendar), Range::ALL).await?;
    assert_eq!(busy.len(), 1);

    it.share(key, bob, Some(Level::Delegate)).await;
    assert_eq!(search().await?, ["secret"]);
    assert_eq!(outcome(it.groupware.sync(bob, key, Some(&page.token), 10).await), "InvalidToken");
    Ok(())
}

#[tokio::test]
async fn only_delegates_of_active_owners_send() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { ann, bob, .. } = it;
    let key = it.calendar(ann).await;
    it.put(ann, key, "meeting", &event("meeting", MEETING)).await?;
    it.share(key, bob, Some(Level::Write)).await;
    assert_eq!(outcome(it.remove(bob, key, "meeting").await), "Denied");
    let octets = event("silent", MEETING).into_bytes();
    let put = Put {
        name: "silent",
        octets: &octets,
        conditions: &Conditions::default(),
        sending: Sending::Nothing,
    };
    assert_eq!(outcome(it.groupware.put(bob, key, put).await), "Denied");

    it.share(key, bob, Some(Level::Delegate)).await;
    it.update(ann, |account| account.enabled = false).await;
    assert_eq!(outcome(it.remove(bob, key, "meeting").await), "Denied");
    assert_eq!(outcome(it.groupware.item(bob, key, "meeting", false).await), "ok");
    it.update(bob, |account| account.enabled = false).await;
    assert_eq!(outcome(it.groupware.item(bob, key, "meeting", false).await), "NotFound");
    Ok(())
}

#[tokio::test]
async fn move_gains_no_right_on_meeting() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { ann, bob, .. } = it;
    let from = it.calendar(ann).await;
    let to = it.new_calendar(ann, ann, "other").await?;
    it.put(ann, from, "one", &event("one", MEETING)).await?;
    it.share(to, bob, Some(Level::Delegate)).await;
    let conditions = &Conditions::default();
    let transfer = Transfer { from, name: "one", conditions, to, to_name: "one", overwrites: false };
    for (level, expected) in [(Level::Write, "Denied"), (Level::Delegate, "ok")] {
        it.share(from, bob, Some(level)).await;
        assert_eq!(outcome(it.groupware.move_item(bob, transfer).await), expected);
    }
    Ok(())
}

#[tokio::test]
async fn sharee_has_own_view_and_only_hides() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { ann, bob, .. } = it;
    let key = it.calendar(ann).await;
    it.share(key, bob, Some(Level::Read)).await;
    it.share(it.address_book(ann).await, bob, Some(Level::Read)).await;
    assert_eq!(it.titles(bob, AddressBook).await?, ["Contacts", "Contacts (ann@a.example)", "a.example"]);
    let state = it.groupware.states(bob, ann, Calendar).await?.collections;
    let properties = vec![(property::NAME.to_owned(), Some("Boss".to_owned()))];
    it.groupware.change_collection(bob, key, &CollectionChange { properties, ..Default::default() }).await?;
    assert_eq!(it.titles(bob, Calendar).await?, ["Calendar", "Tasks", "Boss"]);
    assert_eq!(it.groupware.collection_changes(bob, ann, Calendar, &state).await?.updated, [key.id]);
    let name = it.groupware.collection(bob, key).await?.home_name;
    assert_eq!(it.groupware.collection_named(bob, bob, Calendar, &name).await?.key, key);

    it.groupware.delete_collection(bob, key, Deletion::IfEmpty).await?;
    assert_eq!(it.titles(bob, Calendar).await?, ["Calendar", "Tasks"]);
    assert_eq!(it.titles(ann, Calendar).await?, ["Calendar", "Tasks"]);
    assert_eq!(outcome(it.groupware.collection_named(bob, bob, Calendar, &name).await), "NotFound");
    it.share(key, bob, Some(Level::Write)).await;
    assert_eq!(it.titles(bob, Calendar).await?.len(), 3);
    Ok(())
}

#[tokio::test]
async fn sharee_gets_changes_of_its_collections_only() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { ann, bob, .. } = it;
    let shared = it.calendar(ann).await;
    let other = it.new_calendar(ann, ann, "other").await?;
    it.share(shared, bob, Some(Level::Read)).await;
    let state = it.groupware.states(bob, ann, Calendar).await?.objects;
    let since = ChangesSince { kind: Calendar, state: &state, limit: 10 };
    let seen = it.put(ann, shared, "seen", &event("seen", "")).await?.item.id;
    let unseen = it.put(ann, other, "unseen", &event("unseen", "")).await?.item.id;
    assert_eq!(it.groupware.object_changes(bob, ann, since).await?.created, [seen]);
    for select in [Select::Ids(vec![unseen]), Select::Uid("unseen".into())] {
        assert!(it.names(bob, Scope::Account(ann, Calendar), select.clone()).await?.is_empty());
        assert!(it.names(bob, Scope::Collection(shared), select).await?.is_empty());
    }
    it.share(other, bob, Some(Level::Read)).await;
    assert_eq!(outcome(it.groupware.object_changes(bob, ann, since).await), "InvalidToken");
    Ok(())
}

#[tokio::test]
async fn proxies_reach_later_calendars_but_no_contacts() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { ann, bob, .. } = it;
    it.groupware.set_proxies(ann, Level::Read, &[Grantee::Account(bob)]).await?;
    it.new_calendar(ann, ann, "later").await?;
    let count = async |kind| it.groupware.collections(bob, ann, kind).await.expect("lists").len();
    assert_eq!([count(Calendar).await, count(AddressBook).await, count(Inbox).await], [3, 0, 0]);
    assert_eq!(it.titles(bob, Calendar).await?, ["Calendar", "Tasks"]);
    it.groupware.set_proxies(ann, Level::Delegate, &[Grantee::Account(bob)]).await?;
    assert_eq!(count(Inbox).await, 1);
    assert_eq!(it.groupware.proxy_for(bob).await?[0].1, Level::Delegate);
    it.groupware.set_proxies(ann, Level::Delegate, &[]).await?;
    assert_eq!(count(Calendar).await, 0);
    Ok(())
}

#[tokio::test]
async fn mail_shares_reach_only_calendars_of_teams() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { ann, bob, .. } = it;
    let key = it.calendar(ann).await;
    let rights = RightsChange::Replace(Rights::ALL);
    let change = AclChange { grantee: Grantee::Account(bob), is_negative: false, rights };
    it.store.mail().change_all_acls(ann, change).await?;
    assert_eq!(outcome(it.groupware.collection(bob, key).await), "NotFound");
    assert_eq!(outcome(it.new_calendar(bob, ann, "team").await), "Denied");
    it.update(ann, |account| account.shared = true).await;
    it.new_calendar(bob, ann, "team").await?;
    assert_eq!(it.titles(bob, Calendar).await?.len(), 5);
    Ok(())
}

#[tokio::test]
async fn group_shares_follow_members_and_grant_no_more() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { ann, bob, .. } = it;
    let key = it.calendar(ann).await;
    let [group, owner, member] =
        ["team@a.example", "ann@a.example", "bob@a.example"].map(|text| text.parse().expect("an address"));
    let new = NewGroup { address: group, is_list: false, owners: vec![owner] };
    let group = it.directory.create_group(new).await?.address;
    let grantee = it.groupware.grantees_at(ann, &group).await?[0];
    let rights = Level::Read.rights().union(Rights::ADMINISTER);
    it.groupware.share(ann, key, &[Share { grantee, rights }]).await?;
    let members = [member];
    it.directory.add_group_members(&group, &members).await?;
    let to_self = |level: Level| [Share { grantee: Grantee::Account(bob), rights: level.rights() }];
    assert_eq!(outcome(it.groupware.share(bob, key, &to_self(Level::Delegate)).await), "Denied");
    assert_eq!(outcome(it.groupware.share(bob, key, &to_self(Level::FreeBusy)).await), "ok");
    it.directory.remove_group_members(&group, &members).await?;
    assert_eq!(outcome(it.groupware.collection(bob, key).await), "NotFound");
    Ok(())
}

#[tokio::test]
async fn other_customer_finds_and_gets_nothing() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { ann, eve, .. } = it;
    let key = it.calendar(ann).await;
    let rights = Level::Read.rights();
    it.groupware.share(ann, key, &[Share { grantee: Grantee::Domain, rights }]).await?;
    let foreign = Share { grantee: Grantee::Account(eve), rights };
    assert_eq!(outcome(it.groupware.share(ann, key, &[foreign]).await), "Invalid");
    for address in ["ann@a.example", "missing@a.example"] {
        let parsed = address.parse().expect("an address");
        assert_eq!(outcome(it.groupware.grantees_at(eve, &parsed).await), "Denied");
        assert!(it.groupware.principal_at(eve, &parsed).await?.is_none());
    }
    assert!(it.groupware.collections(eve, ann, Calendar).await?.is_empty());
    assert_eq!(it.groupware.principals(eve).await?.entries().count(), 1);
    assert_eq!(it.titles(eve, Calendar).await?, ["Calendar", "Tasks"]);
    let busy = it.groupware.busy_periods(eve, Scope::Account(ann, Calendar), Range::ALL).await;
    assert_eq!(outcome(busy), "NotFound");
    let book = it.groupware.collection_named(ann, ann, AddressBook, "directory").await?.key;
    assert_eq!(outcome(it.names(eve, Scope::Collection(book), Select::All).await), "NotFound");
    assert_eq!(outcome(it.groupware.sync(eve, book, None, 10).await), "NotFound");
    assert_eq!(it.names(eve, Scope::Account(eve, AddressBook), Select::All).await?.len(), 1);
    assert!(it.names(eve, Scope::Account(ann, AddressBook), Select::All).await?.is_empty());
    Ok(())
}

#[tokio::test]
async fn member_with_right_renames_and_deletes_for_all() -> Result<()> {
    for (letters, renamed, left) in [("lrwite", "team", 3), ("lrx", "Shifts", 2), ("lra", "Shifts", 2)] {
        let it = Fixture::new().await;
        let Fixture { ann, bob, .. } = it;
        let key = it.new_calendar(ann, ann, "team").await?;
        it.update(ann, |account| account.shared = true).await;
        let rights = RightsChange::Replace(letters.parse().expect("rights"));
        let change = AclChange { grantee: Grantee::Account(bob), is_negative: false, rights };
        it.store.mail().change_all_acls(ann, change).await?;
        let set = [(property::NAME, "Shifts (ann@a.example)"), (property::COLOR, "red")];
        let properties = set.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).to_vec();
        it.groupware
            .change_collection(bob, key, &CollectionChange { properties, ..Default::default() })
            .await?;
        let common = it.groupware.collection(ann, key).await?;
        assert_eq!((common.title(), common.property(property::COLOR)), (renamed, None));
        assert_eq!(it.groupware.collection(bob, key).await?.title(), set[0].1);
        it.groupware.delete_collection(bob, key, Deletion::WithObjects(Sending::Scheduled)).await?;
        assert_eq!(it.titles(ann, Calendar).await?.len(), left);
    }
    Ok(())
}

#[tokio::test]
async fn states_show_nothing_without_right() -> Result<()> {
    let it = Fixture::new().await;
    let Fixture { ann, bob, .. } = it;
    let key = it.calendar(ann).await;
    let before = it.groupware.states(bob, ann, Calendar).await?;
    it.put(ann, key, "one", &event("one", "")).await?;
    assert_eq!(it.groupware.states(bob, ann, Calendar).await?, before);
    let changes = it.groupware.collection_changes(bob, ann, Calendar, &before.collections).await;
    assert_eq!(outcome(changes), "InvalidToken");
    Ok(())
}

#[tokio::test]
async fn listing_keeps_memory_and_company_book() -> Result<()> {
    let it = Fixture::new().await;
    let calendars = it.groupware.home(it.ann, Calendar).await?;
    assert!(calendars[0]._memory.as_ref().is_some_and(|memory| memory.0.octets() > 0));
    let book = it.groupware.collection_named(it.ann, it.ann, AddressBook, "directory").await?.key;
    assert_eq!(outcome(it.groupware.delete_collection(it.ann, book, Deletion::IfEmpty).await), "Denied");
    assert_eq!(it.titles(it.ann, AddressBook).await?, ["Contacts", "a.example"]);
    Ok(())
}
