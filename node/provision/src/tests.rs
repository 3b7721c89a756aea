//! Tests of plans against real stores in memory.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use sterna_gateway_login::{Authenticator, LoginConfig};
use sterna_node_api::GroupChange;
use sterna_node_config::{Config, LiveConfig};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::{
    DetailsChange, Directory, GroupSenders, Holder, LinkKind, Linked, NewDomain, NewGroup, Occupant,
    Precondition, interim_address,
};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_mail::queue::{Queue, QueueConfig};
use sterna_storage_types::{Address, Secret};
use tempfile::TempDir;

use crate::administration::{Actor, Administration};
use crate::changes::ENTRY_ALIASES;
use crate::{Entry, Guard, Problem, Provisioner, SenderRules, SyncSource, Wanted};

const USERS: usize = 4;
/// Few enough addresses that the users often want each other's.
const ADDRESSES: usize = 7;

fn address(number: usize) -> Address {
    format!("a{number}@a.example").parse().expect("an address")
}

struct Fixture {
    administration: Administration,
    provisioner: Provisioner,
    source: SyncSource,
    _folder: TempDir,
}

impl Fixture {
    async fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let database = Database::new(MemoryEngine::new());
        let directory = Directory::open(database.clone()).await.expect("opens");
        let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
        let bodies =
            BodyStore::open(database.clone(), objects, Secret::new([7; 32]), BodyStoreConfig::default());
        let bodies = Box::pin(bodies).await.expect("opens");
        let login = LoginConfig { hash_memory_kib: 64, hash_passes: 1, ..LoginConfig::default() };
        let administration = Administration {
            directory: directory.clone(),
            mail: MailStore::new(database.clone(), bodies.clone(), MailStoreConfig::default()),
            queue: Queue::open(database, bodies, QueueConfig::default()).await.expect("opens"),
            authenticator: Authenticator::new(directory.clone(), &login).expect("valid costs"),
            config: LiveConfig::fixed(Config::default()),
        };
        let domain = address(0).domain().clone();
        directory.create_domain(NewDomain::named(domain.clone())).await.expect("created");
        let source = SyncSource {
            name: "ldap".into(),
            domains: vec![domain],
            creates_inactive: false,
            group_senders: None,
            reserved_names: Vec::new(),
            revokes: true,
        };
        let provisioner = Provisioner::new(administration.clone(), None);
        Self { administration, provisioner, source, _folder: folder }
    }

    /// Runs a sync with these users, and a group of them all. Returns the problems of its plan.
    async fn sync(&self, users: &[Entry]) -> Vec<Problem> {
        let members = Some(users.iter().map(|user| user.id.clone()).collect());
        let group =
            Entry { id: "all".into(), address: Some(address(ADDRESSES)), members, ..Entry::default() };
        let wanted =
            Wanted { users: users.to_vec(), groups: vec![group], is_complete: true, ..Wanted::default() };
        let plan = self.provisioner.plan(&self.source, wanted).await.expect("a plan");
        let problems = plan.problems.clone();
        let outcome = self.provisioner.execute(Actor::AdminToken, &self.source, plan).await;
        assert_eq!(outcome.expect("runs").failed, []);
        problems
    }

    /// Returns the account of each id.
    async fn accounts(&self) -> BTreeMap<String, Holder> {
        let directory = self.provisioner.directory();
        let mut accounts = BTreeMap::new();
        for link in directory.links("ldap", LinkKind::Account, None, 100).await.expect("reads").items {
            accounts.insert(link.id, directory.holders(&[link.object]).await.expect("reads").remove(0));
        }
        accounts
    }

    async fn check(&self, users: &[Entry], problems: &[Problem], accounts: &BTreeMap<String, Holder>) {
        let directory = self.provisioner.directory();
        for (id, account) in accounts {
            assert_eq!(
                account.is_enabled,
                users.iter().any(|user| user.id == *id && !user.is_disabled),
                "{id}"
            );
            assert!(account.address.local_part().starts_with('a'), "{account:?}");
        }
        let is_sound =
            |user: &&Entry| !user.is_disabled && problems.iter().all(|one| one.entry != user.label);
        for user in users.iter().filter(is_sound) {
            let account = &accounts[&user.id];
            assert_eq!(user.address.as_ref(), Some(&account.address));
            for occupant in directory.occupants(&user.aliases).await.expect("reads") {
                let (Occupant::Object(owner) | Occupant::Alias { owner: Some(owner), .. }) = occupant else {
                    panic!("{occupant:?}");
                };
                assert_eq!(owner, account.object);
            }
        }
        let group = directory.group(&address(ADDRESSES)).await.expect("reads").expect("exists");
        let members = directory.group_members(&group, None, 100).await.expect("reads").items;
        let expected = users.iter().filter_map(|user| Some(accounts.get(&user.id)?.address.clone()));
        assert_eq!(
            BTreeSet::from_iter(members.into_iter().map(|one| one.address)),
            BTreeSet::from_iter(expected)
        );
    }
}

async fn follow(states: Vec<Vec<Entry>>) {
    let fixture = Fixture::new().await;
    let directory = fixture.provisioner.directory();
    let mut objects: BTreeMap<String, Linked> = BTreeMap::new();
    for users in states {
        let problems = fixture.sync(&users).await;
        let accounts = fixture.accounts().await;
        fixture.check(&users, &problems, &accounts).await;
        for (id, account) in &accounts {
            assert_eq!(*objects.entry(id.clone()).or_insert(account.object), account.object, "{id}");
        }
        assert_eq!(BTreeSet::from_iter(objects.values()).len(), objects.len());
        // The second run drops the aliases that have passed to other entries from their old links.
        fixture.sync(&users).await;
        assert_eq!(fixture.accounts().await, accounts);
        let version = directory.latest_version().await.expect("reads");
        fixture.sync(&users).await;
        assert_eq!(directory.latest_version().await.expect("reads"), version, "an unchanged run writes");
    }
}

fn users() -> impl Strategy<Value = Vec<Entry>> {
    let user = (0..ADDRESSES, prop::collection::vec(0..ADDRESSES, 0..2), prop::bool::weighted(0.15));
    prop::collection::vec(prop::option::weighted(0.85, user), USERS).prop_map(|users| {
        let entry = |(id, user): (usize, Option<(usize, Vec<usize>, bool)>)| {
            user.map(|(own, aliases, is_disabled)| Entry {
                id: id.to_string(),
                label: id.to_string(),
                address: Some(address(own)),
                aliases: aliases.into_iter().map(address).collect(),
                is_disabled,
                ..Entry::default()
            })
        };
        users.into_iter().enumerate().filter_map(entry).collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]
    #[test]
    fn each_user_keeps_its_own_account(states in prop::collection::vec(users(), 6)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(Box::pin(follow(states)));
    }
}

#[tokio::test]
async fn interrupted_swap_is_finished_alone() {
    let fixture = Fixture::new().await;
    let user = |id: usize, own| Entry { id: id.to_string(), address: Some(address(own)), ..Entry::default() };
    fixture.sync(&[user(0, 0), user(1, 1), user(2, 2)]).await;
    let Linked::Account(id) = fixture.accounts().await["0"].object else { panic!("an account") };
    let interim = interim_address(id, &address(0));
    fixture.provisioner.directory().rename_account(&address(0), &interim).await.expect("renamed");
    let wanted =
        Wanted { users: vec![user(0, 1), user(1, 0), user(2, 3)], is_complete: true, ..Wanted::default() };
    let plan = fixture.provisioner.plan(&fixture.source, wanted).await.expect("a plan");
    fixture
        .provisioner
        .execute(Actor::AdminToken, &fixture.source, plan.interrupted_part())
        .await
        .expect("runs");
    let addresses: Vec<Address> = fixture.accounts().await.into_values().map(|one| one.address).collect();
    assert_eq!(addresses, [1, 0, 2].map(address));
}

/// Syncs a group at each of the first addresses, whose entry names these senders. Returns the senders that each has.
async fn sync_groups(fixture: &Fixture, classes: &[Option<GroupSenders>]) -> Vec<GroupSenders> {
    let mut wanted = Wanted::default();
    for (number, class) in classes.iter().enumerate() {
        let senders = SenderRules { class: *class, ..SenderRules::default() };
        let id = number.to_string();
        wanted.groups.push(Entry { id, address: Some(address(number)), senders, ..Entry::default() });
    }
    let plan = fixture.provisioner.plan(&fixture.source, wanted).await.expect("a plan");
    let outcome = fixture.provisioner.execute(Actor::AdminToken, &fixture.source, plan).await;
    assert_eq!(outcome.expect("runs").failed, []);
    let mut found = Vec::new();
    for number in 0..classes.len() {
        let group = fixture.provisioner.directory().group(&address(number)).await;
        found.push(group.expect("reads").expect("exists").senders);
    }
    found
}

#[tokio::test]
async fn earlier_source_keeps_groups_open_until_set() {
    use GroupSenders::{Anyone, Domain, Members, Named};
    let mut fixture = Fixture::new().await;
    let directory = fixture.provisioner.directory().clone();
    // An earlier release stores links without marking their source.
    let user = Entry { id: "ann".into(), address: Some(address(6)), ..Entry::default() };
    let wanted = Wanted { users: vec![user], ..Wanted::default() };
    let mut plan = fixture.provisioner.plan(&fixture.source, wanted).await.expect("a plan");
    plan.is_first = false;
    fixture.provisioner.execute(Actor::AdminToken, &fixture.source, plan).await.expect("runs");
    for number in [0, 1] {
        let new = NewGroup { address: address(number), is_list: false, owners: vec![address(6)] };
        directory.create_group(new).await.expect("created");
    }
    for (number, senders) in [(0, Anyone), (1, Members)] {
        directory.update_group(&address(number), |group| group.senders = senders).await.expect("changed");
    }

    let classes = [Some(Named), None, None, Some(Named)];
    assert_eq!(sync_groups(&fixture, &classes).await, [Anyone, Members, Domain, Named]);
    assert_eq!(sync_groups(&fixture, &classes).await, [Anyone, Members, Domain, Named]);
    // 1.1 has created the groups of such a source like this.
    directory.update_group(&address(2), |group| group.senders = Anyone).await.expect("changed");
    assert_eq!(sync_groups(&fixture, &classes).await, [Anyone, Members, Anyone, Named]);
    fixture.source.group_senders = Some(Domain);
    assert_eq!(sync_groups(&fixture, &classes).await, [Named, Members, Domain, Named]);

    directory.delete_source("ldap").await.expect("deleted");
    fixture.source.group_senders = None;
    assert_eq!(sync_groups(&fixture, &[None; 5]).await[4], Domain);
}

#[tokio::test]
async fn confirmed_senders_no_longer_follow_source() {
    use GroupSenders::{Anyone, Domain};
    let fixture = Fixture::new().await;
    let directory = fixture.provisioner.directory();
    // A run that stops right after creating a group leaves it like this.
    let owners = vec!["postmaster@a.example".parse().expect("an address")];
    directory.create_group(NewGroup { address: address(1), is_list: false, owners }).await.expect("created");
    assert_eq!(sync_groups(&fixture, &[None, None]).await, [Domain, Domain]);
    let change = GroupChange { senders: Some(Domain), ..GroupChange::default() };
    let administration = &fixture.administration;
    let changed =
        administration.change_group(Actor::AdminToken, &address(0), change, Precondition::default()).await;
    assert!(changed.is_ok());
    assert_eq!(sync_groups(&fixture, &[Some(Anyone); 2]).await, [Domain, Anyone]);
}

#[test]
fn guard_allows_its_share_and_few_accounts() {
    for (percent, changed, managed, expected) in
        [(10, 300, 3000, true), (10, 301, 3000, false), (0, 5, 0, true), (10, 6, 0, false), (100, 9, 0, true)]
    {
        assert_eq!(Guard { percent }.allows(changed, managed), expected, "{percent} {changed} {managed}");
    }
}

#[tokio::test]
async fn further_aliases_are_left_out_and_reported() {
    let fixture = Box::pin(Fixture::new()).await;
    let aliases = (0..=ENTRY_ALIASES).map(|number| address(1000 + number)).collect();
    let users = [Entry { id: "ann".into(), address: Some(address(0)), aliases, ..Entry::default() }];
    let problems = Box::pin(fixture.sync(&users)).await;
    assert_eq!(Vec::from_iter(problems.iter().map(|problem| problem.reason)), ["too_many_aliases"]);
    let occupants = fixture.provisioner.directory().occupants(&users[0].aliases).await.expect("reads");
    let kept = occupants.iter().filter(|one| matches!(one, Occupant::Alias { .. })).count();
    assert_eq!(kept, ENTRY_ALIASES);
}

#[tokio::test]
async fn missing_forwarding_is_a_problem_of_each_run() {
    let fixture = Box::pin(Fixture::new()).await;
    let forwards_to = Some("x@far.example".to_owned());
    let users = [Entry { id: "ann".into(), address: Some(address(0)), forwards_to, ..Entry::default() }];
    for _ in 0..2 {
        let problems = Box::pin(fixture.sync(&users)).await;
        assert_eq!(Vec::from_iter(problems.iter().map(|problem| problem.reason)), ["not_forwarded"]);
    }
    assert_eq!(fixture.accounts().await.len(), 1);
}

fn user_with(number: usize, details: DetailsChange) -> Entry {
    Entry {
        id: number.to_string(),
        address: Some(address(number)),
        details: Some(details),
        ..Entry::default()
    }
}

#[tokio::test]
async fn source_removes_only_details_that_it_gave() {
    let fixture = Box::pin(Fixture::new()).await;
    let directory = fixture.provisioner.directory();
    let stored = async || directory.account_by_address(&address(0)).await.expect("reads").expect("exists");
    let given =
        DetailsChange { title: Some(" Head\r\ncook".into()), hidden: Some(true), ..DetailsChange::default() };
    Box::pin(fixture.sync(&[user_with(0, given)])).await;
    let account = stored().await;
    assert_eq!((account.title.as_str(), account.hidden), ("Head cook", true));
    let by_hand = directory.update_account(account.id, |account| {
        account.phone = "100".into();
        Ok(())
    });
    by_hand.await.expect("changed");
    Box::pin(fixture.sync(&[user_with(0, DetailsChange::default())])).await;
    let account = stored().await;
    assert_eq!((account.phone.as_str(), account.title.as_str(), account.hidden), ("100", "", false));
}

#[tokio::test]
async fn guard_counts_only_details_that_unhide() {
    let fixture = Box::pin(Fixture::new()).await;
    let hidden = DetailsChange { hidden: Some(true), ..DetailsChange::default() };
    Box::pin(fixture.sync(&[user_with(0, hidden.clone()), user_with(1, DetailsChange::default())])).await;
    let titled = DetailsChange { title: Some("Cook".into()), ..hidden };
    let users = vec![user_with(0, DetailsChange::default()), user_with(1, titled)];
    let plan = fixture.provisioner.plan(&fixture.source, Wanted { users, ..Wanted::default() }).await;
    let plan = plan.expect("a plan");
    assert_eq!((plan.steps().len(), plan.changed_accounts()), (2, 1));
}
