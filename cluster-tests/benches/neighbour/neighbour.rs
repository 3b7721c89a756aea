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

use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};

/// The neighbour's account.
pub(crate) const NEIGHBOUR: &str = "neighbour";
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
        let ports = [Service::Imaps, Service::Mx].map(|service| server.port(service).to_string());
        let mut command = Command::new(std::env::current_exe().expect("the benchmark's path"));
        command.arg(ARGUMENT).args(ports).arg(server.authority());
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("a process");
        let mut lines = BufReader::new(process.stdout.take().expect("a pipe")).lines();
        lines.next().expect("the neighbour logs in").expect("a line");
        Self { process, lines }
    }

    /// Returns the longest NOOP and the longest delivery in milliseconds, or `None` if one has failed.
    pub(crate) fn finish(mut self) -> Option<[u64; 2]> {
        // Waiting closes the standard input, which ends the measurement.
        self.process.wait().expect("a child process");
        let mut next = || self.lines.next()?.ok()?.parse().ok();
        Some([next()?, next()?])
    }
}

/// The `main` of the neighbour's process. Measures until its standard input ends.
pub(crate) fn run(arguments: &[String]) {
    let [imaps, mx, authority] = arguments else { panic!("two ports and a CA are needed") };
    let [imaps, mx] = [imaps, mx].map(|port| port.parse().expect("a port"));
    let session = Session::log_in(imaps, Path::new(authority));
    println!("logged in");
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let noop = scope.spawn(|| session.longest_noop(&is_over));
        let delivery = scope.spawn(|| longest_delivery(mx, &is_over));
        // An error ends the input too.
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        is_over.store(true, Ordering::Relaxed);
        for probe in [noop, delivery] {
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

/// Delivers messages to the neighbour. Returns the longest time from connecting to the last `250`.
fn longest_delivery(port: u16, is_over: &AtomicBool) -> Duration {
    longest(Duration::from_millis(200), is_over, || {
        let mut smtp = LineClient::connect_from(SOURCE, port);
        smtp.expect_reply("220");
        smtp.ask("EHLO elsewhere.test", "250");
        smtp.ask("MAIL FROM:<friend@elsewhere.test>", "250");
        smtp.ask(&format!("RCPT TO:<{}>", address(NEIGHBOUR)), "250");
        smtp.ask("DATA", "354");
        smtp.ask("Subject: Hello\r\n\r\nHello.\r\n.", "250");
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
