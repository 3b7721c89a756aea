//! Keeps the objects whose uploads were in progress when a standby was promoted. The former primary region may
//! have committed them afterwards. If both regions use one bucket, a merge then needs these objects.

use std::time::Duration;

use sterna_storage_kv::{Pager, Transaction};
use sterna_storage_types::{Result, boxed};

use crate::pages::PAGE;
use crate::records::pending_object::PendingObject;
use crate::records::tables::{ORPHAN_SEARCH, PENDING_OBJECTS};
use crate::store::BodyStore;

/// How long such an object waits for the merge before its upload times out.
const LOST_UPLOAD_RETENTION: Duration = Duration::from_secs(90 * 24 * 60 * 60);

#[boxed]
impl BodyStore {
    /// Postpones the timeout of all uploads in progress by `LOST_UPLOAD_RETENTION`, and keeps the orphans of later
    /// uploads for as long. Safe to repeat.
    pub async fn keep_lost_uploads(&self) -> Result<()> {
        let keep_orphans = async |tx: &mut Transaction| {
            let mut search = ORPHAN_SEARCH.at().get(tx).await?.unwrap_or_default();
            search.merge_deadline = Some(tx.now().await?.plus(LOST_UPLOAD_RETENTION));
            ORPHAN_SEARCH.at().set(tx, &search);
            Ok(())
        };
        self.inner.db.run_idempotent(keep_orphans).await?;
        let mut pager = Pager::new(PENDING_OBJECTS.all(), PAGE);
        while let Some(page) = pager.next(&self.inner.db).await? {
            let keys: Vec<_> = page.into_iter().map(|(key, _)| key).collect();
            let keep = async |tx: &mut Transaction| {
                let kept = PendingObject::Uploading(tx.now().await?.plus(LOST_UPLOAD_RETENTION));
                let values = tx.get_many(&keys, false).await?;
                for (key, value) in keys.iter().zip(values) {
                    let state = value.map(|value| PendingObject::decode(&value));
                    if matches!(state, Some(Ok(PendingObject::Uploading(_)))) {
                        tx.set(key.clone(), kept.encode());
                    }
                }
                Ok(())
            };
            self.inner.db.run_idempotent(keep).await?;
        }
        Ok(())
    }
}
