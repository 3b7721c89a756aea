//! Checks the conditions of a search, and compiles them.

use sterna_gateway_message::search::{LinkNeedle, comparable_needle};
use sterna_node_api::MailSearchRequest;
use sterna_node_mailbox::query::{CompiledQuery, Criterion, Party, Query, Selection};
use sterna_storage_types::Timestamp;

use crate::http::error::{ApiError, ApiResult};

/// Maximum entries in each list of a search across accounts, other than its accounts and domains.
///
/// Past the limit: `400`.
const SEARCH_TERMS: usize = 50;
/// Maximum length of such an entry, in octets.
///
/// Past the limit: `400`.
const SEARCH_TERM_OCTETS: usize = 2000;

/// Fails unless an administrator may ask this. A count can betray the content of mail.
pub(super) fn check_for_administrator(request: &MailSearchRequest) -> ApiResult<()> {
    let MailSearchRequest { senders, people, words, links, attachment, id, .. } = request;
    if !people.is_empty() || !words.is_empty() || attachment.is_some() {
        return Err(ApiError::forbidden("only the role legal searches for people, words and attachments"));
    }
    if senders.is_empty() && links.is_empty() && id.is_none() {
        return Err(ApiError::forbidden("only the role legal searches without a sender, a link or an id"));
    }
    Ok(())
}

pub(in crate::http::api) fn compile(request: &MailSearchRequest) -> ApiResult<Selection> {
    let MailSearchRequest { since, until, senders, people, words, any_word, links, attachment, id, .. } =
        request;
    let dates =
        since.unwrap_or(Timestamp::from_millis(i64::MIN))..=until.unwrap_or(Timestamp::from_millis(i64::MAX));
    if dates.is_empty() {
        return Err(ApiError::invalid("the end of the period is before its start").in_field("until"));
    }
    let text = |text: &str| (!comparable_needle(text).trim().is_empty()).then(|| text.to_owned());
    let words = terms("words", words, |word| text(word).map(|word| Query::Test(Criterion::Text(word))))?;
    let file = |name: &str| text(name).map(|name| Query::Test(Criterion::FileName(name)));
    let mut content = terms("attachment", attachment.as_slice(), file)?;
    content.push(if *any_word && !words.is_empty() { Query::Any(words) } else { Query::All(words) });
    Ok(Selection {
        dates,
        senders: terms("senders", senders, Party::new)?,
        people: terms("people", people, Party::new)?,
        id: terms("id", id.as_slice(), |id| text(id.trim().trim_matches(['<', '>'])))?.pop(),
        links: terms("links", links, LinkNeedle::new)?,
        content: CompiledQuery::new(Query::All(content)),
    })
}

fn terms<T>(field: &str, texts: &[String], parse: impl Fn(&str) -> Option<T>) -> ApiResult<Vec<T>> {
    if texts.len() > SEARCH_TERMS || texts.iter().any(|text| text.len() > SEARCH_TERM_OCTETS) {
        let text = format!("at most {SEARCH_TERMS} entries of {SEARCH_TERM_OCTETS} octets each");
        return Err(ApiError::invalid(text).in_field(field));
    }
    let invalid = |text: &str| ApiError::invalid(format!("{text:?} is not valid in {field}")).in_field(field);
    texts.iter().map(|text| parse(text).ok_or_else(|| invalid(text))).collect()
}
