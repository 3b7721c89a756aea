//! Reads from a header what the trace finds a message by: its authors and its Message-ID.

use sterna_gateway_message::{authors, header};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_auxiliary::trace::Term;

use super::steps;

/// Maximum authors of a message that become terms.
const TRACED_AUTHORS: usize = 5;

/// Returns the first addresses in From.
pub(crate) fn authors(section: &[u8]) -> Vec<SmtpAddress> {
    let found = authors::authors(section);
    let first = found.from.iter().take(TRACED_AUTHORS);
    first.filter_map(|author| Some(SmtpAddress::from(&author.to_address()?))).collect()
}

/// Returns the Message-ID without its brackets.
pub(crate) fn message_id(section: &[u8]) -> Option<String> {
    let field = header::fields(section).find(|field| field.is("Message-ID"))?;
    let text = String::from_utf8_lossy(&field.text()).into_owned();
    Some(text.trim_matches(['<', '>']).to_owned())
}

/// Returns the terms for the senders and the Message-ID of a message that is sent on under a new queue id.
pub(crate) fn terms(sender: Option<&SmtpAddress>, message: &[u8]) -> Vec<Term> {
    let section = &message[..header::length(message)];
    let mut senders = authors(section);
    senders.extend(sender.cloned());
    senders.dedup();
    let mut terms: Vec<Term> =
        senders.iter().flat_map(|one| steps::address_terms(one, Term::Sender)).collect();
    terms.extend(message_id(section).map(Term::MessageId));
    terms
}
