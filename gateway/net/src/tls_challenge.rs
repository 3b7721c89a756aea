//! Answers ACME challenges in TLS handshakes (TLS-ALPN-01, RFC 8737). A certificate authority that offers the
//! protocol `acme-tls/1` gets the challenge certificate, and the connection is then closed.

use std::fmt::Debug;
use std::io;
use std::sync::{Arc, OnceLock};

use futures::future::BoxFuture;
use rustls::server::{Acceptor, ClientHello, ServerConfig};
use tokio::io::AsyncWriteExt;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{LazyConfigAcceptor, TlsAcceptor};

use super::record_socket::RecordSocket;

/// The ALPN protocol name that identifies a challenge handshake.
pub const CHALLENGE_PROTOCOL: &[u8] = b"acme-tls/1";

/// Answers the TLS-ALPN-01 challenges of a certificate authority.
pub trait ChallengeResponder: Debug + Send + Sync {
    /// Returns the TLS configuration for a challenge handshake that requests `server_name`. The configuration
    /// contains the certificate that answers the challenge, and offers [`CHALLENGE_PROTOCOL`]. Returns `None`
    /// if there is no challenge for that name.
    fn respond(&self, server_name: String) -> BoxFuture<'_, Option<Arc<ServerConfig>>>;
}

/// Recognizes challenges among the handshakes of a server. Clones share the responder.
#[derive(Debug, Clone, Default)]
pub(super) struct TlsChallenges {
    responder: Arc<OnceLock<Arc<dyn ChallengeResponder>>>,
}

impl TlsChallenges {
    /// Sets the responder. Later calls have no effect.
    pub(super) fn answer_by(&self, responder: Arc<dyn ChallengeResponder>) {
        let _ = self.responder.set(responder);
    }

    /// Does a handshake with `config`. If the handshake is a challenge, answers it, closes the connection and
    /// returns an error.
    pub(super) async fn accept(
        &self,
        socket: RecordSocket,
        config: Arc<ServerConfig>,
    ) -> io::Result<TlsStream<RecordSocket>> {
        let Some(responder) = self.responder.get() else {
            return TlsAcceptor::from(config).accept(socket).await;
        };
        let handshake = LazyConfigAcceptor::new(Acceptor::default(), socket).await?;
        let Some(name) = challenged_name(&handshake.client_hello()) else {
            return handshake.into_stream(config).await;
        };
        let Some(answer) = responder.respond(name.clone()).await else {
            return Err(io::Error::other(format!("unknown challenge for {name}")));
        };
        handshake.into_stream(answer).await?.shutdown().await?;
        Err(io::Error::other(format!("challenge for {name} answered")))
    }
}

/// Returns the server name that a challenge validates, or `None` for other handshakes.
fn challenged_name(hello: &ClientHello<'_>) -> Option<String> {
    let is_challenge = hello.alpn()?.eq([CHALLENGE_PROTOCOL]);
    hello.server_name().filter(|_| is_challenge).map(str::to_owned)
}
