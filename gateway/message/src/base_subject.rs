//! The base subject of a message, by which SORT and THREAD compare subjects (RFC 5256 §2.1). It is the
//! subject without `Re:`, `Fwd:`, list names in brackets and the like.

use super::encoded_word;

/// A subject without reply and forward markers or list names.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BaseSubject {
    /// The decoded text.
    pub text: String,
    /// Whether the message is a reply or was forwarded, judged by what was removed (RFC 5256, THREAD).
    pub is_reply: bool,
}

impl BaseSubject {
    /// Extracts the base subject from an unfolded Subject field. The steps are those of the RFC.
    pub fn new(subject: &[u8]) -> Self {
        // Step 1.
        let decoded = encoded_word::decode(subject);
        let mut spaced = String::with_capacity(decoded.len());
        for character in decoded.chars() {
            match character {
                ' ' | '\t' | '\r' | '\n' if spaced.ends_with(' ') => {}
                ' ' | '\t' | '\r' | '\n' => spaced.push(' '),
                other => spaced.push(other),
            }
        }
        let mut rest = &spaced[..];
        let mut is_reply = false;
        loop {
            // Step 2.
            rest = rest.trim_end_matches(' ');
            while let Some(before) = strip_end(rest, "(fwd)") {
                (rest, is_reply) = (before.trim_end_matches(' '), true);
            }
            // Steps 3 to 5.
            loop {
                let blobs = Blobs::at_start(rest.trim_start_matches(' '));
                match after_reply_mark(blobs.after) {
                    Some(after) => (rest, is_reply) = (after, true),
                    None => {
                        rest = if blobs.after.is_empty() { blobs.last } else { blobs.after };
                        break;
                    }
                }
            }
            // Step 6.
            match strip_start(rest, "[fwd:").and_then(|inner| inner.strip_suffix(']')) {
                Some(inner) => (rest, is_reply) = (inner, true),
                None => return Self { text: rest.to_owned(), is_reply },
            }
        }
    }
}

/// The `subj-blob`s at the start of a text, such as `[list] `.
struct Blobs<'a> {
    /// The text starting at the last blob, or the whole text if there is no blob.
    last: &'a str,
    after: &'a str,
}

impl<'a> Blobs<'a> {
    fn at_start(text: &'a str) -> Self {
        let mut blobs = Self { last: text, after: text };
        while let Some(after) = after_blob(blobs.after) {
            blobs = Self { last: blobs.after, after };
        }
        blobs
    }
}

fn after_blob(text: &str) -> Option<&str> {
    let inner = text.strip_prefix('[')?;
    let end = inner.find(['[', ']'])?;
    Some(inner[end..].strip_prefix(']')?.trim_start_matches(' '))
}

/// Returns the text after a `subj-refwd`, which consists of `re`, `fw` or `fwd`, an optional blob, and a
/// colon.
fn after_reply_mark(text: &str) -> Option<&str> {
    let after = ["re", "fwd", "fw"].into_iter().find_map(|mark| strip_start(text, mark))?;
    let after = after.trim_start_matches(' ');
    after_blob(after).unwrap_or(after).strip_prefix(':')
}

fn strip_start<'a>(text: &'a str, mark: &str) -> Option<&'a str> {
    let start = text.get(..mark.len())?;
    start.eq_ignore_ascii_case(mark).then(|| &text[mark.len()..])
}

fn strip_end<'a>(text: &'a str, mark: &str) -> Option<&'a str> {
    let at = text.len().checked_sub(mark.len())?;
    text.get(at..)?.eq_ignore_ascii_case(mark).then(|| &text[..at])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn artifacts_are_removed_from_subjects() {
        for (subject, text, is_reply) in [
            ("Hello", "Hello", false),
            ("  Re:  Hello \t there ", "Hello there", true),
            ("RE : Fwd: fw[2]: Hello (FWD) (fwd)", "Hello", true),
            ("[list] Re: [list] [two] Hello", "Hello", true),
            ("[list] Hello", "Hello", false),
            ("[list] [two]", "[two]", false),
            ("Re: [list]", "[list]", true),
            ("[Fwd: Re: [x] Hello]", "Hello", true),
            ("[fwd: [fwd: a (fwd)]]", "a", true),
            ("Re:", "", true),
            ("Re[a]b: c", "Re[a]b: c", false),
            ("Regards: all", "Regards: all", false),
            ("[open Re: a", "[open Re: a", false),
            ("=?utf-8?q?Re=3A_Gr=C3=BC=C3=9Fe?=", "Grüße", true),
            ("", "", false),
        ] {
            let expected = BaseSubject { text: text.to_owned(), is_reply };
            assert_eq!(BaseSubject::new(subject.as_bytes()), expected, "{subject}");
        }
    }

    proptest! {
        #[test]
        fn base_subject_is_final(subject in "([Rr]e|fwd?|\\[fwd:|[\\[\\]: a]|\\(fwd\\)|é){0,12}") {
            let base = BaseSubject::new(subject.as_bytes());
            prop_assert_eq!(BaseSubject::new(base.text.as_bytes()).text, base.text);
        }
    }
}
