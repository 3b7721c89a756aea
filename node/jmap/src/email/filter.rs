//! Compiles the filters of `Email/query` (RFC 8621 §4.4.1). Neighbouring conditions on texts become one search,
//! as IMAP runs it. The other conditions are tests of an Email in the index.

use std::collections::BTreeSet;
use std::ops::Range;

use serde_json::{Map, Value};
use sterna_node_mailbox::object_id::parse_thread;
use sterna_node_mailbox::query::{CompiledQuery, Criterion, Expression, Query};
use sterna_storage_mail::mailstore::EmailKey;
use sterna_storage_types::{MailboxId, Timestamp};

use crate::objects::{FILTER_TEXT_OCTETS, JMAP_OBJECTS_IN_GET};
use crate::protocol::dates;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::keywords::Flag;
use crate::store::folders::Folders;

/// Maximum conditions in a filter.
pub(crate) const JMAP_FILTER_CONDITIONS: usize = 200;
/// Maximum number of search terms in a filter, as in IMAP. Each term requires a search of the messages.
///
/// Past the limit: `unsupportedFilter`, as for more than 200 conditions.
pub(crate) const JMAP_FILTER_TEXTS: usize = 64;
/// The header fields in which the condition `text` looks.
const TEXT_FIELDS: [&str; 5] = ["from", "to", "cc", "bcc", "subject"];

/// A compiled filter.
pub(crate) struct Filter {
    pub(super) expression: Expression<Condition>,
    pub(super) searches: Vec<CompiledQuery>,
    texts: Vec<(TextScope, String)>,
}

/// Where to look for a text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TextScope {
    /// In header fields with this name, which is given in lower case. An empty text matches every such field.
    Field(String),
    /// In the body.
    Body,
    /// In [`TEXT_FIELDS`], the names of attachments and the body.
    Anywhere,
    /// In the names of files.
    FileName,
}

/// A test of one Email.
#[derive(Debug)]
pub(super) enum Condition {
    /// `None` stands for a mailbox that does not exist, or that the user may not read.
    InMailbox(Option<MailboxId>),
    /// The Email is in a mailbox other than these.
    InOther(BTreeSet<MailboxId>),
    Before(Timestamp),
    Since(Timestamp),
    /// The Email has at least this size, in octets.
    AtLeast(u64),
    Below(u64),
    Has(Flag),
    Lacks(Flag),
    HasAttachment(bool),
    /// All, some or none of the Emails in the Thread have the keyword.
    InThread(Quantity, Flag),
    /// The Email belongs to one of these Threads.
    OfThreads(BTreeSet<u64>),
    /// Index into [`Filter::searches`].
    Found(usize),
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
    /// Returns the filter that matches everything.
    pub(crate) fn all() -> Self {
        Self { expression: Expression::All(Vec::new()), searches: Vec::new(), texts: Vec::new() }
    }

    /// Compiles a filter; `None` matches everything.
    pub(crate) fn new(filter: Option<&Value>, folders: &Folders) -> MethodResult<Self> {
        let Some(filter) = filter.filter(|filter| !filter.is_null()) else { return Ok(Self::all()) };
        let mut compiler = Compiler {
            folders,
            searches: Vec::new(),
            texts: Vec::new(),
            terms: 0,
            is_negated: false,
            conditions: 0,
        };
        let root = compiler.compile(filter)?;
        let expression = compiler.test(root);
        let mut compiled = Self { expression, searches: Vec::new(), texts: compiler.texts };
        // A search need not read the messages that the dates of the filter exclude.
        let Range { start, end } = compiled.range();
        let has_dates = (start..end) != (EmailKey::MIN..EmailKey::MAX);
        let dates = || Criterion::Between(start.received().as_millis(), end.received().as_millis());
        let narrowed = |query| if has_dates { Query::All(vec![Query::Test(dates()), query]) } else { query };
        let searches = compiler.searches.into_iter().map(narrowed).map(CompiledQuery::new);
        compiled.searches = searches.map(CompiledQuery::for_one_task).collect();
        Ok(compiled)
    }

    /// Returns the search terms that snippets highlight: not those that the filter excludes.
    pub(crate) fn texts(&self) -> &[(TextScope, String)] {
        &self.texts
    }

    /// Returns the parts of the filter that must all hold.
    fn parts(&self) -> Vec<&Expression<Condition>> {
        let mut nested = vec![&self.expression];
        let mut parts = Vec::new();
        while let Some(expression) = nested.pop() {
            match expression {
                Expression::All(inner) => nested.extend(inner),
                part => parts.push(part),
            }
        }
        parts
    }

    /// Returns the conditions that each result meets.
    pub(super) fn required(&self) -> impl Iterator<Item = &Condition> {
        self.parts()
            .into_iter()
            .filter_map(|part| if let Expression::Test(one) = part { Some(one) } else { None })
    }

    /// Returns a mailbox that contains all results.
    pub(super) fn mailbox(&self) -> Option<MailboxId> {
        self.required().find_map(|one| if let Condition::InMailbox(id) = one { *id } else { None })
    }

    /// Returns a range with the keys of all results.
    pub(super) fn range(&self) -> Range<EmailKey> {
        self.required().fold(EmailKey::MIN..EmailKey::MAX, |range, condition| match condition {
            Condition::Since(time) => range.start.max(EmailKey::first_at(*time))..range.end,
            Condition::Before(time) => range.start..range.end.min(EmailKey::first_at(*time)),
            _ => range,
        })
    }

    /// Returns whether the filter asks for nothing but [`Self::mailbox`] and [`Self::range`].
    pub(super) fn is_plain(&self) -> bool {
        let mailbox = self.mailbox();
        self.parts().into_iter().all(|part| match part {
            Expression::Test(Condition::InMailbox(id)) => id.is_some() && *id == mailbox,
            Expression::Test(Condition::Before(_) | Condition::Since(_)) => true,
            _ => false,
        })
    }

    /// Returns whether a move can change the results. A search can miss a message that is being moved.
    pub(super) fn uses_mailboxes(&self) -> bool {
        self.expression.has_test(&|one| {
            matches!(one, Condition::InMailbox(_) | Condition::InOther(_) | Condition::Found(_))
        })
    }

    pub(super) fn uses_keywords(&self) -> bool {
        self.expression.has_test(&|one| matches!(one, Condition::Has(_) | Condition::Lacks(_)))
    }

    /// Returns whether a condition depends on other Emails of the Thread.
    pub(super) fn uses_threads(&self) -> bool {
        self.expression.has_test(&|one| matches!(one, Condition::InThread(..)))
    }
}

/// A compiled part of a filter.
enum Part {
    /// It has only conditions on texts.
    Search(Query),
    Test(Expression<Condition>),
}

struct Compiler<'f> {
    folders: &'f Folders,
    searches: Vec<Query>,
    /// The search terms that a matching Email may contain.
    texts: Vec<(TextScope, String)>,
    /// The number of all search terms.
    terms: usize,
    /// Whether the current condition is below an odd number of NOT.
    is_negated: bool,
    conditions: usize,
}

impl Compiler<'_> {
    /// Compiles a filter recursively. The JSON parser limits the depth.
    fn compile(&mut self, filter: &Value) -> MethodResult<Part> {
        let Value::Object(filter) = filter else { return Err(unsupported("a condition is not an object")) };
        self.conditions += 1;
        if self.conditions > JMAP_FILTER_CONDITIONS {
            return Err(unsupported("too many conditions"));
        }
        let Some(operator) = filter.get("operator") else { return self.conditions(filter) };
        let list = filter.get("conditions").and_then(Value::as_array);
        let list = list.ok_or_else(|| unsupported("an operator has no conditions"))?;
        let is_not = operator.as_str() == Some("NOT");
        self.is_negated ^= is_not;
        let list = list.iter().map(|one| self.compile(one)).collect::<MethodResult<_>>()?;
        let part = match operator.as_str() {
            Some("AND") => Ok(self.join(list, Query::All, Expression::All)),
            Some("OR") => Ok(self.join(list, Query::Any, Expression::Any)),
            Some("NOT") => Ok(match self.join(list, Query::Any, Expression::Any) {
                Part::Search(query) => Part::Search(query.negated()),
                Part::Test(expression) => Part::Test(expression.negated()),
            }),
            _ => Err(unsupported("unknown operator")),
        };
        self.is_negated ^= is_not;
        part
    }

    /// Joins parts with an operator, which is given for searches and for tests.
    fn join(
        &mut self,
        parts: Vec<Part>,
        of_searches: fn(Vec<Query>) -> Query,
        of_tests: fn(Vec<Expression<Condition>>) -> Expression<Condition>,
    ) -> Part {
        let mut searches = Vec::new();
        let mut tests = Vec::new();
        for part in parts {
            match part {
                Part::Search(query) => searches.push(query),
                Part::Test(expression) => tests.push(expression),
            }
        }
        if !searches.is_empty() {
            let search = Part::Search(of_searches(searches));
            if tests.is_empty() {
                return search;
            }
            tests.push(self.test(search));
        }
        Part::Test(if tests.len() == 1 { tests.remove(0) } else { of_tests(tests) })
    }

    fn test(&mut self, part: Part) -> Expression<Condition> {
        match part {
            Part::Test(expression) => expression,
            Part::Search(query) => {
                // No search finds a damaged message. Below NOT, that would make it a result of the filter, so
                // the search is for the opposite there.
                let found = Expression::Test(Condition::Found(self.searches.len()));
                self.searches.push(if self.is_negated { query.negated() } else { query });
                if self.is_negated { found.negated() } else { found }
            }
        }
    }

    fn conditions(&mut self, filter: &Map<String, Value>) -> MethodResult<Part> {
        let mut all = Vec::new();
        for (name, value) in filter {
            let Some((scope, texts)) = text_condition(name, value)? else {
                all.push(Part::Test(Expression::Test(self.condition(name, value)?)));
                continue;
            };
            self.terms += texts.len();
            if self.terms > JMAP_FILTER_TEXTS {
                return Err(unsupported(format!("more than {JMAP_FILTER_TEXTS} search terms")));
            }
            all.extend(texts.iter().map(|text| Part::Search(scope.query(text))));
            if !self.is_negated {
                self.texts.extend(texts.into_iter().map(|text| (scope.clone(), text)));
            }
        }
        Ok(self.join(all, Query::All, Expression::All))
    }

    fn condition(&self, name: &str, value: &Value) -> MethodResult<Condition> {
        let number = || value.as_u64().ok_or_else(|| invalid_value(name));
        let time = || dates::parse(short_text(name, value)?).ok_or_else(|| invalid_value(name));
        let flag = || Flag::parse(short_text(name, value)?).ok_or_else(|| invalid_value(name));
        let mailbox =
            |id: &str| self.folders.find(id).filter(|one| one.is_readable()).map(|one| one.mailbox.id);
        Ok(match name {
            "inMailbox" => Condition::InMailbox(mailbox(short_text(name, value)?)),
            "inMailboxOtherThan" => {
                let ids =
                    value.as_array().ok_or_else(|| invalid_value(name))?.iter().filter_map(Value::as_str);
                Condition::InOther(ids.filter_map(mailbox).collect())
            }
            "threadIds" => {
                let ids = value.as_array().filter(|ids| ids.len() <= JMAP_OBJECTS_IN_GET);
                let ids = ids.ok_or_else(|| invalid_value(name))?.iter().filter_map(Value::as_str);
                Condition::OfThreads(ids.filter_map(parse_thread).collect())
            }
            "before" => Condition::Before(time()?),
            "after" => Condition::Since(time()?),
            "minSize" => Condition::AtLeast(number()?),
            "maxSize" => Condition::Below(number()?),
            "hasKeyword" => Condition::Has(flag()?),
            "notKeyword" => Condition::Lacks(flag()?),
            "allInThreadHaveKeyword" => Condition::InThread(Quantity::All, flag()?),
            "someInThreadHaveKeyword" => Condition::InThread(Quantity::Some, flag()?),
            "noneInThreadHaveKeyword" => Condition::InThread(Quantity::None, flag()?),
            "hasAttachment" => Condition::HasAttachment(value.as_bool().ok_or_else(|| invalid_value(name))?),
            _ => return Err(unsupported(format!("unknown condition {name}"))),
        })
    }
}

fn invalid_value(name: &str) -> MethodError {
    unsupported(format!("{name} has an invalid value"))
}

fn short_text<'v>(name: &str, value: &'v Value) -> MethodResult<&'v str> {
    value.as_str().filter(|text| text.len() <= FILTER_TEXT_OCTETS).ok_or_else(|| invalid_value(name))
}

/// Returns the texts that a condition looks for, or `None` if it is of another kind.
fn text_condition(name: &str, value: &Value) -> MethodResult<Option<(TextScope, Vec<String>)>> {
    let scope = match name {
        "text" => TextScope::Anywhere,
        "body" => TextScope::Body,
        "fileName" => TextScope::FileName,
        _ if TEXT_FIELDS.contains(&name) => TextScope::Field(name.to_owned()),
        "header" => {
            let (field, text) = match value.as_array().map(Vec::as_slice) {
                Some([field]) => (short_text(name, field)?, ""),
                Some([field, text]) => (short_text(name, field)?, short_text(name, text)?),
                _ => return Err(invalid_value(name)),
            };
            return Ok(Some((TextScope::Field(field.to_ascii_lowercase()), vec![text.to_owned()])));
        }
        _ => return Ok(None),
    };
    Ok(Some((scope, words(short_text(name, value)?))))
}

impl TextScope {
    /// Returns the search for a text in this scope.
    fn query(&self, text: &str) -> Query {
        let field = |name: &str| Criterion::Field { name: name.to_owned(), text: text.to_owned() };
        Query::Test(match self {
            Self::Field(name) if text.is_empty() => Criterion::HasField(name.clone()),
            Self::Field(name) => field(name),
            Self::Body => Criterion::Body(text.to_owned()),
            Self::Anywhere => {
                let places = [Criterion::Body(text.to_owned()), Criterion::PartName(text.to_owned())];
                let places = places.into_iter().chain(TEXT_FIELDS.map(field)).map(Query::Test).collect();
                // IMAP's TEXT also matches other fields and the names of fields, but the search index answers it.
                return Query::All(vec![Query::Test(Criterion::Text(text.to_owned())), Query::Any(places)]);
            }
            Self::FileName => {
                // The search index has all names but those within an opaque signature.
                let indexed = [text, "smime.p7m"].map(|text| Query::Test(Criterion::Text(text.to_owned())));
                let name = Query::Test(Criterion::FileName(text.to_owned()));
                return Query::All(vec![Query::Any(indexed.into()), name]);
            }
        })
    }
}

/// Splits a text into words and quoted phrases, each of which must be found. Any part of a word matches, so a
/// `*` that marks a prefix is dropped. Bulwark appends one to each word.
pub(crate) fn words(text: &str) -> Vec<String> {
    let unmarked = |word: &mut String| std::mem::take(word).trim_end_matches('*').to_owned();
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
            (space, None) if space.is_whitespace() => words.push(unmarked(&mut word)),
            _ => word.push(character),
        }
    }
    words.push(unmarked(&mut word));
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
        assert_eq!(words(r#"pine* a*b "c*"* *"#), ["pine", "a*b", "c*"]);
        assert!(words(" ").is_empty());
    }
}
