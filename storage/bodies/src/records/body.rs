//! Stored forms of bodies, references and segments. They are encoded by hand, because a
//! record may contain the body's octets, and those must not be copied or processed octet by octet.

use bytes::{Buf, Bytes};
use smallvec::SmallVec;
use sterna_storage_kv::table::{Divisible, Part, Value};
use sterna_storage_kv::{CLEAR_RANGE_KEYS, KeyRange, KeyReader, KeyWriter, key_part};
use sterna_storage_types::{AccountId, DomainId, Error, MailboxId, MailboxKey, QueueId, Result, Uid};

use crate::encryption::frame::{FRAME_OVERHEAD_OCTETS, SEALED_FRAME_OCTETS, frame_count, plain_octets};
use crate::encryption::keys::{WRAPPED_KEY_OCTETS, WrappedKey};

/// Longest body, in octets. Its frame table must fit one value (3 octets for each frame of 64 KiB).
///
/// Past the limit: `smtp.message_octets` cannot be set higher.
pub(crate) const BODY_OCTETS: u64 = 1 << 30;
/// Size of one value of a staged body, in octets. Together with its record, the value stays below
/// `VALUE_OCTETS`.
pub(crate) const BODY_PIECE_OCTETS: usize = 90_000;
const _: () = assert!(BODY_OCTETS as usize / BODY_PIECE_OCTETS + 64 < CLEAR_RANGE_KEYS);

const BODY_VERSION: u8 = 1;
const SEGMENT_VERSION: u8 = 1;
/// Version of the record of a segment that has a [`SegmentGroup`].
const GROUPED_SEGMENT_VERSION: u8 = 2;

/// Id of a segment. Random, so that its object's name is unique without coordination.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SegmentId(pub(crate) [u8; 16]);

key_part!(SegmentId([u8; 16]));

/// The holder of a reference to a body. A body is kept as long as it has an owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Owner {
    /// A message in a mailbox.
    Message {
        /// Its mailbox.
        mailbox: MailboxKey,
        /// Its UID.
        uid: Uid,
    },
    /// An expunged message that is kept so that it can be restored.
    Expunged {
        /// The mailbox from which it was expunged.
        mailbox: MailboxKey,
        /// Its former UID.
        uid: Uid,
    },
    /// A queue entry.
    Queue(QueueId),
    /// A part of a mailbox's search index.
    SearchIndex {
        /// The mailbox.
        mailbox: MailboxKey,
        /// The first UID that the part covers.
        uid: Uid,
    },
}

impl Owner {
    /// Returns the mailbox that the owner belongs to.
    pub(crate) fn mailbox(self) -> Option<MailboxKey> {
        match self {
            Self::Message { mailbox, .. }
            | Self::Expunged { mailbox, .. }
            | Self::SearchIndex { mailbox, .. } => Some(mailbox),
            Self::Queue(_) => None,
        }
    }

    /// First byte of an encoded [`Self::Message`].
    pub const MESSAGE: u8 = 1;
    /// First byte of an encoded [`Self::Expunged`].
    pub const EXPUNGED: u8 = 2;
    pub(crate) const QUEUE: u8 = 3;
    const SEARCH_INDEX: u8 = 4;

    /// Encodes the owner in the form that reference keys and segment footers use.
    pub(crate) fn encode(self) -> SmallVec<[u8; 24]> {
        let mut out = SmallVec::new();
        let mut message = |tag, mailbox: MailboxKey, uid: Uid| {
            out.push(tag);
            out.extend_from_slice(&mailbox.account.0.to_be_bytes());
            out.extend_from_slice(&mailbox.mailbox.0.to_be_bytes());
            out.extend_from_slice(&uid.get().to_be_bytes());
        };
        match self {
            Self::Message { mailbox, uid } => message(Self::MESSAGE, mailbox, uid),
            Self::Expunged { mailbox, uid } => message(Self::EXPUNGED, mailbox, uid),
            Self::SearchIndex { mailbox, uid } => message(Self::SEARCH_INDEX, mailbox, uid),
            Self::Queue(id) => {
                out.push(Self::QUEUE);
                out.extend_from_slice(&id.0);
            }
        }
        out
    }

    /// Decodes an owner and advances `from` past it.
    pub(crate) fn decode(from: &mut &[u8]) -> Result<Self> {
        let tag = from.try_get_u8().map_err(short)?;
        if tag == Self::QUEUE {
            return Ok(Self::Queue(QueueId(take(from)?)));
        }
        let account = AccountId(from.try_get_u64().map_err(short)?);
        let mailbox = MailboxKey { account, mailbox: MailboxId(from.try_get_u64().map_err(short)?) };
        let uid = Uid::new(from.try_get_u32().map_err(short)?).ok_or_else(|| corrupt("owner with UID 0"))?;
        match tag {
            Self::MESSAGE => Ok(Self::Message { mailbox, uid }),
            Self::EXPUNGED => Ok(Self::Expunged { mailbox, uid }),
            Self::SEARCH_INDEX => Ok(Self::SearchIndex { mailbox, uid }),
            _ => Err(corrupt("owner of an unknown kind")),
        }
    }
}

/// An owner is always the last part of its key.
impl Part for Owner {
    type Given<'a> = Self;
    type Parsed = Self;
    const OCTETS: Option<usize> = None;

    fn write(key: KeyWriter, owner: Self) -> KeyWriter {
        key.raw(&owner.encode())
    }

    fn read(key: &mut KeyReader<'_>) -> Result<Self> {
        Self::decode(&mut key.take_rest())
    }
}

impl Divisible for Owner {
    /// A kind, such as [`Owner::MESSAGE`], and perhaps the account of the mailbox.
    type Start<'a> = (u8, Option<AccountId>);

    fn starting(key: KeyWriter, (kind, account): (u8, Option<AccountId>)) -> KeyRange {
        let key = match account {
            Some(account) => key.u8(kind).u64(account.0),
            None => key.u8(kind),
        };
        KeyRange::prefix(&key.finish())
    }
}

/// The part of a body's record that does not depend on the body's location.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Header {
    /// The body's domain. The key of this domain wraps the body's key.
    pub(crate) domain: DomainId,
    /// The body's wrapped key.
    pub(crate) key: WrappedKey,
    /// Length of the plaintext, in octets.
    pub(crate) size: u64,
    /// Sealed length of each frame, in octets. Invariant: `frame_count(size)` entries.
    pub(crate) frames: SmallVec<[u32; 2]>,
}

impl Header {
    /// Returns the length of all sealed frames together.
    pub(crate) fn sealed_octets(&self) -> u64 {
        self.frames.iter().map(|length| u64::from(*length)).sum()
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.reserve(8 + WRAPPED_KEY_OCTETS + 8 + 3 * self.frames.len());
        out.extend_from_slice(&self.domain.0.to_be_bytes());
        out.extend_from_slice(&self.key.0);
        out.extend_from_slice(&self.size.to_be_bytes());
        for length in &self.frames {
            out.extend_from_slice(&length.to_be_bytes()[1..]);
        }
    }

    /// Decodes a header and advances `from` past it. Never allocates for more frames than the input contains,
    /// even if the stored size is damaged.
    pub(crate) fn decode(from: &mut &[u8]) -> Result<Self> {
        let domain = DomainId(from.try_get_u64().map_err(short)?);
        let key = WrappedKey(take(from)?);
        let size = from.try_get_u64().map_err(short)?;
        if size > BODY_OCTETS {
            return Err(corrupt("body longer than the limit"));
        }
        let count = frame_count(size);
        if from.len() < count * 3 {
            return Err(corrupt("short record"));
        }
        let mut frames = SmallVec::with_capacity(count);
        for number in 0..count {
            let length = from.try_get_uint(3).map_err(short)? as usize;
            let most = plain_octets(size, number as u32) + FRAME_OVERHEAD_OCTETS;
            if length < FRAME_OVERHEAD_OCTETS || length > most.min(SEALED_FRAME_OCTETS) {
                return Err(corrupt("frame with an invalid length"));
            }
            frames.push(length as u32);
        }
        Ok(Self { domain, key, size, frames })
    }
}

/// Location of a body's sealed octets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum BodyLocation {
    /// Staged, in the record itself.
    Inline(Bytes),
    /// Staged, in pieces of [`BODY_PIECE_OCTETS`] under keys of their own.
    Pieces,
    /// In a segment, starting at this offset.
    Segment(SegmentId, u64),
    /// In an object that holds only this body.
    Object,
}

impl BodyLocation {
    /// Returns whether the body is still to be packed.
    pub(crate) fn is_staged(&self) -> bool {
        matches!(self, Self::Inline(_) | Self::Pieces)
    }
}

/// Metadata of a body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BodyRecord {
    pub(crate) header: Header,
    pub(crate) place: BodyLocation,
}

impl BodyRecord {
    const INLINE: u8 = 0;
    const PIECES: u8 = 1;
    const SEGMENT: u8 = 2;
    const OBJECT: u8 = 3;

    pub(crate) fn encode(&self) -> Bytes {
        let inline = if let BodyLocation::Inline(octets) = &self.place { octets.len() } else { 0 };
        let mut out = Vec::with_capacity(96 + 3 * self.header.frames.len() + inline);
        out.push(BODY_VERSION);
        match &self.place {
            BodyLocation::Inline(_) => out.push(Self::INLINE),
            BodyLocation::Pieces => out.push(Self::PIECES),
            BodyLocation::Segment(segment, offset) => {
                out.push(Self::SEGMENT);
                out.extend_from_slice(&segment.0);
                out.extend_from_slice(&offset.to_be_bytes());
            }
            BodyLocation::Object => out.push(Self::OBJECT),
        }
        self.header.encode(&mut out);
        if let BodyLocation::Inline(octets) = &self.place {
            out.extend_from_slice(octets);
        }
        out.into()
    }

    /// Returns whether an encoded record places its body in a segment.
    pub(crate) fn is_packed(value: &[u8]) -> bool {
        value.starts_with(&[BODY_VERSION, Self::SEGMENT])
    }

    /// Decodes a record. Inline octets remain a slice of `value`.
    pub(crate) fn decode(value: &Bytes) -> Result<Self> {
        let mut from: &[u8] = value;
        if from.try_get_u8().map_err(short)? != BODY_VERSION {
            return Err(corrupt("body record of an unknown version"));
        }
        let tag = from.try_get_u8().map_err(short)?;
        let mut place = match tag {
            Self::INLINE => BodyLocation::Inline(Bytes::new()),
            Self::PIECES => BodyLocation::Pieces,
            Self::SEGMENT => {
                let segment = SegmentId(take(&mut from)?);
                BodyLocation::Segment(segment, from.try_get_u64().map_err(short)?)
            }
            Self::OBJECT => BodyLocation::Object,
            _ => return Err(corrupt("body with an unknown location")),
        };
        let header = Header::decode(&mut from)?;
        let expected = if tag == Self::INLINE { header.sealed_octets() } else { 0 };
        if from.len() as u64 != expected {
            return Err(corrupt("body record of a wrong length"));
        }
        if let BodyLocation::Inline(octets) = &mut place {
            *octets = value.slice(value.len() - from.len()..);
        }
        Ok(Self { header, place })
    }
}

impl Value for BodyRecord {
    fn to_value(&self) -> Bytes {
        self.encode()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Self::decode(value)
    }
}

/// Returns the number of pieces of a staged body.
pub(crate) fn piece_count(sealed_octets: u64) -> u32 {
    sealed_octets.div_ceil(BODY_PIECE_OCTETS as u64) as u32
}

/// The account of a repacked segment (`docs/develop/decisions.md#repacking`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SegmentGroup {
    pub(crate) account: AccountId,
    /// How often its bodies were repacked by account: 1 or 2.
    pub(crate) repacks: u8,
}

/// Metadata of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SegmentRecord {
    /// Length of the object.
    pub(crate) octets: u64,
    /// Sealed octets of all bodies that were written to the segment, including deleted ones.
    pub(crate) body_octets: u64,
    /// `None` for bodies in the order of their arrival.
    pub(crate) group: Option<SegmentGroup>,
}

impl SegmentRecord {
    pub(crate) fn encode(self) -> Bytes {
        let mut out = Vec::with_capacity(26);
        out.push(if self.group.is_some() { GROUPED_SEGMENT_VERSION } else { SEGMENT_VERSION });
        out.extend_from_slice(&self.octets.to_be_bytes());
        out.extend_from_slice(&self.body_octets.to_be_bytes());
        if let Some(SegmentGroup { account, repacks }) = self.group {
            out.extend_from_slice(&account.0.to_be_bytes());
            out.push(repacks);
        }
        out.into()
    }

    pub(crate) fn decode(mut from: &[u8]) -> Result<Self> {
        let version = from.try_get_u8().map_err(short)?;
        if version != SEGMENT_VERSION && version != GROUPED_SEGMENT_VERSION {
            return Err(corrupt("segment record of an unknown version"));
        }
        let octets = from.try_get_u64().map_err(short)?;
        let body_octets = from.try_get_u64().map_err(short)?;
        let mut group = None;
        if version == GROUPED_SEGMENT_VERSION {
            let account = AccountId(from.try_get_u64().map_err(short)?);
            group = Some(SegmentGroup { account, repacks: from.try_get_u8().map_err(short)? });
        }
        if !from.is_empty() || body_octets > octets {
            return Err(corrupt("segment record of a wrong length"));
        }
        Ok(Self { octets, body_octets, group })
    }
}

impl Value for SegmentRecord {
    fn to_value(&self) -> Bytes {
        self.encode()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Self::decode(value)
    }
}

/// Splits off the next `N` octets.
pub(crate) fn take<const N: usize>(from: &mut &[u8]) -> Result<[u8; N]> {
    let (head, rest) = from.split_first_chunk().ok_or_else(|| corrupt("short record"))?;
    *from = rest;
    Ok(*head)
}

pub(crate) fn short(_: bytes::TryGetError) -> Error {
    corrupt("short record")
}

pub(crate) fn corrupt(what: &'static str) -> Error {
    Error::Corrupt(what.into())
}

#[cfg(test)]
pub(crate) mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::records::pending_object::PendingObject;

    pub(crate) fn header() -> impl Strategy<Value = Header> {
        (any::<u64>(), any::<[u8; 32]>(), 0..1_000_000u64, any::<u64>()).prop_map(
            |(domain, key, size, seed)| {
                let mut wrapped = [7; WRAPPED_KEY_OCTETS];
                wrapped[..32].copy_from_slice(&key);
                let frames = (0..frame_count(size)).map(|number| {
                    let spread = plain_octets(size, number as u32) as u64 + 1;
                    FRAME_OVERHEAD_OCTETS as u32 + (seed % spread) as u32
                });
                Header { domain: DomainId(domain), key: WrappedKey(wrapped), size, frames: frames.collect() }
            },
        )
    }

    pub(crate) fn owner() -> impl Strategy<Value = Owner> {
        prop_oneof![
            any::<[u8; 10]>().prop_map(|id| Owner::Queue(QueueId(id))),
            (any::<u64>(), any::<u64>(), 1..=u32::MAX, 0..3u8).prop_map(|(account, mailbox, uid, kind)| {
                let mailbox = MailboxKey { account: AccountId(account), mailbox: MailboxId(mailbox) };
                let uid = Uid::new(uid).expect("not 0");
                match kind {
                    0 => Owner::Message { mailbox, uid },
                    1 => Owner::Expunged { mailbox, uid },
                    _ => Owner::SearchIndex { mailbox, uid },
                }
            }),
        ]
    }

    #[test]
    fn only_grouped_segment_has_new_version() {
        let mixed = b"\x01\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x05";
        let grouped = [b"\x02", &mixed[1..], b"\0\0\0\0\0\0\0\x07\x01"].concat();
        let group = SegmentGroup { account: AccountId(7), repacks: 1 };
        for (stored, group) in [(&mixed[..], None), (&grouped[..], Some(group))] {
            let record = SegmentRecord { octets: 9, body_octets: 5, group };
            assert_eq!(SegmentRecord::decode(stored).expect("decodes"), record);
            assert_eq!(record.encode(), stored);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(128))]

        #[test]
        fn body_records_round_trip(header in header(), tag in 0..4u8, offset: u64) {
            let place = match tag {
                0 => BodyLocation::Inline(vec![5; header.sealed_octets() as usize].into()),
                1 => BodyLocation::Pieces,
                2 => BodyLocation::Segment(SegmentId([4; 16]), offset),
                _ => BodyLocation::Object,
            };
            let record = BodyRecord { header, place };
            prop_assert_eq!(BodyRecord::decode(&record.encode()).expect("decodes"), record);
        }

        #[test]
        fn body_owners_round_trip(owner in owner()) {
            let encoded = owner.encode();
            prop_assert_eq!(Owner::decode(&mut &encoded[..]).expect("decodes"), owner);
        }

        #[test]
        fn arbitrary_octets_decode_or_are_corrupt(octets in proptest::collection::vec(any::<u8>(), 0..200)) {
            let octets = Bytes::from(octets);
            for outcome in [
                BodyRecord::decode(&octets).err(),
                Owner::decode(&mut &octets[..]).err(),
                SegmentRecord::decode(&octets).err(),
                PendingObject::decode(&octets).err(),
            ] {
                prop_assert!(matches!(outcome, None | Some(Error::Corrupt(_))));
            }
        }

        #[test]
        fn truncated_body_record_is_corrupt(header in header(), at in any::<prop::sample::Index>()) {
            let record = BodyRecord { header, place: BodyLocation::Object }.encode();
            let cut = record.slice(..at.index(record.len()));
            prop_assert!(matches!(BodyRecord::decode(&cut), Err(Error::Corrupt(_))));
        }
    }
}
