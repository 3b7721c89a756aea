//! One delivery attempt to one destination: tries its hosts and addresses in order until each recipient has a
//! final result or no address is left (RFC 5321 §5.1).

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use sterna_gateway_net::dns::RouteError;
use sterna_gateway_smtp::client::{ClientError, RecipientReply};
use sterna_gateway_smtp::codec::{MailDomain, PeerReply};
use sterna_storage_types::{CompactSort, spawn_detached};
use tokio::time::Instant;

use super::attempt_results::{AttemptResults, is_ipv6};
use super::connection::{ClientConnection, ConnectionError, TransactionError};
use super::connection_cache::ConnectionCache;
use super::connector::Connector;
use super::dane::HostRules;
use super::observation::Attempted;
use super::provider::ProviderPermit;
use super::reply_rules::Request;
use super::request::{DeliveryRequest, DeliveryResult, RecipientResult};
use super::route::{Destination, MailRoute, RouteHost};
use super::route_config::TlsPolicy;
use super::route_rules::RouteRule;
use super::server_transaction::ServerMessage;
use super::sts_route::StsState;
use super::time_limit::{SlowDeliveries, TimeLimit};
use crate::deliver::{RecipientFailure, reply_excerpt};
use crate::reports::{self, ObservedConnection, Observer};

/// Maximum addresses of a host that one delivery attempt connects to (RFC 5321 §5.1: at least two). The next
/// attempt starts with other addresses.
///
/// Past the limit: further addresses of a host are tried at the next attempt.
const OUTBOUND_HOST_CONNECTS: usize = 2;

/// The state that all deliveries share to connect to other servers.
pub(super) struct Servers {
    pub(super) connector: Connector,
    pub(super) connections: ConnectionCache,
    pub(super) slow: SlowDeliveries,
    /// Counts connections for TLS reports. Set only if this system sends such reports.
    pub(super) observer: OnceLock<Observer>,
}

impl From<RouteError> for RecipientFailure {
    fn from(error: RouteError) -> Self {
        match error {
            RouteError::Permanent { status, text } => Self::permanent(status, text, None),
            RouteError::Temporary { status, text } => Self::temporary(status, text, None),
        }
    }
}

/// Returns whether the server has reached its limit of recipients per transaction. The server then replies
/// 452 or 552, and the enhanced status is x.5.z or absent. With any other enhanced status, such as "mailbox
/// full", a 452 or 552 concerns only the recipient of this RCPT.
fn is_recipient_limit(outcome: &RecipientReply) -> bool {
    let reply = match outcome {
        RecipientReply::Refused(reply) if reply.code == 452 => reply,
        RecipientReply::Deferred(reply) => reply,
        RecipientReply::Refused(_) | RecipientReply::Accepted(_) => return false,
    };
    reply.enhanced.is_none_or(|code| code.1 == 5)
}

/// Returns whether the reply asks for a login, or for a different login (RFC 4954 §6).
fn requires_login(reply: &PeerReply) -> bool {
    matches!(reply.code, 530 | 534 | 535 | 538)
}

/// Returns whether the error means that this machine has no network route to the address.
fn is_without_network(error: &ConnectionError) -> bool {
    matches!(error, ConnectionError::Connect(error) if error.kind() == ErrorKind::NetworkUnreachable)
}

/// State of one attempt over the hosts of a destination.
pub(super) struct DestinationAttempt<'r> {
    servers: &'r Servers,
    provider: &'r ProviderPermit<'r>,
    /// The rule for the current host.
    rule: Arc<RouteRule>,
    /// Hosts with a rule of their own.
    host_rules: HostRules,
    /// The MTA-STS policy of the domain.
    sts: StsState,
    request: &'r DeliveryRequest,
    results: AttemptResults,
    is_abandoned: bool,
    time: TimeLimit<'r>,
    /// Whether the time limit in `time` has ended the attempt.
    is_out_of_time: bool,
}

/// What to do after an address was tried.
#[derive(PartialEq, Eq)]
enum Next {
    /// Try the next address.
    Address,
    /// Like `Address`, but the address just tried does not count towards the limit on addresses per host.
    /// That address was in backoff, or its server sent a 5xx greeting, so trying it took almost no time.
    UncountedAddress,
    Stop,
}

impl<'r> DestinationAttempt<'r> {
    pub(super) fn new(
        servers: &'r Servers,
        provider: &'r ProviderPermit<'r>,
        rule: Arc<RouteRule>,
        request: &'r DeliveryRequest,
    ) -> Self {
        Self {
            servers,
            provider,
            rule,
            host_rules: HostRules::new(),
            sts: StsState::None,
            request,
            results: AttemptResults::new(request.transaction.recipients.len()),
            is_abandoned: false,
            time: servers.slow.start(request.content.octets()),
            is_out_of_time: false,
        }
    }

    /// Sets the rules for individual hosts, and the domain's MTA-STS policy for TLS reports.
    pub(super) fn with_policies(self, host_rules: HostRules, sts: StsState) -> Self {
        Self { host_rules, sts, ..self }
    }

    /// Tries the hosts of the route. If `route` is an error, all recipients fail.
    pub(super) async fn run(mut self, route: Result<MailRoute, RouteError>) -> DeliveryResult {
        if let StsState::Unmatched(_, hosts) = &self.sts {
            for (host, address) in
                hosts.iter().filter_map(|host| Some((&host.name, *host.addresses.first()?)))
            {
                self.observe(host, address, |attempted| Some(attempted.unlisted()));
            }
        }
        match route {
            Ok(route) => self.try_all(&route).await,
            Err(error) => self.results.fail_pending(&error.into()),
        }
        // If a server has accepted some recipients, return the results even if the claim is unconfirmed.
        if self.is_abandoned && !self.results.has_relayed() {
            return DeliveryResult::ClaimUnconfirmed;
        }
        DeliveryResult::Attempted(self.results.finish())
    }

    async fn try_all(&mut self, route: &MailRoute) {
        self.results.is_retry_useful = !route.is_complete;
        self.results.is_configured_host = self.rule.is_configured_host();
        let usual = self.rule.clone();
        for host in &route.hosts {
            self.rule = self.host_rules.get(&host.name).unwrap_or(&usual).clone();
            if self.try_host(host).await == Next::Stop {
                return;
            }
        }
    }

    /// Tries a limited number of a host's addresses, which leaves time for other hosts. An address is moved
    /// to the end of the order if recent attempts at that address left recipients undelivered. Later attempts
    /// therefore reach the other addresses too.
    async fn try_host(&mut self, host: &RouteHost) -> Next {
        let hosts = &self.servers.connector.hosts;
        let mut addresses = host.addresses.clone();
        self.results.host_has_ipv4 = addresses.iter().any(|address| !is_ipv6(*address));
        addresses.compact_sort_by_key(|address| hosts.incomplete_attempts(*address));
        let mut tried = 0;
        for address in addresses {
            if tried == OUTBOUND_HOST_CONNECTS {
                self.results.is_retry_useful = true;
                break;
            }
            let next = self.try_address(&host.name, address).await;
            hosts.record_attempt(address, next == Next::Stop && !self.is_out_of_time);
            match next {
                Next::Stop => return next,
                Next::Address => tried += 1,
                Next::UncountedAddress => {}
            }
        }
        Next::Address
    }

    async fn try_address(&mut self, host: &str, address: SocketAddr) -> Next {
        let label = format!("{host} [{}]", address.ip());
        let mut untried: Vec<usize> = self.results.pending().collect();
        // A cached connection may be stale. In that case a new connection is opened.
        if let Some(connection) =
            self.servers.connections.take_idle(&self.rule, host, address, self.request.sender_key())
        {
            match self.transact(connection, &label, &mut untried).await {
                Ok(Some(next)) => return next,
                Ok(None) => {}
                Err(broken) if broken.is_stale() => untried = self.results.pending().collect(),
                Err(broken) => return self.connection_failed(&broken, address, &label),
            }
        }
        if self.servers.connector.hosts.is_down(address, Instant::now(), self.request.retry_requested) {
            self.results.is_retry_useful = true;
            let text = format!("{label} did not answer a moment ago");
            self.results.fail_pending(&RecipientFailure::temporary("4.4.1", text, None));
            return Next::UncountedAddress;
        }
        let mut may_repeat = true;
        loop {
            let begun = Instant::now();
            let connected =
                self.time.run(self.servers.connector.connect(&self.rule, host, address, self.request)).await;
            // The host has recovered while this connection waited, so its timeout says nothing about the host.
            if may_repeat
                && connected.as_ref().is_err_and(ConnectionError::is_timeout)
                && self.servers.connector.hosts.has_answered_since(address, begun)
            {
                may_repeat = false;
                self.time = self.servers.slow.start(self.request.content.octets());
                continue;
            }
            self.observe(host, address, |attempted| attempted.observe(&connected));
            let sent = match connected {
                Ok(connection) => self.transact(connection, &label, &mut untried).await,
                Err(why) => {
                    self.results.is_without_ipv4 |= !is_ipv6(address) && is_without_network(&why);
                    Err(TransactionError { why, final_dot_sent: false })
                }
            };
            match sent {
                Ok(Some(next)) => return next,
                Ok(None) => {}
                Err(broken) => return self.connection_failed(&broken, address, &label),
            }
        }
    }

    /// Counts a connection for the TLS report to the domain. Connections that themselves deliver a report are
    /// not counted (RFC 8460 §3).
    fn observe(
        &self,
        host: &str,
        address: SocketAddr,
        result: impl FnOnce(Attempted<'_>) -> Option<ObservedConnection>,
    ) {
        let attempted =
            Attempted { rule: &self.rule, sts: &self.sts, host, address, sender: self.request.sender_key() };
        if let Some(observer) = self.servers.observer.get()
            && let Destination::Domain(MailDomain::Name(domain)) = &self.request.destination
            && !reports::is_report_sender(&self.request.transaction.sender)
            && let Some(observed) = result(attempted)
        {
            observer.connection(domain.as_str(), observed);
        }
    }

    /// Sends the message to the recipients in `untried`, and removes them from it. Returns `None` if the
    /// server's limits require another connection for the rest.
    async fn transact(
        &mut self,
        mut connection: ClientConnection,
        label: &str,
        untried: &mut Vec<usize>,
    ) -> Result<Option<Next>, TransactionError> {
        if self.request.transaction.needs_require_tls() && !connection.extensions().require_tls {
            let text = "the sender requires REQUIRETLS, but the server does not support it";
            self.results.cannot_protect(RecipientFailure::permanent("5.7.30", text, Some(label.to_owned())));
            self.cache_or_quit(connection);
            return Ok(Some(Next::Address));
        }
        self.results.is_retry_useful = true;
        if self.is_this_server(&connection) {
            let text = format!("{label} is this server itself: correct the domain's mailbox server");
            self.results.fail_pending(&RecipientFailure::temporary("4.4.6", text, None));
            spawn_detached(connection.quit());
            return Ok(Some(Next::Stop));
        }
        let relay = self.rule.config.relay.as_ref();
        let host = &self.servers.connector.helo_name;
        let message = ServerMessage::new(self.request, connection.extensions(), relay, host).await?;
        let limits = connection.extensions().limits;
        while !untried.is_empty() {
            let mut wanted =
                connection.usage.next_transaction(limits, &self.request.transaction.recipients, untried);
            if wanted.is_empty() {
                self.cache_or_quit(connection);
                return Ok(None);
            }
            let transaction = message.transaction(&mut wanted, &mut self.results, &connection, label);
            if wanted.is_empty() {
                let pending: Vec<usize> = self.results.pending().collect();
                untried.retain(|index| pending.binary_search(index).is_ok());
                continue;
            }
            let claim_check = &*self.request.claim_check;
            let outcome =
                connection.send_message(transaction, &message.content, claim_check, &mut self.time).await?;
            let mut has_taken = false;
            let mut surplus = Vec::new();
            let mut wants_tls = false;
            for (index, outcome) in wanted.into_iter().zip(outcome.recipients) {
                has_taken |= matches!(outcome, RecipientReply::Accepted(_));
                surplus.extend(is_recipient_limit(&outcome).then_some(index));
                wants_tls |= self.requires_tls(&outcome, &connection);
                let result = self.result_of(outcome, &connection, label);
                self.results.set(index, result, connection.address);
            }
            if wants_tls {
                self.servers.connector.hosts.try_tls_again(connection.address);
                spawn_detached(connection.quit());
                return Ok(Some(Next::Address));
            }
            // Recipients beyond the server's limit are sent in another transaction (RFC 5321 §4.5.3.1.10).
            if has_taken {
                untried.extend(surplus);
            }
        }
        self.cache_or_quit(connection);
        Ok(Some(if self.results.pending().next().is_none() { Next::Stop } else { Next::Address }))
    }

    /// Returns whether the mailbox server of a relay domain is this server itself. In that case the mail
    /// would loop. Loops through MX records are detected earlier.
    fn is_this_server(&self, connection: &ClientConnection) -> bool {
        matches!(self.request.destination, Destination::MailboxServer { .. })
            && connection.server_name().eq_ignore_ascii_case(&self.servers.connector.helo_name)
    }

    fn result_of(
        &self,
        outcome: RecipientReply,
        connection: &ClientConnection,
        label: &str,
    ) -> RecipientResult {
        match &outcome {
            RecipientReply::Accepted(reply) => {
                self.provider.accepted();
                let dsn = connection.extensions().dsn;
                RecipientResult::Relayed {
                    host: label.to_owned(),
                    dsn,
                    reply: reply_excerpt(reply),
                    tls: connection.tls_summary(),
                }
            }
            RecipientReply::Refused(reply) if self.requires_tls(&outcome, connection) => {
                RecipientResult::Refused(RecipientFailure::temporary(
                    "4.7.0",
                    reply_excerpt(reply),
                    Some(label.to_owned()),
                ))
            }
            RecipientReply::Refused(reply) if self.rule.config.relay.is_some() && requires_login(reply) => {
                // Remedy: set `login` and `password_file` in its `[[outbound.route]]`.
                tracing::warn!(
                    host = label, %reply,
                    "relay host requires a login, mail deferred: check login and password_file of the route"
                );
                let failure = RecipientFailure::from_reply(reply, label).into_temporary();
                RecipientResult::Refused(failure)
            }
            RecipientReply::Refused(reply) => RecipientResult::Refused(self.refusal(reply, label)),
            RecipientReply::Deferred(reply) => {
                RecipientResult::Refused(RecipientFailure::from_reply(reply, label).into_temporary())
            }
        }
    }

    /// Converts a reply that refuses a recipient, the message or the connection into a failure.
    fn refusal(&self, reply: &PeerReply, label: &str) -> RecipientFailure {
        let failure = RecipientFailure::from_reply(reply, label);
        match self.provider.refused(reply) {
            Some(Request::Fail) => failure.into_permanent(),
            Some(Request::Retry | Request::Slow | Request::Pause(_)) => failure.into_temporary(),
            None => failure,
        }
    }

    /// Returns whether the server rejects mail for lack of TLS (RFC 3207 §4). This happens when an earlier
    /// handshake failed, and this connection therefore did not use STARTTLS. The next handshake may work.
    fn requires_tls(&self, outcome: &RecipientReply, connection: &ClientConnection) -> bool {
        let is_told = matches!(outcome, RecipientReply::Refused(reply) if reply.code == 530);
        is_told
            && !connection.is_secured
            && connection.extensions().starttls
            && self.rule.config.tls == TlsPolicy::Opportunistic
    }

    fn connection_failed(&mut self, broken: &TransactionError, address: SocketAddr, label: &str) -> Next {
        tracing::debug!(host = label, why = %broken.why, "connection failed during delivery");
        if matches!(broken.why, ConnectionError::TooSlow(_)) {
            self.servers.connector.hosts.record_failure(address, Instant::now());
            self.is_out_of_time = true;
        }
        if self.request.transaction.needs_require_tls() && broken.why.shows_lack_of_tls() {
            let text = format!("the sender requires TLS: {}", broken.why);
            self.results.cannot_protect(RecipientFailure::permanent("5.7.10", text, Some(label.to_owned())));
            return Next::Address;
        }
        let refusal = match &broken.why {
            ConnectionError::Abandoned => {
                self.is_abandoned = true;
                return Next::Stop;
            }
            // After a 5xx greeting try the next host. The failure is permanent only if all hosts greet with
            // 5xx.
            ConnectionError::Dialogue(ClientError::Refused(reply) | ClientError::Closing(reply)) => {
                let said = self.refusal(reply, label);
                match said.is_temporary {
                    true => self.results.is_retry_useful = true,
                    false => self.results.greeting_rejected(said.clone()),
                }
                RecipientFailure { is_temporary: true, status: "4.3.2".into(), ..said }
            }
            ConnectionError::Storage(error) => RecipientFailure::temporary("4.3.0", error.to_string(), None),
            ConnectionError::Connect(error) => {
                RecipientFailure::temporary("4.4.1", format!("{label}: {error}"), None)
            }
            ConnectionError::Login(_) => {
                RecipientFailure::temporary("4.7.8", format!("{label}: {}", broken.why), None)
            }
            other => RecipientFailure::temporary("4.4.2", format!("{label}: {other}"), None),
        };
        self.results.is_retry_useful |=
            !matches!(broken.why, ConnectionError::Dialogue(ClientError::Refused(_)));
        self.results.fail_pending(&refusal);
        // After the final dot the server may have accepted the message, so trying the next host now would
        // likely deliver a second copy.
        match broken.why {
            ConnectionError::Storage(_) | ConnectionError::TooSlow(_) => Next::Stop,
            _ if broken.final_dot_sent => Next::Stop,
            ConnectionError::Dialogue(ClientError::Refused(_)) => Next::UncountedAddress,
            _ => Next::Address,
        }
    }

    fn cache_or_quit(&self, connection: ClientConnection) {
        let surplus = match connection.usage.is_exhausted(connection.extensions().limits) {
            true => Some(connection),
            false => self.servers.connections.keep_idle(connection),
        };
        if let Some(connection) = surplus {
            // QUIT runs in the background, so that the delivery does not wait for it. It has its own timeout.
            spawn_detached(connection.quit());
        }
    }
}
