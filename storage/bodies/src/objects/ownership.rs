//! Checks the owner of a bucket by reading the ownership marker, an object that names the cluster. Nothing
//! else is read or written before that check, so that two clusters never share a bucket by mistake. Once the
//! marker has been written, every node of the cluster rejects a bucket that lacks it. This ensures that all
//! nodes use the same bucket. A shared folder can be unmounted at any time, so its marker is checked before
//! and after each write. If an object to be deleted is not found, the marker is read to check whether the
//! whole bucket is missing.

use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use object_store::path::Path;
use object_store::{Error as E, ObjectStoreExt};
use sterna_storage_types::{Error, Result, boxed};
use tokio::time::Instant;

use super::client::ObjectClient;
use super::error::{in_one_line, lasting_refusal, rejected_setting, sorted_write};
use super::expected_owner::{BucketOwnerId, ExpectedOwner, State};

/// Name of the marker object.
pub(super) const NAME: &str = "cluster";
/// Start of the marker's content. The cluster's id follows.
const START: &str = "sterna cluster ";
/// How long a successful check of the marker is cached. Each attempt to delete a missing object triggers this
/// check, and there can be many such attempts in a row.
const SEEN_FOR: Duration = Duration::from_secs(1);

#[boxed]
impl ObjectClient {
    /// Fails with `Unavailable` unless the bucket belongs to this cluster. Reads the marker if the owner is
    /// not known yet.
    pub(super) async fn ensure_owned(&self) -> Result<()> {
        if let Some(known) = self.guard.known() {
            return known;
        }
        let _alone = self.guard.looking.lock().await;
        if let Some(known) = self.guard.known() {
            return known;
        }
        match self.verify_owner().await {
            Err(Error::Invalid(reason)) => {
                // Meaning: the bucket belongs to another installation, or lacks a feature.
                // Remedy: correct `[bodies]`.
                tracing::error!(
                    bucket = self.bucket.name(),
                    %reason,
                    "bucket failed the ownership check, bodies stay in the metadata"
                );
                Err(Error::Unavailable(reason))
            }
            outcome => outcome,
        }
    }

    /// Like [`Self::ensure_owned`], for interactive callers: fails at once while the circuit breaker is open.
    pub(super) async fn ensure_readable(&self) -> Result<()> {
        if self.bucket.remote.is_none() {
            return Ok(());
        }
        if !self.presence.may_read(Instant::now()) {
            return Err(Error::Unavailable("object store does not answer".into()));
        }
        self.ensure_owned().await
    }

    /// Fails with `Unavailable` if a shared folder has lost its marker. The folder is then probably not
    /// mounted, and files written there now would be hidden once the folder is mounted again.
    pub(super) async fn ensure_mounted(&self) -> Result<()> {
        if self.bucket.shared_folder.is_some() { self.bears_mark().await } else { Ok(()) }
    }

    /// Checks the marker after an object was not found. Fails with `Unavailable` if the marker is not found
    /// either: then the whole bucket is missing, or a proxy is answering in place of the service.
    pub(crate) async fn ensure_marked(&self) -> Result<()> {
        if self.guard.seen.lock().is_some_and(|seen| seen.elapsed() < SEEN_FOR) {
            return self.ensure_mounted().await;
        }
        self.bears_mark().await?;
        *self.guard.seen.lock() = Some(Instant::now());
        Ok(())
    }

    async fn bears_mark(&self) -> Result<()> {
        let Some(claim) = self.guard.claim else { return Ok(()) };
        let is_ours = match self.mark().await {
            Ok(Some(found)) => self.compare_owner(claim.cluster, &found).is_ok(),
            // A bucket that is missing or denies access counts as having no marker.
            Ok(None) | Err(Error::Invalid(_)) => false,
            Err(error) => return Err(error),
        };
        if is_ours {
            return Ok(());
        }
        self.presence.read_failed(Instant::now());
        Err(Error::Unavailable(format!("{} lacks the ownership marker", self.bucket.name()).into()))
    }

    /// Checks the marker, and writes it to a bucket that has none. Fails with `Invalid` for a problem that
    /// only an operator can fix.
    pub(super) async fn verify_owner(&self) -> Result<()> {
        let Some(claim) = self.guard.claim else { return Ok(()) };
        let looked = self.look_for(claim).await;
        let mut state = self.guard.state.lock();
        match &looked {
            Ok(()) if matches!(*state, State::Unfit(_)) => {}
            Ok(()) => *state = State::Ours,
            Err(Error::Invalid(reason)) => *state = State::Refused(reason.to_string(), Instant::now()),
            Err(_) => *state = State::Unknown,
        }
        drop(state);
        looked
    }

    async fn look_for(&self, ExpectedOwner { cluster, is_placed, is_used }: ExpectedOwner) -> Result<()> {
        if let Some(found) = self.mark().await? {
            return self.compare_owner(cluster, &found);
        }
        if is_placed {
            let text = format!(
                "{} is not where this cluster keeps bodies: it has no object {NAME:?} that says \"{START}{cluster}\"",
                self.bucket.name()
            );
            return Err(Error::Invalid(text.into()));
        }
        // Folders written by early versions have no marker, so a missing marker alone is not an error. But if
        // the metadata refers to segments and the folder contains none, the folder may be the mount point of
        // an unmounted disk.
        if is_used && self.bucket.shared_folder.is_some() && self.holds_no_segment().await {
            let text = format!(
                "{} contains no segments, although the metadata refers to some: is it mounted?",
                self.bucket.name()
            );
            return Err(Error::Unavailable(text.into()));
        }
        let path = self.at(&Path::from(NAME));
        let mark = Bytes::from(format!("{START}{cluster}\n"));
        let put = self.retried(0, || self.store().put(&path, mark.clone().into())).await;
        put.map_err(|error| self.trouble("written to", error))?;
        let found = self.mark().await?.unwrap_or_default();
        self.compare_owner(cluster, &found)
    }

    async fn holds_no_segment(&self) -> bool {
        self.store().list(Some(&self.at(&Path::from("segments")))).next().await.is_none()
    }

    /// Returns the content of the marker object, if there is one.
    pub async fn mark(&self) -> Result<Option<Bytes>> {
        self.text(NAME).await
    }

    /// Reads the short object `name`, which is stored next to the marker. Returns `None` if it does not
    /// exist.
    pub(super) async fn text(&self, name: &str) -> Result<Option<Bytes>> {
        match self.read_named(&Path::from(name)).await {
            Ok(octets) => Ok(Some(octets)),
            Err(error @ E::NotFound { .. }) if is_bucket_missing(&error) => {
                Err(Error::Invalid(format!("{} does not exist", self.bucket.name()).into()))
            }
            Err(E::NotFound { .. }) => Ok(None),
            Err(error) => Err(self.trouble("read", error)),
        }
    }

    fn compare_owner(&self, cluster: BucketOwnerId, found: &[u8]) -> Result<()> {
        let Some(other) = owner_in(found) else {
            let text =
                format!("{} holds an object {NAME:?} that is not an ownership marker", self.bucket.name());
            return Err(Error::Invalid(text.into()));
        };
        if other == cluster.to_string() {
            return Ok(());
        }
        let name = self.bucket.name();
        Err(Error::Invalid(format!("{name} belongs to another cluster: {other}, this is {cluster}").into()))
    }

    fn trouble(&self, what: &str, error: E) -> Error {
        if let Some(setting) = rejected_setting(&error) {
            let name = self.bucket.name();
            let said = in_one_line(&error);
            return Error::Invalid(format!("{name} cannot be {what}: {setting}: {said}").into());
        }
        if lasting_refusal(&error).is_some() {
            // Without the marker nothing is written, so the bucket must be reported as unavailable.
            self.presence.write_failed(Instant::now());
        }
        match error {
            E::PermissionDenied { .. } | E::Unauthenticated { .. } => {
                let said = in_one_line(&error);
                let text = format!("{} cannot be {what} with these credentials: {said}", self.bucket.name());
                Error::Invalid(text.into())
            }
            error => sorted_write(error),
        }
    }
}

/// Returns the owner's id from the content of a marker, or `None` if the object is not a marker.
pub(super) fn owner_in(found: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(&found[..found.len().min(200)]);
    text.strip_prefix(START).map(|owner| owner.trim().to_owned())
}

/// Returns whether the bucket itself was not found, judging by the error codes of S3, Google Cloud Storage
/// and Azure.
fn is_bucket_missing(error: &E) -> bool {
    let text = error.to_string();
    text.contains("NoSuchBucket") || text.contains("ContainerNotFound")
}
