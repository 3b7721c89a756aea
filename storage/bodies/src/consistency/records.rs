//! Removes the records of bodies that cannot be opened, and brings lost records and keys back from the objects.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt as _;
use sterna_storage_kv::consistency::{Fault, Inspection};
use sterna_storage_kv::key_ring::PlainKey;
use sterna_storage_types::{BodyId, ClusterKey, DomainId, Error, Result, boxed};

use crate::domain_keys::NO_DOMAIN;
use crate::encryption::keys::open_with_any;
use crate::objects::{Bucket, ObjectClient};
use crate::records::body::{BodyLocation, BodyRecord, Header};
use crate::records::object_name::ObjectName;
use crate::records::segment_format::SegmentEntry;
use crate::records::tables::{BODIES, BODY_PIECES, DOMAIN_KEYS, KEY_CHECK_VALUE, REFERENCES};
use crate::records::wrapped_keys::{DOMAIN_KEY_COPY_OCTETS, WrappedKeys};
use crate::recover::footer;

/// How long a failed request to the bucket is retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum number of cached existence checks of objects. Bodies of the same time are mostly in the same segment.
const KNOWN_OBJECTS: usize = 1 << 16;

/// The keys of a domain.
enum Ring {
    Keys(Vec<PlainKey>),
    /// Its bodies wait for their deletion.
    Erased,
}

struct Records<'k> {
    cluster_key: &'k ClusterKey,
    rings: HashMap<DomainId, Ring>,
    objects: Option<Arc<ObjectClient>>,
    existing: HashMap<ObjectName, bool>,
}

/// Inspects the records of bodies. Reads the footers of all objects if one may have what a referenced body lacks.
/// Fails with `Invalid` if the store needs another cluster key, since nothing would open with this one.
#[boxed]
pub async fn inspect_records(
    mail: &mut Inspection<'_>,
    cluster_key: &ClusterKey,
    bucket: Option<&Bucket>,
) -> Result<()> {
    if let Some(value) = mail.get(KEY_CHECK_VALUE.at()).await? {
        match WrappedKeys::decode(NO_DOMAIN, &value) {
            Ok(keys) => drop(open(&keys, cluster_key, NO_DOMAIN)?),
            Err(_) => mail.remove(KEY_CHECK_VALUE.key(), None),
        }
    }
    let objects = bucket.map(client);
    if let Some(objects) = &objects {
        restore_domain_keys(mail, objects, cluster_key).await?;
    }
    let mut keys = DOMAIN_KEYS.rows();
    while let Some((key, domain, value)) = keys.next(mail).await? {
        if matches!(WrappedKeys::decode(domain, &value), Err(Error::Corrupt(_))) {
            mail.note(key.clone(), Fault::Undecodable, None);
            mail.write(key, None);
        }
    }
    let mut records = Records { cluster_key, rings: HashMap::new(), objects, existing: HashMap::new() };
    let mut bodies = BODIES.rows();
    while let Some((key, id, record)) = bodies.next(mail).await? {
        if !records.opens(mail, id, &record.header).await? || !has_pieces(mail, id, &record).await? {
            mail.remove(key, None);
        }
    }
    let Some(objects) = records.objects.clone() else { return Ok(()) };
    let mut references = REFERENCES.rows();
    while let Some((_, (id, _), ())) = references.next(mail).await? {
        if !records.is_in_place(mail, id).await? {
            return records.restore_from(mail, &objects).await;
        }
    }
    Ok(())
}

pub(super) fn client(bucket: &Bucket) -> Arc<ObjectClient> {
    ObjectClient::new(bucket.clone(), RETRY_TIMEOUT, None)
}

/// Reads the footer of an object. A damaged one lists no body.
pub(super) async fn entries_of(
    objects: &ObjectClient,
    name: ObjectName,
    size: u64,
) -> Result<Vec<SegmentEntry>> {
    match footer(objects, name, size).await {
        Err(Error::Corrupt(_) | Error::NotFound(_)) => Ok(Vec::new()),
        entries => entries,
    }
}

fn open(keys: &WrappedKeys, cluster_key: &ClusterKey, domain: DomainId) -> Result<Vec<PlainKey>> {
    keys.open(cluster_key, domain)
        .map_err(|_| Error::Invalid("wrong cluster key: check the file cluster.key".into()))
}

/// Stores the copies of domain keys that are newer than the metadata. Erased keys stay erased.
async fn restore_domain_keys(
    mail: &mut Inspection<'_>,
    objects: &ObjectClient,
    cluster_key: &ClusterKey,
) -> Result<()> {
    let mut listed = objects.list(ObjectName::FOLDERS[2]);
    while let Some((path, size)) = listed.try_next().await? {
        let Some(name) = ObjectName::from_path(&path).filter(|_| size <= DOMAIN_KEY_COPY_OCTETS) else {
            continue;
        };
        let copy = objects.get(name, 0..size).await.and_then(|octets| WrappedKeys::decode_copy(&octets));
        let (domain, copy) = match copy {
            Err(Error::Corrupt(_) | Error::NotFound(_)) => continue,
            copy => copy?,
        };
        let fault =
            match mail.get(DOMAIN_KEYS.at(domain)).await?.map(|value| WrappedKeys::decode(domain, &value)) {
                None => Fault::Missing,
                Some(Ok(stored)) if stored.rotations >= copy.rotations => continue,
                Some(Err(Error::NotFound(_))) => continue,
                Some(_) => Fault::Wrong,
            };
        if copy.open(cluster_key, domain).is_ok() {
            mail.replace(DOMAIN_KEYS.at(domain), &copy.encode(), fault, None);
        }
    }
    Ok(())
}

/// Returns false if a body that is staged in pieces lacks one.
async fn has_pieces(mail: &mut Inspection<'_>, id: BodyId, record: &BodyRecord) -> Result<bool> {
    if record.place != BodyLocation::Pieces {
        return Ok(true);
    }
    let mut octets = 0;
    let mut pieces = BODY_PIECES.scan_in(BODY_PIECES.of(id).range());
    while let Some((_, piece)) = pieces.next(mail).await? {
        octets += piece.len() as u64;
    }
    Ok(octets == record.header.sealed_octets())
}

impl Records<'_> {
    /// Returns whether the keys of its domain open a body, or were erased on purpose.
    async fn opens(&mut self, mail: &mut Inspection<'_>, id: BodyId, header: &Header) -> Result<bool> {
        let domain = header.domain;
        if !self.rings.contains_key(&domain) {
            let ring = match mail
                .get(DOMAIN_KEYS.at(domain))
                .await?
                .map(|value| WrappedKeys::decode(domain, &value))
            {
                Some(Ok(keys)) => Ring::Keys(open(&keys, self.cluster_key, domain)?),
                Some(Err(Error::NotFound(_))) => Ring::Erased,
                _ => Ring::Keys(Vec::new()),
            };
            self.rings.insert(domain, ring);
        }
        Ok(match &self.rings[&domain] {
            Ring::Keys(keys) => open_with_any(keys, id, &header.key).is_ok(),
            Ring::Erased => true,
        })
    }

    /// Returns whether a body has a record, and the object that it names exists.
    async fn is_in_place(&mut self, mail: &mut Inspection<'_>, id: BodyId) -> Result<bool> {
        let Some(record) = mail.get(BODIES.at(id)).await? else { return Ok(false) };
        let name = match record.place {
            BodyLocation::Segment(segment, _) => ObjectName::Segment(segment),
            BodyLocation::Object => ObjectName::Body(id),
            BodyLocation::Inline(_) | BodyLocation::Pieces => return Ok(true),
        };
        let Some(objects) = &self.objects else { return Ok(true) };
        if let Some(exists) = self.existing.get(&name) {
            return Ok(*exists);
        }
        let exists = objects.size(name).await?.is_some();
        if self.existing.len() >= KNOWN_OBJECTS {
            self.existing.clear();
        }
        self.existing.insert(name, exists);
        Ok(exists)
    }

    /// Points each referenced body that is not in place to an object that has it. Where none has, the record stays: the
    /// object may come back from a backup.
    async fn restore_from(&mut self, mail: &mut Inspection<'_>, objects: &ObjectClient) -> Result<()> {
        for folder in &ObjectName::FOLDERS[..2] {
            let mut listed = objects.list(folder);
            while let Some((path, size)) = listed.try_next().await? {
                let Some(name) = ObjectName::from_path(&path) else { continue };
                for SegmentEntry { id, offset, header, .. } in entries_of(objects, name, size).await? {
                    if self.is_in_place(mail, id).await?
                        || mail.first(REFERENCES.of(id).range()).await?.is_none()
                        || !self.opens(mail, id, &header).await?
                    {
                        continue;
                    }
                    let place = match name {
                        ObjectName::Segment(segment) => BodyLocation::Segment(segment, offset),
                        _ => BodyLocation::Object,
                    };
                    mail.replace(BODIES.at(id), &BodyRecord { header, place }, Fault::Missing, None);
                }
            }
        }
        Ok(())
    }
}
