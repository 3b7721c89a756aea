//! Recognizes the notice that Exchange and Microsoft 365 return in place of an item that they cannot convert
//! to a message.

use sterna_gateway_message::header;

const SUBJECT: &str = "retrieval using the imap4 protocol failed";

/// Returns whether the text is such a notice. A message that was received, and only has the subject of a
/// notice, is none.
pub(super) fn is_notice(text: &[u8]) -> bool {
    let field = |name: &str| {
        let field = header::fields(&text[..header::length(text)]).find(|field| field.is(name))?;
        Some(String::from_utf8_lossy(&field.text()).to_lowercase())
    };
    let subject = field("Subject").unwrap_or_default();
    let from = field("From").unwrap_or_default();
    let is_from_exchange = from.trim_start_matches([' ', '"']).starts_with("microsoft exchange server");
    // The subject is translated and may be encoded. The author usually has no address.
    let is_translated = is_from_exchange && (subject.contains("imap4") || !from.contains('@'));
    (subject.trim_start().starts_with(SUBJECT) || is_translated) && field("Received").is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notices_differ_from_mail_about_them() {
        let subject =
            "Subject: Retrieval using the IMAP4 protocol failed for the\r\n following message: 7\r\n";
        for (fields, wanted) in [
            (subject.to_owned(), true),
            ("From: Microsoft Exchange Server 2010\r\nSubject: =?utf-8?B?RmVobGVy?=\r\n".to_owned(), true),
            (format!("Received: by a\r\nFrom: ann@a.example\r\n{subject}"), false),
            (subject.replace("Subject:", "Subject: Re:"), false),
            ("From: Microsoft Exchange Server <a@a.example>\r\nSubject: Mailbox full\r\n".to_owned(), false),
        ] {
            assert_eq!(is_notice(format!("{fields}\r\nx\r\n").as_bytes()), wanted, "{fields}");
        }
    }
}
