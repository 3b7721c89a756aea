//! Checks the keys of a domain: their record in the metadata, and their copy in the object store. If the record is
//! damaged, no body of the domain can be authenticated, and that is no fault of their objects.

use sterna_storage_kv::Database;
use sterna_storage_kv::damage_record::Place;
use sterna_storage_types::{DomainId, Error, Result, boxed};

use crate::domain_keys::sound_copy;
use crate::records::object_name::ObjectName;
use crate::records::tables::DOMAIN_KEYS;
use crate::records::wrapped_keys::{WrappedKeys, no_key};
use crate::store::BodyStore;

/// Start of the name of a finding about a record or about staged octets. The id of a body follows, or the path of
/// the copy of a domain's keys.
pub(crate) const IN_METADATA: &str = "metadata/";

/// A record of a domain's keys that opens.
pub struct SoundKeys {
    domain: DomainId,
    keys: WrappedKeys,
}

#[boxed]
impl BodyStore {
    /// Reads the records of all domains' keys. Records the damaged ones as findings, and returns their domains.
    pub async fn damaged_key_records(&self) -> Result<Vec<DomainId>> {
        let mut damaged = Vec::new();
        for domain in self.inner.domains.unopenable().await? {
            if self.check_key_record(domain).await? {
                damaged.push(domain);
            }
        }
        Ok(damaged)
    }

    /// Reads a domain's keys from another copy of the metadata. Returns `None` if they were erased there. Fails with
    /// `Corrupt` if they are damaged, and with `NotFound` if they are missing.
    pub async fn keys_in(&self, metadata: &Database, domain: DomainId) -> Result<Option<SoundKeys>> {
        let value = metadata.begin().get_snapshot(&DOMAIN_KEYS.key(domain)).await?;
        let value = value.ok_or_else(|| no_key(domain))?;
        if value == WrappedKeys::erased() {
            return Ok(None);
        }
        Ok(Some(SoundKeys { domain, keys: self.inner.domains.decode_sound(domain, &value)? }))
    }

    /// Replaces a damaged record, and the copy if that is damaged too. Returns `false` if the record is still
    /// damaged, because these keys are from before the last rotation.
    pub async fn restore_keys(&self, sound: &SoundKeys) -> Result<bool> {
        self.inner.domains.restore(sound.domain, &sound.keys).await?;
        self.check_keys(sound.domain).await?;
        Ok(!self.check_key_record(sound.domain).await?)
    }

    /// Opens the record of a domain's keys, and records or resolves its finding. Returns whether it is damaged.
    pub(crate) async fn check_key_record(&self, domain: DomainId) -> Result<bool> {
        let name = format!("{IN_METADATA}{}", ObjectName::DomainKey(domain).path());
        match self.inner.domains.reload(domain).await {
            Ok(()) | Err(Error::NotFound(_)) => {
                self.damage_record().resolve(Place::Bodies, &name).await.map(|()| false)
            }
            Err(Error::Corrupt(_)) => {
                let what = "the keys of a domain are damaged, so none of its mail can be read";
                self.damage_record().report(Place::Bodies, &name, what).await.map(|()| true)
            }
            Err(error) => Err(error),
        }
    }

    /// Checks the record and the copy. If one of them is sound, it replaces the other.
    pub(crate) async fn check_keys(&self, domain: DomainId) -> Result<()> {
        let name = ObjectName::DomainKey(domain);
        let objects = &self.inner.objects;
        let is_record_damaged = self.check_key_record(domain).await?;
        let copy = match sound_copy(objects, domain).await {
            Err(error) => objects.lasting_read_error(name).await?.map(|_| None).ok_or(error)?,
            Ok(copy) => copy,
        };
        if is_record_damaged {
            let Some(copy) = copy else { return Ok(()) };
            self.inner.domains.restore(domain, &copy).await?;
            return self.check_key_record(domain).await.map(drop);
        }
        if copy.is_none() {
            self.inner.domains.forget_copy(domain);
            if let Err(error) = self.back_up_key(domain).await {
                objects.ensure_available().await?;
                let what = format!("it is damaged or missing, and cannot be written again: {error}");
                return self.damage_record().report(Place::Bodies, name.path().as_ref(), &what).await;
            }
        }
        self.damage_record().resolve(Place::Bodies, name.path().as_ref()).await
    }
}
