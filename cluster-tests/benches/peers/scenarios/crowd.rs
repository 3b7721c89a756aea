//! Each user has ten TLS connections in IDLE, while a hundred messages arrive per second. Measures memory,
//! and the time until all sessions of a user are notified.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};

use super::BenchContext;
use super::memory::record_resident;
use crate::client::imap::Imap;
use crate::client::smtp::Smtp;
use crate::client::text::{Kind, MessageSpec, random};
use crate::client::wire::trusting;
use crate::host::meter::pause;
use crate::results::percentile;
use crate::server::address;

const SESSIONS_PER_USER: usize = 10;
const GAP: Duration = Duration::from_millis(10);
/// Number of connections that send messages. With this many, a slow commit does not lower the rate.
const SENDERS: usize = 8;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let ports = context.server.ports();
    let tls = trusting(context.server.authority())?;
    let users: Vec<usize> = (0..context.options.sizes.users).collect();
    let connect = |user: usize| -> Result<(Imap, u64)> {
        let mut session = Imap::log_in(ports.imaps, Some(&tls), user)?;
        let known = session.select("INBOX")?;
        session.idle()?;
        Ok((session, known))
    };
    let of_user = |user: &usize| (0..SESSIONS_PER_USER).map(|_| connect(*user)).collect::<Result<Vec<_>>>();
    let mut sessions = users.iter().map(of_user).collect::<Result<Vec<_>>>()?;
    record_resident(context, "crowd-rss");
    context.runs(|context| {
        let meter = context.meter();
        let library = context.library;
        let users = &users;
        let mut waits = thread::scope(|scope| {
            let watchers: Vec<_> = sessions.iter_mut().map(|all| scope.spawn(move || watch(all))).collect();
            let began = Instant::now();
            let send = move |first: usize| {
                let mut sender = Smtp::connect(ports.smtp)?;
                let mut random = random(0);
                let mut message = Vec::new();
                let mut accepted = Vec::new();
                for (place, user) in users.iter().enumerate().skip(first).step_by(SENDERS) {
                    pause((began + GAP * place as u32).saturating_duration_since(Instant::now()));
                    let to = address(*user);
                    let order =
                        MessageSpec { kind: Kind::Text, octets: 4_096, to: &to, number: place as u64 };
                    library.write(&order, &mut random, &mut message);
                    sender.send(&[to], &message)?;
                    accepted.push((place, Instant::now()));
                }
                anyhow::Ok(accepted)
            };
            let senders: Vec<_> = (0..SENDERS).map(|first| scope.spawn(move || send(first))).collect();
            let notified = watchers.into_iter().map(|watcher| watcher.join().expect("no panic"));
            let notified = notified.collect::<Result<Vec<_>>>()?;
            let mut waits = Vec::new();
            for sender in senders {
                for (place, accepted) in sender.join().expect("no panic")? {
                    waits.push(notified[place].saturating_duration_since(accepted).as_secs_f64() * 1_000.0);
                }
            }
            anyhow::Ok(waits)
        })?;
        context.record(
            "crowd-p99",
            percentile(&mut waits, 0.99).context("no message was sent")?,
            meter.read(),
        );
        Ok(())
    })
}

/// Waits until all sessions of a user have been notified of a new message, and returns the time at which that
/// happened.
fn watch(sessions: &mut [(Imap, u64)]) -> Result<Instant> {
    for (session, known) in sessions {
        *known = session.await_more_than(*known)?;
    }
    Ok(Instant::now())
}
