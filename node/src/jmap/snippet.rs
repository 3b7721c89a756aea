//! `SearchSnippet/get` (RFC 8621 §5): highlights the search matches in subjects and message bodies.

use futures::future::try_join_all;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_gateway::message::search::displayed_text;

use super::email_filter::Filter;
use super::email_get;
use super::email_properties::EmailProperties;
use super::emails::Email;
use super::error::{MethodError, MethodResult};
use super::folders::Folders;
use super::ids::{self, EmailId};
use super::request::{Request, arguments};
use crate::imap::cmd::text_search::TextScope;
use crate::limits;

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

pub(super) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let Arguments { filter, email_ids } = arguments(given)?;
    if email_ids.len() > limits::JMAP_OBJECTS_IN_GET {
        return Err(MethodError::new("requestTooLarge"));
    }
    let folders = request.folders().await?;
    let filter = Filter::new(filter.as_ref(), &folders)?;
    let words = |in_subject: bool| {
        let is_wanted = |scope: &TextScope| match scope {
            TextScope::Anywhere => true,
            TextScope::Body => !in_subject,
            TextScope::Field(name) => in_subject && name == "subject",
        };
        filter.texts().iter().filter(|(scope, _)| is_wanted(scope)).map(|(_, text)| text.clone()).collect()
    };
    let (of_subject, of_body): (Vec<String>, Vec<String>) = (words(true), words(false));
    let (mut known, mut not_found) = (Vec::new(), Vec::new());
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
        "properties": ["subject", "bodyValues"],
        "fetchTextBodyValues": true,
        "maxBodyValueBytes": SEARCHED_OCTETS,
    });
    let properties = EmailProperties::new(arguments(wanted)?, false)?;
    let (mut list, mut emails) = (Vec::new(), emails.into_iter().flatten());
    loop {
        let step = emails.by_ref().take(limits::JMAP_PARALLEL_READS);
        let words = (&of_subject[..], &of_body[..]);
        let step: Vec<_> = step.map(|email| snippet(request, &folders, &properties, email, words)).collect();
        if step.is_empty() {
            break;
        }
        list.extend(try_join_all(step).await?);
    }
    Ok(json!({
        "accountId": ids::account(request.id()),
        "list": list,
        "notFound": if not_found.is_empty() { Value::Null } else { not_found.into() },
    }))
}

async fn snippet(
    request: &Request<'_>,
    folders: &Folders,
    properties: &EmailProperties,
    email: Email,
    (of_subject, of_body): (&[String], &[String]),
) -> MethodResult {
    let id = email.id.to_string();
    if of_subject.is_empty() && of_body.is_empty() {
        return Ok(json!({"emailId": id, "subject": null, "preview": null}));
    }
    let object = email_get::object(request, properties, folders, &email).await?;
    let subject = object["subject"].as_str().and_then(|subject| marked(subject, of_subject, usize::MAX));
    let none = Map::new();
    let texts = object["bodyValues"].as_object().unwrap_or(&none).values();
    let preview = texts.filter_map(|value| value["value"].as_str()).find_map(|text| preview(text, of_body));
    Ok(json!({"emailId": id, "subject": subject, "preview": preview}))
}

/// Returns the text around the first match, in one line.
fn preview(text: &str, words: &[String]) -> Option<String> {
    let text = if text.contains("</") { displayed_text(text) } else { text.to_owned() };
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let first = words.iter().filter_map(|word| find(&text, word)).map(|(start, _)| start).min()?;
    let start = text[..first].char_indices().rev().nth(CHARACTERS_BEFORE - 1).map_or(0, |(at, _)| at);
    marked(&text[start..], words, PREVIEW_OCTETS)
}

/// Returns HTML in which the words are marked, or `None` if the text contains none of the words. The HTML is
/// at most `max` octets long.
fn marked(text: &str, words: &[String], max: usize) -> Option<String> {
    let (mut out, mut rest, mut is_found) = (String::new(), text, false);
    while let Some(character) = rest.chars().next() {
        let found = words.iter().filter_map(|word| match_at(rest, word)).max();
        let (length, piece) = match found.filter(|length| *length > 0) {
            Some(length) => (length, format!("<mark>{}</mark>", escaped(&rest[..length]))),
            None => (character.len_utf8(), escaped(&rest[..character.len_utf8()])),
        };
        if out.len() + piece.len() > max {
            break;
        }
        is_found |= found.is_some();
        out.push_str(&piece);
        rest = &rest[length..];
    }
    is_found.then_some(out)
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Returns where a word begins and ends, ignoring case.
fn find(text: &str, word: &str) -> Option<(usize, usize)> {
    text.char_indices().find_map(|(at, _)| Some((at, at + match_at(&text[at..], word)?)))
}

/// If the text begins with the word, returns the length of that match.
fn match_at(text: &str, word: &str) -> Option<usize> {
    let mut characters = text.char_indices();
    for wanted in word.chars() {
        let (_, found) = characters.next()?;
        if found != wanted && !found.to_lowercase().eq(wanted.to_lowercase()) {
            return None;
        }
    }
    Some(characters.next().map_or(text.len(), |(end, _)| end)).filter(|_| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_marked_in_escaped_text() {
        let words = ["GRÜN".to_owned(), "b".to_owned()];
        assert_eq!(marked("a<b grün", &words, 99).as_deref(), Some("a&lt;<mark>b</mark> <mark>grün</mark>"));
        assert_eq!(marked("xyz", &words, 99), None);
        let html = "<style>b {}</style><p>x&amp;y<br>grün</p>";
        assert_eq!(preview(html, &words).as_deref(), Some("x&amp;y <mark>grün</mark>"));
        let long = preview(&format!("{} b {}", "x ".repeat(500), "&".repeat(500)), &words).expect("found");
        assert!(long.len() <= PREVIEW_OCTETS && long.contains("<mark>b</mark>"), "{long}");
    }
}
