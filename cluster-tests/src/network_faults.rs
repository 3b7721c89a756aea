//! Network faults between the nodes of a cluster. Each node is reached through a TCP proxy, which can drop or
//! delay data from one node to another, or reset connections.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

/// The network; clones share it. Its proxies run until the process ends.
#[derive(Debug, Clone, Default)]
pub struct Network(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// For each process id, the index of the node that the process runs.
    processes: BTreeMap<u32, usize>,
    /// Current faults, by the indexes of the sending and the receiving node.
    troubles: BTreeMap<(usize, usize), LinkFault>,
    open: Vec<Open>,
    opened: u64,
}

/// A fault in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkFault {
    /// Nothing arrives, and no error is reported.
    Cut,
    /// Data is delayed by this time.
    Slow(Duration),
}

/// A connection from a process to a node.
#[derive(Debug)]
struct Open {
    number: u64,
    from: u32,
    to: usize,
    ends: [TcpStream; 2],
}

impl Network {
    /// Adds a proxy for the node at index `place`. `port` is the port at which the node listens. Returns the
    /// proxy's port.
    pub fn add_proxy(&self, place: usize, port: u16) -> u16 {
        let door = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port on loopback");
        let address = door.local_addr().expect("a bound socket");
        let network = self.clone();
        thread::spawn(move || {
            for caller in door.incoming().flatten() {
                // If the node is down, the proxy closes the connection.
                if let Ok(node) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)) {
                    network.join(&address, place, [caller, node]);
                }
            }
        });
        address.port()
    }

    /// Sets the process that runs the node at index `place`.
    pub fn set_process(&self, place: usize, process: u32) {
        let mut state = self.lock();
        state.processes.retain(|_, other| *other != place);
        state.processes.insert(process, place);
    }

    /// Applies a fault to the traffic from one node to another, until [`Self::heal`] is called.
    pub fn trouble(&self, from: usize, to: usize, trouble: LinkFault) {
        self.lock().troubles.insert((from, to), trouble);
    }

    /// Removes all faults. Data that the proxies have held back is then delivered.
    pub fn heal(&self) {
        self.lock().troubles.clear();
        self.0.changed.notify_all();
    }

    /// Resets all connections of a node.
    pub fn reset(&self, place: usize) {
        let mut state = self.lock();
        let State { processes, open, .. } = &mut *state;
        open.retain(|one| {
            let is_of_place = one.to == place || processes.get(&one.from) == Some(&place);
            if is_of_place {
                // Either end may be closed already.
                for end in &one.ends {
                    let _ = end.shutdown(Shutdown::Both);
                }
            }
            !is_of_place
        });
    }

    fn join(&self, door: &SocketAddr, to: usize, ends: [TcpStream; 2]) {
        let joined = || -> io::Result<()> {
            // The kernel's table can skip a line while other sockets close. No fault would then apply.
            let port = ends[0].peer_addr()?.port();
            let from = (0..3).find_map(|_| owner(port, door.port())).unwrap_or(0);
            for end in &ends {
                end.set_nodelay(true)?;
            }
            let [caller, node] = [&ends[0], &ends[1]].map(TcpStream::try_clone);
            let caller = caller?;
            let node = node?;
            let back = [node.try_clone()?, caller.try_clone()?];
            let mut state = self.lock();
            state.opened += 1;
            let number = state.opened;
            state.open.push(Open { number, from, to, ends });
            drop(state);
            let there = self.clone();
            let here = self.clone();
            thread::spawn(move || {
                there.carry([caller, node], from, to, false);
                there.lock().open.retain(|one| one.number != number);
            });
            thread::spawn(move || here.carry(back, from, to, true));
            Ok(())
        };
        // Errors mean that the connecting process has already disconnected.
        let _ = joined();
    }

    /// Copies data from the first stream to the second until either is closed.
    fn carry(&self, [mut source, mut sink]: [TcpStream; 2], from: u32, to: usize, is_back: bool) {
        let mut octets = vec![0; 64 * 1024];
        while let Ok(count @ 1..) = source.read(&mut octets) {
            self.pass(from, to, is_back);
            if sink.write_all(&octets[..count]).is_err() {
                break;
            }
        }
        // Either stream may be closed already.
        let _ = source.shutdown(Shutdown::Both);
        let _ = sink.shutdown(Shutdown::Both);
    }

    /// Blocks until data may pass in this direction.
    fn pass(&self, from: u32, to: usize, is_back: bool) {
        let trouble = |state: &State| {
            let from = *state.processes.get(&from)?;
            let way = if is_back { (to, from) } else { (from, to) };
            state.troubles.get(&way).copied()
        };
        let is_cut = |state: &mut State| trouble(state) == Some(LinkFault::Cut);
        let state = self.0.changed.wait_while(self.lock(), is_cut).expect(POISONED);
        if let Some(LinkFault::Slow(delay)) = trouble(&state) {
            drop(state);
            #[expect(clippy::disallowed_methods, reason = "the sleep is the simulated delay")]
            thread::sleep(delay);
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().expect(POISONED)
    }
}

const POISONED: &str = "no thread panics while holding the state";

/// Returns the id of the process that owns the loopback connection from `port` to the port `peer`.
fn owner(port: u16, peer: u16) -> Option<u32> {
    let table = fs::read_to_string("/proc/net/tcp").ok()?;
    let local = format!("0100007F:{port:04X}");
    let remote = format!("0100007F:{peer:04X}");
    let inode = table.lines().find_map(|line| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        (columns.get(1..3)? == [&local, &remote]).then(|| columns.get(9).copied()).flatten()
    })?;
    let socket = format!("socket:[{inode}]");
    let processes = fs::read_dir("/proc").ok()?.flatten();
    processes.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok()).find(|process| {
        let descriptors = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
        descriptors
            .filter_map(|entry| fs::read_link(entry.path()).ok())
            .any(|target| target.to_str() == Some(&socket))
    })
}
