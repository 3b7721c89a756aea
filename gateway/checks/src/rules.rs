//! Tests a message against the rules of a domain, and finds those that match. This module does no I/O.

use std::cell::{OnceCell, RefCell};
use std::collections::HashMap;

use sterna_gateway_message::address::HeaderAddress;
use sterna_gateway_message::attachments::Attachments;
use sterna_gateway_message::search::folded;
use sterna_gateway_message::{authors, encoded_word, header};
use sterna_storage_directory::{AddressPattern, Condition, MailRule, RuleAction, RuleDirection, RuleTest};
use sterna_storage_types::{Address, DomainId};

use super::domain_names::is_same_or_below;

/// Maximum number of addresses in From that are compared with the rules of a domain. A well-formed message
/// has one.
///
/// Past the limit: a message with more addresses in From matches every condition for senders,
/// except in an `accept` rule.
const RULE_AUTHORS: usize = 100;

/// End of the reason code of a rule that puts mail into quarantine.
pub const QUARANTINE_SUFFIX: &str = "-quarantine";
/// The reason code of mail that is in quarantine because a refusal would make a gateway send backscatter. Like the next
/// code it has the form of a rule's, by which the delivery recognizes mail for the quarantine.
pub const HELD_REFUSAL: &str = "backscatter-rule-quarantine";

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

impl MatchedRule {
    /// Returns the match of the rule at this position of its domain's list.
    pub(super) fn of(rule: &MailRule, position: usize) -> Self {
        let kind = match rule.conditions.as_slice() {
            [only] => only.test.name(),
            _ => "general",
        };
        let end = if rule.action == RuleAction::Quarantine { QUARANTINE_SUFFIX } else { "" };
        Self { action: rule.action, code: format!("{kind}-rule-{}{end}", position + 1) }
    }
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
    /// The address of the account that has logged in. Only its own company's rules see it.
    pub(super) account: Option<Address>,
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
    has_executable: OnceCell<bool>,
    /// Whether the conditions on the message hold, which all its recipients share, by domain and position of the rule.
    results: RefCell<HashMap<(DomainId, usize), bool>>,
}

impl<'m> RuleView<'m> {
    pub(super) fn new(message: &'m [u8], senders: &'m Senders) -> Self {
        let section = &message[..header::length(message)];
        let (authors, fields, parts, has_executable, results) = Default::default();
        Self { message, section, senders, authors, fields, parts, has_executable, results }
    }

    /// Returns the positions of a domain's rules that match for the recipient with these addresses, up to the first one
    /// that is final. A rule does not match mail that already goes to its target.
    pub(super) fn matching(
        &self,
        domain: DomainId,
        rules: &[MailRule],
        direction: RuleDirection,
        recipient: &[Address],
    ) -> Vec<usize> {
        let mut found = Vec::new();
        for (at, rule) in rules.iter().enumerate().filter(|(_, rule)| rule.direction == direction) {
            let all_hold = |of_recipient: bool| {
                let is_due = |one: &&Condition| matches!(one.test, RuleTest::Recipient(_)) == of_recipient;
                rule.conditions.iter().filter(is_due).all(|one| self.holds(rule, one, recipient))
            };
            let is_target = |target: &Address| recipient.iter().any(|one| is_same(one, target));
            if !rule.target.as_ref().is_some_and(is_target)
                && all_hold(true)
                && *self.results.borrow_mut().entry((domain, at)).or_insert_with(|| all_hold(false))
            {
                found.push(at);
                if rule.is_final() {
                    break;
                }
            }
        }
        found
    }

    /// If a message is too large or complex to be tested, the condition holds, so that a sender cannot evade a rule by
    /// padding the message. In a rule with the action `Accept` it then fails.
    fn holds(&self, rule: &MailRule, condition: &Condition, recipient: &[Address]) -> bool {
        let is_accepting = rule.action == RuleAction::Accept;
        let passes = match &condition.test {
            // A sender can claim any address, so one that spares the message must be confirmed.
            RuleTest::Sender(patterns) => {
                self.has_sender(patterns, rule.direction, is_accepting == condition.is_negated)
            }
            RuleTest::Recipient(patterns) => Some(recipient.iter().any(|one| is_among(one, patterns))),
            RuleTest::Attachment(types) => {
                self.parts().map(|parts| types.iter().any(|wanted| has_type(parts, wanted)))
            }
            RuleTest::Header { name, text } => self.has_field(name, text),
        };
        passes.map_or(!is_accepting, |passes| passes != condition.is_negated)
    }

    /// Returns whether the envelope sender or an author matches a pattern. Unless `is_any` is set, an address is
    /// compared only if its domain is confirmed (see `Senders`).
    fn has_sender(
        &self,
        patterns: &[AddressPattern],
        direction: RuleDirection,
        is_any: bool,
    ) -> Option<bool> {
        let Senders { envelope, is_envelope_confirmed, confirmed_author_domain, account } = self.senders;
        let authors = self.authors.get_or_init(|| {
            authors::authors(self.section).from.iter().filter_map(HeaderAddress::to_address).collect()
        });
        if authors.len() > RULE_AUTHORS {
            return None;
        }
        let authors = authors
            .iter()
            .filter(|author| is_any || confirmed_author_domain.as_deref() == Some(author.domain().as_str()));
        let account = account.iter().filter(|_| direction != RuleDirection::Incoming);
        let envelope = envelope.iter().filter(|_| is_any || *is_envelope_confirmed);
        Some(envelope.chain(authors).chain(account).any(|sender| is_among(sender, patterns)))
    }

    fn has_field(&self, name: &str, text: &str) -> Option<bool> {
        let fields = self.fields.get_or_init(|| fields(self.section)).as_ref()?;
        Some(fields.get(&name.to_ascii_lowercase()).is_some_and(|values| values.contains(&folded(text))))
    }

    /// Returns whether a part is a program, or the message exceeds the parser's limits.
    pub(super) fn has_executable(&self) -> bool {
        let find = || self.parts().is_none_or(|parts| EXECUTABLES.split(' ').any(|one| has_type(parts, one)));
        *self.has_executable.get_or_init(find)
    }

    fn parts(&self) -> Option<&Attachments> {
        self.parts.get_or_init(|| Attachments::of(self.message)).as_ref()
    }
}

fn is_same(one: &Address, other: &Address) -> bool {
    one.domain() == other.domain() && one.lookup_key() == other.lookup_key()
}

fn is_among(address: &Address, patterns: &[AddressPattern]) -> bool {
    patterns.iter().any(|pattern| match pattern {
        AddressPattern::Address(known) => is_same(known, address),
        AddressPattern::Domain(domain) => is_same_or_below(address.domain().as_str(), domain.as_str()),
    })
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
        let view = RuleView::new(message.as_bytes(), senders);
        let found = view.matching(DomainId(1), &rules, RuleDirection::Incoming, &[]).pop();
        found.map(|at| MatchedRule::of(&rules[at], at).code)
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
            ..Senders::default()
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
        assert!(is_matched("junk not header X", &format!("{fields}X: y\r\n\r\n")));
        assert!(is_matched("junk header Subject: casino", &format!("{fields}Subject: casino\r\n\r\n")));
    }
}
