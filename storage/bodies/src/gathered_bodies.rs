//! Bodies that wait to be uploaded together, before they are committed.

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_types::BodyId;
use tokio::sync::{OwnedSemaphorePermit, oneshot, watch};

use super::records::body::{Header, Owner, SegmentId, SegmentRecord};

#[derive(Default)]
pub(super) struct GatheredBodies {
    pub(super) waiting: Mutex<Vec<GatheredBody>>,
    /// Held during an upload, so that the bodies for the next one accumulate.
    pub(super) upload: tokio::sync::Mutex<()>,
}

pub(super) struct GatheredBody {
    pub(super) id: BodyId,
    pub(super) header: Header,
    pub(super) owner: Option<Owner>,
    pub(super) sealed: Bytes,
    pub(super) placed: oneshot::Sender<SharedPlace>,
    pub(super) _memory: OwnedSemaphorePermit,
}

/// Where an uploaded body is. The segment stays pending until all its places are dropped.
#[derive(Clone)]
pub(super) struct SharedPlace {
    pub(super) segment: SegmentId,
    pub(super) record: SegmentRecord,
    pub(super) offset: u64,
    pub(super) sealed_octets: u64,
    pub(super) _pending: watch::Receiver<()>,
}
