//! Verifies the tokens of an identity provider (OpenID Connect Discovery 1.0, RFC 7519). It either checks a
//! token against the provider's published keys, or asks the provider about the token (introspection).

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use jsonwebtoken::jwk::{Jwk, JwkSet, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use sterna_gateway_net::TlsError;
use sterna_gateway_net::json::Bounded;
use sterna_storage_types::{DomainName, Secret};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::console_config::ConsoleConfig;
use super::introspection::{Introspection, IntrospectionConfig};
use super::provider_client::ProviderClient;
use super::token_claims::{ClaimRules, Claims, TokenUser};

/// Keys older than this are fetched again. Until then, a key that the provider has withdrawn is still
/// accepted.
const KEYS_LIFETIME: Duration = Duration::from_secs(60 * 60);
/// Minimum interval between two requests for keys. A token that names an unknown key causes such a request,
/// and any client can send such tokens.
const REQUEST_INTERVAL: Duration = Duration::from_secs(60);
/// Minimum interval before the next request for keys after a request has failed.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// An identity provider, and the accounts that log in with its tokens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdentityProviderConfig {
    /// The provider's URL, exactly as it appears in the `iss` claim of tokens.
    pub issuer: String,
    /// What the claims of a token must say.
    pub rules: ClaimRules,
    /// Whether an account accepts only the user (issuer and id) that first logged in to it.
    pub binds_subject: bool,
    /// Domains of the accounts that use this provider. An empty list means all domains.
    pub domains: Vec<DomainName>,
    /// PEM file with a CA that is trusted in addition to the system's CAs.
    pub authority: Option<PathBuf>,
    /// Settings for asking the provider about each token. If `None`, tokens are checked locally against the
    /// provider's keys.
    pub introspection: Option<IntrospectionConfig>,
    /// Settings for logins to the console through this provider.
    pub console: Option<ConsoleConfig>,
}

/// Why a login with a token fails.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum TokenError {
    /// The token is not valid. The reason is for the log.
    #[error("{0}")]
    Invalid(String),
    /// The check needs the provider, but the provider gives no usable answer.
    #[error("the identity provider is unavailable: {0}")]
    Unavailable(String),
}

pub(super) fn invalid(reason: impl ToString) -> TokenError {
    TokenError::Invalid(reason.to_string())
}

/// A provider in use, created from an [`IdentityProviderConfig`]; cheap to clone.
#[derive(Clone)]
pub(super) struct IdentityProvider(Arc<Shared>);

struct Shared {
    config: IdentityProviderConfig,
    client: ProviderClient,
    introspection: Option<Introspection>,
    keys: ArcSwapOption<KnownKeys>,
    /// The time of the last request for keys, and its error if it failed. The lock is held during a request.
    last_request: Mutex<Option<(Instant, Option<String>)>>,
}

struct KnownKeys {
    set: JwkSet,
    fetched: Instant,
}

/// A key set whose keys have not been parsed yet.
#[derive(serde::Deserialize)]
struct PublishedKeys {
    keys: Vec<serde_json::Value>,
}

/// Returns the keys that can verify tokens. Keys of unknown kinds and keys for encryption are skipped.
fn signing_keys(published: PublishedKeys) -> JwkSet {
    let known = published.keys.into_iter().filter_map(|key| serde_json::from_value::<Jwk>(key).ok());
    JwkSet { keys: known.filter(|key| key.common.public_key_use != Some(PublicKeyUse::Encryption)).collect() }
}

/// Returns the issuer that a token names, without checking anything.
pub(super) fn issuer(token: &Secret<String>) -> Option<String> {
    let token = jsonwebtoken::dangerous::insecure_decode::<Bounded>(token.expose()).ok()?;
    token.claims.0.get("iss")?.as_str().map(str::to_owned)
}

impl IdentityProvider {
    pub(super) fn new(config: IdentityProviderConfig) -> Result<Self, TlsError> {
        let client = ProviderClient::new(config.authority.as_deref())?;
        let introspection = config.introspection.clone().map(Introspection::new);
        let keys = ArcSwapOption::empty();
        let last_request = Mutex::default();
        Ok(Self(Arc::new(Shared { config, client, introspection, keys, last_request })))
    }

    pub(super) fn config(&self) -> &IdentityProviderConfig {
        &self.0.config
    }

    /// Verifies the token, and returns its user.
    pub(super) async fn check(&self, token: &Secret<String>) -> Result<TokenUser, TokenError> {
        if let Some(introspection) = &self.0.introspection {
            let Shared { config, client, .. } = &*self.0;
            let info =
                introspection.ask(client, &config.issuer, token).await.map_err(TokenError::Unavailable)?;
            return config.rules.user(None, info.claims(&config.issuer).map_err(invalid)?).map_err(invalid);
        }
        let (media_type, claims) = self.decode(token).await?;
        self.0.config.rules.user(media_type.as_deref(), &claims).map_err(invalid)
    }

    pub(super) fn client(&self) -> &ProviderClient {
        &self.0.client
    }

    /// Checks the signature, the issuer and the lifetime of a token. Returns `typ` of its header, and its
    /// claims.
    pub(super) async fn decode(
        &self,
        token: &Secret<String>,
    ) -> Result<(Option<String>, Claims), TokenError> {
        let header = jsonwebtoken::decode_header(token.expose()).map_err(invalid)?;
        if matches!(header.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
            return Err(invalid("tokens signed with a shared secret (HS256, HS384, HS512) are not accepted"));
        }
        let key = self.key(header.kid.as_deref()).await?;
        let mut validation = Validation::new(header.alg);
        validation.set_issuer(&[&self.0.config.issuer]);
        validation.set_required_spec_claims(&["exp", "iss"]);
        validation.validate_nbf = true;
        // `ClaimRules` checks the audience, as it does for introspection.
        validation.validate_aud = false;
        let key = DecodingKey::from_jwk(&key).map_err(invalid)?;
        let token = jsonwebtoken::decode::<Bounded>(token.expose(), &key, &validation).map_err(invalid)?;
        Ok((header.typ, serde_json::from_value(token.claims.0).map_err(invalid)?))
    }

    /// Returns the key with this id. Without an id, returns a key only if the provider has exactly one.
    async fn key(&self, id: Option<&str>) -> Result<Jwk, TokenError> {
        if let Some((key, is_old)) = self.known_key(id) {
            if is_old {
                let provider = self.clone();
                tokio::spawn(async move { provider.fetch_keys().await });
            }
            return Ok(key);
        }
        let fetched = self.fetch_keys().await;
        match self.known_key(id) {
            Some((key, _)) => Ok(key),
            None => Err(fetched.err().map_or_else(|| invalid("unknown key"), TokenError::Unavailable)),
        }
    }

    fn known_key(&self, id: Option<&str>) -> Option<(Jwk, bool)> {
        let known = self.0.keys.load();
        let known = known.as_ref()?;
        let key = match (id, known.set.keys.as_slice()) {
            (Some(id), _) => known.set.find(id)?,
            (None, [key]) => key,
            (None, _) => return None,
        };
        Some((key.clone(), known.fetched.elapsed() > KEYS_LIFETIME))
    }

    /// Fetches the keys, unless that was tried a moment ago. The error says why the last request failed.
    async fn fetch_keys(&self) -> Result<(), String> {
        let mut last = self.0.last_request.lock().await;
        if let Some((at, failure)) = &*last {
            let interval = if failure.is_some() { RETRY_INTERVAL } else { REQUEST_INTERVAL };
            if at.elapsed() < interval {
                return failure.clone().map_or(Ok(()), Err);
            }
        }
        let fetched = self.request_keys().await;
        let failure = match fetched {
            Ok(set) => {
                self.0.keys.store(Some(Arc::new(KnownKeys { set, fetched: Instant::now() })));
                None
            }
            Err(reason) => {
                // Meaning: logins by token can get temporary errors.
                // Remedy: see `reason`; check the provider.
                tracing::warn!(
                    issuer = self.0.config.issuer,
                    reason,
                    "cannot read the keys of the identity provider"
                );
                Some(reason)
            }
        };
        *last = Some((Instant::now(), failure.clone()));
        failure.map_or(Ok(()), Err)
    }

    async fn request_keys(&self) -> Result<JwkSet, String> {
        let Shared { config, client, .. } = &*self.0;
        let url = client.discover(&config.issuer).await?.jwks_uri.ok_or("provider has no jwks_uri")?;
        let set = signing_keys(client.get(&url).await?);
        // An empty set would replace the known keys, so that every token would be rejected.
        if set.keys.is_empty() { Err(format!("{url} has no keys of a supported kind")) } else { Ok(set) }
    }
}

impl IdentityProviderConfig {
    /// Returns whether mail programs log in with this provider's tokens. Otherwise it serves only the console.
    pub(super) fn serves_mail_programs(&self) -> bool {
        !self.rules.audience.is_empty()
    }

    /// Returns whether the accounts of the domain log in with this provider's tokens.
    pub(super) fn serves(&self, domain: &DomainName) -> bool {
        self.domains.is_empty() || self.domains.contains(domain)
    }
}
