//! Remembers where a message with copies in quarantine has gone, so that a release forwards it to each target once.

use std::time::Duration;

use sterna_storage_kv::{Database, Transaction, idempotency};
use sterna_storage_types::{OperationId, QueueId, Result};

use super::envelope::{DeliveryTarget, Envelope, Recipient};
use super::forwarding;

/// How long a target is remembered. It exceeds the longest quarantine.
const TARGET_RETENTION: Duration = Duration::from_secs(35 * 24 * 60 * 60);
/// Number of targets that one transaction records.
const TARGETS_BATCH: usize = 500;

fn marker(original: QueueId, recipient: &Recipient) -> OperationId {
    let target = match recipient.target {
        DeliveryTarget::Local { account, .. } => account.0.to_string(),
        DeliveryTarget::Remote => recipient.remote_key(),
    };
    // The string literal is part of stored ids, so it must not change.
    OperationId::derived(&[b"target of quarantined mail", &original.0, target.as_bytes()])
}

/// Returns whether the message `original` has gone to the recipient.
pub(crate) async fn is_served(
    tx: &mut Transaction,
    original: QueueId,
    recipient: &Recipient,
) -> Result<bool> {
    // A relayed recipient may have got its account since.
    let without_account =
        recipient.relayed_account().map(|_| Recipient { addressee: None, ..recipient.clone() });
    for recipient in std::iter::once(recipient).chain(&without_account) {
        if idempotency::load_result::<()>(tx, marker(original, recipient)).await?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Records that the message goes to the recipient. [`is_served`] must have returned `false` in this transaction.
pub(crate) async fn serve(tx: &mut Transaction, original: QueueId, recipient: &Recipient) -> Result<()> {
    let until = tx.now().await?.plus(TARGET_RETENTION);
    idempotency::store_result(tx, marker(original, recipient), until, &())
}

/// Records the remote recipients that get the queued message `id` although some of its copies go into quarantine.
pub(super) async fn record_remote(database: &Database, id: QueueId, envelope: &Envelope) -> Result<()> {
    let original = envelope.routes.as_ref().and_then(|routes| routes.original).unwrap_or(id);
    let mut remote: Vec<&Recipient> = envelope.recipients.iter().collect();
    remote.retain(|one| one.target == DeliveryTarget::Remote && !forwarding::is_held(one));
    let markers: Vec<OperationId> = remote.into_iter().map(|one| marker(original, one)).collect();
    for batch in markers.chunks(TARGETS_BATCH) {
        let record = async |tx: &mut Transaction| {
            tx.read_ahead(|| batch.iter().map(|marker| idempotency::key(*marker)));
            let until = tx.now().await?.plus(TARGET_RETENTION);
            for marker in batch {
                if idempotency::load_result::<()>(tx, *marker).await?.is_none() {
                    idempotency::store_result(tx, *marker, until, &())?;
                }
            }
            Ok(())
        };
        database.run_idempotent(record).await?;
    }
    Ok(())
}
