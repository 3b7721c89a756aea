//! Takes the files and long texts out of a meeting, and puts them back
//! (`docs/develop/decisions.md#large-meetings`). This is all that
//! the store knows of iCalendar: how a content line begins, and where it ends.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, ClusterKey, DomainId, Secret, sealed};

use crate::compression::compress;
use crate::home::{PIECE_OCTETS, append_piece};
use crate::model::{ETag, leading};
use crate::records::Digest;
use crate::tables::{GROUPWARE_PIECES, SHARED_PIECES};

/// The shortest line that is shared. No smaller object is searched for a layout, so the number must never rise.
pub(crate) const SHARED_LINE_OCTETS: usize = 8 << 10;
/// Maximum different files and long texts of a meeting that are stored once for all its copies.
///
/// Past the limit: each copy stores the further ones itself.
pub(crate) const SHARED_LINES: usize = 32;
/// The number of the piece that has the layout.
pub(crate) const LAYOUT_PIECE: u16 = u16::MAX;

/// The properties that are shared, each with what replaces a lost one. None of them decides about times, attendees or
/// rights. The positions are stored, so only append. `gateway/calendar/src/itip/lost.rs` knows the notes too.
const PROPERTIES: [(&str, &str); 4] = [
    // "This file was lost on the server."
    (
        "ATTACH",
        "ATTACH;FMTTYPE=text/plain;FILENAME=lost.txt;ENCODING=BASE64;VALUE=BINARY:\r\n \
         VGhpcyBmaWxlIHdhcyBsb3N0IG9uIHRoZSBzZXJ2ZXIu\r\n",
    ),
    ("DESCRIPTION", "DESCRIPTION:This text was lost on the server.\r\n"),
    ("X-ALT-DESC", "X-ALT-DESC;FMTTYPE=text/html:This text was lost on the server.\r\n"),
    ("IMAGE", "COMMENT:An image was lost on the server.\r\n"),
];

/// How an object is put together from its own octets and from shared lines. It is stored encrypted.
#[derive(Serialize, Deserialize)]
pub(crate) struct Layout {
    /// Of the whole object.
    pub(crate) etag: ETag,
    pub(crate) own_etag: ETag,
    pub(crate) own_octets: usize,
    /// All are different.
    pub(crate) lines: Vec<SharedLine>,
    /// Ascending offsets in the own octets, each with the position of the line that belongs there.
    places: Vec<(usize, usize)>,
}

impl Record for Layout {
    const VERSION: u8 = 1;
}

/// A content line with its folds and its end.
#[derive(Serialize, Deserialize)]
pub(crate) struct SharedLine {
    /// Encrypts the line. It is stored only in layouts.
    key: [u8; 32],
    pub(crate) size_octets: usize,
    /// A position in [`PROPERTIES`].
    property: usize,
    /// Whether a repair has given it up. The object then does not hold it.
    pub(crate) is_lost: bool,
}

/// The objects that can share a line: the copies of one meeting in one domain.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'a> {
    pub(crate) cluster_key: &'a ClusterKey,
    pub(crate) domain: DomainId,
    pub(crate) uid: &'a str,
}

/// An object that is taken apart.
pub(crate) struct Split<'a> {
    pub(crate) layout: Layout,
    pub(crate) own: Vec<u8>,
    /// The octets of [`Layout::lines`].
    pub(crate) texts: Vec<&'a [u8]>,
}

pub(crate) fn layout_key(account: AccountId, content: u64) -> Bytes {
    GROUPWARE_PIECES.key(account, content, LAYOUT_PIECE)
}

/// Returns the keys of the pieces of a shared line.
pub(crate) fn line_keys(line: Digest, size_octets: usize) -> Vec<Bytes> {
    (0..size_octets.div_ceil(PIECE_OCTETS) as u16).map(|piece| SHARED_PIECES.key(line, piece)).collect()
}

/// Returns the length of the first content line (RFC 5545 §3.1).
fn line_length(octets: &[u8]) -> usize {
    let mut length = 0;
    for physical in octets.split_inclusive(|octet| *octet == b'\n') {
        if length > 0 && !matches!(physical[0], b' ' | b'\t') {
            break;
        }
        length += physical.len();
    }
    length
}

/// Returns the position of a line's name in [`PROPERTIES`], if the line is long enough.
fn shared_property(line: &[u8]) -> Option<usize> {
    let is_named = |(name, _): &(&str, &str)| {
        line[..name.len()].eq_ignore_ascii_case(name.as_bytes()) && matches!(line[name.len()], b';' | b':')
    };
    if line.len() < SHARED_LINE_OCTETS { None } else { PROPERTIES.iter().position(is_named) }
}

impl Scope<'_> {
    /// Returns the key of a line. Without the cluster key, a guess of the line cannot be checked against it.
    fn key_of(self, line: &[u8]) -> [u8; 32] {
        let newest = self.cluster_key.newest();
        let key = Secret::new(blake3::derive_key("sterna groupware shared line", newest.expose()));
        let mut hasher = blake3::Hasher::new_keyed(key.expose());
        hasher.update(&self.domain.0.to_be_bytes()).update(&(self.uid.len() as u64).to_be_bytes());
        hasher.update(self.uid.as_bytes()).update(line).finalize().into()
    }
}

impl<'a> Split<'a> {
    /// Takes apart the octets that have this tag. Returns `None` if they have nothing to share.
    pub(crate) fn of(octets: &'a [u8], etag: ETag, scope: Scope<'_>) -> Option<Self> {
        let mut lines = Vec::new();
        let mut texts: Vec<&[u8]> = Vec::new();
        let mut places = Vec::new();
        let mut own = Vec::new();
        let mut rest = octets;
        while !rest.is_empty() {
            let (text, after) = rest.split_at(line_length(rest));
            rest = after;
            // Each changed occurrence repeats the lines of its series.
            let mut position = texts.iter().position(|known| *known == text);
            if position.is_none()
                && lines.len() < SHARED_LINES
                && let Some(property) = shared_property(text)
            {
                position = Some(lines.len());
                let key = scope.key_of(text);
                lines.push(SharedLine { key, size_octets: text.len(), property, is_lost: false });
                texts.push(text);
            }
            match position {
                Some(position) => places.push((own.len(), position)),
                None => own.extend_from_slice(text),
            }
        }
        if lines.is_empty() {
            return None;
        }
        let layout = Layout { etag, own_etag: ETag::of(&own), own_octets: own.len(), lines, places };
        Some(Self { layout, own, texts })
    }
}

impl Layout {
    /// Returns the object, which has at most `size_octets`. `texts` has each line, or `None` for a lost one.
    pub(crate) fn join(&self, own: &[u8], texts: &[Option<Vec<u8>>], size_octets: usize) -> Option<Vec<u8>> {
        let mut octets = Vec::with_capacity(size_octets);
        let mut start = 0;
        for (offset, position) in &self.places {
            octets.extend_from_slice(own.get(start..*offset)?);
            start = *offset;
            let (_, note) = PROPERTIES.get(self.lines.get(*position)?.property)?;
            octets.extend_from_slice(texts.get(*position)?.as_deref().unwrap_or(note.as_bytes()));
        }
        octets.extend_from_slice(own.get(start..)?);
        Some(octets)
    }
}

impl SharedLine {
    /// Returns what stands for the line in the tables.
    pub(crate) fn id(&self) -> Digest {
        leading(&blake3::keyed_hash(&self.key, b"id"))
    }

    pub(crate) fn piece_keys(&self) -> Vec<Bytes> {
        line_keys(self.id(), self.size_octets)
    }

    /// Returns the pairs that store the line.
    pub(crate) fn seal(&self, text: &[u8]) -> Vec<(Bytes, Vec<u8>)> {
        let secret = Secret::new(self.key);
        let seal = |(key, piece): (Bytes, &[u8])| {
            let value = sealed::seal(&secret, &key, &compress(piece));
            (key, value)
        };
        self.piece_keys().into_iter().zip(text.chunks(PIECE_OCTETS)).map(seal).collect()
    }

    /// Adds the piece with this key to the beginning of the line. Returns `None` if it is missing or damaged.
    pub(crate) fn append(&self, text: &mut Vec<u8>, key: &[u8], value: Option<Bytes>) -> Option<()> {
        let piece = sealed::open(&Secret::new(self.key), key, &value?)?;
        append_piece(text, self.size_octets, piece.expose())
    }
}
