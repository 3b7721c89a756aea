//! Routes for messages that are sent with REQUIRETLS (RFC 8689 §4.2.1). Such a message goes to a host only if
//! the host's name comes from an authenticated source and its certificate is valid for that name.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use sterna_gateway_net::dns::RouteError;
use sterna_gateway_smtp::codec::MailDomain;

use super::dane::{DaneRoutes, HostRules};
use super::route::{Destination, MailRoute};
use super::route_rules::{RouteRule, TlsRequirement};

/// Caches, for each route rule, a variant that verifies certificates. The key is the id of the original rule.
#[derive(Default)]
pub(super) struct RequiredTls {
    rules: Mutex<HashMap<usize, Arc<RouteRule>>>,
}

/// A route after the TLS policies (MTA-STS, DANE) of the recipient's domain have been applied.
pub(super) struct PolicyRoute {
    /// The rule for hosts that have no rule of their own.
    pub(super) rule: Arc<RouteRule>,
    pub(super) host_rules: HostRules,
    pub(super) route: Result<MailRoute, RouteError>,
}

impl RequiredTls {
    /// Returns the route for a message with REQUIRETLS. `configured` is the rule from the configuration.
    pub(super) async fn apply(
        &self,
        destination: &Destination,
        configured: &Arc<RouteRule>,
        mut followed: PolicyRoute,
        dane: Option<&DaneRoutes>,
    ) -> PolicyRoute {
        if followed.route.is_err() || followed.rule.required_by == Some(TlsRequirement::MtaSts) {
            return followed;
        }
        match self.rule(destination, configured, dane).await {
            Ok(rule) => {
                // A host with only unusable TLSA records gets the ordinary certificate check instead.
                followed.host_rules.retain(|_, rule| rule.required_by == Some(TlsRequirement::Dane));
                PolicyRoute { rule, ..followed }
            }
            Err(error) => PolicyRoute { route: Err(error), ..followed },
        }
    }

    async fn rule(
        &self,
        destination: &Destination,
        configured: &Arc<RouteRule>,
        dane: Option<&DaneRoutes>,
    ) -> Result<Arc<RouteRule>, RouteError> {
        let has_certain_hosts = match destination {
            // The host's name comes from the configuration, so it is trusted.
            Destination::Relay(_) | Destination::MailboxServer { .. } => true,
            Destination::Domain(MailDomain::Name(domain)) => match dane {
                Some(dane) => dane.has_signed_hosts(domain).await?,
                None => false,
            },
            Destination::Domain(MailDomain::Literal(_)) => false,
        };
        match has_certain_hosts {
            true => self.verifying(configured),
            false => Err(RouteError::Permanent {
                status: "5.7.10",
                text: format!(
                    "the sender requires TLS, but neither DNSSEC nor an MTA-STS policy confirms the mail hosts of \
                     {destination}"
                ),
            }),
        }
    }

    fn verifying(&self, rule: &Arc<RouteRule>) -> Result<Arc<RouteRule>, RouteError> {
        let mut rules = self.rules.lock();
        if let Some(known) = rules.get(&rule.id) {
            return Ok(known.clone());
        }
        let made = rule.for_sender().map_err(|error| RouteError::Temporary {
            status: "4.3.5",
            text: format!("cannot verify certificates: {error}"),
        })?;
        Ok(rules.entry(rule.id).or_insert(Arc::new(made)).clone())
    }
}
