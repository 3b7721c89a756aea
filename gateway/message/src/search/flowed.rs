//! Joins the lines of `format=flowed` text (RFC 3676 §4.1), piece by piece.

use crate::structure::Part;

/// The state between two pieces of a text.
#[derive(Default)]
pub(super) struct FlowedText {
    /// Whether the space before a soft line break is deleted (`delsp=yes`).
    deletes_space: bool,
    /// Number of quote marks of the current line.
    depth: usize,
    /// The quote depth of the previous line, if that line was flowed.
    flowed_depth: Option<usize>,
    /// Whether the quote marks of the current line have ended.
    is_in_content: bool,
    /// The start of the line's content: enough to recognize the signature separator.
    start: String,
    /// Whether a space is held back, because the line may end after it.
    holds_space: bool,
}

impl FlowedText {
    /// Returns `None` if the part is not flowed.
    pub(super) fn new(part: &Part<'_>) -> Option<Self> {
        let has = |name, value: &[u8]| part.parameter(name).is_some_and(|it| it.eq_ignore_ascii_case(value));
        let is_flowed = part.is_type("text", "plain") && has("format", b"flowed");
        is_flowed.then(|| Self { deletes_space: has("delsp", b"yes"), ..Self::default() })
    }

    /// Returns the next piece without soft line breaks. A paragraph keeps the quote marks of its first line.
    pub(super) fn join(&mut self, text: &str) -> String {
        let mut out = String::with_capacity(text.len());
        for character in text.chars().filter(|character| *character != '\r') {
            if self.is_in_content || !self.push_prefix(character, &mut out) {
                self.push_content(character, &mut out);
            }
        }
        out
    }

    /// Reads a character at the start of a line. Returns whether it is a quote mark or a stuffed space.
    fn push_prefix(&mut self, character: char, out: &mut String) -> bool {
        // The limit bounds the output for one character.
        if character == '>' && self.depth < 1_000 {
            self.depth += 1;
            return true;
        }
        self.is_in_content = true;
        let previous = self.flowed_depth.take();
        if previous != Some(self.depth) {
            out.extend(previous.map(|_| '\n'));
            out.extend(std::iter::repeat_n('>', self.depth));
            out.extend((character == ' ').then_some(' '));
        }
        character == ' '
    }

    fn push_content(&mut self, character: char, out: &mut String) {
        let follows_space = std::mem::replace(&mut self.holds_space, character == ' ');
        if character != '\n' {
            out.extend(follows_space.then_some(' '));
            out.extend((character != ' ').then_some(character));
            if self.start.len() < 4 {
                self.start.push(character);
            }
            return;
        }
        self.flowed_depth = (follows_space && self.start != "-- ").then_some(self.depth);
        if self.flowed_depth.is_none() || !self.deletes_space {
            out.push('\n');
        }
        self.depth = 0;
        self.is_in_content = false;
        self.start.clear();
    }
}
