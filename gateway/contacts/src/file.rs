//! Files with many cards (`.vcf`), as phones and mail programs save them.

use std::collections::BTreeMap;

use sterna_gateway_calendar::content::Reader;
pub use sterna_gateway_calendar::content::decode_file as decode;

use crate::card::{Card, Error, uuid_of};

/// Yields the cards of a file that has passed [`decode`], and an error for each broken one.
///
/// Each card has the version 3.0 or 4.0, a name and a UID. A missing UID follows from the content, so a second
/// import of the file adds nothing. So does that of a card if an earlier, different one has the same UID.
pub fn split(file: &[u8]) -> impl Iterator<Item = Result<Card, Error>> {
    let mut first_by_uid = BTreeMap::new();
    Reader::new(file).map(move |tree| {
        let card = Card::from_tree(tree?)?;
        let version = card.version().unwrap_or_default();
        let mut card = card.into_version(version);
        card.complete(version);
        let derived = uuid_of(card.to_string().as_bytes());
        let keeps_uid = card.uid().is_some_and(|uid| {
            *first_by_uid.entry(uuid_of(uid.as_bytes())).or_insert_with(|| derived.clone()) == derived
        });
        if !keeps_uid {
            card.set_uid(&derived);
        }
        Card::from_tree(card.tree)
    })
}

/// Appends a stored card to a file. Keeps its octets, but for a byte order mark and the end of its last line.
pub fn append(file: &mut Vec<u8>, stored: &[u8]) {
    file.extend_from_slice(stored.strip_prefix("\u{feff}".as_bytes()).unwrap_or(stored).trim_ascii());
    file.extend_from_slice(b"\r\n");
}
