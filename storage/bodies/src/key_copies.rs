//! The copies of the domains' keys in a bucket.

use futures::future::try_join_all;
use sterna_storage_kv::Pager;
use sterna_storage_types::{DomainId, Error, Result, boxed};

use crate::domain_keys::sound_copy;
use crate::objects::{ObjectClient, TransferRate};
use crate::pages::PAGE;
use crate::records::object_name::ObjectName;
use crate::records::tables::DOMAIN_KEYS;
use crate::records::wrapped_keys::WrappedKeys;
use crate::store::BodyStore;

/// What the requests for one copy count for in a rate.
const KEY_COPY_COST_OCTETS: u64 = 64 * 1024;
/// Copies that are checked and written at once.
const KEY_COPIES_AT_ONCE: usize = 32;

#[boxed]
impl BodyStore {
    /// Calls [`Self::mend_key_copy`] for the domains that `is_wanted` selects, which also learns whether their keys are
    /// erased. A copy that fails is left out, unless the whole bucket is unavailable.
    pub async fn mend_key_copies(
        &self,
        objects: &ObjectClient,
        rate: &TransferRate,
        is_wanted: &(dyn Fn(ObjectName, bool) -> bool + Send + Sync),
    ) -> Result<()> {
        let mut pager = Pager::new(DOMAIN_KEYS.all(), PAGE);
        while let Some(page) = pager.next(&self.inner.db).await? {
            let mut domains = Vec::new();
            for (key, value) in page {
                let domain = DOMAIN_KEYS.parse(&key)?;
                let is_erased = matches!(WrappedKeys::decode(domain, &value), Err(Error::NotFound(_)));
                domains.extend(is_wanted(ObjectName::DomainKey(domain), is_erased).then_some(domain));
            }
            for domains in domains.chunks(KEY_COPIES_AT_ONCE) {
                try_join_all(domains.iter().map(|domain| self.mend_or_leave_out(objects, *domain, rate)))
                    .await?;
            }
        }
        Ok(())
    }

    async fn mend_or_leave_out(
        &self,
        objects: &ObjectClient,
        domain: DomainId,
        rate: &TransferRate,
    ) -> Result<()> {
        rate.wait_for(KEY_COPY_COST_OCTETS).await;
        if let Err(error) = self.mend_key_copy(objects, domain).await {
            objects.ensure_available().await?;
            let name = ObjectName::DomainKey(domain);
            // Meaning: the bucket lacks a sound copy of a domain's keys, or has one of erased keys.
            // Remedy: see `error`; check the disk or the bucket. After a restore, run `sterna damage scrub`,
            // which writes the copy. A standby tries again in its next scrub.
            tracing::warn!(object = %name.path(), %error, "cannot mend the copy of a domain's keys");
        }
        Ok(())
    }

    /// Keeps up the copy in a bucket: deletes it if the keys are erased, and writes it if it is damaged or missing.
    pub async fn mend_key_copy(&self, objects: &ObjectClient, domain: DomainId) -> Result<()> {
        let name = ObjectName::DomainKey(domain);
        let Some(value) = self.inner.db.begin().get_snapshot(&DOMAIN_KEYS.key(domain)).await? else {
            return Ok(());
        };
        match WrappedKeys::decode(domain, &value) {
            Err(Error::NotFound(_)) if objects.size(name).await?.is_some() => objects.delete(name).await,
            Ok(keys)
                if sound_copy(objects, domain).await?.is_none()
                    && self.inner.domains.reload(domain).await.is_ok() =>
            {
                objects.put(name, keys.encode_copy(domain).into()).await
            }
            _ => Ok(()),
        }
    }
}
