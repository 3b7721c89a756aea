//! The router between the hosts. It reads packets from each host's tun device and writes them to the
//! destination's device, and can delay or drop them, or limit their rate. The kernel module `netem` would do
//! the same, but many kernels lack it.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tun_rs::AsyncDevice;

use super::host::{Host, MTU};

/// State of the link from one host to another. By default packets arrive at once.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Link {
    /// Time that each packet takes.
    pub delay: Duration,
    /// Share of packets that are lost, from 0 to 1.
    pub loss: f64,
    /// Bandwidth; `None` for no limit.
    pub bits_per_second: Option<u32>,
    /// A TCP port to which no packet arrives, as behind a firewall. Other connections work.
    pub closed_port: Option<u16>,
}

impl Link {
    /// A link that loses every packet.
    pub const CUT: Self = Self { loss: 1.0, ..Self::DIRECT };
    /// A link without faults.
    pub const DIRECT: Self =
        Self { delay: Duration::ZERO, loss: 0.0, bits_per_second: None, closed_port: None };
}

/// A link of limited bandwidth drops a packet that would have to wait longer than this.
const LONGEST_QUEUE: Duration = Duration::from_millis(100);

/// The router. Dropping it stops it.
pub struct Router {
    hosts: Vec<Host>,
    links: Arc<Mutex<Vec<Vec<Link>>>>,
    runtime: Option<Runtime>,
}

impl fmt::Debug for Router {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Router").field("hosts", &self.hosts).finish_non_exhaustive()
    }
}

struct Ways {
    addresses: Vec<Ipv4Addr>,
    devices: Vec<AsyncDevice>,
    links: Arc<Mutex<Vec<Vec<Link>>>>,
}

struct Packet {
    to: usize,
    due: Instant,
    octets: Box<[u8]>,
}

impl Router {
    /// Creates hosts with these addresses, and connects them. Fails if namespaces or devices cannot be
    /// created.
    pub fn start(addresses: &[Ipv4Addr]) -> io::Result<Self> {
        let created =
            addresses.iter().map(|address| Host::create(*address)).collect::<io::Result<Vec<_>>>()?;
        let (hosts, devices): (Vec<_>, Vec<_>) = created.into_iter().unzip();
        let links = Arc::new(Mutex::new(vec![vec![Link::default(); hosts.len()]; hosts.len()]));
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let devices = {
            let _context = runtime.enter();
            devices.into_iter().map(AsyncDevice::new).collect::<io::Result<Vec<_>>>()?
        };
        let ways = Arc::new(Ways { addresses: addresses.to_vec(), devices, links: links.clone() });
        let (delayed, waiting) = mpsc::unbounded_channel();
        for from in 0..hosts.len() {
            runtime.spawn(ways.clone().forward(from, delayed.clone()));
        }
        runtime.spawn(ways.deliver_later(waiting));
        Ok(Self { hosts, links, runtime: Some(runtime) })
    }

    /// Returns the hosts, in the order in which their addresses were passed to [`Self::start`].
    pub fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// Sets the state of all links from the hosts `from` to the hosts `to`, in this direction only.
    pub fn set(&self, from: &[Host], to: &[Host], link: Link) {
        let index = |host: &Host| self.hosts.iter().position(|one| one.address() == host.address());
        let mut links = self.links.lock();
        for from in from.iter().filter_map(index) {
            to.iter().filter_map(index).for_each(|to| links[from][to] = link);
        }
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Ways {
    /// Forwards the packets of one host until the router stops.
    async fn forward(self: Arc<Self>, from: usize, delayed: mpsc::UnboundedSender<Packet>) {
        let mut buffer = vec![0; usize::from(MTU)];
        // For each destination, when its link has sent the packets that wait.
        let mut idle_at = vec![Instant::now(); self.devices.len()];
        loop {
            let Ok(count) = self.devices[from].recv(&mut buffer).await else { return };
            let packet = &buffer[..count];
            let Some(to) = self.destination(packet) else { continue };
            let link = self.links.lock()[from][to];
            if link.loss > 0.0 && rand::random::<f64>() < link.loss {
                continue;
            }
            if link.closed_port.is_some() && link.closed_port == destination_port(packet) {
                continue;
            }
            let now = Instant::now();
            let mut due = now + link.delay;
            if let Some(bits_per_second) = link.bits_per_second {
                if idle_at[to] > now + LONGEST_QUEUE {
                    continue;
                }
                idle_at[to] = idle_at[to].max(now) + Duration::from_secs(8 * count as u64) / bits_per_second;
                due = idle_at[to] + link.delay;
            }
            if due == now {
                self.deliver(to, packet);
            } else {
                let packet = Packet { to, due, octets: packet.into() };
                // Sending fails only while the router is stopping.
                let _ = delayed.send(packet);
            }
        }
    }

    async fn deliver_later(self: Arc<Self>, mut arriving: mpsc::UnboundedReceiver<Packet>) {
        // The sequence number in the key keeps packets with the same due time in order.
        let mut waiting = BTreeMap::<(Instant, u64), Packet>::new();
        let mut number = 0_u64;
        loop {
            let next = waiting.first_key_value().map(|((due, _), _)| *due);
            let due = async {
                match next {
                    Some(due) => tokio::time::sleep_until(due).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                packet = arriving.recv() => {
                    let Some(packet) = packet else { return };
                    number += 1;
                    waiting.insert((packet.due, number), packet);
                }
                () = due => {
                    if let Some((_, packet)) = waiting.pop_first() {
                        self.deliver(packet.to, &packet.octets);
                    }
                }
            }
        }
    }

    fn deliver(&self, to: usize, packet: &[u8]) {
        // A packet that the device does not take is lost, as on any network.
        let _ = self.devices[to].try_send(packet);
    }

    /// Returns the host to which an IPv4 packet goes (RFC 791 §3.1).
    fn destination(&self, packet: &[u8]) -> Option<usize> {
        let header = packet.get(..20).filter(|header| header[0] >> 4 == 4)?;
        let address = Ipv4Addr::new(header[16], header[17], header[18], header[19]);
        self.addresses.iter().position(|one| *one == address)
    }
}

/// Returns the destination port of an IPv4 packet that carries TCP (RFC 791 §3.1, RFC 9293 §3.1).
fn destination_port(packet: &[u8]) -> Option<u16> {
    const TCP: u8 = 6;
    let header_octets = usize::from(packet.first()? & 0x0f) * 4;
    let port = packet.get(header_octets + 2..)?.first_chunk()?;
    (packet.get(9) == Some(&TCP)).then(|| u16::from_be_bytes(*port))
}
