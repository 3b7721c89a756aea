//! Decides whether a message is in a language that the good examples lack.
//!
//! If only junk is written in a language, training takes all its traits for signs of junk: its common words, its
//! charsets, and the mail programs and providers of its country. The score of such a message then says little.

use super::known_junk::KnownJunk;
use super::passages::Passages;
use super::sequences::{BODY, each_feature};
use super::vocabulary::{VOCABULARY_OCTETS, Vocabulary, occurrences, shared};
use super::wording::{WIDE_LETTERS, Wording};

/// Number of times that frequent features are collected, each time from the good mail that is not covered yet.
const LANGUAGE_ROUNDS: usize = 3;
/// Good messages that must have a feature for it to belong to a known language.
const LANGUAGE_TEXTS: u32 = 5;
/// Coverage from which a script is known. Texts in a known language mostly have 0.25 to 0.6.
const SCRIPT_COVERAGE: f32 = 0.04;
/// The same for Japanese and Korean, which share some words with Chinese.
const WIDE_COVERAGE: f32 = 0.1;
/// Coverage by which a text with one feature must exceed those, since hashes collide. It falls with the root of the
/// number of features.
const COVERAGE_NOISE: f32 = 0.9;
/// Coverage from which a text in Latin letters is in a known language. French has up to 0.36 of English.
const LATIN_COVERAGE: f32 = 0.4;
/// Share of known short words from which it is so too. A known language has about 0.9.
const KNOWN_SHORT_WORDS: f32 = 0.75;
/// Sum of these two measures, each relative to its limit, from which it is so too.
const LATIN_EVIDENCE: f32 = 1.4;
/// Number of the newest junk texts that are remembered whatever their coverage. Of the others, those with the
/// lowest come first.
const NEWEST_JUNK_TEXTS: usize = 100;
/// Shares of an unknown script from which a text begins to count as foreign, and from which it counts fully.
const FOREIGN_SHARES: [f32; 2] = [0.05, 0.4];
/// Good messages with several of `CHINESE_WORDS` from which Chinese is known.
const CHINESE_TEXTS: usize = 10;
/// Common words that are the same in simplified and traditional characters. Chinese texts on different topics share
/// too few pairs of characters for coverage to show their language.
const CHINESE_WORDS: [&str; 24] = [
    "可以", "自己", "知道", "如果", "但是", "就是", "不是", "所以", "大家", "工作", "一下", "的人", "我的",
    "不知", "是否", "你好", "一些", "不能", "其他", "可能", "需要", "您好", "今天", "公司",
];

/// The languages of the good mail, and the junk in others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Languages {
    good: Vocabulary,
    knows_chinese: bool,
    foreign_junk: KnownJunk,
}

impl Languages {
    /// Learns from the features of bodies. `junk` has the newest first.
    pub(crate) fn learn(good: &[&[u16]], junk: &[&[u16]]) -> Self {
        let mut vocabulary = Vocabulary::default();
        let mut left: Vec<&[u16]> = good.iter().copied().filter(|text| !text.is_empty()).collect();
        for _ in 0..LANGUAGE_ROUNDS {
            vocabulary.add_frequent(&left, LANGUAGE_TEXTS);
            let mut coverages: Vec<f32> = left.iter().map(|text| vocabulary.coverage(text)).collect();
            coverages.sort_by(f32::total_cmp);
            let median = coverages.get(coverages.len() / 2).copied().unwrap_or_default();
            left.retain(|text| vocabulary.coverage(text) < 0.6 * median);
        }
        let mut foreign: Vec<&[u16]> =
            junk.iter().copied().filter(|text| vocabulary.coverage(text) < LATIN_COVERAGE).collect();
        if let Some(older) = foreign.get_mut(NEWEST_JUNK_TEXTS..) {
            older.sort_by_cached_key(|text| (10.0 * vocabulary.coverage(text)) as u8);
        }
        Self {
            foreign_junk: KnownJunk::learn(&foreign, &occurrences(good)),
            knows_chinese: has_chinese(good),
            good: vocabulary,
        }
    }

    /// Returns how far the language may explain the score of a message: from 0 for a known language or a copy of
    /// learned junk, to 1.
    pub(crate) fn doubt(&self, wording: &Wording, body: &[u16]) -> f32 {
        let doubt = match self.has_foreign_words(wording, body) {
            true => 1.0,
            false => self.foreign_script(wording),
        };
        let letters = if wording.wide_letters > wording.ascii_letters { WIDE_LETTERS } else { 1 };
        if doubt > 0.0 && self.foreign_junk.matches(body, letters) { 0.0 } else { doubt }
    }

    /// Returns the share of these features of a body that are frequent in the good mail.
    pub(crate) fn coverage(&self, body: &[u16]) -> f32 {
        self.good.coverage(body)
    }

    /// Returns the first `octets` of those passages of a body that are in a known language.
    pub(crate) fn known_passages(&self, body: &Passages, octets: usize) -> String {
        body.known(&self.good, self.knows_chinese, octets)
    }

    fn has_foreign_words(&self, wording: &Wording, body: &[u16]) -> bool {
        let words = &wording.short_words;
        let known =
            words.iter().filter(|word| word.iter().all(|feature| self.good.contains(*feature))).count();
        if known == words.len() || wording.ascii_letters <= wording.other_letters {
            return false;
        }
        let by_words = known as f32 / words.len() as f32 / KNOWN_SHORT_WORDS;
        let by_coverage = self.good.coverage(body) / LATIN_COVERAGE;
        by_words < 1.0 && by_coverage < 1.0 && by_words + by_coverage < LATIN_EVIDENCE
    }

    fn foreign_script(&self, wording: &Wording) -> f32 {
        let Wording { ascii_letters, other_letters, wide_letters, chinese_letters, accented_letters, .. } =
            *wording;
        let share = other_letters as f32 / (ascii_letters + other_letters).max(1) as f32;
        let [least, full] = FOREIGN_SHARES;
        let features = &wording.other_features;
        let needed = if 2 * wide_letters > other_letters { WIDE_COVERAGE } else { SCRIPT_COVERAGE };
        // Japanese and Korean have other wide letters besides.
        let may_be_chinese = 10 * chinese_letters >= 9 * wide_letters
            && 10 * (chinese_letters + accented_letters) > 8 * other_letters;
        let is_known = share <= least
            || self.good.coverage(features) >= needed + COVERAGE_NOISE / (features.len() as f32).sqrt()
            || (may_be_chinese && self.knows_chinese);
        if is_known { 0.0 } else { ((share - least) / (full - least)).min(1.0) }
    }

    /// Appends the stored form.
    pub(crate) fn encode(&self, octets: &mut Vec<u8>) {
        octets.extend(self.good.encoded());
        octets.push(self.knows_chinese.into());
        self.foreign_junk.encode(octets);
    }

    /// Reads the stored form. Returns `None` if it is damaged.
    pub(crate) fn decode(octets: &[u8]) -> Option<Self> {
        let (good, rest) = octets.split_first_chunk::<VOCABULARY_OCTETS>()?;
        let (knows_chinese, rest) = rest.split_first()?;
        Some(Self {
            good: Vocabulary::decode(good),
            knows_chinese: *knows_chinese != 0,
            foreign_junk: KnownJunk::decode(rest)?,
        })
    }
}

/// Returns whether enough of these bodies are in Chinese.
fn has_chinese(texts: &[&[u16]]) -> bool {
    let mut words = Vec::new();
    for word in CHINESE_WORDS {
        each_feature(BODY, word, |_, feature| words.push(feature));
    }
    // A long text has some of these features by collisions.
    let is_chinese = |text: &[u16]| shared(&words, text) >= 3 + text.len() / 300;
    texts.iter().filter(|text| is_chinese(text)).count() >= CHINESE_TEXTS
}
