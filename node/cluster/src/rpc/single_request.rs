//! Serves a single HTTP/2 request on a connection, within a timeout. A client without a certificate may send
//! only this one request.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use sterna_gateway_net::{RecordSocket, Stream};
use tokio::sync::Notify;
use tokio_rustls::server::TlsStream;

use super::handshake::error_chain;

/// Timeout for a join request.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum size of a call's header section, in octets. The section contains only a path and a length.
pub(crate) const CALL_HEADER_OCTETS: u32 = 4 * 1024;
/// How long a client may keep its connection after the response to its join request.
const JOIN_LEAVE: Duration = Duration::from_secs(1);

/// Passes the request to `handler`, with a flag that says whether it is the first request on this connection.
/// After the response the client has `JOIN_LEAVE` to disconnect.
pub(crate) async fn serve<H, F>(stream: TlsStream<RecordSocket<Stream>>, handler: H) -> Result<(), String>
where
    H: Fn(Request<Incoming>, bool) -> F + Send + Sync + 'static,
    F: Future<Output = Response<Full<Bytes>>> + Send + 'static,
{
    let answered = Arc::new(Notify::new());
    let told = answered.clone();
    let is_asked = AtomicBool::new(false);
    let service = service_fn(move |request| {
        let told = told.clone();
        let answer = handler(request, !is_asked.swap(true, Ordering::Relaxed));
        async move {
            let answer = answer.await;
            told.notify_one();
            Ok::<_, Infallible>(answer)
        }
    });
    let mut builder = Builder::new(TokioExecutor::new());
    builder.max_concurrent_streams(1).max_header_list_size(CALL_HEADER_OCTETS);
    let serving = async {
        let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
        let is_over = async {
            answered.notified().await;
            tokio::time::sleep(JOIN_LEAVE).await;
        };
        tokio::select! {
            ended = connection.as_mut() => return ended,
            () = is_over => connection.as_mut().graceful_shutdown(),
        }
        connection.await
    };
    let served = tokio::time::timeout(JOIN_TIMEOUT, serving).await;
    served.map_err(|_| "the request timed out")?.map_err(|error| error_chain(&error))
}
