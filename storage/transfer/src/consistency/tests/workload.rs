//! Random operations of users, administrators and background workers, through the interfaces of the stores.

use std::time::Duration;

use bytes::Bytes;
use rand::Rng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use sterna_storage_bodies::Owner;
use sterna_storage_directory::{Account, Alias, NewGroup, ScimId, ScimKind, ScimResource};
use sterna_storage_groupware::{
    Attributes, CollectionKind, CollectionSettings, Components, Lane, Properties, Span,
};
use sterna_storage_kv::Transaction;
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_mail::mailstore::{
    AclChange, EmailView, FlagChange, Grantee, MailboxName, Quota, Rights, RightsChange,
};
use sterna_storage_mail::queue::Entry;
use sterna_storage_mail::submissions::{self, NewSubmission, UndoStatus};
use sterna_storage_types::{
    AccountId, Address, Error, Flags, MailboxKey, QueueId, Result, SystemFlag, UidSet,
};

use super::installation::Installation;

const NAMES: [&str; 5] = ["Work", "Work/Plans", "Work/Plans/Old", "Home", "Home/Bills"];

/// Accepts the errors that a sound store returns for a request which does not fit its state.
#[track_caller]
fn allow<T>(result: Result<T>) {
    assert!(
        matches!(
            result,
            Ok(_) | Err(Error::Exists(_) | Error::NotFound(_) | Error::Invalid(_) | Error::Denied(_))
        ),
        "{:?}",
        result.err()
    );
}

fn flags(random: &mut StdRng) -> Flags {
    let system = [SystemFlag::Seen, SystemFlag::Flagged, SystemFlag::Deleted];
    let system: Vec<_> = system.into_iter().filter(|_| random.random_bool(0.3)).collect();
    let keywords = ["one", "two", "three"].into_iter().filter(|_| random.random_bool(0.2));
    Flags { keywords: keywords.map(|keyword| keyword.parse().unwrap()).collect(), ..Flags::system(&system) }
}

fn address(random: &mut StdRng) -> Address {
    format!("name{}@{}.example", random.random_range(0..12), ["a", "a", "b"].choose(random).unwrap())
        .parse()
        .unwrap()
}

impl Installation {
    pub(super) async fn work(&self, random: &mut StdRng, steps: usize) {
        for _ in 0..steps {
            let accounts = self.directory.accounts_by_id(None, 100).await.unwrap();
            if accounts.len() < 3 {
                allow(self.create_account(&address(random).to_string()).await);
                continue;
            }
            let [account, other] = [(); 2].map(|()| accounts.choose(random).unwrap());
            match random.random_range(0..20) {
                0..10 => self.change_messages(random, account.id).await,
                10..13 => self.change_mailboxes(random, account.id, other.id).await,
                13..15 => self.change_calendars(random, account.id).await,
                15..17 => self.change_directory(random, account).await,
                17 => self.change_queue(random, account).await,
                _ => self.work_in_background(random, account.id).await,
            }
        }
    }

    async fn change_messages(&self, random: &mut StdRng, account: AccountId) {
        let mut mailboxes = self.mail.mailboxes(account).await.unwrap();
        mailboxes.retain(|mailbox| mailbox.special_use.is_none());
        let [from, to] = [(); 2].map(|()| mailboxes.choose(random).unwrap().id);
        let mailbox = MailboxKey { account, mailbox: from };
        let some: UidSet =
            self.messages(mailbox).await.into_keys().filter(|_| random.random_bool(0.5)).collect();
        match random.random_range(0..10) {
            0..5 => {
                let mut text =
                    vec![0; if random.random_bool(0.03) { 100_000 } else { random.random_range(1..200) }];
                random.fill(&mut text[..]);
                self.append(mailbox, &text, flags(random)).await;
            }
            5..7 => drop(
                self.mail
                    .store_flags(account, from, &some, &FlagChange::Replace(flags(random)), None)
                    .await
                    .unwrap(),
            ),
            7 => drop(self.mail.expunge(account, from, None).await.unwrap()),
            8 => allow(self.mail.copy(mailbox, to, &some, Quota::default()).await),
            _ => allow(self.mail.move_messages(account, from, to, &some).await),
        }
    }

    async fn change_mailboxes(&self, random: &mut StdRng, account: AccountId, other: AccountId) {
        let [name, to] = [(); 2].map(|()| NAMES.choose(random).unwrap().parse::<MailboxName>().unwrap());
        match random.random_range(0..12) {
            0..4 => allow(self.mail.create_mailbox(account, &name, None).await),
            4 => allow(self.mail.rename_mailbox(account, &name, &to).await),
            5 => allow(self.mail.rename_mailbox(account, &MailboxName::inbox(), &to).await),
            6 => allow(self.mail.delete_mailbox(account, &name).await),
            _ => {
                let grantee = *[Grantee::Account(other), Grantee::Domain].choose(random).unwrap();
                let rights =
                    *[Rights::NONE, Rights::LOOKUP.union(Rights::READ), Rights::ALL].choose(random).unwrap();
                let change = AclChange {
                    grantee,
                    is_negative: random.random_bool(0.2),
                    rights: RightsChange::Replace(rights),
                };
                allow(self.mail.change_acl(account, &name, change).await);
            }
        }
    }

    async fn change_calendars(&self, random: &mut StdRng, account: AccountId) {
        let (name, choice, number): (_, _, u64) =
            (random.random_range(0..4), random.random_range(0..10), random.random());
        let edit = self.groupware.edit();
        let change = async |tx: &mut Transaction| {
            let mut home = edit.open(tx, account).await?;
            let calendars = home.collection_ids(CollectionKind::Calendar);
            let Some(&calendar) = calendars.get(name % 2).filter(|_| calendars.len() > 1) else {
                let name = number.to_string();
                let settings = CollectionSettings {
                    name,
                    components: Components::EVENT,
                    is_default: false,
                    properties: Properties::new(),
                };
                return home.create_collection(CollectionKind::Calendar, &settings).map(drop);
            };
            let span = Some(Span { start: 0, end: (number % 1_000_000) as i64 });
            let event = Attributes {
                name: format!("{name}.ics"),
                uid: name.to_string(),
                components: Components::EVENT,
                span,
                ..Attributes::default()
            };
            match (choice, home.object_named(calendar, &event.name).await?) {
                (0, _) => home.delete_collection(calendar).await,
                (1, _) => home.add_task(Lane::Outgoing, Bytes::from_static(b"task")).await.map(drop),
                (2..4, Some(object)) => home.delete(object.id).await.map(drop),
                _ => home.put(calendar, &event, &number.to_be_bytes(), Quota::default()).await.map(drop),
            }
        };
        edit.run(change).await.unwrap();
    }

    async fn change_directory(&self, random: &mut StdRng, account: &Account) {
        let new = address(random);
        let own = vec![account.address.clone()];
        match random.random_range(0..10) {
            0..2 => allow(self.create_account(&new.to_string()).await),
            2..4 => allow(self.directory.create_alias(&Alias::new(new, own)).await),
            4 => {
                allow(
                    self.directory
                        .create_group(NewGroup { address: new.clone(), is_list: false, owners: own.clone() })
                        .await,
                );
                allow(self.directory.add_group_members(&new, &own).await);
            }
            5..7 => allow(self.directory.rename_account(&account.address, &new).await),
            7 => {
                let mut user = ScimResource::new(ScimId::random());
                user.terms = vec![new.to_string()];
                allow(self.directory.scim(account.domain).put(ScimKind::User, user).await);
            }
            8 => self.directory.close_account(account.id).await.unwrap(),
            _ => {
                self.directory.delete_account(account.id).await.unwrap();
                self.mail.delete_account(account.id).await.unwrap();
                self.directory.forget_deleted_account(account.id).await.unwrap();
            }
        }
        self.mail.settle_accounts(&self.directory, ShardSet::ALL).await.unwrap();
    }

    async fn change_queue(&self, random: &mut StdRng, account: &Account) {
        let now = self.queue.now();
        let listed = self.queue.list(None, 100).await.unwrap();
        match (random.random_range(0..6), listed.choose(random)) {
            (0, Some(listed)) => self.queue.cancel(listed.entry.id).await.unwrap(),
            (1, Some(listed)) => self.queue.hold(listed.entry.id).await.unwrap(),
            (2, _) => drop(self.queue.claim_due(now, 1).await.unwrap()),
            _ => {
                let body = self.bodies.write(account.domain, b"queued").await.unwrap();
                let envelope = Bytes::from_static(b"envelope");
                let entry = Entry::new(QueueId::new(now), now, body.id, body.size, envelope.clone());
                let [identity, email, thread] = [(); 3].map(|()| String::new());
                let new = NewSubmission {
                    identity,
                    email,
                    thread,
                    envelope,
                    send_at: now,
                    undo: UndoStatus::Final,
                    if_position: None,
                };
                let put = async |tx: &mut Transaction| {
                    body.commit_into(tx, Owner::Queue(entry.id)).await?;
                    submissions::add(tx, account.id, entry.id, &new, Vec::new()).await?;
                    self.queue.put(tx, &entry)
                };
                self.db.run(put).await.unwrap();
            }
        }
    }

    async fn work_in_background(&self, random: &mut StdRng, account: AccountId) {
        let now = self.db.now().await.unwrap();
        let later = now.plus(Duration::from_secs(100 * 24 * 60 * 60));
        match random.random_range(0..6) {
            0..2 => drop(self.bodies.pack_once().await.unwrap()),
            2 => drop(self.mail.email_index(EmailView::whole(account)).await.unwrap()),
            3 => drop(self.mail.run_due_tasks(now).await.unwrap()),
            4 => self.collect_garbage().await,
            _ => self.groupware.purge(ShardSet::ALL, later).await.unwrap(),
        }
    }

    /// Purges all deleted mail, and deletes the bodies and objects that nothing seems to need.
    pub(super) async fn collect_garbage(&self) {
        let now = self.db.now().await.unwrap();
        for days in [0, 100] {
            self.mail.run_due_tasks(now.plus(Duration::from_secs(days * 24 * 60 * 60))).await.unwrap();
            self.bodies.run_gc().await.unwrap();
        }
    }
}
