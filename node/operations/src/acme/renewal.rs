//! Orders certificates that are missing or due for renewal. A lease in the shared store ensures that only one
//! node places orders at a time.

use std::sync::Arc;
use std::time::Duration;

use metrics::counter;
use sterna_node_config::AcmeSection;
use sterna_storage_auxiliary::certificates::{CertificateId, CertificateStore, IssuedCertificate};
use sterna_storage_kv::Lease;
use sterna_storage_kv::lease::RENEW_INTERVAL;
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker};
use sterna_storage_types::{Result, Timestamp, boxed};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::allowance::Allowance;
use super::automatic_names::{NameTask, NameTasks, is_page};
use super::http_client::RequestedPause;
use super::order::Orders;
use super::renewal_info::{self, RenewalInfo};
use super::schedule;
use crate::doctor::OrderStates;

/// Interval at which the certificate files are read.
///
/// Past the limit: a renewed certificate is in use.
pub const CERTIFICATES_INTERVAL: Duration = Duration::from_secs(60);
/// Retry interval when the store does not answer.
pub(super) const ACME_STORE_RETRY: Duration = Duration::from_secs(5);

/// Orders and renews the configured certificates.
#[derive(Clone)]
pub(super) struct Renewal {
    pub(super) settings: Arc<AcmeSection>,
    /// The host names of each configured certificate.
    pub(super) wanted: Arc<Vec<Vec<String>>>,
    pub(super) store: CertificateStore,
    /// Notified when an operator asks for a retry. The notification cuts short the backoff that follows a
    /// failed order.
    pub(super) retry: Arc<Notify>,
    pub(super) info: RenewalInfo,
    /// What automatic names need.
    pub(super) tasks: Arc<NameTasks>,
    pub(super) states: OrderStates,
}

/// The rounds of a renewal. An order in progress is dropped at shutdown, and the next leaseholder starts it again.
struct Rounds {
    renewal: Renewal,
    lease: Lease,
    is_asked: bool,
}

#[boxed]
impl Work for Rounds {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        let is_asked = std::mem::take(&mut self.is_asked);
        let pause = self.renewal.renew_due(&mut self.lease, is_asked).await?;
        // A round orders for one automatic name at most, so that the configured certificates always come first.
        while let Some((name, task)) = self.renewal.tasks.take() {
            if self.carry_out(&[name], &task).await? {
                return Ok(Outcome::CAUGHT_UP.next_in(Duration::ZERO));
            }
        }
        Ok(Outcome::CAUGHT_UP.next_in(pause))
    }

    async fn woken(&mut self) {
        let is_asked = tokio::select! {
            () = self.renewal.retry.notified() => true,
            () = self.renewal.tasks.added.notified() => false,
        };
        self.is_asked |= is_asked;
    }

    async fn last_round(&mut self) -> Result<()> {
        if let Err(error) = self.lease.release().await {
            tracing::debug!(%error, "cannot release the lease for orders, it will expire");
        }
        Ok(())
    }
}

impl Rounds {
    /// Orders or deletes the certificate of an automatic name, unless that must wait or another node does it.
    /// Returns whether an order was placed.
    async fn carry_out(&mut self, names: &[String], task: &NameTask) -> Result<bool> {
        let store = self.renewal.store.clone();
        // The name for mail programs is the operator's, and waits for no other.
        let is_limited = task.is_needed && is_page(&names[0]);
        let orders = is_limited.then(|| Allowance::of_orders(task.chain.is_some()));
        let siblings = (is_limited && task.chain.is_none()).then(|| Allowance::of_siblings(&names[0]));
        for allowance in [&orders, &siblings] {
            if let Some(allowance) = allowance
                && allowance.is_used_up(&store).await?
            {
                return Ok(false);
            }
        }
        if !self.renewal.is_open(names, task).await? || !self.lease.acquire(Instant::now).await? {
            return Ok(false);
        }
        // The previous holder of the lease may have done the task in the meantime.
        let is_open = self.renewal.is_open(names, task).await?;
        if is_open && task.is_needed {
            if let Some(orders) = &orders {
                orders.count(&store).await?;
            }
            self.renewal.order_with_lease(names, &mut self.lease).await?;
            if let Some(siblings) = &siblings
                && self.renewal.stored(names).await?.is_some()
            {
                siblings.count(&store).await?;
            }
        } else if is_open {
            store.delete_certificate(CertificateId::of(names)).await?;
            // Meaning: see [certificates by ACME](docs/start/dns.md#certificates).
            tracing::info!(?names, "certificate deleted: its name is no longer in use");
        }
        self.lease.release().await?;
        Ok(is_open && task.is_needed)
    }
}

impl Renewal {
    /// Returns the worker that orders certificates.
    pub(super) fn worker(self) -> Worker {
        // Failed orders are retried at once after a restart, because the cause of the failure may be gone.
        let rounds = Rounds { lease: self.store.lease(), renewal: self, is_asked: true };
        Worker::new("certificate_orders", CERTIFICATES_INTERVAL, Box::new(rounds))
            .retrying_after(ACME_STORE_RETRY)
            .on_failure(FailureLog::Debug("cannot read the state of the certificates, retrying"))
    }

    /// Orders all certificates that are due, and returns the delay until the next check. If `is_asked` is
    /// set, failed orders are retried without waiting for their backoff. The flag is set at startup and when
    /// an operator asks for a retry.
    async fn renew_due(&mut self, lease: &mut Lease, is_asked: bool) -> Result<Duration> {
        // Ask before the lease is taken: it would expire during a slow request.
        for names in &*self.wanted {
            if let Some(certificate) = self.stored(names).await? {
                Box::pin(self.info.refresh(&self.settings, &certificate, is_asked)).await;
            }
        }
        let mut pause = CERTIFICATES_INTERVAL;
        let mut is_held = false;
        for names in &*Arc::clone(&self.wanted) {
            let mut delay = self.delay(names, is_asked).await?;
            if delay.is_zero() {
                is_held = lease.acquire(Instant::now).await?;
                if !is_held {
                    return Ok(RENEW_INTERVAL);
                }
                // The previous holder of the lease may have ordered the certificate in the meantime.
                delay = self.delay(names, is_asked).await?;
            }
            if delay.is_zero() {
                if !self.order_with_lease(names, lease).await? {
                    return Ok(RENEW_INTERVAL);
                }
                delay = self.delay(names, false).await?;
            }
            pause = pause.min(delay);
        }
        if is_held {
            lease.release().await?;
        }
        Ok(pause)
    }

    /// Returns the time until the certificate for these names should be ordered; zero if it is due now.
    async fn delay(&self, names: &[String], is_asked: bool) -> Result<Duration> {
        let until_renewal =
            self.stored(names).await?.map_or(Duration::ZERO, |stored| self.until_renewal(&stored));
        Ok(until_renewal.max(self.until_retry(names, is_asked).await?))
    }

    /// Returns the time until a failed order for these names may be repeated.
    async fn until_retry(&self, names: &[String], is_asked: bool) -> Result<Duration> {
        Ok(match self.store.failed_order(CertificateId::of(names)).await? {
            Some(failed) if is_asked => failed.limited_until.since(self.store.now().await?),
            Some(failed) => failed.retry_at.since(self.store.now().await?),
            None => Duration::ZERO,
        })
    }

    /// Returns whether the task for an automatic name is still to be done, and need not wait for a backoff.
    async fn is_open(&self, names: &[String], task: &NameTask) -> Result<bool> {
        if task.is_needed && !self.until_retry(names, task.is_asked).await?.is_zero() {
            return Ok(false);
        }
        Ok(self.stored(names).await?.map(|stored| stored.chain) == task.chain)
    }

    /// Orders a certificate while it renews the lease. Returns `false` if another node has taken the lease over.
    async fn order_with_lease(&mut self, names: &[String], lease: &mut Lease) -> Result<bool> {
        tokio::select! {
            ordered = Box::pin(self.order(names)) => ordered.map(|()| true),
            () = keep(lease) => {
                // Meaning: the other node orders the certificate.
                // Remedy: nothing.
                tracing::warn!(?names, "certificate order cancelled: another node has taken over the lease");
                Ok(false)
            }
        }
    }

    fn until_renewal(&self, certificate: &IssuedCertificate) -> Duration {
        schedule::until_renewal(Some(&certificate.chain), self.info.window(certificate), Timestamp::now())
    }

    async fn stored(&self, names: &[String]) -> Result<Option<IssuedCertificate>> {
        let id = CertificateId::of(names);
        let (stored, _) = self.store.certificates().await?;
        Ok(stored.into_iter().find(|one| one.id() == id))
    }

    /// Orders a certificate, and stores either the certificate or the failure.
    async fn order(&mut self, names: &[String]) -> Result<()> {
        let id = CertificateId::of(names);
        let before = self.store.failed_order(id).await?;
        let replaced = self.stored(names).await?.and_then(|stored| renewal_info::identifier(&stored.chain));
        // Record the order as failed before placing it. This early write also tests the store: if the store
        // accepts no writes, no order is placed. Without this test, the node would keep ordering certificates
        // that it cannot store.
        let failed = schedule::after_failure(before, None, self.store.now().await?);
        self.store.set_failed_order(id, failed).await?;
        // Meaning: see [certificates by ACME](docs/start/dns.md#certificates).
        tracing::info!(?names, directory = %self.settings.directory, "ordering a certificate");
        self.states.begin(names, Timestamp::now());
        let pause = RequestedPause::default();
        let orders = Orders { settings: &self.settings, store: &self.store, pause: pause.clone() };
        let obtained = orders.obtain(names, replaced).await;
        let error = match obtained {
            Ok(certificate) => {
                counter!("sterna_certificate_orders_total", "result" => "issued").increment(1);
                self.save(&certificate).await;
                self.info.refresh(&self.settings, &certificate, true).await;
                if self.until_renewal(&certificate).is_zero() {
                    // Remedy: correct the clock.
                    tracing::warn!(?names, "the new certificate is due for renewal already: check the clock");
                    self.store.set_failed_order(id, failed).await?;
                }
                return Ok(());
            }
            Err(error) => error,
        };
        counter!("sterna_certificate_orders_total", "result" => "failed").increment(1);
        if error.is_unknown_account() {
            self.store.set_account(&self.settings.directory, None).await?;
        }
        let now = self.store.now().await?;
        let failed = schedule::after_failure(before, pause.get(), now);
        self.store.set_failed_order(id, failed).await?;
        let advice = error.advice(self.settings.challenge);
        let delay = failed.retry_at.since(now);
        self.states.fail(names, &error.to_string(), advice, Timestamp::now().plus(delay));
        let retry_s = delay.as_secs();
        // Remedy: `error` has the cause, and `advice` says what to do. The next attempt follows after
        // `retry_s` seconds, or at SIGHUP (`systemctl reload sterna`).
        tracing::warn!(?names, %error, advice, retry_s, "cannot get a certificate, retrying");
        Ok(())
    }

    /// Stores a certificate, and retries until that succeeds. The certificate must not be lost, because
    /// authorities limit how many they issue for the same names.
    async fn save(&self, certificate: &IssuedCertificate) {
        while let Err(error) = self.store.put_certificate(certificate, Timestamp::now()).await {
            // Remedy: see `error`: the disk is full, or there is no quorum.
            tracing::warn!(names = ?certificate.names, %error, "cannot store a new certificate, retrying");
            tokio::time::sleep(ACME_STORE_RETRY).await;
        }
    }
}

/// Keeps renewing the lease. Returns when another node has taken it over.
async fn keep(lease: &mut Lease) {
    loop {
        tokio::time::sleep(RENEW_INTERVAL).await;
        match lease.acquire(Instant::now).await {
            Ok(true) => {}
            Ok(false) => return,
            Err(error) => tracing::debug!(%error, "cannot renew the lease for orders, retrying"),
        }
    }
}
