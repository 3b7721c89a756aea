//! What the index of accounts needs from the mail store: each account's storage and last login.

use bytes::Bytes;
use sterna_storage_directory::Directory;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Counter;
use sterna_storage_kv::{Database, Transaction, tables};
use sterna_storage_types::{AccountId, Result, Timestamp, boxed};

use super::commands::logins::LOGIN_HISTORIES;
use super::fates::OF_SESSIONS;
use super::quota::{ACTIVITY_MARKS, USED_OCTETS};
use super::records::mailbox::read_account;
use super::{LoginHistory, MailStore};

tables! {
    /// The time of the last login in a browser, in milliseconds.
    pub(super) BROWSER_LOGINS: Counter {
        key: [b"A", account: AccountId, b"\x0c"],
        database: Mail, stripe: Part("account"), owner: Account,
        ..OF_SESSIONS
    }
}

/// The storage and the last login of an account.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Activity {
    pub(crate) octets: u64,
    /// The last login of a mail program or a browser, by the wall clock.
    pub(crate) last_login: Option<Timestamp>,
}

impl Activity {
    /// Reads the activity of these accounts, without read conflicts.
    pub(crate) async fn read_all(tx: &mut Transaction, accounts: &[AccountId]) -> Result<Vec<Self>> {
        let of_account =
            |id: &AccountId| [USED_OCTETS.key(*id), BROWSER_LOGINS.key(*id), LOGIN_HISTORIES.key(*id)];
        let keys: Vec<_> = accounts.iter().flat_map(of_account).collect();
        let read = |values: &[Option<Bytes>]| {
            let number = |at: usize| Some(i64::from_le_bytes(*values[at].as_ref()?.first_chunk()?));
            let history = values[2].as_deref().map(LoginHistory::decode).transpose()?.unwrap_or_default();
            let logins = history.logins.iter().map(|login| login.at);
            let last_login = logins.chain(number(1).map(Timestamp::from_millis)).max();
            Ok(Self { octets: number(0).unwrap_or(0).max(0) as u64, last_login })
        };
        tx.get_many(&keys, true).await?.chunks(3).map(read).collect()
    }
}

#[boxed]
impl MailStore {
    /// Records the time of a login in a browser, by the wall clock. Fails with `NotFound` for a deleted account.
    pub async fn record_browser_login(&self, account: AccountId, at: Timestamp) -> Result<()> {
        let record = self.inner.db.run_idempotent(async |tx| {
            read_account(tx, account).await?;
            tx.max(BROWSER_LOGINS.key(account), at.as_millis().max(0) as u64);
            ACTIVITY_MARKS.at(account).set(tx, &());
            Ok(())
        });
        record.await
    }

    /// Returns the store's database, and its directory if that is set.
    pub(crate) fn sources(&self) -> (Database, Option<Directory>) {
        (self.inner.db.clone(), self.inner.directory.get().cloned())
    }
}
