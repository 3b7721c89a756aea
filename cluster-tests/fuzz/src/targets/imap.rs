//! Fuzzes IMAP and checks three properties. The parsed commands and the errors do not depend on how the input
//! is split. No command exceeds its length limit. A client can parse what the server writes back (ENVELOPE,
//! BODYSTRUCTURE, names, dates).
//!
//! Input: two octets of settings (what to test, and how to split the input), then the data. Depending on the
//! first octet, the data is used as a client's commands, as a message, or as a single word such as a mailbox
//! name.

use sterna_gateway_message::Summary;
use sterna_node_imap::codec::command::{Command, FetchItem, SearchKey};
use sterna_node_imap::codec::cursor::Cursor;
use sterna_node_imap::codec::frame::{Frame, Framer, LiteralError, literal_at_end};
use sterna_node_imap::codec::sequence_set::SequenceSet;
use sterna_node_imap::codec::sort::IMAP_SORT_CRITERIA;
use sterna_node_imap::codec::{
    IMAP_FETCH_ITEMS, IMAP_LIST_PATTERNS, IMAP_PART_DEPTH, IMAP_SEARCH_DEPTH, date, message_data, parse,
    writer,
};
use sterna_node_imap::{IMAP_COMMAND_OCTETS, IMAP_COMMAND_OCTETS_BEFORE_LOGIN};
use sterna_node_mailbox::mailbox_name::{self, NameEncoding};

use crate::wire::{self, Cut};
use crate::{memory, replies};

/// Checks one input.
pub fn check(input: &[u8]) {
    let Some(([mode, seed], wire)) = wire::settings::<2>(input) else { return };
    match mode & 7 {
        6 => memory::bounded(2_000 * wire.len() + (256 << 10), || shown(wire)),
        7 => memory::bounded(200 * wire.len() + (64 << 10), || words(wire)),
        mode => dialogue(wire, if mode & 1 == 0 { IMAP_COMMAND_OCTETS } else { BEFORE_LOGIN }, seed),
    }
}

const BEFORE_LOGIN: usize = IMAP_COMMAND_OCTETS_BEFORE_LOGIN;

fn dialogue(wire: &[u8], bound: usize, seed: u8) {
    let most = 200 * wire.len() + (64 << 10);
    let run = |cut| memory::bounded(most, || Reader::new(bound).run(wire, cut));
    let whole = run(Cut::Whole);
    assert_eq!(run(Cut::Octets), whole);
    assert_eq!(run(Cut::Pieces(seed)), whole);
}

/// Parses a connection's input into commands, without executing them on a mail store.
struct Reader {
    bound: usize,
    framer: Framer,
    buffer: Vec<u8>,
    /// Octets of a literal that are still to be skipped.
    literal: u64,
    seen: Vec<String>,
}

impl Reader {
    fn new(bound: usize) -> Self {
        Self { bound, framer: Framer::default(), buffer: Vec::new(), literal: 0, seen: Vec::new() }
    }

    fn run(mut self, wire: &[u8], cut: Cut) -> Vec<String> {
        for piece in cut.pieces(wire) {
            self.buffer.extend_from_slice(piece);
            if !self.take_all() {
                break;
            }
            assert!(self.buffer.len() <= self.bound, "buffered input exceeds the limit");
        }
        self.seen
    }

    fn take_all(&mut self) -> bool {
        loop {
            let passed = usize::try_from(self.literal).unwrap_or(usize::MAX).min(self.buffer.len());
            self.buffer.drain(..passed);
            self.literal -= passed as u64;
            if self.literal > 0 {
                return true;
            }
            let taken = match self.framer.next(&self.buffer, self.bound) {
                Frame::NeedMore => return true,
                Frame::Continue => {
                    self.seen.push("+".into());
                    continue;
                }
                Frame::Command { octets } => {
                    assert_eq!(octets, length(&self.buffer), "the two parsers disagree on the length");
                    let tagged = parse::command(&self.buffer[..octets]);
                    let command = tagged.command.as_ref().map(sound);
                    self.seen.push(format!("{:?} {command:?} {}", tagged.tag, tagged.known));
                    octets
                }
                Frame::Append { octets, tag, head, literal } => {
                    self.seen.push(format!("{tag} {head:?} {literal:?}"));
                    self.literal = literal.octets;
                    octets
                }
                Frame::Refused { octets, tag, reason, literal } => {
                    let reason = match reason {
                        LiteralError::TooBig => "too big",
                        LiteralError::Syntax(error) => error.0,
                    };
                    self.seen.push(format!("{tag:?} {reason} {literal:?}"));
                    self.literal = if literal.synchronizing { 0 } else { literal.octets };
                    octets
                }
                Frame::TooLong { .. } => {
                    self.seen.push("too long".into());
                    return false;
                }
            };
            assert!(taken <= self.bound);
            self.buffer.drain(..taken);
            self.framer = Framer::default();
        }
    }
}

/// Returns the length of the first command: a command ends with its first line that announces no literal.
fn length(buffer: &[u8]) -> usize {
    let mut at = 0;
    loop {
        let line = &buffer[at..];
        let end = line.iter().position(|octet| *octet == b'\n').expect("a whole line") + 1;
        at += end;
        match line[..end].strip_suffix(b"\r\n").and_then(literal_at_end) {
            Some(literal) => at += usize::try_from(literal.octets).expect("within the bound"),
            None => return at,
        }
    }
}

/// Checks the invariants of a parsed command, and returns the command as text.
fn sound(command: &Command) -> String {
    match command {
        Command::Fetch(fetch) => {
            set(&fetch.set);
            assert!((1..=IMAP_FETCH_ITEMS).contains(&fetch.items.len()));
            let deep = |part: &[u32]| part.len() <= IMAP_PART_DEPTH && !part.contains(&0);
            assert!(fetch.items.iter().all(|item| match item {
                FetchItem::Section { section, .. } => deep(&section.part),
                FetchItem::Binary { part, .. } | FetchItem::BinarySize { part } => deep(part),
                _ => true,
            }));
        }
        Command::Search(search) => keys(&search.key),
        Command::Sort(sort) => {
            assert!((1..=IMAP_SORT_CRITERIA).contains(&sort.criteria.len()));
            keys(&sort.search.key);
        }
        Command::Thread(thread) => keys(&thread.search.key),
        Command::Store(store) => set(&store.set),
        Command::Copy { set: numbers, mailbox, .. } => {
            set(numbers);
            name(mailbox);
        }
        Command::Select { mailbox, .. }
        | Command::Create { mailbox, .. }
        | Command::Status { mailbox, .. } => {
            name(mailbox);
        }
        Command::List(list) => {
            assert!((1..=IMAP_LIST_PATTERNS).contains(&list.patterns.len()));
            list.patterns.iter().for_each(|pattern| name(pattern));
        }
        _ => {}
    }
    format!("{command:?}")
}

fn keys(key: &SearchKey) {
    assert!(depth(key) <= IMAP_SEARCH_DEPTH + 2);
    let _ = key.any(&|key| {
        if let SearchKey::Sequence(numbers) | SearchKey::Uid(numbers) = key {
            set(numbers);
        }
        false
    });
}

fn depth(key: &SearchKey) -> usize {
    match key {
        SearchKey::Not(key) => 1 + depth(key),
        SearchKey::Or(left, right) => 1 + depth(left).max(depth(right)),
        SearchKey::And(keys) => 1 + keys.iter().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

/// Checks that a sequence set is unchanged by formatting and parsing, and that the set has no more ranges
/// after `resolve` than before.
fn set(set: &SequenceSet) {
    let text = set.to_string();
    assert_eq!(Cursor::new(text.as_bytes()).sequence_set().as_ref(), Ok(set));
    for last in [0, 1, 7, u32::MAX] {
        let resolved = set.resolve(last);
        if let SequenceSet::Ranges(ranges) = set {
            assert!(resolved.ranges().count() <= ranges.len());
            if set.is_within(last) && last > 0 {
                assert!(resolved.ranges().all(|range| range.end().get() <= last));
            }
        }
    }
}

/// Checks that a valid mailbox name is the same after encoding and decoding.
fn name(octets: &[u8]) {
    for encoding in [NameEncoding::ModifiedUtf7, NameEncoding::Utf8] {
        if let Ok(name) = mailbox_name::decode(octets, encoding) {
            let again = mailbox_name::encode(&name, encoding);
            assert_eq!(mailbox_name::decode(again.as_bytes(), encoding), Ok(name.clone()));
            let mut out = Vec::new();
            writer::mailbox(&mut out, &name, encoding);
            if !name.contains('\0') {
                assert_eq!(Cursor::new(&out).astring().expect("parses").as_ref(), again.as_bytes());
            }
        }
    }
}

/// Checks that a client can parse ENVELOPE and both forms of BODYSTRUCTURE, each as exactly one item.
fn shown(message: &[u8]) {
    let summary = Summary::from_message(message);
    let mut out = Vec::new();
    message_data::envelope(&mut out, &summary.envelope);
    assert!(replies::imap_item(&out, 0).is_empty());
    for extended in [false, true] {
        out.clear();
        message_data::structure(&mut out, &summary.structure, extended);
        assert!(replies::imap_item(&out, 0).is_empty());
    }
    out.clear();
    writer::utf8_string(&mut out, &summary.preview);
    assert!(replies::imap_item(&out, 0).is_empty());
}

/// Checks single words: names, strings, dates.
fn words(octets: &[u8]) {
    name(octets);
    for write in [writer::string, writer::astring] {
        let mut out = Vec::new();
        write(&mut out, octets);
        let without_nul: Vec<u8> = octets.iter().copied().filter(|octet| *octet != 0).collect();
        let mut cursor = Cursor::new(&out);
        assert_eq!(cursor.astring().expect("the written string parses").as_ref(), without_nul);
        assert!(cursor.is_at_end());
    }
    let mut out = Vec::new();
    writer::resp_text(&mut out, &String::from_utf8_lossy(octets));
    assert!(out.iter().all(|octet| (b' '..=b'~').contains(octet)));
    if let Ok(instant) = Cursor::new(octets).date_time() {
        let mut out = Vec::new();
        date::write_date_time(&mut out, instant);
        let again = Cursor::new(&out).date_time().expect("the written date parses");
        // Years that do not fit four digits are clamped.
        assert!(again == instant || !(1..9_999).contains(&(1970 + instant.as_secs() / 31_556_952)));
    }
    let _ = Cursor::new(octets).date();
}
