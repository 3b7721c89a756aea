//! Writes the subject and the text of a scheduling message, for readers without a calendar program (RFC 6047 §2.4).

use sterna_gateway_calendar::content::{Component, Property};
use sterna_gateway_calendar::itip::{Method, address_of};
use sterna_gateway_calendar::time::{DAY, Form, Time};
use sterna_gateway_calendar::zone::{Zone, Zones};
use sterna_gateway_language::{Language, translatable};

/// Characters of a title, a place or a name.
const LINE_CHARACTERS: usize = 200;
/// Characters of the description. The calendar part has all of it.
const DESCRIPTION_CHARACTERS: usize = 10_000;
/// Characters of a comment. That of a room lists the dates that it declines.
const COMMENT_CHARACTERS: usize = 800;
/// Occurrences that the text lists.
const LISTED_OCCURRENCES: usize = 10;

/// What a person reads.
pub(crate) struct Readable {
    pub(crate) subject: String,
    pub(crate) text: String,
}

impl Readable {
    pub(crate) fn of(message: &Component, method: Method, is_update: bool, language: Language) -> Self {
        let parts: Vec<&Component> = message.components.iter().filter(|part| !part.is("VTIMEZONE")).collect();
        let first = parts.first().copied().unwrap_or(message);
        let title = first.text("SUMMARY").map(|title| line(&title)).filter(|title| !title.is_empty());
        let declines_some = parts.iter().any(|part| heading(part, method, is_update) == "Declined");
        let heading = match heading(first, method, is_update) {
            "Accepted" if declines_some => translatable("Partly accepted"),
            heading => heading,
        };
        let labelled = |label: &'static str, value: &str| {
            language
                .translate_with("{label}: {value}", &[("label", language.translate(label)), ("value", value)])
        };
        let subject = labelled(heading, title.as_deref().unwrap_or(language.translate("(no title)")));
        let mut text = format!("{subject}\n\n");
        let mut add = |label: &'static str, value: Option<String>| {
            text.extend(value.filter(|value| !value.is_empty()).map(|value| labelled(label, &value) + "\n"));
        };
        let zones = Zones::of(message);
        for part in parts.iter().take(LISTED_OCCURRENCES) {
            let is_occurrence = part.property("RECURRENCE-ID").is_some();
            let label = if is_occurrence { translatable("One occurrence") } else { translatable("When") };
            add(label, period(part, language));
            add(translatable("Originally"), original_start(part, &zones, language));
        }
        add(translatable("Where"), first.text("LOCATION").map(|place| line(&place)));
        add(translatable("Organizer"), first.property("ORGANIZER").map(person));
        if method == Method::Reply {
            add(translatable("Attendee"), first.property("ATTENDEE").map(person));
            add(
                translatable("Comment"),
                first.text("COMMENT").map(|comment| line_of(&comment, COMMENT_CHARACTERS)),
            );
        } else if let Some(description) = first.text("DESCRIPTION") {
            text.push('\n');
            text.extend(description.chars().take(DESCRIPTION_CHARACTERS));
        }
        Self { subject, text }
    }
}

/// Returns the English word for what a message does.
fn heading(part: &Component, method: Method, is_update: bool) -> &'static str {
    let has_answered =
        |answer| part.all("ATTENDEE").any(|attendee| attendee.has_parameter("PARTSTAT", answer));
    match method {
        Method::Cancel => translatable("Cancelled"),
        Method::Request if is_update => translatable("Updated invitation"),
        Method::Request => translatable("Invitation"),
        Method::Reply if has_answered("ACCEPTED") => translatable("Accepted"),
        Method::Reply if has_answered("DECLINED") => translatable("Declined"),
        Method::Reply if has_answered("TENTATIVE") => translatable("Tentative"),
        Method::Reply => translatable("Answer"),
    }
}

/// Returns the time of a part in the zone that its organizer has chosen.
fn period(part: &Component, language: Language) -> Option<String> {
    let time = |name| part.property(name).and_then(Time::of);
    let start = time("DTSTART").or_else(|| time("RECURRENCE-ID")).or_else(|| time("DUE"))?;
    // A whole day ends at the next midnight.
    let end = time("DTEND").map(|end| if end.is_date() { end.at(end.local - DAY) } else { end });
    let mut text = moment(&start, language);
    if let Some(end) = end.filter(|end| *end != start) {
        text = language
            .translate_with("{start} to {end}", &[("start", &text), ("end", &moment(&end, language))]);
    }
    if part.property("RRULE").or(part.property("RDATE")).is_some() {
        text = language.translate_with("{time}, repeating", &[("time", &text)]);
    }
    Some(text)
}

/// Returns the start that the series gives an occurrence, if it has been moved from there.
fn original_start(part: &Component, zones: &Zones, language: Language) -> Option<String> {
    let time = |name| part.property(name).and_then(Time::of);
    let (original, start) = (time("RECURRENCE-ID")?, time("DTSTART")?);
    (zones.to_utc(&original, &Zone::UTC) != zones.to_utc(&start, &Zone::UTC))
        .then(|| moment(&original, language))
}

fn moment(time: &Time, language: Language) -> String {
    let seconds = time.civil().and_utc().timestamp();
    let clock = language.moment(seconds);
    match &time.form {
        Form::Date => language.day(seconds),
        Form::Floating => clock,
        Form::Utc => format!("{clock} (UTC)"),
        Form::Zoned(zone) => format!("{clock} ({})", line(zone)),
    }
}

fn person(user: &Property) -> String {
    let address = line(&address_of(user));
    user.parameter("CN").map_or_else(|| address.clone(), |name| format!("{} <{address}>", line(name)))
}

fn line(text: &str) -> String {
    line_of(text, LINE_CHARACTERS)
}

fn line_of(text: &str, most_characters: usize) -> String {
    let characters = text.trim().chars().take(most_characters);
    characters.map(|character| if character.is_control() { ' ' } else { character }).collect()
}

#[cfg(test)]
mod tests {
    use sterna_gateway_calendar::content;

    use super::*;

    fn readable(method: Method, lines: &str) -> Readable {
        readable_in(Language::default(), method, lines)
    }

    fn readable_in(language: Language, method: Method, lines: &str) -> Readable {
        let text = format!("BEGIN:VCALENDAR\nBEGIN:VEVENT\nUID:u\n{lines}\nEND:VEVENT\nEND:VCALENDAR\n");
        Readable::of(&content::parse(text.as_bytes()).expect("valid"), method, false, language)
    }

    #[test]
    fn invitation_names_time_place_and_organizer() {
        let lines = "SUMMARY:Plans\\, again\\nBcc: x\nDTSTART;TZID=Europe/Berlin:20270104T090000\nRRULE:FREQ=WEEKLY\n\
                     DTEND:20270104T093000Z\nLOCATION:Hall\nORGANIZER;CN=Ann:mailto:ann@x.test\nDESCRIPTION:a\\nb";
        let expected = "Invitation: Plans, again Bcc: x\n\n\
                        When: 2027-01-04 09:00 (Europe/Berlin) to 2027-01-04 09:30 (UTC), repeating\n\
                        Where: Hall\nOrganizer: Ann <ann@x.test>\n\na\nb";
        assert_eq!(readable(Method::Request, lines).text, expected);
    }

    #[test]
    fn german_invitation_has_german_words_and_dates() {
        let lines = "SUMMARY:{label}\nDTSTART;VALUE=DATE:20270301\nDTEND;VALUE=DATE:20270303\nLOCATION:Hall";
        let expected =
            "Einladung: {label}\n\nZeit: Montag, 1. März 2027 bis Dienstag, 2. März 2027\nOrt: Hall\n";
        let german = Language::named("de").expect("a catalogue");
        assert_eq!(readable_in(german, Method::Request, lines).text, expected);
    }

    #[test]
    fn update_is_named_without_new_sequence() {
        assert_eq!(heading(&Component::new("VEVENT"), Method::Request, true), "Updated invitation");
    }

    #[test]
    fn moved_occurrence_names_its_original_start() {
        let text = |start: &str| {
            let lines = format!("RECURRENCE-ID;TZID=Europe/Berlin:20270111T100000\nDTSTART:{start}");
            readable(Method::Request, &lines).text
        };
        let moved = "One occurrence: 2027-01-13 13:00 (UTC)\nOriginally: 2027-01-11 10:00 (Europe/Berlin)\n";
        assert!(text("20270113T130000Z").ends_with(moved));
        assert!(!text("20270111T090000Z").contains("Originally"));
    }

    #[test]
    fn answer_names_its_day() {
        let lines = "RECURRENCE-ID;VALUE=DATE:20270104\nDTSTART;VALUE=DATE:20270104\nDTEND;VALUE=DATE:20270105\n\
                     ATTENDEE;PARTSTAT=DECLINED:mailto:bob@y.test";
        let expected = "Declined: (no title)\n\nOne occurrence: 2027-01-04\nAttendee: bob@y.test\n";
        assert_eq!(readable(Method::Reply, lines).text, expected);
    }
}
