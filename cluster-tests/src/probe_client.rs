//! An ordinary client that measures the server's response times while the server is under load. The client
//! delivers a message, logs in over TLS, opens INBOX, fetches the message and logs out, again and again.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::line_client::LineClient;
use crate::server::{PASSWORD, Service, TestServer, address};

/// Longest time that a response may take. The limit is far above the usual time, because the server shares
/// two cores with the test's load generator, with other tests, and perhaps with a compiler.
pub const SERVED_WITHIN: Duration = Duration::from_secs(20);

/// Pause between two rounds. Without it, the client would take more processor time than most of the attacks.
const ROUND_INTERVAL: Duration = Duration::from_millis(100);

/// Measurements of a client.
#[derive(Debug, Clone, Copy)]
pub struct Served {
    /// Completed rounds.
    pub rounds: u32,
    /// Longest response time.
    pub longest: Duration,
}

/// A client that runs on its own thread.
#[derive(Debug)]
pub struct ProbeClient {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Served>,
}

/// Ports and account that the client uses.
struct Place {
    mx: u16,
    imaps: u16,
    authority: std::path::PathBuf,
    account: String,
}

impl ProbeClient {
    /// Starts a client that uses `account` of [`crate::server::DOMAIN`].
    pub fn of(server: &TestServer, account: &str) -> Self {
        let place = Place {
            mx: server.port(Service::Mx),
            imaps: server.port(Service::Imaps),
            authority: server.authority().to_owned(),
            account: address(account),
        };
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = stop.clone();
        let thread = std::thread::spawn(move || {
            let mut served = Served { rounds: 0, longest: Duration::ZERO };
            while served.rounds == 0 || !stopped.load(Ordering::Relaxed) {
                place.round(&mut served);
                std::thread::park_timeout(ROUND_INTERVAL);
            }
            served
        });
        Self { stop, thread }
    }

    /// Stops the client after its current round. The client always completes at least one round. Panics if a
    /// response took too long.
    #[track_caller]
    pub fn stop(self) -> Served {
        self.stop.store(true, Ordering::Relaxed);
        match self.thread.join() {
            Ok(served) => served,
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}

impl Place {
    fn round(&self, served: &mut Served) {
        let subject = format!("Subject: round {}", served.rounds);
        let mut wire = LineClient::connect(self.mx);
        let mut timed = |what: &str, answer: &mut dyn FnMut()| {
            let begin = Instant::now();
            answer();
            let took = begin.elapsed();
            assert!(took < SERVED_WITHIN, "{what} took {took:?}");
            served.longest = served.longest.max(took);
        };
        timed("the greeting", &mut || drop(wire.expect_reply("220")));
        timed("EHLO", &mut || drop(wire.ask("EHLO neighbour.example", "250")));
        timed("MAIL", &mut || drop(wire.ask("MAIL FROM:<neighbour@elsewhere.test>", "250")));
        timed("RCPT", &mut || drop(wire.ask(&format!("RCPT TO:<{}>", self.account), "250")));
        timed("DATA", &mut || drop(wire.ask("DATA", "354")));
        timed("the message", &mut || drop(wire.ask(&format!("{subject}\r\n\r\nHello.\r\n."), "250")));
        timed("QUIT", &mut || drop(wire.ask("QUIT", "221")));
        let mut wire: Option<LineClient> = None;
        timed("the handshake", &mut || wire = Some(LineClient::connect_tls(self.imaps, &self.authority)));
        let mut wire = wire.expect("just connected");
        let login = format!("t LOGIN {} \"{PASSWORD}\"", self.account);
        timed("the greeting", &mut || drop(wire.expect("* OK")));
        for command in
            [login.as_str(), "t SELECT INBOX", "t FETCH * (FLAGS BODY.PEEK[HEADER])", "t NOOP", "t LOGOUT"]
        {
            let mut lines = Vec::new();
            timed(command, &mut || {
                wire.send_line(command);
                lines = wire.expect_after("t ");
            });
            assert!(lines.last().is_some_and(|last| last.starts_with("t OK")), "{command}: {lines:?}");
            if command.contains("FETCH") {
                assert!(lines.contains(&subject), "the delivered message is missing: {lines:?}");
            }
        }
        served.rounds += 1;
    }
}
