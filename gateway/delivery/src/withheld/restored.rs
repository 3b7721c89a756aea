//! Holds the outgoing mail of an installation that was restored to an earlier state, because it may have been sent or
//! cancelled since. The administrators' digest names it.

use bytes::Bytes;
use sterna_storage_kv::Database;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_mail::queue::hold_restored;
use sterna_storage_types::{Result, Timestamp, boxed};

use crate::deliver::envelope::{DeliveryTarget, Envelope, LastFailure};

/// The reason that the queue shows. `sterna queue release --error restored` selects by it.
pub(super) const RESTORED: &str = "restored from a backup, so it may have been sent already";

/// Holds each entry that waits only for recipients elsewhere, unless its scheduled time has not come. Returns their number.
/// `mail` is the mail store in `database`.
#[boxed]
pub async fn hold_outgoing(database: &Database, mail: &MailStore) -> Result<u64> {
    let held = hold_restored(database, &with_reason).await?;
    if held > 0 {
        mail.resume_administrators_digest().await?;
    }
    Ok(held)
}

/// Returns the payload with the reason for its hold, or `None` if the entry needs no hold.
fn with_reason(payload: &Bytes) -> Option<Bytes> {
    let mut envelope = Envelope::decode(payload).ok()?;
    let at = Timestamp::now();
    if envelope.future_release.as_ref().is_some_and(|release| !release.is_released && release.at > at) {
        return None;
    }
    // Mail for a mailbox here must neither wait, nor be cancelled with the rest.
    if envelope.recipients.iter().any(|one| one.target != DeliveryTarget::Remote && !one.is_final()) {
        return None;
    }
    let first = envelope.recipients.iter_mut().find(|one| !one.is_final())?;
    first.last_failure = Some(LastFailure { at, status: "4.3.0".into(), text: RESTORED.into(), host: None });
    Some(envelope.payload())
}
