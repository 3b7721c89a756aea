//! A service on the memory engine, with two customers, for the tests of this and other packages.

use std::sync::Arc;

use sterna_gateway_net::budget::Budget;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::{Account, Directory, NewAccount, NewDomain};
use sterna_storage_groupware::{CollectionKind, GroupwareStore};
use sterna_storage_kv::Database;
use sterna_storage_kv::testing::counting::CountingEngine;
use sterna_storage_mail::mailstore::{Grantee, MailStore, MailStoreConfig};
use sterna_storage_types::{AccountId, ClusterKey};

use crate::{
    CollectionKey, Conditions, Groupware, GroupwareConfig, GroupwareServices, Level, Put, Result, Sending,
    Share, Written,
};

/// Returns a service on these stores, with calendars turned on.
pub fn service(mail: &MailStore, directory: &Directory) -> Groupware {
    let store = GroupwareStore::new(mail.clone(), ClusterKey::random());
    let services = GroupwareServices { store, directory: directory.clone(), budget: Budget::new(1 << 30) };
    Groupware::new(services, GroupwareConfig { has_calendars: true, list_principals: true })
}

/// Returns an event of one hour on 1 March 2100, with further content lines that end with `\n`.
pub fn event(uid: &str, lines: &str) -> String {
    let times = "DTSTAMP:20260101T000000Z\nDTSTART:21000301T100000Z\nDTEND:21000301T110000Z";
    let event = format!("BEGIN:VEVENT\nUID:{uid}\n{times}\n{lines}END:VEVENT");
    format!("BEGIN:VCALENDAR\nVERSION:2.0\nPRODID:test\n{event}\nEND:VCALENDAR\n").replace('\n', "\r\n")
}

/// Returns a vCard.
pub fn card(uid: &str, name: &str) -> String {
    format!("BEGIN:VCARD\r\nVERSION:3.0\r\nUID:{uid}\r\nFN:{name}\r\nEND:VCARD\r\n")
}

/// The service, its stores, and three accounts.
pub struct Fixture {
    /// The service.
    pub groupware: Groupware,
    /// Its store, which also leads to the mail store.
    pub store: GroupwareStore,
    /// Has the domains `a.example` and `b.example`.
    pub directory: Directory,
    /// The bodies of mail.
    pub bodies: BodyStore,
    /// Counts what is read and written.
    pub engine: Arc<CountingEngine>,
    /// `ann@a.example`.
    pub ann: AccountId,
    /// `bob@a.example`.
    pub bob: AccountId,
    /// `eve@b.example`.
    pub eve: AccountId,
    _folder: tempfile::TempDir,
}

async fn create_account(directory: &Directory, mail: &MailStore, new: NewAccount) -> AccountId {
    let init = |account, domain| mail.init_account(account, domain);
    directory.create_account(new, init).await.expect("an account").id
}

impl Fixture {
    /// Creates the stores. No account has a collection yet.
    pub async fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let engine = CountingEngine::new();
        let database = Database::new(engine.clone());
        let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
        let bodies =
            BodyStore::open(database.clone(), objects, ClusterKey::random(), BodyStoreConfig::default());
        let bodies = bodies.await.expect("opens");
        let mail = MailStore::new(database.clone(), bodies.clone(), MailStoreConfig::default());
        let directory = Directory::open(database).await.expect("opens");
        mail.use_groups_of(directory.clone());
        for name in ["a.example", "b.example"] {
            directory.create_domain(NewDomain::named(name.parse().expect("a name"))).await.expect("a domain");
        }
        let at = |address: &str| NewAccount::at(address.parse().expect("an address"));
        let ann = create_account(&directory, &mail, at("ann@a.example")).await;
        let bob = create_account(&directory, &mail, at("bob@a.example")).await;
        let eve = create_account(&directory, &mail, at("eve@b.example")).await;
        let groupware = service(&mail, &directory);
        Self {
            store: groupware.store.clone(),
            groupware,
            directory,
            bodies,
            engine,
            ann,
            bob,
            eve,
            _folder: folder,
        }
    }

    /// Creates another account.
    pub async fn account(&self, address: &str) -> AccountId {
        let new = NewAccount::at(address.parse().expect("an address"));
        create_account(&self.directory, self.store.mail(), new).await
    }

    /// Changes the settings of an account.
    pub async fn update(&self, account: AccountId, change: fn(&mut Account)) {
        let update = |account: &mut Account| {
            change(account);
            Ok(())
        };
        self.directory.update_account(account, update).await.expect("updates");
    }

    /// Returns an account's default calendar.
    pub async fn calendar(&self, owner: AccountId) -> CollectionKey {
        self.groupware.collections(owner, owner, CollectionKind::Calendar).await.expect("lists")[0].key
    }

    /// Returns an account's default address book.
    pub async fn address_book(&self, owner: AccountId) -> CollectionKey {
        self.groupware.collections(owner, owner, CollectionKind::AddressBook).await.expect("lists")[0].key
    }

    /// Stores an object as a client does, without conditions.
    pub async fn put(&self, user: AccountId, key: CollectionKey, name: &str, text: &str) -> Result<Written> {
        let conditions = &Conditions::default();
        self.groupware
            .put(user, key, Put { name, octets: text.as_bytes(), conditions, sending: Sending::Scheduled })
            .await
    }

    /// Lets the owner share a collection with an account; `None` ends the share.
    pub async fn share(&self, key: CollectionKey, with: AccountId, level: Option<Level>) {
        let share =
            Share { grantee: Grantee::Account(with), rights: level.map(Level::rights).unwrap_or_default() };
        self.groupware.share(key.owner, key, &[share]).await.expect("shares");
    }
}
