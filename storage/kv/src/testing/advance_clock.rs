//! Sets the store clock ahead, for tests of behaviour that takes days to occur.

use std::time::Duration;

use sterna_storage_types::Result;

use crate::Database;
use crate::clock_sync::write;

impl Database {
    /// Sets the store clock ahead, as if a server had run for the duration `by`. Other processes notice the
    /// change when they next synchronize their store clock.
    pub async fn advance_clock(&self, by: Duration) -> Result<()> {
        let clock = self.clock().await?;
        let run = self.run_idempotent(async |tx| {
            write(tx, clock.now().plus(by));
            Ok(())
        });
        run.await?;
        clock.sync().await
    }
}
