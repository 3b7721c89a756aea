//! Delivers to other servers. Limits the number of parallel deliveries, and reuses connections.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use sterna_gateway_net::dns::{Resolver, RouteError};
use sterna_gateway_net::{Drain, TlsError};
use sterna_gateway_smtp::codec::parameter::SenderTls;
use sterna_storage_types::{Live, boxed};

use super::bulk::{BulkMail, SenderPermit};
use super::concurrency::{Busy, Concurrency, ConcurrencyLimits, DeliveryPermit};
use super::config::OutboundConfig;
use super::connection::ClientConnection;
use super::connection_cache::ConnectionCache;
use super::connector::Connector;
use super::dane::{DaneRoutes, HostRules};
use super::delivery::{DestinationAttempt, Servers};
use super::host_status::HostStatus;
use super::provider::{Limited, LimitedProviders, Providers, Urgency};
use super::request::{DeliveryRequest, DeliveryResult};
use super::required_tls::{PolicyRoute, RequiredTls};
use super::route::{MailRoute, Router};
use super::route_rules::{RouteRule, TlsRequirement};
use super::sts_route::{StsRoute, StsRoutes, StsState};
use super::time_limit::SlowDeliveries;
use crate::mta_sts::StsPolicies;
use crate::reports::{self, Observer};

/// How long an idle connection to another server is cached for the next message.
pub(super) const OUTBOUND_IDLE: Duration = Duration::from_secs(10);
/// Timeout for connecting to another server, up to its EHLO reply. The timeout is short because some servers
/// never reply. However, some servers are merely slow, and send their greeting only after long DNS lookups.
/// To reach them, one delivery per IP address may wait beyond this timeout, for as long as RFC 5321 allows.
///
/// Past the limit: one delivery keeps waiting for a slow server; the others try the next host or are retried
/// later.
pub(super) const OUTBOUND_GREETING_TIMEOUT: Duration = Duration::from_secs(60);
/// Time after which a delivery to another server counts as slow.
///
/// Past the limit: such deliveries may use at most half of `outbound.connections`; further ones are retried
/// later.
const OUTBOUND_SLOW_AFTER: Duration = Duration::from_secs(60);
/// Time between two probes while no mail is sent.
const STOPPED_RETRY_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Delivers to other servers. Cheap to clone; clones share connections and host status.
#[derive(Clone)]
pub struct Outbound {
    inner: Arc<Inner>,
}

struct Inner {
    config: OutboundConfig,
    router: Router,
    deliveries: Concurrency,
    bulk: BulkMail,
    providers: Providers,
    servers: Servers,
    /// Set if MTA-STS policies are followed.
    sts: OnceLock<StsRoutes>,
    /// Set if TLSA records are followed.
    dane: OnceLock<DaneRoutes>,
    /// Chooses the routes for messages with REQUIRETLS.
    required_tls: RequiredTls,
}

#[boxed]
impl Outbound {
    /// Creates the sender. Fails if a CA certificate of a route cannot be read.
    pub fn new(resolver: Resolver, config: OutboundConfig) -> Result<Self, TlsError> {
        Self::with_times(resolver, config, OUTBOUND_IDLE, OUTBOUND_GREETING_TIMEOUT)
    }

    // `idle` is how long unused connections are kept. For `greeting_timeout`, see the field of that name in
    // `Connector`.
    pub(super) fn with_times(
        resolver: Resolver,
        config: OutboundConfig,
        idle: Duration,
        greeting_timeout: Duration,
    ) -> Result<Self, TlsError> {
        let limits = ConcurrencyLimits {
            connections: config.connections,
            per_destination: config.connections_per_destination,
            waiting: config.waiting,
        };
        let connector =
            Connector { helo_name: config.host.clone(), greeting_timeout, hosts: HostStatus::new() };
        let slow = SlowDeliveries::new(config.connections, OUTBOUND_SLOW_AFTER);
        let connections = ConnectionCache::new(idle);
        let observer = OnceLock::new();
        let servers = Servers { connector, connections, slow, observer };
        let router = Router::new(resolver, &config)?;
        let providers = Providers::new(config.connections_per_destination, config.replies.clone());
        Ok(Self {
            inner: Arc::new(Inner {
                config,
                router,
                deliveries: Concurrency::new(limits),
                bulk: BulkMail::new(limits),
                providers,
                servers,
                sts: OnceLock::new(),
                dane: OnceLock::new(),
                required_tls: RequiredTls::default(),
            }),
        })
    }

    /// Shares the pauses for providers with the senders that it replaces. Panics if it was cloned.
    pub fn sharing(mut self, limited: LimitedProviders) -> Self {
        Arc::get_mut(&mut self.inner).expect("a new sender has no clone").providers.share(limited);
        self
    }

    /// Follows the MTA-STS policies of other domains from now on.
    pub fn follow_policies(&self, policies: StsPolicies) {
        self.inner.sts.get_or_init(|| StsRoutes::new(policies));
    }

    /// Verifies mail hosts by their TLSA records from now on, if the name servers of `resolver` validate
    /// DNSSEC. Unless the operator has requested DANE, they must also be on this machine.
    pub fn follow_tlsa_records(&self, resolver: Resolver, is_requested: bool) {
        self.inner.dane.get_or_init(|| DaneRoutes::new(resolver, is_requested));
    }

    /// Returns whether TLSA records are followed. Logs a warning if DANE is enabled but the name servers do
    /// not validate DNSSEC.
    pub async fn follows_tlsa_records(&self) -> bool {
        match self.inner.dane.get() {
            Some(dane) => dane.is_active().await,
            None => false,
        }
    }

    /// Counts connections for TLS reports from now on.
    pub fn observe_connections(&self, observer: Observer) {
        self.inner.servers.observer.get_or_init(|| observer);
    }

    /// Returns the router, which groups recipients by destination.
    pub fn router(&self) -> &Router {
        &self.inner.router
    }

    /// Returns the settings.
    pub fn config(&self) -> &OutboundConfig {
        &self.inner.config
    }

    /// Closes connections that were idle for too long. When shutdown starts, closes all idle connections,
    /// stops caching connections, and returns. The connections of a replaced sender close when it is dropped.
    pub async fn close_idle_connections(outbound: Live<Self>, drain: Drain) {
        let mut ticks = tokio::time::interval(outbound.load().inner.servers.connections.max_idle() / 2);
        loop {
            let is_last = tokio::select! {
                () = drain.started() => true,
                _ = ticks.tick() => false,
            };
            let connections = &outbound.load().inner.servers.connections;
            let old = if is_last { connections.close() } else { connections.expired() };
            futures::future::join_all(old.into_iter().map(ClientConnection::quit)).await;
            if is_last {
                return;
            }
        }
    }

    /// Returns whether the delivery would have to let other mail go first.
    pub(crate) fn is_bulk(&self, request: &DeliveryRequest) -> bool {
        request.is_bulk
            || reports::is_report_sender(&request.transaction.sender)
            || self.inner.bulk.is_bulk_sender(request.sender_key())
    }

    /// Waits for the permits that this delivery needs before it can start.
    async fn permits(&self, request: &DeliveryRequest) -> Result<(SenderPermit<'_>, DeliveryPermit), Busy> {
        let destination = request.destination.to_string();
        let is_bulk = request.is_bulk || reports::is_report_sender(&request.transaction.sender);
        let sender = self.inner.bulk.permit(&destination, request.sender_key(), is_bulk).await?;
        Ok((sender, self.inner.deliveries.permit(&destination).await?))
    }

    /// Makes one delivery attempt.
    pub async fn deliver(&self, request: &DeliveryRequest) -> DeliveryResult {
        let inner = &*self.inner;
        if let Some(reason) = inner.config.stopped_because {
            return DeliveryResult::Paused {
                provider: String::new(),
                retry_after: STOPPED_RETRY_INTERVAL,
                reason: reason.to_owned(),
            };
        }
        let rule = inner.router.rule(&request.destination);
        let Ok(permits) = self.permits(request).await else { return DeliveryResult::Busy };
        let route = inner.router.route(&request.destination, rule).await;
        let host = route.as_ref().ok().and_then(|route| route.hosts.first()).map_or("", |host| &host.name);
        let urgency = match request.retry_requested {
            Some(_) => Urgency::Requested,
            None if permits.0.is_bulk() => Urgency::Bulk,
            None => Urgency::Personal,
        };
        let (provider, _permits) = match inner.providers.permit(host, urgency) {
            Ok(provider) => (provider, permits),
            Err(_) => {
                // A delivery that waits for its provider must not keep a connection from others.
                drop(permits);
                let provider = match Box::pin(inner.providers.wait_for_permit(host, urgency)).await {
                    Ok(provider) => provider,
                    Err(Limited { name, retry_after, reason }) => {
                        return DeliveryResult::Paused { provider: name, retry_after, reason };
                    }
                };
                let Ok(permits) = Box::pin(self.permits(request)).await else { return DeliveryResult::Busy };
                (provider, permits)
            }
        };
        // The domain's TLS policies do not apply to DMARC and TLS reports, which must arrive even if TLS
        // fails (RFC 8460 §3). Nor do they apply to mail with `TLS-Required: No` (RFC 8689 §4.2.2).
        if reports::is_report_sender(&request.transaction.sender)
            || request.transaction.sender_tls == SenderTls::Optional
        {
            return DestinationAttempt::new(&inner.servers, &provider, rule.clone(), request)
                .run(route)
                .await;
        }
        let after_dane = self.apply_dane(request, rule, route).await;
        let (after_sts, sts_state) = self.apply_mta_sts(request, after_dane).await;
        let required = self.apply_require_tls(request, rule, after_sts).await;
        let attempt = DestinationAttempt::new(&inner.servers, &provider, required.rule, request)
            .with_policies(required.host_rules, sts_state);
        attempt.run(required.route).await
    }

    /// Gives each host with TLSA records a rule of its own. The other hosts keep the `configured` rule.
    async fn apply_dane(
        &self,
        request: &DeliveryRequest,
        configured: &Arc<RouteRule>,
        route: Result<MailRoute, RouteError>,
    ) -> PolicyRoute {
        let (host_rules, route) = match self.inner.dane.get() {
            Some(dane) => dane.apply(&request.destination, configured, route).await,
            None => (HostRules::new(), route),
        };
        PolicyRoute { rule: configured.clone(), host_rules, route }
    }

    /// Applies the domain's MTA-STS policy, except to hosts with usable TLSA records (RFC 8461 §2).
    async fn apply_mta_sts(&self, request: &DeliveryRequest, before: PolicyRoute) -> (PolicyRoute, StsState) {
        let verifies = |own: &Arc<RouteRule>| own.required_by == Some(TlsRequirement::Dane);
        let are_all_verified = before.route.as_ref().is_ok_and(|found| {
            found.hosts.iter().all(|host| before.host_rules.get(&host.name).is_some_and(verifies))
        });
        let Some(sts) = self.inner.sts.get().filter(|_| !are_all_verified) else {
            return (before, StsState::None);
        };
        let mut host_rules = before.host_rules;
        let StsRoute { rule, route, state } =
            sts.apply(&request.destination, before.rule, before.route).await;
        if rule.required_by == Some(TlsRequirement::MtaSts) {
            // A host with only unusable TLSA records gets the policy's certificate check instead.
            host_rules.retain(|_, own| verifies(own));
        }
        (PolicyRoute { rule, host_rules, route }, state)
    }

    /// Restricts the route of a message with REQUIRETLS (RFC 8689).
    async fn apply_require_tls(
        &self,
        request: &DeliveryRequest,
        configured: &Arc<RouteRule>,
        before: PolicyRoute,
    ) -> PolicyRoute {
        if !request.transaction.needs_require_tls() {
            return before;
        }
        self.inner.required_tls.apply(&request.destination, configured, before, self.inner.dane.get()).await
    }
}
