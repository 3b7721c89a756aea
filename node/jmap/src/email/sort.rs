//! The order of the results of `Email/query` (RFC 8621 §4.4.2).

use std::cmp::Ordering;
use std::collections::HashMap;

use serde::Deserialize;
use sterna_gateway_message::Summary;
use sterna_gateway_message::address::HeaderAddress;
use sterna_gateway_message::base_subject::BaseSubject;
use sterna_storage_mail::mailstore::{IndexedEmail, ListedEmail};
use sterna_storage_types::MailboxKey;

use super::filter::Quantity;
use super::matcher::{Matcher, has_flag};
use crate::mime::header_forms;
use crate::objects::check_sort;
use crate::protocol::collation::Collation;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::keywords::Flag;
use crate::protocol::request_budget::Held;
use crate::request::Request;
use crate::store::emails::by_first_mailbox;

/// Properties by which a client can sort.
pub(crate) const SORT_OPTIONS: [&str; 9] = [
    "receivedAt",
    "sentAt",
    "size",
    "from",
    "to",
    "subject",
    "hasKeyword",
    "allInThreadHaveKeyword",
    "someInThreadHaveKeyword",
];

/// One sort criterion of a query.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Comparator {
    property: String,
    #[serde(default = "yes")]
    is_ascending: bool,
    collation: Option<String>,
    keyword: Option<String>,
}

fn yes() -> bool {
    true
}

/// Maximum number of characters of a text that are compared.
const COMPARED_CHARACTERS: usize = 100;

/// What Emails are compared by.
enum Property {
    ReceivedAt,
    SentAt,
    Size,
    Keyword(Flag),
    InThread(Quantity, Flag),
    /// `from`, `to` or `subject`.
    Text(String, Collation),
}

/// The criteria of a query, each with whether it is ascending. Emails that are equal in all of them are ordered
/// newest first, so that the order is the same each time and on every node.
#[derive(Default)]
pub(crate) struct Sort(Vec<(Property, bool)>);

/// An order that the lists of the index have.
pub(super) struct ListOrder<'s> {
    /// A keyword that divides the results in two, and whether the Emails with it come first.
    pub(super) keyword: Option<(&'s Flag, bool)>,
    pub(super) is_newest_first: bool,
}

impl Sort {
    pub(crate) fn new(comparators: &[Comparator]) -> MethodResult<Self> {
        check_sort(comparators)?;
        comparators
            .iter()
            .map(|one| Ok((one.property()?, one.is_ascending)))
            .collect::<MethodResult<_>>()
            .map(Self)
    }

    /// Returns the order if the results need not be sorted.
    pub(super) fn of_lists(&self) -> Option<ListOrder<'_>> {
        let (keyword, rest) = match &self.0[..] {
            [(Property::Keyword(flag), is_ascending), rest @ ..] => (Some((flag, !is_ascending)), rest),
            all => (None, all),
        };
        match rest {
            [] => Some(ListOrder { keyword, is_newest_first: true }),
            [(Property::ReceivedAt, is_ascending)] => {
                Some(ListOrder { keyword, is_newest_first: !is_ascending })
            }
            _ => None,
        }
    }

    pub(super) fn uses_keywords(&self) -> bool {
        self.0.iter().any(|(property, _)| matches!(property, Property::Keyword(_)))
    }

    /// Returns the keywords for which the order tests whole Threads.
    pub(super) fn thread_flags(&self) -> Vec<Flag> {
        let flag = |(property, _): &(Property, bool)| match property {
            Property::InThread(_, flag) => Some(flag.clone()),
            _ => None,
        };
        self.0.iter().filter_map(flag).collect()
    }
}

impl Comparator {
    fn property(&self) -> MethodResult<Property> {
        let unsupported = |why: &str| MethodError::described(ErrorType::UnsupportedSort, why);
        let collation =
            Collation::named(self.collation.as_deref()).ok_or_else(|| unsupported("unknown collation"))?;
        let flag = || {
            let flag = self.keyword.as_deref().and_then(Flag::parse);
            flag.ok_or_else(|| unsupported("the criterion needs a keyword"))
        };
        Ok(match &*self.property {
            "receivedAt" => Property::ReceivedAt,
            "sentAt" => Property::SentAt,
            "size" => Property::Size,
            "hasKeyword" => Property::Keyword(flag()?),
            "allInThreadHaveKeyword" => Property::InThread(Quantity::All, flag()?),
            "someInThreadHaveKeyword" => Property::InThread(Quantity::Some, flag()?),
            "from" | "to" | "subject" => Property::Text(self.property.clone(), collation),
            other => return Err(unsupported(other)),
        })
    }
}

/// The sort key of an Email for one criterion.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Number(i64),
    Text(String),
}

/// Collects Emails with their sort keys.
pub(super) struct Sorter<'s> {
    sort: &'s Sort,
    emails: Vec<ListedEmail>,
    /// For each criterion, the keys of all Emails.
    columns: Vec<Vec<Key>>,
    held: Held,
}

impl<'s> Sorter<'s> {
    pub(super) async fn new(request: &Request<'_>, sort: &'s Sort) -> MethodResult<Self> {
        let held = request.budget.hold(0).await?;
        Ok(Self { sort, emails: Vec::new(), columns: sort.0.iter().map(|_| Vec::new()).collect(), held })
    }

    pub(super) async fn add(
        &mut self,
        matcher: &mut Matcher<'_, '_>,
        emails: &[IndexedEmail],
    ) -> MethodResult<()> {
        // Lists have up to twice the room that they need.
        let octets =
            2 * (size_of::<ListedEmail>() + size_of::<usize>() + self.columns.len() * size_of::<Key>());
        self.held.add(emails.len() * octets).await?;
        self.emails.extend(emails.iter().map(|email| ListedEmail { key: email.key, thread: email.thread }));
        for ((property, _), column) in self.sort.0.iter().zip(&mut self.columns) {
            if let Property::Text(name, collation) = property {
                let texts = texts(matcher.request, emails, name, *collation).await?;
                self.held.add(texts.iter().map(String::capacity).sum()).await?;
                column.extend(texts.into_iter().map(Key::Text));
                continue;
            }
            if matches!(property, Property::InThread(..)) {
                matcher.read_threads(emails).await?;
            }
            column.extend(emails.iter().map(|email| Key::Number(number(matcher, email, property))));
        }
        Ok(())
    }

    /// Returns the Emails in order, with their charge.
    pub(super) fn finish(self) -> (Vec<ListedEmail>, Held) {
        let mut order: Vec<usize> = (0..self.emails.len()).collect();
        order.sort_unstable_by(|one, other| {
            let mut by_columns = self.sort.0.iter().zip(&self.columns).map(|((_, is_ascending), keys)| {
                let order = keys[*one].cmp(&keys[*other]);
                if *is_ascending { order } else { order.reverse() }
            });
            let newest = || self.emails[*other].key.cmp(&self.emails[*one].key);
            by_columns.find(|order| *order != Ordering::Equal).unwrap_or_else(newest)
        });
        (order.into_iter().map(|at| self.emails[at]).collect(), self.held)
    }
}

fn number(matcher: &Matcher<'_, '_>, email: &IndexedEmail, property: &Property) -> i64 {
    match property {
        Property::ReceivedAt => email.key.received().as_millis(),
        Property::SentAt => email.sent_s,
        Property::Size => email.size_octets.cast_signed(),
        Property::Keyword(flag) => has_flag(email, flag).into(),
        Property::InThread(quantity, flag) => {
            (matcher.in_thread(email.thread, *quantity, flag) == Some(true)).into()
        }
        Property::Text(..) => 0,
    }
}

/// Reads the sort keys for `from`, `to` or `subject` from the summaries. If a summary was too large to be stored,
/// the message is sorted by an empty text.
async fn texts(
    request: &Request<'_>,
    emails: &[IndexedEmail],
    property: &str,
    collation: Collation,
) -> MethodResult<Vec<String>> {
    let mut keys = HashMap::new();
    for (mailbox, emails) in by_first_mailbox(emails) {
        let uids: Vec<_> = emails.iter().map(|email| email.copies[0].uid).collect();
        let take = |at: usize, stored: bytes::Bytes| {
            let text = Summary::decode(&stored).map(|summary| text(&summary, property)).unwrap_or_default();
            keys.insert(
                emails[at].key,
                collation.key(&text.chars().take(COMPARED_CHARACTERS).collect::<String>()),
            );
            true
        };
        request
            .store()
            .each_summary_with_expunged(MailboxKey { account: request.id(), mailbox }, &uids, take)
            .await?;
    }
    Ok(emails.iter().map(|email| keys.remove(&email.key).unwrap_or_default()).collect())
}

fn text(summary: &Summary<'_>, property: &str) -> String {
    let envelope = &summary.envelope;
    let first = |list: &[HeaderAddress<'_>]| {
        let entry = list.iter().find(|entry| entry.host.is_some())?;
        let name = entry.name.as_deref().map(header_forms::text).filter(|name| !name.is_empty());
        Some(name.unwrap_or_else(|| header_forms::email(entry)))
    };
    match property {
        "from" => first(&envelope.from).unwrap_or_default(),
        "to" => first(&envelope.to).unwrap_or_default(),
        _ => BaseSubject::new(envelope.subject.as_deref().unwrap_or_default()).text,
    }
}
