//! Sends scheduling messages as mail that the calendar's owner submits.

use std::collections::BTreeMap;
use std::sync::Arc;

use sterna_gateway_calendar::content::Component;
use sterna_gateway_calendar::itip::{Delivery, Method};
use sterna_gateway_delivery::inbound::meeting_mail::MeetingMail;
use sterna_gateway_delivery::inbound::submission::Submission;
use sterna_gateway_net::budget::{Budget, compute};
use sterna_gateway_smtp::codec::{EnhancedCode, Reply};
use sterna_storage_types::{AccountId, Address, Error, Live, OperationId, QueueId, Result, boxed};
use tracing::info;

use super::readable::Readable;
use crate::mailer::{Languages, Letter, Mailer};
use crate::service::GROUPWARE_WAIT;

/// Recipients of one mail. Every server accepts this many (RFC 5321 §4.5.3.1.8).
///
/// Past the limit: further attendees get a mail of their own.
const MEETING_MAIL_RECIPIENTS: usize = 100;
/// The code with which submission refuses the mail of an account that has reached its daily limit.
const LIMIT_REACHED: u16 = 450;

/// Sends mail with the checks, limits and signatures of submission.
pub struct SubmittingMailer {
    /// Checks and queues the mail.
    pub submission: Live<Submission>,
    /// Memory budget of all sessions of the node.
    pub budget: Budget,
}

#[boxed]
impl Mailer for SubmittingMailer {
    async fn send(&self, letter: &Letter<'_>) -> Result<Vec<Delivery>> {
        let methods = [Method::Request, Method::Cancel, Method::Reply];
        let method = methods.into_iter().find(|method| letter.message.has_value("METHOD", method.name()));
        let method = method.ok_or(Error::Invalid("a scheduling message has no method".into()))?;
        // Folding, and the growth of the buffer.
        let memory = self.budget.reserve(3 * text_octets(letter.message), GROUPWARE_WAIT).await;
        let _memory = memory.map_err(|error| Error::Overloaded(error.to_string().into()))?;
        let calendar = compute(|| letter.message.to_string()).await;
        let owner = Arc::new(letter.owner.clone());
        let mut deliveries = vec![Delivery::Sent; letter.recipients.len()];
        for positions in batches(letter.from, letter.recipients, letter.languages) {
            let recipients: Vec<Address> =
                positions.iter().map(|at| letter.recipients[*at].clone()).collect();
            let language = letter.languages.of(&recipients[0]);
            let Readable { subject, text } =
                compute(|| Readable::of(letter.message, method, letter.is_update, language)).await;
            let mail = MeetingMail {
                id: queue_id(letter, &recipients),
                author: letter.from,
                delegate: letter.delegate,
                recipients: &recipients,
                subject: &subject,
                text: &text,
                method: method.name(),
                calendar: &calendar,
            };
            match self.submission.load().send_meeting_mail(owner.clone(), mail, &self.budget).await {
                Ok(refused) => {
                    refused.iter().for_each(|(at, reply)| deliveries[positions[*at]] = delivery_of(reply));
                }
                Err(reply) if reply.code() == LIMIT_REACHED || reply.code() >= 500 => {
                    info!(account = %owner.id, %reply, "mail about a meeting refused");
                    positions.iter().for_each(|at| deliveries[*at] = delivery_of(&reply));
                }
                Err(reply) => return Err(Error::Unavailable(reply.to_string().into())),
            }
        }
        Ok(deliveries)
    }

    async fn blocking(&self, from: &Address, accounts: &[AccountId]) -> Result<Vec<AccountId>> {
        self.submission.load().blocking(from, accounts).await
    }
}

/// Returns the queue id of the mail to each recipient of a letter.
pub(in crate::scheduling) fn queue_ids(letter: &Letter<'_>) -> BTreeMap<usize, QueueId> {
    let mut ids = BTreeMap::new();
    for positions in batches(letter.from, letter.recipients, letter.languages) {
        let recipients: Vec<Address> = positions.iter().map(|at| letter.recipients[*at].clone()).collect();
        let id = queue_id(letter, &recipients);
        ids.extend(positions.into_iter().map(|at| (at, id)));
    }
    ids
}

/// Returns the length of a component's content lines, without escapes of parameters and without folding.
fn text_octets(component: &Component) -> usize {
    let mut octets = 2 * component.name.len() + 16;
    for property in &component.properties {
        let texts = property.parameters.iter().flat_map(|one| one.values.iter().chain([&one.name]));
        octets += texts.chain([&property.name, &property.value]).map(|text| text.len() + 3).sum::<usize>();
    }
    octets + component.components.iter().map(text_octets).sum::<usize>()
}

/// Returns the positions of the recipients of each mail. Colleagues get their own, which no daily limit stops, and so
/// do addresses that need SMTPUTF8, which not every server has, and the readers of each language.
fn batches(from: &Address, recipients: &[Address], languages: &Languages) -> Vec<Vec<usize>> {
    let mut kinds: BTreeMap<(bool, bool, &str), Vec<usize>> = BTreeMap::new();
    for (position, address) in recipients.iter().enumerate() {
        let kind =
            (address.domain() != from.domain(), address.local_part().is_ascii(), languages.of(address).tag());
        kinds.entry(kind).or_default().push(position);
    }
    kinds.values().flat_map(|kind| kind.chunks(MEETING_MAIL_RECIPIENTS)).map(<[usize]>::to_vec).collect()
}

/// Returns the same id in each attempt to send a letter to these recipients.
fn queue_id(letter: &Letter<'_>, recipients: &[Address]) -> QueueId {
    let recipients: String = recipients.iter().map(|address| format!("{address}\n")).collect();
    let hash = OperationId::derived(&[b"meeting mail", &letter.id.0, recipients.as_bytes()]).0;
    // Replaces the 36 random bits.
    let QueueId(mut id) = QueueId::new(letter.created);
    id[5] = (id[5] & 0xf0) | (hash[4] & 0x0f);
    id[6..].copy_from_slice(&hash[..4]);
    QueueId(id)
}

fn delivery_of(refusal: &Reply) -> Delivery {
    match refusal.enhanced() {
        _ if refusal.code() < 500 => Delivery::Failed,
        Some(EnhancedCode(_, 1, 1)) => Delivery::UnknownUser,
        Some(EnhancedCode(_, 7, _)) => Delivery::NotAllowed,
        _ => Delivery::Undeliverable,
    }
}

#[cfg(test)]
mod tests {
    use sterna_gateway_calendar::new_calendar;
    use sterna_gateway_language::Language;
    use sterna_storage_types::Timestamp;

    use super::*;
    use crate::testing::Fixture;

    #[test]
    fn batches_separate_colleagues_and_utf8() {
        let names = ["ann@a.example", "jürgen@b.example"].map(String::from).into_iter();
        let names = names.chain((0..150).map(|number| format!("{number}@b.example")));
        let all: Vec<Address> = names.map(|name| name.parse().expect("valid")).collect();
        let sizes = |languages: &Languages| {
            batches(&all[0], &all, languages).iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(sizes(&Languages::default()), [1, 1, 100, 50]);
        let known = BTreeMap::from([(all[2].clone(), Language::named("de").expect("a catalogue"))]);
        assert_eq!(sizes(&Languages { known, ..Languages::default() }), [1, 1, 1, 100, 49]);
    }

    #[tokio::test]
    async fn repeated_letter_keeps_its_queue_id() {
        let fixture = Fixture::new().await;
        let owner = &*fixture.directory.account(fixture.ann).await.expect("reads").expect("exists");
        let recipients = std::slice::from_ref(&owner.address);
        let created = Timestamp::from_millis(1_700_000_000_123);
        let id = OperationId::random();
        let message = &new_calendar();
        let languages = &Languages::default();
        let letter = Letter {
            id,
            created,
            owner,
            delegate: None,
            from: &owner.address,
            recipients,
            languages,
            is_update: false,
            message,
        };
        let first = queue_id(&letter, recipients);
        assert_eq!((queue_id(&letter, recipients), first.time()), (first, created));
        assert_ne!(queue_id(&letter, &[]), first);
        assert_ne!(queue_id(&Letter { id: OperationId::random(), ..letter }, recipients), first);
    }
}
