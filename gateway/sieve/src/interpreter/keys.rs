//! Compares the values of a test with its keys, and sets the match variables.

use std::borrow::Cow;
use std::ops::Range;

use super::state::{SIEVE_STRING_OCTETS, State, Step, Stop};
use crate::address_list::AddressList;
use crate::facts::{ListQuery, Question};
use crate::matching::{self, Comparator, MatchType};
use crate::meter::{Held, ITEM_OCTETS};
use crate::program::{Key, Matching};
use crate::regex::key::RegexKey;

/// Maximum number of values that a `:list` test of a Sieve script looks up. Further values are ignored. The
/// limit is needed because a message may have thousands of recipients.
pub const SIEVE_LIST_VALUES: usize = 100;

/// Size of the keys of `:contains` that are searched in one pass over a value, in octets.
const KEY_BATCH_OCTETS: usize = 16 * 1024;

/// A value that matches a key.
struct Match<'v> {
    value: &'v str,
    /// The match variables, as ranges of `value`. Empty if the match type sets none.
    ranges: Vec<Range<usize>>,
}

impl<'a> State<'a> {
    /// Compares each value with each key. A match may set the match variables.
    pub(super) fn matches<V: AsRef<str>>(&mut self, matching: &Matching, values: &[V]) -> Step<bool> {
        let mark = self.meter.mark();
        let Some(Match { value, ranges }) = self.find(matching, values, true)? else { return Ok(false) };
        if !ranges.is_empty() {
            let texts = ranges.into_iter().map(|range| {
                let text = &value[range];
                &text[..text.floor_char_boundary(SIEVE_STRING_OCTETS)]
            });
            let octets = texts.clone().map(|text| ITEM_OCTETS + text.len()).sum();
            self.matched = Vec::new();
            self.meter.work(octets)?;
            self.meter.hold(Held::MatchVariables, octets)?;
            self.matched = texts.map(String::from).collect();
        }
        self.meter.release_scratch(mark);
        Ok(true)
    }

    /// Like [`Self::matches`], but leaves the match variables as they are.
    pub(super) fn is_match<V: AsRef<str>>(&self, matching: &Matching, values: &[V]) -> Step<bool> {
        let mark = self.meter.mark();
        let is_match = self.find(matching, values, false)?.is_some();
        self.meter.release_scratch(mark);
        Ok(is_match)
    }

    fn find<'v, V: AsRef<str>>(
        &self,
        matching: &Matching,
        values: &'v [V],
        captures: bool,
    ) -> Step<Option<Match<'v>>>
    where
        'a: 'v,
    {
        if matching.match_type == MatchType::Contains {
            return Ok(self.contains(matching, values)?.then(|| Match { value: "", ranges: Vec::new() }));
        }
        let mark = self.meter.mark();
        for key in &matching.keys {
            let text = self.expand(&key.text)?;
            let found = match matching.match_type {
                MatchType::List => self.find_listed(&text, values)?,
                MatchType::Count(relation) => {
                    self.meter.work(32)?;
                    self.meter.check(3 * text.len())?;
                    let order = Comparator::AsciiNumeric.compare(&values.len().to_string(), &text);
                    relation.holds(order).then(|| Match { value: "", ranges: Vec::new() })
                }
                MatchType::Regex if values.is_empty() && key.text.is_constant() => None,
                MatchType::Regex => {
                    let regex = self.regex(key, &text, matching.comparator)?;
                    self.find_regex(&regex, values, captures)?
                }
                _ => self.find_text(matching, &text, values)?,
            };
            if found.is_some() {
                return Ok(found);
            }
            self.meter.release_scratch(mark);
        }
        Ok(None)
    }

    /// Returns whether a value contains a key. Normalizing takes longer than searching, so keys share it.
    fn contains<V: AsRef<str>>(&self, matching: &Matching, values: &[V]) -> Step<bool> {
        let mark = self.meter.mark();
        let mut keys = matching.keys.iter().peekable();
        while keys.peek().is_some() {
            let mut folded = Vec::new();
            let mut octets = 0;
            while let Some(key) = keys.next_if(|_| octets < KEY_BATCH_OCTETS) {
                let text = self.expand(&key.text)?;
                self.meter.work(text.len() * work_factor(&text))?;
                self.meter.scratch(ITEM_OCTETS + 3 * text.len())?;
                octets += 16 + text.len();
                folded.push(matching.comparator.fold(&text));
            }
            let longest = folded.iter().max_by_key(|key| key.len()).map_or("", String::as_str);
            for value in values {
                let value = value.as_ref();
                self.meter.work(octets + value.len() * work_factor(value))?;
                self.meter.work((folded.len() - 1) * (value.len() / 4))?;
                self.meter.check(matching::comparison_octets(MatchType::Contains, value, longest))?;
                if matching.comparator.contains(value, &folded) {
                    return Ok(true);
                }
            }
            self.meter.release_scratch(mark);
        }
        Ok(false)
    }

    fn find_text<'v, V: AsRef<str>>(
        &self,
        matching: &Matching,
        key: &str,
        values: &'v [V],
    ) -> Step<Option<Match<'v>>> {
        let Matching { match_type, comparator, .. } = *matching;
        for value in values {
            let value = value.as_ref();
            // Wildcards charge their own steps.
            let read = if match_type == MatchType::Matches { 0 } else { value.len() * work_factor(value) };
            self.meter.work(read + key.len() * work_factor(key) + 16)?;
            self.meter.check(matching::comparison_octets(match_type, value, key))?;
            let ranges = match match_type {
                MatchType::Is => comparator.compare(value, key).is_eq().then(Vec::new),
                MatchType::Value(relation) => relation.holds(comparator.compare(value, key)).then(Vec::new),
                MatchType::Matches => matching::wildcards(value, key, comparator, &self.meter)?,
                MatchType::Contains | MatchType::Regex | MatchType::Count(_) | MatchType::List => None,
            };
            if let Some(ranges) = ranges {
                self.meter.scratch(ranges.capacity() * size_of::<Range<usize>>())?;
                return Ok(Some(Match { value, ranges }));
            }
        }
        Ok(None)
    }

    /// Returns the compiled form of a key with the text `pattern`.
    fn regex<'k>(&self, key: &'k Key, pattern: &str, comparator: Comparator) -> Step<Cow<'k, RegexKey>> {
        if let Some(regex) = &key.regex {
            return Ok(Cow::Borrowed(regex));
        }
        self.meter.check(RegexKey::compile_octets(pattern.len()))?;
        // The size is known only afterwards, but the limits of a single expression apply meanwhile.
        let regex = RegexKey::compile(pattern, comparator)?;
        self.meter.work(16 * 1024 + 3 * regex.cost_octets())?;
        self.meter.scratch(regex.memory_octets())?;
        Ok(Cow::Owned(regex))
    }

    fn find_regex<'v, V: AsRef<str>>(
        &self,
        regex: &RegexKey,
        values: &'v [V],
        captures: bool,
    ) -> Step<Option<Match<'v>>> {
        let Some(position) = regex.find(values, &self.meter)? else { return Ok(None) };
        let value = values[position].as_ref();
        let ranges = if captures { regex.groups(value, &self.meter)? } else { Vec::new() };
        Ok(Some(Match { value, ranges }))
    }

    /// Returns the address list with this name.
    pub(super) fn address_list(&self, name: &str) -> Step<Option<AddressList>> {
        self.meter.work(64 + 2 * name.len())?;
        self.meter.check(8 * name.len())?;
        Ok(AddressList::parse(name))
    }

    /// Looks the values up in an address list. The first value that is in the list becomes `${0}` (RFC 6134
    /// §2.2).
    fn find_listed<V: AsRef<str>>(&self, name: &str, values: &[V]) -> Step<Option<Match<'a>>> {
        let Some(list) = self.address_list(name)? else {
            return Err(Stop::Failed(format!("there is no address list {name:?}")));
        };
        let mut query = ListQuery { list, values: Vec::new() };
        for value in values {
            self.meter.work(16 + value.as_ref().len())?;
            let value = value.as_ref().trim();
            if !value.is_empty() && query.values.len() < SIEVE_LIST_VALUES {
                self.push(&mut query.values, &value[..value.floor_char_boundary(SIEVE_STRING_OCTETS)])?;
            }
        }
        if query.values.is_empty() {
            return Ok(None);
        }
        let whole = |value: &'a str| Match { value, ranges: std::iter::once(0..value.len()).collect() };
        match self.answers.listed.get(&query) {
            None => Err(Stop::Asks(Question::Listed(query))),
            Some(found) => Ok(found.as_deref().map(whole)),
        }
    }
}

/// Returns the work for each octet of the text. Ignoring case takes longer outside of ASCII.
fn work_factor(text: &str) -> usize {
    if text.is_ascii() { 1 } else { 2 }
}
