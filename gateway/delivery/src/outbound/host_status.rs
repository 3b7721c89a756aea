//! What recent deliveries found out about other servers: failures, slow replies, failed TLS. This state is
//! limited in size and kept only in memory. If it is lost, the node merely retries hosts that it had skipped.

use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_gateway_smtp::HOSTS_TRACKED;
use sterna_storage_types::{Backoff, Cache};
use tokio::time::Instant;

/// First backoff for a host that cannot be reached, or a relay host that refuses the login.
///
/// Past the limit: the host is tried again; each failure doubles the backoff.
pub(super) const HOST_FIRST_BACKOFF: Duration = Duration::from_secs(30);
/// Maximum backoff for a host. It is much shorter than the maximum retry backoff of a message, so that the
/// host's backoff has expired by the time of a later retry.
///
/// Past the limit: the backoff grows no further.
pub(super) const HOST_MAX_BACKOFF: Duration = Duration::from_secs(15 * 60);
/// How long the node remembers that attempts at a host address left recipients undelivered. This is longer
/// than the maximum retry backoff of a message.
const INCOMPLETE_ATTEMPTS_TTL: Duration = Duration::from_secs(24 * 60 * 60);
/// How long a failed TLS handshake with a host is remembered.
///
/// Past the limit: mail to that host, which went without TLS meanwhile, tries TLS again.
const TLS_FAILURE_TTL: Duration = Duration::from_secs(60 * 60);
/// How long a successful TLS handshake with a host is remembered. During this time mail is never sent to that
/// host without TLS.
///
/// Past the limit: mail to that host may fall back to plaintext again.
const TLS_SUCCESS_TTL: Duration = Duration::from_secs(24 * 60 * 60);

/// Status of other servers, by address.
pub(super) struct HostStatus {
    down: Mutex<HashMap<SocketAddr, HostBackoff>>,
    /// Slow addresses for which one delivery is currently still waiting.
    silent: Mutex<HashSet<SocketAddr>>,
    /// When a connection to each address has last become ready.
    answered: Cache<SocketAddr, Instant>,
    no_tls: Cache<SocketAddr, ()>,
    /// Addresses with which a TLS handshake has recently succeeded.
    with_tls: Cache<SocketAddr, ()>,
    incomplete_attempts: Cache<SocketAddr, u32>,
}

/// Backoff of a host that could not be reached.
const FIRST_BACKOFF: Backoff = Backoff::new(HOST_FIRST_BACKOFF, HOST_MAX_BACKOFF);

struct HostBackoff {
    until: Instant,
    last_failure: Instant,
    backoff: Backoff,
}

/// Permit to keep waiting for a slow address. Released when dropped.
pub(super) struct SlowHostPermit<'p> {
    status: &'p HostStatus,
    address: SocketAddr,
}

impl Drop for SlowHostPermit<'_> {
    fn drop(&mut self) {
        self.status.silent.lock().remove(&self.address);
    }
}

impl HostStatus {
    pub(super) fn new() -> Self {
        let hosts = HOSTS_TRACKED as u64;
        Self {
            down: Mutex::default(),
            silent: Mutex::default(),
            answered: Cache::builder().max_capacity(hosts).time_to_live(HOST_MAX_BACKOFF).build(),
            no_tls: Cache::builder().max_capacity(hosts).time_to_live(TLS_FAILURE_TTL).build(),
            with_tls: Cache::builder().max_capacity(hosts).time_to_live(TLS_SUCCESS_TTL).build(),
            incomplete_attempts: Cache::builder()
                .max_capacity(hosts)
                .time_to_live(INCOMPLETE_ATTEMPTS_TTL)
                .build(),
        }
    }

    /// Returns whether the address is in backoff after a failure. Failures before `retry_requested` are
    /// ignored.
    pub(super) fn is_down(
        &self,
        address: SocketAddr,
        now: Instant,
        retry_requested: Option<Instant>,
    ) -> bool {
        let is_down = |down: &HostBackoff| {
            now < down.until && retry_requested.is_none_or(|requested| requested <= down.last_failure)
        };
        self.down.lock().get(&address).is_some_and(is_down)
    }

    /// Returns the number of consecutive recent attempts at this address that left recipients undelivered.
    pub(super) fn incomplete_attempts(&self, address: SocketAddr) -> u32 {
        self.incomplete_attempts.get(&address).unwrap_or(0)
    }

    /// Records an attempt. `is_settled` means that the attempt left no recipient to be tried elsewhere.
    pub(super) fn record_attempt(&self, address: SocketAddr, is_settled: bool) {
        match is_settled {
            true => self.incomplete_attempts.invalidate(&address),
            false => {
                self.incomplete_attempts.insert(address, self.incomplete_attempts(address).saturating_add(1))
            }
        }
    }

    /// Returns the permit to keep waiting for a slow address, unless another delivery has it.
    pub(super) fn try_wait_for_slow_host(&self, address: SocketAddr) -> Option<SlowHostPermit<'_>> {
        self.silent.lock().insert(address).then(|| SlowHostPermit { status: self, address })
    }

    /// Records a failure. The address is then skipped for a time that grows with each consecutive failure.
    pub(super) fn record_failure(&self, address: SocketAddr, now: Instant) {
        let mut down = self.down.lock();
        if down.len() >= HOSTS_TRACKED {
            down.retain(|_, entry| now < entry.until);
        }
        if down.len() >= HOSTS_TRACKED {
            return;
        }
        let entry = down.entry(address).or_insert(HostBackoff {
            until: now,
            last_failure: now,
            backoff: FIRST_BACKOFF,
        });
        entry.last_failure = now;
        // Parallel deliveries fail together, so their failures count as one.
        if now >= entry.until {
            entry.until = now + entry.backoff.next_delay();
        }
    }

    pub(super) fn record_success(&self, address: SocketAddr) {
        self.answered.insert(address, Instant::now());
        self.down.lock().remove(&address);
    }

    /// Returns whether a connection to this address has become ready after `begun`.
    pub(super) fn has_answered_since(&self, address: SocketAddr, begun: Instant) -> bool {
        self.answered.get(&address).is_some_and(|answered| answered > begun)
    }

    pub(super) fn is_without_tls(&self, address: SocketAddr) -> bool {
        self.no_tls.contains_key(&address)
    }

    pub(super) fn tls_failed(&self, address: SocketAddr) {
        self.no_tls.insert(address, ());
    }

    pub(super) fn tls_succeeded(&self, address: SocketAddr) {
        self.with_tls.insert(address, ());
    }

    /// Returns whether a TLS handshake with this address has recently succeeded.
    pub(super) fn had_tls(&self, address: SocketAddr) -> bool {
        self.with_tls.contains_key(&address)
    }

    pub(super) fn try_tls_again(&self, address: SocketAddr) {
        self.no_tls.invalidate(&address);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn failing_hosts_are_retried_with_growing_pauses() {
        let hosts = HostStatus::new();
        let address: SocketAddr = "192.0.2.1:25".parse().expect("an address");
        let start = Instant::now();
        assert!(!hosts.is_down(address, start, None));
        hosts.record_failure(address, start);
        hosts.record_failure(address, start);
        assert!(hosts.is_down(address, start, None));
        let later = start + HOST_FIRST_BACKOFF;
        assert!(!hosts.is_down(address, later, None));
        hosts.record_failure(address, later);
        assert!(hosts.is_down(address, later + HOST_FIRST_BACKOFF, None));
        assert!(!hosts.is_down(address, later + HOST_FIRST_BACKOFF * 2, None));
        hosts.record_success(address);
        assert!(!hosts.is_down(address, later, None));
        assert_eq!(FIRST_BACKOFF.after(30).longest_delay(), HOST_MAX_BACKOFF);
    }

    #[tokio::test]
    async fn requested_retry_ignores_earlier_failures() {
        let hosts = HostStatus::new();
        let address: SocketAddr = "192.0.2.1:25".parse().expect("an address");
        let start = Instant::now();
        let second = |number| start + Duration::from_secs(number);
        hosts.record_failure(address, start);
        assert!(hosts.is_down(address, second(2), None));
        assert!(!hosts.is_down(address, second(2), Some(second(1))));
        // When many messages are retried together, one of them finds that the host is still down.
        hosts.record_failure(address, second(3));
        assert!(hosts.is_down(address, second(4), Some(second(1))));
    }

    #[tokio::test]
    async fn only_one_delivery_waits_for_silent_host() {
        let hosts = HostStatus::new();
        let address: SocketAddr = "192.0.2.1:25".parse().expect("an address");
        let first = hosts.try_wait_for_slow_host(address);
        assert!(first.is_some() && hosts.try_wait_for_slow_host(address).is_none());
        drop(first);
        assert!(hosts.try_wait_for_slow_host(address).is_some());
    }
}
