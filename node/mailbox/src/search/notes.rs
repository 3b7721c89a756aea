//! Words that the index has beside the text of a message. They consist of two characters without a width,
//! which folding removes from every search string. So only a search across accounts finds them, and nodes of earlier
//! releases search and merge such an index as their own.

use std::collections::BTreeSet;

use sterna_storage_types::Result;

use super::message_text::MessageText;

/// Hashes of hosts that are noted for one message, and links that are looked at. With more, each search for a link
/// reads the message.
const NOTED_HOSTS: usize = 100;
const NOTED_LINKS: usize = 5_000;
/// The least note of a host.
const FIRST_HOST: u32 = 256;

/// The message has its notes. Earlier releases wrote none. If the hosts that are noted change, this needs another value.
pub(crate) const NOTED: Note = Note(2);
/// The message has a document whose text is not all in the index.
pub(crate) const UNREAD_DOCUMENT: Note = Note(0);
/// The message has links whose hosts are not noted.
pub(crate) const MANY_LINKS: Note = Note(1);

/// One of these words, by its 24 bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Note(u32);

impl Note {
    /// Returns the note that each link to this host, or below it, causes. A few other hosts cause it too.
    pub(crate) fn of_host(host: &str) -> Self {
        Self::of_labels(host, 3)
    }

    fn of_labels(host: &str, labels: usize) -> Self {
        let end = host.rmatch_indices('.').nth(labels - 1).map_or(host, |(at, _)| &host[at + 1..]);
        let hash = blake3::hash(end.as_bytes());
        let [first, second, third, ..] = *hash.as_bytes();
        Self(u32::from_be_bytes([0, first, second, third]).max(FIRST_HOST))
    }

    pub(crate) fn word(self) -> String {
        (0..24).map(|bit| if (self.0 >> bit) & 1 == 0 { '\u{34f}' } else { '\u{feff}' }).collect()
    }
}

/// Returns the notes of a message, one per line.
pub(super) async fn of_message(message: MessageText<'_>, has_unread_document: bool) -> Result<String> {
    let mut notes = BTreeSet::from([NOTED]);
    notes.extend(has_unread_document.then_some(UNREAD_DOCUMENT));
    let mut links = 0;
    let mut note = |host: &str, _: &str| {
        links += 1;
        if notes.len() < NOTED_HOSTS && links <= NOTED_LINKS {
            notes.extend([Note::of_labels(host, 2), Note::of_host(host)]);
        } else {
            notes.insert(MANY_LINKS);
        }
    };
    message.read_links(&mut note).await?;
    Ok(notes.into_iter().map(|note| note.word() + "\n").collect())
}
