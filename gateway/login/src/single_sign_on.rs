//! Logins to the console at an identity provider: the authorization code flow of OpenID Connect Core 1.0 §3.1,
//! with PKCE (RFC 7636) and the issuer in the response (RFC 9207).
//!
//! The server stores nothing for a login in progress. The browser holds one random secret, from which `state`,
//! `nonce` and the code verifier are derived, so every node can finish what another has begun.

use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use sterna_gateway_net::ip_network::Network;
use sterna_storage_directory::{Account, AdminRole};
use sterna_storage_types::{Cache, Secret, Timestamp, boxed};
use url::Url;

use super::console_config::{ConsoleConfig, GroupRole};
use super::id_token;
use super::identity_provider::{IdentityProvider, TokenError};
use super::provider_client::Discovery;
use super::sign_on_limits::{Denied, SignOnLimits};
use super::token_claims::{Claims, TokenUser};

/// How long a provider's discovery document is used.
const DISCOVERY_LIFETIME: Duration = Duration::from_secs(10 * 60);
/// `max_age` of an ordinary login: 30 days. The parameter obliges the provider to send `auth_time`.
const MAX_AGE_SECONDS: &str = "2592000";

/// Why a login at a provider fails. The texts are for the user and for the log.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SignOnError {
    /// The response, its token or its user is not acceptable.
    #[error("{0}")]
    Refused(String),
    /// The provider or the directory gives no usable answer.
    #[error("the login cannot be checked now: {0}")]
    Unavailable(String),
    /// The provider has refused too many codes from the client's source.
    #[error("too many failed logins from this address: try again in 15 minutes")]
    Locked,
}

fn refused(reason: impl Into<String>) -> SignOnError {
    SignOnError::Refused(reason.into())
}

fn bad_token(reason: String) -> SignOnError {
    refused(format!("the provider's ID token is refused: {reason}"))
}

/// A login in progress. Only the browser that has begun it knows its text.
pub struct SignOnFlow {
    provider: String,
    secret: Secret<[u8; 32]>,
}

impl SignOnFlow {
    /// Reads what [`Self::to_text`] returns.
    pub fn from_text(text: &str) -> Option<Self> {
        let (provider, secret) = text.split_once('.')?;
        let secret = Secret::new(URL_SAFE_NO_PAD.decode(secret).ok()?.try_into().ok()?);
        Some(Self { provider: provider.to_owned(), secret })
    }

    /// Returns a text for a cookie.
    pub fn to_text(&self) -> String {
        format!("{}.{}", self.provider, URL_SAFE_NO_PAD.encode(self.secret.expose()))
    }

    /// Returns the id of the provider.
    pub fn provider(&self) -> &str {
        &self.provider
    }

    fn derive(&self, purpose: &str) -> String {
        let input = format!("{purpose} {}", self.provider);
        URL_SAFE_NO_PAD.encode(blake3::keyed_hash(self.secret.expose(), input.as_bytes()).as_bytes())
    }
}

/// The parameters with which the provider has sent the browser back (RFC 6749 §4.1.2).
pub struct AuthorizationResponse {
    /// The value from the request.
    pub state: String,
    /// The authorization code.
    pub code: Option<String>,
    /// The provider's name for itself.
    pub iss: Option<String>,
    /// The provider's error, instead of a code.
    pub error: Option<String>,
}

/// A successful login at a provider.
pub struct SignedOn {
    /// The user's account.
    pub account: Arc<Account>,
    /// The role that the user's groups grant, or the reason why the groups are not known.
    pub role: Result<AdminRole, String>,
    /// When the user last authenticated at the provider, if that is known.
    pub authenticated: Option<Timestamp>,
}

/// What a provider has confirmed.
pub(super) struct ProviderUser {
    pub(super) user: TokenUser,
    pub(super) roles: Result<Vec<GroupRole>, String>,
    pub(super) authenticated: Option<Timestamp>,
}

#[derive(Deserialize)]
struct Tokens {
    id_token: String,
    access_token: Option<String>,
}

/// An identity provider at which users of the console log in.
pub struct ConsoleProvider {
    pub(super) provider: IdentityProvider,
    config: ConsoleConfig,
    id: String,
    discovery: Cache<(), Arc<Discovery>>,
    limits: SignOnLimits,
}

#[boxed]
impl ConsoleProvider {
    /// Returns `None` if the provider has no settings for the console.
    pub(super) fn new(provider: &IdentityProvider) -> Option<Self> {
        let config = provider.config().console.clone()?;
        let hash = blake3::hash(format!("{} {}", provider.config().issuer, config.client_id).as_bytes());
        Some(Self {
            provider: provider.clone(),
            config,
            id: hash.to_hex()[..16].to_owned(),
            discovery: Cache::builder().time_to_live(DISCOVERY_LIFETIME).build(),
            limits: SignOnLimits::new(),
        })
    }

    /// Returns an id that is the same on all nodes.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the settings.
    pub fn config(&self) -> &ConsoleConfig {
        &self.config
    }

    /// Begins a login, and returns the URL to which the browser must go. With `again`, the provider is asked to
    /// authenticate the user even if it has a session.
    pub async fn begin(&self, again: bool) -> Result<(SignOnFlow, String), SignOnError> {
        let discovery = self.discovery().await?;
        let url = discovery.authorization_endpoint.as_deref().and_then(|url| Url::parse(url).ok());
        let mut url = url.filter(|url| url.scheme() == "https").ok_or_else(|| {
            SignOnError::Unavailable("the provider has no authorization_endpoint with https://".into())
        })?;
        let flow = SignOnFlow { provider: self.id.clone(), secret: Secret::new(rand::random()) };
        let scopes = self.config.scopes.iter().map(String::as_str).filter(|scope| *scope != "openid");
        let scopes: Vec<_> = std::iter::once("openid").chain(scopes).collect();
        let challenge = URL_SAFE_NO_PAD.encode(digest(&SHA256, flow.derive("verifier").as_bytes()));
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.config.client_id)
            .append_pair("redirect_uri", &self.config.url)
            .append_pair("scope", &scopes.join(" "))
            .append_pair("state", &flow.derive("state"))
            .append_pair("nonce", &flow.derive("nonce"))
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256")
            .append_pair("max_age", if again { "0" } else { MAX_AGE_SECONDS })
            .extend_pairs(again.then_some(("prompt", "login")));
        Ok((flow, url.into()))
    }

    /// Checks the response, redeems its code, and returns the user of the ID token. The limits of
    /// `networks` apply.
    pub(super) async fn finish(
        &self,
        flow: &SignOnFlow,
        response: &AuthorizationResponse,
        networks: &[(Network, usize)],
    ) -> Result<ProviderUser, SignOnError> {
        if verify_slices_are_equal(response.state.as_bytes(), flow.derive("state").as_bytes()).is_err() {
            return Err(refused("the response belongs to another login (state): log in again"));
        }
        let discovery = self.discovery().await?;
        let code = self.code_of(response, &discovery)?;
        let mut permit = Box::pin(self.limits.acquire(networks)).await.map_err(|denied| match denied {
            Denied::Busy => SignOnError::Unavailable("too many logins".into()),
            Denied::Locked => SignOnError::Locked,
        })?;
        let redeemed = self.redeem(&discovery, flow, code).await;
        // A wrong client secret is no fault of the source (RFC 6749 §5.2).
        if !matches!(&redeemed, Err(SignOnError::Refused(reason)) if !reason.ends_with("invalid_client")) {
            permit.uncount();
        }
        let Tokens { id_token, access_token } = redeemed?;
        let (_, mut claims) =
            self.provider.decode(&Secret::new(id_token)).await.map_err(|error| match error {
                TokenError::Invalid(reason) => bad_token(reason),
                TokenError::Unavailable(reason) => SignOnError::Unavailable(reason),
            })?;
        id_token::check(&claims, &self.config.client_id, &flow.derive("nonce")).map_err(bad_token)?;
        let authenticated = authentication_time(&claims, &discovery);
        if let (Some(url), Some(token)) = (&discovery.userinfo_endpoint, &access_token) {
            self.add_user_info(&mut claims, url, token).await?;
        }
        let user = self.provider.config().rules.named_user(&claims).map_err(bad_token)?;
        Ok(ProviderUser { user, roles: id_token::roles(&claims, &self.config), authenticated })
    }

    fn code_of<'r>(
        &self,
        response: &'r AuthorizationResponse,
        discovery: &Discovery,
    ) -> Result<&'r str, SignOnError> {
        let must_name_issuer = discovery.authorization_response_iss_parameter_supported == Some(true);
        if response.iss.as_ref().map_or(must_name_issuer, |iss| *iss != self.provider.config().issuer) {
            return Err(refused("the response does not name the provider as its issuer (iss)"));
        }
        match (&response.error, &response.code) {
            (Some(error), _) => Err(refused(format!("the provider has refused the login: {error:.300}"))),
            (None, Some(code)) => Ok(code),
            (None, None) => Err(refused("the response has no code")),
        }
    }

    async fn discovery(&self) -> Result<Arc<Discovery>, SignOnError> {
        let read =
            async { self.provider.client().discover(&self.provider.config().issuer).await.map(Arc::new) };
        let found = self.discovery.try_load((), Box::pin(read)).await;
        found.map_err(|reason| SignOnError::Unavailable(reason.to_string()))
    }

    async fn redeem(
        &self,
        discovery: &Discovery,
        flow: &SignOnFlow,
        code: &str,
    ) -> Result<Tokens, SignOnError> {
        let url = discovery.token_endpoint.as_deref();
        let url = url.ok_or_else(|| SignOnError::Unavailable("the provider has no token_endpoint".into()))?;
        let secret = match &self.config.secret {
            Some(source) => Some(source.read().await.map_err(|error| {
                SignOnError::Unavailable(format!("cannot read console_secret_file: {error}"))
            })?),
            None => None,
        };
        let verifier = flow.derive("verifier");
        let client_id = self.config.client_id.as_str();
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", self.config.url.as_str()),
            ("code_verifier", verifier.as_str()),
        ];
        let methods = discovery.token_endpoint_auth_methods_supported.as_ref();
        let takes_basic =
            methods.is_none_or(|methods| methods.iter().any(|one| one == "client_secret_basic"));
        let secret = secret.as_ref().map(|secret| secret.expose().as_str());
        let basic = secret.filter(|_| takes_basic).map(|secret| (client_id, secret));
        if basic.is_none() {
            form.push(("client_id", client_id));
            form.extend(secret.map(|secret| ("client_secret", secret)));
        }
        self.provider.client().post_as(url, basic, &form).await.map_err(|error| match error.is_refusal {
            true => refused(format!("the provider does not redeem the code: {}", error.reason)),
            false => SignOnError::Unavailable(error.reason),
        })
    }

    /// Asks for the address and the groups if the ID token lacks them, as OpenID Connect Core 1.0 §5.4 allows.
    async fn add_user_info(&self, claims: &mut Claims, url: &str, token: &str) -> Result<(), SignOnError> {
        let rules = &self.provider.config().rules;
        let lacks_groups = !self.config.roles.is_empty()
            && id_token::groups_claim(claims, &self.config.groups_claim).is_none();
        if !lacks_groups && rules.named_user(claims).is_ok() {
            return Ok(());
        }
        let mut info: Claims = match self.provider.client().get_with(url, token).await {
            Ok(info) => info,
            // Without the answer, a missing claim must not count as an empty list of groups.
            Err(reason) if self.config.groups_claim_optional => return Err(SignOnError::Unavailable(reason)),
            Err(reason) => {
                // Meaning: the ID token lacks the address or the groups, and the userinfo endpoint gave no
                // answer.
                // Remedy: add the claims to the ID token.
                tracing::warn!(reason, "cannot read the user's claims from the identity provider");
                return Ok(());
            }
        };
        let names = claims.get(&rules.claim).zip(info.get(&rules.claim));
        if info.get("sub") != claims.get("sub") || names.is_some_and(|(one, other)| one != other) {
            return Err(refused("the provider's userinfo names another user than its ID token"));
        }
        info.append(claims);
        *claims = info;
        Ok(())
    }
}

/// Returns when the user last authenticated. For a provider that does not offer `auth_time`, this login counts.
fn authentication_time(claims: &Claims, discovery: &Discovery) -> Option<Timestamp> {
    let now = Timestamp::now();
    let is_offered = discovery.claims_supported.iter().flatten().any(|claim| claim == "auth_time");
    match claims.get("auth_time").and_then(serde_json::Value::as_f64) {
        Some(seconds) => Some(Timestamp::from_millis((seconds * 1000.0) as i64).min(now)),
        None => (!is_offered).then_some(now),
    }
}
