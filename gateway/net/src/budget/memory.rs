//! Reservations of memory.
//!
//! A reservation is charged to the payer of the task in which it first grows. The node's memory is granted in
//! FIFO order, so that small reservations cannot starve a large one. If a reservation is not granted before
//! its timeout, the caller gets an error, and the session's client gets a temporary failure.
//!
//! The first in that order keeps all others waiting. So only payers that hold little join the queue. The
//! others take memory when it is free, and leave some. A reservation that can never be granted fails at once.

use std::sync::Arc;
use std::time::Duration;

use sterna_storage_types::boxed;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::memory_share::{Charge, Usage};
use super::pool::{Budget, SMALL_UNITS, UNIT_OCTETS};
use super::task::Task;

/// Interval at which a reservation outside the queue looks for free memory.
const EXCESS_RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Why memory is not granted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Exhausted {
    /// No memory became free before the timeout.
    #[error("the memory budget of all sessions is exhausted (limits.session_octets)")]
    Busy,
    /// The request exceeds [`Reservation::max_octets`], so a retry would fail too.
    #[error("more memory is needed than one request may use (limits.session_octets)")]
    TooLarge,
}

/// Reserved octets; released when dropped.
#[derive(Debug)]
pub struct Reservation {
    budget: Budget,
    held: Option<OwnedSemaphorePermit>,
    large: Option<OwnedSemaphorePermit>,
    /// The small and the large part, in the payer's shares; `None` if the payer has no limit.
    charges: Option<[Charge; 2]>,
}

#[boxed]
impl Budget {
    /// Returns a reservation of 0 octets, to be grown later.
    pub fn empty_reservation(&self) -> Reservation {
        Reservation { budget: self.clone(), held: None, large: None, charges: None }
    }

    /// Reserves `octets`, waiting for at most `timeout`.
    pub async fn reserve(&self, octets: usize, timeout: Duration) -> Result<Reservation, Exhausted> {
        let mut reservation = self.empty_reservation();
        reservation.grow_to(octets, timeout).await?;
        Ok(reservation)
    }

    /// Reserves `octets` for an optional use such as read-ahead. Never waits. Returns `None` if the memory is
    /// not available at once, or if less than half of the budget would remain free.
    pub fn try_reserve_optional(&self, octets: usize) -> Option<Reservation> {
        let mut reservation = self.empty_reservation();
        reservation.try_grow_to(octets).ok()?;
        (self.pools.units.available_permits() >= self.pools.total_units / 2).then_some(reservation)
    }
}

/// Acquires `units` additional permits if they are free and no other caller waits.
fn take_now(from: &Arc<Semaphore>, units: usize, held: &mut Option<OwnedSemaphorePermit>) -> bool {
    let more =
        u32::try_from(units).ok().and_then(|units| Arc::clone(from).try_acquire_many_owned(units).ok());
    more.map(|more| add(more, held)).is_some()
}

/// Acquires `units` additional permits, waiting if necessary.
async fn take(
    from: &Arc<Semaphore>,
    units: usize,
    held: &mut Option<OwnedSemaphorePermit>,
) -> Result<(), Exhausted> {
    if units == 0 {
        return Ok(());
    }
    let units = u32::try_from(units).map_err(|_| Exhausted::Busy)?;
    let more = Arc::clone(from).acquire_many_owned(units).await.map_err(|_| Exhausted::Busy)?;
    add(more, held);
    Ok(())
}

fn add(more: OwnedSemaphorePermit, held: &mut Option<OwnedSemaphorePermit>) {
    match held {
        Some(held) => held.merge(more),
        none => *none = Some(more),
    }
}

/// Releases all but `units` of the permits in `held`.
fn give_back(units: usize, held: &mut Option<OwnedSemaphorePermit>) {
    if let Some(held) = held {
        drop(held.split(held.num_permits().saturating_sub(units)));
    }
}

fn units_of(held: &Option<OwnedSemaphorePermit>) -> usize {
    held.as_ref().map_or(0, OwnedSemaphorePermit::num_permits)
}

/// Returns empty charges for the running task, unless its payer has no limit.
fn new_charges() -> Option<[Charge; 2]> {
    let task = Task::running()?;
    let shares = task.with_share(|share| share.memory.clone())?;
    Some(shares.map(|share| share.charge(task.id)))
}

/// Splits a reservation's units into its small and its large part.
fn parts(units: usize) -> [usize; 2] {
    [units.min(SMALL_UNITS), units.saturating_sub(SMALL_UNITS)]
}

#[boxed]
impl Reservation {
    /// Returns the reserved octets.
    pub fn octets(&self) -> usize {
        units_of(&self.held) * UNIT_OCTETS
    }

    /// Returns the size to which the reservation can grow while its task keeps its other reservations.
    pub fn max_octets(&self) -> usize {
        let limits = |charges: &[Charge; 2]| charges.each_ref().map(Charge::max_units);
        let limits = match self.octets() {
            0 => new_charges().as_ref().map(limits),
            _ => self.charges.as_ref().map(limits),
        };
        let largest = self.budget.max_reservation_octets();
        let Some([small, large]) = limits else { return largest };
        let units = if small < SMALL_UNITS { small } else { SMALL_UNITS + large };
        largest.min(units * UNIT_OCTETS)
    }

    /// Grows the reservation to at least `octets`. On failure it keeps its previous size.
    pub async fn grow_to(&mut self, octets: usize, timeout: Duration) -> Result<(), Exhausted> {
        if self.try_grow_to(octets).is_ok() {
            return Ok(());
        }
        if octets > self.max_octets() {
            return Err(Exhausted::TooLarge);
        }
        self.wait_for(octets, timeout).await
    }

    /// Like [`Self::grow_to`], for one of many futures that a task runs at once: it also waits for the memory of the
    /// others. `octets` is capped at the largest possible reservation.
    pub async fn grow_concurrently(&mut self, octets: usize, timeout: Duration) -> Result<(), Exhausted> {
        let octets = octets.min(self.budget.max_reservation_octets());
        if self.try_grow_to(octets).is_ok() {
            return Ok(());
        }
        self.wait_for(octets, timeout).await
    }

    async fn wait_for(&mut self, octets: usize, timeout: Duration) -> Result<(), Exhausted> {
        // Boxed, so that the futures of all sessions do not have to make room for the wait.
        let grown = Box::pin(tokio::time::timeout(timeout, self.take(octets.div_ceil(UNIT_OCTETS)))).await;
        grown.unwrap_or(Err(Exhausted::Busy)).inspect_err(|_| self.shrink_to(self.octets()))
    }

    /// Like [`Self::grow_to`], but fails at once if the memory is not free.
    pub fn try_grow_to(&mut self, octets: usize) -> Result<(), Exhausted> {
        let units = octets.div_ceil(UNIT_OCTETS);
        let before = units_of(&self.held);
        if units <= before {
            return Ok(());
        }
        if octets > self.budget.max_reservation_octets() {
            return Err(Exhausted::TooLarge);
        }
        if before == 0 {
            self.charges = new_charges();
        }
        let is_granted = self
            .charges
            .iter_mut()
            .flatten()
            .zip(parts(units))
            .all(|(charge, part)| charge.try_grow_to(part))
            && self.try_take(units);
        if !is_granted {
            self.shrink_to(self.octets());
            return Err(Exhausted::Busy);
        }
        Ok(())
    }

    /// Returns the payer's usage of the shares in which the reservation grows to `units`, which are charged already.
    fn usage(&self, units: usize) -> Usage {
        let growth = parts(units_of(&self.held)).into_iter().zip(parts(units));
        let growing = self.charges.iter().flatten().zip(growth).filter(|(_, (before, after))| after > before);
        growing.map(|(charge, _)| charge.usage()).max().unwrap_or(Usage::Low)
    }

    /// Takes from the node's pools what is missing to `units`, all or nothing.
    fn try_take(&mut self, units: usize) -> bool {
        let pools = &self.budget.pools;
        let large_before = units_of(&self.large);
        let more_large = parts(units)[1].saturating_sub(large_before);
        let more = units - units_of(&self.held);
        let spare = match self.usage(units) {
            Usage::Low => 0,
            Usage::High => pools.spare_units / 4,
            Usage::Excess => pools.spare_units,
        };
        let leaves_spare =
            |pool: &Semaphore, more: usize| more == 0 || pool.available_permits() >= more + spare;
        let has_room = leaves_spare(&pools.large, more_large) && leaves_spare(&pools.units, more);
        let is_taken = has_room
            && take_now(&pools.large, more_large, &mut self.large)
            && take_now(&pools.units, more, &mut self.held);
        if !is_taken {
            give_back(large_before, &mut self.large);
        }
        is_taken
    }

    /// Grows the reservation. It waits for the payer's share first, where it delays no other payer. Then it
    /// acquires its part above 1 MiB, so large reservations wait for each other at the semaphore `large`,
    /// where they do not block small reservations.
    async fn take(&mut self, units: usize) -> Result<(), Exhausted> {
        let [small, large] = parts(units);
        // The large part comes first: a task that waits for it leaves the small share to the payer's other
        // tasks.
        if let Some([small_charge, large_charge]) = &mut self.charges {
            large_charge.grow_to(large).await;
            small_charge.grow_to(small).await;
        }
        while self.usage(units) > Usage::Low {
            if self.try_take(units) {
                return Ok(());
            }
            tokio::time::sleep(EXCESS_RETRY_INTERVAL).await;
        }
        let pools = &self.budget.pools;
        take(&pools.large, large.saturating_sub(units_of(&self.large)), &mut self.large).await?;
        take(&pools.units, units - units_of(&self.held), &mut self.held).await
    }

    /// Shrinks the reservation to `octets`, and releases the rest.
    pub fn shrink_to(&mut self, octets: usize) {
        give_back(octets.div_ceil(UNIT_OCTETS), &mut self.held);
        let parts = parts(units_of(&self.held));
        give_back(parts[1], &mut self.large);
        self.charges.iter_mut().flatten().zip(parts).for_each(|(charge, part)| charge.shrink_to(part));
    }
}
