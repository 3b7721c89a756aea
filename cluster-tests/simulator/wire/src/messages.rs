//! The messages. A socket has a number that is unique in its process: the process chooses those of the sockets that it
//! creates, and the simulator those of incoming connections.

use std::net::{Ipv4Addr, SocketAddrV4};

use serde::{Deserialize, Serialize};

use crate::frame::Octets;

/// Lets a process run.
#[derive(Debug, Serialize, Deserialize)]
pub struct Turn {
    /// The machine's monotonic clock.
    pub monotonic_ns: u64,
    /// The wall clock minus the monotonic clock.
    pub wall_offset_ns: u64,
    /// What has happened since the last turn.
    pub inputs: Vec<Input>,
}

/// What a process has done in its turn.
#[derive(Debug, Serialize, Deserialize)]
pub struct Report {
    /// Its effects, in order.
    pub outputs: Vec<Output>,
    /// When it needs the next turn at the latest, on the monotonic clock.
    pub wake_ns: Option<u64>,
}

/// The properties of a new process.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Start {
    /// Decides its random numbers and the order of its threads.
    pub seed: u64,
    /// The address of its machine.
    pub address: Ipv4Addr,
    /// The number of processors that it sees, 1 to 8.
    pub processors: u8,
    /// The probability that another thread continues after a system call.
    pub preemption: f64,
    /// The probability that a thread stalls for some milliseconds after a system call.
    pub stalls: f64,
}

/// The state of a machine's disk.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Disk {
    /// The longest time of a sync. Each takes at least a quarter of it.
    pub sync_ns: u64,
    /// Whether no file can be created or grow.
    pub is_full: bool,
    /// Whether each sync fails.
    pub fails_syncs: bool,
}

/// An event for a process.
#[derive(Debug, Serialize, Deserialize)]
pub enum Input {
    /// The first input of a process, also after `exec`.
    Start(Start),
    /// The disk has a new state.
    Disk(Disk),
    /// A signal, by its number.
    Signal(i32),
    /// A connection has arrived.
    Incoming {
        /// The new socket.
        socket: u64,
        /// The port that listens.
        port: u16,
        /// The other end.
        peer: SocketAddrV4,
    },
    /// A socket is connected.
    Connected(u64),
    /// A socket has received data.
    Received(u64, Octets),
    /// A socket may send this many octets more.
    Window(u64, usize),
    /// The other end of a socket sends no more.
    Ended(u64),
    /// A socket has failed, with this `errno`.
    Failed(u64, i32),
    /// A UDP socket has received a datagram from this address.
    Datagram(u64, SocketAddrV4, Octets),
}

/// An effect of a process.
#[derive(Debug, Serialize, Deserialize)]
pub enum Output {
    /// Accepts connections at this port.
    Listen(u16),
    /// Refuses connections at this port from now on.
    Unlisten(u16),
    /// Connects a socket.
    Connect(u64, SocketAddrV4),
    /// Sends data.
    Send(u64, Octets),
    /// Sends no more on a socket.
    Shutdown(u64),
    /// Closes a socket.
    Close(u64),
    /// Sends a datagram from a UDP socket.
    Datagram(u64, SocketAddrV4, Octets),
    /// Writes to the standard output or the standard error.
    Print(Octets),
    /// Changes the disk.
    File(FileEvent),
    /// Replaces the program. Its next turn must begin with [`Input::Start`].
    Exec,
    /// Ends with this status; 128 plus its number for a signal.
    Exit(i32),
    /// Has made a system call that is not simulated, and ends.
    Unsupported(String),
    /// Has tried to remove a file that does not exist. The path is relative to the machine's folder.
    RemoveMissing(String),
}

/// A change of the disk, with what is needed to undo it. Paths are relative to the machine's folder. Inodes are those
/// of the real files, and so differ between two runs.
#[derive(Debug, Serialize, Deserialize)]
pub enum FileEvent {
    /// A range of a file is written or cut off.
    Changed {
        /// The file.
        inode: u64,
        /// Where the range begins.
        offset: u64,
        /// Its length.
        length: u64,
        /// Its former content, without the zeros at its end.
        former: Octets,
        /// The former size of the file.
        former_size: u64,
    },
    /// The file with this inode is synced.
    FileSynced(u64),
    /// A folder is synced.
    FolderSynced,
    /// A file, link or folder is created.
    Created(String),
    /// The first path is renamed to the second. The removal of a file counts as a rename, to a path below `removed`.
    Renamed(String, String),
    /// The first path is renamed to the second, and replaces a file, which keeps a link at the third.
    Replaced(String, String, String),
    /// An empty folder is removed.
    FolderRemoved(String),
}
