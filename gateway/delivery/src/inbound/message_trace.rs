//! Records received and refused mail in the message trace, and counts it for the statistics.

use std::net::IpAddr;

use sterna_gateway_message::{encoded_word, header};
use sterna_gateway_smtp::Peer;
use sterna_gateway_smtp::codec::{ForwardPath, Reply, ReversePath, SmtpAddress};
use sterna_gateway_smtp::session::Transaction;
use sterna_storage_auxiliary::statistics::Measure;
use sterna_storage_auxiliary::trace::{Term, TracedSteps};
use sterna_storage_directory::Account;
use sterna_storage_types::{Address, CompactSort, QueueId, Timestamp};

use super::receive::PendingMessage;
use super::recipients::Admission;
use super::verdict_steps::{self, TracedVerdict};
use crate::tally::Party;
use crate::trace::steps::{self, StepBuilder};
use crate::trace::{Trace, origin};

/// Characters of a subject that the trace records.
///
/// Past the limit: the rest is left out.
const SUBJECT_CHARACTERS: usize = 150;
/// Octets of the field that are decoded. Encoded words take at most 27 octets for a character.
const SUBJECT_FIELD_OCTETS: usize = 27 * SUBJECT_CHARACTERS;

/// What the trace records about a received message. It is collected in advance, because the functions that
/// accept or refuse a message take ownership of the message.
pub(super) struct MessageTrace {
    id: QueueId,
    client: IpAddr,
    details: StepBuilder,
    terms: Vec<Term>,
    /// For each recipient, the party in whose statistics it counts.
    parties: Vec<Party>,
    is_submitted: bool,
    is_discarded: bool,
    /// The person in From, and the account that sends on that person's behalf.
    on_behalf: Option<[String; 2]>,
    verdict: Option<TracedVerdict>,
    /// See [`steps::STOPPED_BY`].
    stopped_by: Option<String>,
    /// The verdicts of the recipients, if they differ.
    separate_verdicts: Vec<StepBuilder>,
}

impl MessageTrace {
    /// Describes a message. `login` is the account that has submitted it.
    pub(super) fn new(trace: &Trace, message: &PendingMessage, peer: &Peer, login: Option<&Account>) -> Self {
        let transaction = &message.transaction;
        let section = &message.octets[..header::length(&message.octets)];
        let authors = origin::authors(section);
        let message_id = origin::message_id(section);
        let mut terms = transaction_terms(transaction);
        terms.extend(authors.iter().flat_map(|author| steps::address_terms(author, Term::Sender)));
        terms.extend(message_id.clone().map(Term::MessageId));
        terms.compact_sort_by_key(|term| matches!(term, Term::Recipient(_)));
        let author = authors.first().filter(|author| Some(*author) != transaction.sender.as_ref());
        let details = steps::step_at("accepted", message.received)
            .with("client", message.client_address(peer).to_string())
            .with("helo", message.helo_name().to_owned())
            .with_some("gateway", message.passage.as_ref().map(|_| peer.address.ip().to_string()))
            .with("protocol", message.protocol)
            .with_some("tls", peer.tls.as_ref().map(|tls| format!("{} {}", tls.version, tls.cipher)))
            .with_some("login", login.map(|account| account.address.to_string()))
            .with("sender", logged_sender(&transaction.sender))
            .with_some("author", author.map(ToString::to_string))
            .with_recipients(&logged_recipients(transaction))
            .with_some("message_id", message_id)
            .with_some(steps::SUBJECT, trace.records_subjects().then(|| subject(section)).flatten())
            .with("size_octets", message.octets.len().to_string());
        Self {
            id: message.id,
            client: message.client_address(peer),
            details,
            terms,
            parties: parties(transaction, login),
            is_submitted: login.is_some(),
            is_discarded: false,
            on_behalf: None,
            verdict: None,
            stopped_by: None,
            separate_verdicts: Vec::new(),
        }
    }

    /// Notes that `sender` sends the message on behalf of `author`. Unlike the login, both stand in its header, so
    /// every reader of the trace may see them.
    pub(super) fn note_on_behalf(&mut self, author: &Address, sender: &Address) {
        self.on_behalf = Some([author.to_string(), sender.to_string()]);
    }

    /// Lets a search by sender find the message under the address that this server has put into Sender.
    pub(super) fn note_sender(&mut self, sender: &Address) {
        for term in steps::address_terms(&SmtpAddress::from(sender), Term::Sender) {
            if !self.terms.contains(&term) {
                self.terms.insert(0, term);
            }
        }
    }

    /// Notes that a milter has discarded the message. The client gets a positive reply.
    pub(super) fn note_discarded(&mut self) {
        self.is_discarded = true;
    }

    /// Notes whether the sender's own company refuses the message.
    pub(super) fn note_stop(&mut self, message: &PendingMessage) {
        let domain = message.judged.as_ref().and_then(|judged| judged.stopped_by.as_ref());
        self.stopped_by = domain.map(ToString::to_string);
    }

    /// Notes the verdicts of the checks on arrival, if they ran.
    pub(super) fn note_verdicts(&mut self, message: &PendingMessage) {
        let Some(judged) = &message.judged else { return };
        self.verdict = Some(TracedVerdict::overall(judged));
        self.note_stop(message);
        self.separate_verdicts = verdict_steps::separate(judged, &message.transaction, message.received);
    }

    /// Records the result.
    pub(super) fn record(self, trace: &Trace, outcome: Result<(), &Reply>) {
        match outcome {
            Ok(()) if self.is_submitted => count(trace, &self.parties, Measure::Sent),
            Ok(()) => {}
            Err(reply) => count_refusal(trace, &self.parties, reply),
        }
        let mut details = self.details;
        if let Some([author, sender]) = self.on_behalf {
            details = details.with("on_behalf_of", author).with("sent_by", sender);
        }
        if self.is_discarded {
            details = details.with("discarded", "by a milter");
        }
        if let Some(verdict) = self.verdict {
            details = verdict.add_to(details);
        }
        if !self.separate_verdicts.is_empty() {
            details = details.with(steps::JUDGED_SEPARATELY, "yes");
        }
        let Err(reply) = outcome else {
            let mut traced = TracedSteps { terms: self.terms, ..details.of(self.id) };
            for step in self.separate_verdicts {
                traced.steps.extend(step.of(self.id).steps);
            }
            return trace.record(traced);
        };
        trace.record_refusal(self.client, |left_out| {
            let details = details.renamed("refused").with_some(steps::STOPPED_BY, self.stopped_by);
            let details = refusal_details(details, reply, left_out);
            TracedSteps { terms: self.terms, ..details.of(self.id) }
        });
    }
}

/// A refusal before the message was complete.
pub(super) struct Refusal<'r> {
    /// The account, for submitted mail.
    pub(super) login: Option<&'r Account>,
    /// The refused recipient; `None` if the sender or the whole message was refused.
    pub(super) recipient: Option<&'r ForwardPath>,
    pub(super) reply: &'r Reply,
}

/// Records a refusal under a new id, because the message has no queue id yet.
pub(super) fn record_refusal(
    trace: &Trace,
    peer: &Peer,
    transaction: &Transaction<Admission>,
    refusal: Refusal<'_>,
) {
    let Refusal { login, recipient, reply } = refusal;
    let mut refused = match (recipient, login) {
        (None, _) => parties(transaction, login),
        (Some(ForwardPath::Mailbox(mailbox)), None) => vec![Party::of_address(mailbox)],
        (Some(_), _) => Vec::new(),
    };
    if refused.is_empty() {
        refused.push(login.map_or(Party::Server, |account| Party::Domain(account.domain)));
    }
    count_refusal(trace, &refused, reply);
    trace.record_refusal(peer.address.ip(), |left_out| {
        let mut terms = transaction_terms(transaction);
        if let Some(ForwardPath::Mailbox(mailbox)) = recipient {
            terms.extend(steps::address_terms(mailbox, Term::Recipient));
        }
        let recipients = match recipient {
            Some(recipient) => vec![logged_path(recipient)],
            None => logged_recipients(transaction),
        };
        let step = steps::step("refused")
            .with("client", peer.address.ip().to_string())
            .with_some("login", login.map(|account| account.address.to_string()))
            .with("sender", logged_sender(&transaction.sender))
            .with_recipients(&recipients);
        let step = refusal_details(step, reply, left_out);
        TracedSteps { terms, ..step.of(QueueId::new(Timestamp::now())) }
    });
}

/// Returns for each recipient the domain of the account that submits the message, or else its own.
fn parties(transaction: &Transaction<Admission>, login: Option<&Account>) -> Vec<Party> {
    let submitter = login.map(|account| account.domain);
    let domains = transaction.recipients.iter().map(|recipient| submitter.or(recipient.admission.domain));
    domains.map(|domain| domain.map_or(Party::Server, Party::Domain)).collect()
}

fn count(trace: &Trace, parties: &[Party], measure: Measure) {
    for same in parties.chunk_by(|one, other| one == other) {
        trace.tally().count(same[0].clone(), measure, same.len());
    }
}

/// Counts a permanent refusal. After a temporary one the client sends the message again.
fn count_refusal(trace: &Trace, parties: &[Party], reply: &Reply) {
    if reply.code() >= 500 {
        count(trace, parties, Measure::Refused);
    }
}

/// Returns the beginning of the decoded subject.
fn subject(section: &[u8]) -> Option<String> {
    let text = header::fields(section).find(|field| field.is("Subject"))?.text();
    let decoded = encoded_word::decode(&text[..text.len().min(SUBJECT_FIELD_OCTETS)]);
    Some(decoded.chars().filter(|character| !character.is_control()).take(SUBJECT_CHARACTERS).collect())
}

/// Adds two details to the step: the reply, and the number of this client's earlier refusals that were left
/// out of the trace.
fn refusal_details(step: StepBuilder, reply: &Reply, left_out: u32) -> StepBuilder {
    let left_out = (left_out > 0).then(|| left_out.to_string());
    step.with("reply", reply.to_string()).with_some("not_recorded_before", left_out)
}

fn transaction_terms(transaction: &Transaction<Admission>) -> Vec<Term> {
    let mut terms = Vec::new();
    terms.extend(transaction.sender.iter().flat_map(|sender| steps::address_terms(sender, Term::Sender)));
    for recipient in &transaction.recipients {
        if let ForwardPath::Mailbox(mailbox) = &recipient.path {
            terms.extend(steps::address_terms(mailbox, Term::Recipient));
        }
    }
    terms
}

fn logged_sender(sender: &ReversePath) -> String {
    sender.as_ref().map(ToString::to_string).unwrap_or_default()
}

fn logged_path(path: &ForwardPath) -> String {
    match path {
        ForwardPath::Postmaster => "postmaster".to_owned(),
        ForwardPath::Mailbox(mailbox) => mailbox.to_string(),
    }
}

fn logged_recipients(transaction: &Transaction<Admission>) -> Vec<String> {
    transaction.recipients.iter().map(|one| logged_path(&one.path)).collect()
}
