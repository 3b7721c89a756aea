//! A bucket of an object storage service, or a folder that is used in place of a bucket.

use std::sync::Arc;
use std::time::Duration;

use object_store::ObjectStore;
use object_store::multipart::MultipartStore;
use object_store::path::Path;

use super::checksums::ChecksumClient;
use super::metrics::RequestMetrics;

/// Storage for objects. Cheap to clone.
#[derive(Clone)]
pub struct Bucket {
    pub(super) store: Arc<dyn ObjectStore>,
    /// Prefix of every name; empty if the whole bucket belongs to the body store.
    pub(super) prefix: Path,
    pub(super) meter: Arc<RequestMetrics>,
    /// `None` for a folder, where requests have no timeout.
    pub(super) remote: Option<RemoteBucket>,
    /// Display name of a folder that other nodes use too.
    pub(super) shared_folder: Option<String>,
    /// Only for S3.
    pub(super) checksums: Option<Arc<ChecksumClient>>,
}

/// The parts of a [`Bucket`] that exist only for a remote service.
#[derive(Clone)]
pub(super) struct RemoteBucket {
    /// Display name.
    pub(super) name: String,
    /// Interface that addresses multipart uploads by id, so that any node can abort an upload later.
    pub(super) multipart: Arc<dyn MultipartStore>,
    /// Timeout of a request, not including the time allowed for transferring its data.
    pub(super) timeout: Duration,
    /// Maximum number of concurrent requests.
    pub(super) requests: usize,
}

/// Limits of the requests to a remote service.
#[derive(Clone, Copy)]
pub(super) struct RequestLimits {
    /// Timeout of a request, not including the time allowed for transferring its data.
    pub(super) timeout: Duration,
    /// Maximum number of concurrent requests.
    pub(super) requests: usize,
}

impl Bucket {
    /// Wraps a bucket of a remote service.
    pub(super) fn remote<S>(
        store: S,
        prefix: Path,
        meter: Arc<RequestMetrics>,
        name: String,
        limits: RequestLimits,
    ) -> Self
    where
        S: ObjectStore + MultipartStore,
    {
        let store = Arc::new(store);
        let remote = RemoteBucket {
            name,
            multipart: store.clone(),
            timeout: limits.timeout,
            requests: limits.requests,
        };
        Self { store, prefix, meter, remote: Some(remote), shared_folder: None, checksums: None }
    }

    /// Wraps a store that stands in for a remote service. `multipart` takes its uploads in parts.
    #[cfg(any(test, feature = "testing"))]
    pub fn stand_in(store: Arc<dyn ObjectStore>, multipart: Arc<dyn MultipartStore>) -> Self {
        let remote = RemoteBucket {
            name: "stand-in".into(),
            multipart,
            timeout: Duration::from_secs(60),
            requests: 16,
        };
        Self { remote: Some(remote), ..Self::from(store) }
    }

    /// Creates a bucket from a folder that other nodes use too. `name` is its display name. The folder gets
    /// the cluster's ownership marker.
    pub fn shared_folder(folder: Arc<dyn ObjectStore>, name: String) -> Self {
        Self { shared_folder: Some(name), ..Self::from(folder) }
    }

    /// Returns the storage whose objects are in a folder of this one.
    pub fn subfolder(&self, folder: &str) -> Self {
        let name = [self.name(), folder].join(", ");
        let prefix = Path::from_iter(self.prefix.parts().chain([folder.into()]));
        let mut below = Self { prefix, ..self.clone() };
        match &mut below.remote {
            Some(remote) => remote.name = name,
            None => below.shared_folder = Some(name),
        }
        below
    }

    /// Returns whether other nodes or clusters can reach the bucket. Such a bucket needs an ownership marker.
    pub fn is_shared(&self) -> bool {
        self.remote.is_some() || self.shared_folder.is_some()
    }

    /// Returns whether this is a bucket of an object storage service, where each read takes a request.
    pub fn is_service(&self) -> bool {
        self.remote.is_some()
    }

    /// Returns the maximum number of concurrent requests, or `None` for a folder.
    pub(crate) fn concurrent_requests(&self) -> Option<usize> {
        self.remote.as_ref().map(|remote| remote.requests)
    }

    /// Returns the client for the next request.
    pub(super) fn current_store(&self) -> &dyn ObjectStore {
        match self.checksums.as_deref().and_then(ChecksumClient::store) {
            Some(store) => &**store,
            None => &*self.store,
        }
    }

    /// Returns the client for all requests of the next multipart upload to `remote`.
    pub(super) fn current_multipart(&self, remote: &RemoteBucket) -> Arc<dyn MultipartStore> {
        match self.checksums.as_deref().and_then(ChecksumClient::store) {
            Some(store) => store.clone(),
            None => remote.multipart.clone(),
        }
    }

    /// Returns the display name.
    pub fn name(&self) -> &str {
        match &self.remote {
            Some(remote) => &remote.name,
            None => self.shared_folder.as_deref().unwrap_or("a local folder"),
        }
    }

    /// Returns the counters of requests made since the bucket was opened. Requests to a folder are not
    /// counted.
    pub fn meter(&self) -> &Arc<RequestMetrics> {
        &self.meter
    }
}

impl From<Arc<dyn ObjectStore>> for Bucket {
    fn from(store: Arc<dyn ObjectStore>) -> Self {
        let prefix = Path::default();
        let meter = Arc::default();
        Self { store, prefix, meter, remote: None, shared_folder: None, checksums: None }
    }
}
