//! Another user of the server, and how long that user has to wait.
//!
//! The user's clients run in a process of their own. Among the costly clients' threads they would wait for
//! the locks of the allocator and the address space, which says nothing about the server.

use std::io::{self, BufRead, BufReader, Lines};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::worst_cases::groupware::{invitation, use_calendar};

/// The neighbour's account.
pub(crate) const NEIGHBOUR: &str = "neighbour";
/// The account that invites the neighbour.
pub(crate) const COLLEAGUE: &str = "colleague";
/// The server applies 100 invitations of one sender in an hour.
const INVITATIONS: u32 = 95;
/// The address of the neighbour's clients, which is not that of the costly clients.
const SOURCE: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 200);

/// The first argument of the neighbour's process.
pub(crate) const ARGUMENT: &str = "--as-neighbour";

/// The neighbour's process.
pub(crate) struct Neighbour {
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Neighbour {
    /// Starts the process, and waits until it has logged in.
    pub(crate) fn start(server: &TestServer) -> Self {
        use_calendar(server, NEIGHBOUR);
        let ports = [Service::Imaps, Service::Mx, Service::Submissions, Service::Http]
            .map(|service| server.port(service).to_string());
        let mut command = Command::new(std::env::current_exe().expect("the benchmark's path"));
        command.arg(ARGUMENT).args(ports).arg(server.authority());
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("a process");
        let mut lines = BufReader::new(process.stdout.take().expect("a pipe")).lines();
        lines.next().expect("the neighbour logs in").expect("a line");
        Self { process, lines }
    }

    /// Returns the longest NOOP, delivery, large delivery and invitation in milliseconds, or `None` if one has failed.
    pub(crate) fn finish(mut self) -> Option<[u64; 4]> {
        // Waiting closes the standard input, which ends the measurement.
        self.process.wait().expect("a child process");
        let mut next = || self.lines.next()?.ok()?.parse().ok();
        Some([next()?, next()?, next()?, next()?])
    }
}

/// The `main` of the neighbour's process. Measures until its standard input ends.
pub(crate) fn run(arguments: &[String]) {
    let [imaps, mx, submissions, http, authority] = arguments else {
        panic!("four ports and a CA are needed")
    };
    let [imaps, mx, submissions, http] =
        [imaps, mx, submissions, http].map(|port| port.parse().expect("a port"));
    let session = Session::log_in(imaps, Path::new(authority));
    let meetings = Meetings::log_in(submissions, http, Path::new(authority));
    let long_text = format!("{}\r\n", "Hello. ".repeat(14)).repeat(30_000);
    println!("logged in");
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let noop = scope.spawn(|| session.longest_noop(&is_over));
        let delivery = scope.spawn(|| longest_delivery(mx, "Hello.", Duration::from_millis(200), &is_over));
        let large = scope.spawn(|| longest_delivery(mx, &long_text, Duration::from_secs(1), &is_over));
        let meeting = scope.spawn(|| meetings.longest_invitation(&is_over));
        // An error ends the input too.
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        is_over.store(true, Ordering::Relaxed);
        for probe in [noop, delivery, large, meeting] {
            println!("{}", probe.join().expect("an answer").as_millis());
        }
    });
}

/// An IMAP session with INBOX selected.
struct Session(LineClient);

impl Session {
    fn log_in(port: u16, authority: &Path) -> Self {
        let mut imap = LineClient::connect_from(SOURCE, port).start_tls(authority);
        imap.expect("* OK");
        let mut session = Self(imap);
        session.run(&format!("LOGIN {} \"{PASSWORD}\"", address(NEIGHBOUR)));
        session.run("SELECT INBOX");
        session
    }

    fn longest_noop(mut self, is_over: &AtomicBool) -> Duration {
        longest(Duration::from_millis(20), is_over, || self.run("NOOP"))
    }

    fn run(&mut self, command: &str) {
        self.0.send_line(&format!("t {command}"));
        let lines = self.0.expect_after("t ");
        assert!(lines.last().is_some_and(|last| last.starts_with("t OK")), "{lines:?}");
    }
}

/// The colleague's SMTP session, and the port of the neighbour's calendar.
struct Meetings {
    smtp: LineClient,
    http_port: u16,
}

impl Meetings {
    fn log_in(port: u16, http_port: u16, authority: &Path) -> Self {
        let mut smtp = LineClient::connect_from(SOURCE, port).start_tls(authority);
        smtp.expect_reply("220");
        smtp.ask("EHLO client.test", "250");
        let login = STANDARD.encode(format!("\0{}\0{PASSWORD}", address(COLLEAGUE)));
        smtp.ask(&format!("AUTH PLAIN {login}"), "235");
        let mut meetings = Self { smtp, http_port };
        assert!(meetings.has_event("first"));
        // A promoted region does no background work until the leases of the lost one have ended. That wait is no cost
        // of the input.
        meetings.invite("before");
        meetings
    }

    /// Returns the longest time from sending an invitation as mail until the calendar has it. The pauses grow, so
    /// that the invitations last for eight minutes.
    fn longest_invitation(mut self, is_over: &AtomicBool) -> Duration {
        let mut longest = Duration::ZERO;
        for number in (0..INVITATIONS).take_while(|_| !is_over.load(Ordering::Relaxed)) {
            longest = longest.max(self.invite(&format!("meeting{number}")));
            thread::park_timeout(Duration::from_millis(100) * (number + 3));
        }
        longest
    }

    /// Sends an invitation, and returns the time until the calendar has it.
    fn invite(&mut self, uid: &str) -> Duration {
        let [from, to] = [COLLEAGUE, NEIGHBOUR].map(address);
        let started = Instant::now();
        self.smtp.ask(&format!("MAIL FROM:<{from}>"), "250");
        self.smtp.ask(&format!("RCPT TO:<{to}>"), "250");
        self.smtp.ask("DATA", "354");
        self.smtp.ask(&format!("From: {from}\r\n{}.", invitation(&from, &to, uid, "")), "250");
        while !self.has_event(uid) {
            assert!(started.elapsed() < Duration::from_secs(60), "the invitation is not applied");
            thread::park_timeout(Duration::from_millis(10));
        }
        started.elapsed()
    }

    fn has_event(&self, uid: &str) -> bool {
        let account = address(NEIGHBOUR);
        let login = STANDARD.encode(format!("{account}:{PASSWORD}"));
        let mut http = LineClient::connect_from(SOURCE, self.http_port);
        http.send_line(&format!(
            "GET /dav/calendars/{account}/calendar/{uid}.ics HTTP/1.0\r\nHost: localhost\r\n\
             Authorization: Basic {login}\r\n"
        ));
        http.expect("HTTP/").contains(" 200")
    }
}

/// Delivers messages to the neighbour. Returns the longest time from connecting to the last `250`.
fn longest_delivery(port: u16, text: &str, pause: Duration, is_over: &AtomicBool) -> Duration {
    let message = format!("Subject: Hello\r\n\r\n{text}\r\n.\r\n");
    longest(pause, is_over, || {
        let mut smtp = LineClient::connect_from(SOURCE, port);
        smtp.expect_reply("220");
        smtp.ask("EHLO elsewhere.test", "250");
        smtp.ask("MAIL FROM:<friend@elsewhere.test>", "250");
        smtp.ask(&format!("RCPT TO:<{}>", address(NEIGHBOUR)), "250");
        smtp.ask("DATA", "354");
        smtp.send(message.as_bytes());
        smtp.expect_reply("250");
    })
}

/// Repeats `action` with pauses until the case is over. Returns its longest time.
fn longest(pause: Duration, is_over: &AtomicBool, mut action: impl FnMut()) -> Duration {
    let mut longest = Duration::ZERO;
    loop {
        let started = Instant::now();
        action();
        longest = longest.max(started.elapsed());
        if is_over.load(Ordering::Relaxed) {
            return longest;
        }
        thread::park_timeout(pause);
    }
}
