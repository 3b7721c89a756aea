//! RPC client: sends calls to other nodes, over one persistent connection per node and channel.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_raft::cluster::NodeAddress;
use sterna_storage_raft::{CALL_OCTETS, CallError, CallTimeouts, Channel, NodeId, SharedTask, Transport};
use sterna_storage_types::boxed;

use super::call_queue::CallQueue;
use super::connect::Dialer;
use crate::node_table::NodeTable;
use crate::pki::credentials::CurrentCertificate;
use crate::pki::identity::Incarnation;

/// How long a starting node tries to connect to the other nodes, to learn whether it was removed from the
/// cluster.
const INTRODUCTION_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval and timeout of the handshakes with which a node asks for updates of an outdated list.
const UPDATE_INTERVAL: Duration = Duration::from_secs(4);

/// Sends calls to other nodes. Dropping it closes its connections.
#[derive(Debug)]
pub struct RpcClient {
    dialer: Dialer,
    queues: Mutex<HashMap<(NodeId, Channel), Arc<CallQueue>>>,
}

impl RpcClient {
    /// Creates a client that authenticates with `live` and finds addresses in `peers`.
    pub fn new(live: CurrentCertificate, peers: NodeTable, incarnation: Incarnation) -> Self {
        let dialer = Dialer { live, peers, incarnation, address: None, rival: Arc::default() };
        Self { dialer, queues: Mutex::default() }
    }

    /// Sets the address that this node reports to the nodes it connects to.
    pub fn called_at(mut self, address: NodeAddress) -> Self {
        self.dialer.address = Some(address);
        self
    }

    /// Returns the warning that another node uses this node's identity, if that was reported recently.
    pub fn rival(&self) -> Option<String> {
        self.dialer.rival.warning(Instant::now())
    }

    /// Connects to all other nodes once, for at most `INTRODUCTION_TIMEOUT`. If this node was
    /// removed from the cluster, their answers reveal the removal. They also update an outdated list.
    pub(crate) async fn introduce(&self, own: NodeId) {
        self.introduce_within(own, INTRODUCTION_TIMEOUT).await;
    }

    /// Like [`Self::introduce`], with another timeout.
    pub(crate) async fn introduce_within(&self, own: NodeId, timeout: Duration) {
        let members = self.dialer.peers.current();
        let others = members.addresses.iter().filter(|(node, _)| **node != own);
        let task = SharedTask::spawn();
        let dialed = others.map(|(node, address)| self.dialer.dial(*node, address, &task));
        let _ = tokio::time::timeout(timeout, futures::future::join_all(dialed)).await;
    }

    /// Asks the other nodes for updates at intervals, while the list is outdated. Never returns.
    pub(crate) async fn keep_updating_list(&self, own: NodeId) {
        loop {
            tokio::time::sleep(UPDATE_INTERVAL).await;
            if !self.dialer.peers.is_current(Instant::now()) {
                self.update_list(own).await;
            }
        }
    }

    /// Asks the other nodes for updates once.
    pub(crate) async fn update_list(&self, own: NodeId) {
        let begun = Instant::now();
        self.introduce_within(own, UPDATE_INTERVAL).await;
        self.dialer.peers.updates().expire(begun);
    }

    /// Returns the known nodes other than `own`.
    pub(crate) fn other_nodes(&self, own: NodeId) -> Vec<NodeId> {
        self.dialer.peers.current().addresses.keys().copied().filter(|node| *node != own).collect()
    }

    fn queue(&self, to: NodeId, lane: Channel) -> Result<Arc<CallQueue>, String> {
        let is_known = self.dialer.peers.address(to).is_some();
        match self.queues.lock().entry((to, lane)) {
            Entry::Occupied(queue) if is_known => Ok(queue.get().clone()),
            Entry::Vacant(vacant) if is_known => {
                Ok(vacant.insert(Arc::new(CallQueue::start(self.dialer.clone(), to, lane))).clone())
            }
            Entry::Occupied(queue) => {
                queue.remove();
                Err("it is not a node of this cluster any more".into())
            }
            Entry::Vacant(_) => Err("it is not a node of this cluster".into()),
        }
    }
}

#[boxed]
impl Transport for RpcClient {
    async fn call(
        &self,
        to: NodeId,
        lane: Channel,
        request: Bytes,
        timeouts: CallTimeouts,
    ) -> Result<Bytes, CallError> {
        if request.len() > CALL_OCTETS {
            let reason = format!("the call has {} octets, at most {CALL_OCTETS} are allowed", request.len());
            return Err(CallError::NotSent(to, reason));
        }
        let pending = self.queue(to, lane).and_then(|queue| queue.push(request));
        pending.map_err(|reason| CallError::NotSent(to, reason))?.within(to, timeouts).await
    }
}
