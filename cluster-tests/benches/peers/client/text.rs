//! Generates messages: text that compresses about as well as real mail, or attachments with random content.

use std::io::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rand::rngs::SmallRng;
use rand::{Rng as _, RngCore as _, SeedableRng as _};

/// Content of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Lines of random words.
    Text,
    /// Random octets in base64, like an attachment that is already compressed.
    Attachment,
}

/// Octets of each generated line, including CR LF.
pub(super) const LINE_OCTETS: usize = 78;
/// Number of lines that are generated for each `Kind`. Messages are composed of these lines.
pub(super) const LINES: usize = 40_000;
/// Maximum number of consecutive lines that are copied into a message at once.
const PASSAGE_LINES: usize = 32;
/// A word that no generated message contains.
pub(crate) const RARE_WORD: &str = "zyzzogeton";

/// Lines from which messages are composed.
pub(crate) struct MessageGenerator {
    text: Vec<u8>,
    base64: Vec<u8>,
    /// The words of the text, the most frequent first.
    vocabulary: Vec<String>,
}

impl MessageGenerator {
    /// Generates the lines. They are the same in each run of the benchmark.
    pub(crate) fn new() -> Self {
        let mut random = SmallRng::seed_from_u64(1);
        let word = |random: &mut SmallRng| -> String {
            let letters = random.random_range(2..11);
            (0..letters).map(|_| char::from(random.random_range(b'a'..=b'z'))).collect()
        };
        let vocabulary: Vec<String> = (0..4096).map(|_| word(&mut random)).collect();
        let mut text = Vec::with_capacity(LINES * LINE_OCTETS);
        let mut base64 = Vec::with_capacity(LINES * LINE_OCTETS);
        for _ in 0..LINES {
            let mut line = String::new();
            while line.len() < LINE_OCTETS - 2 {
                // The product of two random numbers makes a few words frequent and most words rare, as in
                // real text.
                let at = random.random_range(0..4096) * random.random_range(0..4096) / 4096;
                line += &vocabulary[at];
                line.push(' ');
            }
            line.truncate(LINE_OCTETS - 3);
            text.extend_from_slice(line.as_bytes());
            text.extend_from_slice(b".\r\n");
            let mut octets = [0; 57];
            random.fill_bytes(&mut octets);
            base64.extend_from_slice(STANDARD.encode(octets).as_bytes());
            base64.extend_from_slice(b"\r\n");
        }
        Self { text, base64, vocabulary }
    }

    /// Returns a word that about one in a thousand messages of 1 kB contains.
    pub(crate) fn seldom_word(&self, random: &mut SmallRng) -> &str {
        let words = &self.vocabulary[random.random_range(3_900..4_000)..];
        words.iter().find(|word| word.len() >= 6).expect("half of the words are that long")
    }

    /// Writes a message to `out`. The message is up to one line shorter than `order.octets`.
    pub(crate) fn write(&self, order: &MessageSpec<'_>, random: &mut SmallRng, out: &mut Vec<u8>) {
        out.clear();
        let number = order.number;
        let nonce = random.next_u64();
        let kind = match order.kind {
            Kind::Text => "text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 7bit",
            Kind::Attachment => {
                "application/octet-stream; name=a.zip\r\nContent-Transfer-Encoding: base64\r\n\
                 Content-Disposition: attachment; filename=a.zip"
            }
        };
        // Writing to memory cannot fail.
        let _ = write!(
            out,
            "From: Sender {} <sender{}@sender.test>\r\nTo: <{}>\r\nSubject: message {number} about {}\r\n\
             Date: Thu, 05 Nov 2026 12:{:02}:{:02} +0000\r\nMessage-ID: <{number}.{nonce:x}@sender.test>\r\n\
             MIME-Version: 1.0\r\nContent-Type: {kind}\r\n\r\n",
            number % 97,
            number % 97,
            order.to,
            nonce % 5_000,
            number / 60 % 60,
            number % 60,
        );
        self.write_lines(order.kind, order.octets.saturating_sub(out.len()), random, out);
    }

    /// Returns a line of text. `number` is below [`LINES`].
    pub(super) fn line(&self, number: usize) -> &[u8] {
        &self.text[number * LINE_OCTETS..][..LINE_OCTETS]
    }

    /// Appends whole lines of at most this many octets.
    pub(super) fn write_lines(&self, kind: Kind, octets: usize, random: &mut SmallRng, out: &mut Vec<u8>) {
        let lines = match kind {
            Kind::Text => &self.text,
            Kind::Attachment => &self.base64,
        };
        let mut left = octets / LINE_OCTETS;
        while left > 0 {
            let passage = left.min(PASSAGE_LINES);
            let at = random.random_range(0..LINES - passage) * LINE_OCTETS;
            out.extend_from_slice(&lines[at..at + passage * LINE_OCTETS]);
            left -= passage;
        }
    }

    /// As [`Self::write`], with this address in the From field. Servers check that field on submission.
    pub(crate) fn write_from(
        &self,
        sender: &str,
        order: &MessageSpec<'_>,
        random: &mut SmallRng,
        out: &mut Vec<u8>,
    ) {
        self.write(order, random, out);
        let line = out.iter().position(|octet| *octet == b'\n').map_or(0, |end| end + 1);
        out.splice(..line, format!("From: <{sender}>\r\n").into_bytes());
    }

    /// Returns zstd's compression ratio for messages of this kind and size, each compressed separately.
    pub(crate) fn compressibility(&self, kind: Kind, octets: usize) -> anyhow::Result<f64> {
        let mut random = SmallRng::seed_from_u64(2);
        let mut message = Vec::new();
        let mut plain = 0;
        let mut packed = 0;
        for number in 0..100 {
            self.write(
                &MessageSpec { kind, octets, to: "user@example.test", number },
                &mut random,
                &mut message,
            );
            plain += message.len();
            packed += zstd::bulk::compress(&message, 3)?.len();
        }
        Ok(plain as f64 / packed as f64)
    }
}

/// Description of a message to generate.
pub(crate) struct MessageSpec<'a> {
    pub(crate) kind: Kind,
    /// Size of the whole message, including its header.
    pub(crate) octets: usize,
    /// Address in the To field.
    pub(crate) to: &'a str,
    /// Number that is written into the header, so that each message has different header fields.
    pub(crate) number: u64,
}

/// Returns a random number generator for one client. Its sequence differs in each run of the benchmark.
pub(crate) fn random(seed: u64) -> SmallRng {
    SmallRng::seed_from_u64(seed ^ rand::random::<u64>())
}
