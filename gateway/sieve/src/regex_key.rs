//! Regular expressions as keys of tests: compiles them within limits, and charges their searches.

use std::ops::Range;

use regex::{Regex, RegexBuilder};

use super::matching::Comparator;
use super::meter::{Exceeded, Meter};
use super::regex_shape::Shape;

/// Maximum memory for a compiled regular expression in a Sieve script, in octets.
const SIEVE_REGEX_OCTETS: usize = 256 * 1024;

/// Maximum number of constant regular expressions in a script.
pub const SIEVE_REGEXES: usize = 500;
/// Maximum total size of a script's constant regular expressions, in octets. Compiling this much takes less
/// than a second. A simple expression counts 4 KiB, and each `\w` about 64 KiB.
pub const SIEVE_ALL_REGEXES_OCTETS: usize = 16 << 20;
/// Maximum length of a regular expression, in octets. Parsing takes several hundred times as much memory.
pub const SIEVE_PATTERN_OCTETS: usize = 8 * 1024;
/// Memory in which a script keeps regular expressions compiled, in octets. Further expressions are compiled
/// each time they are used, at the cost of the run.
pub(super) const KEPT_REGEXES_OCTETS: usize = 2 << 20;

/// The size limits that are tried in turn. The library does not tell the size of an expression, so the
/// first limit that suffices counts as its size.
const SIZES_OCTETS: [usize; 5] = [4 << 10, 16 << 10, 64 << 10, 128 << 10, SIEVE_REGEX_OCTETS];
/// Size that each of [`Shape::wide_classes`] counts, in octets.
const WIDE_CLASS_OCTETS: usize = 384 * 1024;
/// Maximum of [`Shape::classes`] and of [`Shape::wide_classes`].
const CLASSES: usize = 32;
/// The library's limit for the automaton that finds groups in one pass, in octets.
const ONE_PASS_OCTETS: usize = 1 << 20;
/// Memory for the library's search for literals, and for its fixed parts, in octets.
const FIXED_OCTETS: usize = 48 * 1024;
/// Lower bound for the size of one state of an automaton, in octets.
const STATE_OCTETS: usize = 24;

/// A compiled regular expression.
#[derive(Debug, Clone)]
pub(super) struct RegexKey {
    regex: Regex,
    shape: Shape,
    /// One of [`SIZES_OCTETS`].
    size_octets: usize,
}

impl RegexKey {
    /// Returns the most memory that [`Self::compile`] needs for a pattern of this length, in octets.
    pub(super) fn compile_octets(pattern_octets: usize) -> usize {
        400 * pattern_octets.min(SIEVE_PATTERN_OCTETS) + 2 * ONE_PASS_OCTETS + 6 * SIEVE_REGEX_OCTETS
    }

    /// Compiles a regular expression of limited size.
    pub(super) fn compile(pattern: &str, comparator: Comparator) -> Result<Self, String> {
        let invalid = |reason: &str| format!("invalid regular expression: {reason}");
        if pattern.len() > SIEVE_PATTERN_OCTETS {
            return Err(invalid(&format!("longer than {SIEVE_PATTERN_OCTETS} octets")));
        }
        let shape = Shape::of(pattern);
        if shape.classes.max(shape.wide_classes) > CLASSES {
            return Err(invalid(&format!("more than {CLASSES} Unicode classes")));
        }
        // Each attempt folds the wide classes again.
        let first = if shape.wide_classes > 0 { SIZES_OCTETS.len() - 1 } else { 0 };
        let mut builder = RegexBuilder::new(pattern);
        builder.case_insensitive(comparator != Comparator::Octet).dfa_size_limit(SIEVE_REGEX_OCTETS);
        // The library applies no limit to a pattern that consists of literals.
        for &size_octets in SIZES_OCTETS[first..].iter().filter(|size| **size >= 32 * pattern.len()) {
            match builder.nest_limit(50).size_limit(size_octets).build() {
                Ok(regex) => return Ok(Self { regex, shape, size_octets }),
                Err(regex::Error::CompiledTooBig(_)) => {}
                Err(error) => {
                    let text = error.to_string();
                    return Err(invalid(
                        text.lines().last().unwrap_or_default().trim_start_matches("error: "),
                    ));
                }
            }
        }
        Err(invalid(&format!("larger than {SIEVE_REGEX_OCTETS} octets when compiled")))
    }

    /// Returns the size that counts towards [`SIEVE_ALL_REGEXES_OCTETS`]. The time for compiling follows it.
    pub(super) fn cost_octets(&self) -> usize {
        self.size_octets.max(self.shape.wide_classes * WIDE_CLASS_OCTETS)
    }

    /// Returns the memory of the compiled expression, in octets.
    pub(super) fn memory_octets(&self) -> usize {
        let one_pass = if self.shape.has_groups { (32 * self.size_octets).min(ONE_PASS_OCTETS) } else { 0 };
        FIXED_OCTETS + 2 * self.size_octets + one_pass
    }

    /// Returns a copy for the searches of one test, and charges its caches. They are freed with the copy,
    /// and would otherwise stay in the compiled script.
    pub(super) fn for_test(&self, meter: &Meter) -> Result<Self, Exceeded> {
        // Two tables with a start and an end for each state and group.
        let tables = self.size_octets / STATE_OCTETS * self.regex.captures_len() * 4 * size_of::<usize>();
        meter.work(256 + tables / 64)?;
        meter.scratch(tables + 4 * self.size_octets)?;
        Ok(self.clone())
    }

    /// Returns the most memory that the caches take for searching this much text, in octets.
    pub(super) fn cache_octets(&self, text_octets: usize) -> usize {
        // Each octet may add a state to each of three automata, whose tables grow by doubling.
        let state = 4096 + self.size_octets / STATE_OCTETS;
        (text_octets + 8).saturating_mul(state).min(8 * SIEVE_REGEX_OCTETS)
    }

    /// Searches the value. After a match, returns the ranges of the match and its groups if `captures` is
    /// set, and else no ranges.
    pub(super) fn find(
        &self,
        value: &str,
        captures: bool,
        meter: &Meter,
    ) -> Result<Option<Vec<Range<usize>>>, Exceeded> {
        let width = self.shape.width.min(self.size_octets / STATE_OCTETS);
        let work = value.len().saturating_mul(width.max(8));
        meter.work(work)?;
        if !self.regex.is_match(value) {
            return Ok(None);
        }
        if !captures {
            return Ok(Some(Vec::new()));
        }
        meter.work(work.saturating_mul(1 + self.regex.captures_len() / 8))?;
        let range = |group: Option<regex::Match<'_>>| group.map_or(0..0, |group| group.range());
        Ok(self.regex.captures(value).map(|groups| groups.iter().map(range).collect()))
    }
}

/// The constant regular expressions of a script so far.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RegexTotals {
    count: usize,
    cost_octets: usize,
    /// Memory of the expressions that stay compiled.
    pub(super) kept_octets: usize,
}

impl RegexTotals {
    /// Checks and counts one more expression. Returns it if the script has room to keep it compiled.
    pub(super) fn add(&mut self, pattern: &str, comparator: Comparator) -> Result<Option<RegexKey>, String> {
        self.count += 1;
        if self.count > SIEVE_REGEXES {
            return Err(format!("the script has more than {SIEVE_REGEXES} regular expressions"));
        }
        let key = RegexKey::compile(pattern, comparator)?;
        self.cost_octets += key.cost_octets();
        if self.cost_octets > SIEVE_ALL_REGEXES_OCTETS {
            return Err("the regular expressions of the script are too large together; \
                        [a-z0-9_] is much smaller than \\w"
                .into());
        }
        if self.kept_octets + key.memory_octets() > KEPT_REGEXES_OCTETS {
            return Ok(None);
        }
        self.kept_octets += key.memory_octets();
        Ok(Some(key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regular_expressions_are_bounded() {
        assert!(RegexKey::compile("^\\[t-[0-9]+\\]", Comparator::Octet).is_ok());
        for pattern in ["(", "((a{100}){100}){100}", &r"[\s\S]".repeat(CLASSES + 1), &"a".repeat(9000)] {
            assert!(RegexKey::compile(pattern, Comparator::Octet).is_err(), "{pattern}");
        }
    }

    #[test]
    fn estimates_cover_memory_of_library() {
        let words: Vec<String> =
            (0..300_u32).map(|number| format!("{:x}q", number.wrapping_mul(2_654_435_761))).collect();
        let noise = (0..20_000_u32).map(|number| blake3::hash(&number.to_be_bytes()).as_bytes()[0]);
        let text: String = noise.map(|octet| if octet < 128 { 'a' } else { 'b' }).collect();
        let patterns = [
            r"^\[t-[0-9]+\]",
            "viagra|casino|lottery|winner|prize",
            r"(\w+)@(\w+)\.(com|org)",
            r"^(\w{4})$",
            r"\bläuft\b",
            r"([\s\S]*)x",
            "[ab]*a[ab]{20}c",
            &words.join("|"),
            &words[..60].join("|"),
            &format!("({})", words[..12].join("|")),
            &"(a?)".repeat(60),
            &"a".repeat(3000),
            &"a|".repeat(4000),
            &".{0}".repeat(2000),
        ];
        for pattern in patterns {
            for comparator in [Comparator::Octet, Comparator::AsciiCasemap] {
                let mut compiled = None;
                let name = &pattern[..pattern.len().min(40)];
                let used =
                    allocation_counter::measure(|| compiled = RegexKey::compile(pattern, comparator).ok());
                assert!(
                    used.bytes_max as usize <= RegexKey::compile_octets(pattern.len()),
                    "{name}: {used:?}"
                );
                let Some(key) = compiled else { continue };
                assert!(used.bytes_current as usize <= key.memory_octets(), "{name}: {used:?}");
                let meter = Meter::new(usize::MAX);
                let used = allocation_counter::measure(|| {
                    drop(key.for_test(&meter).and_then(|key| key.find(&text, true, &meter)));
                });
                assert!(
                    used.bytes_max as usize <= meter.mark() + key.cache_octets(text.len()),
                    "{name}: {used:?}"
                );
            }
        }
    }
}
