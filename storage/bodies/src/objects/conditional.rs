//! Writes that must not replace a later one. A request can reach the service long after its sender has given up. That
//! is harmless as long as all writes of an object have the same content, which does not hold for a damaged copy.

use object_store::{Error as E, ObjectMeta, ObjectStoreExt, PutMode, PutPayload, UpdateVersion};
use sterna_storage_types::{Result, boxed};

use super::client::ObjectClient;
use super::error::{into_storage_error, lacks_conditions};
use crate::records::object_name::ObjectName;

/// Identifies one write of an object.
#[derive(Debug, Clone)]
pub struct ObjectVersion {
    /// Length of the object.
    pub octets: u64,
    id: UpdateVersion,
}

#[boxed]
impl ObjectClient {
    /// Returns the present version of an object, or `None` if there is no such object.
    pub async fn version(&self, name: ObjectName) -> Result<Option<ObjectVersion>> {
        self.ensure_readable().await?;
        let path = self.at(&name.path());
        let found = self.retried(0, || self.store().head(&path)).await;
        self.record_read(&found);
        match found {
            Ok(ObjectMeta { size, e_tag, version, .. }) => {
                Ok(Some(ObjectVersion { octets: size, id: UpdateVersion { e_tag, version } }))
            }
            Err(E::NotFound { .. }) => Ok(None),
            Err(error) => Err(into_storage_error(error)),
        }
    }

    /// Writes an object if it still has the version `replaced`, or is still missing. Returns `false` if that does not
    /// hold, perhaps because of an earlier attempt. Folders, and services that lack conditions, are written in any case.
    pub(super) async fn put_unless_changed(
        &self,
        name: ObjectName,
        payload: PutPayload,
        replaced: Option<ObjectVersion>,
    ) -> Result<bool> {
        if self.bucket.is_service() {
            self.ensure_owned().await?;
            let path = self.at(&name.path());
            let mode = replaced.map_or(PutMode::Create, |version| PutMode::Update(version.id));
            let request = || async {
                match self.store().put_opts(&path, payload.clone(), mode.clone().into()).await {
                    Ok(_) => Ok(Some(true)),
                    Err(E::AlreadyExists { .. } | E::Precondition { .. }) => Ok(Some(false)),
                    Err(error) if lacks_conditions(&error) => Ok(None),
                    Err(error) => Err(error),
                }
            };
            if let Some(is_written) = self.write(payload.content_length() as u64, request).await? {
                return Ok(is_written);
            }
        }
        self.put(name, payload).await.map(|()| true)
    }
}
