//! Octets written to disk per octet of mail, with messages of 20 kB.
//!
//! There are two figures: the octets that the server's processes wrote, and the octets that the disk counted,
//! which include other programs and the file system's journal. Deferred work, such as packing bodies, counts
//! in the run in which it happens. The last run waits until all deferred work is done.

use anyhow::Result;

use super::BenchContext;
use super::context::SPREAD;
use super::deliver::{DeliveryLoad, deliver};
use crate::client::text::Kind;
use crate::host::disk;
use crate::host::process::written_octets;

const OCTETS: usize = 20_000;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    for (kind, key) in [(Kind::Text, "compress-text"), (Kind::Attachment, "compress-attachment")] {
        let times = context.library.compressibility(kind, OCTETS)?;
        context.book.lock().record(key, context.server.name(), times, None);
    }
    measure_kind(context, Kind::Text, ["written-text", "written-text-disk"])?;
    measure_kind(context, Kind::Attachment, ["written-attachment", "written-attachment-disk"])
}

fn measure_kind(context: &mut BenchContext<'_>, kind: Kind, keys: [&'static str; 2]) -> Result<()> {
    let users: Vec<usize> = (SPREAD..SPREAD + context.options.sizes.spread).collect();
    let roots = context.server.roots();
    context.settle_fully();
    rustix::fs::sync();
    let mut left = context.options.runs;
    let mut counted = written_octets(&roots);
    context.runs(|context| {
        let disk_before = disk::written_octets(&context.options.folder)?;
        let meter = context.meter();
        let delivered = deliver(context, &users, DeliveryLoad { kind, octets: OCTETS, connections: 64 })?;
        left -= 1;
        if left == 0 {
            context.settle_fully();
        } else {
            context.settle();
        }
        rustix::fs::sync();
        // This includes what the server wrote while other servers had their turn.
        let written = written_octets(&roots) - counted;
        counted += written;
        let by_disk = disk::written_octets(&context.options.folder)? - disk_before;
        let load = meter.read();
        context.record(keys[0], written as f64 / delivered.octets as f64, load);
        context.record(keys[1], by_disk as f64 / delivered.octets as f64, load);
        Ok(())
    })
}
