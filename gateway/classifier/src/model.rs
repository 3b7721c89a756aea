//! A trained model: one weight for each feature, a threshold, and the languages that it knows.

use std::collections::HashSet;

use super::content::Content;
use super::features::{Features, feature_value};
use super::languages::Languages;
use super::sequences::{BODY, FEATURES, HEADER, SECTIONS, each_feature};
use super::unpadded::Stripped;
use super::wording::{Wording, word_letters};

/// Maximum length of a word in an explanation, in characters.
const WORD_CHARACTERS: usize = 16;
/// Threshold for mail in an unknown language. Training puts the junk in such a language at 1, and good mail in it
/// gets about the same score.
const FOREIGN_THRESHOLD: f32 = 1.4;
/// Letters in words that the known passages of a message need to be judged by themselves. Good mail in an unknown
/// language leaves little more than addresses, and nearly all junk in a known one has more.
const KNOWN_LETTERS: usize = 32;
/// Score that those passages, the markup or both need for the header to count against the message. The mail programs and
/// providers of a country from which only junk is known are no evidence by themselves.
const CONTENT_SCORE: f32 = 0.1;
/// How many times their score above that the header may add.
const HEADER_FACTOR: f32 = 8.0;
/// Share of the threshold that applies to the known passages. Junk loses some signs with the rest.
const KNOWN_THRESHOLD_SHARE: f32 = 0.8;
/// Coverage below which the good examples lack an alphabet. Texts in a known language mostly have 0.25 to 0.6.
const UNKNOWN_COVERAGE: f32 = 0.15;
/// Score below which the junk lacks it too. Colliding hashes give any text a small score.
const UNKNOWN_SCORE: f32 = 0.3;

/// What a margin is computed from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Basis {
    /// The whole message, at the model's threshold.
    Whole,
    /// The whole message, at a higher threshold because the good examples lack its language.
    UnknownLanguage,
    /// The message without the text in unknown languages.
    KnownPassages,
}

/// What a model says about a message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Judgement {
    pub(crate) margin: f32,
    pub(crate) basis: Basis,
    /// The share of its score with which the header counts.
    header_share: f32,
    /// Whether it is that of the message without other alphabets.
    is_stripped: bool,
}

/// A linear model. Its stored form has at most 95 KiB, however much it has learned.
#[derive(Debug, Clone, PartialEq)]
pub struct Model {
    weights: Vec<i8>,
    /// The weight that 1 in `weights` stands for.
    unit: f32,
    threshold: f32,
    /// `None` in the models of earlier releases.
    languages: Option<Languages>,
}

impl Model {
    /// Rounds the weights to one octet each.
    pub(crate) fn new(weights: &[f32], threshold: f32, languages: Languages) -> Self {
        let unit = weights.iter().fold(f32::EPSILON, |most, weight| most.max(weight.abs())) / 127.0;
        Self {
            weights: weights.iter().map(|weight| (weight / unit).round() as i8).collect(),
            unit,
            threshold,
            languages: Some(languages),
        }
    }

    /// Returns the model as it was stored before data format 13. It takes every language for known.
    #[cfg(test)]
    pub(crate) fn without_languages(self) -> Self {
        Self { languages: None, ..self }
    }

    /// Returns whether the model knows which languages its good examples have.
    pub fn has_languages(&self) -> bool {
        self.languages.is_some()
    }

    /// Returns how far a message is above the threshold. It is junk if the result is positive. Typical junk and
    /// typical good mail are about 2 apart.
    pub fn margin(&self, features: &Features) -> f32 {
        self.judge(features).margin
    }

    /// Judges the whole message. If it may be padded, also judges what remains without the padding. The higher margin
    /// counts, so text that raises the threshold of the first judgement or dilutes its score does not help junk.
    pub(crate) fn judge(&self, features: &Features) -> Judgement {
        let whole = self.judge_whole(&features.wording, features);
        if whole.basis == Basis::Whole && !features.unpadded.as_ref().is_some_and(|one| one.may_be_padded) {
            return whole;
        }
        let Some(known) = self.unpadded(features).and_then(|sections| self.judge_known(&sections)) else {
            return whole;
        };
        let others = std::iter::once(known).chain(self.judge_stripped(features));
        others.fold(whole, |highest, other| if other.margin > highest.margin { other } else { highest })
    }

    fn judge_whole(&self, wording: &Wording, features: &Features) -> Judgement {
        let doubt = self.doubt(wording, features);
        let threshold = self.threshold + doubt * (FOREIGN_THRESHOLD - self.threshold).max(0.0);
        Judgement {
            margin: self.scores(features).iter().sum::<f32>() - threshold,
            basis: if doubt > 0.0 { Basis::UnknownLanguage } else { Basis::Whole },
            header_share: 1.0,
            is_stripped: false,
        }
    }

    /// Judges a message as if it lacked the words in an alphabet that no example has. The model then has learned
    /// nothing about that country's mail programs either, so the header counts fully.
    fn judge_stripped(&self, features: &Features) -> Option<Judgement> {
        let Stripped { sections, removed } = stripped(features)?;
        let removed = Features::without_wording(removed);
        let is_unknown = self.languages.as_ref()?.coverage(&removed.sections[BODY]) < UNKNOWN_COVERAGE
            && self.scores(&removed)[BODY] < UNKNOWN_SCORE;
        is_unknown.then(|| {
            let wording = Wording::of(&sections[HEADER], &sections[BODY]);
            let whole = self.judge_whole(&wording, &Features::without_wording(sections));
            Judgement { basis: Basis::KnownPassages, is_stripped: true, ..whole }
        })
    }

    /// Returns 0 for a text in a known language, and up to 1 for others.
    pub(crate) fn doubt(&self, wording: &Wording, features: &Features) -> f32 {
        self.languages.as_ref().map_or(0.0, |languages| languages.doubt(wording, &features.sections[BODY]))
    }

    fn unpadded(&self, features: &Features) -> Option<[String; SECTIONS]> {
        Some(features.unpadded.as_ref()?.sections(self.languages.as_ref()?))
    }

    fn judge_known(&self, sections: &[String; SECTIONS]) -> Option<Judgement> {
        if word_letters(&sections[BODY]) < KNOWN_LETTERS {
            return None;
        }
        let [header, body, markup] = self.scores(&Features::without_wording(sections));
        let content = (body + markup).max(body).max(markup);
        let counted = header.min(HEADER_FACTOR * (content - CONTENT_SCORE).max(0.0));
        Some(Judgement {
            margin: counted + body + markup - KNOWN_THRESHOLD_SHARE * self.threshold,
            basis: Basis::KnownPassages,
            header_share: if counted < header { counted / header } else { 1.0 },
            is_stripped: false,
        })
    }

    pub(crate) fn weight(&self, feature: u16) -> f32 {
        f32::from(self.weights[usize::from(feature)]) * self.unit
    }

    /// Returns the score of each section.
    pub(crate) fn scores(&self, features: &Features) -> [f32; SECTIONS] {
        std::array::from_fn(|section| {
            let features = &features.sections[section];
            let sum: i32 =
                features.iter().map(|feature| i32::from(self.weights[usize::from(*feature)])).sum();
            sum as f32 * feature_value(section, features.len()) * self.unit
        })
    }

    /// Returns the words of a message, each with what it adds to the margin. A feature counts for the word in
    /// which it first occurs.
    pub(crate) fn word_weights(&self, content: &Content) -> Vec<(String, f32)> {
        let whole = content.features();
        let Judgement { basis, header_share, is_stripped, .. } = self.judge(&whole);
        let known = match is_stripped {
            true => stripped(&whole).map(|one| one.sections.clone()),
            false if basis == Basis::KnownPassages => self.unpadded(&whole),
            false => None,
        };
        let sections = known.as_ref().unwrap_or(&content.sections);
        let features = Features::without_wording(sections);
        let mut words = Vec::new();
        for (section, text) in sections.iter().enumerate() {
            let share = if section == HEADER { header_share } else { 1.0 };
            let value = feature_value(section, features.sections[section].len()) * self.unit * share;
            let mut weights = vec![0.0; text.len()];
            let mut seen = HashSet::new();
            each_feature(section, text, |offset, feature| {
                if seen.insert(feature) {
                    weights[offset] = f32::from(self.weights[usize::from(feature)]) * value;
                }
            });
            let mut start = 0;
            while start < text.len() {
                let length = word_length(&text[start..]);
                let word = text[start..start + length].trim().to_owned();
                words.push((word, weights[start..start + length].iter().sum()));
                start += length;
            }
        }
        words
    }

    /// Returns the stored form.
    pub fn encode(&self) -> Vec<u8> {
        let numbers = [self.unit, self.threshold].into_iter().flat_map(f32::to_be_bytes);
        let mut octets = numbers.chain(self.weights.iter().map(|weight| weight.cast_unsigned())).collect();
        if let Some(languages) = &self.languages {
            languages.encode(&mut octets);
        }
        octets
    }

    /// Reads the stored form. Returns `None` if it is damaged.
    pub fn decode(octets: &[u8]) -> Option<Self> {
        let (unit, rest) = octets.split_first_chunk()?;
        let (threshold, rest) = rest.split_first_chunk()?;
        let (weights, rest) = rest.split_at_checked(FEATURES)?;
        let languages = if rest.is_empty() { None } else { Some(Languages::decode(rest)?) };
        let unit = f32::from_be_bytes(*unit);
        let threshold = f32::from_be_bytes(*threshold);
        let is_sound = unit.is_finite() && threshold.is_finite();
        is_sound.then(|| Self {
            weights: weights.iter().map(|octet| octet.cast_signed()).collect(),
            unit,
            threshold,
            languages,
        })
    }
}

fn stripped(features: &Features) -> Option<&Stripped> {
    features.unpadded.as_ref()?.stripped.as_ref()
}

/// Returns the length of the first word with the space in front of it, in octets. Text without spaces is cut
/// into pieces.
fn word_length(text: &str) -> usize {
    let mut characters = text.char_indices().enumerate().skip(1);
    let end = characters.find(|(count, (_, character))| *character == ' ' || *count > WORD_CHARACTERS);
    end.map_or(text.len(), |(_, (offset, _))| offset)
}
