//! Turns a received message into an [`AcceptRequest`]: adds the Received field, builds the envelope, and
//! replies with the queue id. Shared by all inbound roles.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use sterna_gateway_checks::Judged;
use sterna_gateway_message::structure::Kind;
use sterna_gateway_message::{Summary, date, header, offload, received};
use sterna_gateway_net::budget::Reservation;
use sterna_gateway_smtp::Peer;
use sterna_gateway_smtp::codec::parameter::{BodyKind, DsnReturn, MailParameters, SenderTls};
use sterna_gateway_smtp::codec::{EnhancedCode, Reply, ReversePath, SmtpAddress};
use sterna_gateway_smtp::session::{ReceivedMessage, Transaction};
use sterna_storage_stores::directory::Account;
use sterna_storage_stores::queue::SentRecipients;
use sterna_storage_types::{AccountId, Address, DomainId, Error, QueueId, Timestamp, spans};

use super::acceptor::Acceptor;
use super::recipients::{Admission, RecipientResolver};
use super::{routing, sent_copy};
use crate::deliver::envelope::{Envelope, Journal, Origin, Recipient};
use crate::deliver::forwarding::{RestrictedForwards, Restriction};
use crate::deliver::paths::{Counted, DeliveryPath};
use crate::deliver::{AcceptRequest, expand, journal, storage_reply};
use crate::metrics;

/// Maximum number of Received fields. A message with more is in a mail loop. RFC 5321 §6.3 requires a limit
/// of at least 100.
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
    /// The message and its transaction, from the SMTP session.
    pub incoming: ReceivedMessage<Admission>,
    /// Memory reserved for the message.
    pub(super) memory: Reservation,
    /// The account that submitted the message; `None` for mail from other systems.
    pub submitter: Option<Submitter>,
    /// The shared mailbox on behalf of which the message was submitted, if any.
    pub sent_as: Option<Arc<Account>>,
    /// Signature fields, placed below this server's Received field and above the message.
    pub signatures: String,
    /// Result of the spam and sender authentication checks; `None` if they were not run for this message.
    pub judged: Option<Judged>,
    /// How the message has arrived.
    path: DeliveryPath,
    /// The confirmed authors, if a recipient is a group.
    pub(super) authors: Vec<Address>,
}

impl PendingMessage {
    /// Assigns queue id and time of arrival to a message that was just received.
    ///
    /// A first line that begins with white space would be read as a continuation of the header fields that
    /// this server prepends. To prevent that, an empty line is put in front of such a message. The whole
    /// message then becomes body text.
    pub fn new(mut incoming: ReceivedMessage<Admission>, memory: Reservation, path: DeliveryPath) -> Self {
        if matches!(incoming.message.first(), Some(b' ' | b'\t')) {
            incoming.message.splice(..0, *b"\r\n");
        }
        let received = Timestamp::now();
        let (id, signatures) = (QueueId::new(received), String::new());
        spans::record_message(id);
        Self {
            id,
            received,
            incoming,
            memory,
            submitter: None,
            sent_as: None,
            signatures,
            judged: None,
            path,
            authors: Vec::new(),
        }
    }

    /// Rejects the message with `554 5.4.6` if it has more than `HOPS` Received fields.
    pub fn check_hops(&self) -> Result<(), Reply> {
        let section = &self.incoming.message[..header::length(&self.incoming.message)];
        match received::received_count(section) > HOPS {
            true => Err(TOO_MANY_HOPS),
            false => Ok(()),
        }
    }

    /// Runs the recipients' scripts and passes the message to the acceptor. After `Ok`, this server is
    /// responsible for the message. A backup region runs no scripts, because it lacks the mail store that
    /// scripts need.
    pub async fn accept(
        mut self,
        resolver: &RecipientResolver,
        acceptor: &Acceptor,
        peer: &Peer,
    ) -> Result<QueueId, Reply> {
        if self.incoming.transaction.parameters.requires_tls && !acceptor.keeps_required_tls() {
            tracing::info!(
                id = %self.id,
                "message deferred: not all nodes support REQUIRETLS yet, finish the upgrade"
            );
            return Err(storage_reply::TRY_AGAIN);
        }
        let (id, submitter, sent_as) = (self.id, self.submitter, self.sent_as.clone());
        let archives = self.journal(resolver).await?;
        if submitter.is_none() {
            self.remove_loops()?;
        }
        let restricted = self.restrict_forwards();
        let mut arrival = self.arrival(resolver, acceptor, peer).boxed().await?;
        restricted.hold(&mut arrival.envelope);
        restricted.record(acceptor.trace(), id);
        let filter = resolver.mail_filter(acceptor);
        let follow_ups = match &filter {
            Some(filter) => filter.apply(&mut arrival).boxed().await.inspect_err(|refusal| {
                tracing::info!(%id, reply = %refusal, peer = %peer.address, "message refused by its recipients");
            })?,
            None => Vec::new(),
        };
        if let (Some(team), Some(mail)) = (sent_as, resolver.mail()) {
            let added = sent_copy::add(&mut arrival.envelope, mail, &team, acceptor.now()).await;
            added.map_err(|error| storage_reply::reply_for(&error))?;
        }
        arrival.envelope.journal = archives;
        // A backup region does not make the journal copies for the archives. It leaves `journal` in the
        // envelope, and the copies are made later, when the message is handed over to the primary region.
        if let Acceptor::Deliverer(_) = acceptor {
            let copies = journal::take_copies(resolver.directory(), &mut arrival.envelope, acceptor.now());
            arrival.journal = copies.await.map_err(|error| storage_reply::reply_for(&error))?;
        }
        let (octets, recipients) = (arrival.message.len(), arrival.envelope.recipients.len());
        let (from, to) = (arrival.envelope.logged_sender(), arrival.envelope.logged_recipients());
        match acceptor.accept(arrival).await {
            Ok(()) => {
                tracing::info!(%id, from, to, octets, recipients, peer = %peer.address, "accepted");
                if let Some(filter) = filter {
                    filter.follow_up(follow_ups).boxed().await;
                }
                Ok(id)
            }
            Err(Error::OverQuota(_))
                if let Some(Submitter { account, recipients_per_day, .. }) = submitter =>
            {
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

    /// Removes recipients that have forwarded this message before (RFC 5321 §6.3).
    fn remove_loops(&mut self) -> Result<(), Reply> {
        let ReceivedMessage { transaction, message, .. } = &mut self.incoming;
        let section = &message[..header::length(message)];
        transaction.recipients.retain(|recipient| {
            let wanted = &recipient.admission.wanted;
            let address = wanted.address.address().filter(|_| wanted.is_forwarded());
            !address.is_some_and(|address| received::was_delivered_to(section, &address))
        });
        if transaction.recipients.is_empty() { Err(FORWARDING_LOOP) } else { Ok(()) }
    }

    /// Restricts the forwards that go to other systems, if the message is junk or would fail DMARC at those
    /// systems.
    fn restrict_forwards(&mut self) -> RestrictedForwards {
        let mut restricted = RestrictedForwards::default();
        let Some(judged) = &self.judged else { return restricted };
        for recipient in &mut self.incoming.transaction.recipients {
            let Admission { wanted, domain } = &mut recipient.admission;
            let restriction = match domain {
                _ if wanted.external.addresses.is_empty() => continue,
                Some(domain) if judged.is_junk(*domain) => Restriction::Junk,
                _ if judged.fails_dmarc_elsewhere => Restriction::FailsDmarc,
                _ => continue,
            };
            restricted.restrict(&wanted.address.clone(), std::slice::from_mut(wanted), restriction);
        }
        restricted.exempt_clean(self.incoming.transaction.recipients.iter_mut().map(|recipient| {
            let Admission { wanted, domain } = &mut recipient.admission;
            (wanted, domain.is_some_and(|domain| judged.is_junk(domain)))
        }));
        restricted
    }

    async fn journal(&self, resolver: &RecipientResolver) -> Result<Option<Box<Journal>>, Reply> {
        let admitted = || self.incoming.transaction.recipients.iter().map(|recipient| &recipient.admission);
        let domains = admitted().filter_map(|admission| admission.domain);
        let domains = domains.chain(self.submitter.map(|submitter| submitter.domain));
        let recipients = admitted().map(|admission| &admission.wanted.address);
        let journal = Journal::find(resolver.directory(), domains, recipients).await;
        journal.map_err(|error| storage_reply::reply_for(&error))
    }

    async fn arrival(
        self,
        resolver: &RecipientResolver,
        acceptor: &Acceptor,
        peer: &Peer,
    ) -> Result<AcceptRequest, Reply> {
        let (host, directory, due) = (resolver.host().as_str(), resolver.directory(), acceptor.now());
        let mut added_header = self.judged.as_ref().map(|judged| judged.header.clone()).unwrap_or_default();
        added_header.push_str(&self.received_field(host, peer));
        added_header.push_str(&self.signatures);
        let ReceivedMessage { transaction, message, protocol } = self.incoming;
        let Transaction { client_helo, sender, parameters, recipients, .. } = transaction;
        let message = Bytes::from(message);
        let domains = recipients.iter().find_map(|recipient| recipient.admission.domain);
        let wanted: Vec<_> = recipients.into_iter().map(|recipient| recipient.admission.wanted).collect();
        let recipients = expand::expand(&wanted, due);
        let forwards = expand::forwards(&wanted, &recipients);
        let (body, smtp_utf8) = required_extensions(&parameters, &sender, &recipients, &message).await?;
        let sender_tls = sender_tls(&parameters, &message);
        let body_domain = expand::body_key_domain(&recipients)
            .or(self.submitter.map(|submitter| submitter.domain))
            .or(domains);
        let fails_dmarc_elsewhere = self.judged.as_ref().is_some_and(|judged| judged.fails_dmarc_elsewhere);
        let judged = self.judged.map(|judged| (Some(judged.verdict), judged.domain_verdicts));
        let (verdict, domain_verdicts) = judged.unwrap_or_default();
        let mut envelope = Envelope {
            sender,
            body,
            smtp_utf8,
            return_content: match sender_tls {
                // A DSN may travel without REQUIRETLS, so it returns only the header (RFC 8689 §5).
                SenderTls::Required => Some(DsnReturn::Headers),
                _ => parameters.return_content,
            },
            envelope_id: parameters.envelope_id,
            added_header,
            body_domain: body_domain.ok_or(storage_reply::TRY_AGAIN)?,
            origin: Origin {
                received: self.received,
                account: self.submitter.map(|submitter| submitter.account),
                peer: Some(peer.address.ip()),
                helo_name: client_helo.name,
                protocol: protocol.to_owned(),
                tls: tls_text(peer),
            },
            recipients,
            verdict,
            filings: Vec::new(),
            return_path: None,
            was_held: false,
            domain_verdicts,
            forwards,
            sent_copy: None,
            fails_dmarc_elsewhere,
            groups: None,
            sender_tls,
            journal: None,
            routes: None,
            unfiltered: Vec::new(),
        };
        let failed = |error| storage_reply::reply_for(&error);
        let (path, counts_expansion) = match acceptor {
            Acceptor::Deliverer(deliverer) => (self.path, deliverer.limits().counts_expansion),
            Acceptor::Backup(_) => (DeliveryPath::HandOver, false),
        };
        let mut routes = routing::routes(directory, path, &envelope).await.map_err(failed)?;
        routes.authors = self.authors;
        envelope.routes = Some(routes);
        let mut sent = None;
        if let (Counted::Sender, Some(Submitter { account, domain, recipients_per_day })) =
            (path.counted(), self.submitter)
        {
            let counted = routing::counted_recipients(
                directory,
                &wanted,
                &envelope,
                counts_expansion.then_some(domain),
            );
            let of_sender =
                |recipients| SentRecipients { account, recipients, max_per_day: recipients_per_day };
            sent = counted.await.map_err(failed)?.map(of_sender);
        }
        Ok(AcceptRequest {
            id: self.id,
            envelope,
            message,
            memory: Some(self.memory),
            sent,
            journal: Vec::new(),
        })
    }

    /// Returns this server's Received field (RFC 5321 §4.4). For submitted mail it omits the client's
    /// address, which is private.
    pub(super) fn received_field(&self, host: &str, peer: &Peer) -> String {
        let tls = tls_text(peer);
        let recipient = match self.incoming.transaction.recipients.as_slice() {
            [only] => only.admission.wanted.address.address(),
            _ => None,
        };
        let client = received::ReceivedFrom {
            helo_name: &self.incoming.transaction.client_helo.name,
            name: self.judged.as_ref().and_then(|judged| judged.client_name.as_deref()),
            address: peer.address.ip(),
        };
        received::received(&received::Received {
            from: self.submitter.is_none().then_some(client),
            by: host,
            with: self.incoming.protocol,
            tls: tls.as_deref(),
            id: self.id,
            recipient: recipient.as_ref(),
            time: self.received,
        })
    }
}

/// Returns the reply to an account that has reached its sending limit. The account may send again after
/// `wait`.
fn sending_limit_reply(recipients_per_day: u32, wait: Result<Duration, Error>) -> Reply {
    let mut text = format!("You can write to {recipients_per_day} recipients elsewhere within a day");
    if let Ok(wait) = wait.inspect_err(|error| {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deliver::envelope::DeliveryTarget;

    #[test]
    fn sender_chooses_whether_tls_is_needed() {
        let tls = |requires_tls, message: &str| {
            sender_tls(&MailParameters { requires_tls, ..Default::default() }, message.as_bytes())
        };
        let (field, body) =
            ("Subject: x\r\nTLS-required:\r\n no\r\n\r\n", "Subject: x\r\n\r\nTLS-Required: No\r\n");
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
        let (plain, ann, bob) = ("Subject: x\r\n\r\nhello", "ann@x.example", "bob@y.example");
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
