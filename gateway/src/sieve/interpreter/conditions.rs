//! Evaluates tests.

use std::ops::Range;

use super::state::{State, Step, Stop};
use crate::limits::SIEVE_LIST_VALUES;
use crate::message::{address, date, header};
use crate::sieve::address_list::AddressList;
use crate::sieve::body_view;
use crate::sieve::date_part::{date_part, parse_zone};
use crate::sieve::facts::{DuplicateKey, ListQuery, Question};
use crate::sieve::folders;
use crate::sieve::header_view::FieldView;
use crate::sieve::matching::{self, Comparator, MatchType};
use crate::sieve::part_view::elements;
use crate::sieve::program::{
    AddressPart, BodyPart, Duplicate, DuplicateId, FieldElement, HeaderSource, Index, Matching, Test, Zone,
};
use crate::sieve::template::Template;

/// Seconds for which `duplicate` remembers a message by default: a week.
const DUPLICATE_SECONDS: u64 = 7 * 24 * 60 * 60;
/// Maximum of `:seconds`: 90 days.
const DUPLICATE_SECONDS_MAXIMUM: u64 = 90 * 24 * 60 * 60;

impl<'a> State<'a> {
    pub(super) fn test(&mut self, test: &Test) -> Step<bool> {
        self.work(16)?;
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
                let size = self.facts.message.len() as u64;
                Ok(if *is_over { size > *octets } else { size < *octets })
            }
            Test::Exists { names, source } => {
                let names = self.expand_all(names);
                self.count_header(*source, names.len())?;
                Ok(names.iter().all(|name| !self.fields_of(*source, name).is_empty()))
            }
            Test::MailboxIdExists(ids) => {
                let ids = self.expand_all(ids);
                Ok(ids.iter().all(|id| self.facts.folders.iter().any(|folder| folder.id == *id)))
            }
            Test::ValidList(names) => {
                Ok(self.expand_all(names).iter().all(|name| AddressList::parse(name).is_some()))
            }
            Test::MailboxExists(names) => {
                let names = self.expand_all(names);
                Ok(names.iter().all(|name| folders::find(self.facts.folders, name).is_some()))
            }
            Test::SpecialUseExists { mailbox, uses } => Ok(self.special_use_exists(mailbox.as_ref(), uses)),
            Test::ValidNotifyMethod(methods) => Ok(self.expand_all(methods).iter().all(|one| is_mailto(one))),
            Test::Duplicate(duplicate) => self.duplicate(duplicate),
            _ => self.compare(test),
        }
    }

    /// Evaluates a test that compares values with keys.
    fn compare(&mut self, test: &Test) -> Step<bool> {
        let (values, matching) = match test {
            Test::Header { names, element, source, index, matching } => {
                let parameters = match element {
                    FieldElement::Parameters(names) => self.expand_all(names),
                    _ => Vec::new(),
                };
                let read = |field: &FieldView<'_>| elements(field.name, field.value, element, &parameters);
                (self.fields(*source, names, *index, read)?, matching)
            }
            Test::Address { names, part, source, index, matching } => {
                let read = |field: &FieldView<'_>| addresses(field.value, *part);
                (self.fields(*source, names, *index, read)?, matching)
            }
            Test::Envelope { fields, part, matching } => (self.envelope(fields, *part), matching),
            Test::Text { sources, matching } => {
                let mut values = self.expand_all(sources);
                // `:count` does not count empty strings (RFC 5229 §5).
                if matches!(matching.match_type, MatchType::Count(_)) {
                    values.retain(|value| !value.is_empty());
                }
                (values, matching)
            }
            Test::HasFlag { variables, matching } => {
                let listed = variables.iter().flat_map(|variable| words(self.value(variable)));
                let flags = if variables.is_empty() { self.flags.clone() } else { listed.collect() };
                (flags, matching)
            }
            Test::Body { part, matching } => return self.body_matches(part, matching),
            Test::Date { matching, .. } => (self.date(test).into_iter().collect(), matching),
            Test::Environment { item, matching } => (self.environment(item).into_iter().collect(), matching),
            Test::SpamScore { percent, matching } => {
                (vec![spam_score(self.facts.spam_percent, *percent).to_string()], matching)
            }
            Test::VirusScore(matching) => (vec![self.facts.virus_score.unwrap_or(0).to_string()], matching),
            Test::NotifyCapability { method, capability, matching } => {
                let is_online = self.expand(capability).eq_ignore_ascii_case("online");
                let known = is_online && is_mailto(&self.expand(method));
                (known.then(|| "maybe".to_owned()).into_iter().collect(), matching)
            }
            _ => return Ok(false),
        };
        self.matches(matching, &values, true)
    }

    /// Compares each value with each key. If `captures` is set, a match also sets the match variables.
    pub(super) fn matches<V: AsRef<str>>(
        &mut self,
        matching: &Matching,
        values: &[V],
        captures: bool,
    ) -> Step<bool> {
        let comparator = matching.comparator;
        for key in &matching.keys {
            let text = self.expand(&key.text);
            if matching.match_type == MatchType::List {
                if self.is_listed(&text, values)? {
                    return Ok(true);
                }
                continue;
            }
            if let MatchType::Count(relation) = matching.match_type {
                if relation.holds(Comparator::AsciiNumeric.compare(&values.len().to_string(), &text)) {
                    return Ok(true);
                }
                continue;
            }
            let folded = comparator.fold(&text);
            let compiled = match (matching.match_type, &key.regex) {
                (MatchType::Regex, None) => Some(matching::compile(&text, comparator)?),
                (_, regex) => regex.clone(),
            };
            for value in values {
                let value = value.as_ref();
                self.work(value.len() + text.len() + 16)?;
                let found = match matching.match_type {
                    MatchType::Is => comparator.compare(value, &text).is_eq(),
                    MatchType::Value(relation) => relation.holds(comparator.compare(value, &text)),
                    MatchType::Contains => comparator.fold(value).contains(&folded),
                    MatchType::Matches => {
                        // In the worst case each `*` is tried at each position.
                        self.work(value.len().saturating_mul(text.len()))?;
                        self.note(matching::wildcards(value, &text, comparator), captures)
                    }
                    MatchType::Regex => {
                        self.work(value.len().saturating_mul(8))?;
                        let groups = compiled.as_ref().and_then(|regex| regex.captures(value));
                        let groups = groups.map(|groups| {
                            let text = |group: Option<regex::Match<'_>>| {
                                group.map(|group| group.as_str().to_owned()).unwrap_or_default()
                            };
                            groups.iter().map(text).collect()
                        });
                        self.note(groups, captures)
                    }
                    MatchType::Count(_) | MatchType::List => false,
                };
                if found {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn note(&mut self, found: Option<Vec<String>>, captures: bool) -> bool {
        let is_found = found.is_some();
        if let Some(found) = found.filter(|_| captures) {
            self.matched = found;
        }
        is_found
    }

    /// Looks the values up in an address list. The first value that is in the list becomes `${0}` (RFC 6134
    /// §2.2).
    fn is_listed<V: AsRef<str>>(&mut self, name: &str, values: &[V]) -> Step<bool> {
        let Some(list) = AddressList::parse(name) else {
            return Err(Stop::Failed(format!("there is no address list {name:?}")));
        };
        let values = values.iter().map(|value| value.as_ref().trim()).filter(|value| !value.is_empty());
        let values: Vec<String> = values.take(SIEVE_LIST_VALUES).map(String::from).collect();
        if values.is_empty() {
            return Ok(false);
        }
        let query = ListQuery { list, values };
        match self.answers.listed.get(&query) {
            None => Err(Stop::Asks(Question::Listed(query))),
            Some(found) => Ok(self.note(found.clone().map(|found| vec![found]), true)),
        }
    }

    /// Returns what `read` finds in the named fields.
    fn fields(
        &mut self,
        source: HeaderSource,
        names: &[Template],
        index: Option<Index>,
        read: impl Fn(&FieldView<'_>) -> Vec<String>,
    ) -> Step<Vec<String>> {
        let names = self.expand_all(names);
        self.count_header(source, names.len())?;
        let fields: Vec<_> = names.iter().flat_map(|name| self.fields_of(source, name)).collect();
        let fields = match index {
            None => &fields[..],
            Some(index) => select(&fields, index),
        };
        Ok(fields.iter().flat_map(read).collect())
    }

    /// Returns the positions of the MIME parts in which a test looks for header fields.
    fn parts_of(&self, source: HeaderSource) -> Range<usize> {
        let part = self.frame.part.unwrap_or(0);
        match source {
            HeaderSource::Message => 0..1,
            HeaderSource::Part => part..part + 1,
            HeaderSource::PartTree => self.parts().subtree(part),
        }
    }

    /// Adds the cost of searching the headers of MIME parts to the script's work counter. `fields` is the
    /// number of field names to search for.
    fn count_header(&mut self, source: HeaderSource, fields: usize) -> Step<()> {
        if source == HeaderSource::Message {
            return Ok(());
        }
        let octets: usize = self.parts_of(source).map(|part| 64 + self.parts().header(part).len()).sum();
        self.work(octets.saturating_mul(fields))
    }

    fn fields_of(&self, source: HeaderSource, name: &str) -> Vec<FieldView<'_>> {
        let in_part = |part| match part {
            // The message's own header includes the changes that the script has made.
            0 => self.header.fields(name),
            part => {
                let fields = header::fields(self.parts().header(part)).enumerate();
                let named = fields.filter(|(_, field)| field.is(name));
                let view = |(position, field): (usize, header::Field<'a>)| FieldView {
                    position,
                    name: field.name,
                    value: field.value,
                };
                named.map(view).collect()
            }
        };
        self.parts_of(source).flat_map(in_part).collect()
    }

    fn envelope(&self, fields: &[Template], part: AddressPart) -> Vec<String> {
        let mut values = Vec::new();
        for field in self.expand_all(fields) {
            let address = match field.to_ascii_lowercase().as_str() {
                "from" => self.facts.sender,
                "to" => self.facts.recipient,
                _ => continue,
            };
            // Every address part of the null reverse-path is the empty string (RFC 5228 §5.4).
            match address.rsplit_once('@') {
                None => values.push(address.to_owned()),
                Some((local, domain)) => values.extend(address_part(local, domain, part)),
            }
        }
        values
    }

    fn body_matches(&mut self, part: &BodyPart, matching: &Matching) -> Step<bool> {
        let texts: Vec<String> = match part {
            BodyPart::Raw => vec![body_view::raw(self.facts.message)],
            BodyPart::Text => self.body().of_types(&["text".into()]).into_iter().map(String::from).collect(),
            BodyPart::Content(types) => {
                let types = self.expand_all(types);
                self.body().of_types(&types).into_iter().map(String::from).collect()
            }
        };
        // Wildcards in a `body` test do not set match variables (RFC 5173 §6).
        self.matches(matching, &texts, false)
    }

    fn date(&self, test: &Test) -> Option<String> {
        let Test::Date { header, index, zone, part, .. } = test else { return None };
        let (time, original) = match header {
            None => (self.facts.now, 0),
            Some(name) => {
                let fields = self.header.fields(&self.expand(name));
                let index = index.unwrap_or(Index { number: 1, from_last: false });
                // In Received fields the date follows the last semicolon.
                let value = select(&fields, index).first()?.value;
                date::with_zone(value.rsplit(|octet| *octet == b';').next()?.trim_ascii())?
            }
        };
        let zone = match zone {
            Zone::Utc => 0,
            Zone::Original => original,
            Zone::Offset(zone) => parse_zone(&self.expand(zone))?,
        };
        date_part(time, zone, &self.expand(part))
    }

    fn environment(&self, item: &Template) -> Option<String> {
        let value = match self.expand(item).to_ascii_lowercase().as_str() {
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

    fn special_use_exists(&self, mailbox: Option<&Template>, uses: &[Template]) -> bool {
        let mailbox = mailbox.map(|mailbox| folders::find(self.facts.folders, &self.expand(mailbox)));
        self.expand_all(uses).iter().all(|wanted| {
            let has = |folder: &crate::sieve::facts::Folder| {
                folder.special_use.as_ref().is_some_and(|one| one.eq_ignore_ascii_case(wanted))
            };
            match mailbox {
                Some(folder) => folder.is_some_and(has),
                None => self.facts.folders.iter().any(has),
            }
        })
    }

    fn duplicate(&mut self, test: &Duplicate) -> Step<bool> {
        // RFC 7352 §3.3: false even if another test has remembered the message.
        if test.seconds == Some(0) {
            return Ok(false);
        }
        let id = match &test.id {
            DuplicateId::Value(value) => self.expand(value),
            DuplicateId::Header(name) => {
                let fields = self.header.fields(&self.expand(name));
                fields.first().map(|field| field.text()).unwrap_or_default()
            }
        };
        // A message without an id is never a duplicate.
        if id.is_empty() {
            return Ok(false);
        }
        let handle = test.handle.as_ref().map(|handle| self.expand(handle)).unwrap_or_default();
        let key = DuplicateKey { handle, id };
        let Some(is_known) = self.answers.duplicates.get(&key).copied() else {
            return Err(Stop::Asks(Question::Duplicate(key)));
        };
        let seconds = test.seconds.unwrap_or(DUPLICATE_SECONDS).min(DUPLICATE_SECONDS_MAXIMUM);
        if (!is_known || test.last) && !self.outcome.remember.iter().any(|(known, _)| *known == key) {
            self.outcome.remember.push((key, seconds));
        }
        Ok(is_known)
    }
}

/// Returns the field that `:index` selects, if it exists.
fn select<T>(fields: &[T], index: Index) -> &[T] {
    let position = match index.from_last {
        true => fields.len().checked_sub(index.number),
        false => index.number.checked_sub(1),
    };
    position.and_then(|position| fields.get(position..=position)).unwrap_or_default()
}

/// Returns the position that `:index` selects, or all positions if there is no index.
pub(super) fn select_position(positions: &[usize], index: Option<Index>) -> Vec<usize> {
    index.map_or(positions, |index| select(positions, index)).to_vec()
}

/// Returns the requested address part of each address in a field.
fn addresses(value: &[u8], part: AddressPart) -> Vec<String> {
    let text = |octets: &[u8]| String::from_utf8_lossy(octets).into_owned();
    let read = |entry: address::HeaderAddress<'_>| {
        // The entries that mark the start and the end of an address group have no host.
        let (local, domain) = (text(entry.mailbox.as_deref()?), text(entry.host.as_deref()?));
        if domain.is_empty() {
            return (part != AddressPart::Domain && part != AddressPart::Detail).then_some(local);
        }
        address_part(&local, &domain, part)
    };
    address::parse(&crate::message::header::unfold(value)).into_iter().filter_map(read).collect()
}

fn address_part(local: &str, domain: &str, part: AddressPart) -> Option<String> {
    let detail = local.split_once('+');
    Some(match part {
        AddressPart::All => format!("{local}@{domain}"),
        AddressPart::LocalPart => local.into(),
        AddressPart::Domain => domain.into(),
        AddressPart::User => detail.map_or(local, |(user, _)| user).into(),
        AddressPart::Detail => detail?.1.into(),
    })
}

pub(super) fn words(text: &str) -> Vec<String> {
    text.split_ascii_whitespace().map(String::from).collect()
}

pub(super) fn is_mailto(method: &str) -> bool {
    let rest = method.get(..7).filter(|start| start.eq_ignore_ascii_case("mailto:"));
    rest.is_some() && method[7..].split('?').next().is_some_and(|address| address.contains('@'))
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
