//! The recent logins of an account's mail programs, in one record per account.

use std::cmp::Reverse;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::kv::Transaction;
use crate::kv::record::Record;
use crate::limits::{RECENT_LOGIN_RETENTION, RECENT_LOGINS};
use crate::mailstore::MailStore;
use crate::mailstore::records::keys;
use crate::mailstore::records::mailbox::read_account;
use crate::types::{AccountId, Credential, Timestamp};
use crate::{Error, Result};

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

#[derive(Serialize, Deserialize)]
pub(in crate::mailstore) struct LoginsRecord {
    logins: Vec<RecentLogin>,
}

impl Record for LoginsRecord {
    const VERSION: u8 = 1;
}

impl RecentLogin {
    /// Returns the newest login for each combination of protocol, address and credential, newest first: at
    /// most [`RECENT_LOGINS`], and none older than [`RECENT_LOGIN_RETENTION`].
    pub fn newest(mut all: Vec<Self>, now: Timestamp) -> Vec<Self> {
        all.sort_by_key(|login| Reverse(login.at));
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

impl MailStore {
    /// Adds logins of several accounts in one transaction. Skips deleted accounts.
    pub async fn add_logins(&self, batch: &[(AccountId, Vec<RecentLogin>)], now: Timestamp) -> Result<()> {
        let add = async |tx: &mut Transaction| {
            for (account, new) in batch {
                match read_account(tx, *account).await {
                    Err(Error::NotFound(_)) => continue,
                    found => found?,
                };
                let all = [read_logins(tx, *account).await?, new.clone()].concat();
                tx.set(
                    keys::logins(*account),
                    LoginsRecord { logins: RecentLogin::newest(all, now) }.encode(),
                );
            }
            Ok(())
        };
        self.inner.db.run_idempotent(add).await
    }

    /// Returns the stored logins of an account, newest first. Expired logins stay in the list until the next
    /// login is added.
    pub async fn logins(&self, account: AccountId) -> Result<Vec<RecentLogin>> {
        read_logins(&mut self.inner.db.begin(), account).await
    }
}

async fn read_logins(tx: &mut Transaction, account: AccountId) -> Result<Vec<RecentLogin>> {
    let Some(value) = tx.get(&keys::logins(account)).await? else { return Ok(Vec::new()) };
    Ok(LoginsRecord::decode(&value)?.logins)
}
