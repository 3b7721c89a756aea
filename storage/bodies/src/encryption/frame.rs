//! Splits a body into frames of 64 KiB and seals each frame: compresses it if that saves space, then encrypts
//! it. To read a range of a body, only the frames that overlap the range are decrypted and verified.
//!
//! The input to the encryption has two parts: one octet that names the codec, then the frame's data as
//! encoded by that codec.

use std::cell::RefCell;

use bytes::Bytes;
use sterna_storage_types::{Error, Result};
use zstd::bulk::{Compressor, Decompressor};

use super::keys::{BodyKey, FrameNumber, TAG_OCTETS};

/// Plaintext length of every frame except the last.
pub(crate) const FRAME_OCTETS: usize = 64 * 1024;
/// Octets that sealing adds to a frame: the codec octet and the authentication tag.
pub(crate) const FRAME_OVERHEAD_OCTETS: usize = 1 + TAG_OCTETS;
/// Length of the longest sealed frame.
pub(crate) const SEALED_FRAME_OCTETS: usize = FRAME_OCTETS + FRAME_OVERHEAD_OCTETS;

const RAW: u8 = 0;
const ZSTD: u8 = 1;
/// Mail is mostly text, for which the fastest level achieves most of the possible savings.
const ZSTD_LEVEL: i32 = 1;
/// Frames shorter than this are not compressed, because zstd's header would cost more than compression saves.
const COMPRESS_FROM_OCTETS: usize = 64;
/// After an incompressible frame, this many frames are stored uncompressed. Then compression is tried again.
const RAW_FRAMES_AFTER_MISS: u32 = 7;

thread_local! {
    static COMPRESSOR: RefCell<Compressor<'static>> =
        RefCell::new(Compressor::new(ZSTD_LEVEL).expect("level 1 is valid"));
    static DECOMPRESSOR: RefCell<Decompressor<'static>> =
        RefCell::new(Decompressor::new().expect("a decompressor without a dictionary is valid"));
    // Buffer for decrypted frames before decompression. Grows to the length of the longest frame so far.
    static OPENED: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Returns the number of frames in a body of `size` octets. There is always at least one frame, so that an
/// empty body is authenticated too.
pub(crate) fn frame_count(size: u64) -> usize {
    usize::try_from(size.div_ceil(FRAME_OCTETS as u64).max(1)).unwrap_or(usize::MAX)
}

/// Returns the plaintext length of frame `number` in a body of `size` octets.
pub(crate) fn plain_octets(size: u64, number: u32) -> usize {
    let start = u64::from(number) * FRAME_OCTETS as u64;
    size.saturating_sub(start).min(FRAME_OCTETS as u64) as usize
}

/// Compresses and encrypts the frames of one body, in order.
pub(crate) struct Sealer {
    key: BodyKey,
    next: u32,
    // Frames still to be stored raw before compression is tried again.
    raw_frames_left: u32,
}

impl Sealer {
    pub(crate) fn new(key: BodyKey) -> Self {
        Self { key, next: 0, raw_frames_left: 0 }
    }

    /// Appends the next frame to `out` and returns its sealed length. Every frame except the last must be
    /// [`FRAME_OCTETS`] long.
    pub(crate) fn seal(&mut self, plain: &[u8], last: bool, out: &mut Vec<u8>) -> u32 {
        debug_assert!(last || plain.len() == FRAME_OCTETS, "only the last frame may be short");
        let start = out.len();
        self.encode(plain, out);
        self.key.seal(FrameNumber { number: self.next, last }, out, start);
        self.next += 1;
        (out.len() - start) as u32
    }

    fn encode(&mut self, plain: &[u8], out: &mut Vec<u8>) {
        out.reserve(plain.len() + FRAME_OVERHEAD_OCTETS);
        if self.raw_frames_left > 0 {
            self.raw_frames_left -= 1;
        } else if compress(plain, out) {
            return;
        } else if plain.len() == FRAME_OCTETS {
            self.raw_frames_left = RAW_FRAMES_AFTER_MISS;
        }
        out.push(RAW);
        out.extend_from_slice(plain);
    }
}

/// Appends `plain` in compressed form if compression saves at least a sixteenth of its length; otherwise
/// leaves `out` unchanged.
fn compress(plain: &[u8], out: &mut Vec<u8>) -> bool {
    if plain.len() < COMPRESS_FROM_OCTETS {
        return false;
    }
    let start = out.len();
    out.push(ZSTD);
    out.resize(start + 1 + plain.len() - plain.len() / 16, 0);
    let length = COMPRESSOR.with_borrow_mut(|zstd| zstd.compress_to_buffer(plain, &mut out[start + 1..]));
    match length {
        Ok(length) => {
            out.truncate(start + 1 + length);
            true
        }
        Err(_) => {
            out.truncate(start);
            false
        }
    }
}

/// Decrypts and decompresses a frame whose plaintext is `plain_octets` long. Allocates at most `plain_octets`
/// for the result, even if the frame declares a larger size.
pub(crate) fn open(key: &BodyKey, frame: FrameNumber, sealed: &[u8], plain_octets: usize) -> Result<Bytes> {
    let wrong_length = || Error::Corrupt(format!("frame {} has a wrong length", frame.number).into());
    let length = sealed.len().checked_sub(TAG_OCTETS).ok_or_else(wrong_length)?;
    OPENED.with_borrow_mut(|opened| {
        if opened.len() < length {
            opened.resize(length, 0);
        }
        let opened = &mut opened[..length];
        key.open(frame, sealed, opened)?;
        match opened.split_first() {
            Some((&RAW, rest)) if rest.len() == plain_octets => Ok(Bytes::copy_from_slice(rest)),
            Some((&ZSTD, rest)) => {
                let mut plain = Vec::with_capacity(plain_octets);
                let written =
                    DECOMPRESSOR.with_borrow_mut(|zstd| zstd.decompress_to_buffer(rest, &mut plain));
                if written.is_ok() && plain.len() == plain_octets {
                    Ok(plain.into())
                } else {
                    Err(wrong_length())
                }
            }
            Some((&RAW, _)) => Err(wrong_length()),
            _ => Err(Error::Corrupt(format!("frame {} has an unknown codec", frame.number).into())),
        }
    })
}

/// Returns whether these are the octets that the key has sealed as this frame. Decompresses nothing.
pub(crate) fn is_authentic(key: &BodyKey, frame: FrameNumber, sealed: &[u8]) -> bool {
    let Some(length) = sealed.len().checked_sub(TAG_OCTETS) else { return false };
    OPENED.with_borrow_mut(|opened| {
        if opened.len() < length {
            opened.resize(length, 0);
        }
        key.open(frame, sealed, &mut opened[..length]).is_ok()
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use sterna_storage_types::BodyId;

    use super::*;
    use crate::encryption::keys::DomainKey;

    const BODY: BodyId = BodyId([9; 16]);

    fn seal_all(plain: &[u8]) -> (BodyKey, Vec<u8>, Vec<u32>) {
        let domain = DomainKey::random();
        let (key, wrapped) = domain.new_body_key(BODY);
        let mut sealer = Sealer::new(key);
        let mut out = Vec::new();
        let mut lengths = Vec::new();
        let count = frame_count(plain.len() as u64);
        for number in 0..count {
            let start = number * FRAME_OCTETS;
            let chunk = &plain[start..plain.len().min(start + FRAME_OCTETS)];
            lengths.push(sealer.seal(chunk, number + 1 == count, &mut out));
        }
        (domain.open_body_key(BODY, &wrapped).expect("the body key unwraps"), out, lengths)
    }

    fn open_all(key: &BodyKey, sealed: &[u8], lengths: &[u32], size: u64) -> Result<Vec<u8>> {
        let mut plain = Vec::new();
        let mut at = 0;
        for (number, length) in lengths.iter().enumerate() {
            let frame = FrameNumber { number: number as u32, last: number + 1 == lengths.len() };
            let end = at + *length as usize;
            plain.extend_from_slice(&open(key, frame, &sealed[at..end], plain_octets(size, frame.number))?);
            at = end;
        }
        Ok(plain)
    }

    fn octets() -> impl Strategy<Value = Vec<u8>> {
        prop_oneof![
            proptest::collection::vec(any::<u8>(), 0..2000),
            (proptest::collection::vec(any::<u8>(), 1..300), 0..1000usize)
                .prop_map(|(pattern, times)| pattern.repeat(times)),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn encrypted_frames_round_trip(plain in octets()) {
            let (key, sealed, lengths) = seal_all(&plain);
            prop_assert_eq!(open_all(&key, &sealed, &lengths, plain.len() as u64).expect("decrypts"), plain);
        }

        #[test]
        fn flipped_frame_bit_is_detected(plain in octets(), at in any::<prop::sample::Index>(), bit in 0..8u8) {
            let (key, mut sealed, lengths) = seal_all(&plain);
            let at = at.index(sealed.len());
            sealed[at] ^= 1 << bit;
            let opened = open_all(&key, &sealed, &lengths, plain.len() as u64);
            prop_assert!(matches!(opened, Err(Error::Corrupt(_))));
        }
    }

    #[test]
    fn frames_compress_text_but_not_noise() {
        let (_, sealed, _) = seal_all(&b"Received: from here by there\r\n".repeat(100));
        assert!(sealed.len() < 300);
        let noise: Vec<u8> = (0..FRAME_OCTETS * 3).map(|_| rand::random()).collect();
        let (_, sealed, lengths) = seal_all(&noise);
        assert_eq!(sealed.len(), noise.len() + lengths.len() * FRAME_OVERHEAD_OCTETS);
    }

    #[test]
    fn frame_with_wrong_length_is_corrupt() {
        let (key, sealed, _) = seal_all(&b"ab".repeat(500));
        let frame = FrameNumber { number: 0, last: true };
        for claimed in [999, 1001, 0] {
            assert!(matches!(open(&key, frame, &sealed, claimed), Err(Error::Corrupt(_))));
        }
    }
}
