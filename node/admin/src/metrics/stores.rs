//! Metrics for the state of a running node: its connections, bucket and certificates, and in a cluster its
//! Raft groups.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use metrics::{counter, describe_counter, describe_gauge, gauge};
use rustls_pki_types::CertificateDer;
use sterna_gateway_net::{ConnectionLimits, ServerTls};
use sterna_node_cluster::ClusterNode;
use sterna_node_operations::acme::Acme;
use sterna_storage_bodies::{BodyStore, RequestKind};
use x509_parser::prelude::{FromDer, X509Certificate};

use super::cluster;

/// The parts of a node that are read on each scrape.
pub struct MeasuredNode {
    /// Connections of each listener, by its role.
    pub connections: Vec<(&'static str, ConnectionLimits)>,
    /// Message bodies.
    pub bodies: BodyStore,
    /// The certificates of the listeners.
    pub tls: ServerTls,
    /// The ACME client, which orders certificates; `None` unless configured.
    pub acme: Option<Acme>,
    /// The data folder.
    pub data: PathBuf,
    /// This process as a cluster node, if it is one.
    pub cluster: Option<Arc<ClusterNode>>,
}

/// Describes the metrics.
pub(super) fn describe() {
    describe_gauge!(
        "sterna_connections",
        "Open connections of clients, by service: the role of the port, as in the log"
    );
    describe_gauge!(
        "sterna_certificate_expiry_timestamp_seconds",
        "Earliest expiry time of the server's certificates, in seconds since 1970; 0 while a certificate \
         that the server orders is missing"
    );
    describe_gauge!("sterna_certificate_lifetime_seconds", "Lifetime of the certificate that expires first");
    describe_counter!("sterna_certificate_orders_total", "Orders of certificates by this process");
    describe_gauge!("sterna_data_size_bytes", "Size of the file system with the data folder");
    describe_gauge!("sterna_data_free_bytes", "Free space of the file system with the data folder");
    describe_counter!(
        "sterna_bucket_requests_total",
        "Requests of this process to the bucket. They stay at zero if bodies are in a folder"
    );
    describe_counter!(
        "sterna_bucket_errors_total",
        "Requests without an answer, with a server error, or refused"
    );
    describe_counter!("sterna_bucket_sent_bytes_total", "Bytes sent to the bucket");
    describe_counter!("sterna_bucket_received_bytes_total", "Bytes received from the bucket");
    describe_gauge!("sterna_bucket_unavailable", "1 while reads or writes fail. Mail is still accepted");
    for result in ["issued", "failed"] {
        counter!("sterna_certificate_orders_total", "result" => result).increment(0);
    }
    for kind in RequestKind::ALL {
        for metric in [
            "sterna_bucket_requests_total",
            "sterna_bucket_errors_total",
            "sterna_bucket_sent_bytes_total",
            "sterna_bucket_received_bytes_total",
        ] {
            counter!(metric, "kind" => kind.name()).increment(0);
        }
    }
}

impl MeasuredNode {
    /// Updates the metrics from the node's current state.
    pub(super) fn measure(&self) {
        let mut roles = BTreeMap::new();
        for (role, connections) in &self.connections {
            *roles.entry(*role).or_insert(0) += connections.open_connections();
        }
        for (role, open) in roles {
            gauge!("sterna_connections", "service" => role).set(open as f64);
        }
        measure_bucket(&self.bodies);
        if let Some((expiry, lifetime)) = first_expiry(&self.tls) {
            let is_missing = self.acme.as_ref().is_some_and(Acme::is_missing);
            let expiry = if is_missing { 0 } else { expiry };
            gauge!("sterna_certificate_expiry_timestamp_seconds").set(expiry as f64);
            gauge!("sterna_certificate_lifetime_seconds").set(lifetime as f64);
        }
        if let Ok(disk) = rustix::fs::statvfs(&self.data) {
            gauge!("sterna_data_size_bytes").set((disk.f_blocks * disk.f_frsize) as f64);
            gauge!("sterna_data_free_bytes").set((disk.f_bavail * disk.f_frsize) as f64);
        }
        for group in self.cluster.iter().flat_map(|cluster| cluster.groups()) {
            cluster::measure(&group);
        }
    }
}

fn measure_bucket(bodies: &BodyStore) {
    gauge!("sterna_bucket_unavailable").set(f64::from(u8::from(bodies.is_unavailable())));
    let meter = bodies.bucket().meter();
    for kind in RequestKind::ALL {
        let traffic = meter.traffic(kind);
        let set = |metric: &'static str, total| counter!(metric, "kind" => kind.name()).absolute(total);
        set("sterna_bucket_requests_total", traffic.requests);
        set("sterna_bucket_errors_total", traffic.faults);
        set("sterna_bucket_sent_bytes_total", traffic.sent_octets);
        set("sterna_bucket_received_bytes_total", traffic.received_octets);
    }
}

/// Returns the earliest expiry time among the server's certificates, in seconds since 1970, and the lifetime
/// of that certificate in seconds.
fn first_expiry(tls: &ServerTls) -> Option<(i64, i64)> {
    let expiry = |chain: &[CertificateDer<'_>]| {
        let (_, certificate) = X509Certificate::from_der(chain.first()?).ok()?;
        let from = certificate.validity().not_before;
        let until = certificate.validity().not_after;
        Some((until.timestamp(), until.timestamp() - from.timestamp()))
    };
    tls.loaded().iter().filter_map(|certificate| expiry(&certificate.cert)).min()
}
