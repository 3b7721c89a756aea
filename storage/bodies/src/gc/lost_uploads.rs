//! Keeps the objects whose uploads were in progress when a standby was promoted. The former primary region may
//! have committed them afterwards. If both regions use one bucket, a merge then needs these objects.

use sterna_storage_kv::{Pager, Transaction};
use sterna_storage_types::{Result, boxed};

use super::orphans::ORPHAN_LIFETIME;
use crate::pages::PAGE;
use crate::records::pending_object::PendingObject;
use crate::records::tables::PENDING_OBJECTS;
use crate::store::BodyStore;

#[boxed]
impl BodyStore {
    /// Postpones the timeout of all uploads in progress for as long as orphans stay. Safe to repeat.
    pub async fn keep_lost_uploads(&self) -> Result<()> {
        let mut pager = Pager::new(PENDING_OBJECTS.all(), PAGE);
        while let Some(page) = pager.next(&self.inner.db).await? {
            let keys: Vec<_> = page.into_iter().map(|(key, _)| key).collect();
            let keep = async |tx: &mut Transaction| {
                let kept = PendingObject::Uploading(tx.now().await?.plus(ORPHAN_LIFETIME));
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
