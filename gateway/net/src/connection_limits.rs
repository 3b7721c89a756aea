//! Limits on open connections, in total and per source. A source is an IPv4 address or an IPv6 network. The
//! size of a customer's IPv6 network differs between ISPs, so there are separate limits for each /64, /56 and
//! /48.
//!
//! After a login, a connection counts towards the limit of its account instead of the limit of its source, so
//! that all users in an office can connect from one IP address.
//!
//! When the total limit is reached, a new connection evicts an idle one from the busiest network, which is
//! the network with the most connections. Therefore one client cannot lock others out of the port.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use sterna_storage_types::{AccountId, Live};

use super::eviction::Eviction;
use super::ip_network::{Network, source_networks};

/// When a port is at its connection limit, each new client evicts an idle connection. Finding an idle
/// connection takes a search through all connections, so each search also keeps candidates for later
/// evictions. Their number is the number of open connections divided by this value.
const EVICTION_SEARCH_SHARE: usize = 64;
/// Number of connections per account and listener that are exempt from the limit per source. Mail programs
/// with push open one connection per folder, up to 50 on each device.
///
/// Past the limit: further IMAP connections of the account at this listener count towards the limit of their
/// source. The last fifth of `imap.connections_per_source` is reserved, so that other accounts at that source
/// can still connect. A login that would use this reserve gets `NO [LIMIT]`.
pub const ACCOUNT_CONNECTIONS: usize = 100;
/// Part of each source's connection limit is held in reserve. The size of the reserve is the limit divided by
/// this value. An account that exceeds [`ACCOUNT_CONNECTIONS`] cannot use the reserve, so other accounts at
/// that source can still connect.
const SOURCE_RESERVE_SHARE: usize = 5;

/// Connection limits of one listener. Cheap to clone; clones share the counts.
#[derive(Debug, Clone)]
pub struct ConnectionLimits {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    /// Maximum connections in total, and from one source.
    sizes: Live<(usize, usize)>,
    /// Networks in which many clients share an address: the limit per source does not apply there.
    shared_sources: Live<Vec<Network>>,
    /// What happens to a new connection if its source is at the limit. If `true`, it evicts an idle
    /// connection of that source. If `false`, it is refused.
    replaces_in_source: bool,
    held: Mutex<Held>,
    whole: Option<ConnectionLimits>,
}

#[derive(Debug, Default)]
struct Held {
    next: u64,
    /// The open connections, in order of arrival.
    connections: BTreeMap<u64, OpenConnection>,
    /// Number of connections of each source. An entry is removed when it reaches 0.
    networks: HashMap<Network, usize>,
    /// Number of connections of each account. A connection is counted either here or in `networks`.
    accounts: HashMap<AccountId, usize>,
    /// Idle connections of the busiest networks, as found by the last search through all connections. The
    /// last element is evicted next.
    evictable: Vec<u64>,
    /// Number of clients that may still be refused before all connections are searched again. It matters when
    /// `evictable` has no connection that a new client may evict. If the number is above 0, the client is
    /// refused and the number is decremented. If it is 0, a new search refills `evictable`.
    uses: usize,
}

#[derive(Debug)]
struct OpenConnection {
    peer: IpAddr,
    /// If set, the connection counts towards the limit of this account instead of the limit of its source.
    account: Option<AccountId>,
    eviction: Eviction,
}

/// One open connection; released when dropped.
#[derive(Debug)]
pub struct ConnectionPermit {
    permits: ConnectionLimits,
    number: u64,
    eviction: Eviction,
    _of_whole: Option<Box<ConnectionPermit>>,
}

/// Moves a connection into the count of an account, for code that does not own the connection.
#[derive(Debug, Clone)]
pub struct ConnectionCounter {
    permits: ConnectionLimits,
    number: u64,
}

impl ConnectionCounter {
    /// Counts the connection towards the limit of `account`, unless that has [`ACCOUNT_CONNECTIONS`] already.
    /// Returns whether it had room.
    pub(super) fn count_for_account(&self, account: AccountId) -> bool {
        let mut held = self.permits.inner.held.lock();
        let has_room = held.accounts.get(&account).is_none_or(|count| *count < ACCOUNT_CONNECTIONS);
        if has_room {
            held.recount(self.number, Some(account));
        }
        has_room
    }
}

impl Held {
    fn count(&self, network: &Network) -> usize {
        self.networks.get(network).copied().unwrap_or(0)
    }

    fn add(&mut self, peer: IpAddr, eviction: Eviction) -> u64 {
        self.next += 1;
        self.insert(self.next, OpenConnection { peer, account: None, eviction });
        self.next
    }

    fn insert(&mut self, number: u64, connection: OpenConnection) {
        if let Some(account) = connection.account {
            *self.accounts.entry(account).or_default() += 1;
        } else {
            for (network, _) in source_networks(connection.peer) {
                *self.networks.entry(network).or_default() += 1;
            }
        }
        self.connections.insert(number, connection);
    }

    /// Removes a connection from the counts and returns it. Returns `None` if it was already evicted.
    fn remove(&mut self, number: u64) -> Option<OpenConnection> {
        let removed = self.connections.remove(&number)?;
        match removed.account {
            Some(account) => decrement(&mut self.accounts, &account),
            None => {
                source_networks(removed.peer).for_each(|(network, _)| decrement(&mut self.networks, &network))
            }
        }
        Some(removed)
    }

    /// Counts the connection towards the limit of `account`, or towards the limit of its source if `account`
    /// is `None`.
    fn recount(&mut self, number: u64, account: Option<AccountId>) {
        if let Some(connection) = self.remove(number) {
            self.insert(number, OpenConnection { account, ..connection });
        }
    }

    /// Closes the oldest idle connection of the busiest network, unless the network of `peer` has at least as
    /// many connections. Returns whether a connection was closed.
    fn evict_from_busiest(&mut self, peer: IpAddr) -> bool {
        if !self.has_evictable(peer) {
            if self.uses > 0 {
                self.uses -= 1;
                return false;
            }
            self.find_evictable();
            if !self.has_evictable(peer) {
                return false;
            }
        }
        let evicted = self.evictable.pop().is_some_and(|number| self.evict(number));
        if self.evictable.is_empty() {
            self.uses = 0;
        }
        evicted
    }

    /// Returns whether the next connection in `evictable` comes from a busier network than `peer` does.
    fn has_evictable(&mut self, peer: IpAddr) -> bool {
        while let Some(number) = self.evictable.last() {
            match self.connections.get(number).filter(|one| !one.eviction.is_protected()) {
                Some(one) => return self.busiest_count(one.peer) > self.busiest_count(peer),
                None => {
                    self.evictable.pop();
                }
            }
        }
        false
    }

    /// Refills `evictable` by searching all connections. The more connections are open, the more candidates
    /// the search keeps, so that the average cost of searching per new client stays constant.
    fn find_evictable(&mut self) {
        let idle = self.connections.iter().filter(|(_, one)| !one.eviction.is_protected());
        let mut idle: Vec<_> =
            idle.map(|(number, one)| (self.busiest_count(one.peer), Reverse(*number))).collect();
        self.uses = self.connections.len() / EVICTION_SEARCH_SHARE;
        idle.sort_unstable();
        let first = idle.len().saturating_sub(self.uses + 1);
        self.evictable = idle.drain(first..).map(|(_, Reverse(number))| number).collect();
    }

    fn busiest_count(&self, peer: IpAddr) -> usize {
        source_networks(peer).map(|(network, _)| self.count(&network)).max().unwrap_or(0)
    }

    fn evict_from(&mut self, network: &Network) -> bool {
        let is_idle = |one: &OpenConnection| network.contains(one.peer) && !one.eviction.is_protected();
        let oldest = self.connections.iter().find(|(_, one)| is_idle(one)).map(|(number, _)| *number);
        oldest.is_some_and(|number| self.evict(number))
    }

    fn evict(&mut self, number: u64) -> bool {
        if let Some(one) = self.connections.get(&number) {
            one.eviction.evict();
        }
        self.remove(number);
        true
    }
}

fn decrement<K: Eq + Hash>(counts: &mut HashMap<K, usize>, key: &K) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}

impl ConnectionLimits {
    /// Allows `total` connections, at most `per_source` of them from one source.
    pub fn new(total: usize, per_source: usize) -> Self {
        Self::following(Live::new((total, per_source)))
    }

    /// Like [`Self::new`], with numbers that can change. They apply to new connections.
    pub fn following(sizes: Live<(usize, usize)>) -> Self {
        Self::from_inner(Inner {
            sizes,
            shared_sources: Live::default(),
            replaces_in_source: false,
            held: Mutex::default(),
            whole: None,
        })
    }

    /// Returns new limits with the same values, but without a per-source limit for `networks`. This is meant
    /// for networks in which many clients share an address.
    pub fn with_shared_sources(&self, networks: Live<Vec<Network>>) -> Self {
        Self::from_inner(Inner { shared_sources: networks, ..self.inner.without_connections() })
    }

    /// Returns new limits with the same values. Connections under the new limits also count towards `whole`,
    /// which several listeners can share.
    pub fn with_shared_total(&self, whole: &Self) -> Self {
        Self::from_inner(Inner { whole: Some(whole.clone()), ..self.inner.without_connections() })
    }

    /// Returns new limits with the same values. Under the new limits, if a source is at its limit, a new
    /// connection evicts that source's oldest idle connection.
    pub fn replacing_in_source(&self) -> Self {
        Self::from_inner(Inner { replaces_in_source: true, ..self.inner.without_connections() })
    }

    fn from_inner(inner: Inner) -> Self {
        Self { inner: Arc::new(inner) }
    }

    /// Returns a permit for a connection from `peer`, or `None` if a limit is reached.
    pub fn acquire(&self, peer: IpAddr) -> Option<ConnectionPermit> {
        self.admit(peer, Eviction::default())
    }

    fn admit(&self, peer: IpAddr, eviction: Eviction) -> Option<ConnectionPermit> {
        let Inner { sizes, replaces_in_source, whole, .. } = &*self.inner;
        let (total, per_source) = *sizes.load();
        let mut held = self.inner.held.lock();
        if !self.inner.is_shared(peer) {
            for (network, share) in source_networks(peer) {
                let is_full = held.count(&network) >= per_source.saturating_mul(share);
                if is_full && !(*replaces_in_source && held.evict_from(&network)) {
                    return None;
                }
            }
        }
        if held.connections.len() >= total && !held.evict_from_busiest(peer) {
            return None;
        }
        let of_whole = match whole {
            Some(whole) => Some(Box::new(whole.admit(peer, eviction.clone())?)),
            None => None,
        };
        let number = held.add(peer, eviction.clone());
        Some(ConnectionPermit { permits: self.clone(), number, eviction, _of_whole: of_whole })
    }

    /// Returns the number of open connections.
    pub fn open_connections(&self) -> usize {
        self.inner.held.lock().connections.len()
    }
}

impl Inner {
    fn is_shared(&self, peer: IpAddr) -> bool {
        self.shared_sources.load().iter().any(|network| network.contains(peer))
    }

    fn without_connections(&self) -> Self {
        Self {
            sizes: self.sizes.clone(),
            shared_sources: self.shared_sources.clone(),
            replaces_in_source: self.replaces_in_source,
            held: Mutex::default(),
            whole: self.whole.clone(),
        }
    }
}

impl ConnectionPermit {
    /// Returns the state that decides whether and when the connection is evicted.
    pub fn eviction(&self) -> &Eviction {
        &self.eviction
    }

    /// Counts the connection towards the limit of its account instead of the limit of its source.
    ///
    /// If the account already has [`ACCOUNT_CONNECTIONS`] connections, this connection keeps counting towards
    /// its source. However, such an account may not use up the source's limit: part of it is reserved for
    /// other accounts. Returns false if the connection would use that reserve; the login must then be
    /// refused.
    pub(super) fn count_for_account(&self, account: AccountId) -> bool {
        let counter = ConnectionCounter { permits: self.permits.clone(), number: self.number };
        if counter.count_for_account(account) {
            return true;
        }
        let inner = &*self.permits.inner;
        let held = inner.held.lock();
        let Some(peer) = held.connections.get(&self.number).map(|one| one.peer) else { return false };
        let (_, per_source) = *inner.sizes.load();
        let usable = per_source - per_source.div_ceil(SOURCE_RESERVE_SHARE);
        let has_room = |(network, share)| held.count(&network) <= usable.saturating_mul(share);
        inner.is_shared(peer) || source_networks(peer).all(has_room)
    }

    /// Returns the counter of an HTTP connection. A port that replaces connections within a source has none:
    /// its limit per source keeps room for administrators and health checks.
    pub(super) fn counter(&self) -> Option<ConnectionCounter> {
        let counter = ConnectionCounter { permits: self.permits.clone(), number: self.number };
        (!self.permits.inner.replaces_in_source).then_some(counter)
    }

    /// Counts the connection towards the limit of its source again.
    pub(super) fn count_for_source(&self) {
        self.permits.inner.held.lock().recount(self.number, None);
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.permits.inner.held.lock().remove(self.number);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().expect("an address")
    }

    #[test]
    fn connections_are_limited_per_source_and_total() {
        let permits = ConnectionLimits::new(3, 2);
        let first = permits.acquire(ip("2001:db8::1")).expect("free");
        let second = permits.acquire(ip("2001:db8::2")).expect("free");
        assert!(permits.acquire(ip("2001:db8::3")).is_none(), "same /64");
        let third = permits.acquire(ip("192.0.2.1")).expect("another source");
        for permit in [&first, &second, &third] {
            permit.eviction().set_protected(true);
        }
        assert!(permits.acquire(ip("192.0.2.2")).is_none(), "the total limit is reached");
        drop(first);
        let _again = permits.acquire(ip("2001:db8::4")).expect("a permit was released");
        assert_eq!(permits.open_connections(), 3);
    }

    #[test]
    fn shared_connection_limit_applies_to_all_listeners() {
        let whole = ConnectionLimits::new(3, usize::MAX);
        let one = ConnectionLimits::new(2, 2).with_shared_total(&whole);
        let other = ConnectionLimits::new(2, 2).with_shared_total(&whole);
        let busy = |limits: &ConnectionLimits| {
            let permit = limits.acquire(ip("192.0.2.1")).expect("free");
            permit.eviction().set_protected(true);
            permit
        };
        let first = busy(&one);
        let _second = busy(&one);
        let _third = busy(&other);
        assert!(other.acquire(ip("192.0.2.2")).is_none(), "all three connections are in use");
        assert_eq!(
            (other.open_connections(), whole.open_connections()),
            (1, 3),
            "a rejected connection holds no permit"
        );
        drop(first);
        let _fourth =
            other.acquire(ip("192.0.2.2")).expect("neither the limit nor the shared total is reached");
        assert_eq!((one.open_connections(), other.open_connections(), whole.open_connections()), (1, 2, 3));
    }

    #[test]
    fn shared_sources_are_limited_only_in_total() {
        let whole = ConnectionLimits::new(9, usize::MAX);
        let shared = ["192.0.2.0/24".parse().expect("a network")];
        let permits =
            ConnectionLimits::new(4, 1).with_shared_sources(shared.to_vec().into()).with_shared_total(&whole);
        let _held = [(); 3].map(|()| permits.acquire(ip("192.0.2.1")).expect("free"));
        let _other = permits.acquire(ip("198.51.100.1")).expect("free");
        assert!(permits.acquire(ip("192.0.2.1")).is_none(), "at the total limit, with nothing to evict");
        assert_eq!(whole.open_connections(), 4);
    }

    #[test]
    fn login_moves_connection_from_source_to_account() {
        let permits = ConnectionLimits::new(1000, 5);
        let office = ip("192.0.2.1");
        let log_in =
            |account| permits.acquire(office).filter(|one| one.count_for_account(AccountId(account)));
        let many: Vec<_> = (0..50).map(|account| log_in(account).expect("counts for its account")).collect();
        let mut of_one: Vec<_> = (0..200).map_while(|_| log_in(99)).collect();
        assert_eq!(of_one.len(), ACCOUNT_CONNECTIONS + 4, "account limit plus 4/5 of source limit");
        let other = log_in(1).expect("the last permit is reserved for other accounts");
        drop(of_one.remove(0));
        of_one.push(log_in(99).expect("a permit was released"));
        other.count_for_source();
        assert!(permits.acquire(office).is_none(), "the source is at its limit of five");
        drop((many, of_one, other));
        let held = permits.inner.held.lock();
        assert!(held.accounts.is_empty() && held.networks.is_empty() && held.connections.is_empty());
    }

    #[test]
    fn mapped_ipv4_address_counts_as_ipv4() {
        let permits = ConnectionLimits::new(9, 1);
        let _held = permits.acquire(ip("::ffff:192.0.2.1")).expect("free");
        assert!(permits.acquire(ip("192.0.2.1")).is_none());
        assert!(permits.acquire(ip("192.0.2.2")).is_some());
    }

    #[test]
    fn larger_ipv6_networks_have_limits_too() {
        let permits = ConnectionLimits::new(1000, 10);
        let open = |network: &str, count: u32| {
            let addresses = (0..count).map(|subnet| ip(&format!("{network}{subnet:x}::1")));
            addresses
                .flat_map(|address| [(); 10].map(|()| permits.acquire(address)))
                .flatten()
                .collect::<Vec<_>>()
        };
        let home = open("2001:db8:1:11", 16);
        assert_eq!(home.len(), 40, "a /56 has four times the limit of a /64");
        let company = open("2001:db8:1:2", 16);
        assert_eq!(company.len(), 40);
        assert_eq!(open("2001:db8:1:33", 16).len(), 0, "a /48 has eight times the limit");
        assert_eq!(open("2001:db8:2:", 1).len(), 10);
    }

    #[test]
    fn full_port_replaces_idle_connection_of_busiest_network() {
        let whole = ConnectionLimits::new(100, usize::MAX);
        let permits = ConnectionLimits::new(20, 10).with_shared_total(&whole);
        let quiet = permits.acquire(ip("192.0.2.1")).expect("free");
        let busy: Vec<_> = (0..19)
            .map(|number| permits.acquire(ip(&format!("2001:db8:0:{:x}::1", number % 3))).expect("free"))
            .collect();
        busy[0].eviction().set_protected(true);
        let is_evicted = |permit: &ConnectionPermit| permit.eviction().evicted().now_or_never().is_some();
        let more: Vec<_> = (2..5)
            .map(|last| permits.acquire(ip(&format!("192.0.2.{last}"))).expect("replaces one"))
            .collect();
        let evicted: Vec<usize> = (0..19).filter(|number| is_evicted(&busy[*number])).collect();
        assert_eq!(evicted, [1, 2, 3], "the oldest idle connections are evicted");
        assert!(!is_evicted(&quiet) && !more.iter().any(is_evicted));
        assert!(permits.acquire(ip("2001:db8::9")).is_none(), "the busiest network evicts nothing");
        assert_eq!((permits.open_connections(), whole.open_connections()), (20, 23));
        drop((quiet, busy, more));
        assert_eq!((permits.open_connections(), whole.open_connections()), (0, 0));
    }

    #[test]
    fn one_search_serves_many_new_connections() {
        let permits = ConnectionLimits::new(1000, usize::MAX);
        let busy: Vec<_> = (0..1000).map(|_| permits.acquire(ip("2001:db8::1")).expect("free")).collect();
        let other = |number: u32| ip(&format!("192.0.2.{}", number % 200));
        let new: Vec<_> =
            (0..500).map(|number| permits.acquire(other(number)).expect("replaces one")).collect();
        let evicted = busy.iter().map(|permit| permit.eviction().evicted().now_or_never().is_some());
        assert!(evicted.eq((0..1000).map(|number| number < 500)), "the oldest are evicted");
        new.iter().chain(&busy).for_each(|permit| permit.eviction().set_protected(true));
        assert!((0..100).all(|number| permits.acquire(other(number)).is_none()), "none is idle");
        busy[999].eviction().set_protected(false);
        assert!((0..100).any(|number| permits.acquire(other(number)).is_some()), "the idle one is evicted");
    }

    #[test]
    fn source_at_its_limit_can_lose_idle_connection() {
        let permits = ConnectionLimits::new(9, 2).replacing_in_source();
        let [first, second] = [(); 2].map(|()| permits.acquire(ip("127.0.0.1")).expect("free"));
        first.eviction().set_protected(true);
        let third = permits.acquire(ip("127.0.0.1")).expect("replaces the second");
        assert!(second.eviction().evicted().now_or_never().is_some());
        third.eviction().set_protected(true);
        assert!(permits.acquire(ip("127.0.0.1")).is_none(), "both are in use");
    }
}
