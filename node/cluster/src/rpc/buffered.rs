//! The buffer between a socket and TLS.

use tokio::io::{AsyncRead, BufReader};

/// Size of the buffer, in octets.
const READ_BUFFER_OCTETS: usize = 32 << 10;

/// Adds the buffer to a socket. rustls asks for only 4 KiB at a time, and message bodies pass between the nodes.
pub(crate) fn buffered<S: AsyncRead>(socket: S) -> BufReader<S> {
    BufReader::with_capacity(READ_BUFFER_OCTETS, socket)
}
