//! Estimates the cost of a regular expression from its text. The estimate is needed before the expression
//! is parsed, since the parser has no limit of time or memory. The syntax is not checked here.

use std::iter::Peekable;
use std::str::Chars;

/// The properties of a pattern that make it costly.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Shape {
    /// Greatest number of places in the pattern that a search follows at once. At worst, a search takes this
    /// many steps for each octet of text.
    pub(super) width: usize,
    /// Number of Unicode classes, such as `\w`. Each takes several kilobytes while it is compiled.
    pub(super) classes: usize,
    /// Number of classes that may cover most of Unicode, such as `[\s\S]`. Ignoring case in such a class
    /// takes milliseconds, although the result is small.
    pub(super) wide_classes: usize,
    /// Number of `\d` and `\D`, which are much smaller than the other classes.
    pub(super) digit_classes: usize,
}

impl Shape {
    pub(super) fn of(pattern: &str) -> Self {
        let mut reader = Reader { rest: pattern.chars().peekable(), shape: Self::default() };
        match ignores_white_space(pattern) {
            true => Self::worst(pattern),
            false => {
                reader.shape.width = reader.width();
                reader.shape
            }
        }
    }

    /// Returns an estimate that holds for any structure. Comments may hide brackets from [`Reader`].
    fn worst(pattern: &str) -> Self {
        let count = |texts: &[&str]| texts.iter().map(|text| pattern.matches(text).count()).sum::<usize>();
        Self {
            width: if pattern.contains('{') { usize::MAX } else { pattern.len() },
            classes: count(&["\\w", "\\W", "\\p", "\\P"]),
            wide_classes: count(&["[", "&&", "--", "~~", "\\p", "\\P"]),
            digit_classes: count(&["\\d", "\\D"]),
        }
    }
}

/// Returns whether the pattern may set the flag `x`.
fn ignores_white_space(pattern: &str) -> bool {
    let is_flag = |one: &char| one.is_ascii_alphabetic() || *one == '-';
    pattern.split("(?").skip(1).any(|rest| rest.chars().take_while(is_flag).any(|flag| flag == 'x'))
}

struct Reader<'p> {
    rest: Peekable<Chars<'p>>,
    shape: Shape,
}

impl Reader<'_> {
    /// Reads the whole pattern, and returns its width.
    fn width(&mut self) -> usize {
        // The widths of the enclosing groups so far, of the current group, and of its last item.
        let mut outer = Vec::new();
        let mut width = 0_usize;
        let mut last = 0_usize;
        // The first character of the current run of literals. A search is at several places of such a run
        // only if that character recurs in it.
        let mut first: Option<char> = None;
        while let Some(character) = self.rest.next() {
            let literal = match character {
                '\\' => self.escape(),
                '(' | ')' | '[' | '{' | '|' | '.' | '*' | '+' | '?' | '^' | '$' => None,
                other => Some(other),
            };
            let added = match (literal, character) {
                (Some(literal), _) => {
                    last = 1;
                    usize::from(is_same_letter(*first.get_or_insert(literal), literal))
                }
                (None, '(') => {
                    outer.push(std::mem::take(&mut width));
                    0
                }
                (None, ')') => {
                    last = width.saturating_add(1);
                    width = outer.pop().unwrap_or(0);
                    last
                }
                (None, '{') => {
                    last = last.saturating_mul(self.count());
                    last
                }
                (None, '|' | '*' | '+' | '?') => 1,
                (None, _) => {
                    if character == '[' {
                        self.class();
                    }
                    last = 1;
                    1
                }
            };
            first = first.filter(|_| literal.is_some());
            width = width.saturating_add(added);
        }
        outer.into_iter().fold(width, usize::saturating_add)
    }

    /// Reads what follows a backslash. Returns the character if it stands for itself.
    fn escape(&mut self) -> Option<char> {
        let character = self.rest.next()?;
        self.shape.classes += usize::from(matches!(character, 'w' | 'W' | 'p' | 'P'));
        self.shape.wide_classes += usize::from(matches!(character, 'p' | 'P'));
        self.shape.digit_classes += usize::from(matches!(character, 'd' | 'D'));
        if matches!(character, 'p' | 'P' | 'x' | 'u' | 'U') && self.rest.peek() == Some(&'{') {
            self.rest.find(|one| *one == '}');
        }
        (!character.is_ascii_alphanumeric() && !matches!(character, '<' | '>')).then_some(character)
    }

    /// Reads the rest of `{n,m}`, and returns the greater number.
    fn count(&mut self) -> usize {
        let mut greatest = 1;
        let mut number = 0_usize;
        for character in self.rest.by_ref().take_while(|one| *one != '}') {
            match character.to_digit(10) {
                Some(digit) => number = number.saturating_mul(10).saturating_add(digit as usize),
                None if character == ',' => number = 0,
                None => {}
            }
            greatest = greatest.max(number);
        }
        greatest
    }

    /// Reads the rest of a class in brackets.
    fn class(&mut self) {
        // Case is folded once for each pair of brackets, and for each operator between sets.
        let mut depth = 1_usize;
        let mut folds = 1;
        let mut is_wide = false;
        let mut previous = '[';
        self.rest.next_if_eq(&'^');
        self.rest.next_if_eq(&']');
        while depth > 0 {
            let Some(character) = self.rest.next() else { break };
            match character {
                '\\' => {
                    let next = self.rest.peek().copied().unwrap_or_default();
                    is_wide |= "WSDpP".contains(next) || previous == '-' && "xuU".contains(next);
                    self.escape();
                }
                '[' => {
                    (depth, folds) = (depth + 1, folds + 1);
                    is_wide |= self.rest.next_if_eq(&'^').is_some();
                    self.rest.next_if_eq(&']');
                }
                ']' => depth -= 1,
                '^' => is_wide |= previous == ':',
                '&' | '-' | '~' if character == previous => folds += 1,
                _ => is_wide |= previous == '-' && character > '\u{ffff}',
            }
            previous = character;
        }
        // Thousands of characters take long as well, if they are folded again and again.
        self.shape.wide_classes += if is_wide { folds } else { folds / 8 };
    }
}

fn is_same_letter(one: char, other: char) -> bool {
    one.to_lowercase().eq(other.to_lowercase()) || one.to_uppercase().eq(other.to_uppercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn width_counts_repetitions_but_not_words() {
        let width = |pattern| Shape::of(pattern).width;
        assert_eq!(width("invoice|order"), 4);
        assert_eq!(width("aAaa"), 4);
        assert_eq!(width(r"[{(]\(\d"), 3);
        for pattern in
            ["[ab]{900}", "(a{30}){30}", "(?:[]a)]{30}){1,30}", "(?x) a # (\n {900}", r"\x{61}{900}"]
        {
            assert!(width(pattern) >= 900, "{pattern}");
        }
    }

    #[test]
    fn wide_classes_are_recognized() {
        for pattern in [r"[\s\S]", r"\p{Any}", r"[a-\x{10ffff}]", "[b[^a]]", "[[:^alpha:]]", "[a-\u{10ffff}]"]
        {
            assert!(Shape::of(pattern).wide_classes > 0, "{pattern}");
        }
        for pattern in [r"[\w.+-]+@\S+", "[^a]", "[[:alpha:]]", "[а-я]", r"\[\S\]"] {
            assert_eq!(Shape::of(pattern).wide_classes, 0, "{pattern}");
        }
    }
}
