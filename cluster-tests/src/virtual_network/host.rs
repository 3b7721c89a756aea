//! A host, which is a network namespace. Programs started in it have their own ports, and can reach only the
//! other hosts.

use std::fs::File;
use std::io::{self, Read as _};
use std::net::Ipv4Addr;
use std::os::fd::AsFd as _;
use std::panic::resume_unwind;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use tun_rs::{DeviceBuilder, SyncDevice};

/// Maximum size of a packet in octets, as on Ethernet.
pub(super) const MTU: u16 = 1500;
/// All hosts are in one network of this prefix length.
const PREFIX_LENGTH: u8 = 16;

/// The host; clones share it. The host exists until its last clone is dropped and the last program on it has
/// exited.
#[derive(Debug, Clone)]
pub struct Host {
    namespace: Arc<File>,
    address: Ipv4Addr,
}

impl Host {
    /// Creates a host and its tun device. Returns the host, and the end of the device that the router uses.
    /// Needs root.
    pub(super) fn create(address: Ipv4Addr) -> io::Result<(Self, SyncDevice)> {
        let mut holder = Command::new("unshare");
        holder.args(["--net", "sh", "-c", "ip link set lo up && echo ready && exec cat"]);
        let mut holder =
            holder.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let mut ready = [0; 6];
        let is_ready = holder.stdout.take().expect("a pipe").read_exact(&mut ready);
        let namespace = is_ready.and_then(|()| File::open(format!("/proc/{}/ns/net", holder.id())));
        // From now on the open file keeps the namespace alive, so the holder process may exit.
        drop(holder.stdin.take());
        let output = holder.wait_with_output()?;
        let namespace = namespace
            .map_err(|_| io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned()))?;
        let host = Self { namespace: Arc::new(namespace), address };
        let device = host.run(|| {
            DeviceBuilder::new().name("net0").ipv4(address, PREFIX_LENGTH, None).mtu(MTU).build_sync()
        })?;
        Ok((host, device))
    }

    /// Returns the host's address.
    pub fn address(&self) -> Ipv4Addr {
        self.address
    }

    /// Runs `work` on this host, in a thread of its own. Threads and programs that `work` starts also run on
    /// this host.
    pub fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let inside = || {
            let kind = Some(LinkNameSpaceType::Network);
            move_into_link_name_space(self.namespace.as_fd(), kind).expect("setns succeeds as root");
            work()
        };
        thread::scope(|scope| scope.spawn(inside).join().unwrap_or_else(|panic| resume_unwind(panic)))
    }
}
