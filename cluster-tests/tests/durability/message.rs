//! Messages of the test. A message's name determines its whole text, so that any damage is detected.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rand::rngs::StdRng;
use rand::{Rng, RngCore as _, SeedableRng};
use sterna_cluster_tests::server::address;

/// Identifies one attempt to store one message. The name is unique, and serves as the message's subject.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Name {
    /// Kind of the client that sends the message.
    pub(super) kind: &'static str,
    /// Index of the account in From.
    pub(super) account: usize,
    /// Number of the client within its kind.
    pub(super) client: usize,
    /// The client's number for the message.
    pub(super) number: u32,
    /// Number of this attempt, from 1.
    pub(super) attempt: u32,
    /// Size of the body in octets.
    pub(super) octets: usize,
    /// Number of addresses in Cc. They enlarge the message's metadata on the server.
    pub(super) addresses: usize,
}

/// The accounts, by number.
pub(super) const ACCOUNTS: [&str; 7] = ["ann", "bob", "cat", "dan", "eve", "fay", "gus"];
/// The kinds of clients.
pub(super) const KINDS: [&str; 5] = ["mx", "submission", "append", "edit", "bulk"];

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, account, client, number, attempt, octets, addresses } = self;
        write!(out, "{kind}.{account}.{client}.{number}.{attempt}.{octets}.{addresses}")
    }
}

impl FromStr for Name {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts: Vec<&str> = text.split('.').collect();
        let number = |at: usize| parts.get(at)?.parse::<u32>().ok();
        let name = || {
            Some(Self {
                kind: KINDS.into_iter().find(|kind| Some(kind) == parts.first())?,
                account: number(1)? as usize,
                client: number(2)? as usize,
                number: number(3)?,
                attempt: number(4)?,
                octets: number(5)? as usize,
                addresses: number(6)? as usize,
            })
        };
        name().ok_or_else(|| format!("not a message of this test: {text:?}"))
    }
}

impl Name {
    /// Returns the whole message. No line begins with a dot.
    pub(super) fn text(&self) -> String {
        let mut random =
            StdRng::seed_from_u64(self.to_string().bytes().fold(0xcbf2_9ce4_8422_2325, |hash, octet| {
                (hash ^ u64::from(octet)).wrapping_mul(0x0100_0000_01b3)
            }));
        let mut text = format!("From: {}\r\n", address(ACCOUNTS[self.account]));
        text += "Date: Sun, 22 Nov 2026 05:00:00 +0000\r\n";
        text += &format!("Message-ID: <{self}@kill.test>\r\nSubject: {self}\r\n");
        for number in 0..self.addresses {
            text += if number == 0 { "Cc: " } else { ",\r\n " };
            text += &format!("<somebody.number.{number}@a.domain.elsewhere.test>");
        }
        text += if self.addresses > 0 { "\r\n\r\n" } else { "\r\n" };
        // 45 octets make a line of 62. Drawing each character by itself is slow in a debug build.
        let mut octets = vec![0_u8; self.octets.div_ceil(62) * 45];
        random.fill_bytes(&mut octets);
        let encoded = STANDARD.encode(octets);
        for start in (0..encoded.len()).step_by(60) {
            text += &encoded[start..start + 60];
            text += "\r\n";
        }
        text
    }

    /// Parses the name in the subject of this header.
    pub(super) fn of(header: &str) -> Result<Self, String> {
        let subject = header.lines().find_map(|line| line.strip_prefix("Subject: "));
        subject.ok_or_else(|| format!("no subject: {header:?}"))?.trim_end().parse()
    }
}

/// Returns a random body size. Most bodies are small, some fill a large part of a segment, and a few are long
/// enough to become separate objects.
pub(super) fn some_octets(random: &mut StdRng) -> usize {
    match random.random_range(0..40) {
        0 => random.random_range(70_000..120_000),
        1..5 => random.random_range(8_000..40_000),
        _ => random.random_range(100..4_000),
    }
}
