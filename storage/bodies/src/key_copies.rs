//! The copies of the domains' keys in a bucket.

use sterna_storage_kv::Pager;
use sterna_storage_types::{DomainId, Error, Result, boxed};

use crate::objects::ObjectClient;
use crate::pages::PAGE;
use crate::records::object_name::ObjectName;
use crate::records::tables::DOMAIN_KEYS;
use crate::records::wrapped_keys::{DOMAIN_KEY_COPY_OCTETS, WrappedKeys};
use crate::store::BodyStore;

/// Returns the copy of a domain's keys, unless it is damaged or missing.
pub(crate) async fn sound_copy(objects: &ObjectClient, domain: DomainId) -> Result<Option<WrappedKeys>> {
    let name = ObjectName::DomainKey(domain);
    let Some(octets) = objects.size(name).await? else { return Ok(None) };
    let mut copy = None;
    if (1..=DOMAIN_KEY_COPY_OCTETS).contains(&octets) {
        let decoded = WrappedKeys::decode_copy(&objects.get(name, 0..octets).await?);
        copy = decoded.ok().and_then(|(owner, keys)| (owner == domain).then_some(keys));
    }
    if copy.is_none() {
        // Meaning: the scrub has found it, and writes it again from the metadata.
        // Remedy: check the disk or the service of the bodies.
        tracing::warn!(object = %name.path(), "damaged copy of a domain's keys");
    }
    Ok(copy)
}

#[boxed]
impl BodyStore {
    /// Keeps up the copies in another bucket: deletes those of erased keys, and writes those that are damaged or missing.
    pub async fn mend_key_copies(&self, objects: &ObjectClient) -> Result<()> {
        let mut pager = Pager::new(DOMAIN_KEYS.all(), PAGE);
        while let Some(page) = pager.next(&self.inner.db).await? {
            for (key, value) in page {
                let domain = DOMAIN_KEYS.parse(&key)?;
                let name = ObjectName::DomainKey(domain);
                match WrappedKeys::decode(domain, &value) {
                    Err(Error::NotFound(_)) if objects.size(name).await?.is_some() => {
                        objects.delete(name).await?;
                    }
                    Ok(keys)
                        if sound_copy(objects, domain).await?.is_none()
                            && self.inner.domains.reload(domain).await.is_ok() =>
                    {
                        objects.put(name, keys.encode_copy(domain).into()).await?;
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }
}
