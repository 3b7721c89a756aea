//! Simulated file that tracks what is durable. A power loss keeps a random part of the unsynced data. The
//! simulated disks of tests consist of such files.
//!
//! - Each page keeps the content that it had at a random moment since the last sync. The moment is chosen
//!   separately for each page, or for each sector if the power loss simulates torn pages.
//! - A random prefix of the changes to the file's length survives, as with a journaling file system; data
//!   beyond the resulting end is lost.
//! - Data of a failed sync stays readable, but a power loss drops it, and no later sync writes it.

use std::collections::BTreeMap;

use rand::Rng;
use rand::rngs::StdRng;

/// Unit that a disk writes atomically.
const SECTOR_OCTETS: usize = 512;
/// Unit that the operating system writes back.
const PAGE_OCTETS: usize = 4096;

/// A simulated file.
#[derive(Debug, Clone, Default)]
pub struct SimulatedFile {
    /// Content that readers see.
    now: Vec<u8>,
    /// Content on disk. It is set only after a failed sync. If `None`, the content on disk is `now` without
    /// the changes in `unsynced`.
    durable: Option<Vec<u8>>,
    /// Changes since the last sync, oldest first, each with the content that it replaced.
    unsynced: Vec<(Change, Before)>,
}

/// Content that a change replaced.
#[derive(Debug, Clone)]
struct Before {
    length: usize,
    offset: usize,
    octets: Vec<u8>,
}

/// Parameters of one power loss.
#[derive(Debug, Clone, Copy)]
pub struct PowerLoss {
    /// Size in octets of the unit that is kept or lost as a whole: a page or a sector.
    unit: usize,
    /// Probability that unsynced data is kept.
    kept: f64,
}

#[derive(Debug, Clone)]
enum Change {
    Write(usize, Vec<u8>),
    Length(usize),
}

impl PowerLoss {
    /// Draws random parameters.
    pub fn random(random: &mut StdRng) -> Self {
        let unit = if random.random_bool(0.5) { PAGE_OCTETS } else { SECTOR_OCTETS };
        Self { unit, kept: [0.0, 0.1, 0.5, 0.9, 1.0][random.random_range(0..5)] }
    }

    /// Decides at random whether the unsynced data of one page or sector is kept.
    pub fn keeps(&self, random: &mut StdRng) -> bool {
        random.random_bool(self.kept)
    }

    /// Picks at random how many of the unsynced changes had reached the disk, for one page or sector.
    fn moment(&self, changes: usize, random: &mut StdRng) -> usize {
        if self.keeps(random) {
            changes
        } else {
            [0, random.random_range(0..=changes)][random.random_range(0..2)]
        }
    }
}

impl Change {
    /// Returns what the change is about to replace.
    fn before(&self, octets: &[u8]) -> Before {
        let (offset, end) = match self {
            Self::Write(offset, written) => (*offset, offset + written.len()),
            Self::Length(length) => (*length, octets.len()),
        };
        let offset = offset.min(octets.len());
        let end = end.min(octets.len());
        Before { length: octets.len(), offset, octets: octets[offset..end.max(offset)].to_vec() }
    }

    fn apply(&self, octets: &mut Vec<u8>) {
        match self {
            Self::Write(offset, written) => {
                let end = offset + written.len();
                octets.resize(octets.len().max(end), 0);
                octets[*offset..end].copy_from_slice(written);
            }
            Self::Length(length) => octets.resize(*length, 0),
        }
    }
}

impl SimulatedFile {
    /// Creates a file with durable content.
    pub fn durable(octets: Vec<u8>) -> Self {
        Self { now: octets, durable: None, unsynced: Vec::new() }
    }

    /// Returns the content that readers see.
    pub fn octets(&self) -> &[u8] {
        &self.now
    }

    /// Writes at an offset, and extends the file if necessary.
    pub fn write(&mut self, offset: usize, octets: &[u8]) {
        self.change(Change::Write(offset, octets.to_vec()));
    }

    /// Truncates the file, or extends it with zeros.
    pub fn set_length(&mut self, octets: usize) {
        self.change(Change::Length(octets));
    }

    fn change(&mut self, change: Change) {
        let before = change.before(&self.now);
        change.apply(&mut self.now);
        self.unsynced.push((change, before));
    }

    /// Makes all changes durable.
    pub fn sync(&mut self) {
        let changes = self.unsynced.drain(..);
        if let Some(durable) = &mut self.durable {
            changes.for_each(|(change, _)| change.apply(durable));
        }
    }

    /// Simulates a failed sync: unsynced changes stay readable, but never become durable.
    pub fn fail_to_sync(&mut self) {
        self.durable = Some(self.take_durable());
        self.unsynced.clear();
    }

    /// Returns the content on disk, and sets the field `durable` to `None`.
    fn take_durable(&mut self) -> Vec<u8> {
        self.durable.take().unwrap_or_else(|| {
            let mut octets = self.now.clone();
            for (_, before) in self.unsynced.iter().rev() {
                octets.resize(before.length, 0);
                octets[before.offset..before.offset + before.octets.len()].copy_from_slice(&before.octets);
            }
            octets
        })
    }

    /// Simulates a power loss. The remaining content is durable.
    pub fn lose_power(&mut self, loss: &PowerLoss, random: &mut StdRng) {
        let mut durable = self.take_durable();
        let changes = std::mem::take(&mut self.unsynced);
        // Only the first `until` changes affect the file's length. Each of them is applied to the length in
        // turn, so a write extends the file if it ends beyond the length reached so far.
        let until = random.random_range(0..=changes.len());
        let mut moments = BTreeMap::new();
        for (at, (change, _)) in changes.iter().enumerate() {
            match change {
                Change::Length(_) if at < until => change.apply(&mut durable),
                Change::Length(_) => {}
                Change::Write(offset, written) => {
                    let end = offset + written.len();
                    if at < until && end > durable.len() {
                        durable.resize(end, 0);
                    }
                    let mut is_kept = |unit| {
                        at < *moments.entry(unit).or_insert_with(|| loss.moment(changes.len(), random))
                    };
                    keep_some(&mut durable, *offset, written, loss.unit, &mut is_kept);
                }
            }
        }
        self.now = durable;
    }
}

/// Writes the pages or sectors that survive the power loss, without extending the file.
fn keep_some(
    file: &mut [u8],
    offset: usize,
    written: &[u8],
    unit: usize,
    is_kept: &mut impl FnMut(usize) -> bool,
) {
    let mut begin = offset;
    while begin < offset + written.len() {
        let end = ((begin / unit + 1) * unit).min(offset + written.len());
        if is_kept(begin / unit) && begin < file.len() {
            let end = end.min(file.len());
            file[begin..end].copy_from_slice(&written[begin - offset..end - offset]);
        }
        begin = end;
    }
}
