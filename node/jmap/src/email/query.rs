//! `Email/query` and `Email/queryChanges` (RFC 8621 §4.4, §4.5).
//!
//! A query works on rows in memory ([`crate::email::rows`]). If the filter restricts the query to one
//! mailbox, and the query needs no data from other mailboxes, only the rows of that mailbox are read.
//! Otherwise the rows of the whole account are read. The text of a message is searched only if the filter's
//! other conditions do not already decide whether the message matches.

use std::collections::HashSet;

use serde::Deserialize;
use serde_json::{Value, json};

use super::changes::EmailChanges;
use super::filter::Filter;
use super::rows::EmailRows;
use super::sort::{Comparator, sorted};
use crate::objects::{JMAP_OBJECTS_IN_GET, JMAP_QUERY_IDS, Window};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId, ThreadId};
use crate::protocol::json_size::{ID_OCTETS, SMALL_OBJECT_OCTETS};
use crate::protocol::query_changes::QueryChanges;
use crate::protocol::request_budget::Held;
use crate::request::{Request, arguments};
use crate::store::state::EmailState;

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct QueryArguments {
    filter: Option<Value>,
    sort: Option<Vec<Comparator>>,
    collapse_threads: bool,
}

#[derive(Deserialize)]
struct Arguments {
    #[serde(flatten)]
    query: QueryArguments,
    #[serde(flatten)]
    window: Window,
}

/// Results of a query, in order.
struct Results {
    state: EmailState,
    emails: Vec<(EmailId, ThreadId)>,
    /// Whether a change of one Email can add, remove or move other Emails of its Thread.
    depends_on_threads: bool,
    _held: Held,
}

impl QueryArguments {
    async fn run(&self, request: &Request<'_>) -> MethodResult<Results> {
        // The state is read before the messages. A change between the two reads is then reported twice, but
        // is never missed.
        let folders = request.folders().await?;
        let state = EmailState::of(&folders);
        let filter = Filter::new(self.filter.as_ref(), &folders)?;
        let sort = self.sort.as_deref().unwrap_or_default();
        let needs_threads = sort.iter().any(Comparator::needs_threads);
        let only = filter.only_mailbox().filter(|_| !needs_threads);
        let rows = EmailRows::read(request, only).await?;
        let found = filter.matching(request, &rows).await?;
        let found = sorted(request, &rows, found, sort).await?;
        // Covers the results, the set of their Threads, and the list of their ids.
        let held = request.budget.hold(found.len() * 2 * size_of::<(EmailId, ThreadId)>()).await?;
        let mut seen = HashSet::new();
        let emails = found.into_iter().map(|at| (rows.list[at].id, rows.list[at].thread));
        let emails = emails.filter(|(_, thread)| !self.collapse_threads || seen.insert(*thread)).collect();
        let depends_on_threads = self.collapse_threads || needs_threads || filter.needs_threads();
        Ok(Results { state, emails, depends_on_threads, _held: held })
    }
}

pub(crate) async fn query(request: &mut Request<'_>, given: Value) -> MethodResult {
    let Arguments { query, window } = arguments(given)?;
    let Results { state, emails, _held, .. } = query.run(request).await?;
    let _ids = request.budget.hold(emails.len().min(JMAP_QUERY_IDS) * ID_OCTETS).await?;
    let ids: Vec<EmailId> = emails.into_iter().map(|(id, _)| id).collect();
    window.response(&ids::account(request.id()), &state.encode(), &ids)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ChangesArguments {
    since_query_state: String,
    max_changes: Option<usize>,
    #[serde(default)]
    calculate_total: bool,
    #[serde(flatten)]
    query: QueryArguments,
}

/// Runs `Email/queryChanges`. Reports each updated or destroyed Email as removed. Reports each created or
/// updated Email as added if it matches now. If the query collapses Threads or uses their keywords, the other
/// Emails of a changed Thread count as updated too, because any of them may have entered the results, left
/// them or moved.
pub(crate) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: ChangesArguments = arguments(given)?;
    let changes = EmailChanges::read(request, &given.since_query_state, JMAP_OBJECTS_IN_GET).await?;
    if changes.has_more {
        return Err(MethodError::new(ErrorType::CannotCalculateChanges));
    }
    let Results { emails, depends_on_threads, _held, .. } = given.query.run(request).await?;
    let mut changed: HashSet<EmailId> = changes.created.iter().chain(&changes.updated).copied().collect();
    let mut removed: Vec<EmailId> = changes.updated.clone();
    removed.extend(changes.destroyed.iter().map(|(id, ..)| *id));
    let output = request.budget.output();
    if depends_on_threads && !(changed.is_empty() && removed.is_empty()) {
        let mut threads = HashSet::new();
        for (id, mailbox, uid) in &changes.destroyed {
            threads.extend(crate::email::changes::thread_of(request, *id, *mailbox, *uid).await?);
        }
        let rows = EmailRows::read(request, None).await?;
        threads.extend(rows.list.iter().filter(|row| changed.contains(&row.id)).map(|row| row.thread));
        let affected = rows.list.iter().filter(|row| threads.contains(&row.thread)).map(|row| row.id);
        output.add(affected.clone().count() * ID_OCTETS).await?;
        let affected: HashSet<EmailId> = affected.collect();
        let new: HashSet<EmailId> = changes.created.iter().copied().collect();
        removed.extend(affected.iter().filter(|id| !new.contains(id) && !changed.contains(id)));
        changed.extend(affected);
    }
    output.add(emails.iter().filter(|(id, _)| changed.contains(id)).count() * SMALL_OBJECT_OCTETS).await?;
    let added: Vec<Value> = emails
        .iter()
        .enumerate()
        .filter(|(_, (id, _))| changed.contains(id))
        .map(|(index, (id, _))| json!({"id": id.to_string(), "index": index}))
        .collect();
    let changes = QueryChanges {
        old_state: given.since_query_state,
        new_state: changes.state.encode(),
        removed: removed.iter().map(ToString::to_string).collect(),
        added,
        total: given.calculate_total.then_some(emails.len()),
    };
    changes.response(request.id(), given.max_changes)
}
