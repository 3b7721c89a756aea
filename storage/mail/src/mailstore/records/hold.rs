//! The legal hold of an account.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Result, Timestamp};

use crate::mailstore::keys;

/// `A acct 4`: while this record exists, the purge keeps the account's expunged messages. The records of
/// moved or restored messages are still purged, and so are uploads (see `MailStore::retain`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegalHold {
    /// When the hold began, by the store clock.
    pub since: Timestamp,
    /// The administrator's note, such as the name of a case.
    pub reason: String,
}

impl Record for LegalHold {
    const VERSION: u8 = 1;
}

/// Reads the hold of an account. If a hold begins before this transaction commits, the commit fails with a
/// conflict.
pub(in crate::mailstore) async fn read_hold(
    tx: &mut Transaction,
    account: AccountId,
) -> Result<Option<LegalHold>> {
    tx.get(&keys::hold(account)).await?.map(|value| LegalHold::decode(&value)).transpose()
}
