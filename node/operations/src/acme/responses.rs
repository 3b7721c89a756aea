//! Answers the authority's challenges on every node, from the store.

use std::fmt;
use std::sync::Arc;

use aws_lc_rs::digest::{SHA256, digest};
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use futures::future::BoxFuture;
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair};
use rustls::ServerConfig;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls_pki_types::PrivateKeyDer;
use sterna_gateway_net::{CHALLENGE_PROTOCOL, ChallengeResponder, crypto_provider};
use sterna_storage_auxiliary::certificates::{CertificateStore, Challenge, ChallengeAnswer};

/// Returns the route of the challenge HTTP-01 (RFC 8555 §8.3), for the public HTTP port.
pub fn routes(store: CertificateStore) -> Router {
    Router::new().route("/.well-known/acme-challenge/{token}", get(key_authorization)).with_state(store)
}

async fn key_authorization(
    State(store): State<CertificateStore>,
    Path(token): Path<String>,
) -> Result<String, StatusCode> {
    match store.challenge(Challenge::Http(&token)).await {
        Ok(Some(answer)) => Ok(answer.key_authorization),
        Ok(None) => Err(StatusCode::NOT_FOUND),
        Err(error) => {
            tracing::debug!(%error, "cannot read the answer to a challenge");
            Err(StatusCode::SERVICE_UNAVAILABLE)
        }
    }
}

/// Answers the challenge TLS-ALPN-01 (RFC 8737).
pub(super) struct TlsResponder(pub(super) CertificateStore);

impl fmt::Debug for TlsResponder {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("TlsResponder")
    }
}

impl ChallengeResponder for TlsResponder {
    fn respond(&self, server_name: String) -> BoxFuture<'_, Option<Arc<ServerConfig>>> {
        Box::pin(async move {
            let name = server_name.to_ascii_lowercase();
            let answer = self.0.challenge(Challenge::Tls(&name)).await;
            let answer = answer.inspect_err(|error| tracing::debug!(%error, "cannot read a challenge"));
            let config = tls_config(&answer.ok()??);
            // Meaning: the authority cannot validate `name`, so the order fails.
            // Remedy: see `error`.
            config.inspect_err(|error| tracing::warn!(%error, %name, "cannot answer a challenge")).ok()
        })
    }
}

/// Creates the certificate that answers the challenge. It contains only the name being validated, and an
/// extension with the hash of the key authorization (RFC 8737 §3).
fn tls_config(answer: &ChallengeAnswer) -> anyhow::Result<Arc<ServerConfig>> {
    let hash = digest(&SHA256, answer.key_authorization.as_bytes());
    let mut params = CertificateParams::new([answer.identifier.clone()])?;
    params.distinguished_name = DistinguishedName::new();
    params.custom_extensions = vec![CustomExtension::new_acme_identifier(hash.as_ref())];
    let key = KeyPair::generate()?;
    let certificate = params.self_signed(&key)?;
    let provider = crypto_provider();
    let key = PrivateKeyDer::try_from(key.serialize_der()).map_err(anyhow::Error::msg)?;
    let key = provider.key_provider.load_private_key(key)?;
    // `with_single_cert` cannot be used: it rejects the certificate, because the ACME extension is marked as
    // critical.
    let certified = CertifiedKey::new(vec![certificate.der().clone()], key);
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
    config.alpn_protocols = vec![CHALLENGE_PROTOCOL.to_vec()];
    Ok(Arc::new(config))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn challenge_certificates_are_created_for_names_and_addresses() {
        for identifier in ["mail.example.org", "192.0.2.7"] {
            let answer =
                ChallengeAnswer { identifier: identifier.into(), key_authorization: "token.thumb".into() };
            let config = tls_config(&answer).unwrap_or_else(|error| panic!("{identifier}: {error}"));
            assert_eq!(config.alpn_protocols, [CHALLENGE_PROTOCOL]);
        }
    }
}
