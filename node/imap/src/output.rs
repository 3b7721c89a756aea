//! Buffers the responses of a command and sends them in large writes. A client that does not read blocks only
//! its own command, until the write timeout closes the connection.

use std::io;
use std::time::Duration;

use sterna_gateway_net::Connection;

/// Output buffer of an IMAP command, in octets: one TLS record.
pub(crate) const IMAP_OUTPUT_OCTETS: usize = 16 * 1024;
/// Output buffer of a FETCH that reads bodies ahead, in octets. It is larger than usual, because one write to
/// the socket costs about as much as opening one body.
pub(crate) const IMAP_BULK_OUTPUT_OCTETS: usize = 64 * 1024;

/// Buffered writer to the client.
pub(crate) struct Output<'c> {
    connection: &'c mut Connection,
    timeout: Duration,
    /// The buffer is sent when it contains this many octets.
    write_octets: usize,
    /// Octets not sent yet.
    pub buffer: &'c mut Vec<u8>,
}

impl<'c> Output<'c> {
    /// Writes the contents of `buffer` to `connection`. A write fails if the client accepts nothing for
    /// `timeout`.
    pub(crate) fn new(connection: &'c mut Connection, buffer: &'c mut Vec<u8>, timeout: Duration) -> Self {
        Self { connection, timeout, write_octets: IMAP_OUTPUT_OCTETS, buffer }
    }

    /// Switches to fewer and larger writes. The caller must hold memory from the node's budget until
    /// [`Self::end_large_writes`], so that stalled clients cannot keep many large buffers.
    pub(crate) fn begin_large_writes(&mut self) {
        self.write_octets = IMAP_BULK_OUTPUT_OCTETS;
    }

    /// Returns to the usual size of writes and of the buffer.
    pub(crate) async fn end_large_writes(&mut self) -> io::Result<()> {
        self.write_octets = IMAP_OUTPUT_OCTETS;
        self.drain().await?;
        self.buffer.shrink_to(self.write_octets * 2);
        Ok(())
    }

    /// Sends the buffer if it is large enough. Call this method between responses, or between the pieces of a
    /// large response.
    pub(crate) async fn drain(&mut self) -> io::Result<()> {
        if self.is_full() { self.flush().await } else { Ok(()) }
    }

    /// Returns whether the buffer is large enough to be sent. In a tight loop this is cheaper than
    /// [`Self::drain`].
    pub(crate) fn is_full(&self) -> bool {
        self.buffer.len() >= self.write_octets
    }

    /// Sends the whole buffer.
    pub(crate) async fn flush(&mut self) -> io::Result<()> {
        let sent = match self.buffer.is_empty() {
            true => Ok(()),
            false => self.connection.write(self.buffer, self.timeout).await,
        };
        self.buffer.clear();
        // One large literal must not leave a large buffer behind.
        self.buffer.shrink_to(self.write_octets * 2);
        sent
    }

    /// Sends a large piece without copying it. A small piece is added to the buffer.
    pub(crate) async fn send(&mut self, octets: &[u8]) -> io::Result<()> {
        if octets.len() < IMAP_OUTPUT_OCTETS {
            self.buffer.extend_from_slice(octets);
            return self.drain().await;
        }
        self.flush().await?;
        self.connection.write(octets, self.timeout).await
    }
}
