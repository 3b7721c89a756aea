//! Fuzzes messages: structure, sections, summary, decoding, search, reports, and the changes that a
//! submission server and milters make. The results must not depend on how a body is split when it is read.
//!
//! Input: two octets of settings (how to split the body, and the position of the search text), then the
//! message. If the first octet is at least [`WITH_SCRIPT`], a Sieve script and a NUL precede the message, and
//! the script is compiled and run on it instead.

use sterna_gateway_checks as checks;
use sterna_gateway_checks::filters::milter;
use sterna_gateway_delivery::inbound::REPORT_MEMORY_OCTETS;
use sterna_gateway_delivery::{bounces, reports};
use sterna_gateway_message::address::{self, HEADER_ADDRESSES};
use sterna_gateway_message::dsn::{self, Action, Report, ReportedRecipient, Returned};
use sterna_gateway_message::parameter::{self, MIME_PARAMETERS};
use sterna_gateway_message::search::{
    Needle, PartText, RawCharset, RegionKind, TextMatch, TextNeedle, push_header, push_part_names, regions,
};
use sterna_gateway_message::transfer_encoding::{Decoder, decode_part};
use sterna_gateway_message::{
    ImapEnvelope, Kind, Part, Section, Structure, Summary, authors, cleanup, date, encoded_word, fuzzing,
    header, received, seven_bit,
};
use sterna_storage_types::Timestamp;

use crate::wire::{self, Cut};
use crate::{memory, sieve};

const WITH_SCRIPT: u8 = 192;

/// Checks one input.
pub fn check(input: &[u8]) {
    let Some(([seed, position], message)) = wire::settings::<2>(input) else { return };
    if seed >= WITH_SCRIPT {
        return sieve::compile_and_run(message);
    }
    // The limit is high because a MIME part of a few octets takes several hundred octets in the parsed
    // structure, and each check copies the text.
    memory::bounded(600 * message.len() + (256 << 10), || look_at(message, seed, position));
    memory::bounded(REPORT_MEMORY_OCTETS, || reports::parse(message));
}

fn look_at(message: &[u8], seed: u8, position: u8) {
    fuzzing::assert_sound(message);
    checks::fuzzing::assert_sound(message);
    milter::fuzzing::assert_sound(message);
    let summary = Summary::from_message(message);
    fields(message, &summary);
    sections(message, &summary.structure);
    summary.structure.parts().iter().filter(|part| part.kind != Kind::Multipart).take(8).for_each(|part| {
        decoded(part, message, seed);
    });
    searched(message, &summary.structure, seed, position);
    cleaned(message);
    converted(message);
    reported(message);
    bounces::read(message);
}

/// Checks the header fields, and the addresses, parameters and dates that are parsed from their values.
fn fields(message: &[u8], summary: &Summary<'_>) {
    let section = &message[..header::length(message)];
    assert_eq!(summary.structure.root().header, 0..section.len() as u64);
    assert_eq!(ImapEnvelope::from_header(section), summary.envelope);
    let mut end = 0;
    for field in header::fields(section) {
        assert!(field.offset >= end);
        end = field.offset + field.raw.len();
        assert_eq!(&section[field.offset..end], field.raw);
        let text = field.text();
        assert!(!text.iter().any(|octet| matches!(octet, b'\r' | b'\n' | 0)));
        let clean = |text: &Option<address::HeaderText<'_>>| {
            text.as_deref().is_none_or(|text| !text.iter().any(|octet| matches!(octet, b'\r' | b'\n' | 0)))
        };
        let addresses = address::parse(field.value);
        assert!(addresses.len() <= HEADER_ADDRESSES);
        for entry in &addresses {
            assert!(clean(&entry.name) && clean(&entry.route) && clean(&entry.mailbox) && clean(&entry.host));
            let _ = entry.to_address();
        }
        let (_, parameters) = parameter::parse(field.value);
        assert!(parameters.len() <= MIME_PARAMETERS);
        assert!(encoded_word::decode(&text).len() <= 4 * text.len() + 16);
        let _ = (date::day(field.value), parameter::decode_extended(field.value));
        if let Some(time) = date::timestamp(field.value) {
            let again = date::timestamp(date::rfc5322(time).as_bytes());
            assert!(again.is_none_or(|again| again.as_secs() == time.as_secs()));
        }
    }
    let names = ["subject", "FROM", "content-type"];
    let with = header::filter(section, &names, false);
    let without = header::filter(section, &names, true);
    assert!(with.len() + without.len() <= 2 * section.len());
    assert!(header::fields(&with).all(|field| names.iter().any(|name| field.is(name))));
    assert!(!header::fields(&without).any(|field| names.iter().any(|name| field.is(name))));
    let _ = (received::received_count(section), authors::authors(section));
}

/// Checks every section that a client can request. Each section must be within the message, at the offsets
/// that the parsed structure gives for its part.
fn sections(message: &[u8], structure: &Structure<'_>) {
    let length = message.len() as u64;
    let within = |section: &Section| {
        let plain = section.range(structure, 0);
        let shifted = section.range(structure, 100);
        assert_eq!(plain.is_some(), shifted.is_some());
        if let (Some(plain), Some(shifted)) = (&plain, &shifted) {
            assert!(plain.start <= plain.end && plain.end <= length);
            assert_eq!(shifted.end, plain.end + 100);
        }
        plain
    };
    assert_eq!(within(&Section::All), Some(0..length));
    assert_eq!(
        within(&Section::Header).map(|range| range.end),
        within(&Section::Text).map(|range| range.start)
    );
    // Try all part paths of up to three levels, and a few paths that do not exist.
    let mut paths: Vec<Vec<u32>> = vec![vec![]];
    for _ in 0..3 {
        let longer = paths.iter().flat_map(|path| (0..5).map(|number| [&path[..], &[number]].concat()));
        paths = longer.filter(|path| structure.part(path).is_some() || path.last() == Some(&0)).collect();
        for path in &paths {
            let body = within(&Section::Part(path.clone()));
            assert_eq!(body.is_some(), structure.part(path).is_some());
            let mime = within(&Section::PartMime(path.clone()));
            assert_eq!(mime.map(|range| range.end), body.map(|range| range.start));
            let header = within(&Section::PartHeader(path.clone()));
            let text = within(&Section::PartText(path.clone()));
            assert_eq!(header.map(|range| range.end), text.map(|range| range.start));
        }
    }
}

fn body<'m>(part: &Part<'_>, message: &'m [u8]) -> &'m [u8] {
    &message[part.body.start as usize..part.body.end as usize]
}

/// Checks that decoding a part in pieces gives the same octets as decoding it at once.
fn decoded(part: &Part<'_>, message: &[u8], seed: u8) {
    let octets = body(part, message);
    let Some(whole) = decode_part(&part.encoding, octets) else { return };
    // Decoding never makes the text longer, even if an apparent soft line break turns out to be invalid.
    assert!(whole.len() <= octets.len());
    let in_pieces = |mut decoder: Decoder, cut: Cut| {
        let mut out = Vec::new();
        cut.pieces(octets).for_each(|piece| decoder.push(piece, &mut out));
        decoder.finish(&mut out);
        out
    };
    let plain = Decoder::new(&part.encoding).expect("a known encoding");
    assert_eq!(in_pieces(plain.clone(), Cut::Pieces(seed)), whole);
    assert_eq!(in_pieces(plain, Cut::Octets), whole);
}

/// Checks that the searchable text of a part does not depend on how the part is split, and that a search for
/// an excerpt of that text succeeds.
fn searched(message: &[u8], structure: &Structure<'_>, seed: u8, position: u8) {
    for region in regions(structure).into_iter().take(8) {
        let octets = &message[region.range.start as usize..region.range.end as usize];
        let mut whole = String::new();
        if region.kind == RegionKind::Header {
            push_header(octets, RawCharset::of(structure), &mut whole);
            continue;
        }
        let read = |cut: Cut| {
            let mut part = PartText::new(&structure.parts()[region.part]);
            let mut text = String::new();
            cut.pieces(octets).for_each(|piece| part.push(piece, &mut text));
            part.finish(&mut text);
            text
        };
        let whole = read(Cut::Whole);
        assert_eq!(read(Cut::Pieces(seed)), whole);
        let from = whole.floor_char_boundary(whole.len() * usize::from(position) / 256);
        let needle = TextNeedle::new(&whole[from..whole.ceil_char_boundary(whole.len().min(from + 12))]);
        let mut search = TextMatch::new(&needle);
        search.push(&whole);
        assert!(search.is_found() || !whole.contains(needle.folded()));
    }
    let mut names = String::new();
    push_part_names(structure, &mut names);
    let section = &message[..header::length(message)];
    let _ = Needle::new("a").is_in_field(section, "subject", RawCharset::of(structure));
}

/// Checks a message after the changes that a submission server makes: it has at least one Date and one
/// Message-ID, it has no Bcc, and its body is unchanged.
fn cleaned(message: &[u8]) {
    let now = Timestamp::from_secs(1_700_000_000);
    let changes = cleanup::clean_up(message, "mx.example", now);
    let cleaned = changes.pieces(message).collect::<Vec<_>>().concat();
    assert_eq!(cleaned.len(), changes.octets());
    let section = &cleaned[..header::length(&cleaned)];
    let count = |name: &str| header::fields(section).filter(|field| field.is(name)).count();
    assert_eq!(count("Bcc") + count("Resent-Bcc"), 0);
    assert!(count("Date") > 0 && count("Message-ID") > 0);
    let body = &message[header::length(message)..];
    assert!(cleaned.ends_with(body));
    if changes.is_empty() {
        assert_eq!(cleaned, message);
    }
}

/// Checks that the header is ASCII after the message is converted for servers that accept only ASCII.
fn converted(message: &[u8]) {
    let converted = seven_bit::to_seven_bit(message);
    assert!(converted[..header::length(&converted)].is_ascii());
}

/// Checks that a delivery report always has three parts, whatever text it quotes from the message.
fn reported(message: &[u8]) {
    let section = &message[..header::length(message)];
    let words = String::from_utf8_lossy(&message[message.len() / 2..]);
    let recipient = ReportedRecipient {
        address: "b@x.example",
        original: Some(&words),
        action: Action::Failed,
        status: "5.1.1",
        remote_host: Some(&words),
        text: &words,
        last_attempt: None,
        retried_until: None,
    };
    let now = Timestamp::from_secs(1_700_000_000);
    for (returned, smtputf8) in [(Returned::Header(section), true), (Returned::Full(message), false)] {
        let recipients = std::slice::from_ref(&recipient);
        let sender = "a@x.example";
        let envelope_id = Some(&words[..]);
        let host = "mx.example";
        let report = Report {
            host,
            sender,
            envelope_id,
            arrived: now,
            future_release: envelope_id,
            now,
            recipients,
            returned,
            smtputf8,
        };
        let composed = dsn::compose(&report);
        let structure = Summary::from_message(&composed.octets).structure;
        assert!(structure.root().is_type("multipart", "report"));
        assert_eq!(structure.children(0).count(), 3, "{}", composed.octets.escape_ascii());
        let status = &structure.parts()[structure.children(0).nth(1).expect("three parts")];
        assert!(status.media_subtype.eq_ignore_ascii_case(b"delivery-status"));
        let own = ["Reporting-MTA", "Original-Envelope-Id", "Arrival-Date", "Future-Release-Request", ""];
        let of_recipient =
            ["Original-Recipient", "Final-Recipient", "Action", "Status", "Remote-MTA", "Diagnostic-Code"];
        for field in header::fields(body(status, &composed.octets)) {
            let name = std::str::from_utf8(field.name).expect("ASCII");
            assert!(own.iter().chain(&of_recipient).any(|known| known.eq_ignore_ascii_case(name)), "{name}");
        }
    }
}
