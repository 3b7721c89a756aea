//! Applies the conditions of a search to the mail that waits in the queue for its accounts, so that a recall reaches it.

use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::envelope::DeliveryTarget;
use sterna_node_api::MailSearchRequest;
use sterna_node_mailbox::columns::ColumnCache;
use sterna_node_mailbox::context::MailboxContext;
use sterna_node_mailbox::error::MailboxError;
use sterna_node_mailbox::message_loader::MessageLoader;
use sterna_node_mailbox::query::Examination;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::mailstore::MessageReader;
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::{AccountId, MailboxId, QueueId, Result};
use tokio::sync::Semaphore;

use super::{accounts, conditions};
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::state::ApiState;

/// Entries of the queue that are read at once.
const QUEUE_BATCH: usize = 500;
/// Their messages that are read at once. The search must end before the request times out.
const QUEUED_READS_CONCURRENCY: usize = 32;

/// Returns the ids of the messages that match. They arrive later, so `since` excludes none.
pub(in crate::http::api) async fn find(
    state: &ApiState,
    caller: &Caller,
    request: &MailSearchRequest,
) -> ApiResult<Vec<QueueId>> {
    let selection = conditions::compile(request)?;
    let (accounts, _) = accounts::select(state, caller, request).await?;
    let columns = &ColumnCache::default();
    let context = MailboxContext { store: &state.mail, budget: &state.budget, columns, search_index: false };
    let loader = MessageLoader { context, account: AccountId(0), mailbox: MailboxId(0) };
    let converter = state.config.current().search.document_converter();
    let conversions = &Semaphore::new(1);
    let examination =
        Examination { loader, selection: &selection, converter: converter.as_ref(), conversions };
    let mut found = Vec::new();
    let mut after = None;
    loop {
        let mut entries = state.queue.list(after, QUEUE_BATCH).await?;
        entries.retain(|listed| listed.entry.id.time() <= *selection.dates.end());
        let Some(last) = entries.last() else { return Ok(found) };
        after = Some(last.entry.id);
        let mut reads = Vec::new();
        for entry in entries.into_iter().map(|listed| listed.entry) {
            if let Ok(envelope) = Envelope::decode(&entry.payload)
                && waits_for(state, caller, request, &accounts, &envelope).await?
            {
                let read = matching(state, &examination, entry, envelope);
                reads.push(state.budget.metered(caller.payer(), read).boxed());
            }
        }
        let ids: Vec<_> = stream::iter(reads).buffered(QUEUED_READS_CONCURRENCY).try_collect().await?;
        found.extend(ids.into_iter().flatten());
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
