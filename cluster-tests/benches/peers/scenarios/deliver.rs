//! Delivers messages by SMTP over many connections, and waits until the last one is visible in its mailbox.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use super::BenchContext;
use crate::client::imap::Imap;
use crate::client::smtp::Smtp;
use crate::client::text::{Kind, MessageSpec, random};
use crate::client::workers::run_workers;
use crate::host::meter::pause;
use crate::host::process::cpu_seconds;
use crate::server::address;

/// Timeout for the last message to become visible.
const VISIBLE_WITHIN: Duration = Duration::from_secs(180);

/// Kind and size of the messages, and the number of connections.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DeliveryLoad {
    pub(crate) kind: Kind,
    /// Octets of each message.
    pub(crate) octets: usize,
    /// Connections that send at the same time.
    pub(crate) connections: usize,
}

/// Result of [`deliver`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Delivered {
    pub(crate) messages: u64,
    pub(crate) octets: u64,
    /// Seconds from the first octet sent until the last acknowledgement.
    pub(crate) accepted_s: f64,
    /// Seconds from the first octet sent until the last message was visible.
    pub(crate) visible_s: f64,
    /// CPU seconds that the server had used before the first octet. They include the logins of the IMAP
    /// clients that count the messages.
    pub(crate) cpu_before_s: f64,
}

/// Sends messages to `users` in turn for the duration of a run, waits until all are visible in the INBOXes,
/// and checks that none is missing or duplicated.
pub(crate) fn deliver(
    context: &BenchContext<'_>,
    users: &[usize],
    parcel: DeliveryLoad,
) -> Result<Delivered> {
    let mut readers = users.iter().map(|user| context.imap(*user)).collect::<Result<Vec<_>>>()?;
    let before = counts(&mut readers)?;
    let cpu_before_s = cpu_seconds(&context.server.roots());
    let nodes = context.server.ports_of_nodes();
    let sender = |number: usize| Smtp::connect(nodes[number % nodes.len()].smtp);
    let senders = (0..parcel.connections).map(sender).collect::<Result<Vec<_>>>()?;
    let shift = run_workers(senders, |number, sender| send(context, sender, number, users, parcel))?;
    let mut sent = vec![0; users.len()];
    let mut octets = 0;
    let mut accepted_s = 0.0_f64;
    for (each, sent_octets, ended) in shift.told {
        sent.iter_mut().zip(each).for_each(|(all, one)| *all += one);
        octets += sent_octets;
        accepted_s = accepted_s.max((ended - shift.began).as_secs_f64());
    }
    let due: Vec<u64> = before.iter().zip(&sent).map(|(before, sent)| before + sent).collect();
    await_counts(&mut readers, &due)?;
    let visible_s = shift.began.elapsed().as_secs_f64();
    let messages = sent.iter().sum();
    let found = counts(&mut readers)?;
    if found != due {
        let found = found.iter().sum::<u64>();
        let due = due.iter().sum::<u64>();
        bail!(
            "{messages} messages were accepted, but the mailboxes contain {found} messages instead of {due}"
        );
    }
    Ok(Delivered { messages, octets, accepted_s, visible_s, cpu_before_s })
}

/// Sends messages for the time of one run. Returns the number of messages for each user, their total size in
/// octets, and when the last message was accepted.
fn send(
    context: &BenchContext<'_>,
    mut sender: Smtp,
    number: usize,
    users: &[usize],
    parcel: DeliveryLoad,
) -> Result<(Vec<u64>, u64, Instant)> {
    let deadline = Instant::now() + context.time();
    let mut random = random(number as u64);
    let mut sent = vec![0; users.len()];
    let mut octets = 0;
    let mut message = Vec::new();
    // Each connection begins with a different user, so that the connections do not all deliver to the same
    // mailbox.
    let mut turn = number * users.len() / parcel.connections;
    while Instant::now() < deadline {
        let place = turn % users.len();
        let to = address(users[place]);
        let order = MessageSpec { kind: parcel.kind, octets: parcel.octets, to: &to, number: turn as u64 };
        context.library.write(&order, &mut random, &mut message);
        sender.send(&[to], &message)?;
        sent[place] += 1;
        octets += message.len() as u64;
        turn += 1;
    }
    let ended = Instant::now();
    sender.quit()?;
    Ok((sent, octets, ended))
}

fn counts(readers: &mut [Imap]) -> Result<Vec<u64>> {
    readers.iter_mut().map(|reader| reader.count("INBOX")).collect()
}

fn await_counts(readers: &mut [Imap], due: &[u64]) -> Result<()> {
    let deadline = Instant::now() + VISIBLE_WITHIN;
    for (reader, due) in readers.iter_mut().zip(due) {
        loop {
            let count = reader.count("INBOX")?;
            if count >= *due {
                break;
            }
            if Instant::now() > deadline {
                bail!("{} of {due} messages are visible after {VISIBLE_WITHIN:?}", count);
            }
            pause(Duration::from_millis(10));
        }
    }
    Ok(())
}
