//! The organizer's server sends a note in place of a file or a long text that it has lost
//! (`docs/develop/decisions.md#large-meetings`). An attendee that still has the original keeps it.

use std::collections::BTreeSet;

use crate::content::{Component, Property};

/// The properties that can be lost, each with the name and the value of its note in `storage/groupware/src/layout.rs`.
const NOTES: [(&str, &str, &str); 4] = [
    ("ATTACH", "ATTACH", "VGhpcyBmaWxlIHdhcyBsb3N0IG9uIHRoZSBzZXJ2ZXIu"),
    ("DESCRIPTION", "DESCRIPTION", "This text was lost on the server."),
    ("X-ALT-DESC", "X-ALT-DESC", "This text was lost on the server."),
    ("IMAGE", "COMMENT", "An image was lost on the server."),
];
/// A note never stands for a shorter value, such as a link.
const LOST_OCTETS: usize = 4 << 10;

/// Returns whether a part has a note in place of a lost property.
pub(super) fn has_note(part: &Component) -> bool {
    NOTES.iter().any(|(_, name, value)| part.all(name).any(|property| property.value == *value))
}

/// Replaces the notes in a received part with the long properties that only the stored part has. A note does not say
/// which file it stands for, so all of them stay.
pub(super) fn keep_originals(part: &mut Component, stored: &Component) {
    for (name, note_name, note_value) in NOTES {
        let is_note = |property: &Property| property.is(note_name) && property.value == note_value;
        let Some(place) = part.properties.iter().position(is_note) else { continue };
        let sent: BTreeSet<&str> = part.all(name).map(|property| property.value.as_str()).collect();
        let is_original =
            |own: &&Property| own.value.len() >= LOST_OCTETS && !sent.contains(own.value.as_str());
        let originals: Vec<Property> = stored.all(name).filter(is_original).cloned().collect();
        let mut replaced = 0;
        part.properties.retain(|property| {
            let is_replaced = replaced < originals.len() && is_note(property);
            replaced += usize::from(is_replaced);
            !is_replaced
        });
        part.properties.splice(place..place, originals);
    }
}
