//! Compares three voters with a single server: deliveries per second, octets written to each voter's disk,
//! PUT requests to the bucket, and reads of bodies with and without the cache.

use std::time::Instant;

use anyhow::{Result, bail};

use super::BenchContext;
use super::context::SPREAD;
use super::deliver::{DeliveryLoad, deliver};
use super::fetch::BODIES;
use crate::client::text::Kind;
use crate::host::process::written_octets;

const SMALL: DeliveryLoad = DeliveryLoad { kind: Kind::Text, octets: 4_096, connections: 64 };
const LARGE: DeliveryLoad = DeliveryLoad { kind: Kind::Text, octets: 20_000, connections: 64 };

/// Number of users whose messages are read. All their messages fit into the cache.
const READ: usize = 5;
/// Number of users who receive so many messages that their mailboxes are indexed.
const INDEXED: usize = 10;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let users: Vec<usize> = (SPREAD..SPREAD + context.options.sizes.spread).collect();
    deliver_to(context, &users)?;
    // All bodies are packed by now.
    context.runs(|context| {
        context.server.restart()?;
        context.settle();
        read(context, &users[..READ], Some("cluster-read-first"))?;
        // Read once more without measuring, to fill the cache. A server outside a cluster caches the bodies
        // of a long FETCH only when they are read a second time.
        read(context, &users[..READ], None)?;
        read(context, &users[..READ], Some("cluster-read-again"))
    })?;
    puts_with_index(context, &users[READ..READ + INDEXED])
}

/// Counts the PUT requests for mail to few mailboxes, until the bodies are packed and indexed.
fn puts_with_index(context: &mut BenchContext<'_>, users: &[usize]) -> Result<()> {
    let Some(before) = context.server.puts() else { return Ok(()) };
    let meter = context.meter();
    let mut messages = 0;
    context.runs(|context| {
        messages += deliver(context, users, LARGE)?.messages;
        context.settle();
        Ok(())
    })?;
    context.settle_with_index();
    let puts = context.server.puts().unwrap_or(before) - before;
    context.record("cluster-puts-indexed", puts as f64 * 1_000.0 / messages as f64, meter.read());
    Ok(())
}

fn deliver_to(context: &mut BenchContext<'_>, users: &[usize]) -> Result<()> {
    context.settle();
    context.runs(|context| {
        let meter = context.meter();
        let delivered = deliver(context, users, SMALL)?;
        context.record("cluster-smtp", delivered.messages as f64 / delivered.visible_s, meter.read());
        context.settle();
        Ok(())
    })?;
    let roots = context.server.roots();
    let voters = context.server.ports_of_nodes().len();
    context.settle_fully();
    rustix::fs::sync();
    let meter = context.meter();
    let puts = context.server.puts();
    let mut written = -(written_octets(&roots) as f64);
    let mut octets = 0;
    let mut messages = 0;
    context.runs(|context| {
        let delivered = deliver(context, users, LARGE)?;
        octets += delivered.octets;
        messages += delivered.messages;
        Ok(())
    })?;
    context.settle_fully();
    rustix::fs::sync();
    written += written_octets(&roots) as f64;
    let load = meter.read();
    context.record("cluster-written", written / octets as f64 / voters as f64, load);
    if let (Some(before), Some(after)) = (puts, context.server.puts()) {
        context.record("cluster-puts", (after - before) as f64 * 1_000.0 / messages as f64, load);
    }
    Ok(())
}

/// Fetches all messages of these users, one user after the other. If `key` is given, records the rate under
/// that key.
fn read(context: &mut BenchContext<'_>, users: &[usize], key: Option<&'static str>) -> Result<()> {
    let mut sessions = users.iter().map(|user| context.imap(*user)).collect::<Result<Vec<_>>>()?;
    for session in &mut sessions {
        session.select("INBOX")?;
    }
    let meter = context.meter();
    let began = Instant::now();
    for session in &mut sessions {
        session.command(&format!("FETCH 1:* {BODIES}"))?;
        if session.fetched != session.exists {
            bail!("FETCH returned {} messages instead of {}", session.fetched, session.exists);
        }
    }
    let took = began.elapsed();
    let fetched = sessions.iter().map(|session| session.fetched).sum::<u64>();
    if let Some(key) = key {
        context.record(key, fetched as f64 / took.as_secs_f64(), meter.read());
    }
    Ok(())
}
