//! Joins words that are divided at the end of a line. The hyphen may belong to the word, as in `e-mail`, so the
//! readings with the hyphen follow at the end of the text.

use std::io;

use crate::documents::output::TextOutput;

const HYPHENS: [char; 4] = ['-', '\u{ad}', '\u{2010}', '\u{2011}'];
/// Number of words on each side of a hyphen that the other readings repeat, so that phrases are found.
const CONTEXT_WORDS: usize = 3;

/// Writes the lines of a document.
#[derive(Default)]
pub(super) struct LineJoiner {
    /// The last words of the previous line, if it ended with a hyphen.
    divided: Option<String>,
    other_readings: String,
}

impl LineJoiner {
    pub(super) fn push(&mut self, line: &str, out: &mut TextOutput<'_>) -> io::Result<()> {
        let words: Vec<_> = line.split_whitespace().collect();
        if words.is_empty() {
            return Ok(());
        }
        let line = words.join(" ");
        if let Some(before) = self.divided.take() {
            let after = words[..words.len().min(CONTEXT_WORDS)].join(" ");
            self.other_readings.extend([&before, "- ", &after, "\n"]);
            if before.ends_with(char::is_alphabetic) && after.starts_with(char::is_alphabetic) {
                self.other_readings.extend([&before, "-", &after, "\n"]);
            } else {
                out.push("-")?;
            }
        }
        let Some(start) = line.strip_suffix(HYPHENS).filter(|start| start.ends_with(char::is_alphanumeric))
        else {
            return out.push(&(line + "\n"));
        };
        let context = start.rmatch_indices(' ').nth(CONTEXT_WORDS - 1).map_or(0, |(at, _)| at + 1);
        self.divided = Some(start[context..].to_owned());
        out.push(start)
    }

    pub(super) fn finish(self, out: &mut TextOutput<'_>) -> io::Result<()> {
        out.push(if self.divided.is_some() { "-\n" } else { "" })?;
        out.push(&self.other_readings)
    }
}
