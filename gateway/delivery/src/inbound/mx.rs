//! Policy for mail from other servers (port 25) and over LMTP. It accepts only existing local recipients, and
//! allows neither relaying nor authentication.

use std::net::IpAddr;
use std::sync::Arc;

use sterna_gateway_checks::filters::milter::{MilterClient, MilterSession, Milters};
use sterna_gateway_checks::{Action, Arrival, Check, Judge, Judged, Observation};
use sterna_gateway_login::sasl::{Credentials, NextChallenge};
use sterna_gateway_net::Connection;
use sterna_gateway_net::budget::Reservation;
use sterna_gateway_smtp::codec::{EnhancedCode, ForwardPath, Reply};
use sterna_gateway_smtp::driver::{self, ServerContext};
use sterna_gateway_smtp::session::{RcptCommand, ReceivedMessage, RefusedMessage, Role, Transaction};
use sterna_gateway_smtp::{Peer, Policy};
use sterna_storage_types::{Live, QueueId, boxed};

use super::acceptor::Acceptor;
use super::group_rules::{self, Submitted};
use super::judging::Client;
use super::message_trace::{self, MessageTrace, Refusal};
use super::milter_changes::MilterOutcome;
use super::probing_limit::ProbingLimit;
use super::rate_limits::{RateLimits, Source};
use super::receive::{PendingMessage, queued_reply};
use super::recipients::{Admission, RecipientLookup, RecipientResolver};
use super::report_address;
use crate::deliver::expand::ResolvedRecipient;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::storage_reply::{self, TRY_AGAIN};
use crate::deliver::{list_bounces, metrics};
use crate::reports::Observer;
use crate::scripts::return_path;

/// Reply to a client that has tried too many unknown recipients. Every further recipient gets this reply,
/// whether it exists or not.
const TOO_MANY_UNKNOWN: Reply =
    Reply::new(450, EnhancedCode(4, 7, 1), "Too many unknown recipients, try again later");
const GREYLISTED: Reply = Reply::new(451, EnhancedCode(4, 7, 1), "Greylisted, try again in a minute");

/// State shared by the connections of this role.
#[derive(Clone)]
pub struct Mx {
    /// Resolves and checks recipients.
    pub recipients: RecipientResolver,
    /// Stores or queues accepted messages.
    pub acceptor: Acceptor,
    /// Judges messages that arrive at port 25.
    pub judge: Judge,
    /// Counts the unknown recipients of each client.
    pub probing: ProbingLimit,
    /// Counts the messages of clients and senders.
    pub rates: RateLimits,
    /// Counts messages for DMARC reports.
    pub observer: Observer,
    /// The milters for messages that arrive at port 25.
    pub milters: Milters,
}

/// Serves one connection on port 25 ([`Role::Mx`]) or LMTP ([`Role::Lmtp`]).
#[boxed]
pub async fn serve(service: ServerContext, latest: Live<Mx>, connection: Connection) {
    let role = service.config.load().role;
    let mx = latest.load();
    let milters = mx.milter_session(role);
    driver::serve(service, connection, MxPolicy { latest, mx, role, milters, client_name: None }).await;
}

impl Mx {
    fn milter_session(&self, role: Role) -> MilterSession {
        // Milters are not used for LMTP, because the sending program has already checked the mail.
        if role == Role::Mx { self.milters.session() } else { Milters::default().session() }
    }
}

struct MxPolicy {
    latest: Live<Mx>,
    /// What `latest` was at MAIL, so that one message meets one policy.
    mx: Arc<Mx>,
    role: Role,
    milters: MilterSession,
    /// The client's confirmed name. It is looked up at MAIL, and only for milters and filters.
    client_name: Option<String>,
}

impl Policy for MxPolicy {
    type RecipientData = Admission;

    /// Never called: the session rejects AUTH in these roles.
    async fn authenticate(&mut self, _: &Peer, _: &Credentials) -> Result<Option<NextChallenge>, Reply> {
        Err(Reply::new(502, EnhancedCode(5, 5, 1), "Command not implemented"))
    }

    /// Accepts every sender that no milter refuses. The null reverse-path must be accepted (RFC 5321 §4.5.5).
    async fn check_sender(&mut self, peer: &Peer, transaction: &Transaction<Admission>) -> Result<(), Reply> {
        let latest = self.latest.load();
        if !Arc::ptr_eq(&latest, &self.mx) {
            self.milters = latest.milter_session(self.role);
            self.mx = latest;
        }
        let arrival = self.arrival(peer.address.ip());
        if !arrival.has(Check::SpamFilters) {
            return Ok(());
        }
        let needs_name = !self.milters.is_empty() || self.mx.judge.needs_client_name();
        if needs_name && arrival.has(Check::Address) && self.client_name.is_none() {
            self.client_name = Box::pin(self.mx.judge.client_name(peer.address.ip())).await;
        }
        let client = MilterClient {
            host: self.mx.recipients.host().as_str(),
            address: peer.address,
            helo_name: &transaction.client_helo.name,
            tls: peer.tls.as_ref(),
            name: self.client_name.as_deref(),
            login: None,
            mechanism: None,
        };
        let checked = self.milters.sender(client, &transaction.sender, &transaction.parameters).await;
        checked.inspect_err(|refusal| self.record_refusal(peer, transaction, None, refusal))
    }

    async fn check_recipient(
        &mut self,
        peer: &Peer,
        transaction: &Transaction<Admission>,
        candidate: &RcptCommand,
    ) -> Result<Admission, Reply> {
        if let Some(source) = self.limited_source(peer.address.ip(), transaction) {
            self.mx
                .rates
                .check(source)
                .inspect_err(|refusal| self.refuse_recipient(peer, transaction, &candidate.path, refusal))?;
        }
        let admission = self.admit(peer, transaction, candidate).await?;
        let checked = self.milters.recipient(&candidate.path).await;
        checked.inspect_err(|refusal| {
            self.record_refusal(peer, transaction, Some(&candidate.path), refusal);
        })?;
        Ok(admission)
    }

    fn recipient_octets(&self, data: &Admission) -> usize {
        data.wanted.queued_octets()
    }

    async fn accept_message(
        &mut self,
        peer: &Peer,
        message: ReceivedMessage<Admission>,
        memory: Reservation,
    ) -> Vec<Reply> {
        let paths = match self.role {
            Role::Lmtp => message.transaction.recipients.iter().map(|one| one.path.clone()).collect(),
            Role::Mx | Role::Submission => Vec::new(),
        };
        let path = if self.role == Role::Lmtp { DeliveryPath::Lmtp } else { DeliveryPath::Mx };
        let mut message = PendingMessage::new(message, memory, path);
        if self.role == Role::Mx && self.mx.judge.is_gateway(peer.address.ip()) {
            message.passage = self.mx.judge.passage(peer.address.ip(), &message.octets).await.map(Box::new);
        }
        let mut traced = MessageTrace::new(self.mx.acceptor.trace(), &message, peer, None);
        let passed = self.check(peer, &mut message).await;
        if passed == Ok(MilterOutcome::Discarded) {
            traced.note_discarded();
        }
        traced.note_verdicts(&message);
        let verdict = message.judged.as_ref().map(|judged| judged.verdict.clone());
        // A deferred message is not counted now, because it is counted when the client sends it again.
        if let Some(source) = self.limited_source(message.client_address(peer), &message.transaction)
            && !passed.as_ref().is_err_and(|refusal| refusal.code() < 500)
        {
            self.mx.rates.record(source, verdict.as_ref().is_some_and(|verdict| verdict.is_sender_confirmed));
        }
        let accepted = match passed {
            Ok(MilterOutcome::Discarded) => Ok(message.id),
            Ok(_) if report_address::receives(&message.transaction) => {
                report_address::store(&self.mx.acceptor, self.mx.recipients.directory(), message).await
            }
            Ok(_) => self.accept(peer, message).await,
            Err(refusal) => Err(refusal),
        };
        let outcome = accepted.as_ref().map(|_| ());
        traced.record(self.mx.acceptor.trace(), outcome);
        match accepted {
            Ok(id) if paths.is_empty() => vec![queued_reply(id)],
            // RFC 2033 §4.2: one reply per recipient, in order.
            Ok(id) => paths.iter().map(|path| delivered(path, &id.to_string())).collect(),
            Err(refusal) => vec![refusal],
        }
    }

    fn message_refused(&self, peer: &Peer, refused: &RefusedMessage<Admission>) {
        self.record_refusal(peer, &refused.transaction, None, &refused.reply);
    }
}

impl MxPolicy {
    /// Resolves a recipient and decides whether it may get mail.
    async fn admit(
        &self,
        peer: &Peer,
        transaction: &Transaction<Admission>,
        candidate: &RcptCommand,
    ) -> Result<Admission, Reply> {
        if let Some(admission) = self.report_to_sender(transaction, candidate).await? {
            return Ok(admission);
        }
        if self.role == Role::Mx {
            let recipients = &self.mx.recipients;
            let acceptor = &self.mx.acceptor;
            let admitted = report_address::admit(recipients, acceptor, &transaction.recipients, candidate);
            if let Some(admission) = admitted.await? {
                return Ok(admission);
            }
        }
        let size = transaction.parameters.size_octets.unwrap_or(0);
        let mut candidate = candidate.clone();
        if let (Role::Mx, Some(notify)) = (self.role, &mut candidate.parameters.notify) {
            // Ignore NOTIFY=SUCCESS. Otherwise anyone could forge the sender and make this server send
            // DSNs with arbitrary text to third parties.
            notify.success = false;
        }
        let resolved = match self.is_probing(peer) {
            true => Err(TOO_MANY_UNKNOWN),
            false => self.mx.recipients.resolve(&candidate, size).await,
        };
        self.count_recipient(peer, &resolved);
        let refusal = match resolved {
            Ok(RecipientLookup::Local(admission)) => {
                match group_rules::check_transaction(transaction, &admission) {
                    Ok(()) => return Ok(*admission),
                    Err(refusal) => refusal,
                }
            }
            Ok(RecipientLookup::Remote { is_current: true, .. }) => self.mx.recipients.relay_refusal().await,
            Ok(RecipientLookup::Remote { is_current: false, .. }) => TRY_AGAIN,
            Err(refusal) => refusal,
        };
        self.refuse_recipient(peer, transaction, &candidate.path, &refusal);
        Err(refusal)
    }

    /// Records a refused recipient in the message trace and in the log.
    fn refuse_recipient(
        &self,
        peer: &Peer,
        transaction: &Transaction<Admission>,
        to: &ForwardPath,
        refusal: &Reply,
    ) {
        self.record_refusal(peer, transaction, Some(to), refusal);
        let from = transaction.sender.as_ref().map(ToString::to_string).unwrap_or_default();
        // Meaning: a recipient was refused on port 25.
        tracing::info!(peer = %peer.address, from, %to, reply = %refusal, "recipient refused");
    }

    /// Returns the client and sender under which the rate limits count the message, or `None` if the limits
    /// do not apply to this client.
    fn limited_source<'t>(
        &self,
        client: IpAddr,
        transaction: &'t Transaction<Admission>,
    ) -> Option<Source<'t>> {
        let is_limited = !self.mx.rates.is_empty() && self.has_limits(client);
        is_limited.then(|| Source { client, sender: &transaction.sender, now: self.mx.acceptor.now() })
    }

    /// Returns whether the limits for one client apply. A gateway passes on the mail of many.
    fn has_limits(&self, client: IpAddr) -> bool {
        self.mx.judge.runs(self.arrival(client), Check::Address) && !self.mx.judge.is_gateway(client)
    }

    fn record_refusal(
        &self,
        peer: &Peer,
        transaction: &Transaction<Admission>,
        recipient: Option<&ForwardPath>,
        reply: &Reply,
    ) {
        let refusal = Refusal { login: None, recipient, reply };
        message_trace::record_refusal(self.mx.acceptor.trace(), peer, transaction, refusal);
    }

    /// Checks a message, by this server's rules and then by milters.
    async fn check(&mut self, peer: &Peer, message: &mut PendingMessage) -> Result<MilterOutcome, Reply> {
        message.check_hops()?;
        // The client behind a gateway is not yet known at RCPT.
        if message.passage.is_some()
            && let Some(source) = self.limited_source(message.client_address(peer), &message.transaction)
        {
            self.mx.rates.check(source)?;
        }
        self.judge(peer, message).await?;
        let outcome = message.pass_milters(&mut self.milters, &self.mx.recipients).await?;
        if outcome == MilterOutcome::Quarantined {
            message.judged = Some(Judged::quarantined(message.judged.take()));
        }
        Ok(outcome)
    }

    /// Accepts a message that has passed the checks, unless groups among its recipients refuse it.
    async fn accept(&self, peer: &Peer, mut message: PendingMessage) -> Result<QueueId, Reply> {
        let directory = self.mx.recipients.directory();
        let is_trusted = self.arrival(peer.address.ip()) == Arrival::OwnMachine;
        message.check_groups(directory, Submitted::Outside { is_trusted }).await?;
        let bounced = message.bounced_members(directory).await?;
        let id = message.accept(&self.mx.recipients, &self.mx.acceptor, peer).await?;
        for (list, member) in bounced {
            list_bounces::record(directory, &list, &member).await;
        }
        Ok(id)
    }

    /// Returns whether the client has tried so many unknown recipients that all its recipients are deferred
    /// for now.
    fn is_probing(&self, peer: &Peer) -> bool {
        self.role == Role::Mx && self.mx.probing.is_reached(peer.address.ip())
    }

    fn count_recipient(&self, peer: &Peer, resolved: &Result<RecipientLookup, Reply>) {
        let client = peer.address.ip();
        let is_unknown = match resolved {
            Ok(RecipientLookup::Local(_)) => false,
            Err(refusal) if *refusal == storage_reply::NO_SUCH_USER => true,
            _ => return,
        };
        if self.has_limits(client) && self.mx.probing.record(client, is_unknown) {
            // Meaning: `client` is guessing addresses, or uses an outdated address list.
            // Remedy: nothing, or raise `policy.unknown_recipients`.
            tracing::warn!(%client, "too many unknown recipients, deferring this client's recipients");
        }
    }

    /// Returns who the client is. A program that uses LMTP has checked the mail already.
    fn arrival(&self, client: IpAddr) -> Arrival {
        if self.role == Role::Mx { self.mx.judge.arrival(client) } else { Arrival::OwnMachine }
    }

    /// Judges a message, and acts on the verdict.
    async fn judge(&self, peer: &Peer, message: &mut PendingMessage) -> Result<(), Reply> {
        let client = message.client_address(peer);
        // A private address behind a gateway may hide the sender too.
        let arrival = match self.arrival(client) {
            Arrival::PrivateAddress => Arrival::PrivateAddress,
            _ => self.arrival(peer.address.ip()),
        };
        let from = Client { arrival, peer, name: self.client_name.as_deref(), login: None };
        message.judge(&self.mx.judge, &self.mx.recipients, from).await?;
        let Some(Judged { verdict, .. }) = &message.judged else { return Ok(()) };
        let action = verdict.action;
        let score = f64::from(verdict.score_tenths) / 10.0;
        // Meaning: the [check](docs/admin/spam-filtering.md#what-decides) of a message from another server
        // has ended.
        tracing::info!(id = %message.id, ?action, reason = %verdict.reason, score, %client, "judged");
        metrics::judged(action);
        if matches!(action, Action::Accept | Action::Junk) && self.is_greylisted(peer, message).await {
            // Meaning: the client must send the message again
            // ([settings](docs/admin/spam-filtering.md#settings)).
            tracing::info!(id = %message.id, "greylisted");
            return Err(GREYLISTED);
        }
        if action != Action::Defer {
            self.observe(message);
        }
        message.check_verdict()
    }

    /// Counts a judged message for the DMARC report to the domain in From.
    fn observe(&self, message: &mut PendingMessage) {
        let observation = message.judged.as_mut().and_then(|judged| judged.observation.take());
        if let Some(Observation { domain, message: observed }) = observation {
            self.mx.observer.message(&domain, observed);
        }
    }

    async fn is_greylisted(&self, peer: &Peer, message: &PendingMessage) -> bool {
        let (Some(store), Some(judged)) = (self.mx.acceptor.database(), &message.judged) else {
            return false;
        };
        let sender = &message.transaction.sender;
        let client = peer.address.ip();
        self.has_limits(client) && self.mx.judge.greylists(store, judged, client, sender).await
    }

    /// Admits a DSN about mail that this server has forwarded. Such a DSN is addressed to the rewritten
    /// return path, which this function maps back to the original sender.
    async fn report_to_sender(
        &self,
        transaction: &Transaction<Admission>,
        candidate: &RcptCommand,
    ) -> Result<Option<Admission>, Reply> {
        let ForwardPath::Mailbox(path) = &candidate.path else { return Ok(None) };
        if transaction.sender.is_some() || !return_path::is_marked(path.local_part()) {
            return Ok(None);
        }
        let filter = self.mx.recipients.mail_filter(&self.mx.acceptor).ok_or(TRY_AGAIN)?;
        let found = filter.original_sender(path).await.map_err(|error| storage_reply::reply_for(&error))?;
        Ok(found.map(|(sender, domain)| Admission {
            wanted: ResolvedRecipient::remote(sender),
            domain: Some(domain),
        }))
    }
}

fn delivered(path: &ForwardPath, id: &str) -> Reply {
    let text = match path {
        ForwardPath::Postmaster => format!("<postmaster> OK, queued as {id}"),
        ForwardPath::Mailbox(mailbox) => format!("<{mailbox}> OK, queued as {id}"),
    };
    Reply::with_text(250, EnhancedCode(2, 1, 5), text)
}
