//! Finds and changes the records of closed accounts, whose keys do not begin with their ids.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, Pager, Transaction};
use sterna_storage_types::{AccountId, Error, Result};

use crate::lifecycle::last_access;
use crate::model::Account;
use crate::records::{AccountRecord, Fate};
use crate::referrers;
use crate::store::DIRECTORY_PAGE;
use crate::tables::{LAST_ACCESSES, RESTORABLE_ACCOUNTS_BY_TIME};

/// Returns the key of a closed account's record. Searches the index of all closed accounts, unless the account's
/// last access names its place there.
pub(crate) async fn key_of(database: &Database, id: AccountId) -> Result<Option<Bytes>> {
    let mut tx = database.begin();
    let accesses = tx.page(&LAST_ACCESSES.of(id).range(), DIRECTORY_PAGE).await?.pairs;
    for last in LAST_ACCESSES.values(&accesses)? {
        if let Fate::Closed(due) = last.fate
            && let Some(key) = RESTORABLE_ACCOUNTS_BY_TIME.at(due, id).get_snapshot(&mut tx).await?
        {
            return Ok(Some(key));
        }
    }
    let mut pager = Pager::new(RESTORABLE_ACCOUNTS_BY_TIME.all(), DIRECTORY_PAGE);
    while let Some(page) = pager.next(database).await? {
        let entries = RESTORABLE_ACCOUNTS_BY_TIME.entries(&page)?;
        if let Some((_, key)) = entries.into_iter().find(|((_, account), _)| *account == id) {
            return Ok(Some(key));
        }
    }
    Ok(None)
}

/// Fails with `NotFound` if the account was restored or purged meanwhile.
pub(crate) async fn read(tx: &mut Transaction, key: &Bytes) -> Result<Account> {
    let value = tx.get(key).await?.ok_or_else(|| Error::NotFound("deleted account".into()))?;
    Ok(AccountRecord::decode(&value)?.into())
}

pub(crate) async fn write(tx: &mut Transaction, key: &Bytes, account: &Account) -> Result<()> {
    referrers::write(tx, key.clone(), Some(AccountRecord::from(account).encode())).await
}

/// Returns whether an account that is not open in a database is closed there, and not purged or unknown.
pub(crate) async fn is_in(database: &Database, account: &Account) -> Result<bool> {
    let mut tx = database.begin();
    let key = last_access::key_of(&mut tx, account).await?;
    let last = last_access::read(&mut tx, &key).await?;
    Ok(last.is_some_and(|last| last.account == account.id && matches!(last.fate, Fate::Closed(_))))
}
