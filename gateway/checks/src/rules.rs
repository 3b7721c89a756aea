//! Tests a message against the rules of a domain, and finds the first rule that matches. This module does no
//! I/O.

use std::cell::OnceCell;
use std::collections::HashMap;

use sterna_gateway_message::address::HeaderAddress;
use sterna_gateway_message::attachments::Attachments;
use sterna_gateway_message::search::folded;
use sterna_gateway_message::{authors, encoded_word, header};
use sterna_storage_directory::{Domain, MailRule, RuleAction, RuleTest, SenderPattern};
use sterna_storage_types::Address;

use super::domain_names::is_same_or_below;

/// Maximum number of addresses in From that are compared with the rules of a domain. A well-formed message
/// has one.
///
/// Past the limit: a message with more addresses in From matches every `junk` or `refuse` rule for senders,
/// and no `accept` rule.
const RULE_AUTHORS: usize = 100;

/// End of the reason code of a rule that puts mail into quarantine.
pub const QUARANTINE_SUFFIX: &str = "-quarantine";
/// The reason code of mail that is in quarantine because a refusal would make a gateway send backscatter. Like the next
/// code it has the form of a rule's, by which the delivery recognizes mail for the quarantine.
pub const HELD_REFUSAL: &str = "backscatter-rule-quarantine";
/// The reason code of mail that [`Domain::hold_executables`] puts into quarantine.
const HELD_EXECUTABLE: &str = "attachment-rule-executable-quarantine";

/// The reason code of mail that an account may not send because of [`Domain::hold_executables`].
const SENT_EXECUTABLE: &str = "executable-attachment";

/// The files that Windows or Java runs when a user opens them, as in a rule for attachments.
const EXECUTABLES: &str = ".appx .bat .chm .cmd .com .cpl .dll .exe .hta .jar .js .jse .lnk .msc .msi .msix .msp .pif \
    .ps1 .reg .scf .scr .vbe .vbs .wsf .wsh .xll application/hta application/vnd.microsoft.portable-executable \
    application/x-dosexec application/x-msdos-program application/x-msdownload";

/// A rule that a message matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MatchedRule {
    /// The rule's action.
    pub action: RuleAction,
    /// The reason code, such as `attachment-rule-2`. The number is the rule's position, counted from 1.
    pub code: String,
}

/// What the checks know about the senders of a message.
#[derive(Debug, Clone, Default)]
pub(super) struct Senders {
    /// The envelope sender.
    pub(super) envelope: Option<Address>,
    /// Whether SPF or DMARC confirms the envelope sender's domain.
    pub(super) is_envelope_confirmed: bool,
    /// The domain in From, if From has exactly one domain and SPF or DKIM confirms that domain.
    pub(super) confirmed_author_domain: Option<String>,
}

/// A message, prepared for matching against rules. The data that a rule needs is computed on first use, and
/// is then reused for the rules of all domains.
pub(super) struct RuleView<'m> {
    message: &'m [u8],
    section: &'m [u8],
    senders: &'m Senders,
    authors: OnceCell<Vec<Address>>,
    /// Maps the lower-case name of each header field to its values. The values are normalized by `folded` and
    /// concatenated, each followed by a line feed. `None` if the header exceeds the parser's limits.
    fields: OnceCell<Option<HashMap<String, String>>>,
    /// The file names and media types of the parts; `None` if the message exceeds the parser's limits.
    parts: OnceCell<Option<Attachments>>,
}

impl<'m> RuleView<'m> {
    pub(super) fn new(message: &'m [u8], senders: &'m Senders) -> Self {
        let section = &message[..header::length(message)];
        let (authors, fields, parts) = Default::default();
        Self { message, section, senders, authors, fields, parts }
    }

    /// Returns the rule of a domain that decides. `hold_executables` comes after its rules, but before those that junk:
    /// a sender could match one on purpose, to get a program to the user.
    pub(super) fn match_in(&self, domain: &Domain) -> Option<MatchedRule> {
        let rule = self.first_match(&domain.rules);
        let is_final = rule.as_ref().is_some_and(|one| one.action != RuleAction::Junk);
        if is_final || !domain.hold_executables || !self.has_executable() {
            return rule;
        }
        Some(MatchedRule { action: RuleAction::Quarantine, code: HELD_EXECUTABLE.to_owned() })
    }

    /// Returns the rule that decides about mail from an account of the domain. The sender is told at once, so a
    /// message that exceeds the limits of the parser is not refused on suspicion.
    pub(super) fn match_from(&self, domain: &Domain) -> Option<MatchedRule> {
        let is_refused = domain.hold_executables
            && self.parts().is_some()
            && self.has_executable()
            && self.first_match(&domain.rules).is_none_or(|rule| rule.action != RuleAction::Accept);
        is_refused.then(|| MatchedRule { action: RuleAction::Refuse, code: SENT_EXECUTABLE.to_owned() })
    }

    /// Returns the first rule that matches. If a message is too large or complex to be tested against a rule,
    /// the rule counts as matched, so that a sender cannot evade it by padding the message. The exception is
    /// a rule with the action `Accept`: such a message does not match it.
    pub(super) fn first_match(&self, rules: &[MailRule]) -> Option<MatchedRule> {
        let (rule, number) = rules.iter().zip(1..).find(|(rule, _)| match &rule.test {
            RuleTest::Sender(patterns) => self.has_sender(patterns, rule.action),
            RuleTest::Attachment(types) => self.has_attachment(types),
            RuleTest::Header { name, text } => self.has_field(name, text),
        })?;
        let end = if rule.action == RuleAction::Quarantine { QUARANTINE_SUFFIX } else { "" };
        Some(MatchedRule { action: rule.action, code: format!("{}-rule-{number}{end}", rule.test.name()) })
    }

    /// Returns whether the envelope sender or an author matches a pattern. For `Accept`, an address is
    /// compared only if its domain is confirmed (see `Senders`).
    fn has_sender(&self, patterns: &[SenderPattern], action: RuleAction) -> bool {
        let Senders { envelope, is_envelope_confirmed, confirmed_author_domain } = self.senders;
        let is_any = action != RuleAction::Accept;
        let authors = self.authors.get_or_init(|| {
            authors::authors(self.section).from.iter().filter_map(HeaderAddress::to_address).collect()
        });
        if authors.len() > RULE_AUTHORS {
            return is_any;
        }
        let authors = authors
            .iter()
            .filter(|author| is_any || confirmed_author_domain.as_deref() == Some(author.domain().as_str()));
        let mut senders = envelope.iter().filter(|_| is_any || *is_envelope_confirmed).chain(authors);
        senders.any(|sender| {
            patterns.iter().any(|pattern| match pattern {
                SenderPattern::Address(address) => {
                    address.domain() == sender.domain() && address.lookup_key() == sender.lookup_key()
                }
                SenderPattern::Domain(domain) => is_same_or_below(sender.domain().as_str(), domain.as_str()),
            })
        })
    }

    fn has_field(&self, name: &str, text: &str) -> bool {
        let Some(fields) = self.fields.get_or_init(|| fields(self.section)) else { return true };
        fields.get(&name.to_ascii_lowercase()).is_some_and(|values| values.contains(&folded(text)))
    }

    fn has_attachment(&self, types: &[String]) -> bool {
        self.parts().is_none_or(|parts| types.iter().any(|wanted| has_type(parts, wanted)))
    }

    fn has_executable(&self) -> bool {
        self.parts().is_none_or(|parts| EXECUTABLES.split(' ').any(|wanted| has_type(parts, wanted)))
    }

    fn parts(&self) -> Option<&Attachments> {
        self.parts.get_or_init(|| Attachments::of(self.message)).as_ref()
    }
}

fn has_type(parts: &Attachments, wanted: &str) -> bool {
    match wanted.strip_suffix('*') {
        Some(kind) => parts.media_types.contains(&format!("\n{kind}")),
        None if wanted.starts_with('.') => parts.names.contains(&format!("{wanted}\n")),
        None => parts.media_types.contains(&format!("\n{wanted}\n")),
    }
}

fn fields(section: &[u8]) -> Option<HashMap<String, String>> {
    if header::exceeds_limits(section) {
        return None;
    }
    let mut fields = HashMap::<String, String>::new();
    for field in header::fields(section) {
        let values = fields.entry(String::from_utf8_lossy(field.name).to_ascii_lowercase()).or_default();
        values.push_str(&folded(&encoded_word::decode(&field.text())));
        values.push('\n');
    }
    Some(fields)
}

#[cfg(test)]
mod tests {
    use sterna_gateway_message::header::HEADER_FIELDS;
    use sterna_gateway_message::parameter::MIME_PARAMETERS;
    use sterna_gateway_message::{MIME_DEPTH, MIME_PARTS};

    use super::*;

    fn code(rules: &[&str], message: &str, senders: &Senders) -> Option<String> {
        let rules: Vec<MailRule> = rules.iter().map(|rule| rule.parse().expect(rule)).collect();
        RuleView::new(message.as_bytes(), senders).first_match(&rules).map(|matched| matched.code)
    }

    fn is_matched(rule: &str, message: &str) -> bool {
        code(&[rule], message, &Senders::default()).is_some()
    }

    fn multipart(part: &str) -> String {
        format!(
            "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\ntext\r\n--b\r\n{part}\r\n\r\nx\r\n--b--\r\n"
        )
    }

    #[test]
    fn attachments_match_by_name_or_type() {
        for (fields, expected) in [
            ("Content-Type: application/octet-stream; name=\"Bill.pdf.EXE\"", true),
            ("Content-Disposition: inline; filename=\"a.exe. \"", true),
            ("Content-Disposition: attachment; filename*=utf-8''%C3%BC%2Eexe", true),
            ("Content-Disposition: attachment; filename*0=a.e; filename*1=xe", true),
            ("Content-Type: text/plain; name=\"=?utf-8?B?YS5leGU=?=\"", true),
            ("Content-Type: message/rfc822\r\n\r\nContent-Type: image/png; name=a.exe", true),
            ("Content-Type: Video/MP4", true),
            ("Content-Type: application/zip", true),
            ("Content-Type: application/zipper; name=a.exe.txt", false),
            ("Content-Type: x-video/mp4; name=exe", false),
        ] {
            let rule = "refuse attachment .exe video/* application/zip";
            assert_eq!(is_matched(rule, &multipart(fields)), expected, "{fields}");
        }
    }

    #[test]
    fn header_rules_compare_decoded_text() {
        let message =
            "Subject: one\r\nsubject: =?ISO-8859-1?Q?Gr=DCn?=\r\n  casino\r\nX-Bulk:\r\n\r\nTo: body\r\n";
        for (field, expected) in [
            ("SUBJECT: grün Casino", true),
            ("X-Bulk", true),
            ("Subject: one grün", false),
            ("X-Bulk: casino", false),
            ("To", false),
        ] {
            assert_eq!(is_matched(&format!("junk header {field}"), message), expected, "{field}");
        }
    }

    #[test]
    fn only_confirmed_senders_are_accepted() {
        let rules =
            ["accept sender ann@shop.example", "accept sender mail.example", "refuse sender shop.example"];
        let envelope = |address: &str, is_envelope_confirmed| Senders {
            envelope: address.parse().ok(),
            is_envelope_confirmed,
            confirmed_author_domain: None,
        };
        let signed =
            || Senders { confirmed_author_domain: Some("shop.example".into()), ..Senders::default() };
        for (from, senders, rule) in [
            ("Ann@shop.example", signed(), Some(1)),
            ("bob@shop.example", signed(), Some(3)),
            ("ann@shop.example", envelope("x@other.example", true), Some(3)),
            ("x@other.example", envelope("x@eu.mail.example", true), Some(2)),
            ("x@other.example", envelope("x@mail.example", false), None),
            ("x@other.example", envelope("x@news.shop.example", false), Some(3)),
            ("x@workshop.example", Senders::default(), None),
        ] {
            let found = code(&rules, &format!("From: {from}\r\n\r\n"), &senders);
            assert_eq!(found, rule.map(|number| format!("sender-rule-{number}")), "{from} {senders:?}");
        }
    }

    #[test]
    fn padding_hides_nothing_from_rules() {
        let exe = "Content-Type: application/octet-stream; name=a.exe";
        let level =
            |level| format!("Content-Type: multipart/mixed; boundary=n{level}x\r\n\r\n--n{level}x\r\n");
        let nested = |depth| (0..depth).map(level).collect::<String>();
        let fields = "X: y\r\n".repeat(HEADER_FIELDS);
        let parameters: String = (0..MIME_PARAMETERS).map(|number| format!("; p{number}=x")).collect();
        for message in [
            format!("{}{exe}\r\n\r\nx", nested(MIME_DEPTH)),
            multipart(&format!("{}{exe}", "\r\nx\r\n--b\r\n".repeat(MIME_PARTS))),
            multipart(&format!("{fields}{exe}")),
            multipart(&format!("Content-Type: image/png{parameters}; name=a.exe")),
        ] {
            assert!(is_matched("refuse attachment .exe", &message), "{}", &message[..200]);
        }
        assert!(!is_matched("refuse attachment .exe", &format!("{}\r\nx", nested(MIME_DEPTH - 2))));
        let authors = format!("From: {}x@b.example\r\n\r\n", "x@a.example, ".repeat(RULE_AUTHORS));
        assert!(is_matched("junk sender b.example", &authors));
        assert!(is_matched("junk header Subject: casino", &format!("{fields}Subject: casino\r\n\r\n")));
    }
}
