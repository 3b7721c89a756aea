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

pub(super) fn measure(stage: &mut BenchContext<'_>) -> Result<()> {
    let (users, each) = (stage.options.sizes.users, stage.options.sizes.million_each);
    let before = taken_octets(stage.server.data());
    let counts_before = count_all(stage)?;
    let port = stage.server.ports().lmtp;
    let senders = (0..CONNECTIONS).map(|_| Smtp::connect_lmtp(port)).collect::<Result<Vec<_>>>()?;
    let library = stage.library;
    let meter = stage.meter();
    let shift = run_workers(senders, |number, mut sender| {
        let (mut random, mut message) = (random(number as u64), Vec::new());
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
    stage.record("million-rate", sent as f64 / shift.took.as_secs_f64(), meter.read());
    let found = count_all(stage)? - counts_before;
    if found != sent {
        bail!("{sent} messages were accepted, but {found} are in the mailboxes");
    }
    stage.settle_fully();
    record_resident(stage, "million-rss");
    let meter = stage.meter();
    let taken = taken_octets(stage.server.data()).saturating_sub(before);
    stage.record("million-disk", taken as f64 / sent as f64, meter.read());
    stage.record("million-octets", OCTETS as f64, meter.read());
    let began = Instant::now();
    stage.server.restart()?;
    let took = began.elapsed().as_secs_f64();
    let load = stage.meter().read();
    stage.record("million-restart", took * 1_000.0, load);
    record_resident(stage, "million-rss-restarted");
    Ok(())
}

fn count_all(stage: &BenchContext<'_>) -> Result<u64> {
    (0..stage.options.sizes.users).map(|user| stage.imap(user)?.count("INBOX")).sum()
}
