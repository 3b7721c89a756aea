//! Handlers that list and restore the deleted mail of an account.

use std::collections::HashSet;
use std::future::ready;

use axum::Json;
use futures::{StreamExt as _, TryStreamExt as _};
use sterna_gateway_message::Summary;
use sterna_node_api::{DeletedMailView, DeletedMessageView, Page, PageQuery, UndeleteRequest, UndeletedView};
use sterna_node_jmap::header_forms;
use sterna_storage_stores::mailstore::{DeletedMessage, MailboxName, Quota};
use sterna_storage_types::{AccountId, Address, Error, MailboxId, MailboxKey, Uid};

use super::account::{ADMIN_PAGE_ITEMS, load_or_404};
use super::mail_export;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::Messages;
use crate::http::state::{ApiState, Context};

/// Default number of messages on one page of the list of deleted messages.
const DELETED_PAGE_MESSAGES: usize = 100;
/// Maximum number of messages that one request restores, so that the request finishes within its timeout. The
/// client sends another request for the remaining messages.
const UNDELETED_MESSAGES: usize = 5_000;

pub(in crate::http) async fn mailboxes(
    admin: Context,
    address: ApiPath<Address>,
) -> ApiResult<Json<Page<DeletedMailView>>> {
    let account = load_or_404(&admin, &address.0).await?;
    let items = admin.mail.deleted_mail(account.id).await?.into_iter().map(Into::into).collect();
    Ok(Json(Page { items, next: None }))
}

/// Lists messages, highest UID first.
pub(in crate::http) async fn list(
    admin: Context,
    path: ApiPath<(Address, u64)>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<DeletedMessageView>>> {
    let mailbox = mailbox_key(&admin, path.0).await?;
    let limit = query.0.limit.unwrap_or(DELETED_PAGE_MESSAGES).clamp(1, ADMIN_PAGE_ITEMS);
    let uid = |text: String| {
        text.parse().ok().and_then(Uid::new).ok_or(ApiError::invalid("after: not a UID").in_field("after"))
    };
    let found = admin.mail.deleted_messages(mailbox, query.0.after.map(uid).transpose()?, true).take(limit);
    let items: Vec<_> = found.and_then(|message| view(&admin, message)).try_collect().await?;
    let next = items.last().filter(|_| items.len() == limit).map(|last| last.uid.to_string());
    Ok(Json(Page { items, next }))
}

async fn view(admin: &ApiState, message: DeletedMessage) -> sterna_storage_types::Result<DeletedMessageView> {
    let DeletedMessage { at, record } = message;
    let stored = admin.mail.summary_with_expunged(record.account, record.mailbox, record.uid).await?;
    let (mut from, mut subject) = (String::new(), String::new());
    if let Some(stored) = stored {
        let envelope = Summary::decode(&stored)?.envelope;
        subject = header_forms::text(envelope.subject.as_deref().unwrap_or_default());
        if let Some(author) = envelope.from.iter().find(|author| author.host.is_some()) {
            from = header_forms::email(author).replace(char::is_control, "");
        }
    }
    let (uid, internal_date, size_octets) = (record.uid.get(), record.internal_date, record.size_octets);
    Ok(DeletedMessageView { uid, at, internal_date, from, subject, size_octets })
}

/// Streams the messages like [`mail_export::messages`].
pub(in crate::http) async fn export(admin: Context, path: ApiPath<(Address, u64)>) -> ApiResult<Messages> {
    let address = path.0.0.clone();
    let mailbox = mailbox_key(&admin, path.0).await?;
    tracing::info!(account = %address, mailbox = %mailbox.mailbox, "deleted messages exported");
    let records = admin.mail.deleted_messages(mailbox, None, false).map_ok(|message| message.record);
    Ok(mail_export::response(admin.0, records))
}

/// Restores up to `UNDELETED_MESSAGES` messages. The request can be repeated, because no message is
/// restored twice.
pub(in crate::http) async fn restore(
    admin: Context,
    path: ApiPath<(Address, u64)>,
    given: ApiJson<UndeleteRequest>,
) -> ApiResult<Json<UndeletedView>> {
    let ((address, mailbox), UndeleteRequest { uids, since, into, after }) = (path.0, given.0);
    let account = load_or_404(&admin, &address).await?;
    let from = MailboxKey { account: account.id, mailbox: MailboxId(mailbox) };
    let mailbox = into.unwrap_or(admin.mail.begin_restore(from).await?);
    let uids: Option<HashSet<u32>> = uids.map(HashSet::from_iter);
    let is_wanted = |DeletedMessage { at, record }: &DeletedMessage| {
        since.is_none_or(|since| *at >= since)
            && uids.as_ref().is_none_or(|uids| uids.contains(&record.uid.get()))
    };
    let found = admin.mail.deleted_messages(from, after.and_then(Uid::new), false);
    let found = found.try_filter(|message| ready(is_wanted(message))).map_ok(|message| message.record.uid);
    let found: Vec<Uid> = found.take(UNDELETED_MESSAGES).try_collect().await?;
    let mut restored = 0;
    if !found.is_empty() {
        let to = find_or_create(&admin, account.id, &mailbox).await?;
        let quota = Quota::of(&admin.directory, &account).await?;
        restored = admin.mail.restore(from, &found, to, quota).await?;
        tracing::info!(account = %account.address, messages = restored, "deleted messages restored");
    }
    let next = found.last().filter(|_| found.len() == UNDELETED_MESSAGES).map(|uid| uid.get());
    Ok(Json(UndeletedView { restored, mailbox, next }))
}

/// Returns the mailbox with this name, and creates it if necessary. A new mailbox is subscribed, because many
/// mail programs show only subscribed mailboxes.
async fn find_or_create(admin: &ApiState, account: AccountId, name: &MailboxName) -> ApiResult<MailboxId> {
    match admin.mail.mailbox(account, name).await {
        Err(Error::NotFound(_)) => {}
        found => return Ok(found?.id),
    }
    match admin.mail.create_mailbox(account, name, None).await {
        Ok(created) => {
            admin.mail.set_subscribed(account, name, true).await?;
            Ok(created.id)
        }
        // Another request has created the mailbox in the meantime.
        Err(Error::Exists(_)) => Ok(admin.mail.mailbox(account, name).await?.id),
        Err(error) => Err(error.into()),
    }
}

async fn mailbox_key(admin: &ApiState, (address, mailbox): (Address, u64)) -> ApiResult<MailboxKey> {
    Ok(MailboxKey { account: load_or_404(admin, &address).await?.id, mailbox: MailboxId(mailbox) })
}
