//! Reads the company's mail and events, and gives them dates around the present.

use std::time::Duration;

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_gateway_message::date::rfc5322;
use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::Day;

/// Octets that make a line of 76 characters in base64 (RFC 2045 §6.8).
const BASE64_LINE_OCTETS: usize = 57;

/// A message of `mail.txt`.
pub(super) struct Message {
    pub(super) user: &'static str,
    /// Its folder, or `None` if another server delivers it.
    pub(super) folder: Option<&'static str>,
    pub(super) date: Timestamp,
    pub(super) flags: Vec<String>,
    pub(super) text: String,
}

/// Returns the entries of a file, each as the words of its first line and the rest.
fn entries(file: &'static str) -> impl Iterator<Item = (Vec<&'static str>, &'static str)> {
    let parts = file.split("\n=== ").skip(1).filter_map(|entry| entry.split_once('\n'));
    parts.map(|(head, text)| (head.split(' ').collect(), text.trim_end()))
}

/// Returns the name of this machine's time zone, so that the meetings are in the user's working hours.
fn zone() -> String {
    let path = std::fs::read_link("/etc/localtime").unwrap_or_default();
    path.to_string_lossy().split_once("zoneinfo/").map_or("UTC", |(_, name)| name).to_owned()
}

/// Replaces the words in braces, and ends each line with CRLF.
fn complete(text: &str, now: Timestamp) -> String {
    let date = |days| {
        let Day { year, month, day } = Day::from_epoch_days(days);
        format!("{year:04}{month:02}{day:02}")
    };
    let file = |octets: &[u8]| {
        octets.chunks(BASE64_LINE_OCTETS).map(|line| STANDARD.encode(line)).collect::<Vec<_>>().join("\n")
    };
    // Day 4 of the epoch was a Monday.
    let weekday = |days: i64| (days - 4).rem_euclid(7);
    let today = Day::from_timestamp(now).to_epoch_days();
    let monday = today - weekday(today);
    let soon = if weekday(today + 2) < 5 { today + 2 } else { monday + 7 };
    let mut text = text
        .replace("{zone}", &zone())
        .replace("{last week}", &date(monday - 7))
        .replace("{soon}", &date(soon))
        .replace("{offer.pdf}", &file(include_bytes!("offer.pdf")))
        .replace("{sales.png}", &file(include_bytes!("sales.png")));
    for (days, word) in (monday..).zip(["{Mon}", "{Tue}", "{Wed}", "{Thu}", "{Fri}", "{Sat}"]) {
        text = text.replace(word, &date(days));
    }
    text.replace('\n', "\r\n") + "\r\n"
}

/// Returns the messages, in the order in which to store them.
pub(super) fn messages(now: Timestamp) -> anyhow::Result<Vec<Message>> {
    let read = |(words, text): (Vec<&'static str>, &str)| -> Option<Message> {
        let [user, folder, minutes, flags @ ..] = &words[..] else { return None };
        let date = now.minus(Duration::from_secs(60 * minutes.parse::<u64>().ok()?));
        let has_type = text.contains("\nContent-Type:");
        let kind = if has_type { "" } else { "Content-Type: text/plain; charset=utf-8\n" };
        let encoding = if text.is_ascii() { "" } else { "Content-Transfer-Encoding: 8bit\n" };
        let text = format!("Date: {}\nMIME-Version: 1.0\n{kind}{encoding}{text}", rfc5322(date));
        Some(Message {
            user,
            folder: Some(*folder).filter(|folder| *folder != "SMTP"),
            date,
            flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
            text: complete(&text, now),
        })
    };
    entries(include_str!("mail.txt"))
        .map(read)
        .collect::<Option<_>>()
        .context("mail.txt has a malformed line")
}

/// Returns the calendar of a user as iCalendar, or `None` if the user has no events.
pub(super) fn calendar(user: &str, now: Timestamp) -> Option<String> {
    let own = entries(include_str!("events.txt")).filter(|(users, _)| users.contains(&user));
    let events = own.map(|(_, event)| event).collect::<Vec<_>>().join("\n");
    let text = format!("BEGIN:VCALENDAR\nVERSION:2.0\nPRODID:-//Sterna//Demo//EN\n{events}\nEND:VCALENDAR");
    (!events.is_empty()).then(|| complete(&text, now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invitation_is_on_later_working_day() {
        let days = (4..=10).zip(["0106", "0107", "0108", "0111", "0111", "0111", "0112"]);
        for (today, soon) in days {
            let now = Day { year: 2027, month: 1, day: today }.start();
            assert_eq!(complete("{Mon} {soon}", now), format!("20270104 2027{soon}\r\n"));
        }
    }

    #[test]
    fn texts_keep_no_word_in_braces() {
        let now = Timestamp::now();
        let mail = messages(now).expect("well-formed").into_iter().map(|message| message.text);
        for text in mail.chain(calendar("ann", now)).chain(calendar("bob", now)) {
            assert!(!text.contains('{') && !text.contains("\n."), "{text}");
        }
    }
}
