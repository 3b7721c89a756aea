//! Tracks which nodes are connected, and detects when two nodes have the same identity because a data folder
//! was copied. If both connect to this node, it keeps the first connection, rejects the second, and warns
//! both callers.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_storage_raft::NodeId;
use tokio::sync::{Notify, mpsc};

use crate::pki::identity::Incarnation;

/// How long a duplicate node identity is still reported after it was last seen. This is also the interval
/// between log lines about the duplicate.
pub(super) const DUPLICATE_WARNING_TTL: Duration = Duration::from_secs(90);

/// The nodes that are connected now, each with its `Incarnation`, which changes at every start of that
/// node. Clones share one table.
#[derive(Debug, Clone)]
pub(crate) struct ConnectedNodes(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    known: Mutex<HashMap<NodeId, Known>>,
    /// A node's id is sent on this channel when its last connection has closed.
    disconnected: mpsc::UnboundedSender<NodeId>,
    node_connected: Notify,
    /// How long a second process run must keep trying to connect before it counts as a duplicate node.
    grace: Duration,
}

#[derive(Debug)]
struct Known {
    incarnation: Incarnation,
    address: IpAddr,
    /// Number of connections, at least 1.
    connections: usize,
    duplicate: Option<DuplicateSighting>,
}

/// Another process run with the same identity.
#[derive(Debug)]
struct DuplicateSighting {
    address: IpAddr,
    first_seen: Instant,
    last_seen: Instant,
    logged_at: Option<Instant>,
}

/// Reason to reject a second process run of a node.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct DuplicateNode {
    /// Address of the first run.
    pub(crate) first: IpAddr,
    /// Whether both processes are certainly running. This is false during the grace period, because the first
    /// process may have stopped without closing its connections.
    pub(crate) is_certain: bool,
    /// Whether the duplicate should be logged; false if it was reported recently.
    pub(crate) should_log: bool,
}

/// One connection of a node. The connection is counted until the guard is dropped.
#[derive(Debug)]
pub(crate) struct ConnectionGuard {
    connected: ConnectedNodes,
    node: NodeId,
}

impl ConnectedNodes {
    /// Creates an empty table. `grace` must be longer than the time that it takes to detect a broken
    /// connection. The returned receiver yields a node's id when that node's last connection closes.
    pub(crate) fn new(grace: Duration) -> (Self, mpsc::UnboundedReceiver<NodeId>) {
        let (disconnected, disconnects) = mpsc::unbounded_channel();
        let shared = Shared { known: Mutex::default(), disconnected, node_connected: Notify::new(), grace };
        (Self(Arc::new(shared)), disconnects)
    }

    /// Waits until the node is connected.
    pub(crate) async fn wait_for(&self, node: NodeId) {
        loop {
            let mut notified = std::pin::pin!(self.0.node_connected.notified());
            notified.as_mut().enable();
            if self.0.known.lock().contains_key(&node) {
                return;
            }
            notified.await;
        }
    }

    /// Registers a connection of a node. Fails while another run of that node is connected.
    pub(crate) fn register(
        &self,
        node: NodeId,
        incarnation: Incarnation,
        from: IpAddr,
        now: Instant,
    ) -> Result<ConnectionGuard, DuplicateNode> {
        let mut all = self.0.known.lock();
        let known = all.entry(node).or_insert_with(|| {
            self.0.node_connected.notify_waiters();
            Known { incarnation, address: from, connections: 0, duplicate: None }
        });
        if known.incarnation != incarnation {
            return Err(known.record_duplicate(from, now, self.0.grace));
        }
        known.connections += 1;
        Ok(ConnectionGuard { connected: self.clone(), node })
    }
}

impl Known {
    /// Records that another run of the node has tried to connect, and returns the reason to reject it.
    fn record_duplicate(&mut self, address: IpAddr, now: Instant, grace: Duration) -> DuplicateNode {
        let earlier = self.duplicate.as_ref().filter(|earlier| is_fresh(earlier.last_seen, now));
        let first_seen = earlier.map_or(now, |earlier| earlier.first_seen);
        let logged_at = earlier.and_then(|earlier| earlier.logged_at).filter(|at| is_fresh(*at, now));
        let is_certain = now.saturating_duration_since(first_seen) >= grace;
        let should_log = is_certain && logged_at.is_none();
        let logged_at = if should_log { Some(now) } else { logged_at };
        self.duplicate = Some(DuplicateSighting { address, first_seen, last_seen: now, logged_at });
        DuplicateNode { first: self.address, is_certain, should_log }
    }
}

impl ConnectionGuard {
    /// Returns the address of another run with this node's identity, if one tried to connect recently.
    pub(crate) fn duplicate_address(&self, now: Instant) -> Option<IpAddr> {
        let all = self.connected.0.known.lock();
        let duplicate =
            all.get(&self.node)?.duplicate.as_ref().filter(|duplicate| is_fresh(duplicate.last_seen, now))?;
        duplicate.logged_at.map(|_| duplicate.address)
    }
}

fn is_fresh(at: Instant, now: Instant) -> bool {
    now.saturating_duration_since(at) < DUPLICATE_WARNING_TTL
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        let mut all = self.connected.0.known.lock();
        let Some(known) = all.get_mut(&self.node) else { return };
        known.connections -= 1;
        if known.connections == 0 {
            all.remove(&self.node);
            // An error means that the server is shutting down.
            let _ = self.connected.0.disconnected.send(self.node);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_of_duplicate_nodes_stays_connected() {
        let grace = Duration::from_secs(10);
        let ((connected, mut disconnects), node, start) =
            (ConnectedNodes::new(grace), NodeId(3), Instant::now());
        let address = |last| IpAddr::from([192, 0, 2, last]);
        let run = Incarnation::random();
        let other = Incarnation::random();
        let first = connected.register(node, run, address(1), start).expect("the first");
        let second = connected.register(node, run, address(1), start).expect("the same run");
        let refused = |is_certain, should_log| DuplicateNode { first: address(1), is_certain, should_log };
        let register = |at| connected.register(node, other, address(3), at).expect_err("another run");
        assert_eq!(register(start), refused(false, false), "the first one may have stopped");
        assert_eq!(first.duplicate_address(start), None);
        let now = start + grace;
        assert_eq!(register(now), refused(true, true));
        assert_eq!(register(now), refused(true, false));
        assert_eq!(
            (first.duplicate_address(now), second.duplicate_address(now)),
            (Some(address(3)), Some(address(3)))
        );
        let later = now + DUPLICATE_WARNING_TTL;
        assert_eq!(first.duplicate_address(later), None, "the report has expired");
        assert_eq!(register(later), refused(false, false));
        assert_eq!(register(later + grace), refused(true, true), "it is reported again");
        drop(first);
        assert!(connected.register(node, other, address(3), later).is_err(), "one connection is still open");
        assert!(disconnects.is_empty(), "the node is still connected");
        drop(second);
        assert_eq!(disconnects.try_recv(), Ok(node));
        assert!(connected.register(node, other, address(3), later).is_ok(), "a restarted node is accepted");
    }
}
