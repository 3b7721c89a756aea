//! Handlers that list and restore the deleted mail of an account.

use std::collections::HashSet;
use std::future::ready;

use axum::Json;
use futures::{StreamExt as _, TryStreamExt as _};
use sterna_gateway_message::Summary;
use sterna_node_api::{DeletedMailView, DeletedMessageView, Page, PageQuery, UndeleteRequest, UndeletedView};
use sterna_node_jmap::header_forms;
use sterna_storage_mail::mailstore::{DeletedMail, DeletedMessage, MailboxName, Quota};
use sterna_storage_types::{AccountId, Address, Error, MailboxId, MailboxKey, Uid};

use super::mail_export;
use crate::http::api::account::{ADMIN_PAGE_ITEMS, load_or_404};
use crate::http::api::flow::queue::DisplayClock;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::Messages;
use crate::http::state::{ApiState, Context};

/// Default number of messages on one page of the list of deleted messages.
const DELETED_PAGE_MESSAGES: usize = 100;
/// Maximum number of messages that one request restores, so that the request finishes within its timeout. The
/// client sends another request for the remaining messages.
const UNDELETED_MESSAGES: usize = 5_000;

pub(crate) async fn mailboxes(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<Page<DeletedMailView>>> {
    let account = load_or_404(&state, &address).await?;
    let clocks = DisplayClock::rounded(&state.queue);
    let view = |mail: DeletedMail| DeletedMail { last: clocks.to_wall_clock(mail.last), ..mail }.into();
    let mut found = state.mail.deleted_mail(account.id).await?;
    if caller.signed_in().is_some() {
        found.retain(|mail| mail.messages > 0);
        found.iter_mut().for_each(|mail| mail.withheld = 0);
    }
    let items = found.into_iter().map(view).collect();
    Ok(Json(Page { items, next: None }))
}

/// Lists messages, highest UID first.
pub(crate) async fn list(
    state: Context,
    path: ApiPath<(Address, u64)>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<DeletedMessageView>>> {
    let (address, mailbox) = path.0;
    let mailbox = mailbox_key(&state, &address, mailbox).await?;
    let limit = query.0.limit.unwrap_or(DELETED_PAGE_MESSAGES).clamp(1, ADMIN_PAGE_ITEMS);
    let uid = |text: String| {
        text.parse().ok().and_then(Uid::new).ok_or(ApiError::invalid("after: not a UID").in_field("after"))
    };
    let found = state.mail.deleted_messages(mailbox, query.0.after.map(uid).transpose()?, true).take(limit);
    let items: Vec<_> = found.and_then(|message| view(&state, message)).try_collect().await?;
    let next = items.last().filter(|_| items.len() == limit).map(|last| last.uid.to_string());
    Ok(Json(Page { items, next }))
}

async fn view(state: &ApiState, message: DeletedMessage) -> sterna_storage_types::Result<DeletedMessageView> {
    let DeletedMessage { at, record } = message;
    let at = DisplayClock::rounded(&state.queue).to_wall_clock(at);
    let stored = state.mail.summary_with_expunged(record.account, record.mailbox, record.uid).await?;
    let mut from = String::new();
    let mut subject = String::new();
    // A repair leaves an empty summary in place of a lost one.
    if let Some(stored) = stored.filter(|stored| !stored.is_empty()) {
        let envelope = Summary::decode(&stored)?.envelope;
        subject = header_forms::text(envelope.subject.as_deref().unwrap_or_default())
            .replace('\t', " ")
            .replace(char::is_control, "");
        if let Some(author) = envelope.from.iter().find(|author| author.host.is_some()) {
            from = header_forms::email(author).replace(char::is_control, "");
        }
    }
    let uid = record.uid.get();
    let internal_date = record.internal_date;
    let size_octets = record.size_octets;
    Ok(DeletedMessageView { uid, at, internal_date, from, subject, size_octets })
}

/// Streams the messages like [`mail_export::messages`]. The admin token also gets withheld messages.
pub(crate) async fn export(
    state: Context,
    caller: Caller,
    path: ApiPath<(Address, u64)>,
) -> ApiResult<Messages> {
    let (address, mailbox) = path.0;
    let mailbox = mailbox_key(&state, &address, mailbox).await?;
    tracing::info!(account = %address, mailbox = %mailbox.mailbox, "deleted messages exported");
    let messages = match caller {
        Caller::Token => state.mail.deleted_and_withheld_messages(mailbox).boxed(),
        Caller::Account(_) => state.mail.deleted_messages(mailbox, None, false).boxed(),
    };
    let records = messages.map_ok(|message| message.record);
    Ok(mail_export::response(state.0, mailbox.account, records))
}

/// Restores up to `UNDELETED_MESSAGES` messages. The request can be repeated, because no message is
/// restored twice.
pub(crate) async fn restore(
    state: Context,
    path: ApiPath<(Address, u64)>,
    given: ApiJson<UndeleteRequest>,
) -> ApiResult<Json<UndeletedView>> {
    let (address, mailbox) = path.0;
    let UndeleteRequest { uids, since, into, after } = given.0;
    let account = load_or_404(&state, &address).await?;
    let from = MailboxKey { account: account.id, mailbox: MailboxId(mailbox) };
    let mailbox = into.unwrap_or(state.mail.begin_restore(from).await?);
    let uids: Option<HashSet<u32>> = uids.map(HashSet::from_iter);
    let clocks = DisplayClock::rounded(&state.queue);
    let is_wanted = |DeletedMessage { at, record }: &DeletedMessage| {
        since.is_none_or(|since| clocks.to_wall_clock(*at) >= since)
            && uids.as_ref().is_none_or(|uids| uids.contains(&record.uid.get()))
    };
    let found = state.mail.deleted_messages(from, after.and_then(Uid::new), false);
    let found = found.try_filter(|message| ready(is_wanted(message))).map_ok(|message| message.record.uid);
    let found: Vec<Uid> = found.take(UNDELETED_MESSAGES).try_collect().await?;
    let mut restored = 0;
    if !found.is_empty() {
        let to = find_or_create(&state, account.id, &mailbox).await?;
        let quota = Quota::of(&state.directory, &account).await?;
        restored = state.mail.restore(from, &found, to, quota).await?;
        tracing::info!(account = %account.address, messages = restored, "deleted messages restored");
    }
    let next = found.last().filter(|_| found.len() == UNDELETED_MESSAGES).map(|uid| uid.get());
    Ok(Json(UndeletedView { restored, mailbox, next }))
}

/// Returns the mailbox with this name, and creates it if necessary. A new mailbox is subscribed, because many
/// mail programs show only subscribed mailboxes.
async fn find_or_create(state: &ApiState, account: AccountId, name: &MailboxName) -> ApiResult<MailboxId> {
    match state.mail.mailbox(account, name).await {
        Err(Error::NotFound(_)) => {}
        found => return Ok(found?.id),
    }
    match state.mail.create_mailbox(account, name, None).await {
        Ok(created) => {
            state.mail.set_subscribed(account, name, true).await?;
            Ok(created.id)
        }
        // Another request has created the mailbox in the meantime.
        Err(Error::Exists(_)) => Ok(state.mail.mailbox(account, name).await?.id),
        Err(error) => Err(error.into()),
    }
}

async fn mailbox_key(state: &ApiState, address: &Address, mailbox: u64) -> ApiResult<MailboxKey> {
    Ok(MailboxKey { account: load_or_404(state, address).await?.id, mailbox: MailboxId(mailbox) })
}
