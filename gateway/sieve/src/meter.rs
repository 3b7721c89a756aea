//! Counts the work and the memory of a run. The interpreter charges both before it uses them.

use std::cell::Cell;

/// Maximum number of octets that one run of a Sieve script may compare. This takes less than a second.
pub const SIEVE_WORK_OCTETS: usize = 128 << 20;

/// Maximum memory for one run of a recipient's scripts, in octets. It suffices for the longest text that
/// `body` searches together with the greatest number of variables of full length.
///
/// Past the limit: the [script](docs/reference/rare-moving.md#limits-of-a-sieve-script) fails, and the message is kept.
pub const SIEVE_MEMORY_OCTETS: usize = 10 << 20;
/// Octets that are charged for each item of a list, besides its text: three times the size of a `String`,
/// because a growing list briefly has both its old and its doubled buffer.
pub(super) const ITEM_OCTETS: usize = 80;
/// Octets for the small parts of the state that no script can multiply.
const FIXED_OCTETS: usize = 32 * 1024;

/// Why a charge was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exceeded {
    /// The script has used up [`SIEVE_WORK_OCTETS`].
    Work,
    /// The run would need more than [`SIEVE_MEMORY_OCTETS`].
    Memory,
    /// The run needs this many octets, which is more than the caller has reserved.
    Reservation(usize),
}

/// Memory that outlives the command that has allocated it.
#[derive(Debug, Clone, Copy)]
pub(super) enum Held {
    Header,
    Parts,
    Body,
    Variables,
    MatchVariables,
    Outcome,
}

/// The counters of one run.
#[derive(Debug)]
pub(super) struct Meter {
    reserved_octets: usize,
    held: [Cell<usize>; 6],
    scratch: Cell<usize>,
    work: Cell<usize>,
}

impl Meter {
    pub(super) fn new(reserved_octets: usize) -> Self {
        Self { reserved_octets, held: Default::default(), scratch: Cell::new(0), work: Cell::new(0) }
    }

    /// Resets the counters of everything that one script does not pass on to the next.
    pub(super) fn begin_script(&self) {
        self.scratch.set(0);
        self.work.set(0);
        self.release(Held::Variables);
        self.release(Held::MatchVariables);
    }

    /// Returns the work of the current script.
    pub(super) fn work_done(&self) -> usize {
        self.work.get().min(SIEVE_WORK_OCTETS)
    }

    /// Charges work. The unit is the time that copying and comparing one octet takes.
    pub(super) fn work(&self, octets: usize) -> Result<(), Exceeded> {
        self.work.set(self.work.get().saturating_add(octets));
        if self.work.get() > SIEVE_WORK_OCTETS { Err(Exceeded::Work) } else { Ok(()) }
    }

    /// Charges memory that is freed by the end of the current command or test.
    pub(super) fn scratch(&self, octets: usize) -> Result<(), Exceeded> {
        self.check(octets)?;
        self.scratch.set(self.scratch.get() + octets);
        Ok(())
    }

    /// Returns a mark for [`Self::release_scratch`].
    pub(super) fn mark(&self) -> usize {
        self.scratch.get()
    }

    /// Releases the scratch memory that was charged since `mark`.
    pub(super) fn release_scratch(&self, mark: usize) {
        self.scratch.set(mark);
    }

    /// Returns the octets that are charged for `kind`.
    pub(super) fn held(&self, kind: Held) -> usize {
        self.held[kind as usize].get()
    }

    /// Sets the memory of `kind` to `octets`.
    pub(super) fn hold(&self, kind: Held, octets: usize) -> Result<(), Exceeded> {
        self.check(octets.saturating_sub(self.held(kind)))?;
        self.held[kind as usize].set(octets);
        Ok(())
    }

    /// Adds `octets` to the memory of `kind`.
    pub(super) fn hold_more(&self, kind: Held, octets: usize) -> Result<(), Exceeded> {
        self.hold(kind, self.held(kind).saturating_add(octets))
    }

    /// Subtracts `octets` from the memory of `kind`.
    pub(super) fn hold_less(&self, kind: Held, octets: usize) {
        self.held[kind as usize].set(self.held(kind).saturating_sub(octets));
    }

    /// Releases all memory of `kind`.
    pub(super) fn release(&self, kind: Held) {
        self.held[kind as usize].set(0);
    }

    /// Fails unless `octets` more fit. Suffices for memory that is freed before the next charge.
    pub(super) fn check(&self, octets: usize) -> Result<(), Exceeded> {
        let used = FIXED_OCTETS + self.scratch.get() + self.held.iter().map(Cell::get).sum::<usize>();
        match used.saturating_add(octets) {
            needed if needed > SIEVE_MEMORY_OCTETS => Err(Exceeded::Memory),
            needed if needed > self.reserved_octets => Err(Exceeded::Reservation(needed)),
            _ => Ok(()),
        }
    }
}
