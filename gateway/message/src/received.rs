//! Trace fields (RFC 5321 §4.4): formats Received, and reads trace fields of earlier deliveries, for loop
//! detection (§6.3).

use std::fmt::Write;
use std::net::IpAddr;

use sterna_storage_types::{Address, QueueId, Timestamp};

use super::{date, header};

/// Content of a Received field.
#[derive(Debug, Clone)]
pub struct Received<'a> {
    /// The client; `None` omits the `from` clause. The clause is omitted for submitted mail, because the
    /// user's IP address is private.
    pub from: Option<ReceivedFrom<'a>>,
    /// This server's name.
    pub by: &'a str,
    /// The protocol, such as `ESMTPS` (RFC 3848, RFC 6531 §4.3).
    pub with: &'a str,
    /// TLS version and cipher suite, if the connection was encrypted.
    pub tls: Option<&'a str>,
    /// The queue id, as in the `250` reply.
    pub id: QueueId,
    /// The recipient; `None` if there are several, since the field would disclose Bcc recipients (RFC 5321
    /// §7.2).
    pub recipient: Option<&'a Address>,
    /// When the message arrived.
    pub time: Timestamp,
}

/// The client of a connection.
#[derive(Debug, Clone, Copy)]
pub struct ReceivedFrom<'a> {
    /// The name that the client gave in EHLO, HELO or LHLO.
    pub helo_name: &'a str,
    /// The client's host name in DNS, if forward and reverse lookup agree.
    pub name: Option<&'a str>,
    /// The client's IP address.
    pub address: IpAddr,
}

/// Maximum length of text from the client in a trace field, in octets: enough for a domain name.
const PEER_TEXT_OCTETS: usize = 255;

/// Returns the folded Received field with its final CRLF.
pub fn received(facts: &Received<'_>) -> String {
    let mut line = String::with_capacity(320);
    line.push_str("Received: ");
    if let Some(ReceivedFrom { helo_name: helo, name, address }) = facts.from {
        push_clean(&mut line, helo);
        line.push_str(" (");
        name.into_iter().for_each(|name| {
            push_clean(&mut line, name);
            line.push(' ');
        });
        line.push_str(&address_literal(address));
        line.push_str(")\r\n\t");
        line.insert_str("Received: ".len(), "from ");
    }
    let by = facts.by;
    let with = facts.with;
    let id = facts.id;
    // Writing to a String cannot fail.
    let _ = write!(line, "by {by} with {with} id {id}");
    if let Some(tls) = facts.tls {
        line.push_str("\r\n\t(using ");
        push_clean(&mut line, tls);
        line.push(')');
    }
    if let Some(recipient) = facts.recipient {
        let _ = write!(line, "\r\n\tfor <{}>", path(recipient));
    }
    let _ = write!(line, ";\r\n\t{}\r\n", date::rfc5322(facts.time));
    line
}

/// Returns whether header fields that this server has written contain the `for` clause of [`received()`]. Only a
/// message with a single recipient gets it.
pub fn names_recipient(fields: &str) -> bool {
    fields.contains("\r\n\tfor <")
}

/// Formats an address literal: `[192.0.2.1]` or `[IPv6:2001:db8::1]` (RFC 5321 §4.1.3).
pub fn address_literal(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => format!("[{address}]"),
        IpAddr::V6(address) => format!("[IPv6:{address}]"),
    }
}

/// Appends text from the client. Replaces characters that could end a line, a comment or a token.
fn push_clean(line: &mut String, text: &str) {
    let kept = text.char_indices().take_while(|(at, _)| *at < PEER_TEXT_OCTETS);
    line.extend(kept.map(|(_, character)| match character {
        '(' | ')' | '<' | '>' | ';' | '\\' | '"' => '?',
        other if other.is_control() => '?',
        other => other,
    }));
}

/// Formats an address for SMTP paths and trace fields: quotes the local part if its characters require it
/// (RFC 5321 §4.1.2).
pub fn path(address: &Address) -> String {
    let local = address.local_part();
    let atom = |character: char| {
        character.is_ascii_alphanumeric()
            || "!#$%&'*+-/=?^_`{|}~".contains(character)
            || !character.is_ascii()
    };
    if local.split('.').all(|word| !word.is_empty() && word.chars().all(atom)) {
        return address.to_string();
    }
    let escaped = local.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{escaped}\"@{}", address.domain())
}

/// Returns the number of Received fields. More than `HOPS` indicate a mail loop.
pub fn received_count(section: &[u8]) -> usize {
    header::fields(section).filter(|field| field.is("Received")).count()
}

/// Returns whether a Delivered-To field contains this recipient, which means that the message was delivered
/// to it before.
pub fn was_delivered_to(section: &[u8], recipient: &Address) -> bool {
    let key = recipient.lookup_key();
    let same = |field: header::Field<'_>| {
        super::address::parse(field.value)
            .first()
            .and_then(super::address::HeaderAddress::to_address)
            .is_some_and(|address| address.lookup_key() == key)
    };
    header::fields(section).filter(|field| field.is("Delivered-To")).any(same)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Address {
        text.parse().expect("an address")
    }

    #[test]
    fn received_field_cannot_be_injected_into() {
        let recipient = address("b@example.org");
        let line = received(&Received {
            from: Some(ReceivedFrom {
                helo_name: "mail\r\nX-Evil: 1",
                name: Some("mail.example.com"),
                address: "2001:db8::1".parse().expect("an address"),
            }),
            by: "mx.example.org",
            with: "ESMTPS",
            tls: Some("TLSv1.3 with TLS13_AES_256_GCM_SHA384"),
            id: QueueId([0; 10]),
            recipient: Some(&recipient),
            time: Timestamp::from_secs(0),
        });
        assert_eq!(
            line,
            "Received: from mail??X-Evil: 1 (mail.example.com [IPv6:2001:db8::1])\r\n\
             \tby mx.example.org with ESMTPS id 0000000000000000\r\n\
             \t(using TLSv1.3 with TLS13_AES_256_GCM_SHA384)\r\n\
             \tfor <b@example.org>;\r\n\tThu, 1 Jan 1970 00:00:00 +0000\r\n"
        );
    }

    #[test]
    fn delivery_loops_are_detected() {
        let odd = address("a b\"c@example.org");
        let section = format!("Delivered-To: {}\r\nReceived: x\r\nReceived: y\r\n\r\n", path(&odd));
        assert!(section.starts_with("Delivered-To: \"a b\\\"c\"@example.org\r\n"));
        assert!(was_delivered_to(section.as_bytes(), &address("A B\"c@EXAMPLE.org")));
        assert!(!was_delivered_to(section.as_bytes(), &address("other@example.org")));
        assert_eq!(received_count(section.as_bytes()), 2);
    }
}
