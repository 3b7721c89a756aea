//! Applies the MTA-STS policy of a destination to its route: removes the hosts that the policy does not list,
//! and requires TLS with a valid certificate.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::CertificateError;
use rustls_pki_types::CertificateDer;
use sterna_gateway_net::VerifiedTls;
use sterna_gateway_net::dns::RouteError;
use sterna_gateway_smtp::codec::MailDomain;

use super::route::{Destination, MailRoute, RouteHost};
use super::route_config::TlsPolicy;
use super::route_rules::RouteRule;
use crate::mta_sts::{Mode, Policy, StsPolicies};

/// Applies MTA-STS policies, but only to routes with opportunistic TLS. Other routes configure their own TLS
/// requirements.
pub(super) struct StsRoutes {
    policies: StsPolicies,
    /// The variant of each route rule that requires TLS. The key is the id of the original rule.
    enforcing: Mutex<HashMap<usize, Arc<RouteRule>>>,
}

/// How to deliver to a destination according to its MTA-STS policy.
pub(super) struct StsRoute {
    pub(super) rule: Arc<RouteRule>,
    pub(super) route: Result<MailRoute, RouteError>,
    pub(super) state: StsState,
}

/// What TLS reports need to know about a destination's policy.
pub(super) enum StsState {
    /// No policy applies.
    None,
    /// The announced policy cannot be used, for this result type.
    Faulty(&'static str),
    Tested(TestedPolicy),
    Enforced(Arc<Policy>),
    /// The policy is enforced, and lists none of these mail hosts.
    Unmatched(Arc<Policy>, Vec<RouteHost>),
}

impl StsState {
    pub(super) fn policy(&self) -> Option<&Policy> {
        match self {
            Self::None | Self::Faulty(_) => None,
            Self::Tested(TestedPolicy { policy, .. })
            | Self::Enforced(policy)
            | Self::Unmatched(policy, _) => Some(policy),
        }
    }
}

/// A policy in testing mode. Mail is delivered as if there were no policy, but TLS reports say whether the
/// policy could have been enforced (RFC 8461 §5).
pub(super) struct TestedPolicy {
    policy: Arc<Policy>,
    tls: VerifiedTls,
}

impl TestedPolicy {
    /// Checks a mail host and its certificates. A host that the policy does not list is treated as a name
    /// mismatch.
    pub(super) fn check(&self, host: &str, certificates: &[CertificateDer<'_>]) -> Result<(), rustls::Error> {
        match self.policy.allows(host) {
            true => self.tls.check(certificates, host),
            false => Err(CertificateError::NotValidForName.into()),
        }
    }
}

impl StsRoutes {
    pub(super) fn new(policies: StsPolicies) -> Self {
        Self { policies, enforcing: Mutex::default() }
    }

    /// Returns the rule and the route to use for a destination.
    pub(super) async fn apply(
        &self,
        destination: &Destination,
        rule: Arc<RouteRule>,
        route: Result<MailRoute, RouteError>,
    ) -> StsRoute {
        let (Destination::Domain(MailDomain::Name(domain)), Ok(found)) = (destination, &route) else {
            return StsRoute { rule, route, state: StsState::None };
        };
        if rule.config.tls != TlsPolicy::Opportunistic {
            return StsRoute { rule, route, state: StsState::None };
        }
        let mut policy = self.policies.policy(domain).await;
        let allows = |policy: &Policy| found.hosts.iter().any(|host| policy.allows(&host.name));
        if matches!(&policy, Ok(Some(policy)) if policy.mode == Mode::Enforce && !allows(policy)) {
            // The domain may have moved to other hosts since the policy was cached.
            policy = self.policies.renewed_policy(domain).await;
        }
        let Ok(policy) = policy else {
            let text = format!("the cached MTA-STS policy of {domain} cannot be read");
            let route = Err(RouteError::Temporary { status: "4.3.0", text });
            return StsRoute { rule, route, state: StsState::None };
        };
        match policy {
            Some(policy) if policy.mode == Mode::Enforce => StsRoute {
                rule: self.enforcing(&rule),
                route: allowed(found, &policy, domain.as_str()),
                state: if allows(&policy) {
                    StsState::Enforced(policy)
                } else {
                    StsState::Unmatched(policy, found.hosts.clone())
                },
            },
            Some(policy) if policy.mode == Mode::Testing => {
                let state = StsState::Tested(TestedPolicy { policy, tls: self.policies.tls().clone() });
                StsRoute { rule, route, state }
            }
            None => {
                let state = self.policies.fetch_failure(domain).map_or(StsState::None, StsState::Faulty);
                StsRoute { rule, route, state }
            }
            Some(_) => StsRoute { rule, route, state: StsState::None },
        }
    }

    fn enforcing(&self, rule: &Arc<RouteRule>) -> Arc<RouteRule> {
        let mut rules = self.enforcing.lock();
        let made = || Arc::new(rule.with_required_tls(self.policies.tls().config().clone()));
        rules.entry(rule.id).or_insert_with(made).clone()
    }
}

/// Returns the route, reduced to the hosts that the policy lists.
fn allowed(route: &MailRoute, policy: &Policy, domain: &str) -> Result<MailRoute, RouteError> {
    let hosts: Vec<_> = route.hosts.iter().filter(|host| policy.allows(&host.name)).cloned().collect();
    match hosts.is_empty() {
        false => Ok(MailRoute { is_complete: route.is_complete && hosts.len() == route.hosts.len(), hosts }),
        true => Err(RouteError::Temporary {
            status: "4.7.5",
            text: format!("the MTA-STS policy of {domain} lists none of the domain's mail hosts"),
        }),
    }
}
