//! Evaluates tests.

use sterna_gateway_message::date;

use super::fields::{address_part, select};
use super::state::{State, Step, Stop};
use crate::body_view::{self, BodyView, Selection};
use crate::date_part::{date_part, parse_zone};
use crate::facts::{DuplicateKey, Folder, Question};
use crate::folders;
use crate::matching::MatchType;
use crate::meter::Held;
use crate::outcome::{OUTCOME_COPIES, SIEVE_ACTIONS_OCTETS};
use crate::program::{AddressPart, BodyPart, Duplicate, DuplicateId, Index, Matching, Test, Zone};
use crate::template::Template;

/// Seconds for which `duplicate` remembers a message by default: a week.
const DUPLICATE_SECONDS: u64 = 7 * 24 * 60 * 60;
/// Maximum of `:seconds`: 90 days.
const DUPLICATE_SECONDS_MAXIMUM: u64 = 90 * 24 * 60 * 60;
/// Octets of a field that are read as a date. A date has about 30, and may have comments.
const DATE_OCTETS: usize = 500;

impl State<'_> {
    pub(super) fn test(&mut self, test: &Test) -> Step<bool> {
        self.meter.work(16)?;
        let mark = self.meter.mark();
        let holds = self.evaluate(test)?;
        self.meter.release_scratch(mark);
        Ok(holds)
    }

    fn evaluate(&mut self, test: &Test) -> Step<bool> {
        match test {
            Test::Constant(value) => Ok(*value),
            Test::Not(inner) => Ok(!self.test(inner)?),
            Test::AllOf(tests) => {
                for test in tests {
                    if !self.test(test)? {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            Test::AnyOf(tests) => {
                for test in tests {
                    if self.test(test)? {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
            Test::Size { is_over, octets } => {
                let size = self.facts.message.len().saturating_add_signed(self.header.growth_octets) as u64;
                Ok(if *is_over { size > *octets } else { size < *octets })
            }
            Test::Exists { names, source } => self.all(names, |name| self.has_field(*source, name)),
            Test::MailboxIdExists(ids) => self.all(ids, |id| {
                self.meter.work(2 * self.folders()?.len())?;
                Ok(self.folders()?.iter().any(|folder| folder.id == id))
            }),
            Test::ValidList(names) => self.all(names, |name| Ok(self.address_list(name)?.is_some())),
            Test::MailboxExists(names) => self.all(names, |name| Ok(self.folder(name)?.is_some())),
            Test::SpecialUseExists { mailbox, uses } => self.special_use_exists(mailbox.as_ref(), uses),
            Test::ValidNotifyMethod(methods) => self.all(methods, |method| Ok(self.mailto(method)?.is_ok())),
            Test::Duplicate(duplicate) => self.duplicate(duplicate),
            _ => self.compare(test),
        }
    }

    /// Returns whether `holds` is true for each of the strings.
    fn all(&self, templates: &[Template], holds: impl Fn(&str) -> Step<bool>) -> Step<bool> {
        let mark = self.meter.mark();
        for template in templates {
            if !holds(&self.expand(template)?)? {
                return Ok(false);
            }
            self.meter.release_scratch(mark);
        }
        Ok(true)
    }

    pub(super) fn folders(&self) -> Step<&[Folder]> {
        self.answers.folders.as_deref().ok_or(Stop::Asks(Question::Folders))
    }

    fn folder(&self, name: &str) -> Step<Option<&Folder>> {
        folders::charge(self.folders()?, name, &self.meter)?;
        Ok(folders::find(self.folders()?, name))
    }

    /// Evaluates a test that compares values with keys.
    fn compare(&mut self, test: &Test) -> Step<bool> {
        if matches!(test, Test::SpamScore { .. } | Test::VirusScore(_)) {
            self.knows_verdict.set(true);
        }
        let (values, matching) = match test {
            Test::Header { names, element, source, index, matching } => {
                (self.field_values(&self.fields(*source, names, *index)?, element)?, matching)
            }
            Test::Address { names, part, source, index, matching } => {
                (self.addresses(&self.fields(*source, names, *index)?, *part)?, matching)
            }
            Test::Envelope { fields, part, matching } => (self.envelope(fields, *part)?, matching),
            Test::Text { sources, matching } => {
                let mut values = self.expand_all(sources)?;
                // `:count` does not count empty strings (RFC 5229 §5).
                if matches!(matching.match_type, MatchType::Count(_)) {
                    values.retain(|value| !value.is_empty());
                }
                (values, matching)
            }
            Test::HasFlag { variables, matching } => return self.has_flag(variables, matching),
            Test::Body { part, matching } => return self.body_matches(part, matching),
            Test::Date { matching, .. } => (self.date(test)?.into_iter().collect(), matching),
            Test::Environment { item, matching } => {
                (self.environment(&self.expand(item)?).into_iter().collect(), matching)
            }
            Test::SpamScore { percent, matching } => {
                (vec![spam_score(self.facts.spam_percent, *percent).to_string()], matching)
            }
            Test::VirusScore(matching) => (vec![self.facts.virus_score.unwrap_or(0).to_string()], matching),
            Test::NotifyCapability { method, capability, matching } => {
                let is_online = self.expand(capability)?.eq_ignore_ascii_case("online");
                let known = is_online && self.mailto(&self.expand(method)?)?.is_ok();
                (known.then(|| "maybe".to_owned()).into_iter().collect(), matching)
            }
            _ => return Ok(false),
        };
        self.matches(matching, &values)
    }

    fn envelope(&self, fields: &[Template], part: AddressPart) -> Step<Vec<String>> {
        let mut values = Vec::new();
        for field in self.expand_all(fields)? {
            let address = match field {
                _ if field.eq_ignore_ascii_case("from") => self.facts.sender,
                _ if field.eq_ignore_ascii_case("to") => self.facts.recipient,
                _ => continue,
            };
            // Every address part of the null reverse-path is the empty string (RFC 5228 §5.4).
            let value = match address.rsplit_once('@') {
                None => Some(address.to_owned()),
                Some((local, domain)) => address_part(local, domain, part),
            };
            value.iter().try_for_each(|value| self.push(&mut values, value))?;
        }
        Ok(values)
    }

    /// Wildcards in a `body` test do not set match variables (RFC 5173 §6).
    fn body_matches(&mut self, part: &BodyPart, matching: &Matching) -> Step<bool> {
        let Some(raw) = self.raw_body() else { return Ok(false) };
        let selection = match part {
            BodyPart::Raw => return self.is_match(matching, &[body_view::raw(raw, &self.meter)?]),
            BodyPart::Text => Selection::Text,
            BodyPart::Content(types) => Selection::Content(self.expand_all(types)?),
        };
        let body = match self.body.take().filter(|body| body.selection == selection) {
            Some(body) => body,
            None => BodyView::new(self.parts()?, selection, &self.meter)?,
        };
        let is_match = self.is_match(matching, &body.texts(&self.meter)?);
        self.body = Some(body);
        is_match
    }

    fn date(&self, test: &Test) -> Step<Option<String>> {
        let Test::Date { header, index, zone, part, .. } = test else { return Ok(None) };
        let found = match header {
            None => Some((self.facts.now, 0)),
            Some(name) => {
                let fields = self.message_fields(&self.expand(name)?)?;
                let index = index.unwrap_or(Index { number: 1, from_last: false });
                let Some(field) = select(&fields, index).first() else { return Ok(None) };
                self.meter.work(256 + field.value.len())?;
                // In Received fields the date follows the last semicolon.
                let value =
                    field.value.rsplit(|octet| *octet == b';').next().unwrap_or_default().trim_ascii();
                date::with_zone(&value[..value.len().min(DATE_OCTETS)])
            }
        };
        let Some((time, original)) = found else { return Ok(None) };
        let zone = match zone {
            Zone::Utc => Some(0),
            Zone::Original => Some(original),
            Zone::Offset(zone) => parse_zone(&self.expand(zone)?),
        };
        let part = self.expand(part)?;
        self.meter.work(256)?;
        self.meter.check(part.len())?;
        Ok(zone.and_then(|zone| date_part(time, zone, &part)))
    }

    fn environment(&self, item: &str) -> Option<String> {
        let value = match item.get(..item.len().min(16))?.to_ascii_lowercase().as_str() {
            "domain" => self.facts.recipient.rsplit_once('@')?.1,
            "host" => self.facts.host,
            "location" => "MDA",
            "name" => "Sterna",
            "phase" => "during",
            "remote-ip" if !self.facts.remote_ip.is_empty() => self.facts.remote_ip,
            "version" => env!("CARGO_PKG_VERSION"),
            _ => return None,
        };
        Some(value.to_owned())
    }

    fn special_use_exists(&self, mailbox: Option<&Template>, uses: &[Template]) -> Step<bool> {
        let mailbox = self.expand_some(mailbox)?.map(|name| self.folder(&name)).transpose()?;
        self.all(uses, |wanted| {
            self.meter.work(2 * self.folders()?.len())?;
            let has = |folder: &Folder| {
                folder.special_use.as_ref().is_some_and(|one| one.eq_ignore_ascii_case(wanted))
            };
            Ok(match mailbox {
                Some(folder) => folder.is_some_and(has),
                None => self.folders()?.iter().any(has),
            })
        })
    }

    fn duplicate(&mut self, test: &Duplicate) -> Step<bool> {
        // RFC 7352 §3.3: false even if another test has remembered the message.
        if test.seconds == Some(0) {
            return Ok(false);
        }
        let id = match &test.id {
            DuplicateId::Value(value) => self.expand(value)?,
            DuplicateId::Header(name) => self.first_text(&self.expand(name)?)?,
        };
        // A message without an id is never a duplicate.
        if id.is_empty() {
            return Ok(false);
        }
        let handle = self.expand_some(test.handle.as_ref())?.unwrap_or_default();
        self.meter.work(256 + id.len())?;
        let key = DuplicateKey { handle, id };
        let Some(is_known) = self.answers.duplicates.get(&key).copied() else {
            return Err(Stop::Asks(Question::Duplicate(key)));
        };
        let seconds = test.seconds.unwrap_or(DUPLICATE_SECONDS).min(DUPLICATE_SECONDS_MAXIMUM);
        if (!is_known || test.last) && !self.outcome.remember.iter().any(|(known, _)| *known == key) {
            let octets =
                |key: &DuplicateKey| size_of::<(DuplicateKey, u64)>() + key.handle.len() + key.id.len();
            let known: usize = self.outcome.remember.iter().map(|(known, _)| octets(known)).sum();
            if known + octets(&key) > SIEVE_ACTIONS_OCTETS {
                return Err(Stop::Failed(format!("duplicate: the ids exceed {SIEVE_ACTIONS_OCTETS} octets")));
            }
            self.meter.hold_more(Held::Outcome, OUTCOME_COPIES * octets(&key))?;
            self.outcome.remember.push((key, seconds));
        }
        Ok(is_known)
    }
}

/// Returns the value of `spamtest` (RFC 5235 §2). The range is 1 to 10, or 0 to 100 with `:percent`. A
/// message that was not examined gets 0.
fn spam_score(percent: Option<u8>, in_percent: bool) -> u8 {
    match percent.map(|percent| percent.min(100)) {
        None => 0,
        Some(percent) if in_percent => percent,
        Some(percent) => 1 + percent / 11,
    }
}
