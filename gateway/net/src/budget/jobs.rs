//! Jobs: work that goes on after its request has been answered. No limit on connections bounds their number,
//! so each payer has a few slots.

use std::time::Duration;

use sterna_storage_types::boxed;
use tokio::sync::OwnedSemaphorePermit;

use super::payer::Payer;
use super::pool::Budget;

/// The right to run one job; released when dropped.
#[derive(Debug)]
pub struct JobSlot {
    _permit: OwnedSemaphorePermit,
}

#[boxed]
impl Budget {
    /// Takes one of the payer's slots, in FIFO order. Returns `None` if none becomes free within `timeout`.
    pub async fn job_slot(&self, payer: Payer, timeout: Duration) -> Option<JobSlot> {
        let permit = tokio::time::timeout(timeout, self.share_of(payer).jobs.acquire_owned()).await;
        Some(JobSlot { _permit: permit.ok()?.ok()? })
    }
}
