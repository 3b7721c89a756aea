//! Invariants of the message parser for any input. Only built for tests and fuzzing.

use super::{Kind, Summary};
use crate::attachments::Attachments;
use crate::parse::MIME_PARTS;
use crate::preview::PREVIEW_CHARACTERS;
use crate::{signed_data, tnef, unwrap};

/// Checks that every range is within the message, that children are in order within their parents, that each
/// part is consistent with its `Kind`, and that the summary survives encoding and decoding. Also reads the
/// input as TNEF and as a signature, and unwraps it.
pub fn assert_sound(message: &[u8]) {
    tnef::assert_sound(message);
    Attachments::of(message);
    signed_data::content(message);
    for file in [&b""[..], b"Content-Type: application/ms-tnef\r\n\r\n"] {
        let wrapped = [file, message].concat();
        assert!(unwrap::unwrapped(&wrapped).len() <= unwrap::memory_octets(wrapped.len()));
    }
    let summary = Summary::from_message(message);
    let parts = summary.structure.parts();
    assert!(!parts.is_empty() && parts.len() <= MIME_PARTS);
    for (index, part) in parts.iter().enumerate() {
        assert!(part.header.start <= part.header.end && part.header.end == part.body.start);
        assert!(part.body.start <= part.body.end && part.body.end <= message.len() as u64);
        let body = &message[part.body.start as usize..part.body.end as usize];
        assert_eq!(part.lines, body.iter().filter(|octet| **octet == b'\n').count() as u64);
        let mut from = part.body.start;
        let children: Vec<_> = summary.structure.children(index).collect();
        for child in &children {
            let child = &parts[*child];
            assert!(from <= child.header.start && child.body.end <= part.body.end);
            from = child.body.end;
        }
        match part.kind {
            Kind::Text => assert!(part.media_type.eq_ignore_ascii_case(b"text") && children.is_empty()),
            Kind::Leaf => assert!(!part.is_type("message", "rfc822") && children.is_empty()),
            Kind::Multipart => assert!(!children.is_empty()),
            Kind::Message(_) => assert_eq!(children.len(), 1),
        }
    }
    assert!(summary.preview.chars().count() <= PREVIEW_CHARACTERS);
    if let Some(stored) = summary.encode() {
        assert_eq!(Summary::decode(&stored).expect("own encoding"), summary);
    }
}
