//! Keeps queue ids unique. An id consists of a millisecond timestamp and 36 random bits, so two messages can
//! get the same id. The first message to be queued reserves the id. The id stays reserved after that message
//! is delivered, because the operation ids of the message's copies are derived from the queue id. If a later
//! message could reuse the queue id, its copies would count as already stored.

use sterna_storage_kv::database::OPERATION_RETENTION;
use sterna_storage_kv::{Transaction, idempotency};
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::{BodyId, Error, OperationId, QueueId, Result, boxed};

/// Returns the id of the operation that queues a message under this queue id. The operation's stored result
/// is the message's body id.
pub(crate) fn reservation(id: QueueId) -> OperationId {
    // Stored operation ids are derived from the string `accept`, so do not change that string.
    OperationId::derived(&[b"accept", &id.0])
}

/// Reserves the queue id of `entry`, which the caller adds in the same transaction. Fails with `Exists` if a
/// message was already queued under this id; the caller must then create the entry again with another id.
#[boxed]
pub async fn reserve(tx: &mut Transaction, entry: &Entry) -> Result<()> {
    let operation = reservation(entry.id);
    if idempotency::load_result::<BodyId>(tx, operation).await?.is_some() {
        return Err(taken(entry.id));
    }
    let until = tx.now().await?.plus(OPERATION_RETENTION);
    idempotency::store_result(tx, operation, until, &entry.body)
}

/// Returns the error for a queue id that another message already uses.
pub(super) fn taken(id: QueueId) -> Error {
    Error::Exists(format!("queue id {id}").into())
}
