//! Measures the first SELECT, the first FETCH of envelopes and the first FETCH of bodies after a restart,
//! with a warm page cache. Then measures the first SELECT after a restart with an empty page cache.

use std::time::Duration;

use anyhow::{Result, bail};

use super::BenchContext;
use super::context::{BIG_MAILBOX, LARGE_USER};
use super::fetch::{BODIES, ENVELOPES, FetchLoad, fetch};
use crate::host::disk::drop_caches;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    context.runs(|context| {
        context.server.restart()?;
        context.settle();
        select(context, "select")?;
        fetch(
            context,
            FetchLoad { connections: 1, mailbox: "INBOX", items: ENVELOPES },
            Duration::ZERO,
            "envelope-first",
        )?;
        fetch(
            context,
            FetchLoad { connections: 1, mailbox: "INBOX", items: BODIES },
            Duration::ZERO,
            "bodies-first",
        )
    })?;
    context.runs(|context| {
        context.server.restart()?;
        context.settle();
        if !drop_caches() {
            return Ok(());
        }
        select(context, "select-disk")
    })
}

/// Measures SELECT of the larger mailbox. The time excludes the login, because Dovecot starts processes for
/// each login.
fn select(context: &mut BenchContext<'_>, key: &'static str) -> Result<()> {
    let mut session = context.imap(LARGE_USER)?;
    let meter = context.meter();
    let began = std::time::Instant::now();
    let found = session.select(BIG_MAILBOX)?;
    let took = began.elapsed().as_secs_f64();
    if found != context.options.sizes.big as u64 {
        bail!("{BIG_MAILBOX} has {found} messages");
    }
    context.record(key, took * 1_000.0, meter.read());
    Ok(())
}
