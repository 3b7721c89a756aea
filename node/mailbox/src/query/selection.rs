//! The conditions of a search across accounts, and those of them that a message's record and summary decide.

use std::ops::RangeInclusive;

use sterna_gateway_message::address::HeaderAddress;
use sterna_gateway_message::search::LinkNeedle;
use sterna_gateway_message::{Summary, header};
use sterna_storage_types::{Address, DomainName, QueueId, Timestamp};

use super::compiled::CompiledQuery;

/// An address, or all addresses of a domain.
#[derive(Debug, Clone)]
pub enum Party {
    /// This address, in any case.
    Address(Address),
    /// The addresses of this domain.
    Domain(DomainName),
}

impl Party {
    /// Reads an address or a domain, which may begin with `@`.
    pub fn new(text: &str) -> Option<Self> {
        let text = text.trim().trim_start_matches('@');
        match text.contains('@') {
            true => text.parse().ok().map(Self::Address),
            false => text.parse().ok().map(Self::Domain),
        }
    }

    fn includes(&self, address: &Address) -> bool {
        match self {
            Self::Address(own) => own.lookup_key() == address.lookup_key(),
            Self::Domain(domain) => domain == address.domain(),
        }
    }
}

/// What a message must all meet. One entry of each list suffices, and an empty list is no condition.
pub struct Selection {
    /// Bounds of the internal date.
    pub dates: RangeInclusive<Timestamp>,
    /// In From, or the sender of the envelope, also before a mailing list has replaced them.
    pub senders: Vec<Party>,
    /// In any field with addresses, or in the envelope of this copy.
    pub people: Vec<Party>,
    /// The Message-ID without its angle brackets, or the queue id.
    pub id: Option<String>,
    /// A link in the body.
    pub links: Vec<LinkNeedle>,
    /// Words and the names of files. It must have no negation.
    pub content: CompiledQuery,
}

impl Selection {
    /// Returns whether the senders, the people and the id match.
    pub(super) fn matches_envelope(
        &self,
        summary: &Summary<'_>,
        local_header: &[u8],
        id: Option<QueueId>,
    ) -> bool {
        let envelope = &summary.envelope;
        let has = |parties: &[Party], lists: &[&Vec<HeaderAddress<'_>>], fields: &[&str]| {
            let listed = lists.iter().flat_map(|list| list.iter()).filter_map(HeaderAddress::to_address);
            let mut addresses = listed.chain(local_addresses(local_header, fields));
            parties.is_empty()
                || addresses.any(|address| parties.iter().any(|party| party.includes(&address)))
        };
        let all =
            [&envelope.from, &envelope.sender, &envelope.reply_to, &envelope.to, &envelope.cc, &envelope.bcc];
        let has_id = |wanted: &String| {
            let message_id = String::from_utf8_lossy(envelope.message_id.as_deref().unwrap_or_default());
            message_id.split(['<', '>']).any(|part| part.trim().eq_ignore_ascii_case(wanted))
                || id.is_some() && wanted.parse().ok() == id
        };
        has(&self.senders, &[&envelope.from], &["Return-Path", "X-Original-Sender"])
            && has(&self.people, &all, &["Return-Path", "X-Original-Sender", "Delivered-To"])
            && self.id.as_ref().is_none_or(has_id)
    }
}

fn local_addresses(local_header: &[u8], names: &[&str]) -> Vec<Address> {
    let fields = header::fields(local_header).filter(|field| names.iter().any(|name| field.is(name)));
    let texts = fields.filter_map(|field| std::str::from_utf8(field.value).ok());
    texts.filter_map(|text| text.trim().trim_matches(['<', '>']).parse().ok()).collect()
}

/// Returns the queue id in the first Received field, which must be this server's.
pub(super) fn queue_id(header: &[u8]) -> Option<QueueId> {
    let field = header::fields(header).find(|field| field.is("Received"))?;
    let text = std::str::from_utf8(field.value).ok()?;
    // The client's name comes before this line, and the recipient after it.
    let line = text.lines().map(str::trim_start).find(|line| line.starts_with("by "))?;
    line.rsplit_once(" id ")?.1.trim_end_matches(';').parse().ok()
}
