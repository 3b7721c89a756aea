//! Turns a received message into a [`PreparedMessage`]: adds the Received field, builds the envelope, and
//! replies with the queue id. Shared by all inbound roles.

use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use sterna_gateway_checks::Judged;
use sterna_gateway_checks::gateways::{Entry, Passage};
use sterna_gateway_message::structure::Kind;
use sterna_gateway_message::{Summary, date, header, offload, received};
use sterna_gateway_net::budget::Reservation;
use sterna_gateway_smtp::Peer;
use sterna_gateway_smtp::codec::parameter::{BodyKind, DsnReturn, MailParameters, SenderTls};
use sterna_gateway_smtp::codec::{EnhancedCode, Reply, ReversePath, SmtpAddress};
use sterna_gateway_smtp::session::{ReceivedMessage, Transaction};
use sterna_storage_directory::{Account, Addressee, Directory};
use sterna_storage_mail::queue::{HourlyCount, SentRecipients};
use sterna_storage_types::{AccountId, Address, DomainId, Error, QueueId, Timestamp, boxed, spans};

use super::acceptor::Acceptor;
use super::recipients::{Admission, RecipientResolver, recipient_domains};
use super::submission_options::SubmissionOptions;
use super::{routing, sent_copy};
use crate::deliver::envelope::{AuthorCheck, Envelope, Journal, Origin, Recipient, SenderKind};
use crate::deliver::forwarding::{RestrictedForwards, Restriction, TRACE_RECIPIENTS};
use crate::deliver::metrics;
use crate::deliver::paths::{Counted, DeliveryPath};
use crate::deliver::relay_marks::FoundMarks;
use crate::deliver::{PreparedMessage, expand, journal, marks, storage_reply};
use crate::scripts::{FollowUp, MailFilter};
use crate::trace::{Trace, steps};

/// Maximum number of Received fields. A message with more is in a mail loop. RFC 5321 §6.3 requires a limit
/// of at least 100.
///
/// Past the limit: `554 5.4.6`.
const HOPS: usize = 100;

/// Reply to a message with too many Received fields.
const TOO_MANY_HOPS: Reply =
    Reply::new(554, EnhancedCode(5, 4, 6), "Too many hops: the message goes in circles");

/// Reply to a message that each of its recipients has already forwarded once.
const FORWARDING_LOOP: Reply =
    Reply::new(554, EnhancedCode(5, 4, 6), "Forwarding loop: this address has sent the message on before");

/// The account that submitted a message.
#[derive(Debug, Clone, Copy)]
pub struct Submitter {
    /// The account.
    pub account: AccountId,
    /// The account's domain.
    pub domain: DomainId,
    /// Maximum recipients at other systems within a day.
    pub recipients_per_day: u32,
}

/// A received message before it is accepted.
#[derive(Debug)]
pub struct PendingMessage {
    /// The queue id, for the reply.
    pub id: QueueId,
    /// Time of arrival by the wall clock, taken after the last octet was read.
    pub received: Timestamp,
    /// The transaction, from the SMTP session.
    pub transaction: Transaction<Admission>,
    /// The message's text; lines end in CRLF.
    pub octets: Vec<u8>,
    /// Protocol for the Received field, as in `ESMTPSA`.
    pub protocol: &'static str,
    /// Memory reserved for the message.
    pub(super) memory: Reservation,
    /// The account that submitted the message; `None` for mail from other systems.
    pub submitter: Option<Submitter>,
    /// The shared mailbox or the person on behalf of which the message was submitted, if any.
    pub sent_as: Option<Arc<Account>>,
    /// Signature fields, placed below this server's Received field and above the message.
    pub signatures: String,
    /// Result of the spam and sender authentication checks; `None` if they were not run for this message.
    pub judged: Option<Judged>,
    /// What the gateways say about the message, if it comes from one.
    pub(super) passage: Option<Box<Passage>>,
    /// How the message has arrived.
    pub(super) path: DeliveryPath,
    /// The confirmed authors, if a recipient is a group.
    pub(super) authors: Vec<Address>,
    /// Whether the address in From is authenticated.
    pub(super) author_check: AuthorCheck,
    /// What the submitting account has asked for besides the delivery.
    pub(super) options: Box<SubmissionOptions>,
}

#[boxed]
impl PendingMessage {
    /// Assigns queue id and time of arrival to a message that was just received.
    ///
    /// A first line that begins with white space would be read as a continuation of the header fields that
    /// this server prepends. To prevent that, an empty line is put in front of such a message. The whole
    /// message then becomes body text.
    pub fn new(message: ReceivedMessage<Admission>, memory: Reservation, path: DeliveryPath) -> Self {
        let ReceivedMessage { transaction, mut octets, protocol } = message;
        if matches!(octets.first(), Some(b' ' | b'\t')) {
            octets.splice(..0, *b"\r\n");
        }
        let received = Timestamp::now();
        let id = QueueId::new(received);
        let signatures = String::new();
        spans::record_message(id);
        Self {
            id,
            received,
            transaction,
            octets,
            protocol,
            memory,
            submitter: None,
            sent_as: None,
            signatures,
            judged: None,
            passage: None,
            path,
            authors: Vec::new(),
            author_check: AuthorCheck::Unchecked,
            options: Box::default(),
        }
    }

    /// Replaces the queue id by one that each attempt to send the message has.
    pub(super) fn with_id(self, id: QueueId) -> Self {
        spans::record_message(id);
        Self { id, ..self }
    }

    /// Returns the address of the client that has handed the message to a gateway, or else that of `peer`.
    pub(super) fn client_address(&self, peer: &Peer) -> IpAddr {
        match self.passage.as_ref().map(|passage| &passage.entry) {
            Some(Entry::Client { address, .. }) => *address,
            _ => peer.address.ip(),
        }
    }

    /// Returns the HELO name of that client.
    pub(super) fn helo_name(&self) -> &str {
        match self.passage.as_ref().map(|passage| &passage.entry) {
            Some(Entry::Client { helo_name, .. }) => helo_name,
            _ => &self.transaction.client_helo.name,
        }
    }

    /// Rejects the message with `554 5.4.6` if it has more than `HOPS` Received fields.
    pub fn check_hops(&self) -> Result<(), Reply> {
        let section = &self.octets[..header::length(&self.octets)];
        match received::received_count(section) > HOPS {
            true => Err(TOO_MANY_HOPS),
            false => Ok(()),
        }
    }

    /// Runs the recipients' scripts and passes the message to the acceptor. After `Ok`, this server is
    /// responsible for the message. A backup region lacks the mail store that scripts need, so it leaves them to
    /// the primary region.
    pub async fn accept(
        mut self,
        resolver: &RecipientResolver,
        acceptor: &Acceptor,
        peer: &Peer,
    ) -> Result<QueueId, Reply> {
        let submitter = self.submitter;
        let sent_as = self.sent_as.clone();
        let filter = resolver.mail_filter(acceptor);
        let stages = Stages { resolver, acceptor, peer };

        let journal = self.find_archives(resolver).await?;
        self.remove_loops()?;
        self.remove_forged_marks(resolver).await?;
        self.record_signs(acceptor.trace());
        let restricted = self.restrict_forwards();
        let mut message = self.prepare(resolver, acceptor, peer).boxed().await?;
        message.envelope.journal = journal;
        stages.hold_junk_forwards(&mut message, restricted);
        let follow_ups = stages.run_scripts(&mut message, filter.as_ref()).await?;
        stages.add_sent_copy(&mut message, sent_as).await?;
        stages.add_journal_copies(&mut message).await?;
        let id = stages.store(message, submitter).boxed().await?;
        // From here on the caller may reply 250: the message is durable, and no later stage can refuse it.
        if let Some(filter) = filter {
            filter.follow_up(follow_ups).boxed().await;
        }
        Ok(id)
    }

    /// Removes recipients that have forwarded this message before (RFC 5321 §6.3). Submitted mail keeps all
    /// its recipients.
    fn remove_loops(&mut self) -> Result<(), Reply> {
        if self.submitter.is_some() {
            return Ok(());
        }
        let Self { transaction, octets, .. } = self;
        let section = &octets[..header::length(octets)];
        // A refusal would make the server of a relay domain bounce what it sends back. The queue ends that loop.
        let was_relayed = !FoundMarks::of(section).is_empty();
        transaction.recipients.retain(|recipient| {
            let wanted = &recipient.admission.wanted;
            let is_checked = wanted.is_forwarded() && !(was_relayed && wanted.is_only_relayed());
            let address = wanted.address.address().filter(|_| is_checked);
            !address.is_some_and(|address| received::was_delivered_to(section, &address))
        });
        if transaction.recipients.is_empty() { Err(FORWARDING_LOOP) } else { Ok(()) }
    }

    /// Removes the sender's own mark of outside mail, if a recipient's domain sets that mark.
    async fn remove_forged_marks(&mut self, resolver: &RecipientResolver) -> Result<(), Reply> {
        for id in recipient_domains(&self.transaction) {
            let domain = resolver.directory().domain_by_id(id).await;
            if domain.map_err(|error| storage_reply::reply_for(&error))?.is_some_and(|one| one.mark_external)
            {
                marks::remove_forged(&mut self.octets);
                break;
            }
        }
        Ok(())
    }

    /// Records the signs of phishing in the trace, each for the recipients that it concerns.
    fn record_signs(&self, trace: &Trace) {
        for sign in self.judged.iter().flat_map(|judged| &judged.signs) {
            let admitted = self.transaction.recipients.iter().map(|recipient| &recipient.admission);
            let concerned = admitted.filter(|one| sign.domain.is_none() || one.domain == sign.domain);
            let addresses: Vec<_> =
                concerned.take(TRACE_RECIPIENTS).map(|one| one.wanted.address.to_string()).collect();
            let step = steps::step("suspected").with("recipients", addresses.join(", "));
            trace.record(
                step.with("reason", sign.code.clone()).with("evidence", sign.evidence.clone()).of(self.id),
            );
        }
    }

    /// Restricts the forwards that go to other systems, if the message is junk or would fail DMARC at those
    /// systems.
    fn restrict_forwards(&mut self) -> RestrictedForwards {
        let mut restricted = RestrictedForwards::default();
        let Some(judged) = &self.judged else { return restricted };
        for recipient in &mut self.transaction.recipients {
            let Admission { wanted, domain } = &mut recipient.admission;
            let restriction = match domain {
                _ if wanted.external.addresses.is_empty() => continue,
                Some(domain) if is_junk(judged, wanted, *domain) => Restriction::Junk,
                _ if judged.fails_dmarc_elsewhere => Restriction::FailsDmarc,
                _ => continue,
            };
            restricted.restrict(&wanted.address.clone(), std::slice::from_mut(wanted), restriction);
        }
        restricted.exempt_clean(self.transaction.recipients.iter_mut().map(|recipient| {
            let Admission { wanted, domain } = &mut recipient.admission;
            let is_junk = domain.is_some_and(|domain| is_junk(judged, wanted, domain));
            (wanted, is_junk)
        }));
        restricted
    }

    /// Returns the archives that get a copy of the message.
    async fn find_archives(&self, resolver: &RecipientResolver) -> Result<Option<Box<Journal>>, Reply> {
        let mut leads_on = false;
        // An address is admitted for the domain of its first account, which may not be its own.
        let mut addressed = Vec::new();
        for recipient in &self.transaction.recipients {
            let Admission { wanted, domain } = &recipient.admission;
            if domain.is_none() || wanted.is_plain_account() {
                continue;
            }
            leads_on = true;
            if let Some(address) = wanted.address.address().filter(|_| !wanted.accounts.is_empty()) {
                let own = resolver.directory().receiving_domain(address.domain()).await;
                addressed.extend(own.map_err(|error| storage_reply::reply_for(&error))?.map(|own| own.id));
            }
        }
        let admitted = || self.transaction.recipients.iter().map(|recipient| &recipient.admission);
        let domains = admitted().filter_map(|admission| admission.domain).chain(addressed);
        let domains = domains.chain(self.submitter.map(|submitter| submitter.domain));
        let recipients = admitted().map(|admission| &admission.wanted.address);
        let journal = Journal::find(resolver.directory(), domains, recipients, leads_on).await;
        journal.map_err(|error| storage_reply::reply_for(&error))
    }

    /// Expands the recipients, and builds the envelope with their routes.
    async fn prepare(
        mut self,
        resolver: &RecipientResolver,
        acceptor: &Acceptor,
        peer: &Peer,
    ) -> Result<PreparedMessage, Reply> {
        let directory = resolver.directory();
        let due = acceptor.now();
        let added_header = self.added_header(resolver.host().as_str(), peer);
        let octets = Bytes::from(std::mem::take(&mut self.octets));
        let checked_domains = Some(self.checked_domains());
        let admitted = std::mem::take(&mut self.transaction.recipients);
        let first_domain = admitted.iter().find_map(|recipient| recipient.admission.domain);
        let domains: Vec<_> = admitted.iter().map(|one| one.admission.domain).collect();
        let wanted: Vec<_> = admitted.into_iter().map(|recipient| recipient.admission.wanted).collect();
        let recipients = expand::expand(&wanted, due);
        let forwards = expand::forwards(&wanted, &recipients);
        let body_domain = expand::body_key_domain(&recipients)
            .or(self.submitter.map(|submitter| submitter.domain))
            .or(first_domain)
            .ok_or(storage_reply::TRY_AGAIN)?;
        let envelope = self.envelope(recipients, body_domain, &octets, peer).await?;
        let mut envelope = Envelope { added_header, forwards, checked_domains, ..envelope };

        let failed = |error| storage_reply::reply_for(&error);
        let path = match acceptor {
            Acceptor::Deliverer(_) => self.path,
            Acceptor::Backup(_) => DeliveryPath::HandOver,
        };
        let mut routes = routing::routes(directory, path, &envelope).await.map_err(failed)?;
        routes.authors = self.authors;
        envelope.routes = Some(routes);
        record_sender(directory, &mut envelope, self.sent_as.as_ref().map(|owner| owner.id))
            .boxed()
            .await
            .map_err(failed)?;
        let mut sent = None;
        if let (Counted::Sender, Some(Submitter { account, domain, recipients_per_day })) =
            (path.counted(), self.submitter)
        {
            let counted = routing::counted_recipients(directory, &wanted, &domains, &envelope, domain);
            let of_sender =
                |recipients| SentRecipients { account, recipients, max_per_day: recipients_per_day };
            sent = counted.await.map_err(failed)?.map(of_sender);
            if let Acceptor::Deliverer(deliverer) = acceptor
                && let Some(max) = deliverer.limits().hourly(Some(recipients_per_day))
            {
                let (colleagues, hosted) =
                    routing::local_recipients(directory, &domains, domain).await.map_err(failed)?;
                let remote = sent.map_or(0, |sent| sent.recipients);
                envelope.hourly = Some(HourlyCount { account, remote, hosted, colleagues, max });
            }
        }
        let memory = Some(self.memory);
        let mut message = PreparedMessage {
            id: self.id,
            envelope,
            octets,
            memory,
            sent,
            journal: Vec::new(),
            submission: None,
        };
        self.options.apply(&mut message, &wanted, acceptor);
        Ok(message)
    }

    /// Returns [`Envelope::checked_domains`].
    fn checked_domains(&self) -> Vec<DomainId> {
        let mut domains = recipient_domains(&self.transaction);
        domains.extend(self.submitter.map(|submitter| submitter.domain).filter(|own| !domains.contains(own)));
        domains
    }

    /// Returns an envelope with the sender's parameters, the origin and the result of the checks.
    async fn envelope(
        &mut self,
        recipients: Vec<Recipient>,
        body_domain: DomainId,
        octets: &Bytes,
        peer: &Peer,
    ) -> Result<Envelope, Reply> {
        let Transaction { sender, parameters, .. } = &self.transaction;
        let (body, smtp_utf8) = required_extensions(parameters, sender, &recipients, octets).await?;
        let sender_tls = sender_tls(parameters, octets);
        let fails_dmarc_elsewhere = self.judged.as_ref().is_some_and(|judged| judged.fails_dmarc_elsewhere);
        let account_verdicts =
            self.judged.as_mut().map(|judged| std::mem::take(&mut judged.account_verdicts));
        let judged = self.judged.take().map(|judged| (Some(judged.verdict), judged.domain_verdicts));
        let (verdict, domain_verdicts) = judged.unwrap_or_default();
        let origin = Origin {
            received: self.received,
            account: self.submitter.map(|submitter| submitter.account),
            peer: Some(self.client_address(peer)),
            helo_name: self.helo_name().to_owned(),
            protocol: self.protocol.to_owned(),
            tls: tls_text(peer),
        };
        Ok(Envelope {
            body,
            smtp_utf8,
            return_content: match sender_tls {
                // A DSN may travel without REQUIRETLS, so it returns only the header (RFC 8689 §5).
                SenderTls::Required => Some(DsnReturn::Headers),
                _ => parameters.return_content,
            },
            envelope_id: parameters.envelope_id.clone(),
            verdict,
            domain_verdicts,
            account_verdicts: account_verdicts.unwrap_or_default(),
            fails_dmarc_elsewhere,
            sender_tls,
            author_check: match (self.path, self.submitter) {
                // A delegate can be in another domain than the calendar.
                (DeliveryPath::Meeting, Some(submitter)) => AuthorCheck::Calendar(
                    self.sent_as.as_ref().map_or(submitter.domain, |owner| owner.domain),
                ),
                _ => self.author_check,
            },
            submitter_domain: self.submitter.map(|submitter| submitter.domain),
            ..Envelope::new(sender.clone(), recipients, body_domain, origin)
        })
    }

    /// Returns the fields that precede the message in every copy: the results of the checks, Received, and
    /// the signatures.
    fn added_header(&self, host: &str, peer: &Peer) -> String {
        let results = self.judged.as_ref().map_or("", |judged| &judged.header);
        let client_name = self.judged.as_ref().and_then(|judged| judged.client_name.as_deref());
        [results, &self.received_field(host, peer, client_name), &self.signatures].concat()
    }

    /// Returns this server's Received field (RFC 5321 §4.4). For submitted mail it omits the client's
    /// address, which is private.
    pub(super) fn received_field(&self, host: &str, peer: &Peer, client_name: Option<&str>) -> String {
        let tls = tls_text(peer);
        let recipient = match self.transaction.recipients.as_slice() {
            [only] => only.admission.wanted.address.address(),
            _ => None,
        };
        let client = received::ReceivedFrom {
            helo_name: &self.transaction.client_helo.name,
            name: client_name,
            address: peer.address.ip(),
        };
        received::received(&received::Received {
            from: self.submitter.is_none().then_some(client),
            by: host,
            with: self.protocol,
            tls: tls.as_deref(),
            id: self.id,
            recipient: recipient.as_ref(),
            time: self.received,
        })
    }
}

/// The stages of [`PendingMessage::accept`] that work on the prepared message.
struct Stages<'a> {
    resolver: &'a RecipientResolver,
    acceptor: &'a Acceptor,
    peer: &'a Peer,
}

impl Stages<'_> {
    /// Puts the forwards of junk on hold, and records all restrictions in the trace.
    fn hold_junk_forwards(&self, message: &mut PreparedMessage, restricted: RestrictedForwards) {
        restricted.hold(&mut message.envelope);
        restricted.record(self.acceptor.trace(), message.id);
    }

    /// Runs the recipients' scripts. Returns what is left to do once the message is stored.
    async fn run_scripts(
        &self,
        message: &mut PreparedMessage,
        filter: Option<&MailFilter>,
    ) -> Result<Vec<FollowUp>, Reply> {
        let Some(filter) = filter else { return Ok(Vec::new()) };
        if message.envelope.is_scheduled() {
            // A script may answer or notify, so it must not run before the release.
            message.envelope.postpone_scripts();
            return Ok(Vec::new());
        }
        journal::note_redirects(&mut message.envelope);
        let id = message.id;
        filter.apply(message).boxed().await.inspect_err(|refusal| {
            // Meaning: the scripts of all recipients have executed `reject`.
            tracing::info!(%id, reply = %refusal, peer = %self.peer.address, "message refused by its recipients");
        })
    }

    /// Adds a copy for the Sent mailbox of the account on behalf of which the message was submitted.
    async fn add_sent_copy(
        &self,
        message: &mut PreparedMessage,
        sent_as: Option<Arc<Account>>,
    ) -> Result<(), Reply> {
        let (Some(team), Some(mail)) = (sent_as, self.resolver.mail()) else { return Ok(()) };
        let added = sent_copy::add(&mut message.envelope, mail, &team, self.acceptor.now()).await;
        added.map_err(|error| storage_reply::reply_for(&error))
    }

    /// Adds the copies for the archives.
    async fn add_journal_copies(&self, message: &mut PreparedMessage) -> Result<(), Reply> {
        // This journal has only waited for redirects, and no script has made one.
        message.envelope.journal.take_if(|journal| **journal == Journal::default());
        // A backup region does not make the journal copies for the archives. It leaves `journal` in the
        // envelope, and the copies are made later, when the message is handed over to the primary region.
        // The copies of scheduled mail are made at its release.
        if let Acceptor::Deliverer(deliverer) = self.acceptor
            && message.envelope.journal.is_some()
            && !message.envelope.is_scheduled()
        {
            let copies =
                journal::take_copies(self.resolver.directory(), &mut message.envelope, deliverer.now());
            message.journal = copies.await.map_err(|error| storage_reply::reply_for(&error))?;
        }
        Ok(())
    }

    /// Makes the message durable. After `Ok`, this server is responsible for it.
    async fn store(&self, message: PreparedMessage, submitter: Option<Submitter>) -> Result<QueueId, Reply> {
        let Self { acceptor, peer, .. } = self;
        let id = message.id;
        let octets = message.octets.len();
        let recipients = message.envelope.recipients.len();
        let from = message.envelope.logged_sender();
        let to = message.envelope.logged_recipients();
        let is_scheduled = message.envelope.is_scheduled();
        let has_submission = message.submission.is_some();
        match acceptor.accept(message).await {
            Ok(()) => {
                // Meaning: the message is stored, and this server is responsible for it. If it has a single
                // local recipient, it is already in that recipient's mailbox, and no further line follows.
                tracing::info!(%id, from, to, octets, recipients, peer = %peer.address, "accepted");
                Ok(id)
            }
            Err(error @ Error::Denied(_)) if is_scheduled => Err(storage_reply::reply_for_scheduled(&error)),
            Err(Error::Changed(_)) if has_submission => Err(storage_reply::SUBMISSIONS_CHANGED),
            Err(Error::OverQuota(_))
                if let Some(Submitter { account, recipients_per_day, .. }) = submitter =>
            {
                // Meaning: an account has written to too many recipients within a day.
                // Remedy: if it was not the user, change the password; otherwise [raise the
                // limit](docs/admin/outgoing-mail.md#sending-limit).
                tracing::warn!(%id, from, recipients_per_day, peer = %peer.address, "sending limit reached, message refused");
                metrics::sending_limit_reached();
                Err(sending_limit_reply(recipients_per_day, acceptor.time_until_sending(account).await))
            }
            Err(error) => {
                tracing::warn!(%id, from, to, %error, peer = %peer.address, "message not accepted");
                Err(storage_reply::reply_for(&error))
            }
        }
    }
}

/// Returns whether the message is junk for all accounts of a recipient, or for its domain if it has none.
fn is_junk(judged: &Judged, wanted: &expand::ResolvedRecipient, domain: DomainId) -> bool {
    let mut accounts = wanted.accounts.iter().chain(&wanted.external.accounts).peekable();
    match accounts.peek() {
        Some(_) => accounts.all(|account| judged.is_junk_for(account.id, domain)),
        None => judged.is_junk(domain),
    }
}

/// Returns the reply to an account that has reached its sending limit. The account may send again after
/// `wait`.
fn sending_limit_reply(recipients_per_day: u32, wait: Result<Duration, Error>) -> Reply {
    let mut text = format!("You can write to {recipients_per_day} recipients elsewhere within a day");
    if let Ok(wait) = wait.inspect_err(|error| {
        // Meaning: the storage did not answer.
        // Remedy: see the lines on storage.
        tracing::warn!(%error, "cannot read the time at which the account may send again");
    }) {
        text.push_str(&format!(", try again after {}", date::rfc5322(Timestamp::now().plus(wait))));
    }
    Reply::with_text(450, EnhancedCode(4, 7, 1), text)
}

/// Returns TLS version and cipher of the client's connection.
fn tls_text(peer: &Peer) -> Option<String> {
    peer.tls.as_ref().map(|tls| format!("{} {}", tls.version, tls.cipher))
}

/// Returns the sender's TLS requirement. The `TLS-Required` header field is ignored if MAIL had the
/// REQUIRETLS parameter (RFC 8689 §4.1).
fn sender_tls(parameters: &MailParameters, message: &[u8]) -> SenderTls {
    let section = &message[..header::length(message)];
    let is_no = |field: header::Field<'_>| {
        field.is("TLS-Required") && field.text().trim_ascii().eq_ignore_ascii_case(b"no")
    };
    match parameters.requires_tls {
        true => SenderTls::Required,
        false if header::fields(section).any(is_no) => SenderTls::Optional,
        false => SenderTls::Unspecified,
    }
}

/// Returns the extensions that the next server must offer. An extension is required only if the client
/// declared it and the message needs it. Some clients declare every extension that this server offers. If the
/// declaration alone counted, even their ASCII messages would require SMTPUTF8, and could not be sent to
/// servers that lack that extension (RFC 6531 §3.2).
async fn required_extensions(
    declared: &MailParameters,
    sender: &ReversePath,
    recipients: &[Recipient],
    message: &Bytes,
) -> Result<(BodyKind, bool), Reply> {
    let is_ascii = message.is_ascii();
    let body = if is_ascii { BodyKind::SevenBit } else { declared.body };
    if !declared.smtp_utf8 {
        return Ok((body, false));
    }
    let mut addresses = sender.iter().chain(recipients.iter().map(|recipient| &recipient.address));
    let mut originals = recipients.iter().filter_map(|recipient| recipient.original.as_ref());
    if !addresses.all(SmtpAddress::is_ascii) || !originals.all(|original| original.is_ascii()) {
        return Ok((body, true));
    }
    let is_plain = is_ascii
        || offload::run(message.clone(), has_plain_headers).await.map_err(|_| storage_reply::TRY_AGAIN)?;
    Ok((body, !is_plain))
}

/// Returns whether the headers of the message and its parts are ASCII. Headers inside attached messages do
/// not count: in transit they are body text.
fn has_plain_headers(message: &[u8]) -> bool {
    let summary = Summary::from_message(message);
    let header = |range: &Range<u64>| message.get(range.start as usize..range.end as usize);
    let mut attached_until = 0;
    let mut own = summary.structure.parts().iter().filter(|part| {
        let is_own = part.header.start >= attached_until;
        if is_own && matches!(part.kind, Kind::Message(_)) {
            attached_until = part.body.end;
        }
        is_own
    });
    own.all(|part| header(&part.header).is_none_or(<[u8]>::is_ascii))
}

/// Returns the reply to an accepted message, with its queue id.
pub fn queued_reply(id: QueueId) -> Reply {
    Reply::with_text(250, EnhancedCode(2, 0, 0), format!("OK, queued as {id}"))
}

/// Sets [`Envelope::sender_account`] and [`Envelope::sender_kind`]. `sent_as` is the shared mailbox or the person for
/// which the message is submitted.
async fn record_sender(
    directory: &Directory,
    envelope: &mut Envelope,
    sent_as: Option<AccountId>,
) -> Result<(), Error> {
    let address = envelope.sender.as_ref().and_then(SmtpAddress::address);
    let Some((submitter, address)) = envelope.origin.account.zip(address) else { return Ok(()) };
    match directory.addressee(&address).await? {
        Some(Addressee::Account(id)) => envelope.sender_account = Some(id),
        Some(Addressee::Group) => {
            (envelope.sender_account, envelope.sender_kind) = (Some(submitter), SenderKind::Group);
        }
        // These lookups fail on a node that is cut off, if they find nothing.
        Some(Addressee::After(_)) | None => {
            for id in std::iter::once(submitter).chain(sent_as) {
                if directory.may_send_as(id, &address).await.unwrap_or(false) {
                    envelope.sender_account = Some(id);
                    break;
                }
            }
            if is_shared_alias(directory, &address).await {
                envelope.sender_kind = SenderKind::SharedAlias;
            }
        }
    }
    Ok(())
}

/// Returns whether an address, which may have a `+detail`, is an alias with several targets.
async fn is_shared_alias(directory: &Directory, address: &Address) -> bool {
    let base = address.local_part().split_once('+').map(|(base, _)| base);
    let base = base.and_then(|base| Address::new(base, address.domain().clone()).ok());
    for name in std::iter::once(address.clone()).chain(base) {
        if let Ok(Some(alias)) = directory.alias(&name).await {
            return alias.targets.len() > 1;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deliver::envelope::DeliveryTarget;

    #[test]
    fn sender_chooses_whether_tls_is_needed() {
        let tls = |requires_tls, message: &str| {
            sender_tls(&MailParameters { requires_tls, ..Default::default() }, message.as_bytes())
        };
        let field = "Subject: x\r\nTLS-required:\r\n no\r\n\r\n";
        let body = "Subject: x\r\n\r\nTLS-Required: No\r\n";
        assert_eq!((tls(false, field), tls(true, field)), (SenderTls::Optional, SenderTls::Required));
        assert_eq!(tls(false, body), SenderTls::Unspecified);
        assert_eq!(tls(false, "TLS-Required: yes\r\n\r\n"), SenderTls::Unspecified);
    }

    #[tokio::test]
    async fn message_requires_only_extensions_it_needs() {
        let declared = MailParameters { body: BodyKind::EightBitMime, smtp_utf8: true, ..Default::default() };
        let asked = async |sender: &str, recipient: &str, message: &'static str| {
            let sender = Some(sender.parse().expect("valid"));
            let recipient = recipient.parse().expect("valid");
            let recipients = [Recipient::new(recipient, DeliveryTarget::Remote, Timestamp::from_secs(0))];
            required_extensions(&declared, &sender, &recipients, &message.into()).await.expect("inspected")
        };
        let plain = "Subject: x\r\n\r\nhello";
        let ann = "ann@x.example";
        let bob = "bob@y.example";
        assert_eq!(asked(ann, bob, plain).await, (BodyKind::SevenBit, false));
        assert_eq!(asked(ann, bob, "Subject: x\r\n\r\ngrün").await, (BodyKind::EightBitMime, false));
        assert_eq!(asked(ann, bob, "Subject: grün\r\n\r\nhello").await, (BodyKind::EightBitMime, true));
        let part = "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\nContent-Description: grün\r\n\r\nx\r\n--b--\r\n";
        assert_eq!(asked(ann, bob, part).await, (BodyKind::EightBitMime, true));
        let attached = "Content-Type: message/rfc822\r\n\r\nSubject: grün\r\n\r\nx\r\n";
        assert_eq!(asked(ann, bob, attached).await, (BodyKind::EightBitMime, false));
        assert_eq!(asked("jürgen@x.example", bob, plain).await, (BodyKind::SevenBit, true));
        assert_eq!(asked(ann, "jürgen@y.example", plain).await, (BodyKind::SevenBit, true));
    }
}
