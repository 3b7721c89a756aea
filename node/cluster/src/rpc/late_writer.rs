//! Sends the header and the body of a call in one write. `h2` lets a body follow only once it has encoded the
//! header, and writes that header at once. Each write costs a packet and wakes the other node.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use sterna_storage_raft::SharedTask;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A stream on which each write first waits for the futures that are ready in the connection's task. Meanwhile
/// `h2` adds their frames to its buffer. No timer is involved.
pub(super) struct LateWriter<S> {
    stream: S,
    task: SharedTask,
    has_waited: bool,
}

impl<S> LateWriter<S> {
    pub(super) fn new(stream: S, task: SharedTask) -> Self {
        Self { stream, task, has_waited: false }
    }

    fn poll_turn(&mut self, context: &Context<'_>) -> Poll<()> {
        if std::mem::replace(&mut self.has_waited, true) {
            return Poll::Ready(());
        }
        let waker = context.waker().clone();
        self.task.add(async move { waker.wake() });
        Poll::Pending
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for LateWriter<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for LateWriter<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(data)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        ready!(this.poll_turn(context));
        let written = Pin::new(&mut this.stream).poll_write_vectored(context, pieces);
        this.has_waited = written.is_pending();
        written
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
