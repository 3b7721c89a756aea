//! The time until which this member may confirm commits and reads as the leader. Another region may take over
//! afterwards (`docs/develop/decisions.md#failover`).

use std::time::Instant;

use sterna_storage_types::{Error, Result};

use super::group::{Group, Lease};

impl Group {
    /// Sets or extends the lease. With `None`, which is the initial value, the group needs no lease.
    pub fn set_lease(&self, lease: Option<Lease>) {
        *self.lease.lock() = lease;
    }

    /// Fails with `Unavailable` if the lease has run out.
    pub(crate) fn check_lease(&self) -> Result<()> {
        if self.lease.lock().is_none_or(|lease| Instant::now() < lease.until) {
            return Ok(());
        }
        Err(Error::Unavailable("this region has no lease: it reaches neither witness nor standby".into()))
    }

    /// Like [`Self::check_lease`], if the lease covers reads.
    pub(crate) fn check_read_lease(&self) -> Result<()> {
        let covers_reads = self.lease.lock().is_some_and(|lease| lease.covers_reads);
        if covers_reads { self.check_lease() } else { Ok(()) }
    }
}
