//! Reads the objects of a bucket, or copies of them, from start to end in few requests.

use std::ops::Range;

use bytes::Bytes;
use sterna_storage_types::{Error, Result, boxed};

use super::transfer_rate::TransferRate;
use crate::records::object_name::ObjectName;

/// Octets that an [`ObjectWindow`] reads with one request: more than a segment has.
pub(crate) const WINDOW_OCTETS: u64 = 16 << 20;

/// A place that has objects with bodies, such as a bucket, a backup or a standby. Its answers are not trusted.
#[boxed]
pub trait ObjectSource: Send + Sync {
    /// Returns the length of an object, or `None` if there is none.
    async fn size(&self, name: ObjectName) -> Result<Option<u64>>;

    /// Reads a range of an object.
    async fn get(&self, name: ObjectName, range: Range<u64>) -> Result<Bytes>;
}

/// An object, with the part of it that was read last.
pub(crate) struct ObjectWindow<'a> {
    source: &'a dyn ObjectSource,
    rate: &'a TransferRate,
    pub(crate) name: ObjectName,
    /// Length of the object.
    pub(crate) octets: u64,
    /// Octets that one request reads, if the object has so many.
    ahead_octets: u64,
    /// Offset of `held` in the object.
    start: u64,
    held: Bytes,
}

impl<'a> ObjectWindow<'a> {
    /// Opens an object whose length is known, without a request.
    pub(crate) fn new(
        source: &'a dyn ObjectSource,
        name: ObjectName,
        octets: u64,
        rate: &'a TransferRate,
    ) -> Self {
        Self { source, rate, name, octets, ahead_octets: WINDOW_OCTETS, start: 0, held: Bytes::new() }
    }

    /// Opens an object whose whole content is known, so that no read needs a request.
    pub(crate) fn with_content(
        source: &'a dyn ObjectSource,
        name: ObjectName,
        content: Bytes,
        rate: &'a TransferRate,
    ) -> Self {
        let octets = content.len() as u64;
        Self { held: content, ..Self::new(source, name, octets, rate) }
    }

    /// Makes each request read only the range that is asked for.
    pub(crate) fn without_read_ahead(self) -> Self {
        Self { ahead_octets: 0, ..self }
    }

    /// Looks up the object. Returns `None` if the source does not have it.
    pub(crate) async fn open(
        source: &'a dyn ObjectSource,
        name: ObjectName,
        rate: &'a TransferRate,
    ) -> Result<Option<Self>> {
        let octets = source.size(name).await?;
        Ok(octets.map(|octets| Self::new(source, name, octets, rate)))
    }

    /// Returns a range, or `None` if the object ends before it does. An object of at most [`WINDOW_OCTETS`] is read
    /// only once.
    pub(crate) async fn read(&mut self, range: Range<u64>) -> Result<Option<Bytes>> {
        if range.end > self.octets {
            return Ok(None);
        }
        if range.is_empty() {
            return Ok(Some(Bytes::new()));
        }
        if range.start < self.start || range.end > self.start + self.held.len() as u64 {
            let start = if self.octets <= self.ahead_octets { 0 } else { range.start };
            let end = (start + self.ahead_octets).clamp(range.end, self.octets);
            self.held = Bytes::new();
            self.rate.wait_for(end - start).await;
            let read = self.source.get(self.name, start..end).await?;
            if read.len() as u64 != end - start {
                return Err(Error::Corrupt(format!("object {} is truncated", self.name.path()).into()));
            }
            self.start = start;
            self.held = read;
        }
        Ok(Some(self.held.slice((range.start - self.start) as usize..(range.end - self.start) as usize)))
    }
}
