//! Measures a server's memory after its start and after all loads, and the memory per connection in IDLE.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use super::BenchContext;
use super::context::LARGE_USER;
use crate::client::imap::Imap;
use crate::client::smtp::Smtp;
use crate::client::text::{Kind, MessageSpec, random};
use crate::client::wire::{Stream, trusting};
use crate::host::meter::pause;
use crate::host::process::memory;
use crate::server::address;

/// Number of recipients per message when the INBOXes are filled before the measurement.
const RECIPIENTS: usize = 50;

/// Measures resident memory after a restart, when all users exist.
pub(super) fn measure_fresh(context: &mut BenchContext<'_>) -> Result<()> {
    context.runs(|context| {
        context.server.restart()?;
        record_resident(context, "rss-fresh");
        Ok(())
    })
}

/// Measures resident memory after the load of the preceding groups.
pub(super) fn measure_loaded(context: &mut BenchContext<'_>) -> Result<()> {
    record_resident(context, "rss-loaded");
    Ok(())
}

/// Records the resident memory, once it no longer changes.
pub(super) fn record_resident(context: &mut BenchContext<'_>, key: &'static str) {
    let meter = context.meter();
    settled(context);
    let resident = memory(&context.server.roots()).resident;
    context.record(key, resident as f64 / 1e6, meter.read());
}

/// Measures the memory for each connection: the growth of the IMAP processes' proportional set size, divided
/// by the number of connections.
pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    one_message_each(context)?;
    for (key, is_tls) in [("memory-plain", false), ("memory-tls", true)] {
        context.runs(|context| {
            context.server.restart()?;
            let before = settled(context);
            let meter = context.meter();
            let connections = idle_connections(context, is_tls)?;
            let after = settled(context);
            let each = (after - before) / connections.len() as f64;
            context.record(key, each / 1024.0, meter.read());
            drop(connections);
            Ok(())
        })?;
    }
    Ok(())
}

/// Delivers a message to each user, so that no INBOX is empty.
fn one_message_each(context: &BenchContext<'_>) -> Result<()> {
    let mut sender = Smtp::connect_lmtp(context.server.ports().lmtp)?;
    let mut random = random(0);
    let mut message = Vec::new();
    let users: Vec<String> = idlers(context).into_iter().map(address).collect();
    for recipients in users.chunks(RECIPIENTS) {
        let order = MessageSpec { kind: Kind::Text, octets: 4_096, to: &recipients[0], number: 0 };
        context.library.write(&order, &mut random, &mut message);
        sender.send(recipients, &message)?;
    }
    sender.quit()
}

/// Returns all users except the one with the large mailboxes.
fn idlers(context: &BenchContext<'_>) -> Vec<usize> {
    (0..context.options.sizes.users).filter(|user| *user != LARGE_USER).collect()
}

fn idle_connections(context: &BenchContext<'_>, is_tls: bool) -> Result<Vec<Stream>> {
    let ports = context.server.ports();
    let sizes = context.options.sizes;
    let tls = is_tls.then(|| trusting(context.server.authority())).transpose()?;
    let port = if is_tls { ports.imaps } else { ports.imap };
    let idlers = idlers(context);
    let connect = |number: usize| {
        let user = idlers[number % idlers.len()];
        let mut session = Imap::log_in(port, tls.as_ref(), user)?;
        if session.select("INBOX")? == 0 {
            bail!("INBOX of user {user} is empty");
        }
        session.idle()?;
        Ok(session.into_stream())
    };
    // Dovecot needs one process per connection until the connection hibernates, so it gets fewer connections.
    let connections = if context.server.is_sterna() { sizes.idle } else { sizes.idle / 4 };
    (0..connections).map(connect).collect()
}

/// Returns the proportional set size of the IMAP processes in octets, as soon as the size is stable. Waits at
/// most 30 seconds for that.
fn settled(context: &BenchContext<'_>) -> f64 {
    const STEP: Duration = Duration::from_secs(1);
    const STEADY_STEPS: u32 = 4;
    let longest = if context.options.is_quick { Duration::from_secs(2) } else { Duration::from_secs(30) };
    let deadline = Instant::now() + longest;
    let roots = context.server.imap_roots();
    let read = || memory(&roots).proportional as f64;
    let mut before = read();
    let mut steady = 0;
    while steady < STEADY_STEPS && Instant::now() < deadline {
        pause(STEP);
        let now = read();
        steady = if (now - before).abs() < before * 0.005 { steady + 1 } else { 0 };
        before = now;
    }
    before
}
