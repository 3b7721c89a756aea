//! A million messages in a thousand mailboxes: speed of delivery, disk space, memory, and the time of a
//! restart.

use std::time::Instant;

use anyhow::{Result, bail};

use super::BenchContext;
use super::memory::record_resident;
use crate::client::smtp::Smtp;
use crate::client::text::{Kind, MessageSpec, random};
use crate::client::workers::run_workers;
use crate::host::disk::taken_octets;
use crate::server::address;

/// Connections that deliver messages at the same time.
const CONNECTIONS: usize = 64;
/// Number of recipients of each message. The recipients' copies share one body.
const RECIPIENTS: usize = 10;
const OCTETS: usize = 1_024;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let users = context.options.sizes.users;
    let each = context.options.sizes.million_each;
    let before = taken_octets(context.server.data());
    let counts_before = count_all(context)?;
    let port = context.server.ports().lmtp;
    let senders = (0..CONNECTIONS).map(|_| Smtp::connect_lmtp(port)).collect::<Result<Vec<_>>>()?;
    let library = context.library;
    let meter = context.meter();
    let shift = run_workers(senders, |number, mut sender| {
        let mut random = random(number as u64);
        let mut message = Vec::new();
        // In each round, every connection moves on to a different set of mailboxes.
        let groups: Vec<Vec<usize>> =
            (0..users).collect::<Vec<_>>().chunks(RECIPIENTS).map(<[usize]>::to_vec).collect();
        for round in 0..each {
            for group in groups.iter().skip((number + round) % CONNECTIONS).step_by(CONNECTIONS) {
                let recipients: Vec<String> = group.iter().copied().map(address).collect();
                let order = MessageSpec {
                    kind: Kind::Text,
                    octets: OCTETS,
                    to: &recipients[0],
                    number: round as u64,
                };
                library.write(&order, &mut random, &mut message);
                sender.send(&recipients, &message)?;
            }
        }
        sender.quit()
    })?;
    let sent = (users * each) as u64;
    context.record("million-rate", sent as f64 / shift.took.as_secs_f64(), meter.read());
    let found = count_all(context)? - counts_before;
    if found != sent {
        bail!("{sent} messages were accepted, but {found} are in the mailboxes");
    }
    context.settle_fully();
    record_resident(context, "million-rss");
    let meter = context.meter();
    let taken = taken_octets(context.server.data()).saturating_sub(before);
    context.record("million-disk", taken as f64 / sent as f64, meter.read());
    context.record("million-octets", OCTETS as f64, meter.read());
    let began = Instant::now();
    context.server.restart()?;
    let took = began.elapsed().as_secs_f64();
    let load = context.meter().read();
    context.record("million-restart", took * 1_000.0, load);
    record_resident(context, "million-rss-restarted");
    Ok(())
}

fn count_all(context: &BenchContext<'_>) -> Result<u64> {
    (0..context.options.sizes.users).map(|user| context.imap(user)?.count("INBOX")).sum()
}
