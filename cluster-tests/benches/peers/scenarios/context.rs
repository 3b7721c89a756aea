//! The context of a measurement: the server, the options, and the results so far.

use std::time::{Duration, Instant};

use anyhow::Result;
use parking_lot::Mutex;

use crate::client::imap::Imap;
use crate::client::text::MessageGenerator;
use crate::host::meter::{Load, Meter, wait_for_lull, wait_until_quiet};
use crate::options::Options;
use crate::report;
use crate::results::BenchResults;
use crate::server::Server;
use crate::turns::Turn;

/// User with the two large mailboxes.
pub(crate) const LARGE_USER: usize = 0;
/// User whose client waits for new messages in IDLE.
pub(crate) const WATCHER: usize = 1;
/// User that receives all messages when delivery to a single mailbox is measured.
pub(crate) const POPULAR: usize = 2;
/// First of the users whose clients run APPEND.
pub(crate) const APPENDERS: usize = 3;
/// First of the users that receive messages in turn.
pub(crate) const SPREAD: usize = 20;
/// Name of the larger mailbox. The smaller one is INBOX.
pub(crate) const BIG_MAILBOX: &str = "Large";

/// What the measurements of all servers share.
#[derive(Clone, Copy)]
pub(crate) struct Bench<'a> {
    pub(crate) options: &'a Options,
    pub(crate) library: &'a MessageGenerator,
    pub(crate) book: &'a Mutex<BenchResults>,
    pub(crate) began: Instant,
}

/// A running server, with everything that its measurements need.
pub(crate) struct BenchContext<'a> {
    pub(crate) server: Box<dyn Server>,
    // Declared after `server`, so that the server has stopped before the next one gets its turn.
    pub(crate) turn: Turn<'a>,
    pub(crate) options: &'a Options,
    pub(crate) library: &'a MessageGenerator,
    pub(crate) book: &'a Mutex<BenchResults>,
    pub(crate) began: Instant,
    /// Total size of the messages in the smaller mailbox; 0 until it is filled.
    pub(crate) small_octets: u64,
}

impl BenchContext<'_> {
    /// Calls `measure`. An error is added to the report, and the benchmark continues.
    pub(crate) fn attempt(&mut self, group: &'static str, measure: fn(&mut Self) -> Result<()>) {
        report::progress(self.began, &format!("{}: {group}", self.server.name()));
        if let Err(error) = measure(self) {
            report::progress(self.began, &format!("{}: {group}: {error:#}", self.server.name()));
            self.book.lock().failures.push((self.server.name(), group, format!("{error:#}")));
        }
    }

    /// Calls the closure once for each run. The option `--runs` sets the number of runs. The other
    /// servers have their turn before each run.
    pub(crate) fn runs(&mut self, mut once: impl FnMut(&mut Self) -> Result<()>) -> Result<()> {
        for _ in 0..self.options.runs {
            if self.turn.is_shared() {
                self.end_turn();
                self.turn.pass();
            }
            once(self)?;
        }
        Ok(())
    }

    /// Waits until it is this server's turn to begin the group with this number.
    pub(crate) fn wait_for_group(&mut self, group: usize) {
        self.end_turn();
        self.turn.wait_for_group(group);
    }

    /// Lets the server and the disk finish the work of the last run, so that it does not slow down the next
    /// server.
    fn end_turn(&self) {
        if !self.options.is_quick || self.options.runs > 1 {
            wait_for_lull(&self.server.roots());
            rustix::fs::sync();
        }
    }

    /// Adds the result of one run.
    pub(crate) fn record(&mut self, key: &'static str, value: f64, load: Load) {
        self.book.lock().record(key, self.server.name(), value, Some(load));
    }

    /// Starts to measure the load of the machine.
    pub(crate) fn meter(&self) -> Meter {
        Meter::start(self.server.as_ref())
    }

    /// Waits until the server is idle.
    pub(crate) fn settle(&self) {
        self.settle_processes(&self.server.roots());
    }

    /// Waits until these processes and their descendants are idle.
    pub(crate) fn settle_processes(&self, roots: &[u32]) {
        let longest = if self.options.is_quick { Duration::from_secs(3) } else { Duration::from_secs(20) };
        wait_until_quiet(roots, longest);
    }

    /// Waits until the server is idle and has finished its deferred work, such as packing bodies.
    pub(crate) fn settle_fully(&self) {
        if !self.options.is_quick {
            crate::host::meter::pause(self.server.deferred_work());
        }
        self.settle();
    }

    /// As [`Self::settle_fully`], and also waits for the search index. A running indexer would distort the
    /// measurements, because it uses CPU time and reads bodies into the caches.
    pub(crate) fn settle_with_index(&self) {
        self.settle_fully();
        if !self.options.is_quick {
            wait_until_quiet(&self.server.roots(), Duration::from_secs(300));
        }
    }

    /// Logs in by IMAP, without TLS.
    pub(crate) fn imap(&self, user: usize) -> Result<Imap> {
        Imap::log_in(self.server.ports().imap, None, user)
    }

    /// Returns the duration of a run that is limited by time.
    pub(crate) fn time(&self) -> Duration {
        Duration::from_secs_f64(self.options.seconds)
    }
}
