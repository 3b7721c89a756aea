//! Measures SMTP delivery to many mailboxes and to a single mailbox, until the messages are visible in INBOX.
//! Also measures the CPU time that the server uses for the deliveries.

use anyhow::Result;

use super::BenchContext;
use super::context::{POPULAR, SPREAD};
use super::deliver::{DeliveryLoad, deliver};
use crate::client::text::Kind;
use crate::host::process::cpu_seconds;

const PARCEL: DeliveryLoad = DeliveryLoad { kind: Kind::Text, octets: 4_096, connections: 64 };

/// CPU time is measured from the first octet until the server is idle. The CPU time of deferred work, such as
/// packing bodies, is spread evenly over all messages of this group. Delivery to a single mailbox also
/// includes the cost of the search index, because that mailbox gets enough messages to be indexed. With
/// delivery to many mailboxes, each mailbox gets enough messages only in a long series of runs.
pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let users: Vec<usize> = (SPREAD..SPREAD + context.options.sizes.spread).collect();
    let roots = context.server.roots();
    context.settle();
    let mut costs = Vec::new();
    // The server may also do deferred work while another server has its turn.
    let mut messages = 0;
    let mut deferred_s = 0.0;
    let mut settled_s = cpu_seconds(&roots);
    let mut deliver_to = |context: &mut BenchContext<'_>, users: &[usize], cpu_key| -> Result<_> {
        deferred_s += cpu_seconds(&roots) - settled_s;
        let meter = context.meter();
        let delivered = deliver(context, users, PARCEL)?;
        let load = meter.read();
        context.settle();
        settled_s = cpu_seconds(&roots);
        let cpu = settled_s - delivered.cpu_before_s;
        costs.push((cpu_key, cpu / delivered.messages as f64, load));
        messages += delivered.messages;
        Ok((delivered, load))
    };
    context.runs(|context| {
        let (delivered, load) = deliver_to(context, &users, "smtp-cpu")?;
        context.record("smtp", delivered.messages as f64 / delivered.visible_s, load);
        context.record("smtp-accepted", delivered.messages as f64 / delivered.accepted_s, load);
        Ok(())
    })?;
    if context.server.is_sterna() {
        context.runs(|context| {
            let (delivered, load) = deliver_to(context, &[POPULAR], "smtp-one-cpu")?;
            context.record("smtp-one", delivered.messages as f64 / delivered.visible_s, load);
            Ok(())
        })?;
    }
    context.settle_fully();
    let deferred = (deferred_s + cpu_seconds(&roots) - settled_s) / messages as f64;
    for (key, cost, load) in costs {
        context.record(key, (cost + deferred) * 1_000.0, load);
    }
    Ok(())
}
