//! Times the features that no other group has, through each interface, at two sizes. `features.txt` has the
//! requests. The rows are ranked by how much their time grows.

use std::fs::{self, File};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dav_client::{DavClient, document};
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer};
use tempfile::TempDir;

use super::BenchContext;
use crate::client::imap::Imap;
use crate::client::smtp::Smtp;
use crate::client::text::{Kind, MessageSpec, random};
use crate::client::wire::Wire;
use crate::host::meter::{wait_for_lull, wait_until_quiet};
use crate::report;
use crate::results::percentile;
use crate::server::default_options;

/// Names for the option `--only`.
pub(crate) const INTERFACES: [&str; 9] =
    ["smtp", "submission", "imap", "pop3", "sieve", "jmap", "dav", "api", "command"];

const TABLE: &str = include_str!("features.txt");
const ANN: &str = "ann@example.test";
/// The small size is a tenth of the usual one, and the large size ten times the usual one.
const LARGE: usize = 100;
/// Messages in INBOX at the small size.
const MESSAGES: usize = 200;

/// A line of [`TABLE`].
struct FeatureRow<'a> {
    interface: &'a str,
    name: &'a str,
    requests: &'a str,
    runs_once: bool,
}

/// A request: what precedes `<<<`, and what follows it.
type Request<'a> = (&'a str, &'a str);

/// A server with the data of one size, and its clients.
struct Subject {
    server: TestServer,
    folder: TempDir,
    imap: Imap,
    jmap: JmapClient,
    inbox: String,
    scale: usize,
}

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let table = TABLE.replace("\n  ", "");
    let lines = table.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let mut rows = lines.map(parse).collect::<Result<Vec<_>>>()?;
    rows.retain(|row| row.runs_once || context.options.wants(row.interface));
    let large = if context.options.is_quick { 2 } else { LARGE };
    let small_ms = time_all(context, &rows, 1)?;
    let large_ms = time_all(context, &rows, large)?;
    let both = rows.iter().zip(small_ms).zip(large_ms);
    let mut ranked: Vec<_> = both.filter_map(|((row, small), large)| Some((row, small?, large?))).collect();
    ranked.sort_by(|one, other| (other.2 / other.1).total_cmp(&(one.2 / one.1)));
    let title = format!("features of {}, at 1 and {large} times the size", context.server.name());
    report::line(&format!(
        "{title:<52}{:>12}{:>12}{:>10}{:>14}",
        "small, ms", "large, ms", "growth", "against size"
    ));
    for (row, small_ms, large_ms) in ranked {
        let (name, growth) = (format!("{}: {}", row.interface, row.name), large_ms / small_ms);
        let relative = growth / large as f64;
        report::line(&format!("{name:<52}{small_ms:>12.2}{large_ms:>12.2}{growth:>10.1}{relative:>14.2}"));
    }
    Ok(())
}

fn parse(line: &str) -> Result<FeatureRow<'_>> {
    let fields: Vec<_> = line.splitn(3, " | ").collect();
    let [interface, name, requests] = fields[..] else { bail!("features.txt: {line}") };
    Ok(FeatureRow {
        interface: interface.trim_end_matches('!'),
        name,
        requests,
        runs_once: interface.ends_with('!'),
    })
}

/// Returns the median milliseconds of each row. A row that fails is reported, and has no time.
fn time_all(context: &BenchContext<'_>, rows: &[FeatureRow<'_>], scale: usize) -> Result<Vec<Option<f64>>> {
    let mut subject = Subject::start(context, scale)?;
    let mut medians = Vec::new();
    for row in rows {
        let name = format!("{}: {}, size {scale}", row.interface, row.name);
        let runs = if row.runs_once { 1 } else { context.options.runs };
        let time = || (0..runs).map(|_| subject.time(row)).collect::<Result<Vec<_>>>();
        match catch_unwind(AssertUnwindSafe(time)).unwrap_or_else(|_| Err(anyhow!("the client panicked"))) {
            Ok(mut times) => {
                let median = percentile(&mut times, 0.5);
                report::progress(context.began, &format!("{name}: {:.2} ms", median.unwrap_or_default()));
                medians.push(median);
            }
            Err(error) => {
                let error: String = format!("{name}: {error:#}").chars().take(400).collect();
                context.book.lock().failures.push((context.server.name(), "features", error));
                medians.push(None);
            }
        }
        // A long change leaves background work, which would slow the next row down.
        if row.runs_once && medians.last().copied().flatten().is_some_and(|ms| ms > 100.0) {
            wait_for_lull(&[subject.server.pid()]);
        }
    }
    Ok(medians)
}

/// Writes out each `@[COUNT|SEPARATOR|TEXT]@`.
fn repeat(text: &str, scale: usize) -> Result<String> {
    let mut pieces = text.split("@[");
    let mut written = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (inside, rest) = piece.split_once("]@").context("`]@` is missing")?;
        let fields: Vec<_> = inside.splitn(3, '|').collect();
        let [count, separator, item] = fields[..] else { bail!("no repetition: {inside}") };
        let numbers = 0..count.parse::<usize>()? * scale;
        written += &numbers
            .map(|number| item.replace("$I", &number.to_string()))
            .collect::<Vec<_>>()
            .join(separator);
        written += rest;
    }
    Ok(written)
}

impl Subject {
    /// Starts a server with an indexed INBOX. Its outgoing mail stays in the queue.
    fn start(context: &BenchContext<'_>, scale: usize) -> Result<Self> {
        let folder = tempfile::tempdir_in(&context.options.folder)?;
        let backup = folder.path().join("backup");
        fs::create_dir(&backup)?;
        let binary = context.server.nodes().first().map(|node| node.binary().to_owned());
        let mut options = Options { data: Some(folder.path().join("data")), binary, ..default_options() };
        options.smtp += "recipients_per_day = 1000000000\nrecipients_per_hour = 1000000000\n";
        options.settings += &format!(
            "[[outbound.route]]\ndomain = \"*\"\nhost = \"127.0.0.1\"\nport = {}\n[public]\ndav = true\n\
             [backup]\nstore = \"folder\"\nfolder = {backup:?}\ninterval_seconds = 0\noctets_per_second = 0\n",
            free_port()
        );
        let server = TestServer::start_with(&["ann"], &options);
        let mut imap = Imap::log_in_over(Wire::connect(server.port(Service::Imap), None)?, ANN, PASSWORD)?;
        let mut random = random(0);
        for batch in 0..scale {
            let mut messages = vec![Vec::new(); MESSAGES];
            for (number, message) in (batch * MESSAGES..).zip(&mut messages) {
                let order = MessageSpec { kind: Kind::Text, octets: 2_048, to: ANN, number: number as u64 };
                context.library.write(&order, &mut random, message);
            }
            imap.append("INBOX", &messages)?;
        }
        imap.select("INBOX")?;
        wait_until_quiet(&[server.pid()], Duration::from_secs(60));
        let jmap = JmapClient::log_in(&server, "ann").map_err(anyhow::Error::msg)?;
        let inbox = jmap.inbox().map_err(anyhow::Error::msg)?;
        Ok(Self { server, folder, imap, jmap, inbox, scale })
    }

    /// Returns the milliseconds of a row's requests. SMTP, POP3 and ManageSieve include a new session.
    fn time(&mut self, row: &FeatureRow<'_>) -> Result<f64> {
        let text = repeat(row.requests, self.scale)?
            .replace("\\n", "\r\n")
            .replace("$MAILBOX", &self.inbox)
            .replace("$FOLDER", &self.folder.path().to_string_lossy())
            .replace("$CALENDAR", &format!("/dav/calendars/{ANN}/calendar"))
            .replace("$BOOK", &format!("/dav/contacts/{ANN}/contacts"));
        let requests = text.split(";;").map(|request| request.split_once("<<<").unwrap_or((request, "")));
        let requests: Vec<Request<'_>> =
            requests.map(|(head, body)| (head.trim_matches(' '), body.trim_matches(' '))).collect();
        let began = Instant::now();
        match row.interface {
            "smtp" => send(Smtp::connect(self.server.port(Service::Mx))?, "sender@sender.test", &requests),
            "submission" => send(Smtp::log_in(self.server.port(Service::Submission), "ann")?, ANN, &requests),
            "imap" => requests.iter().try_for_each(|(command, _)| self.imap.command(command)),
            "pop3" => self.pop3(&requests),
            "sieve" => self.sieve(&requests),
            "jmap" => requests.iter().try_for_each(|(call, _)| self.jmap(call)),
            "dav" => requests.iter().try_for_each(|request| self.dav(*request)),
            "api" => requests.iter().try_for_each(|request| self.api(*request)),
            "command" => requests.iter().try_for_each(|request| self.command(*request)),
            other => bail!("unknown interface {other}"),
        }?;
        Ok(began.elapsed().as_secs_f64() * 1_000.0)
    }

    fn pop3(&self, requests: &[Request<'_>]) -> Result<()> {
        let (mut wire, mut line) = (Wire::connect(self.server.port(Service::Pop3), None)?, Vec::new());
        wire.line(&mut line)?;
        let (user, pass) = (format!("USER {ANN}"), format!("PASS {PASSWORD}"));
        let commands = requests.iter().map(|(command, _)| *command);
        for command in [user.as_str(), pass.as_str()].into_iter().chain(commands).chain(["QUIT"]) {
            wire.send(format!("{command}\r\n").as_bytes())?;
            wire.line(&mut line)?;
            ensure!(line.starts_with(b"+OK"), "{command}: {}", line.escape_ascii());
            let has_lines = ["LIST", "UIDL", "TOP", "RETR"].iter().any(|verb| command.starts_with(verb));
            while has_lines && line != b"." {
                wire.line(&mut line)?;
            }
        }
        Ok(())
    }

    /// Sends each body as a literal.
    fn sieve(&self, requests: &[Request<'_>]) -> Result<()> {
        let mut wire = Wire::connect(self.server.port(Service::ManageSieve), None)?;
        await_sieve_ok(&mut wire)?;
        let login = format!("AUTHENTICATE \"PLAIN\" \"{}\"", STANDARD.encode(format!("\0{ANN}\0{PASSWORD}")));
        for (command, body) in [(login.as_str(), "")].into_iter().chain(requests.iter().copied()) {
            let literal =
                if body.is_empty() { String::new() } else { format!(" {{{}+}}\r\n{body}", body.len()) };
            wire.send(format!("{command}{literal}\r\n").as_bytes())?;
            await_sieve_ok(&mut wire)?;
        }
        Ok(())
    }

    /// Calls `METHOD ARGUMENTS`.
    fn jmap(&self, call: &str) -> Result<()> {
        let (method, arguments) = call.split_once(' ').context("no arguments")?;
        let response =
            self.jmap.call(method, serde_json::from_str::<Value>(arguments)?).map_err(anyhow::Error::msg)?;
        ensure!(response["notCreated"].is_null(), "{}", response["notCreated"]);
        Ok(())
    }

    /// Sends `METHOD PATH`. Except for PUT, the body is the name of a root element and its content.
    fn dav(&self, (head, body): Request<'_>) -> Result<()> {
        let client = DavClient::new(&self.server, "ann");
        let (method, path) = head.split_once(' ').context("no path")?;
        let reply = if method == "PUT" {
            client.put(path, body)
        } else {
            let (root, content) = body.split_once(' ').context("no content")?;
            client.send(method, path, &[("Depth", "1")], &document(root, content))
        };
        ensure!(reply.status < 300, "{} {}", reply.status, reply.body);
        Ok(())
    }

    fn api(&self, (head, body): Request<'_>) -> Result<()> {
        let (method, path) = head.split_once(' ').context("no path")?;
        let (status, answer) = ApiCaller::token(&self.server).send(method, path, body);
        ensure!(status < 300, "{status} {answer}");
        Ok(())
    }

    /// Runs `sterna`, with the body as its standard input.
    fn command(&self, (head, body): Request<'_>) -> Result<()> {
        let input = self.folder.path().join("input");
        fs::write(&input, body)?;
        let arguments: Vec<_> = head.split_whitespace().collect();
        let output = self.server.command(&arguments).stdin(File::open(input)?).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }
}

/// Sends each body to the recipients that precede it.
fn send(mut smtp: Smtp, sender: &str, requests: &[Request<'_>]) -> Result<()> {
    for (recipients, body) in requests {
        let recipients: Vec<_> = recipients.split_whitespace().map(str::to_owned).collect();
        let message = format!("From: {sender}\r\nDate: 5 Nov 2026 12:00:00 +0000\r\n{body}\r\n");
        smtp.send_from(sender, &recipients, message.as_bytes())?;
    }
    smtp.quit()
}

/// Reads a response of ManageSieve up to its last line.
fn await_sieve_ok(wire: &mut Wire) -> Result<()> {
    let mut line = Vec::new();
    while !line.starts_with(b"OK") {
        wire.line(&mut line)?;
        ensure!(!line.starts_with(b"NO") && !line.starts_with(b"BYE"), "{}", line.escape_ascii());
    }
    Ok(())
}
