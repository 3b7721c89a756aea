//! Sends one request to a filter and reads the reply, on a new connection each time.

use std::io;

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream};

use super::config::FilterAddress;

/// Maximum length of a filter's reply, in octets. Replies can be long, because rspamd lists every rule that
/// matches.
const FILTER_REPLY_OCTETS: u64 = 1 << 20;

/// How the filter recognizes the end of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestEnd {
    /// The request states its own length.
    Length,
    /// The sending side of the connection is closed.
    Close,
}

/// Sends a request and returns the whole reply, up to `FILTER_REPLY_OCTETS`. The caller must apply
/// a timeout.
pub(super) async fn exchange(
    address: &FilterAddress,
    request: &[Bytes],
    end: RequestEnd,
) -> io::Result<Vec<u8>> {
    match address {
        FilterAddress::Tcp(address) => transfer(TcpStream::connect(address).await?, request, end).await,
        FilterAddress::Unix(path) => transfer(UnixStream::connect(path).await?, request, end).await,
    }
}

async fn transfer(
    stream: impl AsyncRead + AsyncWrite,
    request: &[Bytes],
    end: RequestEnd,
) -> io::Result<Vec<u8>> {
    let (reader, mut writer) = tokio::io::split(stream);
    let write = async {
        for part in request {
            writer.write_all(part).await?;
        }
        if end == RequestEnd::Close { writer.shutdown().await } else { writer.flush().await }
    };
    let mut reply = Vec::new();
    let read = async { reader.take(FILTER_REPLY_OCTETS).read_to_end(&mut reply).await };
    let (written, read) = tokio::join!(write, read);
    // A filter that refuses a large message replies and closes the connection while the message is still
    // being sent. So a reply takes precedence over an I/O error.
    match (reply.is_empty(), written.and(read.map(drop))) {
        (true, Err(error)) => Err(error),
        (true, Ok(())) => Err(io::ErrorKind::UnexpectedEof.into()),
        (false, _) => Ok(reply),
    }
}

/// Creates the error for an answer that is not understood.
pub(super) fn invalid(answer: &[u8]) -> io::Error {
    let excerpt: String = String::from_utf8_lossy(answer).chars().take(100).collect();
    io::Error::new(io::ErrorKind::InvalidData, format!("unexpected answer {excerpt:?}"))
}
