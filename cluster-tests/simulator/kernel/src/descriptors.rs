//! The simulated objects behind file descriptors: sockets, event counters and epoll instances.

use std::collections::{BTreeMap, VecDeque};
use std::net::{Ipv4Addr, SocketAddrV4};

use crate::call::Stop;

/// Simulated descriptors begin here, above those of real files.
pub(crate) const FIRST_DESCRIPTOR: i32 = 100_000;
/// Octets that a socket can send before the other end's machine has received any.
const WINDOW_OCTETS: usize = 1 << 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum State {
    New,
    /// With the connections that wait for `accept`.
    Listening(VecDeque<u64>),
    Connecting,
    Connected,
    /// One end of a `socketpair`, with the other end.
    Paired(u64),
    /// A UDP socket, with the datagrams that wait and their senders.
    Datagrams(VecDeque<(SocketAddrV4, Vec<u8>)>),
}

#[derive(Debug)]
pub(crate) struct Socket {
    pub(crate) state: State,
    pub(crate) local: SocketAddrV4,
    pub(crate) peer: Option<SocketAddrV4>,
    pub(crate) received: VecDeque<u8>,
    pub(crate) window: usize,
    /// The other end sends no more.
    pub(crate) has_ended: bool,
    /// This end sends no more.
    pub(crate) is_shut: bool,
    pub(crate) errno: Option<i32>,
}

impl Socket {
    pub(crate) fn new(state: State) -> Self {
        Self {
            state,
            local: SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0),
            peer: None,
            received: VecDeque::new(),
            window: WINDOW_OCTETS,
            has_ended: false,
            is_shut: false,
            errno: None,
        }
    }
}

/// An epoll instance. All its registrations are edge-triggered, as those of mio are.
#[derive(Debug, Default)]
pub(crate) struct Poller {
    /// The events and the token of each registered object.
    pub(crate) interests: BTreeMap<u64, (u32, u64)>,
    /// The objects that have changed since they were last reported.
    pub(crate) changed: VecDeque<u64>,
}

#[derive(Debug)]
pub(crate) enum Kind {
    Socket(Socket),
    Counter(u64),
    Poller(Poller),
}

#[derive(Debug)]
pub(crate) struct Object {
    pub(crate) kind: Kind,
    pub(crate) is_blocking: bool,
    /// The pollers at which it is registered.
    pub(crate) pollers: Vec<u64>,
    descriptors: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Descriptors {
    /// The object of each descriptor. Descriptors are not used again.
    open: BTreeMap<i32, u64>,
    pub(crate) objects: BTreeMap<u64, Object>,
    last_object: u64,
    descriptors: i32,
}

impl Descriptors {
    /// Adds an object without a descriptor.
    pub(crate) fn insert(&mut self, id: u64, kind: Kind) {
        self.objects.insert(id, Object { kind, is_blocking: true, pollers: Vec::new(), descriptors: 0 });
    }

    /// Adds an object with a new id, and returns that.
    pub(crate) fn create(&mut self, kind: Kind) -> u64 {
        self.last_object += 1;
        self.insert(self.last_object, kind);
        self.last_object
    }

    /// Returns a new descriptor for an object. `O_NONBLOCK` in the flags applies to all its descriptors.
    pub(crate) fn open(&mut self, id: u64, flags: i32) -> i64 {
        let object = self.objects.get_mut(&id).expect("an existing object");
        object.descriptors += 1;
        object.is_blocking &= flags & libc::O_NONBLOCK == 0;
        self.descriptors += 1;
        self.open.insert(FIRST_DESCRIPTOR + self.descriptors, id);
        (FIRST_DESCRIPTOR + self.descriptors).into()
    }

    /// Closes a descriptor. Returns its object if it was the last one.
    pub(crate) fn close(&mut self, descriptor: i32) -> Result<Option<(u64, Object)>, Stop> {
        let (id, object) = self.object(descriptor)?;
        object.descriptors -= 1;
        let is_last = object.descriptors == 0;
        self.open.remove(&descriptor);
        Ok(is_last.then(|| self.objects.remove_entry(&id)).flatten())
    }

    pub(crate) fn object(&mut self, descriptor: i32) -> Result<(u64, &mut Object), Stop> {
        let id = *self.open.get(&descriptor).ok_or(Stop::Error(libc::EBADF))?;
        Ok((id, self.objects.get_mut(&id).expect("an open object")))
    }

    /// Returns the socket with this id, unless it is closed.
    pub(crate) fn socket_by_id(&mut self, id: u64) -> Option<&mut Socket> {
        match &mut self.objects.get_mut(&id)?.kind {
            Kind::Socket(socket) => Some(socket),
            _ => None,
        }
    }

    pub(crate) fn socket(&mut self, descriptor: i32) -> Result<(u64, &mut Socket), Stop> {
        let id = self.object(descriptor)?.0;
        Ok((id, self.socket_by_id(id).ok_or(Stop::Error(libc::ENOTSOCK))?))
    }

    pub(crate) fn poller_by_id(&mut self, id: u64) -> Option<&mut Poller> {
        match &mut self.objects.get_mut(&id)?.kind {
            Kind::Poller(poller) => Some(poller),
            _ => None,
        }
    }
}
