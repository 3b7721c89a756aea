//! The recorded causes that can excuse a loss or a duplicate.

use std::time::Duration;

use super::objects::{DamagedObject, is_body};
use crate::plan::Kind;
use crate::world::MachineId;

/// A running node reports its role at least once in this time.
const REPORT_INTERVAL: Duration = Duration::from_secs(3);

/// A request of a client. It has no end while the client waits.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Attempt {
    pub(crate) began: Duration,
    /// When the server has confirmed it.
    pub(crate) acknowledged: Option<Duration>,
}

/// A period in which changes may be lost by a promotion, recovery or restore.
#[derive(Debug, Clone)]
pub(crate) struct Loss {
    /// The last moment that the copies had reported as complete.
    pub(crate) from: Duration,
    /// When no node with the former state can serve any more.
    pub(crate) until: Option<Duration>,
    /// Whether the former state is destroyed. Otherwise a merge must bring its mail and its revocations.
    pub(crate) is_final: bool,
    /// The region that takes over. The mail that it has accepted as a backup MX is safe.
    pub(crate) survivor: Option<usize>,
}

impl Loss {
    fn overlaps(&self, from: Duration, until: Duration) -> bool {
        until >= self.from && self.until.is_none_or(|end| from <= end)
    }

    pub(crate) fn covers(&self, attempt: Attempt) -> bool {
        self.overlaps(attempt.began, attempt.acknowledged.unwrap_or(Duration::MAX))
    }
}

#[derive(Debug, Clone)]
struct Span {
    kind: Kind,
    from: Duration,
    until: Option<Duration>,
}

#[derive(Default)]
pub(crate) struct History {
    pub(crate) losses: Vec<Loss>,
    faults: Vec<Span>,
    /// The commands for which a node needed the metadata, and that it has answered.
    pub(crate) served: Vec<(MachineId, Duration, Duration)>,
    /// The key file before each rotation.
    pub(crate) replaced_keys: Vec<(Vec<u8>, Attempt)>,
    /// Each report of a role: whether the node was a backup MX without its primary region.
    pub(crate) holding: Vec<(MachineId, Duration, bool)>,
    /// When servers have started.
    pub(crate) starts: Vec<(MachineId, Duration)>,
    pub(crate) damaged: Vec<DamagedObject>,
}

impl History {
    /// Records the start of a fault, and returns its number for [`Self::end`].
    pub(crate) fn begin(&mut self, kind: Kind, now: Duration) -> usize {
        self.faults.push(Span { kind, from: now, until: None });
        self.faults.len() - 1
    }

    pub(crate) fn end(&mut self, number: usize, now: Duration) {
        self.faults[number].until = Some(now);
    }

    /// Returns whether one of the selected kinds was active at any moment of a time.
    pub(crate) fn had(&self, from: Duration, until: Duration, is_selected: impl Fn(Kind) -> bool) -> bool {
        self.faults
            .iter()
            .any(|it| is_selected(it.kind) && it.from <= until && it.until.is_none_or(|end| end >= from))
    }

    /// Returns whether one of the selected objects with bodies was damaged at any moment since a time.
    pub(crate) fn had_damaged_object(
        &self,
        since: Duration,
        is_meant: impl Fn(&DamagedObject) -> bool,
    ) -> bool {
        self.damaged.iter().any(|damage| {
            is_body(&damage.replica.key) && damage.ended.is_none_or(|end| end >= since) && is_meant(damage)
        })
    }

    /// Returns whether a node has got and answered a command within a time.
    pub(crate) fn has_served(&self, machine: MachineId, from: Duration, until: Duration) -> bool {
        self.served.iter().any(|(node, began, ended)| *node == machine && *began >= from && *ended <= until)
    }

    /// Returns whether a node has reported, shortly before and after a request, that it holds the mail that it gets.
    pub(crate) fn was_holding(&self, machine: MachineId, attempt: Attempt) -> bool {
        let Some(ended) = attempt.acknowledged else { return false };
        let around = attempt.began.saturating_sub(REPORT_INTERVAL)..ended + REPORT_INTERVAL;
        let reports: Vec<_> =
            self.holding.iter().filter(|(node, at, _)| *node == machine && around.contains(at)).collect();
        reports.iter().all(|(.., is_holding)| *is_holding)
            && reports.first().is_some_and(|(_, at, _)| *at < attempt.began)
            && reports.last().is_some_and(|(_, at, _)| *at > ended)
    }

    /// Returns whether what happened at a time may have been left behind, even if only until a merge.
    pub(crate) fn had_loss(&self, from: Duration, until: Duration) -> bool {
        self.losses.iter().any(|loss| loss.overlaps(from, until))
    }

    /// Returns whether a request was confirmed, and has been in force ever since.
    pub(crate) fn is_firm(&self, attempt: Attempt) -> bool {
        attempt.acknowledged.is_some() && !self.losses.iter().any(|loss| loss.covers(attempt))
    }

    /// Returns whether a request was confirmed, and is in force at least after all merges.
    pub(crate) fn survives_merges(&self, attempt: Attempt) -> bool {
        attempt.acknowledged.is_some()
            && !self.losses.iter().any(|loss| loss.is_final && loss.covers(attempt))
    }

    pub(crate) fn end_losses(&mut self, now: Duration) {
        for loss in &mut self.losses {
            loss.until.get_or_insert(now);
        }
    }
}
