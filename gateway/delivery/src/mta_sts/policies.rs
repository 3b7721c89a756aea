//! Finds the MTA-STS policy that applies to a domain. Normally this is the policy that the domain announces
//! in DNS. While that policy cannot be fetched, the cached policy applies.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_net::VerifiedTls;
use sterna_gateway_net::dns::Resolver;
use sterna_storage_auxiliary::policy_cache::PolicyCache;
use sterna_storage_types::{Cache, DomainName, Error, boxed};

use super::fetch::fetch;
use super::policy::{Policy, announced_id};

/// How long the result of an MTA-STS lookup is cached.
const STS_LOOKUP_INTERVAL: Duration = Duration::from_secs(60);
/// Minimum time between two fetches of the same MTA-STS policy (RFC 8461 §3.3).
const STS_FETCH_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// Age at which a cached MTA-STS policy is fetched again, so that it does not expire (RFC 8461 §10.2).
const STS_REFRESH_AGE: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum number of other domains for which a node keeps the MTA-STS policy in memory.
const STS_DOMAINS: u64 = 10_000;

#[derive(Debug, thiserror::Error)]
enum FetchError {
    #[error(transparent)]
    Transfer(#[from] io::Error),
    #[error("the policy is invalid")]
    Invalid,
}

impl FetchError {
    /// Returns the result type of RFC 8460 §4.3.2.2.
    fn result_type(&self) -> &'static str {
        match self {
            Self::Transfer(_) => "sts-policy-fetch-error",
            Self::Invalid => "sts-policy-invalid",
        }
    }
}

/// Looks up and caches the MTA-STS policies of other domains. Clones share the caches.
#[derive(Clone)]
pub struct StsPolicies {
    resolver: Resolver,
    store: PolicyCache,
    tls: VerifiedTls,
    /// Port of the policy hosts; 443 except in tests.
    port: u16,
    /// Result of the last lookup for each domain, cached for a minute. Concurrent deliveries wait for the
    /// same lookup.
    current: Cache<DomainName, Option<Arc<Policy>>>,
    /// Domains for which a fetch of the policy was attempted in the last few minutes, successfully or not.
    /// The value is the result type of a failure.
    fetched: Cache<DomainName, Option<&'static str>>,
}

#[boxed]
impl StsPolicies {
    /// Creates the policy lookup. `tls` is used for connections to both policy hosts and mail hosts. `port`
    /// is 443 except in tests.
    pub fn new(resolver: Resolver, store: PolicyCache, tls: VerifiedTls, port: u16) -> Self {
        let current = Cache::builder().max_capacity(STS_DOMAINS).time_to_live(STS_LOOKUP_INTERVAL).build();
        let fetched = Cache::builder().max_capacity(STS_DOMAINS).time_to_live(STS_FETCH_INTERVAL).build();
        Self { resolver, store, tls, port, current, fetched }
    }

    /// Returns the TLS settings for connections to the mail hosts that a policy lists.
    pub fn tls(&self) -> &VerifiedTls {
        &self.tls
    }

    /// Returns the policy of a domain, or `None` if it has none. Fails if the store does not answer, since it may
    /// have a policy that an attacker now suppresses.
    pub async fn policy(&self, domain: &DomainName) -> Result<Option<Arc<Policy>>, Error> {
        let loaded = self.current.try_load(domain.clone(), self.look_up(domain, false)).await;
        loaded.map_err(Arc::unwrap_or_clone)
    }

    /// Like [`Self::policy`], but fetches the policy again unless a fetch was attempted within the last
    /// `STS_FETCH_INTERVAL`. Used when the cached policy no longer matches the domain's mail hosts.
    pub async fn renewed_policy(&self, domain: &DomainName) -> Result<Option<Arc<Policy>>, Error> {
        let policy = self.look_up(domain, true).await?;
        self.current.insert(domain.clone(), policy.clone());
        Ok(policy)
    }

    /// Returns the result type for TLS reports if the latest fetch of the domain's policy has failed.
    pub fn fetch_failure(&self, domain: &DomainName) -> Option<&'static str> {
        self.fetched.get(domain).flatten()
    }

    async fn look_up(&self, domain: &DomainName, is_outdated: bool) -> Result<Option<Arc<Policy>>, Error> {
        let stored = self.store.load(domain).await.or_else(|error| {
            // Meaning: mail to that domain is deferred while the cache cannot be read. A damaged policy is
            // fetched again.
            // Remedy: see the lines on storage.
            tracing::warn!(%domain, %error, "cannot read the cached MTA-STS policy");
            // A damaged record would defer the domain's mail for ever. A fetch replaces it.
            if matches!(error, Error::Corrupt(_)) { Ok(None) } else { Err(error) }
        })?;
        let records = self.resolver.txt(&format!("_mta-sts.{domain}")).await.unwrap_or_default();
        let cached = stored.as_ref().and_then(|(stored, _)| Policy::parse(&stored.text)).map(Arc::new);
        // A policy applies until it expires, even if its DNS record disappears, because an attacker may
        // suppress the record.
        let Some(id) = announced_id(&records) else { return Ok(cached) };
        let is_fresh = stored
            .as_ref()
            .is_some_and(|(stored, age)| stored.id == id && *age < STS_REFRESH_AGE && !is_outdated);
        if is_fresh || self.fetched.contains_key(domain) {
            return Ok(cached);
        }
        self.fetched.insert(domain.clone(), None);
        match self.fetch(domain, &id).await {
            Ok(policy) => Ok(Some(Arc::new(policy))),
            Err(error) => {
                self.fetched.insert(domain.clone(), Some(error.result_type()));
                let has_cached = cached.is_some();
                // Meaning: mail to the domain follows the cached
                // [policy](docs/start/installation.md#tls-between-servers), if there is one.
                tracing::info!(%domain, %error, has_cached, "cannot fetch the MTA-STS policy");
                Ok(cached)
            }
        }
    }

    async fn fetch(&self, domain: &DomainName, id: &str) -> Result<Policy, FetchError> {
        let host = format!("mta-sts.{domain}");
        let text = fetch(&self.resolver, self.tls.config(), &host, self.port).await?;
        let policy = Policy::parse(&text).ok_or(FetchError::Invalid)?;
        if let Err(error) = self.store.store(domain, id, &text, policy.max_age).await {
            // Meaning: the policy is fetched again.
            // Remedy: see the lines on storage.
            tracing::warn!(%domain, %error, "cannot cache an MTA-STS policy");
        }
        Ok(policy)
    }
}
