//! Who has sent a message, and the marks under which senders and messages are remembered.

use std::net::IpAddr;

use sterna_gateway_message::address::HeaderAddress;
use sterna_gateway_message::{authors, encoded_word, header, references};
use sterna_storage_auxiliary::spam::Mark;
use sterna_storage_types::{Address, QueueId};

use crate::domain_names::are_related;

/// Maximum number of messages that are taken from each of In-Reply-To and References.
const REFERENCES: usize = 50;
/// Words with which the subject of a request to unsubscribe begins.
const UNSUBSCRIBING_WORDS: [&str; 8] = [
    "unsubscribe",
    "abbestellen",
    "austragen",
    "désabonnement",
    "désinscription",
    "отписаться",
    "退订",
    "配信停止",
];
/// Octets of a subject that are read to find its first word.
const SUBJECT_OCTETS: usize = 200;

/// The sender of a message.
#[derive(Debug, Clone, Default)]
pub struct Sender {
    /// The address in From, if there is exactly one.
    pub author: Option<Address>,
    /// Whether SPF, DKIM or a trusted ARC sealer confirms the author's domain.
    pub is_authenticated: bool,
    /// The envelope sender.
    pub envelope: Option<Address>,
    /// The address of the client that has delivered the message.
    pub client: Option<IpAddr>,
    /// The messages to which this one replies.
    pub references: Vec<Mark>,
    /// The lists and forwarders that may have passed the message on.
    pub forwarders: Forwarders,
}

/// The parties that have provably sent a message, whatever its From says.
#[derive(Debug, Clone, Default)]
pub struct Forwarders {
    /// Whether SPF confirms the envelope sender.
    pub has_envelope: bool,
    /// The domains with a valid DKIM signature, in lower case.
    pub signers: Vec<String>,
}

/// Returns whether the last server that has checked DMARC says that it failed. `skipped` is the number of
/// Authentication-Results fields of this server. A forger gains nothing by adding such a field below the others.
pub(crate) fn has_failed_dmarc(section: &[u8], skipped: usize) -> bool {
    let mut fields = header::fields(section).filter(|field| field.is("Authentication-Results")).skip(skipped);
    let result = fields.find_map(|field| {
        let text = String::from_utf8_lossy(field.value).to_ascii_lowercase();
        let result = text.split(';').find_map(|result| result.trim_start().strip_prefix("dmarc="));
        result.map(|result| result.starts_with("fail"))
    });
    result == Some(true)
}

impl Sender {
    /// Returns what a header says, before any check.
    pub fn claimed(section: &[u8]) -> Self {
        let from = authors::authors(section).from;
        let mut addresses = from.iter().map(HeaderAddress::to_address);
        let first = addresses.next().flatten();
        let author = first.filter(|first| addresses.all(|other| other.as_ref() == Some(first)));
        let referenced = |name| {
            let field = header::fields(section).find(|field| field.is(name));
            field.into_iter().flat_map(|field| references::message_ids(field.value).take(REFERENCES))
        };
        let ids = referenced("In-Reply-To").chain(referenced("References"));
        Self { author, references: ids.map(|id| message_mark(&id)).collect(), ..Self::default() }
    }

    /// Returns the sender of a delivered message. The topmost Authentication-Results field is from the server
    /// that has delivered it: this one, or the one from which it was imported (RFC 8601 §4.1). A submitted
    /// message has no such field of this server, so all that it has are its sender's.
    pub(super) fn of_stored(section: &[u8]) -> Self {
        let mut sender = Self::claimed(section);
        let text = |name| {
            let field = header::fields(section).find(|field| field.is(name));
            field.map(|field| String::from_utf8_lossy(&field.text()).into_owned()).unwrap_or_default()
        };
        sender.envelope = text("Return-Path").trim_matches(['<', '>']).parse().ok();
        if is_submitted(section) {
            return sender;
        }
        for result in text("Authentication-Results").to_ascii_lowercase().split(';') {
            let property = |name| result.split_whitespace().find_map(|word| word.strip_prefix(name));
            if let Some(client) = property("policy.iprev=") {
                sender.client = client.trim_matches('"').parse().ok();
            }
            let method = result.split_whitespace().next();
            let confirmed = match method {
                Some("dmarc=pass") => property("header.from="),
                Some("dkim=pass") => property("header.d=").or_else(|| property("header.i=")),
                Some("spf=pass") => property("smtp.mailfrom="),
                _ => None,
            };
            match method {
                Some("dkim=pass") => sender.forwarders.signers.extend(confirmed.map(str::to_owned)),
                Some("spf=pass") => sender.forwarders.has_envelope = confirmed.is_some(),
                _ => {}
            }
            if let (Some(confirmed), Some(author)) =
                (confirmed.and_then(|name| name.rsplit('@').next()), &sender.author)
            {
                sender.is_authenticated |= are_related(confirmed, author.domain().as_str());
            }
        }
        if !sender.is_authenticated && has_failed_dmarc(section, 1) {
            sender.forwarders = Forwarders::default();
        }
        sender
    }

    pub(super) fn authenticated_author(&self) -> Option<&Address> {
        self.author.as_ref().filter(|_| self.is_authenticated)
    }

    /// Returns the marks of the authenticated address, the authenticated domain and the network.
    pub(super) fn marks(&self) -> [Option<Mark>; 3] {
        let author = self.authenticated_author();
        let network = |client: IpAddr| match client.to_canonical() {
            IpAddr::V4(client) => Mark::of("network", &client.octets()[..3]),
            IpAddr::V6(client) => Mark::of("network", &client.octets()[..6]),
        };
        [author.map(address_mark), author.map(domain_mark), self.client.map(network)]
    }
}

/// Returns whether the topmost Received field is the one that this server writes for submitted mail, which names no
/// client.
fn is_submitted(section: &[u8]) -> bool {
    let Some(field) = header::fields(section).find(|field| field.is("Received")) else { return false };
    let text = String::from_utf8_lossy(field.value);
    let words: Vec<&str> = text
        .split(|one: char| one.is_whitespace() || one == ';')
        .filter(|word| !word.is_empty())
        .take(6)
        .collect();
    let ["by", _, "with", protocol, "id", id] = words[..] else { return false };
    (protocol == "HTTP" || protocol.ends_with('A')) && id.parse::<QueueId>().is_ok()
}

pub(super) fn address_mark(address: &Address) -> Mark {
    Mark::of("address", address.lookup_key().as_bytes())
}

pub(super) fn domain_mark(address: &Address) -> Mark {
    Mark::of("domain", address.domain().as_str().as_bytes())
}

fn message_mark(id: &str) -> Mark {
    Mark::of("message", id.as_bytes())
}

/// Returns the marks by which answers to a sent message are recognized. Returns none for an automatic reply, a
/// receipt or a request to unsubscribe, which a spammer can provoke.
pub(super) fn contact_marks(section: &[u8], recipients: impl Iterator<Item = Address>) -> Vec<Mark> {
    let mut marks = Vec::new();
    for field in header::fields(section) {
        let begins_with = |start: &[u8]| field.text().to_ascii_lowercase().starts_with(start);
        if (field.is("Auto-Submitted") && !begins_with(b"no"))
            || (field.is("Content-Type") && begins_with(b"multipart/report"))
            || (field.is("Subject") && is_unsubscription(&field.text()))
        {
            return Vec::new();
        }
        if field.is("Message-ID") && marks.is_empty() {
            marks.extend(references::message_ids(field.value).next().map(|id| message_mark(&id)));
        }
    }
    marks.extend(recipients.map(|address| address_mark(&address)));
    marks
}

fn is_unsubscription(subject: &[u8]) -> bool {
    let subject = encoded_word::decode(&subject[..subject.len().min(SUBJECT_OCTETS)]).to_lowercase();
    let first = subject.split(|one: char| !one.is_alphanumeric()).find(|word| !word.is_empty());
    first.is_some_and(|word| UNSUBSCRIBING_WORDS.contains(&word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_mail_is_authenticated_by_topmost_results() {
        for (results, is_authenticated) in [
            ("dmarc=pass (p=reject) header.from=bank.example", true),
            ("spf=pass smtp.mailfrom=x@mail.bank.example; dmarc=none", true),
            ("dkim=pass header.i=@bank.example", true),
            ("spf=pass smtp.mailfrom=evil.example; dkim=fail header.d=bank.example", false),
            ("spf=fail\r\nAuthentication-Results: x; dmarc=pass header.from=bank.example", false),
        ] {
            let section = format!("Authentication-Results: mx; {results}\r\nFrom: a@bank.example\r\n\r\n");
            assert_eq!(
                Sender::of_stored(section.as_bytes()).marks()[0].is_some(),
                is_authenticated,
                "{results}"
            );
        }
        let network = |client| {
            let section = format!("Authentication-Results: mx; iprev=fail policy.iprev={client}\r\n\r\n");
            Sender::of_stored(section.as_bytes()).marks()[2].expect("a network")
        };
        assert_eq!(network("192.0.2.1"), network("192.0.2.200"));
        assert_eq!(network("\"2001:db8:1::1\""), network("\"2001:db8:1:2::1\""));
        assert_ne!(network("192.0.2.1"), network("192.0.3.1"));
    }

    #[test]
    fn automatic_replies_make_no_contacts() {
        let marks = |field: &str| {
            let section = format!("Message-ID: <1@here>\r\n{field}\r\n\r\n");
            contact_marks(section.as_bytes(), "bob@far.example".parse().into_iter())
        };
        assert_eq!(
            marks("Auto-Submitted: no")[..1],
            Sender::claimed(b"References: <1@here>\r\n\r\n").references
        );
        assert_eq!(marks("Auto-Submitted: auto-replied"), []);
        assert_eq!(marks("Subject: Unsubscribe me"), []);
        assert_eq!(marks("Subject: Re: unsubscribe").len(), 2);
        assert_eq!(marks("Content-Type: multipart/report; report-type=disposition-notification"), []);
    }
}
