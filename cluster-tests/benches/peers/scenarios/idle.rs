//! Time until a client in IDLE is notified of a message, measured from the `250` and from MAIL FROM. Both are
//! needed, because the time from the `250` also grows when a server merely sends that reply earlier.

use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow};

use super::BenchContext;
use super::context::WATCHER;
use crate::client::imap::Imap;
use crate::client::smtp::Smtp;
use crate::client::text::{Kind, MessageSpec, random};
use crate::host::meter::pause;
use crate::results::percentile;
use crate::server::address;

/// Maximum number of messages in one run. A slow server gets fewer messages, because the run is also limited
/// by time.
const MESSAGES: u64 = 200;
/// Pause before the next message, so that the server does not announce two messages in one notification.
const GAP: Duration = Duration::from_millis(10);
const OCTETS: usize = 4_096;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    context.settle();
    context.runs(once)
}

fn once(context: &mut BenchContext<'_>) -> Result<()> {
    let mut watcher = context.imap(WATCHER)?;
    let known = watcher.select("INBOX")?;
    watcher.idle()?;
    let mut sender = Smtp::connect(context.server.ports().smtp)?;
    let (told, tells) = channel();
    let meter = context.meter();
    let times = std::thread::scope(|scope| {
        scope.spawn(move || watch(watcher, known, |news| told.send(news).is_ok()));
        let mut random = random(0);
        let mut message = Vec::new();
        let to = address(WATCHER);
        let deadline = Instant::now() + context.time() * 2;
        let mut waits = Vec::new();
        let mut totals = Vec::new();
        for number in 0..MESSAGES {
            let order = MessageSpec { kind: Kind::Text, octets: OCTETS, to: &to, number };
            context.library.write(&order, &mut random, &mut message);
            let began = Instant::now();
            sender.send(std::slice::from_ref(&to), &message)?;
            let accepted = Instant::now();
            let news = tells.recv_timeout(Duration::from_secs(60)).context("no notification in IDLE")?;
            let (when, exists) = news?;
            if exists != known + number + 1 {
                return Err(anyhow!(
                    "the notification says {exists} messages instead of {}",
                    known + number + 1
                ));
            }
            // A notification that arrives before the `250` counts as 0 ms.
            waits.push(when.saturating_duration_since(accepted).as_secs_f64() * 1_000.0);
            totals.push(when.saturating_duration_since(began).as_secs_f64() * 1_000.0);
            if Instant::now() > deadline {
                break;
            }
            pause(GAP);
        }
        // The watcher stops at the next notification, because nothing receives from the channel any more.
        drop(tells);
        sender.send(&[to], &message)?;
        Ok((waits, totals))
    });
    let (waits, totals) = times?;
    let load = meter.read();
    for (mut times, median, tail) in
        [(waits, "idle-p50", "idle-p99"), (totals, "idle-total-p50", "idle-total-p99")]
    {
        for (key, part) in [(median, 0.5), (tail, 0.99)] {
            context.record(key, percentile(&mut times, part).context("no message was sent")?, load);
        }
    }
    Ok(())
}

/// Passes the time of each notification to `tell`, until `tell` returns `false` or the connection fails.
fn watch(mut watcher: Imap, mut known: u64, tell: impl Fn(Result<(Instant, u64)>) -> bool) {
    loop {
        let news = watcher.await_more_than(known).map(|exists| (Instant::now(), exists));
        known = news.as_ref().map_or(known, |news| news.1);
        let has_ended = news.is_err();
        if !tell(news) || has_ended {
            // An error does not matter: the connection is closed next.
            let _ = watcher.done();
            return;
        }
    }
}
