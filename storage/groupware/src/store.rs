//! The handle of the store, and its transactions.

use sterna_storage_kv::database::TransactionFn;
use sterna_storage_kv::reseal::reseal;
use sterna_storage_kv::table::Counter;
use sterna_storage_kv::{Database, PageOptions, Read, Transaction};
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{AccountId, ClusterKey, Error, Result, Timestamp, boxed};

use crate::home::{Home, HomeEdit};
use crate::shared_lines::release;
use crate::tables::{
    COLLECTIONS, GROUPWARE_HOMES, GROUPWARE_KEYS, INSTALLATION_RESTORED, SHARED_HOLDINGS, TABLES,
};

/// The shared lines that one transaction releases for a deleted account. Each takes a round trip.
const RELEASED_LINES: PageOptions = PageOptions::pairs(if cfg!(test) { 2 } else { 100 }).conflicting();

/// Records that the mail database has just been filled from a backup. See [`Home::restored_at`].
#[boxed]
pub async fn record_restore(database: &Database) -> Result<()> {
    let now = Counter(Timestamp::now().as_millis().cast_unsigned());
    let note = async |tx: &mut Transaction| {
        INSTALLATION_RESTORED.at().set(tx, &now);
        Ok(())
    };
    database.run_idempotent(note).await
}

/// Stores calendars and address books in the database of the mail store. It has no state, and is cheap to create.
#[derive(Clone)]
pub struct GroupwareStore {
    pub(crate) mail: MailStore,
    cluster_key: ClusterKey,
}

#[boxed]
impl GroupwareStore {
    /// Creates the handle.
    pub fn new(mail: MailStore, cluster_key: ClusterKey) -> Self {
        Self { mail, cluster_key }
    }

    /// Returns the mail store, which has the quota, the shares and the watches of accounts.
    pub fn mail(&self) -> &MailStore {
        &self.mail
    }

    /// Begins a transaction for reading. It lasts five seconds.
    pub fn begin(&self) -> Transaction {
        self.mail.database().begin()
    }

    /// Opens an account for reading, also a closed one. Fails with `NotFound` if it is purged.
    pub async fn open<'t>(&self, tx: &'t mut Transaction, account: AccountId) -> Result<Home<'t>> {
        Home::read(tx, &self.mail, &self.cluster_key, account, 0).await
    }

    /// Returns whether the account has any collection. Reads one key.
    pub async fn is_used(&self, account: AccountId) -> Result<bool> {
        let first = PageOptions::pairs(1);
        Ok(!self.begin().page(&COLLECTIONS.of(account).range(), first).await?.pairs.is_empty())
    }

    /// Returns the accounts that have no collection. They are read together, in one transaction.
    pub async fn unused_among(&self, accounts: &[AccountId]) -> Result<Vec<AccountId>> {
        let mut tx = self.begin();
        tx.read_ahead(|| accounts.iter().map(|account| Read::first(COLLECTIONS.of(*account).range(), 1)));
        let mut unused = Vec::new();
        for account in accounts {
            if tx.page(&COLLECTIONS.of(*account).range(), PageOptions::pairs(1)).await?.pairs.is_empty() {
                unused.push(*account);
            }
        }
        Ok(unused)
    }

    /// Returns whether anything was ever stored for the account.
    pub async fn has_data(&self, account: AccountId) -> Result<bool> {
        GROUPWARE_HOMES.at(account).exists(&mut self.begin()).await
    }

    /// Prepares one commit.
    pub fn edit(&self) -> Edit<'_> {
        Edit { store: self, seed: rand::random(), time: Timestamp::now() }
    }

    /// Wraps the keys of all accounts with the newest cluster key, and adds a key to each. Safe to repeat. Returns the
    /// number of accounts that needed it.
    pub async fn renew_keys(&self) -> Result<u64> {
        reseal(self.mail.database(), &self.cluster_key, &TABLES).await
    }

    /// Releases the shared lines of an account and deletes its keys, after [`MailStore::delete_account`]. That task
    /// clears all else. Safe to repeat.
    pub async fn delete_keys(&self, account: AccountId) -> Result<()> {
        loop {
            let delete = async |tx: &mut Transaction| {
                let holdings = tx.page(&SHARED_HOLDINGS.of(account).range(), RELEASED_LINES).await?.pairs;
                if holdings.is_empty() {
                    GROUPWARE_KEYS.at(account).clear(tx);
                }
                release(tx, &holdings).await.map(|()| holdings.is_empty())
            };
            if self.mail.database().run_idempotent(delete).await? {
                return Ok(());
            }
        }
    }
}

/// One commit, which may change several accounts: `edit.run(async |tx| edit.open(tx, account).await?.put(…).await)`.
#[derive(Clone, Copy)]
pub struct Edit<'s> {
    store: &'s GroupwareStore,
    pub(crate) seed: u64,
    time: Timestamp,
}

#[boxed]
impl Edit<'_> {
    /// Runs a closure, and commits what it has written exactly once, if it returns `Ok`. It runs again after a conflict,
    /// so it must have no other effects.
    pub async fn run<T, F>(&self, body: F) -> Result<T>
    where
        T: Send,
        F: AsyncFn(&mut Transaction) -> Result<T> + for<'t> TransactionFn<'t, T>,
    {
        self.store.mail.run_exactly_once(body).await
    }

    /// Opens an account for changes. Fails with `NotFound` if it is deleted.
    pub async fn open<'t>(&self, tx: &'t mut Transaction, account: AccountId) -> Result<HomeEdit<'t>> {
        let home = self.open_retained(tx, account).await?;
        if home.account.is_closed { Err(Error::NotFound("account".into())) } else { Ok(home) }
    }

    /// Like [`Self::open`], also for a closed account.
    #[boxed]
    pub(crate) async fn open_retained<'t>(
        &self,
        tx: &'t mut Transaction,
        account: AccountId,
    ) -> Result<HomeEdit<'t>> {
        let GroupwareStore { mail, cluster_key } = self.store;
        let home = Home::read(tx, mail, cluster_key, account, self.seed).await?;
        HomeEdit::begin(home, cluster_key, self.seed, self.time).await
    }
}
