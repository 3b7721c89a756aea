//! Reserves a bucket for a cluster that is being created. The bucket's ownership marker later shows that the
//! cluster exists, even if all nodes have lost their disks.

use std::time::Duration;

use sterna_storage_types::{Error, Result, boxed};

use super::bucket::Bucket;
use super::client::ObjectClient;
use super::expected_owner::{BucketOwnerId, ExpectedOwner};
use super::ownership::{NAME, owner_in};

/// How long requests are retried. This can be short, because the caller tries again after a failure.
const RETRY_TIMEOUT: Duration = Duration::from_secs(2);

#[boxed]
impl Bucket {
    /// Returns the id in the ownership marker, or `None` if the bucket has no marker. Fails with `Invalid` if
    /// the marker object has unexpected content, or if the bucket is unreadable for a reason that an operator
    /// must fix.
    pub async fn owner(&self) -> Result<Option<[u8; 16]>> {
        let client = ObjectClient::new(self.clone(), RETRY_TIMEOUT, None);
        let Some(mark) = client.mark().await? else { return Ok(None) };
        let owner = owner_in(&mark).and_then(|text| text.parse::<BucketOwnerId>().ok());
        let text = || format!("{} holds an object {NAME:?} that is not an ownership marker", self.name());
        owner.map(|id| Some(id.0)).ok_or_else(|| Error::Invalid(text().into()))
    }

    /// Writes the ownership marker with this id. Does nothing if the bucket has it already. Fails with
    /// `Invalid` if it belongs to another cluster.
    pub async fn reserve(&self, owner: [u8; 16]) -> Result<()> {
        let claim = ExpectedOwner { cluster: BucketOwnerId(owner), is_placed: false, is_used: false };
        ObjectClient::new(self.clone(), RETRY_TIMEOUT, Some(claim)).verify_owner().await
    }
}
