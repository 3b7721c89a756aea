//! TCP between machines. Segments keep their order, and are retransmitted with backoff while their link is cut.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddrV4;
use std::task::Waker;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use rustix::io::Errno;
use sterna_simulator_wire::{Input, Octets};

use super::events::Events;
use super::machine::{Machine, MachineId};
use super::process::ProcessId;

/// Linux's first retransmission timeout, and its limit.
const FIRST_RETRY: Duration = Duration::from_millis(200);
const LONGEST_RETRY: Duration = Duration::from_secs(120);
const RETRIES: u32 = 15;
/// Segments that pass while their acknowledgements cannot return.
const CONGESTION_WINDOW: u32 = 10;
/// A sender's window is reopened in steps of this size, which saves it a turn for each segment.
const WINDOW_STEP_OCTETS: usize = 1 << 18;
/// Accepted sockets have this bit in their number, and those that a process creates do not.
const ACCEPTED: u64 = 1 << 40;

/// A connection, and 0 for the end that has connected or 1 for the other.
pub(super) type EndId = (u64, usize);

pub(super) enum Event {
    Wake(Waker),
    Turn(ProcessId),
    /// The first segment that this end has sent is due.
    Arrival(EndId),
    Input(ProcessId, Input),
}

#[derive(Debug)]
pub(super) enum Segment {
    Connect(u16),
    Accept,
    Data(Vec<u8>),
    End,
    Reset(Errno),
}

/// The socket of a task in the simulator.
#[derive(Default)]
pub(super) struct TaskSocket {
    pub(super) received: Vec<u8>,
    pub(super) is_connected: bool,
    pub(super) has_ended: bool,
    pub(super) errno: Option<Errno>,
    pub(super) waker: Option<Waker>,
}

pub(super) enum Owner {
    Process(ProcessId, u64),
    Task(TaskSocket),
    /// Closed, or not accepted yet.
    None,
}

pub(super) enum Listener {
    Process(ProcessId),
    /// With the connections that wait for the task.
    Task(VecDeque<EndId>, Option<Waker>),
}

struct End {
    machine: MachineId,
    owner: Owner,
    /// The segments that it has sent, with the earliest time of their arrival.
    sent: VecDeque<(Duration, Segment)>,
    retries: u32,
    unacknowledged_segments: u32,
    arrived_octets: usize,
}

struct Connection {
    ends: [End; 2],
    delay: Duration,
}

/// What faults have done to the packets from one machine to another.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Link {
    /// The number of faults that cut it.
    pub(crate) cuts: u32,
    pub(crate) delay: Duration,
}

pub(super) struct Network {
    pub(super) events: Events<Event>,
    pub(super) machines: Vec<Machine>,
    pub(super) links: BTreeMap<(MachineId, MachineId), Link>,
    pub(super) listeners: BTreeMap<(MachineId, u16), Listener>,
    /// Inputs that the network has for processes, each with the end that an incoming connection adds.
    pub(super) inputs: Vec<(ProcessId, Input, Option<EndId>)>,
    /// The delay between two sites.
    distance: Duration,
    connections: BTreeMap<u64, Connection>,
    last_connection: u64,
    random: StdRng,
}

impl Network {
    pub(super) fn new(seed: u64, distance: Duration) -> Self {
        Self {
            events: Events::new(),
            machines: Vec::new(),
            links: BTreeMap::new(),
            listeners: BTreeMap::new(),
            inputs: Vec::new(),
            distance,
            connections: BTreeMap::new(),
            last_connection: 0,
            random: StdRng::seed_from_u64(seed),
        }
    }

    pub(super) fn machine_at(&self, address: SocketAddrV4) -> Option<MachineId> {
        self.machines.iter().position(|machine| machine.address == *address.ip()).map(MachineId)
    }

    pub(super) fn passes(&self, from: MachineId, to: MachineId) -> bool {
        self.machines[to.0].has_power && self.links.get(&(from, to)).is_none_or(|link| link.cuts == 0)
    }

    pub(super) fn delay(&mut self, from: MachineId, to: MachineId) -> Duration {
        let is_far = self.machines[from.0].site != self.machines[to.0].site;
        let fault = self.links.get(&(from, to)).map_or(Duration::ZERO, |link| link.delay);
        Duration::from_micros(self.random.random_range(50..500)) + self.distance * u32::from(is_far) + fault
    }

    fn end(&mut self, (connection, side): EndId) -> Option<&mut End> {
        self.connections.get_mut(&connection).map(|connection| &mut connection.ends[side])
    }

    /// Returns the machine at the other end.
    pub(super) fn peer(&self, (connection, side): EndId) -> MachineId {
        self.connections[&connection].ends[1 - side].machine
    }

    pub(super) fn task_socket(&mut self, id: EndId) -> &mut TaskSocket {
        match self.end(id).map(|end| &mut end.owner) {
            Some(Owner::Task(socket)) => socket,
            _ => unreachable!("a task keeps its socket until it drops the stream"),
        }
    }

    /// Begins a connection. An address without a machine refuses it.
    pub(super) fn connect(&mut self, from: MachineId, owner: Owner, to: SocketAddrV4) -> EndId {
        let (target, port) = self.machine_at(to).map_or((from, 0), |machine| (machine, to.port()));
        let ends = [(from, owner), (target, Owner::None)].map(|(machine, owner)| End {
            machine,
            owner,
            sent: VecDeque::new(),
            retries: 0,
            unacknowledged_segments: 0,
            arrived_octets: 0,
        });
        self.last_connection += 1;
        self.connections.insert(self.last_connection, Connection { ends, delay: Duration::ZERO });
        self.send((self.last_connection, 0), Segment::Connect(port));
        (self.last_connection, 0)
    }

    pub(super) fn send(&mut self, id: EndId, segment: Segment) {
        let Some(connection) = self.connections.get(&id.0) else { return };
        let [from, to] = [id.1, 1 - id.1].map(|side| connection.ends[side].machine);
        let due = self.events.now + connection.delay + self.delay(from, to);
        let sent = &mut self.end(id).expect("exists").sent;
        sent.push_back((due, segment));
        if sent.len() == 1 {
            self.events.add(due, Event::Arrival(id));
        }
    }

    /// Closes an end. Without power it sends nothing more, so the other end does not learn of it.
    pub(super) fn close(&mut self, id: EndId) {
        let Some(end) = self.end(id) else { return };
        end.owner = Owner::None;
        self.send(id, Segment::End);
    }

    /// Drops what a machine has not sent yet.
    pub(super) fn cut_power(&mut self, machine: MachineId) {
        self.machines[machine.0].has_power = false;
        let ends = self.connections.values_mut().flat_map(|connection| &mut connection.ends);
        ends.filter(|end| end.machine == machine).for_each(|end| end.sent.clear());
    }

    /// Delivers the segments of an end that are due.
    pub(super) fn arrive(&mut self, id: EndId) {
        let now = self.events.now;
        while let Some(connection) = self.connections.get(&id.0) {
            let [from, to] = [id.1, 1 - id.1].map(|side| connection.ends[side].machine);
            let passes = self.passes(from, to);
            let is_acknowledged = self.passes(to, from);
            let end = self.end(id).expect("exists");
            match end.sent.front() {
                None => break,
                Some((due, _)) if *due > now => {
                    let due = *due;
                    self.events.add(due, Event::Arrival(id));
                    return;
                }
                Some(_) if passes && (is_acknowledged || end.unacknowledged_segments < CONGESTION_WINDOW) => {
                }
                Some(_) => return self.retry(id),
            }
            end.retries = 0;
            end.unacknowledged_segments = if is_acknowledged { 0 } else { end.unacknowledged_segments + 1 };
            let (_, segment) = end.sent.pop_front().expect("a segment");
            self.receive((id.0, 1 - id.1), segment);
        }
        let is_over = |end: &End| matches!(end.owner, Owner::None) && end.sent.is_empty();
        if self.connections.get(&id.0).is_some_and(|connection| connection.ends.iter().all(is_over)) {
            self.connections.remove(&id.0);
        }
    }

    fn retry(&mut self, id: EndId) {
        let end = self.end(id).expect("exists");
        if end.retries == RETRIES {
            return self.receive(id, Segment::Reset(Errno::TIMEDOUT));
        }
        let backoff = LONGEST_RETRY.min(FIRST_RETRY * (1 << end.retries));
        end.retries += 1;
        self.events.add(self.events.now + backoff, Event::Arrival(id));
    }

    fn receive(&mut self, id: EndId, segment: Segment) {
        match &segment {
            Segment::Connect(port) => return self.accept(id, *port),
            Segment::Data(data) => self.open_window((id.0, 1 - id.1), data.len()),
            Segment::Reset(_) => self.end(id).expect("exists").sent.clear(),
            Segment::Accept | Segment::End => {}
        }
        match &mut self.end(id).expect("exists").owner {
            Owner::None if matches!(segment, Segment::Data(_)) => {
                self.send(id, Segment::Reset(Errno::CONNRESET))
            }
            Owner::None => {}
            &mut Owner::Process(process, socket) => {
                let input = match segment {
                    Segment::Connect(_) | Segment::Accept => Input::Connected(socket),
                    Segment::Data(data) => Input::Received(socket, Octets(data)),
                    Segment::End => Input::Ended(socket),
                    Segment::Reset(errno) => Input::Failed(socket, errno.raw_os_error()),
                };
                self.inputs.push((process, input, None));
            }
            Owner::Task(socket) => {
                match segment {
                    Segment::Connect(_) | Segment::Accept => socket.is_connected = true,
                    Segment::Data(data) => socket.received.extend(data),
                    Segment::End => socket.has_ended = true,
                    Segment::Reset(errno) => socket.errno = Some(errno),
                }
                socket.waker.take().into_iter().for_each(Waker::wake);
            }
        }
    }

    fn open_window(&mut self, sender: EndId, octets: usize) {
        let end = self.end(sender).expect("exists");
        end.arrived_octets += octets;
        if let (Owner::Process(process, socket), WINDOW_STEP_OCTETS..) = (&end.owner, end.arrived_octets) {
            let input = (*process, Input::Window(*socket, std::mem::take(&mut end.arrived_octets)), None);
            self.inputs.push(input);
        }
    }

    fn accept(&mut self, id: EndId, port: u16) {
        let [from, to] = [0, 1].map(|side| self.connections[&id.0].ends[side].machine);
        let owner = match self.listeners.get_mut(&(to, port)) {
            None => return self.send(id, Segment::Reset(Errno::CONNREFUSED)),
            Some(Listener::Process(process)) => {
                let peer = SocketAddrV4::new(self.machines[from.0].address, 1024 + (id.0 % 60_000) as u16);
                let socket = ACCEPTED | id.0;
                self.inputs.push((*process, Input::Incoming { socket, port, peer }, Some(id)));
                Owner::Process(*process, socket)
            }
            Some(Listener::Task(waiting, waker)) => {
                waiting.push_back(id);
                waker.take().into_iter().for_each(Waker::wake);
                Owner::Task(TaskSocket { is_connected: true, ..TaskSocket::default() })
            }
        };
        self.end(id).expect("exists").owner = owner;
        self.send(id, Segment::Accept);
    }

    /// Returns the open connections of a machine.
    pub(super) fn connections_of(&self, machine: MachineId) -> Vec<u64> {
        let is_open = |end: &End| !matches!(end.owner, Owner::None);
        let is_selected =
            |ends: &[End; 2]| ends.iter().all(is_open) && ends.iter().any(|end| end.machine == machine);
        self.connections
            .iter()
            .filter(|(_, connection)| is_selected(&connection.ends))
            .map(|(id, _)| *id)
            .collect()
    }

    pub(super) fn reset(&mut self, connection: u64) {
        for side in [0, 1] {
            self.receive((connection, side), Segment::Reset(Errno::CONNRESET));
        }
    }

    pub(super) fn slow_down(&mut self, connection: u64, delay: Duration) {
        self.connections.entry(connection).and_modify(|connection| connection.delay = delay);
    }
}
