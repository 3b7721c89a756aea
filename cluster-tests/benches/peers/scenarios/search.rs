//! SEARCH, SORT and THREAD in 10,000 messages.

use std::time::Instant;

use anyhow::{Result, bail};

use super::BenchContext;
use super::stage::LARGE_USER;
use crate::client::text::RARE_WORD;

pub(super) fn measure(stage: &mut BenchContext<'_>) -> Result<()> {
    stage.settle();
    let mut session = stage.imap(LARGE_USER)?;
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
        stage.runs(|stage| {
            let meter = stage.meter();
            let began = Instant::now();
            session.command(&format!("UID {command}"))?;
            let took = began.elapsed().as_secs_f64();
            let found = session.answered_uids()?.len();
            if found != expected {
                bail!("{command} returned {found} messages, not {expected}");
            }
            stage.record(key, took * 1_000.0, meter.read());
            Ok(())
        })?;
    }
    Ok(())
}
