//! Applies an answer to single occurrences without parsing the others
//! (`docs/develop/decisions.md#large-meetings`). They are set aside as text, and put back unchanged.

use std::collections::BTreeSet;

use super::meeting::{MEETING_PARTS, Meeting, is_part};
use crate::content::{self, Component};

const END: &str = "END:VCALENDAR\r\n";
/// A component that lets the parser read the RECURRENCE-IDs alone.
const LIST: &str = "X-OCCURRENCES";

/// Returns the number of occurrences in an answer, or `None` if the message is no answer or includes the series.
pub fn answered_occurrences(message: &Component) -> Option<usize> {
    let parts = || message.components.iter().filter(|child| is_part(child));
    let is_answer = message.has_value("METHOD", "REPLY") || message.has_value("METHOD", "COUNTER");
    (is_answer && parts().all(|part| part.property("RECURRENCE-ID").is_some())).then(|| parts().count())
}

/// The text of a meeting, divided into its occurrences and all else.
pub struct Divided<'a> {
    /// The calendar without the occurrences, and without its last line.
    head: String,
    /// The RECURRENCE-ID of each occurrence, as content lines.
    ids: String,
    occurrences: Vec<&'a str>,
}

/// The occurrences that an answer does not name.
#[derive(Default)]
pub struct SetAside {
    text: String,
    count: usize,
}

impl<'a> Divided<'a> {
    /// Returns `None` unless the text ends as the server writes it. An occurrence in another spelling stays with the
    /// series.
    pub fn of(octets: &'a [u8]) -> Option<Self> {
        let mut rest = str::from_utf8(octets).ok()?.strip_suffix(END)?;
        let mut divided = Self { head: String::new(), ids: String::new(), occurrences: Vec::new() };
        let mut depth = 0;
        while let Some(line) = rest.split_inclusive('\n').next() {
            let (length, id) = if depth == 1 && line == "BEGIN:VEVENT\r\n" {
                event(rest)?
            } else {
                depth += nesting(line);
                (line.len(), None)
            };
            let (text, after) = rest.split_at(length);
            match id {
                Some(id) => {
                    divided.ids.push_str(id);
                    divided.occurrences.push(text);
                }
                None => divided.head.push_str(text),
            }
            rest = after;
        }
        Some(divided)
    }

    /// Returns how much memory to reserve for [`Self::excerpt`].
    pub fn memory_octets(&self) -> usize {
        3 * (content::memory_octets(self.head.as_bytes()) + content::memory_octets(self.ids.as_bytes()))
    }

    /// Returns a calendar with the series and the occurrences that an answer names, and the other occurrences. Returns
    /// `None` if the meeting has no series, or it or the answer is malformed.
    pub fn excerpt(self, answer: &Component) -> Option<(String, SetAside)> {
        let Self { mut head, ids, occurrences } = self;
        let outline = format!("{head}BEGIN:{LIST}\r\n{ids}END:{LIST}\r\n{END}");
        let outline = content::parse(outline.as_bytes()).ok()?;
        let ids =
            &outline.components.last().filter(|list| list.properties.len() == occurrences.len())?.properties;
        let meeting = Meeting::read(&outline).ok().filter(|meeting| meeting.series().is_some())?;
        let named: BTreeSet<i64> =
            Meeting::read_beside(answer, Some(&meeting)).ok()?.parts.into_keys().flatten().collect();
        let mut others = SetAside::default();
        for (id, text) in ids.iter().zip(occurrences) {
            if named.contains(&meeting.times.id(id)?) {
                head.push_str(text);
            } else {
                others.text.push_str(text);
                others.count += 1;
            }
        }
        Some((head + END, others))
    }
}

/// Returns 1 for a line that begins a component, -1 for one that ends it, and otherwise 0.
fn nesting(line: &str) -> i32 {
    let begins = |name: &str| line.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
    i32::from(begins("BEGIN:")) - i32::from(begins("END:"))
}

/// Returns the length of the event at the start of `text`, and its RECURRENCE-ID if it is plainly one occurrence.
fn event(text: &str) -> Option<(usize, Option<&str>)> {
    let mut length = 0;
    let mut id = 0..0;
    let mut depth = 0;
    // More than one of either would mean that an end in another spelling was overlooked.
    let (mut ids, mut starts) = (0, 0);
    for line in text.split_inclusive('\n') {
        let start = length;
        length += line.len();
        depth += nesting(line);
        match line.as_bytes()[0] {
            b' ' | b'\t' if id.end == start => id.end = length,
            b'R' if depth == 1 && line.starts_with("RECURRENCE-ID") => {
                id = start..length;
                ids += 1;
            }
            b'D' if depth == 1 && line.starts_with("DTSTART") => starts += 1,
            _ if depth == 0 => {
                let is_plain = line == "END:VEVENT\r\n" && (ids, starts) == (1, 1);
                return Some((length, is_plain.then(|| &text[id])));
            }
            _ => {}
        }
    }
    None
}

impl SetAside {
    /// Returns the whole meeting with a changed excerpt, given also as `text`; `None` if it has too many occurrences.
    pub fn complete(&self, excerpt: &Component, text: &str) -> Option<String> {
        let count = self.count + excerpt.components.iter().filter(|child| is_part(child)).count();
        Some([text.strip_suffix(END).filter(|_| count <= MEETING_PARTS)?, &self.text, END].concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn calendar(parts: &[&str]) -> String {
        let part = |lines: &&str| format!("BEGIN:VEVENT\nUID:m\n{lines}\nEND:VEVENT\n");
        let parts: String = parts.iter().map(part).collect();
        format!("BEGIN:VCALENDAR\nVERSION:2.0\n{parts}END:VCALENDAR\n").replace('\n', "\r\n")
    }

    const SERIES: &str = "DTSTART;TZID=Asia/Tokyo:20270104T060000\nRRULE:FREQ=DAILY";
    const FOLDED: &str = "DTSTART:20270104T210000Z\nRECURRENCE-ID;TZID=Asia/\n Tokyo:20270105T060000";
    const NEXT: &str = "RECURRENCE-ID:20270105T210000Z\nDTSTART:20270105T210000Z";

    fn excerpt(stored: &str) -> Option<(String, SetAside)> {
        let answer = calendar(&["RECURRENCE-ID;TZID=America/New_York:20270104T160000"]);
        Divided::of(stored.as_bytes())?.excerpt(&content::parse(answer.as_bytes()).unwrap())
    }

    #[test]
    fn excerpt_has_named_occurrence_in_any_zone() {
        let (text, others) = excerpt(&calendar(&[NEXT, SERIES, FOLDED])).unwrap();
        assert_eq!(text, calendar(&[SERIES, FOLDED]));
        let whole = others.complete(&content::parse(text.as_bytes()).unwrap(), &text);
        assert_eq!(whole, Some(calendar(&[SERIES, FOLDED, NEXT])));
    }

    #[test]
    fn nested_events_stay_in_their_parents() {
        let nested = format!("BEGIN:VEVENT\n{NEXT}\nEND:VEVENT");
        let other = format!("VERSION:2.0\nBEGIN:X-OLD\n{nested}\nEND:X-OLD").replace('\n', "\r\n");
        let stored = calendar(&[SERIES, &format!("{NEXT}\n{nested}")]).replace("VERSION:2.0", &other);
        let (text, others) = excerpt(&stored).unwrap();
        assert_eq!(text, calendar(&[SERIES]).replace("VERSION:2.0", &other));
        assert_eq!(others.complete(&content::parse(text.as_bytes()).unwrap(), &text), Some(stored));
    }

    #[test]
    fn other_spellings_are_not_set_aside() {
        let stored = calendar(&[SERIES, NEXT, FOLDED]).replace("Z\r\nEND:VEVENT", "Z\r\nend:vevent");
        assert_eq!(excerpt(&stored).unwrap().0, stored);
        assert!(excerpt(&calendar(&[SERIES, NEXT]).replace('\r', "")).is_none());
        assert!(excerpt(&calendar(&[FOLDED, NEXT])).is_none());
    }
}
