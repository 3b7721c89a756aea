//! Searches for a recall: the mailboxes by a stored search across accounts, which all nodes share, and the queue.

use std::time::Duration;

use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::envelope::DeliveryTarget;
use sterna_node_api::MailSearchRequest;
use sterna_node_mailbox::context::MailboxContext;
use sterna_node_mailbox::error::MailboxError;
use sterna_node_mailbox::message_loader::MessageLoader;
use sterna_node_mailbox::query::Examination;
use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_mail::mailstore::{MessageReader, StoredSearch};
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::{AccountId, MailboxId, QueueId, Result, Timestamp};
use tokio::time::sleep;

use super::queue_scope;
use crate::http::api::mail_search::searches::new_search;
use crate::http::api::mail_search::steps::Searcher;
use crate::http::api::mail_search::worker::{TURN_ACCOUNTS, Turn};
use crate::http::api::mail_search::{accounts, conditions};
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::state::ApiState;

/// Entries of the queue that are read at once.
const QUEUE_BATCH: usize = 500;
/// Their messages that are read at once.
const QUEUED_READS_CONCURRENCY: usize = 32;
/// The first and the longest pause between two reads of a search's progress.
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);
/// How long a repeated recall continues the search of an interrupted one.
const RESUME_TIME: Duration = Duration::from_hours(1);

/// The search of a recall.
pub(super) struct RecallSearch<'a> {
    state: &'a ApiState,
    caller: &'a Caller,
    request: &'a MailSearchRequest,
    searcher: Searcher,
    /// The accounts to search, sorted.
    accounts: Vec<AccountId>,
}

impl<'a> RecallSearch<'a> {
    pub(super) async fn new(
        state: &'a ApiState,
        caller: &'a Caller,
        request: &'a MailSearchRequest,
    ) -> ApiResult<Self> {
        let searcher = Searcher::new(conditions::compile(request)?, false);
        let (accounts, _) = Box::pin(accounts::select(state, caller, request)).await?;
        Ok(Self { state, caller, request, searcher, accounts })
    }

    fn record(&self, saved_since: Timestamp) -> ApiResult<StoredSearch> {
        let request = serde_json::to_string(self.request).map_err(ApiError::internal)?;
        let search = new_search(self.caller, request, self.accounts.len());
        Ok(StoredSearch { saved_since: Some(saved_since), ..search })
    }

    /// Starts the search of the mailboxes, without the copies that were in them before `saved_since`.
    pub(super) async fn start(&self, saved_since: Timestamp) -> ApiResult<QueueId> {
        let record = self.record(saved_since)?;
        Ok(self.state.mail.start_search(&record, &self.accounts).await?)
    }

    /// Returns the search that the same request has left, and when it has begun.
    pub(super) async fn earlier(&self, saved_since: Timestamp) -> ApiResult<Option<(QueueId, Timestamp)>> {
        let new = self.record(saved_since)?;
        let stored = self.state.mail.stored_searches(new.owner.map(|(account, _)| account)).await?;
        let found = stored.into_iter().find(|(_, old)| {
            (old.owner, &old.scope, &old.request, old.accounts)
                == (new.owner, &new.scope, &new.request, new.accounts)
                && old.saved_since.is_some_and(|since| since <= saved_since)
                && new.started.since(old.started) < RESUME_TIME
        });
        Ok(found.map(|(id, old)| (id, old.started)))
    }

    /// Waits until a stored search is done or deleted. A recall is urgent, so it takes a turn itself whenever the search
    /// stalls: the owner of a shard may be busy, down, or of a release without such searches.
    pub(super) async fn wait(&self, id: QueueId) -> ApiResult<()> {
        let mail = &self.state.mail;
        let mut pause = FIRST_PAUSE;
        let mut seen = (0, 0);
        while let Some(search) = mail.stored_search(id).await? {
            let counts = mail.search_counts(id).await?;
            if counts.accounts >= search.accounts {
                break;
            }
            let progress = (counts.accounts, counts.messages);
            if pause == LONGEST_PAUSE && progress == seen {
                Box::pin(self.take_turn(id, search.saved_since)).await?;
            }
            seen = progress;
            sleep(pause).await;
            pause = LONGEST_PAUSE.min(2 * pause);
        }
        Ok(())
    }

    async fn take_turn(&self, id: QueueId, saved_since: Option<Timestamp>) -> ApiResult<()> {
        let tasks = self.state.mail.search_tasks(id, ShardSet::ALL, TURN_ACCOUNTS).await?;
        let searcher = Searcher { saved_since, ..Searcher::new(conditions::compile(self.request)?, false) };
        let turn = Turn { state: self.state, searcher: &searcher };
        turn.run(self.caller.payer(), tasks).await.map_err(|error| ApiError::unavailable(error.to_string()))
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
