//! The socket of the test double, and what a test can do with its database.

use std::io::{BufReader, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Instant;

use parking_lot::Mutex;

use crate::control::Control;
use crate::counters::Counters;
use crate::protocol::{self, Commit, Mutation, Pairs};
use crate::store::{Caller, Store};

/// A running test double. Dropping it closes its socket.
pub struct Server {
    store: Arc<Mutex<Store>>,
    sockets: Arc<Mutex<Sockets>>,
}

#[derive(Default)]
struct Sockets {
    address: Option<SocketAddr>,
    connections: Vec<TcpStream>,
    accepted: usize,
}

impl Server {
    /// Creates an empty database, which does not listen yet.
    pub(crate) fn new() -> Self {
        Self { store: Arc::new(Mutex::new(Store::new())), sockets: Arc::default() }
    }

    /// Creates an empty database that listens at this address.
    pub fn listening_at(address: SocketAddr) -> Self {
        let server = Self::new();
        server.listen_at(address);
        server
    }

    /// Listens at a new port, and no longer at the former one.
    pub(crate) fn listen(&self) -> SocketAddr {
        self.listen_at((Ipv4Addr::LOCALHOST, 0).into())
    }

    fn listen_at(&self, address: SocketAddr) -> SocketAddr {
        let listener = TcpListener::bind(address).expect("a free port");
        let address = listener.local_addr().expect("bound");
        self.replace_address(Some(address));
        let store = self.store.clone();
        let sockets = self.sockets.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let mut sockets = sockets.lock();
                if sockets.address != Some(address) {
                    return;
                }
                sockets.connections.extend(stream.try_clone());
                sockets.accepted += 1;
                let number = sockets.accepted;
                let store = store.clone();
                thread::spawn(move || serve(stream, number, &store));
            }
        });
        address
    }

    fn replace_address(&self, address: Option<SocketAddr>) {
        let former = std::mem::replace(&mut self.sockets.lock().address, address);
        self.disconnect();
        // A connection wakes the former listener, which then ends.
        drop(former.map(TcpStream::connect));
    }

    fn disconnect(&self) {
        for connection in self.sockets.lock().connections.drain(..) {
            // The client may have closed it.
            let _ = connection.shutdown(Shutdown::Both);
        }
    }

    /// Replaces the faults. `control.rs` lists the settings.
    pub fn set_faults(&self, settings: &str) {
        let mut store = self.store.lock();
        store.control = Control::parse(settings).expect("known settings");
        store.work();
    }

    /// Acts like a recovery: commits in flight get an unknown result, and all transactions are too old.
    pub fn recover(&self) {
        self.store.lock().history.recover();
        self.disconnect();
    }

    /// Returns all keys and values.
    pub fn pairs(&self) -> Pairs {
        let store = self.store.lock();
        store
            .history
            .pairs(i64::MAX, (b"", b"\xff"))
            .map(|(key, value)| (key.to_vec(), value.to_vec()))
            .collect()
    }

    /// Begins to record all writes, for [`Self::writes_after`].
    pub fn record_writes(&self) {
        self.store.lock().history.recorded = Some(Vec::new());
    }

    /// Returns the recorded writes after the first `count`: each key with its new value, or `None` if it was cleared.
    pub fn writes_after(&self, count: usize) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        let store = self.store.lock();
        let writes = &store.history.recorded.as_ref().expect("recorded writes")[count..];
        writes.iter().map(|(key, value)| (key.clone(), value.as_deref().map(Vec::from))).collect()
    }

    /// Stores keys and values.
    pub fn load(&self, pairs: Pairs) {
        let history = &mut self.store.lock().history;
        let mutations = pairs.into_iter().map(|(key, value)| Mutation::Set(key, value)).collect();
        let version = history.next_version();
        history.apply(version, 0, Commit { mutations, ..Commit::default() });
    }

    /// Resets the counters, and splits the stored keys into this many ranges of equal size.
    pub fn reset_counters(&self, ranges: usize) {
        let counters = Counters::for_ranges(&self.pairs(), ranges);
        self.store.lock().counters = counters;
    }

    /// Returns the counters.
    pub fn counters(&self) -> Counters {
        self.store.lock().counters.clone()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.replace_address(None);
    }
}

fn serve(stream: TcpStream, connection: usize, store: &Mutex<Store>) {
    let Ok(mut writer) = stream.set_nodelay(true).and_then(|()| stream.try_clone()) else { return };
    let (frames, due) = mpsc::channel::<(Instant, Vec<u8>)>();
    thread::spawn(move || {
        due.into_iter().try_for_each(|(at, frame)| {
            #[expect(clippy::disallowed_methods, reason = "the sleep is the delay of the network")]
            thread::sleep(at.saturating_duration_since(Instant::now()));
            writer.write_all(&frame)
        })
    });
    let mut reader = BufReader::new(stream);
    while let Ok((number, request)) = protocol::read_frame(&mut reader) {
        let mut store = store.lock();
        store.receive(Caller { id: (connection, number), frames: frames.clone() }, request);
        if reader.buffer().is_empty() {
            store.work();
        }
    }
    store.lock().forget(|(of, _)| of == connection);
}
