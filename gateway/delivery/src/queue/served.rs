//! Records which groups have distributed an original message, and which recipients have got it from a group.
//! The records are shared by all entries that stem from the message, so that groups in groups send one copy.

use sterna_storage_kv::database::OPERATION_RETENTION;
use sterna_storage_kv::{Transaction, idempotency};
use sterna_storage_stores::directory::AddressGroup;
use sterna_storage_types::{OperationId, QueueId, Result};

use crate::deliver::envelope::{DeliveryTarget, Recipient};

/// Identifies the record for one original message, and one group or recipient.
pub(super) type ServedKey = [u8; 16];

/// Returns the key for a recipient. It is equal for recipients that get the same copy.
pub(super) fn recipient_key(original: QueueId, recipient: &Recipient) -> ServedKey {
    match recipient.target {
        DeliveryTarget::Local { account, .. } => key(original, b"account", &account.0.to_be_bytes()),
        DeliveryTarget::Remote => {
            key(original, b"address", recipient.address.to_string().to_lowercase().as_bytes())
        }
    }
}

/// Returns the key for a group.
pub(super) fn group_key(original: QueueId, group: &AddressGroup) -> ServedKey {
    key(original, b"group", &group.id.to_be_bytes())
}

/// The string literals that go into a key are part of stored ids, so they must not change.
fn key(original: QueueId, kind: &[u8], name: &[u8]) -> ServedKey {
    OperationId::derived(&[b"served by group", &original.0, kind, name]).0
}

/// Returns whether the record exists.
pub(super) async fn is_served(tx: &mut Transaction, key: ServedKey) -> Result<bool> {
    Ok(idempotency::load_result::<()>(tx, OperationId(key)).await?.is_some())
}

/// Writes the records. Returns `false`, and writes nothing, if one of them exists.
pub(super) async fn record(tx: &mut Transaction, keys: &[ServedKey]) -> Result<bool> {
    for key in keys {
        if is_served(tx, *key).await? {
            return Ok(false);
        }
    }
    let until = tx.now().await?.plus(OPERATION_RETENTION);
    keys.iter().try_for_each(|key| idempotency::store_result(tx, OperationId(*key), until, &()))?;
    Ok(true)
}
