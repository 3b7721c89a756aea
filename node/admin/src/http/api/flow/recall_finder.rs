//! Runs a search across accounts for a recall, within its request: in the mailboxes, and in the queue.

use std::collections::BTreeSet;

use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::envelope::DeliveryTarget;
use sterna_gateway_net::budget;
use sterna_node_api::MailSearchRequest;
use sterna_node_mailbox::context::MailboxContext;
use sterna_node_mailbox::error::MailboxError;
use sterna_node_mailbox::message_loader::MessageLoader;
use sterna_node_mailbox::query::Examination;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::mailstore::{MessageReader, SearchPosition, SearchTask};
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::{AccountId, MailboxId, QueueId, Result, Timestamp};

use super::queue_scope;
use crate::http::api::mail_search::steps::{SEARCHED_ACCOUNTS_CONCURRENCY, Searcher};
use crate::http::api::mail_search::{accounts, conditions};
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::state::ApiState;

/// Entries of the queue that are read at once.
const QUEUE_BATCH: usize = 500;
/// Their messages that are read at once.
const QUEUED_READS_CONCURRENCY: usize = 32;

/// A search that is not stored.
pub(super) struct RecallSearch<'a> {
    state: &'a ApiState,
    caller: &'a Caller,
    request: &'a MailSearchRequest,
    searcher: Searcher,
    /// The accounts to search, sorted.
    pub(super) accounts: Vec<AccountId>,
}

impl<'a> RecallSearch<'a> {
    /// Prepares a search that leaves out the copies which were in their mailboxes before `saved_since`.
    pub(super) async fn new(
        state: &'a ApiState,
        caller: &'a Caller,
        request: &'a MailSearchRequest,
        saved_since: Option<Timestamp>,
    ) -> ApiResult<Self> {
        let searcher = Searcher { saved_since, ..Searcher::new(conditions::compile(request)?, false) };
        let (accounts, _) = Box::pin(accounts::select(state, caller, request)).await?;
        Ok(Self { state, caller, request, searcher, accounts })
    }

    /// Returns the ids of the messages that match in some of the accounts.
    pub(super) async fn delivered(&self, accounts: &[AccountId]) -> ApiResult<BTreeSet<QueueId>> {
        let mut works = Vec::with_capacity(accounts.len());
        for account in accounts {
            let work = budget::long_work(self.delivered_to(*account));
            works.push(self.state.budget.metered(self.caller.payer(), work).boxed());
        }
        let mut found = stream::iter(works).buffer_unordered(SEARCHED_ACCOUNTS_CONCURRENCY);
        let mut ids = BTreeSet::new();
        while let Some(more) = found.try_next().await? {
            ids.extend(more);
        }
        Ok(ids)
    }

    async fn delivered_to(&self, account: AccountId) -> ApiResult<Vec<QueueId>> {
        let id = QueueId::new(self.state.mail.database().now().await?);
        let mut ids = Vec::new();
        let mut next = Some(SearchPosition::default());
        while let Some(position) = next {
            let step = self.searcher.step(self.state, SearchTask { id, account, position }).await;
            let step = step.map_err(|error| ApiError::unavailable(error.to_string()))?;
            ids.extend(step.found.iter().filter_map(|(_, _, copy)| copy.id.filter(|_| copy.gap.is_none())));
            next = step.next;
        }
        Ok(ids)
    }

    /// Returns the ids of the messages that match in the queue. They arrive later, so `since` excludes none.
    /// `with_leaving` adds those for other servers that the caller sees.
    pub(super) async fn queued(&self, with_leaving: bool) -> ApiResult<Vec<QueueId>> {
        let Self { state, caller, request, .. } = *self;
        let Searcher { selection, columns, .. } = &self.searcher;
        let context =
            MailboxContext { store: &state.mail, budget: &state.budget, columns, search_index: false };
        let loader = MessageLoader { context, account: AccountId(0), mailbox: MailboxId(0) };
        let converter = state.config.current().search.document_converter();
        let conversions = &state.conversions;
        let examination = Examination { loader, selection, converter: converter.as_ref(), conversions };
        let mut found = Vec::new();
        let mut after = None;
        loop {
            let mut entries = state.queue.list(after, QUEUE_BATCH).await?;
            entries.retain(|listed| listed.entry.id.time() <= *selection.dates.end());
            let Some(last) = entries.last() else { return Ok(found) };
            after = Some(last.entry.id);
            let mut reads = Vec::new();
            for listed in entries {
                let entry = listed.entry.clone();
                let Ok(envelope) = Envelope::decode(&entry.payload) else { continue };
                if waits_for(state, caller, request, &self.accounts, &envelope).await?
                    || with_leaving && queue_scope::visible(&state.directory, caller, listed).await?.is_some()
                {
                    let read = matching(state, &examination, entry, envelope);
                    reads.push(state.budget.metered(caller.payer(), read).boxed());
                }
            }
            let ids: Vec<_> = stream::iter(reads).buffered(QUEUED_READS_CONCURRENCY).try_collect().await?;
            found.extend(ids.into_iter().flatten());
        }
    }
}

/// Returns the id of an entry if its message matches.
async fn matching(
    state: &ApiState,
    examination: &Examination<'_>,
    entry: Entry,
    envelope: Envelope,
) -> ApiResult<Option<QueueId>> {
    let sender = envelope.sender.as_ref().map(ToString::to_string).unwrap_or_default();
    let header = format!("Return-Path: <{sender}>\r\n{}", envelope.added_header);
    let examine = async {
        let reader = MessageReader::new(header.into(), state.bodies.open_body(entry.body).await?);
        examination.matches_queued(entry.body, reader).await
    };
    match examine.await {
        Ok(is_match) => Ok(is_match.then_some(entry.id)),
        // A message that cannot be read cannot be delivered either.
        Err(MailboxError::Storage(error)) if !error.is_temporary() => Ok(None),
        Err(error) => Err(ApiError::unavailable(error.to_string())),
    }
}

/// Returns whether a message has yet to reach one of the accounts, or a group within the search.
async fn waits_for(
    state: &ApiState,
    caller: &Caller,
    request: &MailSearchRequest,
    accounts: &[AccountId],
    envelope: &Envelope,
) -> Result<bool> {
    let is_everywhere = request.accounts.is_empty() && request.domains.is_empty();
    for recipient in envelope.recipients.iter().filter(|one| !one.is_final()) {
        let is_searched = match (&recipient.target, recipient.directory_address()) {
            (DeliveryTarget::Local { account, .. }, _) => accounts.binary_search(account).is_ok(),
            (DeliveryTarget::Remote, Some(address)) => {
                state.directory.group(&address).await?.is_some_and(|group| {
                    let is_named = request.domains.contains(group.address.domain())
                        || request
                            .accounts
                            .iter()
                            .any(|named| named.lookup_key() == group.address.lookup_key());
                    caller.administers(group.domain) && (is_everywhere || is_named)
                })
            }
            (DeliveryTarget::Remote, None) => false,
        };
        if is_searched {
            return Ok(true);
        }
    }
    Ok(false)
}
