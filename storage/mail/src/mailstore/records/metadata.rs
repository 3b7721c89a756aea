//! Annotations of mailboxes (RFC 5464): values that clients attach to a mailbox, either for one user or for
//! all users.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, KeyReader};
use sterna_storage_types::{AccountId, MailboxKey, Result};

use crate::mailstore::{keys, varint};

/// `G account mailbox 4 user entry`: the value of an entry. The user is 0 if all users share the entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct MetadataRecord {
    pub(in crate::mailstore) value: Vec<u8>,
}

impl Record for MetadataRecord {
    const VERSION: u8 = 1;
}

/// Takes the place of a user in the keys of shared entries.
const EVERYONE: AccountId = AccountId(0);

pub(in crate::mailstore) fn entry(mailbox: MailboxKey, user: Option<AccountId>, name: &str) -> Bytes {
    keys::metadata(mailbox).u64(user.unwrap_or(EVERYONE).0).text(name).finish()
}

/// Returns the keys of the entries of one user, or of the entries that all users share.
pub(in crate::mailstore) fn entries(mailbox: MailboxKey, user: Option<AccountId>) -> KeyRange {
    KeyRange::prefix(&keys::metadata(mailbox).u64(user.unwrap_or(EVERYONE).0).finish())
}

/// Reads the name from a key of [`entries`].
pub(in crate::mailstore) fn name_of(key: &[u8]) -> Result<String> {
    let mut key = KeyReader::new(key, subspace::COUNTERS)?;
    key.u64()?;
    key.u64()?;
    match key.u8()? {
        4 => key.u64()?,
        _ => return Err(varint::corrupt()),
    };
    key.text()
}
