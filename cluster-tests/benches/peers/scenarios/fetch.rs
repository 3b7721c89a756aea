//! FETCH of all messages in a mailbox, with warm caches.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use super::BenchContext;
use super::context::{BIG_MAILBOX, LARGE_USER};
use crate::client::workers::run_workers;

/// FETCH items for complete messages.
pub(super) const BODIES: &str = "BODY.PEEK[]";
/// FETCH items that a mail client needs for a list of messages.
pub(super) const ENVELOPES: &str = "(UID FLAGS INTERNALDATE RFC822.SIZE ENVELOPE BODYSTRUCTURE)";
/// FETCH items for flags.
const FLAGS: &str = "(UID FLAGS)";

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    // Warm up the caches. This step is not measured.
    let mut session = context.imap(LARGE_USER)?;
    for mailbox in [BIG_MAILBOX, "INBOX"] {
        session.select(mailbox)?;
        session.command(&format!("FETCH 1:* {FLAGS}"))?;
    }
    session.command(&format!("FETCH 1:* {ENVELOPES}"))?;
    // Fetch twice, because Sterna caches the bodies of a long FETCH only when they are read a second time.
    for _ in 0..2 {
        session.command(&format!("FETCH 1:* {BODIES}"))?;
    }
    context.settle();
    // One FETCH takes milliseconds, and would mostly measure how fast idle processors wake up.
    let time = context.time() / 8;
    context.runs(|context| {
        fetch(context, FetchLoad { connections: 1, mailbox: "INBOX", items: FLAGS }, time, "flags-small")?;
        fetch(context, FetchLoad { connections: 1, mailbox: BIG_MAILBOX, items: FLAGS }, time, "flags-big")?;
        fetch(context, FetchLoad { connections: 1, mailbox: "INBOX", items: ENVELOPES }, time, "envelope")?;
        fetch(context, FetchLoad { connections: 1, mailbox: "INBOX", items: BODIES }, time, "bodies-1")?;
        fetch(context, FetchLoad { connections: 4, mailbox: "INBOX", items: BODIES }, time, "bodies-4")
    })
}

/// What is fetched, and on how many connections.
pub(super) struct FetchLoad {
    pub(super) connections: usize,
    pub(super) mailbox: &'static str,
    pub(super) items: &'static str,
}

/// Fetches all messages of a mailbox on every connection at the same time, and checks that all messages
/// arrived. The command is repeated until `time` has passed.
pub(super) fn fetch(
    context: &mut BenchContext<'_>,
    load: FetchLoad,
    time: Duration,
    key: &'static str,
) -> Result<()> {
    let FetchLoad { connections, mailbox, items } = load;
    let mut sessions = (0..connections).map(|_| context.imap(LARGE_USER)).collect::<Result<Vec<_>>>()?;
    for session in &mut sessions {
        session.select(mailbox)?;
    }
    let octets = if items == BODIES { context.small_octets } else { 0 };
    let meter = context.meter();
    let shift = run_workers(sessions, |_, mut session| {
        let began = Instant::now();
        let mut rounds = 0;
        while rounds == 0 || began.elapsed() < time {
            rounds += 1;
            let before = (session.fetched, session.literal_octets);
            session.command(&format!("FETCH 1:* {items}"))?;
            let came = (session.fetched - before.0, session.literal_octets - before.1);
            if came.0 != session.exists || octets > 0 && came.1 != octets {
                bail!("FETCH returned (messages, octets) {came:?} instead of {:?}", (session.exists, octets));
            }
        }
        Ok((session.exists * rounds, Instant::now()))
    })?;
    let load = meter.read();
    let fetched: u64 = shift.told.iter().map(|told| told.0).sum();
    let ended = shift.told.iter().map(|told| told.1).max().unwrap_or(shift.began);
    context.record(key, fetched as f64 / (ended - shift.began).as_secs_f64(), load);
    Ok(())
}
