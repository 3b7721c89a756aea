//! Tracks which nodes are connected, and detects when two nodes have the same identity because a data folder
//! was copied. If both connect to this node, it keeps the first connection, rejects the second, and warns
//! both callers.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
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
    left: mpsc::UnboundedSender<NodeId>,
    came: Notify,
    /// How long a second process run must keep trying to connect before it counts as a duplicate node.
    grace: Duration,
}

#[derive(Debug)]
struct Known {
    incarnation: Incarnation,
    address: IpAddr,
    /// Number of connections, at least 1.
    connections: usize,
    rival: Option<DuplicateSighting>,
}

/// Another process run with the same identity.
#[derive(Debug)]
struct DuplicateSighting {
    address: IpAddr,
    since: Instant,
    seen: Instant,
    told: Option<Instant>,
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
    pub(crate) is_news: bool,
}

/// One connection of a node. The connection is counted until the guard is dropped.
#[derive(Debug)]
pub(crate) struct ConnectionGuard {
    twins: ConnectedNodes,
    node: NodeId,
}

impl ConnectedNodes {
    /// Creates an empty table. `grace` must be longer than the time that it takes to detect a broken
    /// connection. The returned receiver yields a node's id when that node's last connection closes.
    pub(crate) fn new(grace: Duration) -> (Self, mpsc::UnboundedReceiver<NodeId>) {
        let (left, leavers) = mpsc::unbounded_channel();
        let shared = Shared { known: Mutex::default(), left, came: Notify::new(), grace };
        (Self(Arc::new(shared)), leavers)
    }

    /// Waits until the node is connected.
    pub(crate) async fn comes(&self, node: NodeId) {
        loop {
            let mut came = std::pin::pin!(self.0.came.notified());
            came.as_mut().enable();
            if self.0.known.lock().contains_key(&node) {
                return;
            }
            came.await;
        }
    }

    /// Registers a connection of a node. Fails while another run of that node is connected.
    pub(crate) fn enter(
        &self,
        node: NodeId,
        incarnation: Incarnation,
        from: IpAddr,
        now: Instant,
    ) -> Result<ConnectionGuard, DuplicateNode> {
        match self.0.known.lock().entry(node) {
            Entry::Vacant(vacant) => {
                vacant.insert(Known { incarnation, address: from, connections: 1, rival: None });
                self.0.came.notify_waiters();
            }
            Entry::Occupied(mut known) if known.get().incarnation == incarnation => {
                known.get_mut().connections += 1
            }
            Entry::Occupied(mut known) => {
                let last = known.get().rival.as_ref().filter(|rival| is_fresh(rival.seen, now));
                let since = last.map_or(now, |rival| rival.since);
                let told = last.and_then(|rival| rival.told).filter(|told| is_fresh(*told, now));
                let is_certain = now.saturating_duration_since(since) >= self.0.grace;
                let is_news = is_certain && told.is_none();
                let told = if is_news { Some(now) } else { told };
                known.get_mut().rival = Some(DuplicateSighting { address: from, since, seen: now, told });
                return Err(DuplicateNode { first: known.get().address, is_certain, is_news });
            }
        }
        Ok(ConnectionGuard { twins: self.clone(), node })
    }
}

impl ConnectionGuard {
    /// Returns the address of another run with this node's identity, if one tried to connect recently.
    pub(crate) fn rival(&self, now: Instant) -> Option<IpAddr> {
        let twins = self.twins.0.known.lock();
        let rival = twins.get(&self.node)?.rival.as_ref().filter(|rival| is_fresh(rival.seen, now))?;
        rival.told.map(|_| rival.address)
    }
}

fn is_fresh(at: Instant, now: Instant) -> bool {
    now.saturating_duration_since(at) < DUPLICATE_WARNING_TTL
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        let mut all = self.twins.0.known.lock();
        let Some(known) = all.get_mut(&self.node) else { return };
        known.connections -= 1;
        if known.connections == 0 {
            all.remove(&self.node);
            // An error means that the server is shutting down.
            let _ = self.twins.0.left.send(self.node);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_of_duplicate_nodes_stays_connected() {
        let grace = Duration::from_secs(10);
        let ((twins, mut leavers), node, start) = (ConnectedNodes::new(grace), NodeId(3), Instant::now());
        let address = |last| IpAddr::from([192, 0, 2, last]);
        let run = Incarnation::random();
        let other = Incarnation::random();
        let first = twins.enter(node, run, address(1), start).expect("the first");
        let second = twins.enter(node, run, address(1), start).expect("the same run");
        let refused = |is_certain, is_news| DuplicateNode { first: address(1), is_certain, is_news };
        let enter = |at| twins.enter(node, other, address(3), at).expect_err("another run");
        assert_eq!(enter(start), refused(false, false), "the first one may have stopped");
        assert_eq!(first.rival(start), None);
        let now = start + grace;
        assert_eq!(enter(now), refused(true, true));
        assert_eq!(enter(now), refused(true, false));
        assert_eq!((first.rival(now), second.rival(now)), (Some(address(3)), Some(address(3))));
        let later = now + DUPLICATE_WARNING_TTL;
        assert_eq!(first.rival(later), None, "the report has expired");
        assert_eq!(enter(later), refused(false, false));
        assert_eq!(enter(later + grace), refused(true, true), "it is reported again");
        drop(first);
        assert!(twins.enter(node, other, address(3), later).is_err(), "one connection is still open");
        assert!(leavers.is_empty(), "the node is still connected");
        drop(second);
        assert_eq!(leavers.try_recv(), Ok(node));
        assert!(twins.enter(node, other, address(3), later).is_ok(), "a restarted node is accepted");
    }
}
