//! Orders the results of `Email/query` (RFC 8621 §4.4.2).

use std::cmp::Ordering;
use std::collections::HashMap;

use futures::TryStreamExt as _;
use serde::Deserialize;
use sterna_gateway_message::Summary;
use sterna_gateway_message::address::HeaderAddress;
use sterna_gateway_message::base_subject::BaseSubject;
use sterna_storage_types::Uid;

use super::filter::Quantity;
use super::rows::EmailRows;
use crate::mime::header_forms;
use crate::objects::check_sort;
use crate::protocol::collation::Collation;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::keywords::Flag;
use crate::protocol::request_budget::Held;
use crate::request::Request;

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

impl Comparator {
    /// Returns whether the sort key depends on the other Emails of the Thread.
    pub(crate) fn needs_threads(&self) -> bool {
        self.property.contains("InThread")
    }
}

/// Maximum number of characters of a text that are compared.
const COMPARED_CHARACTERS: usize = 100;

/// Memory of one sort key in its table, without a text. The table has up to twice the places that it needs.
const KEY_OCTETS: usize = 2 * size_of::<(usize, Key)>();

/// The sort key of an Email for one criterion.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Number(i64),
    Text(String),
}

/// Returns the positions of the rows in the requested order, or newest first if no order was requested.
pub(crate) async fn sorted(
    request: &Request<'_>,
    rows: &EmailRows,
    mut found: Vec<usize>,
    sort: &[Comparator],
) -> MethodResult<Vec<usize>> {
    check_sort(sort)?;
    let mut held = request.budget.hold(0).await?;
    let mut columns: Vec<(bool, HashMap<usize, Key>)> = Vec::new();
    for criterion in sort {
        held.add(found.len() * KEY_OCTETS).await?;
        columns.push((criterion.is_ascending, column(request, rows, &found, criterion, &mut held).await?));
    }
    let compare = |one: &usize, other: &usize| {
        let mut by_columns = columns.iter().map(|(is_ascending, keys)| {
            let order = keys.get(one).cmp(&keys.get(other));
            if *is_ascending { order } else { order.reverse() }
        });
        let one = &rows.list[*one];
        let other = &rows.list[*other];
        // Ties are broken by date and id, so that the order is the same each time and on every node.
        let newest = other.received_ms.cmp(&one.received_ms).then_with(|| other.id.cmp(&one.id));
        by_columns.find(|order| *order != Ordering::Equal).unwrap_or(newest)
    };
    found.sort_unstable_by(compare);
    Ok(found)
}

async fn column(
    request: &Request<'_>,
    rows: &EmailRows,
    found: &[usize],
    criterion: &Comparator,
    held: &mut Held,
) -> MethodResult<HashMap<usize, Key>> {
    let unsupported = |why: &str| MethodError::described(ErrorType::UnsupportedSort, why);
    let collation =
        Collation::named(criterion.collation.as_deref()).ok_or_else(|| unsupported("unknown collation"))?;
    let flag = || {
        let flag = criterion.keyword.as_deref().and_then(Flag::parse);
        flag.ok_or_else(|| unsupported("the criterion needs a keyword"))
    };
    let numbers = |number: &dyn Fn(usize) -> i64| {
        found.iter().map(|position| (*position, Key::Number(number(*position)))).collect()
    };
    Ok(match &*criterion.property {
        "receivedAt" => numbers(&|at| rows.list[at].received_ms),
        "sentAt" => numbers(&|at| rows.list[at].sent_s),
        "size" => numbers(&|at| rows.list[at].size_octets as i64),
        "hasKeyword" => {
            let flag = flag()?;
            numbers(&|at| flag.is_in(&rows.list[at].flags).into())
        }
        "allInThreadHaveKeyword" | "someInThreadHaveKeyword" => {
            let _threads = request.budget.hold(rows.list.len() * 2 * KEY_OCTETS).await?;
            let flag = flag()?;
            let mut threads = HashMap::new();
            for row in &rows.list {
                threads.entry(row.thread).or_insert_with(Vec::new).push(&row.flags);
            }
            let quantity = if criterion.property.starts_with("all") { Quantity::All } else { Quantity::Some };
            let holds: HashMap<_, _> = threads
                .into_iter()
                .map(|(thread, flags)| (thread, quantity.holds(flags.into_iter(), &flag)))
                .collect();
            numbers(&|at| holds[&rows.list[at].thread].into())
        }
        "from" | "to" | "subject" => {
            texts(request, rows, found, TextOrder { property: &criterion.property, collation }, held).await?
        }
        other => return Err(unsupported(other)),
    })
}

/// A criterion that compares texts.
struct TextOrder<'c> {
    property: &'c str,
    collation: Collation,
}

/// Reads the sort keys for `from`, `to` or `subject` from the summaries, one mailbox at a time.
async fn texts(
    request: &Request<'_>,
    rows: &EmailRows,
    found: &[usize],
    order: TextOrder<'_>,
    held: &mut Held,
) -> MethodResult<HashMap<usize, Key>> {
    let mut by_mailbox: HashMap<usize, HashMap<Uid, usize>> = HashMap::new();
    for position in found {
        let (mailbox, uid) = rows.list[*position].copy;
        by_mailbox.entry(mailbox).or_default().insert(uid, *position);
    }
    let mut keys = HashMap::with_capacity(found.len());
    for (mailbox, wanted) in by_mailbox {
        let (Some(first), Some(last)) = (wanted.keys().min(), wanted.keys().max()) else { continue };
        let (id, _) = rows.mailboxes[mailbox];
        let mut summaries =
            std::pin::pin!(request.store().summaries_with_expunged(request.id(), id, *first..=*last));
        while let Some((uid, summary)) = summaries.try_next().await? {
            let Some(position) = wanted.get(&uid) else { continue };
            // If the summary was too large to be stored, the message is sorted by an empty text.
            let text = match summary.is_empty() {
                true => String::new(),
                false => text(&Summary::decode(&summary)?, order.property),
            };
            let text: String = text.chars().take(COMPARED_CHARACTERS).collect();
            let key = order.collation.key(&text);
            held.add(key.capacity()).await?;
            keys.insert(*position, Key::Text(key));
        }
    }
    Ok(keys)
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
