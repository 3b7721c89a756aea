//! A domain's rules for its mail. Commands, the API and stored records all represent a rule as one line of text:
//!
//! ```text
//! rule      = [ "trial" SP ] [ direction SP ] action [ SP condition *( SP "and" SP condition ) ]
//! direction = "incoming" / "outgoing" / "internal"
//! action    = "accept" / "junk" / "quarantine" / "refuse" / ( "copy" / "redirect" ) SP address
//! condition = [ "not" SP ] ( ( "sender" / "recipient" ) 1*( SP ( address / domain ) )
//!                          / "attachment" 1*( SP ( "." extension / type "/" ( subtype / "*" ) ) )
//!                          / "header" SP field-name [ ":" text ] )
//! ```
//!
//! In a rule that begins like `junk header`, the text reaches to the end, as it did in release 1.1.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use sterna_storage_types::{Address, DomainName};

/// Maximum length of a domain's rule, in octets.
///
/// Past the limit: the admin API rejects the rule: `400`.
pub(super) const MAIL_RULE_OCTETS: usize = 400;

const DIRECTIONS: [(&str, RuleDirection); 3] = [
    ("incoming", RuleDirection::Incoming),
    ("outgoing", RuleDirection::Outgoing),
    ("internal", RuleDirection::Internal),
];
const ACTIONS: [(&str, RuleAction); 6] = [
    ("accept", RuleAction::Accept),
    ("junk", RuleAction::Junk),
    ("quarantine", RuleAction::Quarantine),
    ("refuse", RuleAction::Refuse),
    ("copy", RuleAction::Copy),
    ("redirect", RuleAction::Redirect),
];

/// A rule of a domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct MailRule {
    /// Whether a match only shows in the trace.
    pub is_trial: bool,
    /// The mail to which it applies.
    pub direction: RuleDirection,
    /// What happens to mail that matches. For incoming mail, `Accept` needs a [`RuleTest::Sender`], because
    /// nothing else can be authenticated.
    pub action: RuleAction,
    /// Set for `Copy` and `Redirect`.
    pub target: Option<Address>,
    /// All must hold.
    pub conditions: Vec<Condition>,
}

sterna_storage_types::string_schema!(MailRule { "format": "mail-rule" });

/// The way of a message, as a domain sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RuleDirection {
    /// From outside the domain's company.
    Incoming,
    /// Sent or forwarded to a recipient outside the company.
    Outgoing,
    /// Within the company.
    Internal,
}

/// What happens to mail that matches a rule. The first four ascend in severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RuleAction {
    /// No later rule applies. Incoming mail is not junk, whatever its score.
    Accept,
    /// The mail is junk.
    Junk,
    /// The mail is junk, and goes into quarantine.
    Quarantine,
    /// The mail is refused.
    Refuse,
    /// The target gets the mail too, and later rules still apply.
    Copy,
    /// The target gets the mail instead of the recipient.
    Redirect,
}

/// A condition of a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    /// Whether mail must fail the test.
    pub is_negated: bool,
    /// The test.
    pub test: RuleTest,
}

/// What a condition tests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RuleTest {
    /// Mail from one of these senders.
    Sender(Vec<AddressPattern>),
    /// Mail to one of these recipients.
    Recipient(Vec<AddressPattern>),
    /// Mail with a MIME part that matches one of these file extensions or media types. They are in lower
    /// case, such as `.exe`, `application/zip` or `video/*`.
    Attachment(Vec<String>),
    /// Mail with a header field that contains the given text.
    Header {
        /// Name of the field.
        name: String,
        /// The text to look for. If it is empty, every field with this name matches.
        text: String,
    },
}

/// A pattern that matches addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddressPattern {
    /// One address.
    Address(Address),
    /// All addresses in a domain and its subdomains.
    Domain(DomainName),
}

impl RuleTest {
    /// Returns the keyword of this test in the text of a rule.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Sender(_) => "sender",
            Self::Recipient(_) => "recipient",
            Self::Attachment(_) => "attachment",
            Self::Header { .. } => "header",
        }
    }
}

impl MailRule {
    /// Returns whether a match ends the search among the rules.
    pub fn is_final(&self) -> bool {
        !self.is_trial && self.action != RuleAction::Copy
    }

    /// Returns whether a condition tests the recipient.
    pub fn tests_recipient(&self) -> bool {
        self.conditions.iter().any(|one| matches!(one.test, RuleTest::Recipient(_)))
    }

    /// Returns whether a condition tests more than addresses.
    pub fn tests_content(&self) -> bool {
        self.conditions.iter().any(|one| !matches!(one.test, RuleTest::Sender(_) | RuleTest::Recipient(_)))
    }

    /// Returns the lists of its conditions that name the company's own side of a message.
    fn own_patterns(&mut self) -> Vec<&mut Vec<AddressPattern>> {
        let mut lists = Vec::new();
        for condition in &mut self.conditions {
            match &mut condition.test {
                RuleTest::Sender(list) if self.direction != RuleDirection::Incoming => lists.push(list),
                RuleTest::Recipient(list) if self.direction != RuleDirection::Outgoing => lists.push(list),
                _ => {}
            }
        }
        lists
    }

    /// Returns the addresses in its conditions that follow their accounts.
    pub(crate) fn own_addresses(&mut self) -> Vec<Address> {
        let mut addresses = Vec::new();
        for pattern in self.own_patterns().into_iter().flatten() {
            if let AddressPattern::Address(address) = pattern {
                addresses.push(address.clone());
            }
        }
        addresses
    }

    /// Maps each of [`Self::own_addresses`] to a new one. With `keeps_old` the old one stays too, if both fit. Makes no
    /// change after which the rule could not be read again.
    pub(crate) fn readdress(&mut self, new: &dyn Fn(&Address) -> Address, keeps_old: bool) {
        let mut rule = self.clone();
        for list in rule.own_patterns() {
            for old in std::mem::take(list) {
                let now = match &old {
                    AddressPattern::Address(address) => AddressPattern::Address(new(address)),
                    AddressPattern::Domain(_) => old.clone(),
                };
                for pattern in keeps_old.then_some(old).into_iter().chain([now]) {
                    if !list.contains(&pattern) {
                        list.push(pattern);
                    }
                }
            }
        }
        if rule.to_string().parse::<Self>().is_ok() {
            *self = rule;
        } else if keeps_old {
            self.readdress(new, false);
        }
    }
}

impl FromStr for MailRule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let too_long = || format!("a rule may have at most {MAIL_RULE_OCTETS} octets");
        if text.len() > MAIL_RULE_OCTETS {
            return Err(too_long());
        }
        let rule = parse(text).map_err(|reason| format!("invalid rule {text:?}: {reason}"))?;
        // The length is checked again, because domain names are stored in their ASCII form, which may be
        // longer.
        if rule.to_string().len() > MAIL_RULE_OCTETS { Err(too_long()) } else { Ok(rule) }
    }
}

fn parse(text: &str) -> Result<MailRule, String> {
    if text.chars().any(char::is_control) {
        return Err("it contains a control character".into());
    }
    let all: Vec<&str> = text.split_whitespace().collect();
    let mut words = all.iter().copied().peekable();
    let is_trial = words.next_if_eq(&"trial").is_some();
    let direction = words.peek().and_then(|word| value_of(&DIRECTIONS, word));
    words.next_if(|_| direction.is_some());
    let action = words.next().and_then(|word| value_of(&ACTIONS, word)).ok_or(
        "it must begin with accept, junk, quarantine, refuse, copy or redirect, after trial and the direction if any",
    )?;
    let mut target = None;
    if matches!(action, RuleAction::Copy | RuleAction::Redirect) {
        let Some(Ok(AddressPattern::Address(address))) = words.next().map(pattern) else {
            return Err("an address must follow copy or redirect".into());
        };
        target = Some(address);
    }
    let words: Vec<&str> = words.collect();
    let is_short = words.len() + 1 == all.len();
    let conditions = match words.first() {
        None if direction.is_some() => Vec::new(),
        Some(&"header") if is_short => vec![condition(&words, is_short)?],
        _ => split(&words).into_iter().map(|words| condition(words, is_short)).collect::<Result<_, _>>()?,
    };
    let direction = direction.unwrap_or(RuleDirection::Incoming);
    let names_sender = |one: &Condition| !one.is_negated && matches!(one.test, RuleTest::Sender(_));
    match (direction, action) {
        (RuleDirection::Incoming, RuleAction::Accept) if !conditions.iter().any(names_sender) => {
            Err("only a sender can be accepted: headers and attachments can be forged".into())
        }
        (RuleDirection::Outgoing, RuleAction::Junk | RuleAction::Quarantine) => {
            Err("outgoing mail has no Junk and no quarantine: refuse it, or redirect it to a reviewer".into())
        }
        _ => Ok(MailRule { is_trial, direction, action, target, conditions }),
    }
}

fn value_of<T: Copy>(table: &[(&str, T)], word: &str) -> Option<T> {
    table.iter().find(|(known, _)| *known == word).map(|(_, value)| *value)
}

fn word_of<T: Copy + PartialEq>(table: &[(&'static str, T)], value: T) -> &'static str {
    table.iter().find(|(_, known)| *known == value).map_or("", |(word, _)| word)
}

/// Splits at each `and` that a condition follows. Any other is part of a header's text.
fn split<'w>(words: &'w [&'w str]) -> Vec<&'w [&'w str]> {
    let mut parts = Vec::new();
    let mut start = 0;
    for at in 0..words.len() {
        if let ["and", "not", kind, ..] | ["and", kind, ..] = &words[at..]
            && matches!(*kind, "sender" | "recipient" | "attachment" | "header")
        {
            parts.push(&words[start..at]);
            start = at + 1;
        }
    }
    parts.push(&words[start..]);
    parts
}

/// `is_short` is set for the form of release 1.1, whose stored lists may contain the word `and`.
fn condition(words: &[&str], is_short: bool) -> Result<Condition, String> {
    let tested = words.strip_prefix(&["not"]);
    let patterns = |values: &[&str]| values.iter().copied().map(pattern).collect::<Result<Vec<_>, _>>();
    let test = match tested.unwrap_or(words) {
        [kind @ ("sender" | "recipient" | "attachment" | "header")] => {
            return Err(format!("a value is missing after {kind}"));
        }
        ["header", values @ ..] => header(&values.join(" "))?,
        values if !is_short && values.contains(&"and") => {
            return Err("a condition must follow \"and\"".into());
        }
        ["sender", values @ ..] => RuleTest::Sender(patterns(values)?),
        ["recipient", values @ ..] => RuleTest::Recipient(patterns(values)?),
        ["attachment", values @ ..] => {
            RuleTest::Attachment(values.iter().copied().map(attachment).collect::<Result<_, _>>()?)
        }
        _ => return Err("a condition must begin with sender, recipient, attachment or header".into()),
    };
    Ok(Condition { is_negated: tested.is_some(), test })
}

fn pattern(word: &str) -> Result<AddressPattern, String> {
    let pattern = match word.contains('@') {
        // Wildcards and commas are refused, because they would be taken literally and match nothing.
        _ if word.contains(['*', ',']) => None,
        true => word.parse().ok().map(AddressPattern::Address),
        false => word.parse().ok().map(AddressPattern::Domain),
    };
    pattern.ok_or_else(|| format!("{word:?} is neither an address nor a domain"))
}

fn attachment(word: &str) -> Result<String, String> {
    let is_name = |name: &str| {
        let is_allowed = |octet: u8| octet.is_ascii_alphanumeric() || b"+-._".contains(&octet);
        !name.is_empty() && !name.ends_with('.') && name.bytes().all(is_allowed)
    };
    let is_valid = match word.split_once('/') {
        Some((kind, subtype)) => {
            !kind.starts_with('.') && is_name(kind) && (subtype == "*" || is_name(subtype))
        }
        None => word.strip_prefix('.').is_some_and(is_name),
    };
    match is_valid {
        true => Ok(word.to_ascii_lowercase()),
        false => Err(format!("{word:?} is not a file type such as .exe, application/zip or video/*")),
    }
}

fn header(field: &str) -> Result<RuleTest, String> {
    let (name, text) = field.split_once(':').unwrap_or((field, ""));
    match !name.is_empty() && name.bytes().all(|octet| octet.is_ascii_graphic()) {
        true => Ok(RuleTest::Header { name: name.to_owned(), text: text.trim().to_owned() }),
        false => Err("write the field as NAME or NAME: TEXT".into()),
    }
}

impl fmt::Display for MailRule {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names_direction = self.direction != RuleDirection::Incoming || self.conditions.len() != 1;
        let trial = self.is_trial.then_some("trial");
        let direction = names_direction.then(|| word_of(&DIRECTIONS, self.direction));
        trial.iter().chain(&direction).try_for_each(|word| write!(out, "{word} "))?;
        out.write_str(word_of(&ACTIONS, self.action))?;
        self.target.iter().try_for_each(|target| write!(out, " {target}"))?;
        let mut conditions = self.conditions.iter().enumerate();
        conditions.try_for_each(|(at, one)| write!(out, "{} {one}", if at == 0 { "" } else { " and" }))
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.is_negated.then_some("not").iter().try_for_each(|word| write!(out, "{word} "))?;
        out.write_str(self.test.name())?;
        match &self.test {
            RuleTest::Sender(patterns) | RuleTest::Recipient(patterns) => {
                patterns.iter().try_for_each(|pattern| match pattern {
                    AddressPattern::Address(address) => write!(out, " {address}"),
                    AddressPattern::Domain(domain) => write!(out, " {domain}"),
                })
            }
            RuleTest::Attachment(types) => write!(out, " {}", types.join(" ")),
            RuleTest::Header { name, text } if text.is_empty() => write!(out, " {name}"),
            RuleTest::Header { name, text } => write!(out, " {name}: {text}"),
        }
    }
}

impl TryFrom<String> for MailRule {
    type Error = String;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<MailRule> for String {
    fn from(rule: MailRule) -> Self {
        rule.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_stored_in_one_form() {
        for (typed, stored) in [
            (" refuse  attachment .EXE Video/* .tar.gz", "refuse attachment .exe video/* .tar.gz"),
            (
                "accept sender Bücher.example Ann@A.example",
                "accept sender xn--bcher-kva.example Ann@a.example",
            ),
            ("junk header Subject:Re:  grün", "junk header Subject: Re: grün"),
            ("junk header X-Bulk:", "junk header X-Bulk"),
            ("incoming junk header X: a and b", "junk header X: a and b"),
            ("junk header X: a and sender b.example", "junk header X: a and sender b.example"),
            ("junk sender b.example and not header X", "incoming junk sender b.example and not header X"),
            ("trial  outgoing copy a@B.example", "trial outgoing copy a@b.example"),
        ] {
            let rule: MailRule = typed.parse().expect(typed);
            assert_eq!(rule.to_string(), stored);
            assert_eq!(stored.parse(), Ok(rule));
        }
    }

    #[test]
    fn invalid_rules_are_explained() {
        let long = format!("junk header Subject: {}", "x".repeat(MAIL_RULE_OCTETS));
        let growing = format!("junk sender{}", " ü.de".repeat(MAIL_RULE_OCTETS / 7));
        for (typed, reason) in [
            ("", "begin with"),
            ("junk body x", "must begin with sender"),
            ("refuse", "must begin with sender"),
            ("outgoing refuse sender a.example and body x", "must follow"),
            ("copy a.example header X", "an address must follow"),
            ("outgoing junk header X", "no Junk"),
            ("accept not sender a.example", "can be forged"),
            ("junk sender", "after sender"),
            ("junk sender *@a.example", "neither an address"),
            ("junk sender a.example,b.example", "neither an address"),
            ("junk attachment exe", "not a file type"),
            ("junk attachment .exe,.js", "not a file type"),
            ("junk header Subject casino", "NAME: TEXT"),
            ("junk header Subject: a\r\nb", "control character"),
            ("accept header X-Good", "can be forged"),
            (&long, "at most"),
            (&growing, "at most"),
        ] {
            let error = typed.parse::<MailRule>().expect_err(typed);
            assert!(error.contains(reason), "{typed}: {error}");
        }
    }
}
