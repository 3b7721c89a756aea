//! A client that waits in IDLE until it is stopped, and checks that the reported changes match the mailbox.

use std::io;
use std::time::Duration;

use sterna_cluster_tests::server::Service;

use super::imap::Imap;
use super::ledger::Mailbox;
use super::message::ACCOUNTS;
use super::shared::{Line, RetryMode, SharedState};

/// How long the client waits for a change.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The client.
pub(super) struct Idler<'w> {
    world: &'w SharedState,
    client: usize,
}

impl<'w> Idler<'w> {
    /// Creates the idler with the number `client`.
    pub(super) fn new(world: &'w SharedState, client: usize) -> Self {
        Self { world, client }
    }

    /// Idles until it is stopped.
    pub(super) fn run(self) {
        self.world.retry(Service::Imap, self.client, RetryMode::Hasty, |line| self.talk(line));
    }

    fn talk(&self, line: &mut Line<'_>) -> io::Result<()> {
        let place = Mailbox { account: self.client % (ACCOUNTS.len() - 1), mailbox: "INBOX" };
        let mut imap = Imap::log_in(line, place.account)?;
        let mut exists = 0;
        hear(&mut exists, imap.select_anew(place)?, place);
        while !self.world.is_ending() {
            hear(&mut exists, imap.idle(TIMEOUT)?, place);
            let (told, found) = imap.search_all()?;
            hear(&mut exists, told, place);
            assert_eq!(found, exists, "{place:?}: SEARCH and IDLE disagree on the number of messages");
        }
        imap.command("LOGOUT").map(drop)
    }
}

/// Updates the message count `exists` from the server's untagged responses.
fn hear(exists: &mut usize, told: Vec<String>, place: Mailbox) {
    for line in told {
        let words: Vec<&str> = line.split(' ').collect();
        let ["*", number, what, ..] = words[..] else { continue };
        let Ok(number) = number.parse::<usize>() else { continue };
        match what {
            "EXISTS" => {
                assert!(number >= *exists, "{place:?} shrank from {exists} without EXPUNGE: {line}");
                *exists = number;
            }
            "EXPUNGE" => {
                assert!((1..=*exists).contains(&number), "{place:?} has {exists} messages: {line}");
                *exists -= 1;
            }
            _ => {}
        }
    }
}
