//! Measures a server's memory after its start and after all loads, and the memory per connection in IDLE.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use super::BenchContext;
use super::stage::LARGE_USER;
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
pub(super) fn measure_fresh(stage: &mut BenchContext<'_>) -> Result<()> {
    stage.runs(|stage| {
        stage.server.restart()?;
        record_resident(stage, "rss-fresh");
        Ok(())
    })
}

/// Measures resident memory after the load of the preceding groups.
pub(super) fn measure_loaded(stage: &mut BenchContext<'_>) -> Result<()> {
    record_resident(stage, "rss-loaded");
    Ok(())
}

/// Records the resident memory, once it no longer changes.
pub(super) fn record_resident(stage: &mut BenchContext<'_>, key: &'static str) {
    let meter = stage.meter();
    settled(stage);
    let resident = memory(&stage.server.roots()).resident;
    stage.record(key, resident as f64 / 1e6, meter.read());
}

/// Measures the memory for each connection: the growth of the IMAP processes' proportional set size, divided
/// by the number of connections.
pub(super) fn measure(stage: &mut BenchContext<'_>) -> Result<()> {
    one_message_each(stage)?;
    for (key, is_tls) in [("memory-plain", false), ("memory-tls", true)] {
        stage.runs(|stage| {
            stage.server.restart()?;
            let before = settled(stage);
            let meter = stage.meter();
            let connections = idle_connections(stage, is_tls)?;
            let after = settled(stage);
            let each = (after - before) / connections.len() as f64;
            stage.record(key, each / 1024.0, meter.read());
            drop(connections);
            Ok(())
        })?;
    }
    Ok(())
}

/// Delivers a message to each user, so that no INBOX is empty.
fn one_message_each(stage: &BenchContext<'_>) -> Result<()> {
    let mut sender = Smtp::connect_lmtp(stage.server.ports().lmtp)?;
    let (mut random, mut message) = (random(0), Vec::new());
    let users: Vec<String> = idlers(stage).into_iter().map(address).collect();
    for recipients in users.chunks(RECIPIENTS) {
        let order = MessageSpec { kind: Kind::Text, octets: 4_096, to: &recipients[0], number: 0 };
        stage.library.write(&order, &mut random, &mut message);
        sender.send(recipients, &message)?;
    }
    sender.quit()
}

/// Returns all users except the one with the large mailboxes.
fn idlers(stage: &BenchContext<'_>) -> Vec<usize> {
    (0..stage.options.sizes.users).filter(|user| *user != LARGE_USER).collect()
}

fn idle_connections(stage: &BenchContext<'_>, is_tls: bool) -> Result<Vec<Stream>> {
    let (ports, sizes) = (stage.server.ports(), stage.options.sizes);
    let tls = is_tls.then(|| trusting(stage.server.authority())).transpose()?;
    let port = if is_tls { ports.imaps } else { ports.imap };
    let idlers = idlers(stage);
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
    let connections = if stage.server.is_sterna() { sizes.idle } else { sizes.idle / 4 };
    (0..connections).map(connect).collect()
}

/// Returns the proportional set size of the IMAP processes in octets, as soon as the size is stable. Waits at
/// most 30 seconds for that.
fn settled(stage: &BenchContext<'_>) -> f64 {
    const STEP: Duration = Duration::from_secs(1);
    const STEADY_STEPS: u32 = 4;
    let longest = if stage.options.is_quick { Duration::from_secs(2) } else { Duration::from_secs(30) };
    let deadline = Instant::now() + longest;
    let roots = stage.server.imap_roots();
    let read = || memory(&roots).proportional as f64;
    let (mut before, mut steady) = (read(), 0);
    while steady < STEADY_STEPS && Instant::now() < deadline {
        pause(STEP);
        let now = read();
        steady = if (now - before).abs() < before * 0.005 { steady + 1 } else { 0 };
        before = now;
    }
    before
}
