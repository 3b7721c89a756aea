//! Reserves the memory of the message that a WebSocket is receiving.
//!
//! The WebSocket library buffers a whole message, and never shrinks its buffer. This reader stands between it
//! and the connection. It reads no further than the end of a frame, so that the library can be replaced after a
//! long message without losing input.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use sterna_gateway_net::budget::{Budget, Exhausted, Reservation};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::protocol::request_budget::JMAP_WAIT;

/// Length up to which a message needs no reservation, in octets. Nearly all requests are shorter.
const UNRESERVED_MESSAGE_OCTETS: usize = 16 << 10;
/// Length of the longest header of a frame (RFC 6455 §5.2).
const HEADER_OCTETS: usize = 14;

/// The position in the client's frames.
#[derive(Default)]
struct Frames {
    /// The part of the next frame's header that has arrived.
    header: Vec<u8>,
    payload_left: u64,
    is_control: bool,
}

impl Frames {
    /// Returns how many octets are missing from the present header or payload. It is never 0.
    fn missing(&self) -> u64 {
        match self.payload_left {
            0 => (self.header_length() - self.header.len()) as u64,
            left => left,
        }
    }

    fn length_octets(&self) -> usize {
        match self.header.get(1).map(|second| second & 0x7f) {
            Some(126) => 2,
            Some(127) => 8,
            _ => 0,
        }
    }

    fn header_length(&self) -> usize {
        let is_masked = self.header.get(1).is_some_and(|second| second & 0x80 != 0);
        2 + self.length_octets() + if is_masked { 4 } else { 0 }
    }

    /// Moves past at most [`Self::missing`] octets. Returns how many of them belong to a message.
    fn advance(&mut self, octets: &[u8]) -> usize {
        if self.payload_left > 0 {
            self.payload_left -= octets.len() as u64;
            return if self.is_control { 0 } else { octets.len() };
        }
        self.header.reserve_exact(HEADER_OCTETS - self.header.len());
        self.header.extend_from_slice(octets);
        if self.header.len() == self.header_length() {
            self.is_control = self.header[0] & 0x08 != 0;
            self.payload_left = match &self.header[2..2 + self.length_octets()] {
                [] => u64::from(self.header[1] & 0x7f),
                long => long.iter().fold(0, |length, octet| (length << 8) | u64::from(*octet)),
            };
            self.header.clear();
        }
        0
    }
}

/// A connection whose reads wait for memory. They fail with `OutOfMemory` if it does not become free in time.
pub(super) struct SocketReader<S> {
    stream: S,
    budget: Budget,
    frames: Frames,
    /// The part of the present message that has arrived.
    message_octets: usize,
    /// `None` while `growing` has it.
    held: Option<Reservation>,
    growing: Option<BoxFuture<'static, Result<Reservation, Exhausted>>>,
}

impl<S> SocketReader<S> {
    pub(super) fn new(stream: S, budget: Budget) -> Self {
        Self { stream, budget, frames: Frames::default(), message_octets: 0, held: None, growing: None }
    }

    /// Returns whether the library has enlarged its buffer for the present message.
    pub(super) fn is_message_long(&self) -> bool {
        self.message_octets > UNRESERVED_MESSAGE_OCTETS
    }

    /// Releases the memory of a message that has been handled.
    pub(super) fn end_message(&mut self) {
        self.message_octets = 0;
        self.held = None;
    }

    /// Reserves memory for a message of this length.
    fn poll_reserve(&mut self, context: &mut Context<'_>, message_octets: usize) -> Poll<io::Result<()>> {
        // The library has the frame, and a copy of the earlier frames.
        let wanted = if message_octets > UNRESERVED_MESSAGE_OCTETS { 2 * message_octets } else { 0 };
        loop {
            if let Some(growing) = &mut self.growing {
                let grown = ready!(growing.poll_unpin(context));
                self.growing = None;
                self.held = Some(grown.map_err(|error| io::Error::new(io::ErrorKind::OutOfMemory, error))?);
            }
            if self.held.as_ref().map_or(0, Reservation::octets) >= wanted {
                return Poll::Ready(Ok(()));
            }
            let mut held = self.held.take().unwrap_or_else(|| self.budget.empty_reservation());
            self.growing = Some(async move { held.grow_to(wanted, JMAP_WAIT).await.map(|()| held) }.boxed());
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for SocketReader<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let missing = usize::try_from(this.frames.missing()).unwrap_or(usize::MAX);
        let most = missing.min(buffer.remaining()).min(UNRESERVED_MESSAGE_OCTETS);
        if this.frames.payload_left > 0 && !this.frames.is_control {
            ready!(this.poll_reserve(context, this.message_octets + most))?;
        }
        let mut part = ReadBuf::new(buffer.initialize_unfilled_to(most));
        ready!(Pin::new(&mut this.stream).poll_read(context, &mut part))?;
        let length = part.filled().len();
        this.message_octets += this.frames.advance(part.filled());
        buffer.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for SocketReader<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, octets: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(context, octets)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt as _;

    use super::*;

    #[tokio::test]
    async fn reads_end_with_frames_and_reserve_memory() {
        const TOTAL: usize = 1 << 20;
        let mask = [0; 4];
        let ping = [&[0x89, 0x81][..], &mask, b"x"].concat();
        let short = [&[0x01, 0xfe, 1, 0][..], &mask, &[b'x'; 256]].concat();
        let long = [&[0x80, 0xff][..], &(1u64 << 16).to_be_bytes(), &mask, &vec![b'x'; 1 << 16]].concat();
        let input = [&short[..], &ping, &long, &ping].concat();
        let budget = Budget::new(TOTAL);
        let mut reader = SocketReader::new(&input[..], budget.clone());
        let mut buffer = vec![0; TOTAL];
        for frame in [&short, &ping, &long] {
            let mut length = 0;
            while length < frame.len() {
                length += reader.read(&mut buffer).await.expect("read");
            }
            assert_eq!(length, frame.len());
        }
        assert!(reader.is_message_long());
        assert_eq!(TOTAL - budget.available_octets(), 129 << 10);
        reader.end_message();
        assert_eq!(budget.available_octets(), TOTAL);
    }
}
