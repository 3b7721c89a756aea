//! Identifies this installation to push services (VAPID: RFC 8292, RFC 9749).

use std::time::Duration;

use aws_lc_rs::agreement::{ECDH_P256, PrivateKey};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use sterna_storage_types::{ClusterKey, DomainName, Secret, Timestamp};
use url::Url;

/// How long a token is valid. RFC 8292 §2 allows 24 hours, by the clock of the push service.
const TOKEN_LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);

/// The key with which the installation signs its requests to push services.
pub struct VapidKey {
    pair: EcdsaKeyPair,
    /// The uncompressed point, in base64url.
    public: String,
    /// The URL at which a push service finds the operator.
    contact: String,
}

impl VapidKey {
    /// Derives the key from the first cluster key. All nodes thus have the same key, and a rotation does not
    /// end the subscriptions that push services have bound to it. `host` is the installation's public name.
    pub fn new(cluster_key: &ClusterKey, host: &DomainName) -> anyhow::Result<Self> {
        let mut scalar = blake3::derive_key("sterna VAPID key", cluster_key.first().expose());
        // The scalar must be below the order of the curve.
        scalar[0] &= 0x7f;
        let scalar = Secret::new(scalar);
        let invalid = || anyhow::anyhow!("cannot derive the VAPID key from the cluster key");
        let private = PrivateKey::from_private_key(&ECDH_P256, scalar.expose()).map_err(|_| invalid())?;
        let public = private.compute_public_key().map_err(|_| invalid())?;
        let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
        let pair = EcdsaKeyPair::from_private_key_and_public_key(algorithm, scalar.expose(), public.as_ref());
        Ok(Self {
            pair: pair.map_err(|_| invalid())?,
            public: URL_SAFE_NO_PAD.encode(public.as_ref()),
            contact: format!("https://{host}"),
        })
    }

    pub(super) fn public(&self) -> &str {
        &self.public
    }

    /// Returns the value of `Authorization` for a request to this URL (RFC 8292 §3).
    pub(super) fn authorization(&self, url: &Url) -> Option<String> {
        let expires = Timestamp::now().plus(TOKEN_LIFETIME).as_secs();
        let claims = json!({"aud": url.origin().ascii_serialization(), "exp": expires, "sub": self.contact});
        let header = URL_SAFE_NO_PAD.encode(r#"{"typ":"JWT","alg":"ES256"}"#);
        let signed = format!("{header}.{}", URL_SAFE_NO_PAD.encode(claims.to_string()));
        let signature = self.pair.sign(&SystemRandom::new(), signed.as_bytes()).ok()?;
        Some(format!("vapid t={signed}.{}, k={}", URL_SAFE_NO_PAD.encode(signature), self.public))
    }
}
