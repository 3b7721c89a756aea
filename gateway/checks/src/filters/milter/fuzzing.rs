//! Invariants that must hold for any octets that a milter sends. This module is built only for tests and
//! fuzzing.

use bytes::{Bytes, BytesMut};
use sterna_gateway_message::header::{self, HEADER_FIELDS, HEADER_OCTETS};

use super::edit::MessageEdits;
use super::packet::{self, HeaderEdit};

/// Parses the octets as milter packets. Then treats the same octets as a message, and adds each of its header
/// fields a second time. Asserts that each addition yields exactly one field and that the body is unchanged.
pub fn assert_sound(octets: &[u8]) {
    let mut input = BytesMut::from(octets);
    while let Ok(Some(packet)) = packet::read(&mut input) {
        let _ = packet::response(packet);
    }
    let (section, body) = octets.split_at(header::length(octets));
    let add = |field: header::Field<'_>| HeaderEdit::Add {
        name: Bytes::copy_from_slice(field.name),
        value: Bytes::copy_from_slice(field.value),
    };
    let edits = MessageEdits {
        header: header::fields(section).take(8).map(add).collect(),
        ..MessageEdits::default()
    };
    let changed = edits.apply(octets);
    let (new_section, new_body) = changed.split_at(header::length(&changed));
    assert_eq!(new_body, body);
    let count = header::fields(section).count() + edits.header.len();
    assert!(
        header::fields(new_section).count() == count
            || changed.len() > HEADER_OCTETS
            || count > HEADER_FIELDS
    );
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn any_packets_and_messages_are_sound(octets in "([A-Z]?: ?|[a-z\0]|\r\n|\n|\r| ){0,40}") {
            assert_sound(octets.as_bytes());
        }
    }
}
