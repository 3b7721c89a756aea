//! Tracks which parts of a store were written since a scan began, so that the next scan can skip the others.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;

use crate::range::KeyRange;

/// The written parts of a store. Tracking ends when the last reference is dropped.
pub struct WriteTracker {
    /// Identifies the open store.
    store: u64,
    cells: Mutex<Cells>,
}

/// Divides the keys into cells, in ascending order. The first cell begins with the empty key.
struct Cells(Vec<Cell>);

struct Cell {
    first: Bytes,
    /// A range that covers all written keys of the cell.
    written: Option<Box<KeyRange>>,
}

impl Cells {
    fn new(boundaries: impl Iterator<Item = Bytes>) -> Self {
        Self(
            [Bytes::new()].into_iter().chain(boundaries).map(|first| Cell { first, written: None }).collect(),
        )
    }

    /// Returns the positions of the cells that overlap a range.
    fn overlapping(&self, range: &KeyRange) -> std::ops::Range<usize> {
        let first = self.0.partition_point(|cell| cell.first <= range.begin) - 1;
        first..first + self.0[first..].iter().take_while(|cell| cell.first < range.end).count()
    }

    /// Marks a range. Its bounds are kept, so they must not be slices of a log entry.
    fn mark(&mut self, range: &KeyRange) {
        for at in self.overlapping(range) {
            let end = self.0.get(at + 1).map_or(&range.end, |next| (&next.first).min(&range.end)).clone();
            let cell = &mut self.0[at];
            let begin = (&cell.first).max(&range.begin).clone();
            match &mut cell.written {
                Some(known) => {
                    **known = KeyRange::new(begin.min(known.begin.clone()), end.max(known.end.clone()))
                }
                None => cell.written = Some(Box::new(KeyRange { begin, end })),
            }
        }
    }
}

impl WriteTracker {
    /// Returns whether a key of the range may have been written.
    pub fn is_written(&self, range: &KeyRange) -> bool {
        let cells = self.cells.lock();
        cells.0[cells.overlapping(range)]
            .iter()
            .filter_map(|cell| cell.written.as_ref())
            .any(|written| written.overlaps(range))
    }

    /// Returns whether this tracker has seen all writes until the later one began. It has not if the store was
    /// reopened or replaced by a snapshot.
    pub fn reaches(&self, later: &Self) -> bool {
        self.store == later.store
    }

    /// Tracks further writes exactly for the ranges between these ascending keys.
    pub fn divide(&self, boundaries: impl Iterator<Item = Bytes>) {
        let mut divided = Cells::new(boundaries);
        let mut cells = self.cells.lock();
        cells.0.iter().filter_map(|cell| cell.written.as_ref()).for_each(|written| divided.mark(written));
        std::mem::swap(&mut *cells, &mut divided);
    }
}

/// The trackers of an open store.
pub(crate) struct WriteTrackers {
    store: u64,
    trackers: Vec<Weak<WriteTracker>>,
}

impl WriteTrackers {
    pub(crate) fn new() -> Self {
        Self { store: rand::random(), trackers: Vec::new() }
    }

    /// Returns whether a tracker is in use.
    #[cfg(feature = "foundationdb")]
    pub(crate) fn is_tracking(&self) -> bool {
        self.trackers.iter().any(|tracker| tracker.strong_count() > 0)
    }

    /// Starts a tracker with one cell for each subspace.
    pub(crate) fn start(&mut self) -> Arc<WriteTracker> {
        let cells = Cells::new((0..=u8::MAX).map(|subspace| vec![subspace].into()));
        let tracker = Arc::new(WriteTracker { store: self.store, cells: Mutex::new(cells) });
        self.trackers.push(Arc::downgrade(&tracker));
        tracker
    }

    /// Records writes, each given by its first key and, for a range, its end.
    pub(crate) fn mark<'w>(&mut self, writes: impl Iterator<Item = (&'w [u8], Option<&'w [u8]>)> + Clone) {
        self.trackers.retain(|tracker| {
            let Some(tracker) = tracker.upgrade() else { return false };
            let mut cells = tracker.cells.lock();
            for (begin, end) in writes.clone() {
                cells.mark(
                    &end.map_or_else(
                        || KeyRange::key(begin),
                        |end| KeyRange::new(begin.to_vec(), end.to_vec()),
                    ),
                );
            }
            true
        });
    }
}
