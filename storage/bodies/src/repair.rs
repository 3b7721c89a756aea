//! Repairs a damaged or missing object from its other copies, and from the cache on the disk.
//!
//! An object is only ever overwritten with a copy that is sound as a whole, so repairs by several nodes cannot undo
//! each other. Without such a copy, the bodies whose frames can be collected move to new segments, as in repacking.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_types::{Error, Result, boxed};

use crate::encryption::frame;
use crate::encryption::keys::BodyKey;
use crate::named_objects::{naming_key, object_named_by};
use crate::objects::{ObjectSource, ObjectWindow, TransferRate, WINDOW_OCTETS};
use crate::packing::pack::{PackableBody, PackedFrom, SegmentDraft, owners};
use crate::records::body::{BodyLocation, BodyRecord};
use crate::records::object_name::ObjectName;
use crate::records::segment_format::{PlacedFrame, SINGLE_BODY_OFFSET, SegmentEntry};
use crate::records::tables::is_uploading;
use crate::store::BodyStore;
use crate::write::object_upload::ObjectUpload;

/// A place that may have copies of the objects.
pub struct RepairSource {
    /// Its name in the log, such as `backup`.
    pub name: String,
    /// Reads its objects.
    pub objects: Arc<dyn ObjectSource>,
}

/// The result of [`BodyStore::repair`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Repair {
    /// The object was sound already, or has no bodies that are still needed.
    Unneeded,
    /// The object's upload has not ended, so it cannot be repaired yet.
    TooEarly,
    /// The object was replaced by the copy from the source with this name.
    Replaced(String),
    /// All its bodies are now in other objects, and garbage collection will delete it.
    Moved,
    /// No source that has answered has this many of its bodies. The other bodies can be read.
    Lost(usize),
}

/// Where all frames of a body are intact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Intact {
    InObject,
    Elsewhere,
    Nowhere,
}

/// The copies of one object.
struct Copies<'a> {
    bodies: &'a BodyStore,
    name: ObjectName,
    /// `None` if the object is missing or cannot be read.
    own: Option<ObjectWindow<'a>>,
    others: Vec<(&'a str, ObjectWindow<'a>)>,
}

#[boxed]
impl BodyStore {
    /// Makes the bodies of an object readable again, as far as the sources or the cache have them. Everything is
    /// authenticated before it is written. A source that fails is left out. Needs `WINDOW_OCTETS` of memory for the
    /// object and for each source.
    pub async fn repair(&self, name: ObjectName, sources: &[RepairSource]) -> Result<Repair> {
        let entries = self.recorded_entries(name).await?;
        if is_uploading(&mut self.inner.db.begin(), name).await? {
            return Ok(Repair::TooEarly);
        }
        if entries.is_empty() {
            return Ok(Repair::Unneeded);
        }
        // A shared folder that is not mounted would seem to have lost the object.
        self.inner.objects.ensure_available().await?;
        let rate = TransferRate::new(None);
        let mut copies = Copies { bodies: self, name, own: None, others: Vec::new() };
        let own = copies.open_own(&entries, &rate).await;
        if matches!(own, Ok(true)) {
            return Ok(Repair::Unneeded);
        }
        for source in sources {
            match copies.add(source, &rate).await {
                // The object may give read errors, as on a bad sector. The same content can always replace it.
                Ok(Some(whole)) => {
                    self.inner.objects.put(name, whole.into()).await?;
                    let is_sound = copies.open_own(&entries, &rate).await?;
                    let unreadable = || Error::Corrupt("the object is damaged again after its repair".into());
                    return is_sound.then(|| Repair::Replaced(source.name.clone())).ok_or_else(unreadable);
                }
                Ok(None) => {}
                Err(error) => leave_out(&source.name, name, &error),
            }
        }
        if let Err(error) = own {
            leave_out("bodies", name, &error);
            copies.own = None;
        }
        copies.move_bodies(entries).await
    }
}

fn leave_out(source: &str, name: ObjectName, error: &Error) {
    // Meaning: the repair of a damaged object goes on without this copy, and is repeated later if necessary.
    // Remedy: see `error`; make `source` available.
    tracing::warn!(source, object = %name.path(), %error, "cannot read a copy of a damaged object");
}

impl<'a> Copies<'a> {
    /// Reads the object itself. Returns whether it is sound, and has each body where its record places it.
    async fn open_own(&mut self, entries: &[SegmentEntry], rate: &'a TransferRate) -> Result<bool> {
        self.own = ObjectWindow::open(&*self.bodies.inner.objects, self.name, rate).await?;
        let Some(own) = &mut self.own else { return Ok(false) };
        if self.bodies.authenticate_window(own).await?.damage.is_some() {
            return Ok(false);
        }
        for entry in entries {
            if self.locate(entry).await? != Intact::InObject {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the source's copy if it is sound and short enough for one request. Keeps any other for its frames.
    async fn add(&mut self, source: &'a RepairSource, rate: &'a TransferRate) -> Result<Option<Bytes>> {
        let Some(mut copy) = ObjectWindow::open(&*source.objects, self.name, rate).await? else {
            return Ok(None);
        };
        let key = naming_key(self.name);
        let record = self.bodies.inner.db.begin().get_snapshot(&key).await?;
        let named = record.map(|value| object_named_by(&key, &value)).transpose()?.flatten();
        if copy.octets <= WINDOW_OCTETS
            && named.is_some_and(|(_, octets)| octets.is_none_or(|octets| octets == copy.octets))
            && self.bodies.authenticate_window(&mut copy).await?.damage.is_none()
        {
            return copy.read(0..copy.octets).await;
        }
        self.others.push((&source.name, copy));
        Ok(None)
    }

    /// Returns `None` if the domain's key was erased.
    async fn key_of(&self, entry: &SegmentEntry) -> Result<Option<BodyKey>> {
        let SegmentEntry { id, header, .. } = entry;
        match self.bodies.inner.domains.open_body_key(header.domain, *id, &header.key).await {
            Err(Error::NotFound(_)) => Ok(None),
            key => key.map(Some),
        }
    }

    async fn locate(&mut self, entry: &SegmentEntry) -> Result<Intact> {
        let key = match self.key_of(entry).await {
            Err(Error::Corrupt(_)) => return Ok(Intact::Nowhere),
            key => key?,
        };
        let mut worst = Intact::InObject;
        for frame in entry.frames() {
            worst = worst.max(self.frame(entry, key.as_ref(), &frame).await?.0);
            if worst == Intact::Nowhere {
                break;
            }
        }
        Ok(worst)
    }

    /// Returns the sealed octets of a frame from the first copy that has them intact. A frame without a key can never
    /// be read again, so zeros stand for it.
    async fn frame(
        &mut self,
        entry: &SegmentEntry,
        key: Option<&BodyKey>,
        PlacedFrame { number, range }: &PlacedFrame,
    ) -> Result<(Intact, Bytes)> {
        tokio::task::coop::consume_budget().await;
        let Some(key) = key else {
            return Ok((Intact::InObject, vec![0; (range.end - range.start) as usize].into()));
        };
        let is_intact = |sealed: &Bytes| frame::is_authentic(key, *number, sealed);
        if let Some(own) = &mut self.own
            && let Some(sealed) = own.read(range.clone()).await?.filter(is_intact)
        {
            return Ok((Intact::InObject, sealed));
        }
        if let Some(cache) = &self.bodies.inner.disk_cache {
            let cached = cache.read(vec![(entry.id, number.number..number.number + 1)], None).await;
            if let Some(sealed) = cached.into_iter().flatten().find(is_intact) {
                return Ok((Intact::Elsewhere, sealed));
            }
        }
        let mut next = 0;
        while let Some((source, copy)) = self.others.get_mut(next) {
            match copy.read(range.clone()).await {
                Ok(Some(sealed)) if is_intact(&sealed) => return Ok((Intact::Elsewhere, sealed)),
                Ok(_) => next += 1,
                Err(error) => {
                    leave_out(source, self.name, &error);
                    self.others.remove(next);
                }
            }
        }
        Ok((Intact::Nowhere, Bytes::new()))
    }

    /// Moves the bodies that need another copy. If no body is lost, the sound ones move too, which frees the object.
    async fn move_bodies(&mut self, entries: Vec<SegmentEntry>) -> Result<Repair> {
        let mut located = Vec::with_capacity(entries.len());
        for entry in entries {
            located.push((self.locate(&entry).await?, entry));
        }
        let lost = located.iter().filter(|(intact, _)| *intact == Intact::Nowhere).count();
        let mut draft = SegmentDraft::new();
        for (intact, entry) in located {
            if intact == Intact::Nowhere || (intact == Intact::InObject && lost > 0) {
                continue;
            }
            match self.name {
                ObjectName::Segment(segment) if entry.header.sealed_octets() <= WINDOW_OCTETS => {
                    let from = PackedFrom::Packed(segment, entry.offset);
                    let place = BodyLocation::Segment(segment, entry.offset);
                    draft.push(from, self.collect(entry, place).await?);
                }
                _ => self.move_alone(entry).await?,
            }
            if self.bodies.is_full(&draft) {
                self.bodies.write_segment(std::mem::replace(&mut draft, SegmentDraft::new())).await?;
            }
        }
        self.bodies.write_segment(draft).await?;
        Ok(if lost == 0 { Repair::Moved } else { Repair::Lost(lost) })
    }

    /// Like [`Self::frame`], for a frame that [`Self::locate`] has found before.
    async fn located_frame(
        &mut self,
        entry: &SegmentEntry,
        key: Option<&BodyKey>,
        frame: &PlacedFrame,
    ) -> Result<Bytes> {
        match self.frame(entry, key, frame).await? {
            (Intact::Nowhere, _) => Err(Error::Unavailable("a copy has vanished during a repair".into())),
            (_, sealed) => Ok(sealed),
        }
    }

    async fn collect(&mut self, entry: SegmentEntry, place: BodyLocation) -> Result<PackableBody> {
        let key = self.key_of(&entry).await?;
        let mut parts = Vec::new();
        for frame in entry.frames() {
            parts.push(self.located_frame(&entry, key.as_ref(), &frame).await?);
        }
        let owners = owners(&mut self.bodies.inner.db.begin(), entry.id).await?;
        Ok(PackableBody { id: entry.id, record: BodyRecord { header: entry.header, place }, owners, parts })
    }

    /// Streams a long body into a segment of its own.
    async fn move_alone(&mut self, entry: SegmentEntry) -> Result<()> {
        let bodies = self.bodies;
        let key = self.key_of(&entry).await?;
        let owners = owners(&mut bodies.inner.db.begin(), entry.id).await?;
        let moved = SegmentEntry { offset: SINGLE_BODY_OFFSET, owners, ..entry.clone() };
        bodies.back_up_key(entry.header.domain).await?;
        let segment = bodies.intend_segment().await?;
        let upload = async {
            let mut upload = ObjectUpload::begin(bodies.clone(), ObjectName::Segment(segment)).await?;
            let mut sealed = Vec::new();
            for frame in entry.frames() {
                sealed.extend_from_slice(&self.located_frame(&entry, key.as_ref(), &frame).await?);
                upload.push(&mut sealed).await?;
            }
            upload.finish(&mut sealed, &moved).await?;
            bodies.inner.db.run(async |tx| bodies.point_to(tx, segment, &moved).await).await
        };
        let written = Box::pin(upload).await;
        if written.is_err() {
            bodies.abandon_or_leave(ObjectName::Segment(segment)).await;
        }
        written
    }
}
