//! Handler that lists the results of a search. What is shown of a message is read from its
//! account at that time.

use std::collections::BTreeSet;

use axum::Json;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_message::Summary;
use sterna_gateway_message::address::HeaderAddress;
use sterna_node_api::{FoundMessageView, Page, SearchResultsQuery};
use sterna_node_jmap::header_forms;
use sterna_node_operations::audit_log::{RecordedChange, store};
use sterna_storage_mail::mailstore::{CopyState, FoundCopy, Gap, MessageMetadata, ResultList};
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, QueueId, Result, Uid};

use super::accounts::{Holder, holders};
use super::searches::{load, reads_mail};
use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::author::Author;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::state::{ApiState, Context};

/// Maximum results of a search across accounts on one page, and in one folder of an export.
pub(in crate::http::api) const PAGE_RESULTS: usize = 1000;
/// Results whose summaries one transaction reads.
const DESCRIBED_RESULTS: usize = 16;
/// Such transactions that run at once.
const DESCRIBED_CONCURRENCY: usize = 8;
/// Addresses of To, and characters of a subject or an address, that a result shows.
const SHOWN_ADDRESSES: usize = 3;
const SHOWN_CHARACTERS: usize = 200;

/// A result, with its record unless the message is gone.
pub(super) struct Row {
    pub(super) view: FoundMessageView,
    pub(super) record: Option<MessageMetadata>,
}

/// A list of results, and the last one that was read.
pub(super) struct Results {
    id: QueueId,
    list: ResultList,
    after: Option<(MailboxKey, Uid)>,
    /// Results so far whose accounts have left the caller's domains.
    pub(super) foreign: u64,
}

impl Results {
    pub(super) fn new(id: QueueId, is_unsearched: bool) -> Self {
        Self {
            id,
            list: if is_unsearched { ResultList::Unsearched } else { ResultList::Hits },
            after: None,
            foreign: 0,
        }
    }

    /// Reads the next results, without those of accounts that have left the caller's domains. Returns `None` at the end.
    pub(super) async fn next(
        &mut self,
        state: &ApiState,
        caller: &Caller,
        limit: usize,
    ) -> Result<Option<Vec<Row>>> {
        let mut results = state.mail.search_results(self.id, self.list, self.after, limit).await?;
        self.after = results.last().map(|(mailbox, uid, _)| (*mailbox, *uid));
        if results.is_empty() {
            return Ok(None);
        }
        let accounts: BTreeSet<AccountId> = results.iter().map(|(mailbox, ..)| mailbox.account).collect();
        let holders = holders(state, caller, accounts).await?;
        let all = results.len();
        results.retain(|(mailbox, ..)| !matches!(holders[&mailbox.account], Holder::Foreign));
        self.foreign += (all - results.len()) as u64;
        let mut reads = Vec::new();
        for batch in
            results.chunk_by(|one, next| one.0 == next.0).flat_map(|same| same.chunks(DESCRIBED_RESULTS))
        {
            reads.push(describe(state, &holders[&batch[0].0.account], batch, reads_mail(caller)).boxed());
        }
        stream::iter(reads).buffered(DESCRIBED_CONCURRENCY).try_concat().await.map(Some)
    }
}

/// Describes results that are all in one mailbox.
async fn describe(
    state: &ApiState,
    holder: &Holder,
    results: &[(MailboxKey, Uid, FoundCopy)],
    shows_content: bool,
) -> Result<Vec<Row>> {
    let gone = |found: &FoundCopy| FoundMessageView {
        state: "gone".to_owned(),
        unsearched: found.gap.map(|gap| gap_name(gap).to_owned()),
        ..FoundMessageView::default()
    };
    let mut rows: Vec<Row> =
        results.iter().map(|(_, _, found)| Row { view: gone(found), record: None }).collect();
    let Holder::Known(address) = holder else { return Ok(rows) };
    let mailbox = results[0].0;
    let uids: Vec<Uid> = results.iter().map(|(_, uid, _)| *uid).collect();
    let records = match state.mail.records_with_expunged(mailbox, &uids).await {
        Err(Error::Corrupt(_)) => vec![None; uids.len()],
        records => records?,
    };
    let folder = state.mail.last_mailbox_name(mailbox).await?.filter(|_| shows_content);
    let stored = state.mail.headers_and_summaries(mailbox, &uids).await?;
    for (at, record) in records.into_iter().enumerate() {
        let (_, uid, found) = results[at];
        let view = &mut rows[at].view;
        view.account = Some(address.to_string());
        view.folder = folder.as_ref().map(ToString::to_string);
        view.uid = shows_content.then_some(uid.get());
        let Some(record) = record else { continue };
        state_name(found.state).clone_into(&mut view.state);
        view.id = found.id.map(|id| id.to_string());
        view.at = Some(record.internal_date);
        if let Ok(summary) = Summary::decode(&stored[at].1) {
            add_envelope(view, &summary, shows_content);
        }
        rows[at].record = Some(record);
    }
    Ok(rows)
}

fn add_envelope(view: &mut FoundMessageView, summary: &Summary<'_>, shows_content: bool) {
    let shown = |text: String| -> String { text.chars().take(SHOWN_CHARACTERS).collect() };
    let first = |list: &[HeaderAddress<'_>], count: usize| -> Vec<String> {
        list.iter()
            .filter(|one| one.host.is_some())
            .take(count)
            .map(|one| shown(header_forms::email(one)))
            .collect()
    };
    view.from = first(&summary.envelope.from, 1).pop();
    if shows_content {
        view.to = first(&summary.envelope.to, SHOWN_ADDRESSES);
        view.subject = summary.envelope.subject.as_deref().map(|subject| shown(header_forms::text(subject)));
    }
}

fn state_name(state: CopyState) -> &'static str {
    match state {
        CopyState::Present => "present",
        CopyState::Deleted => "deleted",
        CopyState::Recalled => "recalled",
        CopyState::Quarantined => "quarantined",
    }
}

fn gap_name(gap: Gap) -> &'static str {
    match gap {
        Gap::Damaged => "damaged",
        Gap::Encrypted => "encrypted",
        Gap::Attachment => "attachment",
    }
}

pub(in crate::http::api) fn invalid_cursor() -> ApiError {
    ApiError::invalid("after: not a cursor of this list")
}

fn parse_cursor(text: &str) -> Option<(MailboxKey, Uid)> {
    let (account, rest) = text.split_once('.')?;
    let (mailbox, uid) = rest.split_once('.')?;
    let mailbox =
        MailboxKey { account: AccountId(account.parse().ok()?), mailbox: MailboxId(mailbox.parse().ok()?) };
    Some((mailbox, Uid::new(uid.parse().ok()?)?))
}

pub(crate) async fn list(
    state: Context,
    author: Author,
    id: ApiPath<String>,
    query: ApiQuery<SearchResultsQuery>,
) -> ApiResult<Json<Page<FoundMessageView>>> {
    let (id, _) = load(&state, &author.caller, &id).await?;
    let after =
        query.after.as_deref().map(|text| parse_cursor(text).ok_or_else(invalid_cursor)).transpose()?;
    let mut results = Results { after, ..Results::new(id, query.unsearched) };
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS).clamp(1, PAGE_RESULTS);
    let rows = Box::pin(results.next(&state, &author.caller, limit)).await?.unwrap_or_default();
    if let Some(audit) = state.audit().filter(|_| !rows.is_empty()) {
        let look = RecordedChange {
            action: "GET /searches/{id}/messages".to_owned(),
            summary: "Lists the results of a search".to_owned(),
            values: [("{id}".to_owned(), (None, Some(id.to_string())))].into(),
            mail_access: reads_mail(&author.caller),
            ..author.entry()
        };
        store(audit, look).await;
    }
    let is_last = state.mail.search_results(id, results.list, results.after, 1).await?.is_empty();
    let last = results.after.filter(|_| !is_last);
    let next = last.map(|(key, uid)| format!("{}.{}.{uid}", key.account.0, key.mailbox.0));
    Ok(Json(Page { items: rows.into_iter().map(|row| row.view).collect(), next }))
}
