//! The socket of the S3 service. Faults are injected between a request and its response.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use s3s::auth::SimpleAuth;
use s3s::dto::StreamingBlob;
use s3s::service::{S3Service, S3ServiceBuilder};
use s3s::{Body, HttpResponse};
use sterna_storage_bodies::RequestKind;
use tempfile::TempDir;
use tokio::net::TcpStream;

use super::plan::{Fault, S3Faults};
use super::store::Store;

/// Access key for clients.
pub const ACCESS_KEY: &str = "sterna-tests";
/// Secret key for clients.
pub const SECRET_KEY: &str = "not much of a secret";

/// A running server. Dropping it stops it.
pub struct S3Server {
    address: SocketAddr,
    plan: Arc<S3Faults>,
    uploads: Arc<Mutex<BTreeSet<String>>>,
    folder: PathBuf,
    temporary: Option<TempDir>,
    runtime: Option<tokio::runtime::Runtime>,
}

impl fmt::Debug for S3Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("S3Server").field("address", &self.address).finish_non_exhaustive()
    }
}

/// An error that makes the server reset the connection.
#[derive(Debug)]
struct Broken;

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("broken on purpose")
    }
}

impl std::error::Error for Broken {}

impl S3Server {
    /// Starts on a free loopback port, with these buckets.
    pub fn start(buckets: &[&str]) -> Self {
        Self::start_at(Ipv4Addr::LOCALHOST, buckets)
    }

    /// As [`Self::start`], at this address of the host.
    pub fn start_at(address: Ipv4Addr, buckets: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut server = Self::start_in(folder.path(), address, buckets);
        server.temporary = Some(folder);
        server
    }

    /// As [`Self::start_at`], with the buckets in a folder that outlasts the server.
    pub fn start_in(folder: &Path, address: Ipv4Addr, buckets: &[&str]) -> Self {
        buckets.iter().for_each(|name| std::fs::create_dir_all(folder.join(name)).expect("a folder"));
        let plan = Arc::<S3Faults>::default();
        let uploads = Arc::<Mutex<BTreeSet<String>>>::default();
        let store = Store::new(folder.to_owned(), plan.clone(), uploads.clone());
        let mut service = S3ServiceBuilder::new(store);
        service.set_auth(SimpleAuth::from_single(ACCESS_KEY, SECRET_KEY));
        let listener = TcpListener::bind((address, 0)).expect("a free port");
        listener.set_nonblocking(true).expect("a socket");
        let address = listener.local_addr().expect("bound");
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
        let runtime = runtime.expect("a runtime");
        runtime.spawn(accept(listener, service.build(), plan.clone()));
        Self { address, plan, uploads, folder: folder.to_owned(), temporary: None, runtime: Some(runtime) }
    }

    /// Returns the server's URL.
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Returns the planned faults and request counts.
    pub fn plan(&self) -> &S3Faults {
        &self.plan
    }

    /// Returns the number of multipart uploads that were neither completed nor aborted.
    pub fn open_uploads(&self) -> usize {
        self.uploads.lock().len()
    }

    /// Returns the folder that holds a bucket's objects as files.
    pub fn folder(&self, bucket: &str) -> PathBuf {
        self.folder.join(bucket)
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
        drop(self.temporary.take());
    }
}

async fn accept(listener: TcpListener, service: S3Service, plan: Arc<S3Faults>) {
    let listener = tokio::net::TcpListener::from_std(listener).expect("within a runtime");
    loop {
        let Ok((stream, _)) = listener.accept().await else { continue };
        if set_up(&stream).is_err() || plan.refuses_connection() {
            continue;
        }
        let service = service.clone();
        let plan = plan.clone();
        tokio::spawn(async move {
            let answer = service_fn(move |request| answer(service.clone(), plan.clone(), request));
            // An injected fault ends the connection with an error.
            let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), answer).await;
        });
    }
}

/// Configures the socket to send responses without delay, and to reset the connection when the socket is
/// dropped.
fn set_up(stream: &TcpStream) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    Ok(rustix::net::sockopt::set_socket_linger(stream, Some(Duration::ZERO))?)
}

async fn answer(
    service: S3Service,
    plan: Arc<S3Faults>,
    request: Request<Incoming>,
) -> Result<HttpResponse, Broken> {
    let query = request.uri().query().unwrap_or("");
    let kind = RequestKind::of(request.method().as_str(), query);
    // Nodes read this object at intervals. These reads must not be counted, nor use up planned faults.
    let is_poll = kind == RequestKind::Get && request.uri().path().ends_with("/probe");
    let fault = if is_poll && !plan.is_away() { None } else { plan.meet(kind) };
    let request = request.map(Body::from);
    if is_poll {
        return execute(service, &plan, kind, fault, request).await;
    }
    if kind != RequestKind::Get {
        plan.link().delay_write().await;
        return execute(service, &plan, kind, fault, request).await;
    }
    let position = plan.link().begin_read().await;
    let answer = execute(service, &plan, kind, fault, request).await;
    let length = answer.as_ref().ok().and_then(|answer| answer.headers().get(hyper::header::CONTENT_LENGTH));
    let octets = length.and_then(|length| length.to_str().ok()?.parse().ok());
    plan.link().end_read(position, octets.unwrap_or(0)).await;
    answer
}

async fn execute(
    service: S3Service,
    plan: &S3Faults,
    kind: RequestKind,
    fault: Option<Fault>,
    request: Request<Body>,
) -> Result<HttpResponse, Broken> {
    let has_checksum =
        ["content-md5", "x-amz-checksum-sha256"].iter().any(|name| request.headers().contains_key(*name));
    if matches!(kind, RequestKind::Put | RequestKind::Part) && plan.demands_checksums() && !has_checksum {
        let message = "Content-MD5 OR x-amz-checksum- HTTP header is required";
        return refused_with(400, "InvalidRequest", message, request).await;
    }
    match fault {
        Some(Fault::SlowDown) => return refused(503, "SlowDown", request).await,
        Some(Fault::InternalError) => return refused(500, "InternalError", request).await,
        Some(Fault::NotThere) => return refused(404, "NotFound", request).await,
        Some(Fault::Refused(status, code)) => return refused(status, code, request).await,
        Some(Fault::NoAnswer) => std::future::pending().await,
        Some(Fault::Reset) => return Err(Broken),
        _ => {}
    }
    let answer = service.call(request).await.map_err(|_| Broken)?;
    match fault {
        Some(Fault::LostAnswer) => Err(Broken),
        Some(Fault::Truncated) => torn(answer).await,
        Some(Fault::Slow(time)) => {
            tokio::time::sleep(time).await;
            Ok(answer)
        }
        _ => Ok(answer),
    }
}

async fn refused(status: u16, code: &str, request: Request<Body>) -> Result<HttpResponse, Broken> {
    refused_with(status, code, "test", request).await
}

/// Returns an error in S3's format. The request's body is read first, as S3 does.
async fn refused_with(
    status: u16,
    code: &str,
    message: &str,
    mut request: Request<Body>,
) -> Result<HttpResponse, Broken> {
    while let Some(chunk) = request.body_mut().next().await {
        chunk.map_err(|_| Broken)?;
    }
    let region = if code == "AuthorizationHeaderMalformed" { "<Region>garage</Region>" } else { "" };
    let text = format!(
        "<?xml version=\"1.0\"?><Error><Code>{code}</Code><Message>{message}</Message>{region}</Error>"
    );
    let mut answer = HttpResponse::new(Body::from(text));
    *answer.status_mut() = hyper::StatusCode::from_u16(status).expect("a status");
    Ok(answer)
}

/// Returns the first half of a response.
async fn torn(answer: HttpResponse) -> Result<HttpResponse, Broken> {
    let (mut parts, body) = answer.into_parts();
    let chunks: Vec<Bytes> = body.try_collect().await.map_err(|_| Broken)?;
    let whole = Bytes::from(chunks.concat());
    if whole.is_empty() {
        return Err(Broken);
    }
    parts.headers.insert(hyper::header::CONTENT_LENGTH, whole.len().into());
    let half = [Ok(whole.slice(..whole.len() / 2)), Err(Broken)];
    // The first half must be sent before the connection is reset.
    let halves = stream::iter(half).then(|part| async move {
        if part.is_err() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        part
    });
    Ok(HttpResponse::from_parts(parts, Body::from(StreamingBlob::wrap(Box::pin(halves)))))
}
