//! The legal hold of an account.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::Facts;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Transaction, tables};
use sterna_storage_types::{AccountId, Result, Timestamp};

tables! {
    /// The hold of an account.
    pub(in crate::mailstore) LEGAL_HOLDS: LegalHold {
        key: [b"A", account: AccountId, b"\x04"],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: Dropped("a hold that has ended must not return"), merge: Applied(facts), deletion: Cleared,
        export: Reported("no file format has holds"),
        ..presets::INTERNAL
    }
}

/// While this record exists, the purge keeps the account's expunged messages. The records of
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
    LEGAL_HOLDS.at(account).get(tx).await
}

fn facts(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::existing().with("reason", LegalHold::decode(value)?.reason)))
}
