//! Fuzz checks for everything that the body store decodes from the metadata or from the bucket.

use bytes::Bytes;
use sterna_storage_kv::fuzzing::{Check, assert_round_trip};
use sterna_storage_types::{BodyId, Result};

use super::encryption::frame::{self, FRAME_OCTETS};
use super::encryption::keys::{DomainKey, FrameNumber};
use super::records::body::{self, BodyRecord, SegmentRecord};
use super::records::pending_object::PendingObject;
use super::records::segment_format::{self, TRAILER_OCTETS, Trailer};
use super::records::tables::REFERENCES;
use super::records::wrapped_keys::WrappedKeys;

/// The fuzz corpus depends on the order of these checks, so only append.
pub const CHECKS: &[Check] = &[body, segment, upload, reference, footer, domain_key, frame];

fn body(octets: &Bytes) -> Result<()> {
    let header = BodyRecord::decode(octets)?.header;
    assert_eq!(header.frames.len(), frame::frame_count(header.size));
    assert_round_trip(octets, |octets| Ok(BodyRecord::decode(octets)?.encode()))
}

fn segment(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(SegmentRecord::decode(octets)?.encode()))
}

fn upload(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(PendingObject::decode(octets)?.encode()))
}

fn reference(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| {
        REFERENCES.parse(octets).map(|(body, owner)| REFERENCES.key(body, owner))
    })
}

/// Decodes the octets as a bare footer, for which a matching trailer is generated. If that fails, decodes
/// them as a whole object that ends with a footer and a trailer.
fn footer(octets: &Bytes) -> Result<()> {
    let whole = |object: &[u8]| {
        let at = object.len().checked_sub(TRAILER_OCTETS).ok_or_else(|| body::corrupt("short object"))?;
        let trailer = Trailer::decode(&object[at..])?;
        let start = at.checked_sub(trailer.footer_octets).ok_or_else(|| body::corrupt("short object"))?;
        trailer.decode_footer(&object[start..at])
    };
    let Some((count, footer)) = octets.split_last() else { return Ok(()) };
    let trailer = Trailer::for_footer(footer, usize::from(*count));
    let entries = trailer.decode_footer(footer).or_else(|_| whole(octets))?;
    let again = segment_format::encode_footer(entries.iter());
    assert_eq!(whole(&again).expect("the re-encoded footer decodes"), entries);
    Ok(())
}

fn domain_key(octets: &Bytes) -> Result<()> {
    WrappedKeys::decode_copy(octets).map(|_| ())
}

/// Encrypts the input as a frame and decrypts it again. The input consists of the expected plaintext length
/// (two octets), the codec and the content.
fn frame(octets: &Bytes) -> Result<()> {
    let Some((expected, encoded)) = octets.split_first_chunk::<2>() else { return Ok(()) };
    let expected = usize::from(u16::from_be_bytes(*expected));
    let encoded = &encoded[..encoded.len().min(FRAME_OCTETS)];
    let (key, _) = DomainKey::random().new_body_key(BodyId([9; 16]));
    let place = FrameNumber { number: 3, last: true };
    let mut sealed = encoded.to_vec();
    key.seal(place, &mut sealed, 0);
    let plain = frame::open(&key, place, &sealed, expected)?;
    assert_eq!(plain.len(), expected);
    Ok(())
}
