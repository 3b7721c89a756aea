//! Fills the two large mailboxes of one user: INBOX with 10,000 different messages of 4 kB, and another
//! mailbox with ten copies of each message. For SEARCH, one message contains a word that occurs in no other
//! message.

use anyhow::{Result, bail};

use super::BenchContext;
use super::context::{BIG_MAILBOX, LARGE_USER};
use crate::client::text::{Kind, MessageSpec, RARE_WORD, random};
use crate::client::workers::run_workers;
use crate::server::address;

/// Connections that append messages at the same time.
const CONNECTIONS: usize = 16;
/// Messages in one APPEND, if the server supports MULTIAPPEND (RFC 3502).
const TOGETHER: usize = 25;
const OCTETS: usize = 4_096;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let small = context.options.sizes.small;
    let big = context.options.sizes.big;
    let mut session = context.imap(LARGE_USER)?;
    let together = if session.can("MULTIAPPEND")? { TOGETHER } else { 1 };
    let sessions = (0..CONNECTIONS).map(|_| context.imap(LARGE_USER)).collect::<Result<Vec<_>>>()?;
    let library = context.library;
    let meter = context.meter();
    let shift = run_workers(sessions, |number, mut session| {
        let mut random = random(number as u64);
        let to = address(LARGE_USER);
        let mut octets = 0;
        let mut numbers = (number..small).step_by(CONNECTIONS).peekable();
        while numbers.peek().is_some() {
            let write = |number| {
                let mut message = Vec::new();
                let order = MessageSpec { kind: Kind::Text, octets: OCTETS, to: &to, number: number as u64 };
                library.write(&order, &mut random, &mut message);
                if number == small / 2 {
                    message.extend_from_slice(format!("{RARE_WORD}\r\n").as_bytes());
                }
                message
            };
            let messages: Vec<Vec<u8>> = numbers.by_ref().take(together).map(write).collect();
            session.append("INBOX", &messages)?;
            octets += messages.iter().map(|message| message.len() as u64).sum::<u64>();
        }
        Ok(octets)
    })?;
    context.record("fill", small as f64 / shift.took.as_secs_f64(), meter.read());
    context.small_octets = shift.told.iter().sum();
    session.command(&format!("CREATE {BIG_MAILBOX}"))?;
    let found = session.select("INBOX")?;
    if found != small as u64 {
        bail!("INBOX has {found} messages instead of {small}");
    }
    for _ in 0..big / small {
        session.command(&format!("COPY 1:* {BIG_MAILBOX}"))?;
    }
    let found = session.select(BIG_MAILBOX)?;
    if found != big as u64 {
        bail!("{BIG_MAILBOX} has {found} messages instead of {big}");
    }
    context.settle_with_index();
    Ok(())
}
