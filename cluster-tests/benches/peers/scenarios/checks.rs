//! Measures the cost of checking incoming mail. One run sends mail that passes SPF, DKIM and DMARC, with the
//! DNS records cached. The other run sends the same mail from a client that is exempt from the checks.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address};
use sterna_cluster_tests::server::{DOMAIN, Options, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;

use super::BenchContext;
use crate::client::imap::Imap;
use crate::client::smtp::Smtp;
use crate::client::text::{Kind, MessageSpec, random};
use crate::client::workers::run_workers;

/// Connections that send at the same time.
const CONNECTIONS: usize = 64;
/// Accounts that receive the messages in turn.
const ACCOUNTS: usize = 32;
const OCTETS: usize = 4_096;
/// Factor by which the runs here are longer than those of other groups. Indexing and packing start every few
/// seconds, and must be part of both the checked and the unchecked run.
const LONGER: u32 = 5;
/// The client whose mail is not checked.
const UNCHECKED: Ipv4Addr = Ipv4Addr::new(127, 220, 0, 1);

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let names = NameServer::start_with_ttl(3_600);
    let remote = loopback_address();
    let port = free_port();
    names.add_address("far.test", remote);
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        smtp: "connections_per_source = 100000\nrecipients_per_hour = 1000000000\n".into(),
        log_filter: Some("warn".into()),
        settings: format!(
            "[login]\ntrusted_networks = [\"127.0.0.0/8\"]\n[policy]\nunchecked_networks = [\"{UNCHECKED}\"]\n"
        ),
        ..Options::default()
    };
    let accounts: Vec<String> = (0..ACCOUNTS).map(|number| format!("user{number}")).collect();
    let accounts: Vec<&str> = accounts.iter().map(String::as_str).collect();
    let server = TestServer::start_with(&accounts, &options);
    publish(&server, &names)?;
    let sink = Sink::accepting(remote, port);
    let message = signed_message(context, &server, &sink)?;
    let port = server.port(Service::Imap);
    let mut readers = (0..ACCOUNTS).map(|user| Imap::log_in(port, None, user)).collect::<Result<Vec<_>>>()?;
    let mut count = || readers.iter_mut().map(|reader| reader.count("INBOX")).sum::<Result<u64>>();
    // Fills the caches.
    deliver(&server, Ipv4Addr::LOCALHOST, &message, Duration::from_millis(200))?;
    let mut loads = [("checks-off", UNCHECKED), ("checks-on", Ipv4Addr::LOCALHOST)];
    context.runs(|context| {
        // Alternate the order of the runs, because delivery slows down as the store grows.
        loads.reverse();
        for (key, client) in loads {
            // Wait, so that this run does not pay for indexing and packing the mail of the previous run.
            context.settle_processes(&[server.pid()]);
            let before = count()?;
            let (sent, rate) = deliver(&server, client, &message, context.time() * LONGER)?;
            // Mail that fails the checks goes to Junk, so counting INBOX also confirms that no mail failed.
            let filed = count()? - before;
            if filed != sent {
                bail!("{key}: {sent} messages were accepted, but {filed} are in INBOX");
            }
            // No machine load is recorded: the meter knows only the server in `context`, and would count this
            // scenario's own server as another program.
            context.book.lock().record(key, context.server.name(), rate, None);
        }
        Ok(())
    })
}

/// Adds the DNS records of the server's domain, so that mail from that domain passes all checks.
fn publish(server: &TestServer, names: &NameServer) -> Result<()> {
    names.add_text(DOMAIN, "v=spf1 ip4:127.0.0.0/8 -all");
    names.add_text(&format!("_dmarc.{DOMAIN}"), "v=DMARC1; p=reject");
    let records = server.cli(&["domain", "dns", DOMAIN]).stdout;
    let keys: Vec<&str> = records.lines().filter(|line| line.contains("._domainkey.")).collect();
    for key in &keys {
        let (name, _) = key.split_once(' ').context("the DKIM record has no name")?;
        // The text is in several quoted strings.
        let text: String = key.split('"').skip(1).step_by(2).collect();
        names.add_text(name.trim_end_matches('.'), &text);
    }
    if keys.is_empty() { bail!("the domain has no DKIM key: {records}") } else { Ok(()) }
}

/// Returns a message with the DKIM signatures that the server adds to outgoing mail.
fn signed_message(context: &BenchContext<'_>, server: &TestServer, sink: &Sink) -> Result<Vec<u8>> {
    let sender = address("user0");
    let order = MessageSpec { kind: Kind::Text, octets: OCTETS, to: "friend@far.test", number: 1 };
    let mut message = Vec::new();
    context.library.write_from(&sender, &order, &mut random(1), &mut message);
    let mut client = Smtp::log_in(server.port(Service::Submission), "user0")?;
    client.send_from(&sender, &["friend@far.test".to_owned()], &message)?;
    client.quit()?;
    let arrived = sink.wait_for(1).remove(0);
    let signed = arrived.find("DKIM-Signature:").context("the message is not signed")?;
    Ok(arrived[signed..].replace("\r\n", "\n").replace('\n', "\r\n").into_bytes())
}

/// Sends the message repeatedly from the address `client`, for the duration `time`. Returns the number of
/// messages sent, and the rate per second.
fn deliver(server: &TestServer, client: Ipv4Addr, message: &[u8], time: Duration) -> Result<(u64, f64)> {
    let connect = |_| Smtp::connect_from(client, server.port(Service::Mx));
    let senders = (0..CONNECTIONS).map(connect).collect::<Result<Vec<_>>>()?;
    let sent = run_workers(senders, |number, mut sender| {
        let deadline = Instant::now() + time;
        let mut sent = 0;
        while Instant::now() < deadline {
            let numbered = [format!("X-Number: {number}.{sent}\r\n").as_bytes(), message].concat();
            let to = address(&format!("user{}", (number + sent) % ACCOUNTS));
            sender.send_from(&address("user0"), &[to], &numbered)?;
            sent += 1;
        }
        sender.quit()?;
        Ok(sent as u64)
    })?;
    let messages = sent.told.iter().sum::<u64>();
    Ok((messages, messages as f64 / sent.took.as_secs_f64()))
}
