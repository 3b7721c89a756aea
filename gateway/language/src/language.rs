//! Chooses a language, and translates into it.

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Formatter};

use serde_json::{Value, json};

use crate::catalogue::{CATALOGUES, Catalogue};
use crate::placeholders::{escape_html, fill};
use crate::plural;

/// Number of entries of `Accept-Language` that are read.
const ACCEPTED_ENTRIES: usize = 20;
/// Number of characters of each that are read.
const ACCEPTED_CHARACTERS: usize = 40;

/// Marks an English text that is translated later, so that the check of the catalogues finds it.
pub const fn translatable(text: &'static str) -> &'static str {
    text
}

/// A language that has a catalogue. The default is English, which also replaces each missing or empty translation.
#[derive(Clone, Copy)]
pub struct Language(pub(crate) &'static Catalogue);

impl Default for Language {
    fn default() -> Self {
        Self::named("en").expect("English has a catalogue")
    }
}

impl Debug for Language {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.tag())
    }
}

impl Language {
    /// Returns all languages, in the order of their tags.
    pub fn all() -> impl Iterator<Item = Self> {
        CATALOGUES.iter().map(Self)
    }

    /// Returns the language with exactly this tag.
    pub fn named(tag: &str) -> Option<Self> {
        Self::all().find(|language| language.tag() == tag)
    }

    /// Returns the best language for the value of `Accept-Language` (RFC 9110 §12.5.4).
    pub fn accepted(field: &str) -> Option<Self> {
        Self::accepted_among(&Self::all().collect::<Vec<_>>(), field)
    }

    pub(crate) fn accepted_among(all: &[Self], field: &str) -> Option<Self> {
        let mut best = None;
        let mut best_weight = 0.0;
        for entry in field.split(',').take(ACCEPTED_ENTRIES) {
            let (tag, weight) = entry.split_once(';').unwrap_or((entry, "q=1"));
            let weight = weight.trim().strip_prefix("q=").and_then(|weight| weight.parse::<f32>().ok());
            let tag: String = tag.trim().chars().take(ACCEPTED_CHARACTERS).collect();
            if let Some(weight) = weight.filter(|weight| *weight > best_weight)
                && let Some(language) = Self::closest(all, &tag)
            {
                best = Some(language);
                best_weight = weight;
            }
        }
        best
    }

    /// Removes subtags from the end until a catalogue fits (RFC 4647 §3.4). Then any variant of the language does.
    fn closest(all: &[Self], tag: &str) -> Option<Self> {
        let mut wanted = tag;
        loop {
            let fits = |language: &Self| {
                let about = &language.0.about;
                about.aliases.iter().chain([&about.tag]).any(|one| one.eq_ignore_ascii_case(wanted))
            };
            if let Some(language) = all.iter().copied().find(fits) {
                return Some(language);
            }
            let Some((shorter, _)) = wanted.rsplit_once('-') else { break };
            wanted = shorter;
        }
        let is_variant = |language: &Self| {
            language.tag().split_once('-').is_some_and(|(first, _)| first.eq_ignore_ascii_case(wanted))
        };
        all.iter().copied().find(is_variant)
    }

    /// Returns its tag (RFC 5646), such as `de`.
    pub fn tag(self) -> &'static str {
        &self.0.about.tag
    }

    /// Returns `ltr` or `rtl`.
    pub fn direction(self) -> &'static str {
        if self.0.about.direction == "rtl" { "rtl" } else { "ltr" }
    }

    /// Returns the attributes `lang` and `dir` for a page.
    pub fn html_attributes(self) -> String {
        format!("lang=\"{}\" dir=\"{}\"", escape_html(self.tag()), self.direction())
    }

    /// Returns what a browser needs to offer the language, and to load it.
    pub fn description(self) -> Value {
        let about = &self.0.about;
        let sections: Vec<&str> = self.sections().map(|(name, _)| name).collect();
        json!({
            "tag": about.tag,
            "aliases": about.aliases,
            "name": about.name,
            "direction": self.direction(),
            "translation": about.translation,
            "sections": sections,
        })
    }

    /// Returns the name and the JSON of each section for browsers that it has.
    pub fn sections(self) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.0.sections.iter().map(|(name, &content)| (name.as_str(), content.get()))
    }

    /// Returns the JSON of a section, which may be an empty object.
    pub fn section(self, name: &str) -> &'static str {
        self.0.sections.get(name).map_or("{}", |&content| content.get())
    }

    /// Translates a text.
    pub fn translate(self, text: &'static str) -> &'static str {
        self.0.server.get(text).and_then(written).unwrap_or(text)
    }

    /// Translates a text, and replaces each `{name}`.
    pub fn translate_with(self, text: &'static str, values: &[(&str, &str)]) -> String {
        fill(self.translate(text), values)
    }

    /// Translates a text for a page. The values must be HTML already.
    pub fn translate_html(self, text: &'static str, markup: &[(&str, &str)]) -> String {
        fill(&escape_html(self.translate(text)), markup)
    }

    /// Translates a text with `{count}`. The key is `other`.
    pub fn translate_count(
        self,
        count: usize,
        one: &'static str,
        other: &'static str,
        values: &[(&str, &str)],
    ) -> String {
        let category = self.0.about.plurals.iter().find(|(_, rule)| plural::applies(rule, count as u64));
        let translated = self.0.server.get(other).and_then(|forms| {
            let own = category.and_then(|(name, _)| written(&forms[name.as_str()]));
            own.or_else(|| written(&forms["other"])).or_else(|| written(forms))
        });
        let number = count.to_string();
        let mut all = vec![("count", number.as_str())];
        all.extend_from_slice(values);
        fill(translated.unwrap_or(if count == 1 { one } else { other }), &all)
    }

    /// Translates an error of the admin API with the section `messages`, if it has at most one value.
    pub fn translate_message(self, message: &str) -> String {
        let templates: BTreeMap<String, Value> =
            serde_json::from_str(self.section("messages")).unwrap_or_default();
        if let Some(translated) = templates.get(message).and_then(written) {
            return translated.to_owned();
        }
        let fitting = templates.iter().filter_map(|(english, translated)| {
            let (before, rest) = english.split_once('{')?;
            let (name, after) = rest.split_once('}')?;
            let value = message.strip_prefix(before)?.strip_suffix(after)?;
            let translated = written(translated).filter(|text| text.contains(&format!("{{{name}}}")))?;
            Some((value.len(), fill(translated, &[(name, value)])))
        });
        fitting.min().map_or_else(|| message.to_owned(), |(_, translated)| translated)
    }

    /// Writes a day. `seconds` count from 1970, in the time zone in which it is shown.
    pub fn day(self, seconds: i64) -> String {
        self.0.about.dates.day(seconds)
    }

    /// Like [`Self::day`], with hours and minutes.
    pub fn moment(self, seconds: i64) -> String {
        self.0.about.dates.moment(seconds)
    }
}

/// Returns a translation, unless it is missing or empty.
fn written(translation: &Value) -> Option<&str> {
    translation.as_str().filter(|text| !text.is_empty())
}
