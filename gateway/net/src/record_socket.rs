//! The socket beneath a TLS session. rustls asks for at most 4 KiB at a time, so a full record would take five
//! system calls. Unlike a `BufReader`, this reader holds no buffer while the connection is idle.

use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// Maximum octets per read from the socket: a full TLS record with its header and its tag.
const RECORD_READ_OCTETS: usize = 16 * 1024 + 64;

/// A socket that is read in pieces of up to one TLS record.
#[derive(Debug)]
pub struct RecordSocket<S = TcpStream> {
    socket: S,
    /// What the last read has returned beyond the caller's buffer.
    rest: Bytes,
}

impl<S> RecordSocket<S> {
    /// Wraps a socket before its TLS handshake.
    pub fn new(socket: S) -> Self {
        Self { socket, rest: Bytes::new() }
    }

    pub(crate) fn socket(&self) -> &S {
        &self.socket
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for RecordSocket<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { socket, rest } = self.get_mut();
        if rest.is_empty() {
            let mut scratch = [const { MaybeUninit::uninit() }; RECORD_READ_OCTETS];
            let mut read = ReadBuf::uninit(&mut scratch);
            ready!(Pin::new(socket).poll_read(context, &mut read))?;
            let (wanted, more) = read.filled().split_at(read.filled().len().min(buffer.remaining()));
            buffer.put_slice(wanted);
            *rest = Bytes::copy_from_slice(more);
        } else if rest.len() > buffer.remaining() {
            let octets = buffer.remaining();
            buffer.put_slice(&rest[..octets]);
            rest.advance(octets);
        } else {
            buffer.put_slice(&std::mem::take(rest));
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for RecordSocket<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().socket).poll_write(context, data)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().socket).poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().socket).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().socket).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;

    use super::*;

    #[tokio::test]
    async fn short_reads_take_one_read_for_each_record() {
        let sent: Vec<u8> = (0..=250).cycle().take(4 * RECORD_READ_OCTETS).collect();
        let mut reader = RecordSocket::new(&sent[..]);
        let mut received = Vec::new();
        let mut reads = 0;
        let mut piece = [0; 4096];
        while received.len() < sent.len() {
            let unread = reader.socket.len();
            let octets = reader.read(&mut piece).await.expect("reads");
            assert!(octets > 0, "the stream has ended early");
            received.extend_from_slice(&piece[..octets]);
            reads += usize::from(reader.socket.len() < unread);
        }
        assert_eq!(received, sent);
        assert_eq!(reads, 4);
        assert_eq!(reader.read(&mut piece).await.expect("reads"), 0);
    }
}
