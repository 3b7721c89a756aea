//! A minimal IMAP client (RFC 9051). It counts FETCH responses and their octets, but does not parse them.

use std::io::Write as _;
use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use rustls::ClientConfig;

use super::wire::{Stream, Wire};
use crate::server::{PASSWORD, address};

/// An authenticated session.
pub(crate) struct Imap {
    wire: Wire,
    tag: u32,
    line: Vec<u8>,
    /// Number of messages in the selected mailbox, from the EXISTS and EXPUNGE responses.
    pub(crate) exists: u64,
    /// FETCH responses received so far.
    pub(crate) fetched: u64,
    /// Octets of all literals received so far.
    pub(crate) literal_octets: u64,
    answer: String,
}

impl Imap {
    /// Connects and logs in.
    pub(crate) fn log_in(port: u16, tls: Option<&Arc<ClientConfig>>, user: usize) -> Result<Self> {
        Self::log_in_over(Wire::connect(port, tls)?, &address(user), PASSWORD)
    }

    /// Logs in on a new connection.
    pub(crate) fn log_in_over(wire: Wire, login: &str, password: &str) -> Result<Self> {
        let mut imap = Self {
            wire,
            tag: 0,
            line: Vec::new(),
            exists: 0,
            fetched: 0,
            literal_octets: 0,
            answer: String::new(),
        };
        imap.wire.line(&mut imap.line)?;
        if !imap.line.starts_with(b"* OK") {
            bail!("unexpected greeting: {}", imap.line.escape_ascii());
        }
        imap.command(&format!("LOGIN {login} \"{password}\""))?;
        Ok(imap)
    }

    /// Sends a command. Returns an error unless the server answers `OK`.
    pub(crate) fn command(&mut self, command: &str) -> Result<()> {
        self.begin(format!("{command}\r\n").as_bytes())?;
        self.finish().with_context(|| command.chars().take(80).collect::<String>())
    }

    fn begin(&mut self, rest: &[u8]) -> Result<()> {
        self.tag += 1;
        let mut octets = format!("a{} ", self.tag).into_bytes();
        octets.extend_from_slice(rest);
        self.wire.send(&octets)
    }

    /// Reads responses up to the tagged one. Returns an error unless its status is `OK`.
    fn finish(&mut self) -> Result<()> {
        let tag = format!("a{} ", self.tag);
        loop {
            self.wire.line(&mut self.line)?;
            if let Some(state) = self.line.strip_prefix(tag.as_bytes()) {
                if state.starts_with(b"OK") {
                    return Ok(());
                }
                bail!("{}", self.line.escape_ascii());
            }
            self.note()?;
        }
    }

    /// Updates the counters from an untagged response, and reads its literals.
    fn note(&mut self) -> Result<()> {
        let word = |line: &[u8], at| line.split(|octet| *octet == b' ').nth(at).map(<[u8]>::to_vec);
        match word(&self.line, 2).as_deref() {
            Some(b"FETCH") => self.fetched += 1,
            Some(b"EXPUNGE") => self.exists = self.exists.saturating_sub(1),
            Some(b"EXISTS") => {
                let count = word(&self.line, 1).unwrap_or_default();
                self.exists = str::from_utf8(&count)?.parse()?;
            }
            _ => {}
        }
        if [&b"* STATUS"[..], b"* SEARCH", b"* SORT", b"* THREAD", b"* CAPABILITY"]
            .iter()
            .any(|start| self.line.starts_with(start))
        {
            self.answer = String::from_utf8_lossy(&self.line).into_owned();
        }
        while let Some(octets) = literal(&self.line) {
            self.literal_octets += octets as u64;
            self.wire.skip(octets)?;
            self.wire.line(&mut self.line)?;
        }
        Ok(())
    }

    /// Selects a mailbox. Returns its number of messages.
    pub(crate) fn select(&mut self, mailbox: &str) -> Result<u64> {
        self.command(&format!("SELECT {mailbox}"))?;
        Ok(self.exists)
    }

    /// Returns the number of messages in a mailbox, which need not be selected.
    pub(crate) fn count(&mut self, mailbox: &str) -> Result<u64> {
        self.status(mailbox, "MESSAGES")
    }

    /// Returns one item of a mailbox's status.
    pub(crate) fn status(&mut self, mailbox: &str, item: &str) -> Result<u64> {
        self.command(&format!("STATUS {mailbox} ({item})"))?;
        let value =
            self.answer.rsplit_once(&format!("({item} ")).and_then(|(_, value)| value.strip_suffix(')'));
        Ok(value.with_context(|| self.answer.clone())?.trim().parse()?)
    }

    /// Returns the UIDs of the messages that match the search keys.
    pub(crate) fn search(&mut self, keys: &str) -> Result<Vec<u32>> {
        self.answer.clear();
        self.command(&format!("UID SEARCH {keys}"))?;
        self.answered_uids()
    }

    /// Returns the UIDs in the last response to SEARCH, SORT or THREAD.
    pub(crate) fn answered_uids(&self) -> Result<Vec<u32>> {
        let words = self.answer.split([' ', '(', ')']).filter(|word| !word.is_empty());
        Ok(words.skip(2).map(str::parse).collect::<Result<_, _>>()?)
    }

    /// Returns whether the server announces this capability.
    pub(crate) fn can(&mut self, capability: &str) -> Result<bool> {
        self.command("CAPABILITY")?;
        Ok(self.answer.split(' ').any(|word| word == capability))
    }

    /// Appends messages in one command, each as a non-synchronizing literal. More than one message needs
    /// MULTIAPPEND (RFC 3502).
    pub(crate) fn append(&mut self, mailbox: &str, messages: &[Vec<u8>]) -> Result<()> {
        let mut command = format!("APPEND {mailbox}").into_bytes();
        for message in messages {
            write!(command, " {{{}+}}\r\n", message.len())?;
            command.extend_from_slice(message);
        }
        command.extend_from_slice(b"\r\n");
        self.begin(&command)?;
        self.finish().context("APPEND")
    }

    /// Sends IDLE (RFC 9051 §6.3.13) and waits for the server's `+`.
    pub(crate) fn idle(&mut self) -> Result<()> {
        self.begin(b"IDLE\r\n")?;
        loop {
            self.wire.line(&mut self.line)?;
            if self.line.starts_with(b"+") {
                return Ok(());
            }
            self.note()?;
        }
    }

    /// Waits during IDLE until the mailbox has more than `known` messages. Returns the new number of
    /// messages.
    pub(crate) fn await_more_than(&mut self, known: u64) -> Result<u64> {
        while self.exists <= known {
            self.wire.line(&mut self.line)?;
            self.note()?;
        }
        Ok(self.exists)
    }

    /// Ends IDLE.
    pub(crate) fn done(&mut self) -> Result<()> {
        self.wire.send(b"DONE\r\n")?;
        self.finish()
    }

    /// Frees all buffers and keeps the connection open.
    pub(crate) fn into_stream(self) -> Stream {
        self.wire.into_stream()
    }
}

/// Returns the length of the literal that follows this line, or `None` if there is none.
fn literal(line: &[u8]) -> Option<usize> {
    let line = line.strip_suffix(b"}")?;
    let open = line.iter().rposition(|octet| *octet == b'{')?;
    str::from_utf8(&line[open + 1..]).ok()?.parse().ok()
}
