//! Limits unauthenticated connections to the cluster port. The limit is needed because any client can connect
//! and then send nothing. Above the limit, a new connection is still accepted, so that nodes can always
//! connect. To make room, the oldest connection from the source with the most connections is evicted. A
//! source is an IPv4 address or an IPv6 /64.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use sterna_gateway_net::source_key;
use tokio::sync::oneshot;

/// All unauthenticated connections, up to a limit.
pub(crate) struct PendingConnections {
    places: usize,
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    next: u64,
    /// The connections in order of arrival. Dropping a sender evicts the connection.
    guests: BTreeMap<u64, (IpAddr, oneshot::Sender<()>)>,
}

/// One unauthenticated connection. It is counted until this value is dropped.
pub(crate) struct PendingConnection {
    lobby: Arc<PendingConnections>,
    number: u64,
    evicted: oneshot::Receiver<()>,
}

impl PendingConnections {
    pub(crate) fn new(places: usize) -> Arc<Self> {
        Arc::new(Self { places, waiting: Mutex::default() })
    }

    /// Registers a connection, and evicts another one if the limit is exceeded.
    pub(crate) fn enter(self: &Arc<Self>, source: IpAddr) -> PendingConnection {
        let (stays, shown_out) = oneshot::channel();
        let mut waiting = self.waiting.lock();
        let number = waiting.next;
        waiting.next += 1;
        waiting.guests.insert(number, (source_key(source), stays));
        if waiting.guests.len() > self.places
            && let Some(one) = waiting.eviction_candidate()
        {
            waiting.guests.remove(&one);
        }
        PendingConnection { lobby: self.clone(), number, evicted: shown_out }
    }
}

impl Waiting {
    /// Returns the oldest connection of the source with the most connections.
    fn eviction_candidate(&self) -> Option<u64> {
        let mut sources = HashMap::<IpAddr, (usize, u64)>::new();
        for (number, (source, _)) in &self.guests {
            sources.entry(*source).or_insert((0, *number)).0 += 1;
        }
        sources
            .into_values()
            .max_by_key(|(count, oldest)| (*count, u64::MAX - oldest))
            .map(|(_, oldest)| oldest)
    }
}

impl PendingConnection {
    /// Resolves when this connection is evicted.
    pub(crate) async fn evicted(&mut self) {
        let _ = (&mut self.evicted).await;
    }
}

impl Drop for PendingConnection {
    fn drop(&mut self) {
        self.lobby.waiting.lock().guests.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busiest_source_loses_oldest_connection_first() {
        let lobby = PendingConnections::new(3);
        let source = |last| IpAddr::from([192, 0, 2, last]);
        let is_out = |guest: &mut PendingConnection| {
            guest.evicted.try_recv() == Err(oneshot::error::TryRecvError::Closed)
        };
        let mut quiet = lobby.enter(source(1));
        let mut busy: Vec<PendingConnection> = (0..5).map(|_| lobby.enter(source(2))).collect();
        assert!(!is_out(&mut quiet));
        assert_eq!(busy.iter_mut().map(is_out).collect::<Vec<_>>(), [true, true, true, false, false]);
        drop(busy);
        let mut others = [2, 3].map(|last| lobby.enter(source(last)));
        assert!(
            !is_out(&mut quiet) && !others.iter_mut().any(is_out),
            "dropped connections free their places"
        );
        let _one_more = lobby.enter(source(4));
        assert!(is_out(&mut quiet), "with equal counts the oldest is evicted");
    }
}
