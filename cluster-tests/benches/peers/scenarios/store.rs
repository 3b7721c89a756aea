//! Measures STORE of one flag in three ways: one message at a time; all messages at once; and one message at
//! a time over four connections to the same mailbox. Sterna syncs each change before it replies, whereas
//! Dovecot does not sync flags.

use std::time::Instant;

use anyhow::{Result, bail};
use rand::seq::IndexedRandom as _;

use super::BenchContext;
use super::context::LARGE_USER;
use crate::client::text::random;
use crate::client::workers::run_workers;

/// How often one run sets and removes the flag on all messages.
const ROUNDS: usize = 2;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    context.settle();
    let mut session = context.imap(LARGE_USER)?;
    session.select("INBOX")?;
    session.command("STORE 1:* -FLAGS.SILENT (\\Flagged)")?;
    context.runs(|context| one_by_one(context, 1, "store-one"))?;
    context.runs(all_at_once)?;
    context.runs(|context| one_by_one(context, 4, "store-four"))
}

fn one_by_one(context: &mut BenchContext<'_>, connections: usize, key: &'static str) -> Result<()> {
    let mut sessions = Vec::new();
    for _ in 0..connections {
        let mut session = context.imap(LARGE_USER)?;
        session.select("INBOX")?;
        let uids = session.search("ALL")?;
        sessions.push((session, uids));
    }
    let time = context.time() / 2;
    let meter = context.meter();
    let shift = run_workers(sessions, |number, (mut session, uids)| {
        let mut random = random(number as u64);
        let before = session.fetched;
        let deadline = Instant::now() + time;
        let mut stored = 0_u64;
        while Instant::now() < deadline {
            let uid = uids.choose(&mut random).copied().unwrap_or(1);
            for sign in ['+', '-'] {
                session.command(&format!("UID STORE {uid} {sign}FLAGS (\\Flagged)"))?;
                stored += 1;
            }
        }
        let ended = Instant::now();
        // Check the number of FETCH responses only if there is a single connection. If two connections make
        // the same change, only the first STORE has an effect.
        if connections == 1 && session.fetched - before < stored {
            bail!("{stored} flag changes produced only {} FETCH responses", session.fetched - before);
        }
        Ok((stored, ended))
    })?;
    let load = meter.read();
    let stored: u64 = shift.told.iter().map(|told| told.0).sum();
    let ended = shift.told.iter().map(|told| told.1).max().unwrap_or(shift.began);
    context.record(key, stored as f64 / (ended - shift.began).as_secs_f64(), load);
    Ok(())
}

fn all_at_once(context: &mut BenchContext<'_>) -> Result<()> {
    let mut session = context.imap(LARGE_USER)?;
    let all = session.select("INBOX")?;
    session.command("STORE 1:* -FLAGS.SILENT (\\Flagged)")?;
    let meter = context.meter();
    let mut took = 0.0;
    for _ in 0..ROUNDS {
        for (sign, due) in [('+', all), ('-', 0)] {
            let began = Instant::now();
            session.command(&format!("STORE 1:* {sign}FLAGS.SILENT (\\Flagged)"))?;
            took += began.elapsed().as_secs_f64();
            let flagged = session.search("FLAGGED")?.len() as u64;
            if flagged != due {
                bail!("{flagged} messages are flagged instead of {due}");
            }
        }
    }
    context.record("store-all", (2 * ROUNDS) as f64 * all as f64 / took, meter.read());
    Ok(())
}
