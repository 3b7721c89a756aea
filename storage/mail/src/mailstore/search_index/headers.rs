//! Reads the headers that are packed in index parts, so that a list of header fields needs few requests to a bucket
//! (`docs/develop/decisions.md#search-index`). A header that is not found here is read from its body.

use std::ops::Range;

use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use futures::{FutureExt as _, TryStreamExt as _};
use sterna_storage_bodies::{
    BODY_FRAME_OCTETS, BODY_READ_AHEAD_OCTETS, BODY_WINDOW_OCTETS, BodyReader, ReadMemory,
};
use sterna_storage_types::{BodyId, MailboxKey, Result, Uid, boxed};

use super::header_format::{Place, corrupt, decode_directory, decode_entry};
use super::records::IndexPart;
use crate::mailstore::{MailStore, MessageMetadata};

/// Longest header that is packed for lists of header fields, in octets.
///
/// Past the limit: each list that includes the message reads its body.
pub const PACKED_HEADER_OCTETS: u64 = 32 * 1024;
/// Fewer headers than this are read from their bodies, which takes one round of requests instead of two.
const LEAST_HEADERS: usize = 8;
/// Longest range that takes one request, wherever it begins in a frame.
const RUN_OCTETS: u64 = BODY_READ_AHEAD_OCTETS - BODY_FRAME_OCTETS;

/// Headers of one mailbox's messages, without their local headers, and the memory for them.
pub struct PackedHeaders {
    /// Ascending by UID.
    headers: Vec<(Uid, BodyId, Bytes)>,
    /// The first wanted UID for which no memory was left.
    end: Option<Uid>,
    last: Option<Uid>,
    memory: Box<dyn ReadMemory>,
}

/// Entries of one part that are read with one request. They are at most a frame apart.
struct Run<'p> {
    part: &'p IndexPart,
    body: BodyReader,
    range: Range<u64>,
    places: Vec<Place>,
}

impl PackedHeaders {
    /// Returns whether the search for headers has come as far as this UID.
    pub fn reaches(&self, uid: Uid) -> bool {
        Some(uid) <= self.last && self.end.is_none_or(|end| uid < end)
    }

    /// Returns the header with which a message's body begins, including the empty line. The id of the body
    /// decides, because the UID may belong to another message after a loss of data.
    pub fn of(&self, record: &MessageMetadata) -> Option<Bytes> {
        let at = self.headers.binary_search_by_key(&record.uid, |(uid, ..)| *uid).ok()?;
        let (_, body, header) = &self.headers[at];
        (*body == record.body).then(|| header.clone())
    }

    fn end_at(&mut self, uid: Uid) {
        self.end = Some(self.end.map_or(uid, |end| end.min(uid)));
    }
}

#[boxed]
impl MailStore {
    /// Returns whether new index parts get headers, and whether lists should look for them. On a disk, reading
    /// the bodies is as fast.
    pub fn packs_headers(&self) -> bool {
        self.inner.config.has_index && self.inner.bodies.bucket().is_service()
    }

    /// Reads the packed headers of these UIDs, which must ascend, as far as `memory` allows. That takes two rounds
    /// of requests. Leaves out what it cannot read, and removes a damaged part so that it is written again.
    pub async fn packed_headers(
        &self,
        mailbox: MailboxKey,
        uids: &[Uid],
        memory: Box<dyn ReadMemory>,
    ) -> PackedHeaders {
        let mut packed = PackedHeaders { headers: Vec::new(), end: None, last: uids.last().copied(), memory };
        if uids.len() < LEAST_HEADERS {
            return packed;
        }
        // The reads of the bodies will meet the error too.
        let mut parts = self.index_parts(mailbox).await.unwrap_or_default();
        parts.retain(|part| part.record.header_octets > 0 && !within(part, uids).is_empty());
        if parts.is_empty() {
            return packed;
        }
        // The frames of a range take as much memory again while they are read.
        let room = packed.memory.resize(2 * BODY_WINDOW_OCTETS) / 2;
        let count = fitting(&mut parts.iter().map(|part| part.record.directory_octets), room);
        if let Some(left_out) = parts.get(count) {
            packed.end_at(left_out.first);
        }
        let mut runs = Vec::new();
        let reads: Vec<_> = parts[..count].iter().map(|part| self.runs(part, within(part, uids))).collect();
        for (part, read) in parts.iter().zip(join_all(reads).await) {
            match read {
                Ok(found) => runs.extend(found),
                Err(error) => self.give_up_part(part, &error).await,
            }
        }
        let count = fitting(&mut runs.iter().map(Run::octets), room);
        if let Some(left_out) = runs.get(count) {
            packed.end_at(left_out.places[0].uid);
        }
        runs.truncate(count);
        let reads: Vec<_> = runs.iter().map(Run::read).collect();
        let mut failed = None;
        for (run, read) in runs.iter().zip(join_all(reads).await) {
            match read {
                Ok(headers) => packed.headers.extend(headers),
                Err(_) if failed.replace(run.part) == Some(run.part) => {}
                Err(error) => self.give_up_part(run.part, &error).await,
            }
        }
        packed.memory.resize(runs.iter().map(Run::octets).sum());
        packed
    }
}

impl MailStore {
    /// Opens a part, and returns the places of its `wanted` headers.
    pub(super) async fn header_places(
        &self,
        part: &IndexPart,
        wanted: &(dyn Fn(Uid) -> bool + Sync),
    ) -> Result<(BodyReader, Vec<Place>)> {
        let record = &part.record;
        let body = self.inner.bodies.for_account(part.mailbox.account).open_body(record.body).await?;
        let directory = body.read_all(record.octets + record.header_octets..part.octets()).await?;
        Ok((body, decode_directory(&directory, record.header_octets, wanted)?))
    }

    /// Returns the requests for the headers of these UIDs.
    fn runs<'p>(&'p self, part: &'p IndexPart, uids: &'p [Uid]) -> BoxFuture<'p, Result<Vec<Run<'p>>>> {
        Box::pin(async move {
            let (body, places) = self.header_places(part, &|uid| uids.binary_search(&uid).is_ok()).await?;
            let mut runs: Vec<Run<'p>> = Vec::new();
            for place in places {
                match runs.last_mut() {
                    Some(run)
                        if place.range.start - run.range.end <= BODY_FRAME_OCTETS
                            && place.range.end - run.range.start <= RUN_OCTETS =>
                    {
                        run.range.end = place.range.end;
                        run.places.push(place);
                    }
                    _ => {
                        let range = place.range.clone();
                        runs.push(Run { part, body: body.clone(), range, places: vec![place] });
                    }
                }
            }
            Ok(runs)
        })
    }
}

impl Run<'_> {
    fn octets(&self) -> u64 {
        self.range.end - self.range.start
    }

    fn read(&self) -> BoxFuture<'_, Result<Vec<(Uid, BodyId, Bytes)>>> {
        let read = async move {
            let start = self.part.record.octets + self.range.start;
            let mut pieces = self.body.read(start..start + self.octets());
            // A slice of a frame would keep the whole frame in memory.
            let mut octets = Vec::with_capacity(self.octets() as usize);
            while let Some(piece) = pieces.try_next().await? {
                octets.extend_from_slice(&piece);
            }
            if octets.len() as u64 != self.octets() {
                return Err(corrupt());
            }
            let octets = Bytes::from(octets);
            let at = |offset: u64| (offset - self.range.start) as usize;
            let header = |place: &Place| {
                let (body, header) = decode_entry(&octets.slice(at(place.range.start)..at(place.range.end)))?;
                Ok((place.uid, body, header))
            };
            self.places.iter().map(header).collect()
        };
        read.boxed()
    }
}

/// Returns those of the ascending UIDs that a part covers.
fn within<'u>(part: &IndexPart, uids: &'u [Uid]) -> &'u [Uid] {
    let rest = &uids[uids.partition_point(|uid| *uid < part.first)..];
    &rest[..rest.partition_point(|uid| *uid <= part.last())]
}

/// Returns how many reads of these lengths fit into `room_octets`. Each also reads the rest of its frames.
fn fitting(lengths: &mut dyn Iterator<Item = u64>, room_octets: u64) -> usize {
    let mut octets = 0;
    let fits = |length: &u64| {
        octets += length + BODY_FRAME_OCTETS;
        octets <= room_octets
    };
    lengths.take_while(fits).count()
}
