//! `SearchSnippet/get` (RFC 8621 §5): highlights the search matches in subjects and message bodies.

use std::ops::Range;

use futures::future::try_join_all;
use serde::Deserialize;
use serde_json::{Value, json};
use sterna_gateway_message::search::{comparable_needle, displayed_text, push_simplified};
use sterna_storage_mail::mailstore::MessageReader;

use super::filter::{Filter, TextScope};
use super::get::{Attempt, EmailWriter};
use super::messages::Messages;
use super::properties::EmailProperties;
use crate::objects::{JMAP_OBJECTS_IN_GET, object_of};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::json_size::SMALL_OBJECT_OCTETS;
use crate::protocol::request_budget::Output;
use crate::request::{Request, arguments};
use crate::store::emails::{Email, JMAP_PARALLEL_READS};
use crate::store::folders::Folders;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    filter: Option<Value>,
    email_ids: Vec<String>,
}

/// Maximum amount of text that is searched to build a preview, in octets.
const SEARCHED_OCTETS: u64 = 256 << 10;
/// Maximum length of a preview including its `<mark>` tags, in octets (RFC 8621 §5).
const PREVIEW_OCTETS: usize = 255;
/// Number of characters that a preview shows before the first match.
const CHARACTERS_BEFORE: usize = 40;

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let Arguments { filter, email_ids } = arguments(given)?;
    if email_ids.len() > JMAP_OBJECTS_IN_GET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let folders = request.folders().await?;
    let filter = Filter::new(filter.as_ref(), &folders)?;
    let words = |in_subject: bool| {
        let is_wanted = |scope: &TextScope| match scope {
            TextScope::Anywhere => true,
            TextScope::Body => !in_subject,
            TextScope::FileName => false,
            TextScope::Field(name) => in_subject && name == "subject",
        };
        filter
            .texts()
            .iter()
            .filter(|(scope, _)| is_wanted(scope))
            .map(|(_, text)| comparable_needle(text))
            .collect()
    };
    let words = SearchWords { of_subject: words(true), of_body: words(false) };
    let mut known = Vec::new();
    let mut not_found = Vec::new();
    for id in email_ids {
        match id.parse::<EmailId>() {
            Ok(id) => known.push(id),
            Err(()) => not_found.push(id),
        }
    }
    let emails = request.finder().find(&known).await?;
    let missing =
        known.iter().zip(&emails).filter(|(_, email)| email.is_none()).map(|(id, _)| id.to_string());
    not_found.extend(missing);
    let wanted = json!({
        "properties": ["subject", "textBody", "bodyValues"],
        "bodyProperties": ["partId", "type"],
        "fetchTextBodyValues": true,
        "maxBodyValueBytes": SEARCHED_OCTETS,
    });
    let properties = EmailProperties::new(arguments(wanted)?, false)?;
    let source = TextSource { folders, properties, words };
    let mut list = Vec::new();
    let emails: Vec<_> = emails.into_iter().flatten().collect();
    let output = request.budget.output();
    if source.words.of_subject.is_empty() && source.words.of_body.is_empty() {
        list.extend(emails.iter().map(empty_snippet));
    } else {
        let records: Vec<_> = emails.iter().map(|email| &email.record).collect();
        let mut messages = Messages::new(request, &source.properties, &records).await;
        for step in emails.chunks(JMAP_PARALLEL_READS) {
            let (opened, _held) = messages.open(step.len(), &request.budget).await?;
            let snippets: Vec<_> = step
                .iter()
                .zip(opened)
                .map(|(email, message)| snippet(request, &source, email, message, &output))
                .collect();
            list.extend(try_join_all(snippets).await?);
        }
    }
    Ok(object_of([
        ("accountId", ids::account(request.id()).into()),
        ("list", list.into()),
        ("notFound", if not_found.is_empty() { Value::Null } else { not_found.into() }),
    ]))
}

/// The folded words that are highlighted.
struct SearchWords {
    of_subject: Vec<String>,
    of_body: Vec<String>,
}

/// What is needed to read the subject and the text of an Email, and to highlight words in them.
struct TextSource {
    folders: Folders,
    properties: EmailProperties,
    words: SearchWords,
}

/// RFC 8621 §5: both are null if the server cannot determine them.
fn empty_snippet(email: &Email) -> Value {
    json!({"emailId": email.id.to_string(), "subject": null, "preview": null})
}

async fn snippet(
    request: &Request<'_>,
    source: &TextSource,
    email: &Email,
    message: sterna_storage_types::Result<MessageReader>,
    output: &Output,
) -> MethodResult {
    let TextSource { folders, properties, words: SearchWords { of_subject, of_body } } = source;
    let id = email.id.to_string();
    let read = request.budget.output();
    let writer = EmailWriter { request, properties, folders, output: &read };
    let Attempt::Written(object) = writer.attempt(email, Some(message), None).await? else {
        return Ok(empty_snippet(email));
    };
    let subject = object["subject"].as_str().unwrap_or_default();
    // Each octet may become an entity between two tags, in a string that has twice the capacity it needs.
    let subject = output.build(40 * subject.len(), || marked(subject, of_subject, usize::MAX).into()).await?;
    let mut found = None;
    for part in object["textBody"].as_array().map(Vec::as_slice).unwrap_or_default() {
        let value = &object["bodyValues"][part["partId"].as_str().unwrap_or_default()];
        let text = value["value"].as_str().unwrap_or_default();
        let _copies = request.budget.hold(16 * text.len()).await?;
        found = preview(text, part["type"] == "text/html", of_body);
        if found.is_some() {
            break;
        }
    }
    output.add(SMALL_OBJECT_OCTETS).await?;
    Ok(object_of([("emailId", id.into()), ("subject", subject), ("preview", found.into())]))
}

/// Returns the text around the first match, in one line.
fn preview(text: &str, is_html: bool, words: &[String]) -> Option<String> {
    let text = if is_html { displayed_text(text) } else { text.to_owned() };
    let text = text
        .split_whitespace()
        .fold(String::new(), |line, word| if line.is_empty() { line + word } else { line + " " + word });
    let first = located(&text, &folded(&text), words).next()?.start;
    let start = text[..first].char_indices().rev().nth(CHARACTERS_BEFORE - 1).map_or(0, |(at, _)| at);
    marked(&text[start..], words, PREVIEW_OCTETS)
}

/// Returns HTML in which the words are marked, or `None` if the text contains none of the words. The HTML is
/// at most `max` octets long. The words must come from [`comparable_needle`].
fn marked(text: &str, words: &[String], max: usize) -> Option<String> {
    let mut out = String::new();
    let mut at = 0;
    let mut is_found = false;
    let folded = folded(text);
    let mut matches = located(text, &folded, words).peekable();
    while let Some(character) = text[at..].chars().next() {
        let found = matches.next_if(|found| found.start == at);
        let end = found.as_ref().map_or(at + character.len_utf8(), |found| found.end);
        let piece = escaped(&text[at..end]);
        let piece = if found.is_some() { format!("<mark>{piece}</mark>") } else { piece };
        if out.len() + piece.len() > max {
            break;
        }
        is_found |= found.is_some();
        out.push_str(&piece);
        at = end;
    }
    is_found.then_some(out)
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Returns the text in the form in which searches compare it.
fn folded(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    text.chars().for_each(|character| push_folded(character, &mut out));
    out
}

fn push_folded(character: char, out: &mut String) {
    let character = if character.is_whitespace() { ' ' } else { character.to_ascii_lowercase() };
    push_simplified(character.encode_utf8(&mut [0; 4]), out);
}

/// Returns the ranges of `text` from which the matches in its folded form stem. Folds the text once more to
/// find them.
fn located<'t>(text: &'t str, folded: &'t str, words: &'t [String]) -> impl Iterator<Item = Range<usize>> {
    let mut characters = text.char_indices();
    let mut again = String::new();
    let mut at = 0;
    let mut source_of = move |offset: usize| {
        // A space does not count if the next character removes it.
        while again
            .as_bytes()
            .get(offset)
            .is_none_or(|octet| *octet == b' ' && folded.as_bytes().get(offset) != Some(octet))
        {
            let Some((next, character)) = characters.next() else { return text.len() };
            at = next;
            push_folded(character, &mut again);
        }
        at
    };
    matches(folded, words)
        .map(move |found| source_of(found.start)..source_of(found.end))
        .filter(|range| !range.is_empty())
}

/// Returns the matches of the words, in order and without overlaps. Of two matches that begin together, the
/// longer one counts. Takes linear time for each word.
fn matches<'t>(text: &'t str, words: &'t [String]) -> impl Iterator<Item = Range<usize>> {
    let words = words.iter().filter(|word| !word.is_empty());
    let mut searches: Vec<_> = words.map(|word| text.match_indices(word.as_str()).peekable()).collect();
    let mut from = 0;
    std::iter::from_fn(move || {
        let candidates = searches.iter_mut().filter_map(|search| {
            while search.next_if(|(start, _)| *start < from).is_some() {}
            search.peek().map(|(start, word)| *start..*start + word.len())
        });
        let found = candidates.min_by_key(|found| (found.start, usize::MAX - found.end))?;
        from = found.end;
        Some(found)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_cover_what_the_search_has_found() {
        let words = ["jerome", "STRASSE", "会議室", "ガス"].map(comparable_needle);
        let html = "<mark>Jérôme\u{301}</mark>, <mark>Straße</mark> 大 <mark>会議 室</mark><mark>ｶﾞｽ</mark>";
        assert_eq!(marked(&displayed_text(html), &words, 255).as_deref(), Some(html));
    }

    #[test]
    fn words_are_marked_in_escaped_text() {
        let words = ["GRÜN", "b"].map(folded);
        assert_eq!(marked("a<b grün", &words, 99).as_deref(), Some("a&lt;<mark>b</mark> <mark>grün</mark>"));
        assert_eq!(marked("İ GRÜN", &words, 99).as_deref(), Some("İ <mark>GRÜN</mark>"));
        assert_eq!(marked("xyz", &words, 99), None);
        let html = "<style>b {}</style><p>x&amp;y<br>grün</p>";
        assert_eq!(preview(html, true, &words).as_deref(), Some("x&amp;y <mark>grün</mark>"));
        let long =
            preview(&format!("{} b {}", "x ".repeat(500), "&".repeat(500)), false, &words).expect("found");
        assert!(long.len() <= PREVIEW_OCTETS && long.contains("<mark>b</mark>"), "{long}");
    }
}
