//! A million messages in one folder. Measures the time and memory of commands that affect all of them.

use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use sterna_cluster_tests::process::Process;

use super::BenchContext;
use super::context::LARGE_USER;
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

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let small = context.options.sizes.small;
    let messages = context.options.sizes.folder;
    let mut session = context.imap(LARGE_USER)?;
    session.command("CREATE Huge")?;
    session.select("INBOX")?;
    let meter = context.meter();
    let began = Instant::now();
    for _ in 0..messages / small {
        session.command(&format!("COPY 1:{small} Huge"))?;
    }
    context.record("folder-copy", messages as f64 / began.elapsed().as_secs_f64(), meter.read());
    drop(session);
    context.runs(|context| {
        COMMANDS
            .into_iter()
            .try_for_each(|(time, memory, command)| measure_command(context, time, memory, command))?;
        let mut session = context.imap(LARGE_USER)?;
        session.command(SELECT)?;
        session.command("STORE 1:* -FLAGS.SILENT (\\Flagged)")
    })
}

/// Measures a command after a restart, so that it cannot reuse caches or freed memory of the previous
/// command.
fn measure_command(
    context: &mut BenchContext<'_>,
    time: &'static str,
    memory: &'static str,
    command: &str,
) -> Result<()> {
    context.settle_fully();
    context.server.restart()?;
    let mut session = context.imap(LARGE_USER)?;
    if command != SELECT {
        session.command(SELECT)?;
    }
    context.settle();
    let server = Process(*context.server.roots().first().context("the server has no process")?);
    server.reset_peak()?;
    let before = server.resident_octets();
    let meter = context.meter();
    let began = Instant::now();
    session.command(command)?;
    let took = began.elapsed();
    let load = meter.read();
    context.record(time, took.as_secs_f64() * 1_000.0, load);
    context.record(memory, server.peak_octets().saturating_sub(before) as f64 / 1e6, load);
    let found = affected(&mut session, command)?;
    let messages = context.options.sizes.folder;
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
