//! Filters of `Email/query` (RFC 8621 §4.4.1). A filter is first evaluated on the cached message lists. Only
//! the messages that remain undecided are searched for text, as in IMAP.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use serde_json::{Map, Value};
use sterna_node_mailbox::message_loader::MessageLoader;
use sterna_node_mailbox::query::{CompiledQuery, Criterion, Expression, MailboxSearch};
use sterna_storage_types::{Flags, MailboxId, UidSet};

use super::rows::{EmailRows, Row};
use crate::objects::FILTER_TEXT_OCTETS;
use crate::protocol::dates;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::ThreadId;
use crate::protocol::keywords::Flag;
use crate::request::Request;
use crate::store::folders::Folders;

/// Maximum conditions in a filter.
pub(crate) const JMAP_FILTER_CONDITIONS: usize = 200;
/// Maximum number of search terms in a filter. Each term requires a search of the messages.
const JMAP_FILTER_TEXTS: usize = 16;

/// A compiled filter.
#[derive(Debug)]
pub(crate) struct Filter {
    expression: Expression<Condition>,
    texts: Vec<(TextScope, String)>,
    conditions: usize,
}

/// Where to look for a text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TextScope {
    /// In header fields with this name, which is given in lower case. An empty text matches every such field.
    Field(String),
    /// In the body.
    Body,
    /// In header and body.
    Anywhere,
}

/// A test of one Email.
#[derive(Debug)]
enum Condition {
    InMailbox(Option<MailboxId>),
    /// The Email is in a mailbox other than these.
    InOther(BTreeSet<MailboxId>),
    /// The Email was received before this time, in milliseconds.
    Before(i64),
    Since(i64),
    /// The Email has at least this size, in octets.
    AtLeast(u64),
    Below(u64),
    Has(Flag),
    HasAttachment(bool),
    /// All, some or none of the Emails in the Thread have the keyword.
    InThread(Quantity, Flag),
    /// Index into [`Filter::texts`].
    Text(usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quantity {
    All,
    Some,
    None,
}

fn unsupported(why: impl Into<String>) -> MethodError {
    MethodError::described(ErrorType::UnsupportedFilter, why)
}

impl Filter {
    /// Compiles a filter; `None` matches everything.
    pub(crate) fn new(filter: Option<&Value>, folders: &Folders) -> MethodResult<Self> {
        let mut compiled = Self { expression: Expression::All(Vec::new()), texts: Vec::new(), conditions: 0 };
        if let Some(filter) = filter.filter(|filter| !filter.is_null()) {
            compiled.expression = compiled.compile(filter, folders)?;
        }
        Ok(compiled)
    }

    /// Compiles a filter recursively. The JSON parser limits the depth.
    fn compile(&mut self, filter: &Value, folders: &Folders) -> MethodResult<Expression<Condition>> {
        let Value::Object(filter) = filter else { return Err(unsupported("a condition is not an object")) };
        self.conditions += 1;
        if self.conditions > JMAP_FILTER_CONDITIONS {
            return Err(unsupported("too many conditions"));
        }
        let Some(operator) = filter.get("operator") else { return self.condition(filter, folders) };
        let list = filter.get("conditions").and_then(Value::as_array);
        let list = list.ok_or_else(|| unsupported("an operator has no conditions"))?;
        let list = list.iter().map(|one| self.compile(one, folders)).collect::<MethodResult<_>>()?;
        match operator.as_str() {
            Some("AND") => Ok(Expression::All(list)),
            Some("OR") => Ok(Expression::Any(list)),
            Some("NOT") => Ok(Expression::Any(list).negated()),
            _ => Err(unsupported("unknown operator")),
        }
    }

    fn condition(
        &mut self,
        filter: &Map<String, Value>,
        folders: &Folders,
    ) -> MethodResult<Expression<Condition>> {
        let mut all = Vec::new();
        for (name, value) in filter {
            let wrong = || unsupported(format!("{name} has an invalid value"));
            let is_short = |text: &&str| text.len() <= FILTER_TEXT_OCTETS;
            let text = || value.as_str().filter(is_short).ok_or_else(wrong);
            let number = || value.as_u64().ok_or_else(wrong);
            let time = || dates::parse(text()?).map(|time| time.as_millis()).ok_or_else(wrong);
            let flag = || Flag::parse(text()?).ok_or_else(wrong);
            let mailbox = |id: &str| folders.find(id).map(|folder| folder.mailbox.id);
            all.push(match &**name {
                "inMailbox" => Expression::Test(Condition::InMailbox(mailbox(text()?))),
                "inMailboxOtherThan" => {
                    let ids = value.as_array().ok_or_else(wrong)?.iter().filter_map(Value::as_str);
                    Expression::Test(Condition::InOther(ids.filter_map(mailbox).collect()))
                }
                "before" => Expression::Test(Condition::Before(time()?)),
                "after" => Expression::Test(Condition::Since(time()?)),
                "minSize" => Expression::Test(Condition::AtLeast(number()?)),
                "maxSize" => Expression::Test(Condition::Below(number()?)),
                "hasKeyword" => Expression::Test(Condition::Has(flag()?)),
                "notKeyword" => Expression::Test(Condition::Has(flag()?)).negated(),
                "allInThreadHaveKeyword" => Expression::Test(Condition::InThread(Quantity::All, flag()?)),
                "someInThreadHaveKeyword" => Expression::Test(Condition::InThread(Quantity::Some, flag()?)),
                "noneInThreadHaveKeyword" => Expression::Test(Condition::InThread(Quantity::None, flag()?)),
                "hasAttachment" => {
                    Expression::Test(Condition::HasAttachment(value.as_bool().ok_or_else(wrong)?))
                }
                "text" => self.text(&TextScope::Anywhere, text()?),
                "body" => self.text(&TextScope::Body, text()?),
                "from" | "to" | "cc" | "bcc" | "subject" => {
                    self.text(&TextScope::Field(name.clone()), text()?)
                }
                "header" => {
                    let parts: Vec<&str> = value
                        .as_array()
                        .ok_or_else(wrong)?
                        .iter()
                        .filter_map(Value::as_str)
                        .take(3)
                        .collect();
                    let (field, text) = match parts[..] {
                        _ if !parts.iter().all(is_short) => return Err(wrong()),
                        [field] => (field, ""),
                        [field, text] => (field, text),
                        _ => return Err(wrong()),
                    };
                    self.one_text(TextScope::Field(field.to_ascii_lowercase()), text.to_owned())
                }
                _ => return Err(unsupported(format!("unknown condition {name}"))),
            });
        }
        if self.texts.len() > JMAP_FILTER_TEXTS {
            return Err(unsupported("too many search terms"));
        }
        Ok(Expression::All(all))
    }

    fn text(&mut self, scope: &TextScope, text: &str) -> Expression<Condition> {
        let words = words(text).into_iter().map(|word| self.one_text(scope.clone(), word)).collect();
        Expression::All(words)
    }

    fn one_text(&mut self, scope: TextScope, text: String) -> Expression<Condition> {
        self.texts.push((scope, text));
        Expression::Test(Condition::Text(self.texts.len() - 1))
    }

    /// Returns the search terms, which snippets highlight.
    pub(crate) fn texts(&self) -> &[(TextScope, String)] {
        &self.texts
    }

    /// Returns the single mailbox to which the filter restricts the results. Returns `None` if the filter has
    /// no such restriction, or if evaluating it also needs data from other mailboxes.
    pub(crate) fn only_mailbox(&self) -> Option<MailboxId> {
        let is_local = |expression: &Expression<Condition>| {
            !expression.has_test(&|one| {
                matches!(one, Condition::InThread(..) | Condition::InOther(_) | Condition::InMailbox(_))
            })
        };
        // Nested `All` conditions are flattened: each `FilterCondition` object compiles to an `All` of its
        // properties, and an `AND` operator wraps such objects in another `All`.
        let mut all = vec![&self.expression];
        let mut mailbox = None;
        while let Some(expression) = all.pop() {
            match expression {
                Expression::All(inner) => all.extend(inner),
                Expression::Test(Condition::InMailbox(Some(id))) if mailbox.is_none() => mailbox = Some(*id),
                expression if is_local(expression) => {}
                _ => return None,
            }
        }
        mailbox
    }

    /// Returns whether a condition depends on other Emails of the Thread.
    pub(crate) fn needs_threads(&self) -> bool {
        self.expression.has_test(&|one| matches!(one, Condition::InThread(..)))
    }

    /// Returns the positions of the matching rows, in order.
    pub(crate) async fn matching(&self, request: &Request<'_>, rows: &EmailRows) -> MethodResult<Vec<usize>> {
        // Each row may be in the lists of found and undecided rows, in its Thread, and in the set of each
        // term.
        let sets = 2 + 4 * usize::from(self.needs_threads()) + self.texts.len();
        let _held = request.budget.hold(rows.list.len() * sets * 2 * size_of::<usize>()).await?;
        let mut data = KnownData { rows, threads: self.threads(rows), texts: None };
        let mut found = Vec::new();
        let mut undecided = Vec::new();
        for (position, row) in rows.list.iter().enumerate() {
            request.budget.pause().await;
            match self.expression.evaluate(&|condition| condition.matches(position, row, &data)) {
                Some(true) => found.push(position),
                Some(false) => {}
                None => undecided.push(position),
            }
        }
        if undecided.is_empty() {
            return Ok(found);
        }
        let mut texts = Vec::with_capacity(self.texts.len());
        for (scope, text) in &self.texts {
            let query = CompiledQuery::new(Expression::Test(scope.criterion(text)));
            texts.push(search(request, rows, &undecided, &query).await?);
        }
        data.texts = Some(texts);
        for position in undecided {
            request.budget.pause().await;
            let row = &rows.list[position];
            if self.expression.evaluate(&|condition| condition.matches(position, row, &data)) == Some(true) {
                found.push(position);
            }
        }
        found.sort_unstable();
        Ok(found)
    }

    fn threads(&self, rows: &EmailRows) -> HashMap<ThreadId, Vec<usize>> {
        let mut threads: HashMap<ThreadId, Vec<usize>> = HashMap::new();
        if self.needs_threads() {
            for (position, row) in rows.list.iter().enumerate() {
                threads.entry(row.thread).or_default().push(position);
            }
        }
        threads
    }
}

/// Searches the rows at the positions `wanted`, and returns the positions of the rows that match.
async fn search(
    request: &Request<'_>,
    rows: &EmailRows,
    wanted: &[usize],
    query: &CompiledQuery,
) -> MethodResult<HashSet<usize>> {
    // All copies of an Email have the same text, so only one copy is searched.
    let mut by_mailbox: HashMap<usize, UidSet> = HashMap::new();
    for position in wanted {
        let (mailbox, uid) = rows.list[*position].copy;
        by_mailbox.entry(mailbox).or_default().insert(uid);
    }
    let mut found = HashMap::new();
    for (at, uids) in by_mailbox {
        let (mailbox, snapshot) = &rows.mailboxes[at];
        let context = request.context.mailboxes();
        let loader = MessageLoader { context, account: request.id(), mailbox: *mailbox };
        let search = MailboxSearch { loader, known: snapshot, query };
        request.budget.pause().await;
        found.insert(at, Box::pin(search.among(&uids)).await?);
    }
    let is_found = |position: &&usize| {
        let (mailbox, uid) = rows.list[**position].copy;
        found.get(&mailbox).is_some_and(|uids| uids.contains(uid))
    };
    Ok(wanted.iter().filter(is_found).copied().collect())
}

/// The data against which conditions are evaluated.
struct KnownData<'r> {
    rows: &'r EmailRows,
    threads: HashMap<ThreadId, Vec<usize>>,
    /// For each search term, the rows that contain it; `None` until the text search has run.
    texts: Option<Vec<HashSet<usize>>>,
}

impl Condition {
    /// Returns whether the Email matches, or `None` if that cannot be decided without searching for texts.
    fn matches(&self, position: usize, row: &Row, data: &KnownData<'_>) -> Option<bool> {
        let id = |at: usize| data.rows.mailboxes[at].0;
        Some(match self {
            Self::InMailbox(wanted) => row.mailboxes().any(|at| Some(id(at)) == *wanted),
            Self::InOther(others) => row.mailboxes().any(|at| !others.contains(&id(at))),
            Self::Before(time) => row.received_ms < *time,
            Self::Since(time) => row.received_ms >= *time,
            Self::AtLeast(octets) => row.size_octets >= *octets,
            Self::Below(octets) => row.size_octets < *octets,
            Self::Has(flag) => flag.is_in(&row.flags),
            Self::HasAttachment(wanted) => row.has_attachment == *wanted,
            Self::InThread(quantity, flag) => {
                let flags =
                    data.threads.get(&row.thread).into_iter().flatten().map(|at| &data.rows.list[*at].flags);
                quantity.holds(flags, flag)
            }
            Self::Text(number) => data.texts.as_ref()?[*number].contains(&position),
        })
    }
}

impl TextScope {
    /// Returns the criterion for a text in this scope.
    fn criterion(&self, text: &str) -> Criterion {
        match self {
            Self::Field(name) if text.is_empty() => Criterion::HasField(name.clone()),
            Self::Field(name) => Criterion::Field { name: name.clone(), text: text.to_owned() },
            Self::Body => Criterion::Body(text.to_owned()),
            Self::Anywhere => Criterion::Text(text.to_owned()),
        }
    }
}

impl Quantity {
    /// Returns whether all, some or none of `flags` contain `flag`, as this quantity requires.
    pub(crate) fn holds<'f>(self, mut flags: impl Iterator<Item = &'f Arc<Flags>>, flag: &Flag) -> bool {
        match self {
            Self::All => flags.all(|flags| flag.is_in(flags)),
            Self::Some => flags.any(|flags| flag.is_in(flags)),
            Self::None => !flags.any(|flags| flag.is_in(flags)),
        }
    }
}

/// Splits a text into words and quoted phrases, each of which must be found.
fn words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        match (character, quote) {
            ('\\', Some(_)) => word.extend(characters.next()),
            (end, Some(start)) if end == start => {
                words.push(std::mem::take(&mut word));
                quote = None;
            }
            // An apostrophe within a word does not start a phrase. Neither does a quote that is never closed.
            ('"' | '\'', None) if word.is_empty() && characters.clone().any(|end| end == character) => {
                quote = Some(character);
            }
            (space, None) if space.is_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(character),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_split_into_words_and_phrases() {
        assert_eq!(words(r#" one  "two three" 'four \' five' "#), ["one", "two three", "four ' five"]);
        assert_eq!(words(r#"don't 5" x"#), ["don't", "5\"", "x"]);
        assert_eq!(words("\"open"), ["\"open"]);
        assert!(words(" ").is_empty());
    }
}
