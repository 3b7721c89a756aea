//! Composes automatic messages: replies, notifications and notices of failed scripts.

use sterna_gateway_message::{cleanup, date, header, received, seven_bit};
use sterna_storage_types::{Address, Timestamp};

const PLAIN_TEXT: &str = "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n";

/// Content of an automatic message.
pub(crate) struct AutomaticMessage<'a> {
    pub(crate) author_name: &'a str,
    pub(crate) author: &'a Address,
    /// Names and values of To and of further fields. Empty ones are left out.
    pub(crate) fields: &'a [(&'a str, &'a str)],
    pub(crate) subject: &'a str,
    /// Value of Auto-Submitted (RFC 3834 §5, RFC 5436 §2.7.1).
    pub(crate) kind: &'a str,
    /// The Message-ID and References fields of the message that is being answered.
    pub(crate) in_reply_to: Option<(&'a str, Option<&'a str>)>,
    /// Whether `text` begins with a MIME header. Only its `Content-*` fields are used.
    pub(crate) is_mime: bool,
    pub(crate) text: &'a str,
    pub(crate) host: &'a str,
    pub(crate) now: Timestamp,
}

impl AutomaticMessage<'_> {
    /// Returns the message in US-ASCII, with lines of permitted length.
    pub(crate) fn compose(&self) -> Vec<u8> {
        let author = match one_line(self.author_name) {
            name if name.is_empty() => received::path(self.author),
            name => {
                let name = name.replace('\\', "\\\\").replace('"', "\\\"");
                format!("\"{name}\" <{}>", received::path(self.author))
            }
        };
        let present = self.fields.iter().filter(|(_, value)| !value.is_empty());
        let addressed: String =
            present.map(|(name, value)| format!("{name}: {}\r\n", one_line(value))).collect();
        let mut message = format!(
            "From: {author}\r\n{addressed}Subject: {}\r\nDate: {}\r\nMessage-ID: {}\r\nAuto-Submitted: {}\r\n",
            one_line(self.subject),
            date::rfc5322(self.now),
            cleanup::new_message_id(self.host, self.now),
            self.kind,
        );
        if let Some((id, references)) = self.in_reply_to {
            let id = one_line(id);
            let references = one_line(references.unwrap_or_default());
            message.push_str(&format!(
                "In-Reply-To: {id}\r\nReferences: {}\r\n",
                format!("{references} {id}").trim()
            ));
        }
        message.push_str("MIME-Version: 1.0\r\n");
        let (fields, body) = match self.is_mime.then(|| mime_entity(self.text)).flatten() {
            Some(entity) => entity,
            None => (PLAIN_TEXT.to_owned(), self.text),
        };
        message.push_str(&fields);
        message.push_str("\r\n");
        for line in body.lines() {
            message.push_str(&line.replace(['\r', '\0'], ""));
            message.push_str("\r\n");
        }
        seven_bit::to_seven_bit(message.as_bytes())
    }
}

/// Splits a script's MIME entity into its `Content-*` fields and its body. Drops all other lines of its
/// header, because the domain signs the message: a field such as From would speak for somebody else. Returns
/// `None` if no empty line ends the header.
fn mime_entity(text: &str) -> Option<(String, &str)> {
    let (section, body) = text.split_at(header::length(text.as_bytes()));
    if !matches!(section.lines().next_back(), Some("")) {
        return None;
    }
    let mut fields = String::new();
    for field in header::fields(section.as_bytes()) {
        let name = String::from_utf8_lossy(field.name);
        if name.get(..8).is_some_and(|start| start.eq_ignore_ascii_case("Content-")) {
            fields.push_str(&format!("{name}: {}\r\n", one_line(&String::from_utf8_lossy(&field.text()))));
        }
    }
    Some((fields, body))
}

/// Returns the text as a single line of at most 900 octets, so that it cannot break out of its header field.
fn one_line(text: &str) -> String {
    let mut line =
        text.split(char::is_control).map(str::trim).collect::<Vec<_>>().join(" ").trim().to_owned();
    line.truncate(line.floor_char_boundary(900));
    line
}

#[cfg(test)]
mod tests {
    use sterna_gateway_message::{Summary, encoded_word};

    use super::*;

    #[test]
    fn automatic_message_is_ascii_and_keeps_dots() {
        let author = "ann@x.example".parse().expect("valid");
        let message = AutomaticMessage {
            author_name: "Ann \"Öl\" Miller",
            author: &author,
            fields: &[("To", "bob@y.example")],
            subject: "Auto: grün\r\nBcc: evil@z.example",
            kind: "auto-replied",
            in_reply_to: Some(("<1@y>", Some("<0@y>"))),
            is_mime: false,
            text: ".x\r\n..y\n",
            host: "mx.x.example",
            now: Timestamp::from_secs(0),
        };
        let octets = message.compose();
        assert!(octets.is_ascii());
        let text = String::from_utf8(octets.clone()).expect("ASCII");
        assert!(text.ends_with("\r\n\r\n.x\r\n..y\r\n"), "{text}");
        assert!(text.contains("\r\nReferences: <0@y> <1@y>\r\n") && !text.contains("\r\nBcc:"), "{text}");
        let summary = Summary::from_message(&octets);
        let subject = summary.envelope.subject.as_deref().expect("a subject");
        assert_eq!(encoded_word::decode(subject), "Auto: grün Bcc: evil@z.example");
    }

    #[test]
    fn mime_entity_keeps_only_content_fields() {
        let text = " folded\nFrom: a@b\ncontent-type : text/html;\r\n charset=utf-8\r\nno field\r\n\
                    Content-ID: <1>\rSender: a@b\r\nReply-To: a@b\r\n Content-X: 1\r\n\r\nFrom: body\r\n";
        let fields = "content-type: text/html; charset=utf-8\r\nContent-ID: <1>Sender: a@b\r\n";
        assert_eq!(mime_entity(text), Some((fields.to_owned(), "From: body\r\n")));
        assert_eq!(mime_entity("\r\nAway"), Some((String::new(), "Away")));
        for text in ["", "Away", "From: a@b\r\n", "From: a@b\r\n\r"] {
            assert_eq!(mime_entity(text), None, "{text:?}");
        }
    }
}
