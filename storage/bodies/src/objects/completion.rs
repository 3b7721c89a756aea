//! Completes a multipart upload. A missing answer can mean that the request was lost, or that the service is
//! still joining the parts, which may take minutes. The client therefore repeats the request soon, in case it
//! was lost. It does not cancel the earlier requests, in case the service is still working on one of them.
//! Between requests the client checks whether the object exists.

use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{Error as E, Result};
use sterna_storage_types::Backoff;
use tokio::time::Instant;

use super::client::{BACKOFF, ObjectClient};
use super::error::{RequestTimeout, is_retryable};

/// Longest time allowed for a service to join the parts. It is shorter than the ten minutes that an SMTP
/// client waits for the reply to the end of data (RFC 5321 §4.5.3.2.6).
const TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Longest time without an answer before the request is sent again.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// How long to wait for the object to appear once the service reports the upload as unknown.
const JOINING_TIMEOUT: Duration = Duration::from_secs(10);
/// Delays between checks for the object during [`JOINING_TIMEOUT`].
const JOINING_BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));

/// An upload for which all parts have been sent.
pub(super) struct Completion<'a> {
    pub(super) objects: &'a ObjectClient,
    pub(super) store: &'a dyn MultipartStore,
    pub(super) path: &'a Path,
    pub(super) id: &'a String,
    pub(super) parts: &'a [PartId],
    /// Length of the object.
    pub(super) octets: u64,
}

impl Completion<'_> {
    /// Returns once the object exists.
    pub(super) async fn run(self) -> Result<()> {
        let begun = Instant::now();
        let mut backoff = BACKOFF;
        let mut pause = self.first_pause();
        let mut requests = FuturesUnordered::new();
        let mut sent = 0;
        loop {
            requests.push(self.store.complete_multipart(self.path, self.id, self.parts.to_vec()));
            sent += 1;
            let again = Instant::now() + pause;
            let failed = loop {
                match tokio::time::timeout_at(again, requests.next()).await {
                    Ok(Some(Ok(_))) => return Ok(()),
                    Ok(Some(Err(error))) if requests.is_empty() => break Some(error),
                    // One request has failed, but another one is still in flight.
                    Ok(Some(Err(_))) => {}
                    Ok(None) | Err(_) => break None,
                }
            };
            match self.objects.size_at(self.path).await {
                Ok(Some(size)) if size == self.octets => return Ok(()),
                // If even the size request fails, the service is unavailable, not just busy joining the
                // parts.
                Err(error) if is_retryable(&error) => return Err(error),
                Ok(_) | Err(_) => {}
            }
            match failed {
                Some(error) => {
                    let is_patient = begun.elapsed() + backoff.longest_delay() < self.objects.timeouts;
                    if !is_retryable(&error) || !is_patient {
                        return if sent > 1 { self.await_object(error).await } else { Err(error) };
                    }
                    tokio::time::sleep(backoff.next_delay()).await;
                }
                None if begun.elapsed() >= TIMEOUT => return Err(RequestTimeout(TIMEOUT).into()),
                None => pause = LONGEST_PAUSE.min(pause * 2),
            }
        }
    }

    fn first_pause(&self) -> Duration {
        self.objects.bucket().remote.as_ref().map_or(LONGEST_PAUSE, |remote| remote.timeout)
    }

    /// Waits for the object to appear after the last request has failed with `error`. The service may have
    /// accepted an earlier request. In that case it answers later requests with "unknown upload", and the
    /// object still appears once the parts are joined.
    async fn await_object(&self, error: E) -> Result<()> {
        let begun = Instant::now();
        let mut backoff = JOINING_BACKOFF;
        while begun.elapsed() <= JOINING_TIMEOUT {
            tokio::time::sleep(backoff.next_delay()).await;
            if self.objects.size_at(self.path).await.ok().flatten() == Some(self.octets) {
                return Ok(());
            }
        }
        Err(error)
    }
}
