//! Loads the certificates from the store into this node's TLS configuration, and reloads them when they
//! change.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use sterna_gateway_net::{IssuedCertificates, ServerTls, certified_key};
use sterna_storage_auxiliary::certificates::{CertificateId, CertificateStore, IssuedCertificate};
use sterna_storage_kv::Watch;
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker, wait_for_watch};
use sterna_storage_types::{Result, Timestamp, boxed};

use super::automatic_names::{ACME_AUTOMATIC_NAMES, AutomaticNames, is_page};
use super::renewal::{ACME_STORE_RETRY, CERTIFICATES_INTERVAL};
use crate::doctor::OrderStates;

/// The stored certificates on this node. Clones share their state.
#[derive(Clone)]
pub(super) struct StoredCertificates {
    pub(super) store: CertificateStore,
    pub(super) tls: ServerTls,
    /// The configured certificates, the default one first.
    pub(super) wanted: Arc<Vec<CertificateId>>,
    /// Whether the first certificate in `wanted` replaces the self-signed default certificate. That is the
    /// case if `tls.certificate` is not set.
    pub(super) replace_default: bool,
    pub(super) automatic: Arc<AutomaticNames>,
    pub(super) state: Arc<State>,
    pub(super) orders: OrderStates,
}

#[derive(Default)]
pub(super) struct State {
    /// Whether any configured certificate has never been issued.
    is_missing: AtomicBool,
    /// Chains of the certificates in use.
    chains: Mutex<Vec<String>>,
}

impl StoredCertificates {
    /// Returns whether any configured certificate has never been issued.
    pub(super) fn is_missing(&self) -> bool {
        self.state.is_missing.load(Ordering::Relaxed)
    }

    /// Loads the stored certificates into the TLS configuration. Returns a watch that completes once they may
    /// have changed.
    pub(super) async fn load(&self) -> Result<Watch> {
        let (stored, changed) = self.store.certificates().await?;
        let automatic = stored.iter().filter(|one| self.automatic.owns(one)).count();
        self.orders.set_automatic_percent(automatic * 100 / ACME_AUTOMATIC_NAMES);
        let chosen = self.choose(&stored, Timestamp::now());
        let chains: Vec<String> = chosen.iter().map(|one| one.chain.clone()).collect();
        if *self.state.chains.lock() == chains {
            return Ok(changed);
        }
        let parse = |one: &&IssuedCertificate| {
            let key = certified_key(one.chain.as_bytes(), one.key.expose());
            // Remedy: nothing: a new certificate is ordered.
            key.inspect_err(|error| tracing::error!(names = ?one.names, %error, "stored certificate ignored"))
                .ok()
        };
        let mut keys = Vec::new();
        let mut fallbacks = Vec::new();
        for one in &chosen {
            let is_fallback = self.automatic.owns(one) && is_page(&one.names[0]);
            let list = if is_fallback { &mut fallbacks } else { &mut keys };
            list.extend(parse(one));
        }
        self.tls.use_issued(IssuedCertificates { keys, fallbacks, replace_default: self.replace_default });
        let known = std::mem::replace(&mut *self.state.chains.lock(), chains);
        for IssuedCertificate { names, expires, .. } in
            chosen.into_iter().filter(|one| !known.contains(&one.chain))
        {
            self.orders.end(names);
            let days_left = expires.since(Timestamp::now()).as_secs() / 86_400;
            // Meaning: see [certificates by ACME](docs/start/dns.md#certificates).
            tracing::info!(?names, days_left, "using a certificate from the authority");
        }
        Ok(changed)
    }

    /// Returns the certificates to use. While a configured certificate is missing, the unexpired certificates
    /// of an earlier configuration are appended. They may cover the names of the missing certificate. Those of
    /// automatic names come last, and never become the default certificate.
    fn choose<'a>(&self, stored: &'a [IssuedCertificate], now: Timestamp) -> Vec<&'a IssuedCertificate> {
        let find = |id: &CertificateId| stored.iter().find(|one| one.id() == *id);
        let mut chosen: Vec<_> = self.wanted.iter().filter_map(find).collect();
        let is_missing = chosen.len() < self.wanted.len();
        self.state.is_missing.store(is_missing, Ordering::Relaxed);
        if is_missing {
            let is_former = |one: &&IssuedCertificate| one.expires > now && !self.wanted.contains(&one.id());
            chosen.extend(stored.iter().filter(is_former).filter(|one| !self.automatic.owns(one)));
        }
        if !(chosen.is_empty() && self.replace_default) {
            chosen.extend(stored.iter().filter(|one| self.automatic.owns(one)));
        }
        chosen
    }

    /// Returns the worker that loads the certificates again whenever they change.
    pub(super) fn worker(self) -> Worker {
        Worker::new(
            "stored_certificates",
            CERTIFICATES_INTERVAL,
            Box::new(Loading { stored: self, changed: None }),
        )
        .retrying_after(ACME_STORE_RETRY)
        .on_failure(FailureLog::Debug("cannot read the stored certificates, retrying"))
    }
}

struct Loading {
    stored: StoredCertificates,
    changed: Option<Watch>,
}

#[boxed]
impl Work for Loading {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        self.changed = Some(self.stored.load().await?);
        Ok(Outcome::CAUGHT_UP)
    }

    async fn woken(&mut self) {
        wait_for_watch(self.changed.take(), ACME_STORE_RETRY).await;
    }
}
