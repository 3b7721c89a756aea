//! One server with its bucket, filled so that neighbours in a mailbox are apart in the bucket.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

use super::client::{ImapClient, RESPONSE_TIMEOUT};
use super::mail::{message, with_attachment};
use crate::host::wait_within;
use crate::s3::{ACCESS_KEY, S3Server, SECRET_KEY};
use crate::server::{Options, TestServer, address};

/// Length of the attachment between two messages. The server reads across shorter gaps.
const GAP_OCTETS: usize = 36_000;
/// Messages in one APPEND.
const APPENDED_MESSAGES: usize = 50;
/// Time after which a server is assumed not to index small mailboxes, as releases up to 1.0 do.
const SMALL_INDEX_TIMEOUT: Duration = Duration::from_secs(60);

/// How much mail there is.
#[derive(Debug, Clone, Copy)]
pub struct Sizes {
    /// Messages in `INBOX`.
    pub inbox: usize,
    /// How many of them are fetched one by one.
    pub single: usize,
    /// How many of them are in `Archive` too, which is exported and restored.
    pub archive: usize,
    /// Mailboxes below `Filed`.
    pub folders: usize,
    /// Messages in each of them.
    pub filed: usize,
    /// Length of the attachment in `Large`, before its encoding.
    pub attachment_octets: usize,
}

/// The server of the user `ann`, and its bucket.
#[derive(Debug)]
pub struct Site {
    /// The server.
    pub server: TestServer,
    /// Its bucket.
    pub s3: S3Server,
    is_repacked: bool,
    backups: TempDir,
}

impl Site {
    /// Starts a server without mail.
    pub fn start() -> Self {
        let s3 = S3Server::start(&["mail"]);
        let backups = tempfile::tempdir().expect("a folder");
        let backup =
            format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", backups.path());
        let server = TestServer::start_with(&["ann"], &options(&s3, &backup));
        ImapClient::log_in(&server).run("CREATE Other");
        Self { server, s3, is_repacked: false, backups }
    }

    /// Starts a server without trace and backups. Its data and its bucket stay in `folder`, which may have them already.
    pub(super) fn start_in(folder: &Path) -> Self {
        let folder = std::path::absolute(folder).expect("a path");
        let s3 = S3Server::start_in(&folder.join("s3"), Ipv4Addr::LOCALHOST, &["mail"]);
        let data = Some(folder.join("data"));
        let sections = "[policy]\nunchecked_networks = [\"127.0.0.1\"]\n[trace]\ndays = 0\n";
        let mut server = TestServer::prepare(&Options { data, ..options(&s3, sections) });
        server.run();
        Self { server, s3, is_repacked: false, backups: tempfile::tempdir().expect("a folder") }
    }

    /// Starts a server with all mail of the rows, indexed and backed up.
    pub fn filled(sizes: &Sizes) -> Self {
        let mut site = Self::start();
        let mut client = ImapClient::log_in(&site.server);
        site.receive(0..sizes.inbox + sizes.folders * sizes.filed);
        site.move_received("INBOX", sizes.inbox);
        for folder in 0..sizes.folders {
            client.run(&format!("CREATE Filed/{folder}"));
            site.move_received(&format!("Filed/{folder}"), sizes.filed);
        }
        let copy = format!("COPY 1:{} Archive", sizes.archive);
        for command in ["CREATE Large", "SELECT INBOX", &copy] {
            client.run(command);
        }
        client.append("Large", [with_attachment(0, sizes.attachment_octets)].into_iter());
        drop(client);
        site.index();
        site.server.cli(&["backup", "run"]);
        site
    }

    /// Has all mail indexed. A start indexes what would otherwise wait for an hour.
    pub fn index(&mut self) {
        self.restart_cold();
        self.await_index();
    }

    /// Waits until all mail is indexed.
    pub fn await_index(&self) {
        let begun = Instant::now();
        wait_within(RESPONSE_TIMEOUT, "the index", || {
            let is_done = self.unindexed().iter().all(|name| name == "Large");
            let is_idle = self.json(&["search", "status"])["due_mailboxes"] == 0;
            (is_idle && (is_done || begun.elapsed() > SMALL_INDEX_TIMEOUT)).then_some(())
        });
    }

    /// Puts the mail together in the bucket, unless that was done.
    pub fn repack(&mut self) {
        if !std::mem::replace(&mut self.is_repacked, true) {
            // The indexer must not read restored mail during the next row.
            self.index();
            self.server.cli(&["bodies", "repack", "--older-than", "0", "--wait"]);
        }
    }

    /// Adds the messages with these numbers to a mailbox. They arrive mixed with mail that stays in `Other`.
    pub fn file(&self, mailbox: &str, numbers: Range<usize>) {
        let count = numbers.len();
        self.receive(numbers);
        self.move_received(mailbox, count);
    }

    fn receive(&self, numbers: Range<usize>) {
        let mut client = ImapClient::log_in(&self.server);
        for first in numbers.clone().step_by(APPENDED_MESSAGES) {
            let numbers = first..numbers.end.min(first + APPENDED_MESSAGES);
            client.append(
                "Other",
                numbers.flat_map(|number| [message(number), with_attachment(number, GAP_OCTETS)]),
            );
        }
        // Packing puts the bodies of a mailbox together.
        self.wait_until_packed();
    }

    /// Moves the first `count` of the received messages to a mailbox.
    fn move_received(&self, mailbox: &str, count: usize) {
        let mut client = ImapClient::log_in(&self.server);
        client.run("SELECT Other");
        client.run(&format!("UID SEARCH RETURN (SAVE PARTIAL 1:{count}) SMALLER {GAP_OCTETS}"));
        client.run(&format!("MOVE $ {mailbox}"));
    }

    /// Packs all bodies, and restarts the server with empty caches.
    pub fn restart_cold(&mut self) {
        self.wait_until_packed();
        self.server.stop();
        let cache = self.server.data().join("cache");
        if cache.exists() {
            std::fs::remove_dir_all(cache).expect("a writable folder");
        }
        self.server.run();
    }

    /// Returns the names of the mailboxes that have messages outside their index.
    pub fn unindexed(&self) -> Vec<String> {
        let status = self.json(&["search", "status", &address("ann")]);
        let mailboxes = status["items"].as_array().expect("a list").iter();
        let unindexed =
            mailboxes.filter(|mailbox| mailbox["indexed"].as_u64() < mailbox["messages"].as_u64());
        let names = unindexed.map(|mailbox| mailbox["mailbox"].as_str().expect("a name").to_owned());
        names.filter(|name| name != "Other").collect()
    }

    /// Returns the length of all keys and values. Only a first backup counts them, so the others are deleted.
    pub fn metadata_octets(&self) -> u64 {
        std::fs::remove_dir_all(self.backups.path()).expect("removed");
        std::fs::create_dir(self.backups.path()).expect("created");
        self.server.cli(&["backup", "run", "--new-target"]);
        let log = self.server.log();
        let line = log.lines().rfind(|line| line.contains("metadata copied")).expect("a backup in the log");
        line.split(' ').find_map(|word| word.strip_prefix("octets=")?.parse().ok()).expect("a number")
    }

    /// Runs a command, and returns its output.
    pub fn json(&self, arguments: &[&str]) -> Value {
        serde_json::from_str(&self.server.cli(&[arguments, &["--json"]].concat()).stdout).expect("JSON")
    }

    pub(super) fn wait_until_packed(&self) {
        wait_within(RESPONSE_TIMEOUT, "packing", || {
            (self.json(&["bodies", "status"])["staged"] == 0).then_some(())
        });
    }
}

/// Returns the options of a server with this bucket, and these further sections.
fn options(s3: &S3Server, sections: &str) -> Options {
    let settings = format!(
        "[bodies]\nstore = \"s3\"\nbucket = \"mail\"\nendpoint = \"{}\"\nplain_http = true\n\
         segment_age_seconds = 1\n{sections}",
        s3.endpoint()
    );
    let environment = vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)];
    Options { settings, environment, log_filter: Some("info".into()), ..Options::default() }
}
