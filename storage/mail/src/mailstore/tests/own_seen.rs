//! Per-user `\Seen` flags: the owner and two other users change a mailbox on two nodes. Clients that
//! synchronize by MODSEQ must end up with the same state as a naive model.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use sterna_storage_types::{ModSeq, SystemFlags};

use super::*;

const USERS: [AccountId; 2] = [AccountId(8), AccountId(9)];
/// Index of the owner's client. Lower indexes are the clients of `USERS`.
const OWNER: usize = 2;

#[derive(Debug, Clone)]
enum Step {
    Add { seen: bool },
    Store { client: usize, uid: u32, flag: SystemFlag, add: bool },
    Expunge { uid: u32 },
    Synchronize { client: usize },
}

fn step() -> impl Strategy<Value = Step> {
    let flag = prop::sample::select(vec![SystemFlag::Seen, SystemFlag::Seen, SystemFlag::Flagged]);
    prop_oneof![
        1 => any::<bool>().prop_map(|seen| Step::Add { seen }),
        4 => (0..=OWNER, 1..12_u32, flag, any::<bool>())
            .prop_map(|(client, uid, flag, add)| Step::Store { client, uid, flag, add }),
        1 => (1..12_u32).prop_map(|uid| Step::Expunge { uid }),
        3 => (0..=OWNER).prop_map(|client| Step::Synchronize { client }),
    ]
}

/// A client's cached state of the mailbox.
#[derive(Debug, Clone, Default)]
struct Client {
    flags: BTreeMap<u32, SystemFlags>,
    modseq: u64,
}

struct Run {
    fixture: Fixture,
    second: MailStore,
    clients: [Client; 3],
    /// Messages with `\Seen`, as each user sees them. `\Flagged` is the same for all.
    seen: [BTreeSet<u32>; 3],
    flagged: BTreeSet<u32>,
    present: BTreeSet<u32>,
    uid_next: u32,
}

impl Run {
    async fn new() -> Self {
        let fixture = Fixture::new().await;
        let seen = Flags::system(&[SystemFlag::Seen]);
        fixture.append(fixture.inbox, 2, &seen).await;
        fixture.append(fixture.inbox, 2, &Flags::default()).await;
        let second = fixture.other_node();
        let mailbox = mailbox_key(fixture.inbox);
        for user in USERS {
            fixture.store.open_with_own_seen(mailbox, user).await.expect("opens");
        }
        let seen = std::array::from_fn(|_| [1, 2].into());
        let clients = Default::default();
        let flagged = BTreeSet::new();
        let present = [1, 2, 3, 4].into();
        Self { fixture, second, clients, seen, flagged, present, uid_next: 5 }
    }

    async fn view(&self, client: usize, store: &MailStore) -> UserView {
        let mailbox = mailbox_key(self.fixture.inbox);
        match USERS.get(client) {
            Some(user) => store.open_with_own_seen(mailbox, *user).await.expect("opens"),
            None => UserView::common(store.open(ACCOUNT, self.fixture.inbox).await.expect("opens")),
        }
    }

    async fn step(&mut self, step: &Step, on_second: bool) {
        let store = if on_second { self.second.clone() } else { self.fixture.store.clone() };
        let mailbox = self.fixture.inbox;
        let uids = |uid| UidSet::from_iter(Uid::new(uid));
        match *step {
            Step::Add { seen } => {
                let flags = if seen { Flags::system(&[SystemFlag::Seen]) } else { Flags::default() };
                let message = self.fixture.message("new", flags).await;
                store.append(ACCOUNT, mailbox, vec![message], Quota::default()).await.expect("appends");
                self.present.insert(self.uid_next);
                if seen {
                    self.seen[OWNER].insert(self.uid_next);
                }
                self.uid_next += 1;
            }
            Step::Store { client, uid, flag, add } => {
                let flags = Flags::system(&[flag]);
                let change = if add { FlagChange::Add(flags) } else { FlagChange::Remove(flags) };
                let own_seen = USERS.get(client).copied();
                let flags = StoreFlags { uids: &uids(uid), change: &change, unchanged_since: None, own_seen };
                let stored = store.store_flags_of(mailbox_key(mailbox), flags).await.expect("stores");
                let known = if flag == SystemFlag::Seen { &mut self.seen[client] } else { &mut self.flagged };
                let is_present = self.present.contains(&uid);
                let changes = is_present && if add { known.insert(uid) } else { known.remove(&uid) };
                assert_eq!(stored.changed.len(), usize::from(changes), "{step:?}");
            }
            Step::Expunge { uid } => {
                let deleted = FlagChange::Add(Flags::system(&[SystemFlag::Deleted]));
                let uids = uids(uid);
                store.store_flags(ACCOUNT, mailbox, &uids, &deleted, None).await.expect("stores");
                store.expunge(ACCOUNT, mailbox, Some(&uids)).await.expect("expunges");
                self.present.remove(&uid);
            }
            Step::Synchronize { client } => self.synchronize(client, &store).await,
        }
    }

    async fn synchronize(&mut self, client: usize, store: &MailStore) {
        let snapshot = self.view(client, store).await.refresh().await.expect("reads");
        let known = &mut self.clients[client];
        known.flags.retain(|uid, _| Uid::new(*uid).is_some_and(|uid| snapshot.by_uid(uid).is_some()));
        for message in snapshot.changed_since(ModSeq(known.modseq)) {
            known.flags.insert(message.uid.get(), message.flags.system);
        }
        known.modseq = snapshot.highest_modseq.0;
        let expected = |uid: &u32| {
            let seen = Some(SystemFlag::Seen).filter(|_| self.seen[client].contains(uid));
            let flagged = Some(SystemFlag::Flagged).filter(|_| self.flagged.contains(uid));
            (*uid, seen.into_iter().chain(flagged).fold(SystemFlags::EMPTY, SystemFlags::with))
        };
        let expected: BTreeMap<_, _> = self.present.iter().map(expected).collect();
        assert_eq!(known.flags, expected);
        let unseen = self.present.difference(&self.seen[client]).count();
        assert_eq!(snapshot.unseen() as usize, unseen);
        if let Some(user) = USERS.get(client) {
            let counted = store.unseen_by(mailbox_key(self.fixture.inbox), *user).await.expect("reads");
            assert_eq!(counted, Some(unseen as u32));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]
    #[test]
    fn each_user_synchronizes_own_seen_flags(steps in prop::collection::vec((step(), any::<bool>()), 1..60)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let mut run = Run::new().await;
            for (step, on_second) in &steps {
                run.step(step, *on_second).await;
            }
            for client in 0..=OWNER {
                run.synchronize(client, &run.second.clone()).await;
            }
        });
    }
}

#[tokio::test]
async fn copy_keeps_read_status_of_hundred_users() {
    let fixture = Fixture::new().await;
    let store = &fixture.store;
    let uids: UidSet = fixture.append(fixture.inbox, 1, &Flags::default()).await.into_iter().collect();
    let inbox = mailbox_key(fixture.inbox);
    let change = FlagChange::Add(Flags::system(&[SystemFlag::Seen]));
    let users: Vec<AccountId> = (1_000..=1_100).map(AccountId).collect();
    let accounts: Vec<_> = users.iter().map(|user| (*user, DOMAIN)).collect();
    store.add_accounts(&accounts).await.expect("creates");
    let rights: Rights = "lrs".parse().expect("valid");
    let share =
        AclChange { grantee: Grantee::Domain, is_negative: false, rights: RightsChange::Replace(rights) };
    store.change_all_acls(ACCOUNT, share).await.expect("shares");
    for user in &users {
        store.open_shared(inbox, *user, rights).await.expect("opens");
        let flags = StoreFlags { uids: &uids, change: &change, unchanged_since: None, own_seen: Some(*user) };
        store.store_flags_of(inbox, flags).await.expect("stores");
    }
    store.copy(inbox, fixture.archive, &uids, Quota::default()).await.expect("copies");
    let mut unread = Vec::new();
    for user in users {
        let view = store.open_shared(mailbox_key(fixture.archive), user, rights).await.expect("opens");
        if view.refresh().await.expect("reads").unseen() > 0 {
            unread.push(user);
        }
    }
    assert_eq!(unread, [AccountId(1_100)]);
}
