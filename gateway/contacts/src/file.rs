//! Files with many cards (`.vcf`), as phones and mail programs save them.

use sterna_gateway_calendar::content::Reader;
pub use sterna_gateway_calendar::content::decode_file as decode;

use crate::card::{Card, Error, uuid_of};

/// Yields the cards of a file that has passed [`decode`], and an error for each broken one.
///
/// Each card has the version 3.0 or 4.0, a name and a UID. A missing UID follows from the content, so a second
/// import of the file adds nothing.
pub fn split(file: &[u8]) -> impl Iterator<Item = Result<Card, Error>> {
    Reader::new(file).map(|tree| {
        let card = Card::from_tree(tree?)?;
        let version = card.version().unwrap_or_default();
        let mut card = card.into_version(version);
        card.complete(version);
        if card.uid().is_none() {
            let uid = uuid_of(card.to_string().as_bytes());
            card.set_uid(&uid);
        }
        Card::from_tree(card.tree)
    })
}

/// Appends a stored card to a file. Keeps its octets, but for a byte order mark and the end of its last line.
pub fn append(file: &mut Vec<u8>, stored: &[u8]) {
    file.extend_from_slice(stored.strip_prefix("\u{feff}".as_bytes()).unwrap_or(stored).trim_ascii());
    file.extend_from_slice(b"\r\n");
}
