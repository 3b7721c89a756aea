//! The memory of an import. It is one reservation, because a second one could wait for the first.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use sterna_gateway_net::budget::Reservation;
use tokio::sync::Mutex;

use crate::http::api::mail_import::{IMPORT_MEMORY_TIMEOUT, exhausted};
use crate::http::error::{ApiError, ApiResult};

/// Memory for the lists of an import, and separately for the responses to one of its steps, unless the largest
/// message needs more.
const IMPORT_STEP_OCTETS: usize = 96 << 20;

pub(super) struct Memory {
    held: Mutex<Reservation>,
    /// What was reserved before the import began.
    first_octets: usize,
    most_octets: usize,
    lists_octets: AtomicUsize,
    step_octets: AtomicUsize,
    last_step_octets: AtomicUsize,
    /// Whether the budget has had no memory for the import.
    pub(super) was_exhausted: AtomicBool,
}

impl Memory {
    pub(super) fn new(held: Reservation, message_octets: u64) -> Self {
        Self {
            first_octets: held.octets(),
            held: Mutex::new(held),
            most_octets: IMPORT_STEP_OCTETS.max(message_octets as usize / 2 * 7),
            lists_octets: AtomicUsize::new(0),
            step_octets: AtomicUsize::new(0),
            last_step_octets: AtomicUsize::new(0),
            was_exhausted: false.into(),
        }
    }

    pub(super) async fn set_lists(&self, octets: usize) -> ApiResult<()> {
        self.lists_octets.store(octets, Relaxed);
        self.adjust(octets).await
    }

    pub(super) fn begin_step(&self) {
        // Of the three copies of each message, one is left.
        self.last_step_octets.store(self.step_octets.swap(0, Relaxed) / 3, Relaxed);
    }

    pub(super) async fn add_to_step(&self, octets: usize) -> ApiResult<()> {
        self.adjust(self.step_octets.fetch_add(octets, Relaxed) + octets).await
    }

    /// Makes the reservation the sum of its parts, one of which has become `part_octets`.
    async fn adjust(&self, part_octets: usize) -> ApiResult<()> {
        if part_octets > self.most_octets {
            return Err(ApiError::invalid("the source sends too much at once: use `sterna import`"));
        }
        let parts = [&self.lists_octets, &self.step_octets, &self.last_step_octets];
        let octets = self.first_octets + parts.iter().map(|part| part.load(Relaxed)).sum::<usize>();
        let mut held = self.held.lock().await;
        held.shrink_to(octets);
        let grown = held.grow_to(octets, IMPORT_MEMORY_TIMEOUT).await;
        self.was_exhausted.store(grown.is_err(), Relaxed);
        grown.map_err(exhausted)
    }
}
