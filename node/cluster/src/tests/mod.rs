//! Tests of the cluster port with nodes on loopback sockets.

mod calls;
mod damaged_files;
mod frontends;
mod in_force;
mod joining;
mod outdated_list;
mod releases;
mod silence;
mod trust;

use super::pki::certificate::CERTIFICATE_LIFETIME;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rcgen::KeyPair;
use sterna_gateway_net::{ConnectionLimits, Drain, Listener, TlsMode};
use sterna_storage_kv::{DataFormat, Database, MemoryEngine};
use sterna_storage_raft::cluster::{ClusterBootstrap, ClusterId, NodeAddress, Roster};
use sterna_storage_raft::{CallError, CallTimeouts, Channel, NodeId, RequestHandler, Transport};
use sterna_storage_types::{Secret, Timestamp, boxed};

use super::pki::certificate::{Authority, CertificateInfo, CertificateRequest};
use super::*;

/// Timeout that no test should reach.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A cluster's CA, with the node list in an in-memory database.
struct TestPki {
    authority: Authority,
    cluster: ClusterId,
    roster: Roster,
    cluster_key: Secret<[u8; 32]>,
}

impl TestPki {
    async fn new() -> Self {
        let cluster = ClusterId::random();
        let authority = Authority::new(cluster, Timestamp::now()).expect("made");
        let cluster_key = Secret::new([5; 32]);
        let roster = Roster::new(Database::new(MemoryEngine::new()), cluster_key.clone());
        let realm = Self { authority, cluster, roster, cluster_key };
        let CertificateInfo { until, key, .. } = realm.credentials(1, Timestamp::now()).facts;
        let joined = Timestamp::now();
        let address = "localhost:1".parse().expect("an address");
        let node = sterna_storage_raft::cluster::Node {
            id: NodeId(1),
            address,
            key,
            certified_until: until,
            joined,
            removed: None,
            data_format: DataFormat::FIRST,
            site: sterna_storage_raft::cluster::Site::default(),
        };
        let cluster = sterna_storage_raft::cluster::ClusterIdentity {
            id: realm.cluster,
            ca_certificate: realm.authority.certificate().to_vec(),
            authority_key: realm.authority.key(),
            founded: joined,
        };
        realm.roster.bootstrap(&ClusterBootstrap { cluster, node }).await.expect("founded");
        realm
    }

    /// Creates the certificate of a node, issued at `issued`.
    fn credentials(&self, node: u64, issued: Timestamp) -> NodeCertificate {
        let key = KeyPair::generate().expect("a key");
        let request = CertificateRequest::read(&CertificateRequest::make(&key).expect("made")).expect("read");
        let certificate =
            self.authority.issue(NodeId(node), &request, issued, CERTIFICATE_LIFETIME).expect("issued");
        NodeCertificate::of_key(certificate, &key, self.authority.certificate().clone()).expect("key matches")
    }

    fn live(&self, node: u64) -> CurrentCertificate {
        CurrentCertificate::new(self.credentials(node, Timestamp::now()))
    }

    fn registrar(&self) -> Registrar {
        Registrar::new(self.roster.clone(), self.cluster_key.clone())
    }

    /// Starts a node that listens on a free port.
    fn start(&self, node: u64, answers: Arc<dyn RequestHandler>) -> TestNode {
        self.start_at(node, answers, "127.0.0.1:0".parse().expect("an address"))
    }

    fn start_at(&self, node: u64, answers: Arc<dyn RequestHandler>, at: SocketAddr) -> TestNode {
        let live = self.live(node);
        let peers = NodeTable::default();
        let drain = Drain::new();
        let parts = ExchangeParts {
            live: live.clone(),
            peers: peers.clone(),
            incarnation: Incarnation::random(),
            answers,
            registrar: self.registrar(),
            formation: None,
            duplicate_grace: Duration::ZERO,
        };
        let exchange = RpcServer::new(parts, drain.clone()).expect("certificates");
        let listener = Listener::bind(at, TlsMode::Plain, ConnectionLimits::new(usize::MAX, usize::MAX), b"")
            .expect("a port");
        let address = listener.local_address().expect("bound");
        tokio::spawn(listener.serve(drain.clone(), move |connection| exchange.clone().serve(connection)));
        TestNode { node: NodeId(node), address, live, peers, drain }
    }
}

/// A listening node.
struct TestNode {
    node: NodeId,
    address: SocketAddr,
    live: CurrentCertificate,
    peers: NodeTable,
    drain: Drain,
}

/// Returns a node list with a single node.
fn only(node: NodeId, address: SocketAddr) -> NodeList {
    let address: NodeAddress = address.to_string().parse().expect("an address");
    NodeList { addresses: [(node, address)].into(), ..NodeList::default() }
}

/// Returns a client that knows only the node `at`.
fn caller(live: CurrentCertificate, at: &TestNode) -> RpcClient {
    RpcClient::new(live, NodeTable::new(only(at.node, at.address)), Incarnation::random())
}

async fn call(caller: &RpcClient, text: &str) -> Result<Bytes, CallError> {
    caller.call(NodeId(1), Channel::Log, Bytes::copy_from_slice(text.as_bytes()), TIMEOUT.into()).await
}

/// Responds with the caller's number, the channel and the request.
struct EchoWithSender;

#[boxed]
impl RequestHandler for EchoWithSender {
    async fn handle(&self, from: NodeId, lane: Channel, request: Bytes) -> Bytes {
        let head = format!("{from} {lane:?} ");
        [head.as_bytes(), &request].concat().into()
    }

    async fn peer_lost(&self, _: NodeId) {}
}

#[track_caller]
fn assert_not_sent(outcome: Result<Bytes, CallError>, reason: &str) {
    match outcome {
        Err(CallError::NotSent(_, told)) if told.contains(reason) => {}
        other => panic!("expected {reason:?}, got {other:?}"),
    }
}

#[track_caller]
fn assert_lost(outcome: Result<Bytes, CallError>) {
    assert!(matches!(outcome, Err(CallError::NoResponse(..))), "{outcome:?}");
}
