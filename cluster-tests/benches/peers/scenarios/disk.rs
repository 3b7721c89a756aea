//! Synced writes per second that the disk achieves without a server, in the folder with the servers' data.

use std::time::Duration;

use anyhow::Result;

use super::BenchContext;
use crate::host::disk::durable_writes;
use crate::results::OWN;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    context.settle();
    let time = if context.options.is_quick { Duration::from_millis(100) } else { Duration::from_secs(1) };
    for (key, threads) in [("disk-1", 1), ("disk-16", 16), ("disk-64", 64)] {
        let meter = context.meter();
        let rate = durable_writes(&context.options.folder, threads, time)?;
        let load = meter.read();
        // The disk is measured again for each server, but all results are recorded under Sterna's name.
        context.book.lock().record(key, OWN, rate, Some(load));
    }
    Ok(())
}
