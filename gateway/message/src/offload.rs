//! CPU-bound work on a message. Large messages leave the async workers, so that they do not delay other
//! tasks.

use bytes::Bytes;
use sterna_gateway_net::budget;
use sterna_storage_types::boxed;
use tokio::task::JoinError;

use super::Summary;

/// Messages of at least this many octets are parsed and verified in the blocking pool. The work takes some
/// milliseconds per MiB, which would delay the other tasks on the same thread.
pub const OFFLOAD_FROM_OCTETS: usize = 256 * 1024;

/// Runs `work` on the message. Fails only if `work` panics or the runtime shuts down.
pub async fn run<T: Send + 'static>(
    message: Bytes,
    work: impl FnOnce(&[u8]) -> T + Send + 'static,
) -> Result<T, JoinError> {
    if message.len() < OFFLOAD_FROM_OCTETS {
        return Ok(work(&message));
    }
    budget::spawn_compute(move || work(&message)).await
}

/// Returns the stored form of the message's summary ([`Summary::encode`]); empty if it is too large to store.
#[boxed]
pub async fn summarize(message: Bytes) -> Result<Bytes, JoinError> {
    run(message, |message| Summary::from_message(message).encode().unwrap_or_default()).await
}
