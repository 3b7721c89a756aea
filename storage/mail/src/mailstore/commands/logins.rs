//! The recent logins of an account's mail programs and browsers, in one record per account.

use std::cmp::Reverse;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Page, PageOptions, Transaction, tables};
use sterna_storage_types::{AccountId, CompactSort, Credential, Error, Result, Timestamp, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::fates::OF_SESSIONS;
use crate::mailstore::quota::ACTIVITY_MARKS;
use crate::mailstore::records::mailbox::{MAIL_ACCOUNTS, read_account};

tables! {
    /// The recent logins of an account.
    pub(in crate::mailstore) LOGIN_HISTORIES: LoginHistory {
        key: [b"A", account: AccountId, b"\x06"],
        database: Mail, stripe: Part("account"), owner: Account,
        ..OF_SESSIONS
    }
}

/// Maximum entries in an account's list of recent logins by mail programs. One login is kept for each
/// combination of protocol, address and credential.
///
/// Past the limit: the oldest login of a mail program is no longer shown.
pub const RECENT_LOGINS: usize = 50;
/// How long a login stays in the list of recent logins.
pub(crate) const RECENT_LOGIN_RETENTION: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// Number of password hints that are removed in one batch. [`MailStore::remove_password_hints`] reads this
/// many keys. An account has up to ten.
///
/// Past the limit: stored password hints are removed in further batches.
const HINT_BATCH_KEYS: usize = 1_000;

/// The latest login for one combination of protocol, address and credential. This struct is stored inside a
/// record, so fields must not be added, removed or reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentLogin {
    /// Name of the protocol, in lower case.
    pub protocol: String,
    /// IP address of the client.
    pub source: IpAddr,
    /// Credential that the client has logged in with.
    pub credential: Credential,
    /// Time of the login, by the wall clock.
    pub at: Timestamp,
}

/// What is stored about the logins of an account.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct LoginHistory {
    /// Recent logins, newest first. Expired logins stay in the list until the next login is added.
    pub logins: Vec<RecentLogin>,
    /// The [hint](sterna_storage_directory::Directory::password_hint) of the most recently used password.
    #[serde(default)]
    pub password_hint: Option<u8>,
}

impl Record for LoginHistory {
    const VERSION: u8 = 1;
}

impl RecentLogin {
    /// Returns the latest login for each combination of protocol, address and credential, newest first. The
    /// list has at most [`RECENT_LOGINS`] entries, and none is older than `RECENT_LOGIN_RETENTION`.
    pub fn newest(mut all: Vec<Self>, now: Timestamp) -> Vec<Self> {
        all.compact_sort_by_key(|login| Reverse(login.at));
        let mut kept: Vec<Self> = Vec::new();
        for login in all.into_iter().filter(|login| login.at > now.minus(RECENT_LOGIN_RETENTION)) {
            let is_same = |other: &Self| {
                (&other.protocol, other.source, other.credential)
                    == (&login.protocol, login.source, login.credential)
            };
            if kept.len() < RECENT_LOGINS && !kept.iter().any(is_same) {
                kept.push(login);
            }
        }
        kept
    }
}

#[boxed]
impl MailStore {
    /// Adds logins of several accounts in one transaction. A new password hint replaces the stored one. Skips
    /// deleted accounts.
    pub async fn add_logins(&self, batch: &[(AccountId, LoginHistory)], now: Timestamp) -> Result<()> {
        let add = async |tx: &mut Transaction| {
            tx.read_ahead(|| {
                batch.iter().flat_map(|(id, _)| [MAIL_ACCOUNTS.key(*id), LOGIN_HISTORIES.key(*id)])
            });
            for (account, new) in batch {
                match read_account(tx, *account).await {
                    Err(Error::NotFound(_)) => continue,
                    found => found?,
                };
                let old = read_history(tx, *account).await?;
                let logins = RecentLogin::newest([old.logins, new.logins.clone()].concat(), now);
                let password_hint = new.password_hint.or(old.password_hint);
                LOGIN_HISTORIES.at(*account).set(tx, &LoginHistory { logins, password_hint });
                ACTIVITY_MARKS.at(*account).set(tx, &());
            }
            Ok(())
        };
        self.inner.db.run_idempotent(add).await
    }

    /// Removes the password hints in one batch of accounts, which begins after the key `after`. Returns the
    /// number of removed hints, and `after` for the next batch, or `None` at the end. A batch without hints
    /// writes nothing.
    pub async fn remove_password_hints(&self, after: Option<&Bytes>) -> Result<(usize, Option<Bytes>)> {
        let range = LOGIN_HISTORIES.all().after(after.map(|key| &key[..]));
        let Page { pairs, rest } =
            self.inner.db.begin().page(&range, PageOptions::pairs(HINT_BATCH_KEYS)).await?;
        let mut accounts = Vec::new();
        for (key, value) in &pairs {
            if let Ok(account) = LOGIN_HISTORIES.parse(key)
                && LoginHistory::decode(value)?.password_hint.is_some()
            {
                accounts.push(account);
            }
        }
        let remove = async |tx: &mut Transaction| {
            for account in &accounts {
                let mut history = read_history(tx, *account).await?;
                if history.password_hint.take().is_some() {
                    LOGIN_HISTORIES.at(*account).set(tx, &history);
                }
            }
            Ok(())
        };
        if !accounts.is_empty() {
            self.inner.db.run_idempotent(remove).await?;
        }
        let next = pairs.last().filter(|_| !rest.is_empty()).map(|(key, _)| key.clone());
        Ok((accounts.len(), next))
    }

    /// Returns what is stored about the logins of an account.
    pub async fn login_history(&self, account: AccountId) -> Result<LoginHistory> {
        read_history(&mut self.inner.db.begin(), account).await
    }
}

async fn read_history(tx: &mut Transaction, account: AccountId) -> Result<LoginHistory> {
    Ok(LOGIN_HISTORIES.at(account).get(tx).await?.unwrap_or_default())
}
