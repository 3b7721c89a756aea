//! A million messages in one folder. Measures the time and memory of commands that affect all of them.

use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use sterna_cluster_tests::process::Process;

use super::BenchContext;
use super::stage::LARGE_USER;
use crate::client::imap::Imap;

const SELECT: &str = "SELECT Huge";

/// For each command: the key of its time figure, the key of its memory figure, and the command itself. SEARCH
/// matches all messages, to get the longest possible response.
const COMMANDS: [(&str, &str, &str); 5] = [
    ("folder-select", "folder-select-memory", SELECT),
    ("folder-flags", "folder-flags-memory", "FETCH 1:* (UID FLAGS)"),
    ("folder-search", "folder-search-memory", "UID SEARCH NOT SUBJECT no-such-subject"),
    ("folder-sort", "folder-sort-memory", "UID SORT (SUBJECT) UTF-8 ALL"),
    ("folder-store", "folder-store-memory", "STORE 1:* +FLAGS.SILENT (\\Flagged)"),
];

pub(super) fn measure(stage: &mut BenchContext<'_>) -> Result<()> {
    let (small, messages) = (stage.options.sizes.small, stage.options.sizes.folder);
    let mut session = stage.imap(LARGE_USER)?;
    session.command("CREATE Huge")?;
    session.select("INBOX")?;
    let (meter, began) = (stage.meter(), Instant::now());
    for _ in 0..messages / small {
        session.command(&format!("COPY 1:{small} Huge"))?;
    }
    stage.record("folder-copy", messages as f64 / began.elapsed().as_secs_f64(), meter.read());
    drop(session);
    stage.runs(|stage| {
        COMMANDS.into_iter().try_for_each(|command| measure_command(stage, command))?;
        let mut session = stage.imap(LARGE_USER)?;
        session.command(SELECT)?;
        session.command("STORE 1:* -FLAGS.SILENT (\\Flagged)")
    })
}

/// Measures a command after a restart, so that it cannot reuse caches or freed memory of the previous
/// command.
fn measure_command(
    stage: &mut BenchContext<'_>,
    (time, memory, command): (&'static str, &'static str, &str),
) -> Result<()> {
    stage.settle_fully();
    stage.server.restart()?;
    let mut session = stage.imap(LARGE_USER)?;
    if command != SELECT {
        session.command(SELECT)?;
    }
    stage.settle();
    let server = Process(*stage.server.roots().first().context("the server has no process")?);
    server.reset_peak()?;
    let (before, meter, began) = (server.resident_octets(), stage.meter(), Instant::now());
    session.command(command)?;
    let (took, load) = (began.elapsed(), meter.read());
    stage.record(time, took.as_secs_f64() * 1_000.0, load);
    stage.record(memory, server.peak_octets().saturating_sub(before) as f64 / 1e6, load);
    let (found, messages) = (affected(&mut session, command)?, stage.options.sizes.folder);
    ensure!(found == messages, "{command}: {found} messages instead of {messages}");
    Ok(())
}

/// Returns the number of messages that the last command has returned or changed.
fn affected(session: &mut Imap, command: &str) -> Result<usize> {
    Ok(match command.split(' ').next() {
        Some("SELECT") => session.exists as usize,
        Some("FETCH") => session.fetched as usize,
        Some("STORE") => session.search("FLAGGED")?.len(),
        _ => session.answered_uids()?.len(),
    })
}
