//! What an authenticator builds from its [`LoginConfig`], and replaces when that changes. All that a change does not
//! concern is taken over with its state.

use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_net::TlsError;
use sterna_gateway_net::ip_network::Network;
use sterna_storage_types::{Cache, Credential, Timestamp};

use crate::config::LoginConfig;
use crate::external::{ExternalDirectories, LOGIN_CACHE_ENTRIES};
use crate::identity_provider::{IdentityProvider, IdentityProviderConfig};
use crate::sasl::Mechanisms;
use crate::single_sign_on::ConsoleProvider;

/// Lifetime of a cached login that must be verified again, however often it is used.
const BRIEF_LOGIN_CACHE_TTL: Duration = Duration::from_secs(5 * 60);

/// The settings in force.
pub(super) struct Settings {
    pub(super) external: ExternalDirectories,
    pub(super) identity_providers: Vec<IdentityProvider>,
    pub(super) console_providers: Vec<Arc<ConsoleProvider>>,
    pub(super) mechanisms: Mechanisms,
    /// Whether SCRAM keys are stored.
    pub(super) stores_scram_keys: bool,
    pub(super) shared_sources: Vec<Network>,
    pub(super) confirmation_lifetime: Duration,
    pub(super) queue_timeout: Duration,
    pub(super) successes: Successes,
}

/// Successful logins, keyed by `LoginAttempt::credential_hash`. That key is computed from the submitted password,
/// and from the account's stored password hash or the id of its external directory. A change of either therefore
/// invalidates the account's entries at once.
#[derive(Clone)]
pub(super) struct Successes {
    pub(super) idle: Duration,
    pub(super) recent: Cache<[u8; 32], VerifiedPassword>,
    /// For a password from LDAP or SQL, where it can change unnoticed, and for accounts whose next verification
    /// must replace the hash or add SCRAM keys.
    pub(super) brief: Cache<[u8; 32], VerifiedPassword>,
}

impl Successes {
    fn new(idle: Duration) -> Self {
        let cache = || Cache::builder().max_capacity(LOGIN_CACHE_ENTRIES).time_to_idle(idle);
        Self { idle, recent: cache().build(), brief: cache().time_to_live(BRIEF_LOGIN_CACHE_TTL).build() }
    }
}

impl Settings {
    pub(super) fn new(config: &LoginConfig, previous: Option<&Self>) -> Result<Self, TlsError> {
        let mut identity_providers = Vec::new();
        let mut console_providers = Vec::new();
        for config in &config.identity_providers {
            let (provider, console) = match previous.and_then(|previous| previous.provider(config)) {
                Some(unchanged) => unchanged,
                None => {
                    let provider = IdentityProvider::new(config.clone())?;
                    let console = ConsoleProvider::new(&provider).map(Arc::new);
                    (provider, console)
                }
            };
            identity_providers.push(provider);
            console_providers.extend(console);
        }
        let external = previous.map(|previous| &previous.external);
        let successes =
            previous.map(|previous| &previous.successes).filter(|old| old.idle == config.cache_idle);
        Ok(Self {
            external: ExternalDirectories::new(&config.ldap, &config.sql, external)?,
            identity_providers,
            console_providers,
            mechanisms: config.mechanisms(),
            stores_scram_keys: config.scram,
            shared_sources: config.shared_sources.clone(),
            confirmation_lifetime: config.confirmation_lifetime,
            queue_timeout: config.queue_timeout,
            successes: successes.cloned().unwrap_or_else(|| Successes::new(config.cache_idle)),
        })
    }

    /// Returns whether SCRAM may be offered once all passwords have keys. It cannot work with external directories,
    /// because an LDAP bind or a comparison with another server's hash needs the cleartext password.
    pub(super) fn allows_scram(&self) -> bool {
        self.stores_scram_keys && self.external.sources().is_empty()
    }

    /// Returns the provider that has exactly this configuration, with its part for the console.
    fn provider(
        &self,
        config: &IdentityProviderConfig,
    ) -> Option<(IdentityProvider, Option<Arc<ConsoleProvider>>)> {
        let provider = self.identity_providers.iter().find(|provider| provider.config() == config)?;
        let console = self.console_providers.iter().find(|console| console.provider.config() == config);
        Some((provider.clone(), console.cloned()))
    }
}

/// Which password was correct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum VerifiedPassword {
    Own,
    /// The temporary password, which is valid until the given time.
    Temporary(Timestamp),
}

impl VerifiedPassword {
    pub(super) fn credential(self) -> Credential {
        match self {
            Self::Own => Credential::Password,
            Self::Temporary(_) => Credential::TemporaryPassword,
        }
    }

    pub(super) fn is_expired(self) -> bool {
        matches!(self, Self::Temporary(expires) if expires <= Timestamp::now())
    }
}

#[cfg(test)]
mod tests;
