//! SEARCH, SORT and THREAD in 10,000 messages.

use std::time::Instant;

use anyhow::{Result, bail};

use super::BenchContext;
use super::context::LARGE_USER;
use crate::client::text::RARE_WORD;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    context.settle();
    let mut session = context.imap(LARGE_USER)?;
    let all = session.select("INBOX")? as usize;
    for (key, command, expected) in [
        ("search", format!("SEARCH TEXT {RARE_WORD}"), 1),
        ("search-subject", "SEARCH SUBJECT \"message 17 about\"".to_owned(), 1),
        ("sort", "SORT (SUBJECT) UTF-8 ALL".to_owned(), all),
        ("thread", "THREAD REFERENCES UTF-8 ALL".to_owned(), all),
    ] {
        // The binary of `--baseline` may be too old for SORT and THREAD.
        if matches!(key, "sort" | "thread") && !session.can("SORT")? {
            continue;
        }
        // Dovecot builds its indexes during the first command of each kind.
        session.command(&format!("UID {command}"))?;
        context.runs(|context| {
            let meter = context.meter();
            let began = Instant::now();
            session.command(&format!("UID {command}"))?;
            let took = began.elapsed().as_secs_f64();
            let found = session.answered_uids()?.len();
            if found != expected {
                bail!("{command} returned {found} messages, not {expected}");
            }
            context.record(key, took * 1_000.0, meter.read());
            Ok(())
        })?;
    }
    Ok(())
}
