//! A client that stores messages by IMAP APPEND until the test stops it. Whenever the server is available
//! again, the client checks the newest messages.

use std::io;
use std::time::Instant;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use sterna_cluster_tests::server::Service;

use super::imap::{Flags, Imap};
use super::ledger::{MAILBOXES, Mailbox, Outcome};
use super::message::{ACCOUNTS, Name, some_octets};
use super::shared::{Line, RetryMode, SharedState};

/// Number of the newest messages that the client checks.
const LOOKED_AT: u32 = 40;

/// The client.
pub(super) struct Appender<'w> {
    world: &'w SharedState,
    client: usize,
    place: Mailbox,
    random: StdRng,
    // Name of the message that is not acknowledged yet. The name includes an attempt number, which each
    // attempt increments.
    name: Name,
    since: Instant,
}

impl<'w> Appender<'w> {
    /// Creates the appender with the number `client`.
    pub(super) fn new(world: &'w SharedState, client: usize) -> Self {
        let accounts = ACCOUNTS.len() - 1;
        let account = client % accounts;
        let place = Mailbox { account, mailbox: MAILBOXES[client / accounts % MAILBOXES.len()] };
        let name =
            Name { kind: "append", account, client, number: 1, attempt: 0, octets: 1000, addresses: 0 };
        let random = StdRng::seed_from_u64(world.seed ^ (client as u64) << 8 ^ 2 << 32);
        Self { world, client, place, random, name, since: Instant::now() }
    }

    /// Appends until it is stopped. The message in progress is still retried until it is acknowledged.
    pub(super) fn run(mut self) {
        self.world.retry(Service::Imap, self.client, RetryMode::Hasty, |line| self.talk(line));
    }

    fn talk(&mut self, line: &mut Line<'_>) -> io::Result<()> {
        let mut imap = Imap::log_in(line, self.place.account)?;
        let newest = imap.status(self.place)?["UIDNEXT"] as u32;
        imap.look(self.place, &format!("{}:*", newest.saturating_sub(LOOKED_AT).max(1)))?;
        while self.name.attempt > 0 || !self.world.is_ending() {
            self.append(&mut imap)?;
            self.world.record_wait(self.since);
            self.world.breathe();
            self.since = Instant::now();
            let octets = some_octets(&mut self.random);
            self.name = Name { number: self.name.number + 1, attempt: 0, octets, ..self.name.clone() };
            if self.name.number % 16 == self.client as u32 % 16 {
                imap.status(self.place)?;
            }
        }
        imap.command("LOGOUT").map(drop)
    }

    fn append(&mut self, imap: &mut Imap<'_, '_>) -> io::Result<()> {
        let flags = if self.random.random_bool(0.3) { Flags::from(["\\Seen".into()]) } else { Flags::new() };
        self.name.attempt += 1;
        let ledger = &self.world.ledger;
        let name = &self.name;
        ledger.begin(name, &[self.place], false);
        let floor = ledger.lower_bounds(self.place);
        let (uid_validity, uid) = imap.append(self.place, &flags, name, true)?;
        ledger.turn(name, Outcome::Promised);
        ledger.filed(self.place, floor, uid_validity, &[uid]);
        ledger.record_seen(self.place, uid, name);
        Ok(())
    }
}
