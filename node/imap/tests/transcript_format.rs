//! Reads the transcripts in `node/imap/tests/transcripts`. `cluster-tests` includes this file too, to play
//! the transcripts against the real binary.
//!
//! Lines of a transcript:
//! - `#` begins a comment.
//! - `C:` is text that the client sends, followed by CR LF. `C+:` is the same without CR LF. The text may use
//!   the escapes `\r`, `\n` and `\0`. `<UIDVALIDITY>` is replaced by the UIDVALIDITY of INBOX.
//! - `S:` is exactly what the server must send, except that `<*>` matches anything.
//! - `C2:` and `S2:` use a second connection, and `C3:` and `S3:` use a third.
//! - `S: <close>` expects the end of the connection. At `S: <TLS>` the client does a TLS handshake.
//!
//! Each connection first reads the greeting and logs in as ann@example.org, unless the transcript has a line
//! `@raw`. With `@untrusted` the client connects from a network that is not trusted. `@rev2` enables
//! IMAP4rev2. `@message MAILBOX FLAGS` stores one message, which consists of the `M:` lines after it and has
//! the internal date 2026-01-02 03:04:05 UTC. `@quota` sets the account's quota in octets, and `@limit` sets
//! the APPEND limit. `@notice` sets the seconds between two `* OK Still here` lines during IDLE.
//! `@user 2 bob` logs the second connection in as bob@example.org instead of ann. Messages that are stored
//! before the first connection are not `\Recent`, unless there is a line `@recent`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// A parsed transcript: the values of its `@` directives, and its steps.
pub(super) struct Transcript {
    pub(super) raw: bool,
    pub(super) untrusted: bool,
    pub(super) rev2: bool,
    pub(super) recent: bool,
    pub(super) quota_octets: Option<u64>,
    pub(super) append_limit_octets: Option<u64>,
    pub(super) idle_notice_s: Option<u64>,
    /// The user of each connection that does not log in as ann.
    pub(super) users: BTreeMap<u32, String>,
    /// The steps, each with its line number.
    pub(super) steps: Vec<(usize, Step)>,
}

/// The action that a line describes. A `@message` line and its `M:` lines are one step.
pub(super) enum Step {
    Store {
        mailbox: String,
        flags: String,
        message: Vec<u8>,
    },
    /// The client sends text. [`sent_octets`] converts the text to the octets that are sent.
    Send {
        connection: u32,
        text: String,
    },
    Expect {
        connection: u32,
        pattern: String,
    },
}

/// Returns the name and text of each transcript, sorted by name.
pub(super) fn files() -> Vec<(String, String)> {
    // The two packages that include this file lie at different depths.
    let parents = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let mut folders = parents.map(|parent| parent.join("node/imap/tests/transcripts"));
    let folder = folders.find(|folder| folder.is_dir()).expect("the package is in the workspace");
    let read = |entry: std::io::Result<fs::DirEntry>| {
        let entry = entry.expect("readable");
        (entry.file_name().to_string_lossy().into_owned(), fs::read_to_string(entry.path()).expect("UTF-8"))
    };
    let mut files: Vec<_> = fs::read_dir(folder).expect("transcripts").map(read).collect();
    files.sort();
    assert!(!files.is_empty());
    files
}

impl Transcript {
    pub(super) fn parse(text: &str) -> Self {
        let directive = |wanted: &str| text.lines().find_map(|line| line.strip_prefix(wanted));
        let number = |wanted: &str| directive(wanted).map(|value| value.trim().parse().expect("a number"));
        let users = text.lines().filter_map(|line| line.strip_prefix("@user ")?.split_once(' '));
        Self {
            raw: directive("@raw").is_some(),
            untrusted: directive("@untrusted").is_some(),
            rev2: directive("@rev2").is_some(),
            recent: directive("@recent").is_some(),
            quota_octets: number("@quota"),
            append_limit_octets: number("@limit"),
            idle_notice_s: number("@notice"),
            users: users.map(|(number, name)| (number.parse().expect("a number"), name.to_owned())).collect(),
            steps: steps(text),
        }
    }

    /// Returns the user of a connection.
    pub(super) fn user(&self, connection: u32) -> &str {
        self.users.get(&connection).map_or("ann", String::as_str)
    }
}

fn steps(text: &str) -> Vec<(usize, Step)> {
    let mut steps = Vec::new();
    for (at, line) in (1..).zip(text.lines()) {
        if let Some(arguments) = line.strip_prefix("@message ") {
            let (mailbox, flags) = arguments.split_once(' ').unwrap_or((arguments, ""));
            steps.push((
                at,
                Step::Store { mailbox: mailbox.into(), flags: flags.into(), message: Vec::new() },
            ));
        }
        if line.is_empty() || line.starts_with(['#', '@']) {
            continue;
        }
        let (side, text) = line.split_once(':').unwrap_or_else(|| panic!("line {at}: {line}"));
        let text = text.strip_prefix(' ').unwrap_or(text);
        let digits = side[1..].trim_end_matches('+');
        let connection = if digits.is_empty() { 1 } else { digits.parse().expect("a connection's number") };
        match (&side[..1], steps.last_mut()) {
            ("M", Some((_, Step::Store { message, .. }))) => {
                message.extend(unescaped(&format!("{text}\r\n")))
            }
            ("S", _) => steps.push((at, Step::Expect { connection, pattern: text.into() })),
            ("C", _) => {
                let end = if side.ends_with('+') { "" } else { "\r\n" };
                steps.push((at, Step::Send { connection, text: format!("{text}{end}") }));
            }
            _ => panic!("line {at}: {line}"),
        }
    }
    steps
}

/// Returns what a client sends for the text of [`Step::Send`].
pub(super) fn sent_octets(text: &str, uid_validity: u32) -> Vec<u8> {
    unescaped(&text.replace("<UIDVALIDITY>", &uid_validity.to_string()))
}

/// Returns a line from the server in the notation of transcripts.
pub(super) fn printable(line: &[u8]) -> String {
    let line = line.strip_suffix(b"\r\n").unwrap_or(line);
    line.escape_ascii().to_string().replace("\\\"", "\"").replace("\\'", "'").replace("\\\\", "\\")
}

fn unescaped(text: &str) -> Vec<u8> {
    let mut octets = Vec::new();
    let mut rest = text.bytes().peekable();
    while let Some(octet) = rest.next() {
        match (octet, rest.peek()) {
            (b'\\', Some(b'r')) => octets.push(b'\r'),
            (b'\\', Some(b'n')) => octets.push(b'\n'),
            (b'\\', Some(b'0')) => octets.push(0),
            (octet, _) => {
                octets.push(octet);
                continue;
            }
        }
        rest.next();
    }
    octets
}

/// Whether the line is the expected one, where `<*>` matches anything.
pub(super) fn is_expected(expected: &str, line: &str) -> bool {
    let mut pieces = expected.split("<*>");
    let Some(mut rest) = line.strip_prefix(pieces.next().unwrap_or_default()) else { return false };
    let pieces: Vec<&str> = pieces.collect();
    let Some((last, middle)) = pieces.split_last() else { return rest.is_empty() };
    for piece in middle {
        match rest.split_once(piece) {
            Some((_, after)) => rest = after,
            None => return false,
        }
    }
    rest.ends_with(last)
}
