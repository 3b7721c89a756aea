//! `Email/queryChanges` (RFC 8621 §4.5). Reports each Email whose change can affect the query as removed, and as
//! added if it is a result now. The results are read only as far as the last added Email.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use serde::Deserialize;
use serde_json::{Value, json};
use sterna_storage_mail::mailstore::{EmailChange, EmailKey, ListedEmail};
use sterna_storage_types::MailboxId;

use super::changes::{JMAP_LOGGED_CHANGES, read_log};
use super::matcher::Matcher;
use super::query::{Query, QueryArguments, key_of};
use super::results::{Results, ids_of};
use crate::protocol::error::MethodResult;
use crate::protocol::ids::EmailId;
use crate::protocol::json_size::{ID_OCTETS, SMALL_OBJECT_OCTETS};
use crate::protocol::query_changes::QueryChanges;
use crate::request::{Request, arguments};
use crate::store::email_state::{EmailState, cannot_calculate};
use crate::store::emails::{INDEX_READS, read_indexed};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    since_query_state: String,
    max_changes: Option<usize>,
    up_to_id: Option<String>,
    #[serde(default)]
    calculate_total: bool,
    #[serde(flatten)]
    query: QueryArguments,
}

pub(crate) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: Arguments = arguments(given)?;
    let seal = request.seal().await?;
    let mut mail = request.mail().await?;
    let index = &mut mail.index;
    let query = Query::new(&given.query, &mail.folders)?;
    let since = EmailState::resolve(&given.since_query_state, index, &seal)?;
    let state = EmailState::of(index);
    let end = state.end_since(&since);
    if since.page.is_some() || end - since.position > JMAP_LOGGED_CHANGES {
        return Err(cannot_calculate());
    }
    let (log, _held) = read_log(index, &request.budget, since.position..end).await?;
    let only = query.filter.mailbox().and_then(|only| mail.folders.of(only)).map(|folder| &folder.mailbox);
    let has_new_inbox =
        only.is_some_and(|only| only.name.is_inbox() && index.may_be_newer(only.id, since.position));
    let mut affected = Affected::by(&log, &query, has_new_inbox);
    let mut total = query.counted(index);
    let up_to = key_of(index, given.up_to_id.as_deref().filter(|_| is_immutable(&query))).await?;
    let mut matcher = Matcher::new(request, index, &query.filter, query.sort.thread_flags()).await?;
    let mut missing = Box::pin(affected.results(&mut matcher, &query)).await?;
    let output = request.budget.output();
    output.add(missing.len() * SMALL_OBJECT_OCTETS + affected.removed.len() * ID_OCTETS).await?;
    let mut added = Vec::new();
    let needs_total = given.calculate_total && total.is_none();
    if !missing.is_empty() || needs_total {
        let mut results = Results::begin(&mut matcher, &query.sort, None, query.is_collapsed).await?;
        let is_last = |at, email: ListedEmail| {
            added.extend(missing.remove(&email.key).then_some((at, email)));
            missing.is_empty() || Some(email.key) == up_to
        };
        results.find_until(&mut matcher, is_last).await?;
        if needs_total {
            results.find(&mut matcher, usize::MAX).await?;
            total = Some(results.found.len());
        }
    }
    drop(matcher);
    let emails: Vec<_> = added.iter().map(|(_, email)| *email).collect();
    let ids = ids_of(request, index, &emails).await?;
    if index.is_mixed() {
        return Err(cannot_calculate());
    }
    let changes = QueryChanges {
        old_state: given.since_query_state,
        new_state: state.encode(&seal),
        removed: affected.removed.iter().map(ToString::to_string).collect(),
        added: added
            .iter()
            .zip(ids)
            .map(|((at, _), (_, id))| json!({"id": id.to_string(), "index": at}))
            .collect(),
        total: total.filter(|_| given.calculate_total),
    };
    request.passed.leave(mail);
    changes.response(request.id(), given.max_changes)
}

/// Returns whether only the creation and the destruction of Emails change the results.
fn is_immutable(query: &Query) -> bool {
    !(query.filter.uses_mailboxes() || uses_keywords(query) || uses_threads(query) || query.is_collapsed)
}

fn uses_keywords(query: &Query) -> bool {
    query.filter.uses_keywords() || query.sort.uses_keywords()
}

fn uses_threads(query: &Query) -> bool {
    query.filter.uses_threads() || !query.sort.thread_flags().is_empty()
}

/// The Emails that may have entered the results of a query, left them, or moved within them.
#[derive(Default)]
struct Affected {
    /// The changed Emails.
    changed: BTreeSet<EmailKey>,
    /// Their Threads.
    threads: BTreeSet<u64>,
    /// The Emails that may have been results before.
    removed: BTreeSet<EmailId>,
}

impl Affected {
    /// `has_new_inbox` is set if the filter requires INBOX, which may have been renamed since the client's state.
    fn by(log: &[EmailChange], query: &Query, has_new_inbox: bool) -> Self {
        let only = query.filter.mailbox();
        let is_inside =
            |mailboxes: &[MailboxId]| only.map_or(!mailboxes.is_empty(), |only| mailboxes.contains(&only));
        let uses_threads = uses_threads(query);
        let uses_keywords = uses_keywords(query);
        let uses_mailboxes = query.filter.uses_mailboxes();
        let mut by_email: BTreeMap<EmailKey, Vec<&EmailChange>> = BTreeMap::new();
        log.iter().for_each(|change| by_email.entry(change.key).or_default().push(change));
        let mut affected = Self::default();
        for (key, changes) in by_email {
            let before = &changes[0].before;
            let after = &changes[changes.len() - 1].after;
            // After INBOX is renamed, the id in the filter stands for another mailbox of the store.
            let is_renamed = changes.iter().any(|change| change.is_renamed);
            let was_inside = is_inside(before) || (is_renamed || has_new_inbox) && !before.is_empty();
            // An Email that was destroyed and restored can be in another Thread.
            let has_moved = changes.iter().any(|change| change.thread != changes[0].thread);
            let can_differ = uses_keywords || uses_mailboxes && before != after || is_renamed || has_moved;
            if uses_threads || was_inside != is_inside(after) || was_inside && can_differ {
                affected.changed.insert(key);
                affected.threads.extend(changes.iter().map(|change| change.thread));
                affected.removed.extend(was_inside.then_some(EmailId(changes[0].id)));
            }
        }
        affected
    }

    /// Returns the affected Emails that are results now. Adds unchanged Emails of the Threads to `removed`, if
    /// the changes may have displaced them.
    async fn results(
        &mut self,
        matcher: &mut Matcher<'_, '_>,
        query: &Query,
    ) -> MethodResult<HashSet<EmailKey>> {
        let uses_threads = uses_threads(query);
        let mut candidates: Vec<_> = self.changed.iter().copied().collect();
        if uses_threads || query.is_collapsed {
            candidates = matcher.members(&self.threads.iter().copied().collect::<Vec<_>>()).await?;
        }
        let mut matching = Results::begin(matcher, &query.sort, Some(&candidates), false).await?;
        // For each Thread, its first result. Before the changes, that was a changed Email or the first other one.
        let mut first = HashMap::new();
        let mut unchanged = HashMap::new();
        let can_stop = query.is_collapsed && !uses_threads;
        let is_last = |_, email: ListedEmail| {
            first.entry(email.thread).or_insert(email.key);
            if !self.changed.contains(&email.key) {
                unchanged.entry(email.thread).or_insert(email.key);
            }
            can_stop && unchanged.len() == self.threads.len()
        };
        matching.find_until(matcher, is_last).await?;
        let mut displaced = match uses_threads {
            true => candidates,
            false if query.is_collapsed => unchanged.into_values().collect(),
            false => Vec::new(),
        };
        displaced.retain(|key| !self.changed.contains(key));
        for step in displaced.chunks(INDEX_READS) {
            let (emails, _held) = read_indexed(matcher.index, &matcher.request.budget, step).await?;
            self.removed.extend(emails.iter().map(|email| EmailId(email.id)));
        }
        Ok(match query.is_collapsed {
            true => first.into_values().collect(),
            false => matching.found.iter().map(|email| email.key).collect(),
        })
    }
}
