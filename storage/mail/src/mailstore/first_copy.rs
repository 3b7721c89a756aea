//! Keeps an account from getting a message of a backup region twice. After a promotion the message can come from a
//! repeated hand-over, from the former primary region's queue, and from its mailboxes. Queue ids differ between these
//! ways, so a copy is recognized by its content. The transaction that stores the first copy records where it comes
//! from, and only that source stores further ones.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::{Transaction, idempotency};
use sterna_storage_types::{AccountId, BodyId, OperationId, Result};

use super::message::{Delivered, NewMessage};

/// How long a first copy is remembered: as long as a hand-over.
const FIRST_COPY_RETENTION: Duration = Duration::from_secs(35 * 24 * 60 * 60);
/// How much of a body a fingerprint covers, if the body has the Received field. Scripts add fields in front of it.
const FINGERPRINT_TEXT_OCTETS: u64 = 128 * 1024;

/// The first copy with some fingerprint. It is stored as the result of an operation, so it must not change.
#[derive(Serialize, Deserialize)]
pub(super) struct FirstCopy {
    /// The queue entry that has delivered it; `None` if a merge has added it.
    pub(super) source: Option<OperationId>,
    pub(super) body: BodyId,
    pub(super) place: Delivered,
}

impl NewMessage {
    /// Returns how many octets of the body [`Self::fingerprint`] needs. Only this server's Received field, with the
    /// queue id, distinguishes similar messages. It is in the local header, unless a script has edited the header.
    pub fn fingerprint_octets(&self) -> u64 {
        let mut lines = self.local_header.split(|octet| *octet == b'\n');
        match lines.any(|line| line.starts_with(b"Received:")) {
            true => 0,
            false => self.body.size().min(FINGERPRINT_TEXT_OCTETS),
        }
    }

    /// Returns an id that is equal wherever this copy is delivered to the account. `text` is the body, or its first
    /// [`Self::fingerprint_octets`].
    pub fn fingerprint(&self, account: AccountId, text: &[u8]) -> OperationId {
        // The string literal is part of stored ids, so it must not change.
        OperationId::derived(&[
            b"first copy",
            &account.0.to_be_bytes(),
            &self.internal_date.as_millis().to_be_bytes(),
            &self.body.size().to_be_bytes(),
            &self.local_header[..],
            &self.summary[..],
            &text[..text.len().min(self.fingerprint_octets() as usize)],
        ])
    }
}

impl FirstCopy {
    /// Reads the record. The commit conflicts with another one that writes it.
    pub(super) async fn read(tx: &mut Transaction, fingerprint: OperationId) -> Result<Option<Self>> {
        idempotency::load_result(tx, fingerprint).await
    }

    /// Writes the record. [`Self::read`] must have found none in this transaction.
    pub(super) async fn write(&self, tx: &mut Transaction, fingerprint: OperationId) -> Result<()> {
        let until = tx.now().await?.plus(FIRST_COPY_RETENTION);
        idempotency::store_result(tx, fingerprint, until, self)
    }
}
