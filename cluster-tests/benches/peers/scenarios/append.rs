//! APPEND from 16 connections, each to a mailbox of its own.

use std::time::Instant;

use anyhow::{Result, bail};

use super::BenchContext;
use super::context::APPENDERS;
use crate::client::text::{Kind, MessageSpec, random};
use crate::client::workers::run_workers;
use crate::server::address;

const CONNECTIONS: usize = 16;
const OCTETS: usize = 4_096;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    context.settle();
    context.runs(once)
}

fn once(context: &mut BenchContext<'_>) -> Result<()> {
    let sessions = (0..CONNECTIONS).map(|number| context.imap(APPENDERS + number));
    let sessions = sessions.collect::<Result<Vec<_>>>()?;
    let library = context.library;
    let time = context.time();
    let meter = context.meter();
    let shift = run_workers(sessions, |number, mut session| {
        let before = session.count("INBOX")?;
        let to = address(APPENDERS + number);
        let mut random = random(number as u64);
        let mut messages = [Vec::new()];
        let deadline = Instant::now() + time;
        let mut appended = 0;
        while Instant::now() < deadline {
            let order = MessageSpec { kind: Kind::Text, octets: OCTETS, to: &to, number: appended };
            library.write(&order, &mut random, &mut messages[0]);
            session.append("INBOX", &messages)?;
            appended += 1;
        }
        let ended = Instant::now();
        let after = session.count("INBOX")?;
        if after != before + appended {
            bail!("INBOX has {after} messages, expected {before} existing plus {appended} appended");
        }
        Ok((appended, ended))
    })?;
    let load = meter.read();
    let appended: u64 = shift.told.iter().map(|told| told.0).sum();
    let ended = shift.told.iter().map(|told| told.1).max().unwrap_or(shift.began);
    context.record("append", appended as f64 / (ended - shift.began).as_secs_f64(), load);
    Ok(())
}
