//! Compression of a connection in both directions with DEFLATE (RFC 4978, RFC 1951). The compressor takes
//! about 300 KiB, so it exists only while there is something to send. It is dropped when the connection waits
//! for input, and the next write creates a new one. The peer does not notice this, because the output of a
//! new compressor does not refer to earlier data.

use std::io;

use bytes::{Buf as _, BytesMut};
use flate2::{Compress, Compression, Decompress, FlushCompress, FlushDecompress};

/// Number of octets that are decompressed or compressed in one step.
const STEP_OCTETS: usize = 16 * 1024;

/// The last four octets of a flush: the lengths of an empty stored block (RFC 1951 §3.2.4).
const FLUSH_END: u32 = 0x0000_ffff;

/// Compression state of a connection.
#[derive(Debug)]
pub(super) struct Deflate {
    inflate: Decompress,
    compress: Option<Compress>,
    /// Octets from the peer that were not decompressed yet.
    pub(super) received: BytesMut,
    /// Whether the decompressor may have more output even without further input.
    has_more: bool,
    /// The last four octets that the decompressor has taken.
    tail: u32,
    /// Whether the peer has sent its final block.
    has_final_block: bool,
    /// Whether compression has ended, except for the rest of the peer's last flush.
    pub(super) is_ending: bool,
}

impl Deflate {
    /// Creates the state. `received` contains compressed octets that have already arrived.
    pub(super) fn new(received: BytesMut) -> Self {
        Self {
            inflate: Decompress::new(false),
            compress: None,
            received,
            has_more: false,
            tail: 0,
            has_final_block: false,
            is_ending: false,
        }
    }

    /// Frees the compressor until the next write.
    pub(super) fn rest(&mut self) {
        self.compress = None;
    }

    /// Decompresses up to [`STEP_OCTETS`] into `input`. Returns 0 if more octets from the peer are needed.
    pub(super) fn inflate(&mut self, input: &mut BytesMut) -> io::Result<usize> {
        while self.has_more || !self.received.is_empty() {
            if self.has_final_block {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "the compressed stream has ended"));
            }
            // A step stops at the end of a flush, because uncompressed text may follow.
            let mut tail = self.tail;
            let flush = self.received.iter().position(|octet| {
                tail = shifted(tail, octet);
                tail == FLUSH_END
            });
            let before = self.received.len();
            let given = self.step(flush.map_or(before, |last| last + 1), input)?;
            if given > 0 || self.received.len() == before {
                return Ok(given);
            }
        }
        Ok(0)
    }

    /// Decompresses at most `octets` of the received octets. Returns the length of the output.
    fn step(&mut self, octets: usize, input: &mut BytesMut) -> io::Result<usize> {
        let mut step = [0; STEP_OCTETS];
        let taken = self.inflate.total_in();
        let given = self.inflate.total_out();
        let status = self.inflate.decompress(&self.received[..octets], &mut step, FlushDecompress::Sync);
        let status = status.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        let taken = (self.inflate.total_in() - taken) as usize;
        let given = (self.inflate.total_out() - given) as usize;
        self.tail = self.received[taken.saturating_sub(4)..taken].iter().fold(self.tail, shifted);
        self.received.advance(taken);
        self.has_final_block = status == flate2::Status::StreamEnd;
        self.has_more = given == STEP_OCTETS && !self.has_final_block;
        input.extend_from_slice(&step[..given]);
        Ok(given)
    }

    /// Skips the rest of the peer's compressed stream, which may end with a flush, a final block or both.
    /// Returns whether `received` now begins with uncompressed text.
    pub(super) fn skip_end(&mut self) -> io::Result<bool> {
        while !self.has_final_block {
            // What remains of a flush has a control character in any four octets; a command has none.
            let Some(next) = self.received.first_chunk::<4>() else { return Ok(false) };
            if next.iter().all(|octet| matches!(octet, b' '..=b'~')) {
                break;
            }
            let before = self.received.len();
            let given = self.step(1, &mut BytesMut::new())?;
            if given > 0 || self.received.len() == before && !self.has_final_block {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    "the compressed stream has not ended",
                ));
            }
        }
        Ok(!self.received.is_empty())
    }

    /// Compresses octets from the start of `rest` into the returned buffer, and flushes at the end of `rest`.
    /// Returns `None` once everything is compressed and flushed.
    pub(super) fn deflate(
        &mut self,
        rest: &mut &[u8],
        is_complete: &mut bool,
    ) -> io::Result<Option<Vec<u8>>> {
        if *is_complete {
            return Ok(None);
        }
        let compress = self.compress.get_or_insert_with(|| Compress::new(Compression::fast(), false));
        let mut out = Vec::with_capacity(STEP_OCTETS);
        let before = compress.total_in();
        compress.compress_vec(rest, &mut out, FlushCompress::Sync).map_err(io::Error::other)?;
        *rest = &rest[(compress.total_in() - before) as usize..];
        // A full buffer means that the flush has not ended yet.
        *is_complete = rest.is_empty() && out.len() < out.capacity();
        Ok(Some(out))
    }
}

fn shifted(tail: u32, octet: &u8) -> u32 {
    tail << 8 | u32::from(*octet)
}

/// Returns `text` as the final block of a flushed stream. The block is stored, so no octet follows the text.
pub(super) fn final_block(text: &[u8]) -> io::Result<Vec<u8>> {
    let length = u16::try_from(text.len()).map_err(io::Error::other)?;
    Ok([&[1][..], &length.to_le_bytes(), &(!length).to_le_bytes(), text].concat())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn compressed(sender: &mut Deflate, text: &[u8]) -> Vec<u8> {
        let mut rest = text;
        let mut is_complete = false;
        let mut all = Vec::new();
        while let Some(part) = sender.deflate(&mut rest, &mut is_complete).expect("compresses") {
            all.extend(part);
        }
        all
    }

    proptest! {
        #[test]
        fn flushed_text_arrives_whole(
            texts in prop::collection::vec((0usize..60_000, any::<u8>(), any::<bool>()), 1..5), piece in 1usize..5_000
        ) {
            let mut sender = Deflate::new(BytesMut::new());
            let mut receiver = Deflate::new(BytesMut::new());
            for (length, seed, rests) in texts {
                let text: Vec<u8> = (0..length).map(|at| (at * at / 7 * usize::from(seed)) as u8).collect();
                let mut input = BytesMut::new();
                for part in compressed(&mut sender, &text).chunks(piece) {
                    receiver.received.extend_from_slice(part);
                    while receiver.inflate(&mut input).expect("valid") > 0 {}
                }
                prop_assert!(input == text);
                if rests { sender.rest() }
            }
        }
    }

    #[test]
    fn bomb_is_decompressed_in_steps() {
        let bomb = compressed(&mut Deflate::new(BytesMut::new()), &vec![0; 10 << 20]);
        let mut receiver = Deflate::new(BytesMut::from(&bomb[..]));
        let mut input = BytesMut::new();
        assert_eq!(receiver.inflate(&mut input).expect("valid"), STEP_OCTETS);
        assert!(Deflate::new(BytesMut::from(&b"a NOOP\r\n"[..])).inflate(&mut input).is_err());
    }
}
