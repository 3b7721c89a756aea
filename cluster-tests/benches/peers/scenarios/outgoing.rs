//! Mail to 100 other servers, each an `smtp-sink`. The time is measured from the first octet that a client
//! sends until the last message has arrived. Sterna and Postfix receive the mail from a client on this
//! machine.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::needs;
use sterna_cluster_tests::relay_host::RelayHost;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};

use super::BenchContext;
use crate::client::sinks::Sinks;
use crate::client::smtp::Smtp;
use crate::client::text::{Kind, MessageSpec, random};
use crate::client::workers::run_workers;
use crate::host::meter::pause;
use crate::results::OWN;

const DESTINATIONS: usize = 100;
/// Connections that send at the same time.
const CONNECTIONS: usize = 32;
const OCTETS: usize = 4_096;
/// Timeout for the last message to arrive.
const ARRIVES_WITHIN: Duration = Duration::from_secs(300);

fn domain(number: usize) -> String {
    format!("d{number}.far.test")
}

fn host(number: usize) -> Ipv4Addr {
    Ipv4Addr::new(127, 210, 0, number as u8 + 1)
}

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let port = free_port();
    let sinks = Sinks::start((0..DESTINATIONS).map(host), port)?;
    let mut arrived = 0;
    if context.server.name() == OWN {
        let names = NameServer::start_with_ttl(3_600);
        (0..DESTINATIONS).for_each(|number| names.add_address(&domain(number), host(number)));
        let options = Options {
            name_server: Some(names.address()),
            outbound_port: Some(port),
            smtp: "recipients_per_day = 1000000000\nrecipients_per_hour = 1000000000\n".into(),
            log_filter: Some("warn".into()),
            settings: "[login]\ntrusted_networks = [\"127.0.0.0/8\"]\n".into(),
            ..Options::default()
        };
        let server = TestServer::start_with(&["ann"], &options);
        let connect = || Smtp::log_in(server.port(Service::Submission), "ann");
        context.runs(|context| measure_run(context, &connect, &sinks, &mut arrived))
    } else {
        let routes: Vec<_> = (0..DESTINATIONS).map(|number| (domain(number), host(number))).collect();
        needs::postfix()?;
        let postfix = RelayHost::start_router(&routes, port);
        let connect = || Smtp::connect(postfix.plain_port);
        context.runs(|context| measure_run(context, &connect, &sinks, &mut arrived))
    }
}

/// Measures one run. `arrived` is the number of messages that the sinks had received before the run.
fn measure_run(
    context: &mut BenchContext<'_>,
    connect: &dyn Fn() -> Result<Smtp>,
    sinks: &Sinks,
    arrived: &mut u64,
) -> Result<()> {
    let senders = (0..CONNECTIONS).map(|_| connect()).collect::<Result<Vec<_>>>()?;
    let time = context.time();
    let library = context.library;
    let ann = address("ann");
    let sent = run_workers(senders, |number, mut sender| {
        let deadline = Instant::now() + time;
        let mut random = random(number as u64);
        let mut turn = number * DESTINATIONS / CONNECTIONS;
        let mut sent = 0_u64;
        let mut message = Vec::new();
        while Instant::now() < deadline {
            let to = format!("friend@{}", domain(turn % DESTINATIONS));
            let order = MessageSpec { kind: Kind::Text, octets: OCTETS, to: &to, number: turn as u64 };
            library.write_from(&ann, &order, &mut random, &mut message);
            sender.send_from(&ann, &[to], &message)?;
            (turn, sent) = (turn + 1, sent + 1);
        }
        sender.quit()?;
        Ok(sent)
    })?;
    let messages = sent.told.iter().sum::<u64>();
    *arrived += messages;
    let deadline = Instant::now() + ARRIVES_WITHIN;
    while sinks.messages()? < *arrived {
        if Instant::now() > deadline {
            bail!("{} of {arrived} messages have arrived after {ARRIVES_WITHIN:?}", sinks.messages()?);
        }
        pause(Duration::from_millis(10));
    }
    let took = sent.began.elapsed().as_secs_f64();
    // No machine load is recorded: the meter knows only the server in `context`, and would count this
    // scenario's own server as another program.
    context.book.lock().record("outgoing", context.server.name(), messages as f64 / took, None);
    Ok(())
}
