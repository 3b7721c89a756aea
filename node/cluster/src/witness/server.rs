//! The witness's port and file. It answers only clients that know its secret.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::{Request, Response, StatusCode};
use parking_lot::Mutex;
use sterna_gateway_net::{Connection, ConnectionLimits, Drain, Listener, RecordSocket, TlsMode};
use sterna_node_config::data_folder;
use sterna_storage_kv::durable_fs;
use sterna_storage_raft::cluster::ClusterId;
use tokio_rustls::TlsAcceptor;

use super::ledger::{Ledger, Promises};
use super::protocol::{Proven, Question, Standing};
use super::state_file;
use crate::formation::secret::{ConnectionId, SecretFile, Side};
use crate::formation::server::CLUSTER_HANDSHAKE;
use crate::pki::tls;
use crate::rpc::handshake::{error_chain, where_wrong};
use crate::rpc::pending::PendingConnections;
use crate::rpc::single_request;

/// Maximum size of a question, in octets.
const WITNESS_QUESTION_OCTETS: usize = 16 * 1024;
/// Maximum clusters that one witness serves.
const WITNESS_CLUSTERS: usize = 256;
/// Maximum connections. Further ones evict those of the busiest source.
const WITNESS_CONNECTIONS: usize = 256;
/// A question has no effect if its connection is older. Its sender has given up by then, and the question may name
/// outdated standbys.
const QUESTION_AGE: Duration = Duration::from_secs(5);

/// Status and reason of a rejected request.
type Refused = (StatusCode, String);

/// A running witness.
pub struct Witness {
    secret: SecretFile,
    tls: TlsAcceptor,
    pending: Arc<PendingConnections>,
    file: PathBuf,
    /// By cluster id.
    ledgers: Mutex<BTreeMap<String, Ledger>>,
    _lock: File,
}

impl Witness {
    /// Reads the secret, and the state in the folder `data`.
    pub fn open(data: &Path, secret_file: &Path) -> anyhow::Result<Arc<Self>> {
        let secret = SecretFile::load(secret_file)?;
        data_folder::make_folder(data).with_context(|| format!("creating {}", data.display()))?;
        let lock = durable_fs::lock_folder(data)?;
        let file = data.join("witness.json");
        let stored = match std::fs::read(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(BTreeMap::<String, Promises>::new()),
            read => read.and_then(|text| Ok(state_file::decode(&text)?)),
        };
        let stored = stored.with_context(|| format!("reading {}", file.display()))?;
        if !stored.is_empty() {
            // Adds checksums to the file of an earlier release. A witness with a full disk must still start.
            let _ = data_folder::create(&file, &state_file::encode(&stored)?);
        }
        let ledgers = stored
            .into_iter()
            .map(|(cluster, promises)| (cluster, Ledger::resumed(promises, Instant::now())));
        Ok(Arc::new(Self {
            secret,
            tls: TlsAcceptor::from(Arc::new(tls::secret_server_config()?)),
            pending: PendingConnections::new(WITNESS_CONNECTIONS),
            file,
            ledgers: Mutex::new(ledgers.collect()),
            _lock: lock,
        }))
    }

    /// Opens the port. `drain` closes it.
    pub fn listen(self: Arc<Self>, address: SocketAddr, drain: &Drain) -> anyhow::Result<()> {
        let unlimited = ConnectionLimits::new(usize::MAX, usize::MAX);
        let listener = Listener::bind(address, TlsMode::Plain, unlimited, b"");
        let listener = listener.with_context(|| format!("listening at {address}"))?;
        tracing::info!(role = "witness", address = %listener.local_address()?, "listening");
        drain.spawn(listener.serve(drain.clone(), move |connection| self.clone().accept(connection)));
        Ok(())
    }

    async fn accept(self: Arc<Self>, connection: Connection) {
        let peer = connection.peer;
        let mut pending = self.pending.enter(peer.ip());
        let served = tokio::select! {
            served = Box::pin(self.serve(connection)) => served,
            () = pending.evicted() => Err("evicted: too many connections".into()),
        };
        if let Err(reason) = served {
            tracing::debug!(%peer, reason, "connection closed");
        }
    }

    async fn serve(self: Arc<Self>, connection: Connection) -> Result<(), String> {
        let deadline = Instant::now() + QUESTION_AGE;
        let stream =
            tokio::time::timeout(CLUSTER_HANDSHAKE, self.tls.accept(RecordSocket::new(connection.stream)))
                .await;
        let stream =
            stream.map_err(|_| "the TLS handshake timed out")?.map_err(|error| error_chain(&error))?;
        let id = Arc::new(ConnectionId::of_server(stream.get_ref().1).map_err(|error| error_chain(&error))?);
        single_request::serve(stream, move |request, _| self.clone().respond(request, id.clone(), deadline))
            .await
    }

    async fn respond(
        self: Arc<Self>,
        request: Request<Incoming>,
        id: Arc<ConnectionId>,
        deadline: Instant,
    ) -> Response<Full<Bytes>> {
        let (status, text) =
            self.answer(request, &id, deadline).await.map_or_else(|no| no, |text| (StatusCode::OK, text));
        let mut response = Response::new(Full::from(text));
        *response.status_mut() = status;
        response
    }

    async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        id: &ConnectionId,
        deadline: Instant,
    ) -> Result<String, Refused> {
        let invalid = |reason: String| (StatusCode::BAD_REQUEST, reason);
        let body = Limited::new(request.into_body(), WITNESS_QUESTION_OCTETS).collect().await;
        let body = body.map_err(|_| invalid("the request is incomplete or too long".into()))?.to_bytes();
        let Proven::<Question> { proof, message } =
            serde_json::from_slice(&body).map_err(|error| invalid(where_wrong(&error)))?;
        let secret = self.secret.current();
        if !secret.verify(Side::Client, id, &proof) {
            return Err((StatusCode::UNAUTHORIZED, "another secret".into()));
        }
        let decided = tokio::task::spawn_blocking(move || self.decide(message, deadline)).await;
        let message = decided.unwrap_or_else(|error| Err(error.into())).map_err(|error| {
            // Meaning: the witness could not decide or save its state.
            // Remedy: see `error`; check the witness's disk.
            tracing::error!(error = format!("{error:#}"), "cannot answer a node");
            (StatusCode::SERVICE_UNAVAILABLE, format!("{error:#}"))
        })?;
        let answer = Proven { proof: secret.prove(Side::Server, id), message };
        serde_json::to_string(&answer).map_err(|error| invalid(error.to_string()))
    }

    /// Answers a question, after saving what the answer promises. This call blocks.
    fn decide(
        &self,
        Question { cluster, epoch, operation }: Question,
        deadline: Instant,
    ) -> anyhow::Result<Standing> {
        cluster.parse::<ClusterId>()?;
        let mut ledgers = self.ledgers.lock();
        let now = Instant::now();
        anyhow::ensure!(now < deadline, "the question has arrived too late");
        let before = ledgers.get(&cluster);
        anyhow::ensure!(
            before.is_some() || ledgers.len() < WITNESS_CLUSTERS,
            "this witness serves {WITNESS_CLUSTERS} clusters already"
        );
        let mut ledger = before.cloned().unwrap_or_else(|| Ledger::new(now));
        let standing = ledger.answer(epoch, operation, now);
        if before.is_none_or(|before| before.promises != ledger.promises) {
            let others = ledgers.iter().map(|(cluster, ledger)| (cluster.clone(), ledger.promises.clone()));
            let all: BTreeMap<_, _> = others.chain([(cluster.clone(), ledger.promises.clone())]).collect();
            let saved = data_folder::create(&self.file, &state_file::encode(&all)?);
            saved.with_context(|| format!("writing {}", self.file.display()))?;
            tracing::info!(cluster, promises = ?ledger.promises, "state saved");
        }
        ledgers.insert(cluster, ledger);
        Ok(standing)
    }
}
