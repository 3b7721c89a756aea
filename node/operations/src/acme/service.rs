//! A node's ACME tasks. Every node uses the stored certificates and answers challenges. The node that holds
//! the lease for certificate orders also renews the certificates.

use std::sync::Arc;

use sterna_gateway_net::ServerTls;
use sterna_node_config::{ChallengeKind, Config};
use sterna_storage_auxiliary::certificates::{CertificateId, CertificateStore};
use sterna_storage_directory::Directory;
use sterna_storage_kv::shards::Worker;
use sterna_storage_types::boxed;
use tokio::sync::Notify;

use super::automatic_names::AutomaticNames;
use super::name_search::NameSearch;
use super::renewal::Renewal;
use super::renewal_info::RenewalInfo;
use super::responses::TlsResponder;
use super::stored::StoredCertificates;
use crate::doctor::OrderStates;

/// This node's ACME service. Clones share their state.
#[derive(Clone)]
pub struct Acme {
    stored: StoredCertificates,
    renewal: Renewal,
    /// Notified when an operator asks for a retry.
    search_retry: Arc<Notify>,
}

#[boxed]
impl Acme {
    /// Loads the stored certificates into `tls`, and starts answering challenges. Returns `None` if the
    /// configuration does not enable ACME.
    pub async fn open(config: &Config, store: &CertificateStore, tls: &ServerTls) -> Option<Self> {
        if !config.acme.enabled {
            return None;
        }
        let names = config.acme.certificates(&config.public_names());
        let stored = StoredCertificates {
            store: store.clone(),
            tls: tls.clone(),
            wanted: Arc::new(names.iter().map(|names| CertificateId::of(names)).collect()),
            replace_default: config.tls.certificate.is_none(),
            automatic: Arc::new(AutomaticNames::of(config)),
            state: Arc::default(),
            orders: OrderStates::default(),
        };
        let renewal = Renewal {
            settings: Arc::new(config.acme.clone()),
            wanted: Arc::new(names),
            store: store.clone(),
            retry: Arc::new(Notify::new()),
            info: RenewalInfo::default(),
            tasks: Arc::default(),
            states: stored.orders.clone(),
        };
        if config.acme.challenge == ChallengeKind::TlsAlpn {
            tls.answer_challenges(Arc::new(TlsResponder(store.clone())));
        }
        if let Err(error) = stored.load().await {
            // Meaning: the node starts without them.
            // Remedy: nothing, unless it repeats.
            tracing::warn!(%error, "cannot read the stored certificates, retrying");
        }
        Some(Self { stored, renewal, search_retry: Arc::default() })
    }

    /// Returns the workers that load and order the certificates.
    pub fn workers(&self) -> Vec<Worker> {
        vec![self.stored.clone().worker(), self.renewal.clone().worker()]
    }

    /// Returns the worker that finds the names that get certificates without being listed, if there can be any.
    pub fn name_worker(&self, config: &Config, directory: &Directory) -> Option<Worker> {
        let automatic = &self.stored.automatic;
        (automatic.serves_pages || automatic.client_host.is_some()).then(|| {
            let tasks = Arc::clone(&self.renewal.tasks);
            let retry = Arc::clone(&self.search_retry);
            NameSearch::worker(config, directory.clone(), self.stored.clone(), tasks, retry)
        })
    }

    /// Retries failed orders now, unless the authority has requested a delay with `Retry-After`.
    pub fn retry(&self) {
        self.renewal.retry.notify_one();
        self.search_retry.notify_one();
    }

    /// Returns this node's orders, for the doctor.
    pub fn order_states(&self) -> OrderStates {
        self.stored.orders.clone()
    }

    /// Returns whether any configured certificate has never been issued.
    pub fn is_missing(&self) -> bool {
        self.stored.is_missing()
    }
}
