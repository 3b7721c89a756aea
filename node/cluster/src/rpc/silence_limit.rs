//! Detects a dead connection without pings of its own. The called node pings an idle connection, so the caller only has
//! to notice that these pings have stopped.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

/// A stream whose reads fail once nothing has arrived for `quiet` and then for `grace`. The latter begins when the
/// silence is noticed, so that a pause of the whole machine closes no connection.
pub(super) struct SilenceLimit<S> {
    stream: S,
    quiet: Duration,
    grace: Duration,
    heard: Instant,
    is_in_grace: bool,
    /// It is moved only when it has expired, not at each read.
    timer: Pin<Box<Sleep>>,
}

impl<S> SilenceLimit<S> {
    pub(super) fn new(stream: S, quiet: Duration, grace: Duration) -> Self {
        let timer = Box::pin(sleep(quiet));
        Self { stream, quiet, grace, heard: Instant::now(), is_in_grace: false, timer }
    }

    fn poll_limit(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            ready!(self.timer.as_mut().poll(context));
            if self.is_in_grace {
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "keep-alive timed out")));
            }
            let now = Instant::now();
            let due = self.heard + self.quiet;
            self.is_in_grace = due <= now;
            self.timer.as_mut().reset(if self.is_in_grace { now + self.grace } else { due });
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for SilenceLimit<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let read = Pin::new(&mut this.stream).poll_read(context, buffer);
        if read.is_pending() {
            return this.poll_limit(context);
        }
        this.heard = Instant::now();
        this.is_in_grace = false;
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for SilenceLimit<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(context, data)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}
