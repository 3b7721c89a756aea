//! Tests of the spam filter's store.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_kv::{Database, KeyRange, MemoryEngine, RangeOptions};
use sterna_storage_types::{AccountId, ClusterKey, DomainId, Error, MailboxId, Timestamp, Uid};

use super::ExampleClass::{Good, Junk};
use super::*;

const ANN: Learner = Learner { account: AccountId(2), domain: DomainId(1) };
const OWNER: Owner = Owner::Account(ANN.account);
const SECRET: &[u8] = b"derived from mail";

fn new_store(cluster_key: &ClusterKey) -> SpamStore {
    let database = Database::new(MemoryEngine::new());
    SpamStore::new(database.clone(), database, cluster_key.clone())
}

fn example(class: ExampleClass, number: u8, is_moved: bool) -> NewExample {
    let entry = ExampleEntry {
        id: Mark([number; 8]),
        is_moved,
        time_s: number.into(),
        author: 0,
        senders: [None; 3],
    };
    NewExample { class, entry, features: SECRET.to_vec(), body: None }
}

async fn pairs(store: &SpamStore) -> Vec<(Bytes, Bytes)> {
    let all = KeyRange::new(vec![0], vec![subspace::ENGINE]);
    let mut pairs = store.mail.begin().range(all, RangeOptions::SNAPSHOT).collect().await.unwrap();
    pairs.retain(|(key, _)| [subspace::SPAM, subspace::DIRECTORY].contains(&key[0]));
    pairs
}

async fn fill(store: &SpamStore) {
    store.add_examples(ANN, &[example(Junk, 1, true)], [9; 3]).await.unwrap();
    store.add_contacts(ANN, &[Mark(*b"derived ")]).await.unwrap();
    store.change_sender_lists(ANN, &[("derived from mail".into(), Some(true))]).await.unwrap();
    for owner in [OWNER, Owner::Domain(ANN.domain)] {
        store.publish(owner, ANN.domain, &[SECRET.to_vec()], &Reputation::default()).await.unwrap();
    }
}

#[tokio::test]
async fn moves_relabel_and_oldest_examples_are_dropped() {
    let store = new_store(&ClusterKey::random());
    let found = [1, 2, 3, 4].map(|number| example(Good, number, false));
    store.add_examples(ANN, &found, [3; 3]).await.unwrap();
    store.add_examples(ANN, &[example(Junk, 3, true), example(Good, 3, false)], [3; 3]).await.unwrap();
    let index = store.index(ANN.account).await.unwrap();
    let numbers = |class| index.of(class).iter().map(|entry| entry.time_s).collect::<Vec<_>>();
    assert_eq!([numbers(Good), numbers(Junk)], [vec![4, 2], vec![3]]);
    let features = store.features(&found.map(|one| (ANN.account, one.entry.id))).await.unwrap();
    assert_eq!(features.iter().map(Option::is_some).collect::<Vec<_>>(), [false, true, true, true]);
}

fn moved(uid: u32) -> MovedMessage {
    MovedMessage {
        mailbox: MailboxId(1),
        uid: Uid::new(uid).unwrap(),
        is_junk: true,
        evidence: Evidence::Certain,
    }
}

#[tokio::test]
async fn uploads_displace_no_reports() {
    let store = new_store(&ClusterKey::random());
    store.add_moves(ANN, &[moved(1)]).await.unwrap();
    let uploads: Vec<_> =
        (2..2000).map(|uid| MovedMessage { evidence: Evidence::Upload, ..moved(uid) }).collect();
    store.add_moves(ANN, &uploads).await.unwrap();
    let moves = store.moves(ANN.account).await.unwrap();
    assert_eq!((moves.len(), moves[0], moves.last()), (PENDING_MOVES, moved(1), uploads.last()));
}

#[test]
fn moves_of_earlier_release_are_certain() {
    let octets = records::MovesRecord::new(vec![moved(7)]).encode();
    let earlier = records::MovesRecord::decode(&octets[..octets.len() - 2]).unwrap();
    assert_eq!(earlier.into_messages(), [moved(7)]);
}

#[tokio::test]
async fn task_written_again_stays_and_moves_are_bounded() {
    let store = new_store(&ClusterKey::random());
    store.add_moves(ANN, &[moved(1)]).await.unwrap();
    let tasks = store.tasks(ShardSet::ALL, None).await.unwrap().0;
    store.add_moves(ANN, &(2..=100_000).map(moved).collect::<Vec<_>>()).await.unwrap();
    store.finish(&tasks).await.unwrap();
    let moves = store.moves(ANN.account).await.unwrap();
    assert_eq!((moves.len(), moves.last()), (PENDING_MOVES, Some(&moved(100_000))));
    store.remove_moves(ANN.account, &moves).await.unwrap();
    let tasks = store.tasks(ShardSet::ALL, None).await.unwrap().0;
    assert_eq!(tasks.len(), 1);
    store.finish(&tasks).await.unwrap();
    assert_eq!(pairs(&store).await, []);
}

#[tokio::test]
async fn import_keeps_its_earliest_time_until_finished() {
    let store = new_store(&ClusterKey::random());
    let add = async |seconds| {
        store.add_import(ANN, Timestamp::from_secs(seconds)).await.unwrap();
        store.tasks(ShardSet::ALL, None).await.unwrap().0
    };
    let first = add(10).await;
    add(20).await;
    store.finish(&first).await.unwrap();
    let waiting = add(30).await;
    assert_eq!((waiting[0].kind, waiting[0].since), (TaskKind::Imports, Some(Timestamp::from_secs(10))));
    store.finish(&waiting).await.unwrap();
    assert_eq!(add(40).await[0].since, Some(Timestamp::from_secs(40)));
}

#[tokio::test]
async fn waiting_import_is_not_written_again() {
    let store = new_store(&ClusterKey::random());
    let ensure = async |seconds| {
        store.ensure_import(ANN, Timestamp::from_secs(seconds)).await.unwrap();
        store.tasks(ShardSet::ALL, None).await.unwrap().0
    };
    let first = ensure(10).await;
    assert_eq!(ensure(20).await, first);
    assert_eq!(ensure(5).await[0].since, Some(Timestamp::from_secs(5)));
}

#[tokio::test]
async fn records_are_encrypted_and_deleted_with_owner() {
    let store = new_store(&ClusterKey::random());
    fill(&store).await;
    assert!(pairs(&store).await.iter().all(|(_, value)| memchr::memmem::find(value, b"derived ").is_none()));
    store.forget(OWNER).await.unwrap();
    let left = store.knowledge(OWNER).await.unwrap();
    assert_eq!((left.models.len(), left.contacts.len(), left.lists.senders.len()), (0, 0, 1));
    fill(&store).await;
    store.finish(&store.tasks(ShardSet::ALL, None).await.unwrap().0).await.unwrap();
    store.delete(OWNER).await.unwrap();
    let tasks = store.tasks(ShardSet::ALL, None).await.unwrap().0;
    assert_eq!(tasks.iter().map(|task| task.kind).collect::<Vec<_>>(), [TaskKind::Domain]);
    store.finish(&tasks).await.unwrap();
    store.delete(Owner::Domain(ANN.domain)).await.unwrap();
    let [(resets, _), (key, value)] = &pairs(&store).await[..] else {
        panic!("only what restricts a restore stays")
    };
    assert_eq!(*resets, tables::SPAM_RESETS.key(ANN.account));
    assert_eq!(*key, tables::LAST_ALLOWED_SENDERS.key(ANN.account));
    assert!(store.sealer.open(&store.config, key, value).await.unwrap().is_none(), "their key is erased");
}

#[tokio::test]
async fn rotation_keeps_records_and_retires_the_key() {
    let old_key = ClusterKey::random();
    let store = new_store(&old_key);
    fill(&store).await;
    let old_keys = store.sealer.for_writing(ANN.domain).await.unwrap();
    let new_key = old_key.rotated().unwrap();
    let rotated = || SpamStore::new(store.mail.clone(), store.config.clone(), new_key.clone());
    rotated().renew_keys().await.unwrap();
    assert_eq!(rotated().knowledge(OWNER).await.unwrap().models[0].expose(), SECRET);
    let key = tables::SPAM_KEYS.key(ANN.domain);
    let value = store.config.begin().get(&key).await.unwrap().unwrap();
    let sealed = records::KeysRecord::decode(&value).unwrap().sealed;
    assert!(old_key.open(&key, &sealed).is_none());
    assert_eq!(new_key.open(&key, &sealed).unwrap().expose().len(), 64, "the domain has a second key");
    assert!(
        rotated().sealer.open(&store.config, b"k", &old_keys.seal(b"k", SECRET)).await.unwrap().is_some()
    );
}

#[tokio::test]
async fn damaged_records_are_left_out_and_replaced() {
    let store = new_store(&ClusterKey::random());
    fill(&store).await;
    let mut tx = store.config.begin();
    tx.set(tables::ACCOUNT_MODELS.key(ANN.account, 0), &b"damaged model"[..]);
    tx.set(tables::SPAM_EXAMPLES.key(ANN.account, Junk), &b"x"[..]);
    tx.commit().await.unwrap();
    let knowledge = store.knowledge(OWNER).await.unwrap();
    assert!(knowledge.is_damaged && knowledge.models.is_empty() && knowledge.contacts.len() == 1);
    fill(&store).await;
    assert!(!store.knowledge(OWNER).await.unwrap().is_damaged);
    assert_eq!(store.index(ANN.account).await.unwrap().of(Junk).len(), 1);
}

#[tokio::test]
async fn old_contacts_expire_unless_found() {
    let store = new_store(&ClusterKey::random());
    let [found, lost, recent] = [1, 2, 3].map(|number| Mark([number; 8]));
    store.add_contacts(ANN, &[found, lost]).await.unwrap();
    store.mail.advance_clock(std::time::Duration::from_hours(48)).await.unwrap();
    let before = store.now().await.unwrap();
    store.add_contacts(ANN, &[recent]).await.unwrap();
    assert!(store.has_old_contacts(ANN.account, before).await.unwrap());
    store.expire_contacts(ANN, &[found].into(), before).await.unwrap();
    assert!(!store.has_old_contacts(ANN.account, before).await.unwrap());
    assert_eq!(store.knowledge(OWNER).await.unwrap().contacts, [found, recent]);
}

#[tokio::test]
async fn lists_and_contacts_are_bounded() {
    let store = new_store(&ClusterKey::random());
    let senders: Vec<_> = (0..=SENDER_LIST_ENTRIES).map(|number| (number.to_string(), Some(false))).collect();
    store.change_sender_lists(ANN, &senders[1..]).await.unwrap();
    assert!(matches!(store.change_sender_lists(ANN, &senders[..1]).await, Err(Error::TooLarge(_))));
    let marks: Vec<_> = (0..10_000_u32).map(|number| Mark::of("test", &number.to_be_bytes())).collect();
    store.add_contacts(ANN, &marks).await.unwrap();
    let contacts = store.knowledge(OWNER).await.unwrap().contacts;
    assert_eq!(contacts.len(), 8192);
    assert!(contacts.contains(&marks[9999]) && !contacts.contains(&marks[0]));
    store.remove_contacts(ANN, &[marks[0], marks[9999]]).await.unwrap();
    assert_eq!(store.knowledge(OWNER).await.unwrap().contacts.len(), 8191);
}

/// The account that a restore has created, in another domain.
const RESTORED: Learner = Learner { account: AccountId(4), domain: DomainId(3) };

async fn change_lists(store: &SpamStore, learner: Learner, changes: &[(&str, Option<bool>)]) {
    let changes: Vec<_> = changes.iter().map(|(sender, change)| ((*sender).to_owned(), *change)).collect();
    store.change_sender_lists(learner, &changes).await.unwrap();
}

#[tokio::test]
async fn repeated_restore_keeps_what_is_newer() {
    let [backup, store] = [(); 2].map(|()| new_store(&ClusterKey::random()));
    fill(&backup).await;
    let found: Vec<_> = (2..=250).map(|number| example(Good, number, false)).collect();
    backup.add_examples(ANN, &found, [999; 3]).await.unwrap();
    store.restore(&backup, ANN.account, RESTORED, None).await.unwrap();
    assert_eq!(store.index(RESTORED.account).await.unwrap(), backup.index(ANN.account).await.unwrap());
    let features = store.features(&[(RESTORED.account, Mark([1; 8]))]).await.unwrap();
    assert_eq!(features[0].as_ref().unwrap().expose(), SECRET);
    let knowledge = store.knowledge(Owner::Account(RESTORED.account)).await.unwrap();
    assert_eq!(knowledge.lists, backup.sender_lists(ANN.account).await.unwrap());
    assert_eq!(knowledge.contacts, [Mark(*b"derived ")]);
    let tasks = store.tasks(ShardSet::ALL, None).await.unwrap().0;
    assert!(tasks.iter().any(|task| task.kind == TaskKind::Account && task.learner == RESTORED));

    change_lists(&store, RESTORED, &[("derived from mail", None)]).await;
    store.add_examples(RESTORED, &[example(Good, 1, true)], [999; 3]).await.unwrap();
    store.restore(&backup, ANN.account, RESTORED, None).await.unwrap();
    assert_eq!(store.sender_lists(RESTORED.account).await.unwrap(), SenderLists::default());
    let index = store.index(RESTORED.account).await.unwrap();
    assert_eq!([index.of(Good).len(), index.of(Junk).len()], [250, 0]);
}

#[tokio::test]
async fn restore_allows_only_senders_allowed_at_deletion() {
    let cases: [(bool, &[(&str, bool)]); 2] = [
        (false, &[("bore", false), ("kept", true), ("turned", false)]),
        (true, &[("bore", false), ("kept", true), ("turned", false)]),
    ];
    for (is_purged, expected) in cases {
        let [backup, store] = [(); 2].map(|()| new_store(&ClusterKey::random()));
        let allow = Some(true);
        let block = Some(false);
        change_lists(&backup, ANN, &[("bore", block), ("gone", allow), ("kept", allow), ("turned", allow)])
            .await;
        change_lists(&store, ANN, &[("kept", allow), ("later", allow), ("turned", block)]).await;
        if is_purged {
            store.delete(OWNER).await.unwrap();
            store.delete(OWNER).await.unwrap();
        }
        store.restore(&backup, ANN.account, RESTORED, Some(ANN.account)).await.unwrap();
        let senders = store.sender_lists(RESTORED.account).await.unwrap().senders;
        let found: Vec<_> =
            senders.iter().map(|(sender, is_allowed)| (sender.as_str(), *is_allowed)).collect();
        assert_eq!(found, expected);
    }
}

#[tokio::test]
async fn forgotten_examples_are_not_restored() {
    let [backup, store] = [(); 2].map(|()| new_store(&ClusterKey::random()));
    fill(&backup).await;
    store.forget(OWNER).await.unwrap();
    change_lists(&store, ANN, &[("later", Some(false))]).await;
    store.delete(OWNER).await.unwrap();
    let omissions = store.restore(&backup, ANN.account, RESTORED, Some(ANN.account)).await.unwrap();
    assert_eq!((omissions.is_forgotten, omissions.blocked_senders), (true, 1));
    assert_eq!(store.index(RESTORED.account).await.unwrap().of(Junk).len(), 0);
    assert_eq!(store.knowledge(Owner::Account(RESTORED.account)).await.unwrap().contacts.len(), 0);
}
