//! Tests a hand-over that a promotion has lost, in each order with the delivery and the merge of the former region.

use std::collections::HashMap;

use futures::TryStreamExt as _;
use sterna_storage_directory::{Account, NewAccount, NewDomain};
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_mail::mailstore::{FlagChange, NewMessage, Quota};
use sterna_storage_mail::queue::Entry;
use sterna_storage_transfer::migrate::InstallationDatabases;
use sterna_storage_transfer::standby::{DerivedBody, FormerPrimary, Receipt};
use sterna_storage_types::{BodyId, Flags, SystemFlag, Uid, UidSet};

use super::*;
use crate::deliver::filing::{FiledCopy, Filing, HeaderChange};
use crate::deliver::{Deliverer, DelivererParts, DueCopies, LocalMessage};

const TEXT: &str = "Subject: one\r\n\r\n";

/// The former primary region `south` and the promoted region `north`.
struct Sites {
    south: Region,
    north: Region,
    /// A recipient with a script that files into INBOX and Archive.
    ann: Account,
    /// The member of a group.
    bob: Account,
    archive: Account,
}

fn local(account: &Account) -> Recipient {
    let target = DeliveryTarget::Local { account: account.id, domain: account.domain };
    Recipient::new((&account.address).into(), target, Timestamp::from_secs(0))
}

async fn create(region: &Region, address: &str) -> Account {
    let mail = region.stores().mail;
    let new = NewAccount::at(address.parse().expect("an address"));
    let made = region.directory.create_account(new, |id, domain| mail.init_account(id, domain));
    Account::clone(&made.await.expect("made"))
}

/// Returns a region that has taken over with the present state of `former`.
async fn promoted(former: &Region) -> Region {
    let all = KeyRange::new(vec![0], vec![0xff]);
    let pairs = former.database.begin().range(all, RangeOptions::SNAPSHOT).collect().await.expect("reads");
    let database = Database::new(MemoryEngine::new());
    let write = async |tx: &mut Transaction| {
        pairs.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
        Ok(())
    };
    database.run(write).await.expect("commits");
    let region = Region::over(database).await;
    record_data_loss(&region.database).await.expect("commits");
    let mail = region.stores().mail;
    mail.record_state_at_loss().await.expect("commits");
    mail.skip_lost_ids().await.expect("skips");
    region
}

async fn hand_over(held: &Entry, text: &'static str, to: &Region) -> Receipt {
    let primary = Primary::new(Trace::default(), Standbys::new(Some(STANDBY), |_| true));
    primary.opened(to.stores());
    let envelope = Envelope::decode(&held.payload).expect("own record");
    primary.commit(held, envelope, &text.into()).await.expect("committed")
}

async fn deliver(region: &Region, entry: &Entry, mut envelope: Envelope) {
    let PrimaryStores { database, bodies, queue, mail, .. } = region.stores();
    let reader = bodies.open_body(entry.body).await.expect("the body exists");
    let octets = reader.read_all(0..reader.len()).await.expect("readable");
    let parts =
        DelivererParts { database, bodies, mail, queue, drain: Drain::new(), trace: Trace::default() };
    let deliverer = Deliverer::new(parts);
    let due = DueCopies { positions: (0..envelope.recipients.len()).collect(), quotas: HashMap::new() };
    let message = LocalMessage::new(octets, Some(entry), None);
    assert!(deliverer.local().deliver(entry.id, &mut envelope, due, message).await.is_empty());
}

impl Sites {
    async fn new() -> Self {
        let south = Region::new().await;
        south
            .directory
            .create_domain(NewDomain::named("us.test".parse().expect("a name")))
            .await
            .expect("made");
        let ann = create(&south, "ann@us.test").await;
        let bob = create(&south, "bob@us.test").await;
        let archive = create(&south, "all@us.test").await;
        let north = promoted(&south).await;
        Self { south, north, ann, bob, archive }
    }

    /// Holds a message for Ann and the group, in a domain with an archive.
    async fn hold(&self, id: QueueId, text: &'static str) -> Entry {
        let mail = self.south.stores().mail;
        let folder = mail.mailbox_id(self.ann.id, &"Archive".parse().expect("a name")).await.expect("exists");
        let copies = [None, Some(folder)].map(|mailbox| FiledCopy { mailbox, flags: Vec::new(), edits: 0 });
        let address = "team@us.test".parse().expect("valid");
        let group = Recipient::new(address, DeliveryTarget::Remote, Timestamp::from_secs(0));
        let archives = [(self.archive.address.clone(), "postmaster@us.test".parse().expect("valid"))].into();
        let held = Envelope {
            recipients: vec![local(&self.ann), group],
            body_domain: self.ann.domain,
            origin: Origin::here(Timestamp::from_millis(1_800_000_000_123)),
            filings: vec![Filing { account: self.ann.id, copies: copies.into(), edits: Vec::new() }],
            journal: Some(Box::new(Journal {
                archives,
                recipients: vec![(&self.ann.address).into()],
                ..Journal::default()
            })),
            holds_on_failure: true,
            ..envelope()
        };
        let holding = Region::new().await;
        let mx = backup_of(&holding, &Drain::new()).await;
        mx.store().put(id, &held, &text.into()).await.expect("held")
    }

    /// Empties the queue. As in the queue worker, the member of the group gets an entry with a new id.
    async fn deliver_queued(&self, region: &Region) {
        for listed in region.queue.list(None, 100).await.expect("lists") {
            let entry = listed.entry;
            let envelope = Envelope::decode(&entry.payload).expect("own record");
            if envelope.recipients.iter().any(|one| one.target == DeliveryTarget::Remote) {
                let member = Entry { id: QueueId::new(Timestamp::now()), ..entry.clone() };
                deliver(region, &member, Envelope { recipients: vec![local(&self.bob)], ..envelope.clone() })
                    .await;
            }
            deliver(region, &entry, envelope).await;
            region.queue.cancel(entry.id).await.expect("removed");
        }
    }

    /// Merges `south`. Calls `compared` after each batch is compared, and before its messages are added.
    async fn merge(&self, compared: &(dyn Fn(u64) + Send + Sync)) {
        let database = &self.south.database;
        let databases = InstallationDatabases { mail: database.clone(), config: database.clone() };
        let bucket = BodyStore::local_folder(self.south.folder.path()).await.expect("a folder").into();
        let here = self.north.stores();
        let former = FormerPrimary::open(databases, bucket, Secret::new(KEY).into(), &here.mail).await;
        merge_mail(&former.expect("opens"), &here, false, compared).await.expect("merges");
    }

    /// Returns the bodies of the messages in a mailbox of `north`.
    async fn bodies(&self, account: &Account, name: &str) -> Vec<BodyId> {
        let mail = self.north.stores().mail;
        let mailbox = mail.mailbox_id(account.id, &name.parse().expect("a name")).await.expect("exists");
        let records = mail.records(account.id, mailbox, Uid::MIN..=Uid::MAX);
        records.map_ok(|(_, record)| record.body).try_collect().await.expect("lists")
    }

    /// Counts the messages in each mailbox that should get one.
    async fn counts(&self) -> [usize; 4] {
        [
            self.bodies(&self.ann, "INBOX").await.len(),
            self.bodies(&self.ann, "Archive").await.len(),
            self.bodies(&self.bob, "INBOX").await.len(),
            self.bodies(&self.archive, "INBOX").await.len(),
        ]
    }
}

/// The steps are the hand-over (`H`), the delivery (`D`), the merge (`M`), and a merge during which the message is
/// handed over and delivered (`X`).
#[tokio::test(flavor = "multi_thread")]
async fn lost_hand_over_arrives_once_in_each_order() {
    for is_delivered in [true, false] {
        for order in ["HDM", "HMD", "MHD", "MDHD", "XHD"] {
            let sites = Sites::new().await;
            let held = sites.hold(QueueId::new(Timestamp::now()), TEXT).await;
            hand_over(&held, TEXT, &sites.south).await;
            if is_delivered {
                sites.deliver_queued(&sites.south).await;
            }
            let overtake = |_: u64| {
                let steps = async {
                    hand_over(&held, TEXT, &sites.north).await;
                    sites.deliver_queued(&sites.north).await;
                };
                tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(steps));
            };
            for step in order.chars().chain("DMD".chars()) {
                match step {
                    'H' => _ = hand_over(&held, TEXT, &sites.north).await,
                    'D' => sites.deliver_queued(&sites.north).await,
                    'M' => sites.merge(&|_| {}).await,
                    _ => sites.merge(&overtake).await,
                }
            }
            assert_eq!(
                sites.counts().await,
                [1; 4],
                "{order}, delivered in the former region: {is_delivered}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn delivery_during_merge_gets_flags_of_gap() {
    let sites = Sites::new().await;
    let held = sites.hold(QueueId::new(Timestamp::now()), TEXT).await;
    hand_over(&held, TEXT, &sites.south).await;
    sites.deliver_queued(&sites.south).await;
    let account = sites.ann.id;
    let there = sites.south.stores().mail;
    let inbox = there.mailbox_id(account, &"INBOX".parse().expect("a name")).await.expect("exists");
    let change = FlagChange::Add(Flags::system(&[SystemFlag::Flagged]));
    there.store_flags(account, inbox, &UidSet::all(), &change, None).await.expect("stores");
    let overtake = |_: u64| {
        let steps = async {
            hand_over(&held, TEXT, &sites.north).await;
            sites.deliver_queued(&sites.north).await;
        };
        tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(steps));
    };
    sites.merge(&overtake).await;
    let here = sites.north.stores().mail;
    let records = here.records(account, inbox, Uid::MIN..=Uid::MAX);
    let flagged = records.map_ok(|(_, record)| record.flags.contains(SystemFlag::Flagged));
    let flagged: Vec<bool> = flagged.try_collect().await.expect("lists");
    assert_eq!(flagged, [true]);
}

#[tokio::test]
async fn other_message_with_merged_queue_id_arrives() {
    for is_delivered in [true, false] {
        let sites = Sites::new().await;
        let id = QueueId::new(Timestamp::now());
        hand_over(&sites.hold(id, TEXT).await, TEXT, &sites.south).await;
        if is_delivered {
            sites.deliver_queued(&sites.south).await;
        }
        sites.merge(&|_| {}).await;
        // The reservation of the id expires, while a merged entry may still be queued.
        let later = sites.north.queue.now().plus(Duration::from_secs(2 * 24 * 60 * 60));
        sites.north.database.delete_expired_results(later).await.expect("trims");
        let other = "Subject: two\r\n\r\n";
        hand_over(&sites.hold(id, other).await, other, &sites.north).await;
        sites.deliver_queued(&sites.north).await;
        assert_eq!(sites.counts().await, [2; 4], "delivered in the former region: {is_delivered}");
    }
}

/// After a script's edit, only the Received fields in the bodies distinguish these messages.
#[tokio::test]
async fn equal_messages_with_edited_header_arrive_once_each() {
    let sites = Sites::new().await;
    let mut held = Vec::new();
    for number in 0..3 {
        let entry = sites.hold(QueueId::new(Timestamp::now()), TEXT).await;
        let mut envelope = Envelope::decode(&entry.payload).expect("own record");
        envelope.added_header = format!("Received: by mx.us.test id {number}\r\n");
        envelope.filings[0].edits = vec![HeaderChange::AddFirst("X-Seen".into(), "yes".into())];
        envelope.filings[0].copies[0].edits = 1;
        held.push(Entry { payload: envelope.payload(), ..entry });
    }
    hand_over(&held[0], TEXT, &sites.south).await;
    sites.deliver_queued(&sites.south).await;
    sites.merge(&|_| {}).await;
    for entry in &held {
        hand_over(entry, TEXT, &sites.north).await;
    }
    sites.deliver_queued(&sites.north).await;
    assert_eq!(sites.counts().await, [3; 4]);
}

#[tokio::test]
async fn older_message_that_former_region_has_restored_is_merged() {
    let mut sites = Sites::new().await;
    hand_over(&sites.hold(QueueId::new(Timestamp::now()), TEXT).await, TEXT, &sites.south).await;
    sites.deliver_queued(&sites.south).await;
    sites.north = promoted(&sites.south).await;
    // As in a restore from a backup, the copy gets a new body.
    let PrimaryStores { mail, bodies, .. } = sites.south.stores();
    let account = sites.bob.id;
    let inbox = mail.mailbox_id(account, &"INBOX".parse().expect("a name")).await.expect("exists");
    let records: Vec<_> =
        mail.records(account, inbox, Uid::MIN..=Uid::MAX).try_collect().await.expect("lists");
    let (uid, record) = &records[0];
    let restored = NewMessage {
        body: bodies.write(sites.bob.domain, TEXT.as_bytes()).await.expect("written").into(),
        local_header: mail.local_header(record).await.expect("reads"),
        summary: mail.summary_with_expunged(account, inbox, *uid).await.expect("reads").expect("a summary"),
        flags: Flags::default(),
        internal_date: record.internal_date,
    };
    mail.append(account, inbox, vec![restored], Quota::default()).await.expect("appends");
    sites.merge(&|_| {}).await;
    assert_eq!(sites.counts().await, [1, 1, 2, 1]);
}

#[tokio::test]
async fn standby_confirms_merged_body_of_held_message() {
    let sites = Sites::new().await;
    let held = sites.hold(QueueId::new(Timestamp::now()), TEXT).await;
    hand_over(&held, TEXT, &sites.south).await;
    sites.deliver_queued(&sites.south).await;
    sites.merge(&|_| {}).await;
    let receipt = hand_over(&held, TEXT, &sites.north).await;
    sites.deliver_queued(&sites.north).await;
    let awaited = DerivedBody::all(&sites.north.database, receipt.body).await.expect("reads");
    let awaited: Vec<BodyId> = awaited.iter().map(|body| body.id).collect();
    assert_eq!(awaited, sites.bodies(&sites.ann, "INBOX").await);
}
