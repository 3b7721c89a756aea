//! Mixed mail with TLS, a mail filter and the index: one server, three voters, and Postfix with Dovecot.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use sterna_cluster_tests::host::wait_within;

use super::load::{CpuMeter, INDEXED_MESSAGES, PATIENCE, activate_scripts, record, send, smtp};
use crate::client::smtp::Smtp;
use crate::host::meter::{pause, wait_until_quiet};
use crate::results::CLUSTER;
use crate::scenarios::BenchContext;
use crate::scenarios::context::SPREAD;

/// Messages for each user of Dovecot. It indexes each message at once, so few are enough.
const PEER_MESSAGES: usize = 8;

pub(crate) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let users = SPREAD..SPREAD + if context.options.is_quick { 2 } else { 64 };
    if let Some(node) = context.server.nodes().first() {
        activate_scripts(node, users.clone())?;
    }
    let each = if context.server.is_sterna() { INDEXED_MESSAGES + 1 } else { PEER_MESSAGES };
    let messages = users.len() * each;
    context.runs(|context| {
        let mut readers = users.clone().map(|user| context.imap(user)).collect::<Result<Vec<_>>>()?;
        let before = readers.iter_mut().map(|reader| reader.count("INBOX")).collect::<Result<Vec<_>>>()?;
        let cpu = CpuMeter::start(context.server.roots());
        let meter = context.meter();
        let accepted_s = send(context, users.clone(), each, |user| match &context.server.nodes()[..] {
            [] => Smtp::connect_tls(context.server.ports().smtp, context.server.authority()),
            nodes => smtp(nodes[user % nodes.len()]),
        })?;
        let accepted = Instant::now();
        for (reader, before) in readers.iter_mut().zip(before) {
            let due = before + each as u64;
            let found = wait_within(PATIENCE, "all messages", || {
                reader.count("INBOX").ok().filter(|found| *found >= due)
            });
            ensure!(found == due, "{found} messages instead of {due}");
        }
        let rate = messages as f64 / (accepted_s + accepted.elapsed().as_secs_f64());
        let load = meter.read();
        // The indexer pauses for a moment after a burst of mail.
        pause(Duration::from_secs(3));
        wait_until_quiet(&context.server.roots(), PATIENCE);
        let cpu = cpu.per_message(messages);
        if context.server.name() == CLUSTER {
            record(context, "mixed-voters", rate);
            cpu.into_iter().for_each(|ms| record(context, "mixed-voters-cpu", ms));
        } else {
            context.record("mixed", rate, load);
            context.record("mixed-cpu", cpu.iter().sum(), load);
        }
        Ok(())
    })
}
