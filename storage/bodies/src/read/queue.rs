//! The reader for all work on many bodies: a queue that opens bodies in order, and loads those behind the first
//! in a sliding window. The window is as large as the memory that it is granted, so it shrinks to one body when
//! memory is short, and never waits for memory.

use std::collections::VecDeque;
use std::sync::Arc;

use sterna_storage_kv::Transaction;
use sterna_storage_types::{BodyId, Error, Result, boxed};
use tokio::sync::oneshot;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

use super::decoder::{BodyDecoder, place_in_object};
use super::load::Piece;
use super::memory::{FixedMemory, ReadMemory};
use super::range::{STEP_FRAMES, STEP_OCTETS};
use super::reader::{BODY_WINDOW_OCTETS, BodyReader};
use crate::encryption::frame::{FRAME_OCTETS, frame_count};
use crate::frame_cache::{Admission, Frame};
use crate::records::body::BodyLocation;
use crate::request_shares::Lane;
use crate::store::BodyStore;

/// Longest body that a queue returns in memory, in octets. Longer ones are streamed.
pub const BODY_LOADED_OCTETS: u64 = 128 * 1024;
/// Most octets of one long body that are loaded before its turn.
const START_OCTETS: u64 = 4 * STEP_OCTETS;
/// Most bodies that start together. Their records are read in one transaction, and neighbours among them share
/// a request.
const BATCH_BODIES: usize = 64;
/// A queue of at least this many bodies counts as a scan. If the bodies are on the local disk, a scan adds a
/// body to the cache only if that body was also read a short time ago. The cache on the disk evicts
/// the bodies of a scan first.
const SCAN_BODIES: usize = 32;
/// A shorter batch is opened faster than another thread wakes up, in octets.
const PARALLEL_BATCH_OCTETS: u64 = 64 * 1024;

/// Size of the window.
#[derive(Clone, Copy)]
struct Window {
    batches: usize,
    octets: u64,
}

/// One batch is sent while another thread decodes the second.
const LOCAL_WINDOW: Window = Window { batches: 2, octets: 1 << 20 };
/// Has enough bodies to keep an account's requests busy while a slow one is sent again.
const REMOTE_WINDOW: Window = Window { batches: 4, octets: BODY_WINDOW_OCTETS };

/// How much of a body the caller expects to read. It may read any range in either case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// The header, or the text that follows it.
    Start,
    /// All of it.
    Whole,
}

/// A body in a queue.
#[derive(Debug, Clone, Copy)]
pub struct WantedBody {
    /// The body.
    pub id: BodyId,
    /// Its length. Memory is reserved by this value; a body that turns out to be longer is not loaded ahead.
    pub size_octets: u64,
    /// How much of it to load ahead if it is long.
    pub extent: Extent,
}

/// A body in the window.
struct Started {
    /// The memory that is reserved for it.
    octets: u64,
    opened: Result<Opened>,
    /// Loads the body's batch. It ends when all bodies of the batch have left the window.
    task: Option<Arc<AbortOnDropHandle<()>>>,
}

enum Opened {
    Ready(BodyReader),
    /// The pieces are those of the body's first frames, in order.
    Loading {
        id: BodyId,
        decoder: Arc<BodyDecoder>,
        pieces: Vec<oneshot::Receiver<Result<Vec<Frame>>>>,
    },
    /// Another task opens the body's batch.
    InTask(oneshot::Receiver<Result<BodyReader>>),
}

/// Opens bodies in the order in which they were added. Dropping the queue cancels its requests.
pub struct BodyQueue {
    bodies: BodyStore,
    memory: Box<dyn ReadMemory>,
    reads_originals: bool,
    is_parallel: bool,
    /// Number of bodies that were ever added.
    added: usize,
    started: VecDeque<Started>,
    started_octets: u64,
    waiting: VecDeque<WantedBody>,
}

impl BodyStore {
    /// Returns an empty queue that reads ahead with `memory`. The body whose turn it is takes up to
    /// [`BODY_LOADED_OCTETS`] even if no memory is granted.
    pub fn queue(&self, memory: Box<dyn ReadMemory>) -> BodyQueue {
        BodyQueue {
            bodies: self.clone(),
            memory,
            reads_originals: false,
            is_parallel: false,
            added: 0,
            started: VecDeque::new(),
            started_octets: 0,
            waiting: VecDeque::new(),
        }
    }
}

#[boxed]
impl BodyQueue {
    /// Makes the queue open bodies as [`BodyStore::open_original`] does.
    #[must_use]
    pub fn of_originals(self) -> Self {
        Self { reads_originals: true, ..self }
    }

    /// Makes the queue open bodies from the local disk on other threads, while the caller sends earlier ones. It is
    /// for a client that waits: work that paces itself would not see that time.
    #[must_use]
    pub fn in_parallel(self) -> Self {
        Self { is_parallel: true, ..self }
    }

    /// Adds a body at the end.
    pub fn push(&mut self, body: WantedBody) {
        self.waiting.push_back(body);
        self.added += 1;
        if self.added >= SCAN_BODIES {
            self.bodies.reader = None;
        }
    }

    /// Removes the first body without opening it.
    pub fn skip(&mut self) {
        if self.pop_started().is_none() {
            self.waiting.pop_front();
        }
    }

    /// Removes and opens the first body, or returns `None` if the queue is empty. An error concerns only this
    /// body. The memory of the body stays reserved until the next call.
    ///
    /// If the call is cancelled, the queue must be dropped.
    pub async fn open_next(&mut self) -> Option<Result<BodyReader>> {
        while let Some(batch) = self.next_batch() {
            if self.is_worth_task(&batch) {
                self.start_in_task(batch).await;
            } else {
                self.start(batch).await;
            }
        }
        self.open_started().await
    }

    /// Removes the first body of the window, and waits until it is open.
    async fn open_started(&mut self) -> Option<Result<BodyReader>> {
        let Started { opened, task: _task, .. } = self.pop_started()?;
        Some(match opened {
            Ok(Opened::Ready(reader)) => Ok(reader),
            Ok(Opened::InTask(reader)) => {
                reader.await.unwrap_or_else(|_| Err(Error::Unavailable("reading ahead has failed".into())))
            }
            Ok(Opened::Loading { id, decoder, pieces }) => {
                let mut frames = Vec::new();
                for piece in pieces {
                    match piece.await {
                        Ok(Ok(loaded)) => frames.extend(loaded),
                        Ok(Err(error)) if decoder.header.size <= BODY_LOADED_OCTETS => {
                            self.bodies.inner.suspects.note(id, &error);
                            return Some(Err(error));
                        }
                        // The reader fetches the frames itself if they are needed. It then finds the body's new
                        // location, or fails with the present error.
                        Ok(Err(_)) | Err(_) => break,
                    }
                }
                Ok(self.reader(id, decoder, frames))
            }
            Err(error) => Err(error),
        })
    }

    fn pop_started(&mut self) -> Option<Started> {
        self.started.pop_front().inspect(|started| self.started_octets -= started.octets)
    }

    fn is_remote(&self) -> bool {
        self.bodies.inner.objects.is_remote()
    }

    /// Returns how many octets to load of the body at this position of `waiting`.
    fn octets_to_load(&self, position: usize) -> u64 {
        let WantedBody { size_octets, extent, .. } = self.waiting[position];
        // A long body whose turn has come is streamed at once, from where the caller wants it.
        let is_first = position == 0 && self.started.is_empty();
        match extent {
            _ if size_octets <= BODY_LOADED_OCTETS => size_octets,
            _ if is_first || !self.is_remote() => 0,
            Extent::Start => FRAME_OCTETS as u64,
            Extent::Whole => size_octets.min(START_OCTETS),
        }
    }

    /// Reserves memory for the next batch, and takes its bodies from `waiting`, each with the octets to load.
    /// Returns `None` if no batch should start now.
    fn next_batch(&mut self) -> Option<Vec<(WantedBody, u64)>> {
        let window = if self.is_remote() { REMOTE_WINDOW } else { LOCAL_WINDOW };
        let bodies = self.waiting.len().min(BATCH_BODIES);
        if self.started.len() + bodies > window.batches * BATCH_BODIES {
            return None;
        }
        let (count, octets) = self.fitting(bodies, window.octets / window.batches as u64);
        let wanted = self.started_octets + octets;
        let is_alone = self.added == 1;
        let granted = if is_alone { 0 } else { self.memory.resize(wanted.min(window.octets)) };
        let room = granted.min(window.octets).saturating_sub(self.started_octets);
        // A smaller batch waits until half of the window is free, so that neighbours still share requests.
        if count == 0 || octets > room && room < self.started_octets {
            return None;
        }
        let (count, _) = self.fitting(count, room);
        let loads: Vec<u64> = (0..count).map(|position| self.octets_to_load(position)).collect();
        (count > 0).then(|| self.waiting.drain(..count).zip(loads).collect())
    }

    /// Returns how many of the first `bodies` that wait fit into `room_octets`, and their octets. The body whose
    /// turn it is always fits.
    fn fitting(&self, bodies: usize, room_octets: u64) -> (usize, u64) {
        let mut octets = 0;
        for position in 0..bodies {
            let more = self.octets_to_load(position);
            if octets + more > room_octets && (position > 0 || !self.started.is_empty()) {
                return (position, octets);
            }
            octets += more;
        }
        (bodies, octets)
    }

    /// Returns whether a batch has enough to decode, and there is other work meanwhile. Its last body stands for all
    /// in the test of the cache.
    fn is_worth_task(&self, batch: &[(WantedBody, u64)]) -> bool {
        self.is_parallel
            && !self.is_remote()
            && !(self.started.is_empty() && self.waiting.is_empty())
            && batch.iter().map(|(_, octets)| *octets).sum::<u64>() >= PARALLEL_BATCH_OCTETS
            && batch.last().is_some_and(|(body, _)| self.bodies.inner.cache.lacks_whole(body.id))
    }

    /// Leaves all work on a batch to a task: records, keys, decoding and the cache.
    async fn start_in_task(&mut self, batch: Vec<(WantedBody, u64)>) {
        let first = self.started.len();
        let mut senders = Vec::with_capacity(batch.len());
        for &(_, octets) in &batch {
            let (sender, reader) = oneshot::channel();
            senders.push(sender);
            self.started.push_back(Started { octets, opened: Ok(Opened::InTask(reader)), task: None });
            self.started_octets += octets;
        }
        // The memory for the batch is reserved by this queue.
        let mut queue = self.bodies.queue(Box::new(FixedMemory(0)));
        queue.reads_originals = self.reads_originals;
        queue.added = self.added;
        let open = async move {
            // Tokio begins a task on the thread that has spawned it. Once both tasks have yielded, an idle thread
            // takes one of them.
            tokio::task::yield_now().await;
            queue.start(batch).await;
            // If each were sent at once, the caller would wake up for each.
            let mut readers = Vec::with_capacity(senders.len());
            while let Some(reader) = queue.open_started().await {
                readers.push(reader);
            }
            for (sender, reader) in senders.into_iter().zip(readers) {
                // The body may have been skipped.
                let _ = sender.send(reader);
            }
        };
        let task = Arc::new(AbortOnDropHandle::new(tokio::spawn(open.in_current_span())));
        self.started.range_mut(first..).for_each(|started| started.task = Some(Arc::clone(&task)));
        tokio::task::yield_now().await;
    }

    /// Reads the records of a batch, and starts to load its bodies.
    async fn start(&mut self, batch: Vec<(WantedBody, u64)>) {
        let first = self.started.len();
        let mut pieces = Vec::new();
        let mut tx = self.bodies.inner.db.begin();
        let ids = batch.iter().map(|(body, _)| body.id);
        let lacking = ids.filter(|id| self.reads_originals || self.bodies.inner.cache.lacks_whole(*id));
        BodyStore::read_records_ahead(&mut tx, lacking);
        for (body, octets) in batch {
            // Yields to other tasks of this thread, because reading cached bodies never suspends this task.
            tokio::task::coop::consume_budget().await;
            let opened = self.open(&mut tx, body, octets, &mut pieces).await;
            self.started.push_back(Started { octets, opened, task: None });
            self.started_octets += octets;
        }
        drop(tx);
        if !pieces.is_empty() {
            let lane = if first == 0 { Lane::Single } else { Lane::Bulk };
            let task = Arc::new(self.bodies.start_loading(pieces, lane).await);
            self.started.range_mut(first..).for_each(|started| started.task = Some(Arc::clone(&task)));
        }
    }

    /// Reads the record of a body. Adds the pieces of its first `octets` to `pieces`, if they are in an object.
    async fn open(
        &self,
        tx: &mut Transaction,
        body: WantedBody,
        octets: u64,
        pieces: &mut Vec<Piece>,
    ) -> Result<Opened> {
        let WantedBody { id, size_octets, .. } = body;
        let bodies = &self.bodies;
        if !self.reads_originals
            && let Some(plain) = bodies.inner.cache.whole(id)
        {
            return Ok(Opened::Ready(BodyReader::loaded_with(id, plain)));
        }
        let mut decoder = bodies.stored(id, bodies.record(tx, id).await?).await?;
        decoder.disk_cache.take_if(|_| self.reads_originals);
        let decoder = Arc::new(decoder);
        let size = decoder.header.size;
        if let BodyLocation::Inline(sealed) = &decoder.place
            && size <= octets.min(BODY_LOADED_OCTETS)
        {
            let frames = decoder.open_frames(decoder.frames(), sealed);
            let frames = frames.inspect_err(|error| bodies.inner.suspects.note(id, error))?;
            return Ok(Opened::Ready(self.reader(id, decoder, frames)));
        }
        let frames = 0..frame_count(octets.min(size)) as u32;
        let is_cached =
            !self.reads_originals && frames.clone().all(|number| bodies.inner.cache.contains(id, number));
        let place =
            place_in_object(id, &decoder.place).filter(|_| octets > 0 && size <= size_octets && !is_cached);
        let Some((object, start)) = place else {
            return Ok(Opened::Ready(BodyReader::stored_with(bodies.clone(), id, decoder)));
        };
        let mut receivers = Vec::new();
        for first in frames.clone().step_by(STEP_FRAMES as usize) {
            let frames = first..frames.end.min(first + STEP_FRAMES);
            let sealed = decoder.sealed_range(frames.clone());
            let range = start + sealed.start..start + sealed.end;
            let (loaded, receiver) = oneshot::channel();
            pieces.push(Piece { id, decoder: Arc::clone(&decoder), frames, object, range, loaded });
            receivers.push(receiver);
        }
        Ok(Opened::Loading { id, decoder, pieces: receivers })
    }

    /// Returns the reader of a body whose first frames were decoded, and offers them to the cache.
    fn reader(&self, id: BodyId, decoder: Arc<BodyDecoder>, frames: Vec<Frame>) -> BodyReader {
        let cache = &self.bodies.inner.cache;
        if let [whole @ Frame { last: true, .. }] = &frames[..] {
            let is_local_scan = !self.is_remote() && self.added >= SCAN_BODIES;
            cache.offer(id, whole, if is_local_scan { Admission::SecondRead } else { Admission::Always });
            return BodyReader::loaded_with(id, whole.plain.clone());
        }
        let start: Vec<_> = frames.iter().map(|frame| frame.plain.clone()).collect();
        let is_whole = frames.last().is_some_and(|frame| frame.last);
        if self.is_remote() {
            (0..).zip(frames).for_each(|(number, frame)| cache.insert(id, number, frame));
        }
        if is_whole && decoder.header.size <= BODY_LOADED_OCTETS {
            return BodyReader::loaded_with(id, start.concat().into());
        }
        BodyReader::started_with(self.bodies.clone(), id, decoder, start)
    }
}
