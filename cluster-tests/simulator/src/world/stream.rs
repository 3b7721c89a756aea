//! TCP for the simulator's own clients and services.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::net::SocketAddrV4;
use std::task::Poll;

use anyhow::{Result, anyhow};

use super::handle::World;
use super::machine::MachineId;
use super::network::{EndId, Listener, Owner, Segment, TaskSocket};

/// A connection. Dropping it closes it.
pub(crate) struct Stream {
    world: World,
    end: EndId,
}

impl Stream {
    pub(crate) async fn connect(world: &World, from: MachineId, to: MachineId, port: u16) -> Result<Self> {
        let address = SocketAddrV4::new(world.machine(to).address, port);
        let end = world.state().network.connect(from, Owner::Task(TaskSocket::default()), address);
        let stream = Self { world: world.clone(), end };
        stream.wait(|socket| socket.is_connected.then_some(())).await?;
        Ok(stream)
    }

    /// Runs a task for each connection to a port. The task's error only ends its connection.
    pub(crate) fn serve<F>(world: &World, machine: MachineId, port: u16, serve: impl Fn(Self) -> F + 'static)
    where
        F: Future<Output = Result<()>> + 'static,
    {
        world.state().network.listeners.insert((machine, port), Listener::Task(VecDeque::new(), None));
        let inner = world.clone();
        world.spawn(async move {
            loop {
                let end = poll_fn(|context| {
                    let mut state = inner.state();
                    let Some(Listener::Task(waiting, waker)) =
                        state.network.listeners.get_mut(&(machine, port))
                    else {
                        unreachable!("services run on machines without processes")
                    };
                    *waker = Some(context.waker().clone());
                    waiting.pop_front().map_or(Poll::Pending, Poll::Ready)
                });
                let task = serve(Self { end: end.await, world: inner.clone() });
                inner.spawn(async { drop(task.await) });
            }
        });
    }

    /// Waits until `take` returns something. Fails if the connection ends before.
    async fn wait<T>(&self, mut take: impl FnMut(&mut TaskSocket) -> Option<T>) -> Result<T> {
        poll_fn(|context| {
            let mut state = self.world.state();
            let socket = state.network.task_socket(self.end);
            socket.waker = Some(context.waker().clone());
            match (take(socket), socket.errno) {
                (Some(taken), _) => Poll::Ready(Ok(taken)),
                (None, Some(errno)) => Poll::Ready(Err(anyhow!("{}", errno.kind()))),
                (None, None) if socket.has_ended => Poll::Ready(Err(anyhow!("connection closed"))),
                (None, None) => Poll::Pending,
            }
        })
        .await
    }

    pub(crate) fn peer(&self) -> MachineId {
        self.world.state().network.peer(self.end)
    }

    pub(crate) fn write(&self, data: impl Into<Vec<u8>>) {
        self.world.state().network.send(self.end, Segment::Data(data.into()));
    }

    pub(crate) async fn read(&self, octets: usize) -> Result<Vec<u8>> {
        self.wait(|socket| {
            (socket.received.len() >= octets).then(|| socket.received.drain(..octets).collect())
        })
        .await
    }

    /// Reads a line, without its end.
    pub(crate) async fn line(&self) -> Result<String> {
        self.wait(|socket| {
            let end = socket.received.iter().position(|octet| *octet == b'\n')?;
            let line = String::from_utf8_lossy(&socket.received[..end]).trim_end_matches('\r').to_owned();
            socket.received.drain(..=end);
            Some(line)
        })
        .await
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.world.state().network.close(self.end);
    }
}
