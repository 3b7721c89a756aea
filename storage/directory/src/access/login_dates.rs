//! Corrects the dates of logins that a node has written while its wall clock was ahead. Each is stored with the time
//! of the store clock, and a login is at least as old as that clock says. The wall clock still counts, because the
//! store clock stops while no server runs.

use std::time::Duration;

use sterna_storage_types::Timestamp;

use crate::store::Directory;

/// One reading of both clocks.
#[derive(Clone, Copy)]
pub(super) struct Clocks {
    wall: Timestamp,
    store: Option<Timestamp>,
}

impl Clocks {
    /// Reads the clocks, without waiting for a database that is unavailable or in another region.
    pub(super) async fn read(directory: &Directory) -> Self {
        let store = match directory.shared.is_remote || directory.is_cut_off() {
            true => None,
            false => directory.shared.database.clock().await.ok().map(|clock| clock.now()),
        };
        Self { wall: Timestamp::now(), store }
    }

    /// Returns by how much `date` is ahead, if it was written when the store clock showed `stored`.
    pub(super) fn lead(self, date: Timestamp, stored: Option<Timestamp>) -> Duration {
        let Some((now, stored)) = self.store.zip(stored) else { return Duration::ZERO };
        let lead = date.plus(now.since(stored)).since(self.wall);
        // Sound clocks differ a little, which must not change the dates that users see.
        if lead > Duration::from_secs(60) { lead } else { Duration::ZERO }
    }
}
