//! Stores new Emails, in one or several mailboxes.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde_json::{Value, json};
use sterna_gateway_message::Summary;
use sterna_storage_stores::mailstore::{
    BodyRef, BodySource, CopyTarget, EmailView, NewMessage, SUMMARY_OCTETS,
};
use sterna_storage_types::{FlagMask, Flags, MailboxId, MailboxKey, Timestamp, Uid};

use crate::protocol::error::{MethodResult, SetError};
use crate::protocol::ids::{EmailId, ThreadId};
use crate::request::Request;
use crate::store::blobs::{BlobId, hold_summary};
use crate::store::folders::Folders;

/// Reads `mailboxIds`. At least one mailbox must be given.
pub(crate) fn mailboxes(
    request: &Request<'_>,
    folders: &Folders,
    value: Option<&Value>,
) -> Result<BTreeSet<MailboxId>, SetError> {
    let invalid = || SetError::invalid(["mailboxIds"], "must name one or more existing mailboxes");
    let ids = value.and_then(Value::as_object).filter(|ids| !ids.is_empty()).ok_or_else(invalid)?;
    let find = |(id, is_in): (&String, &Value)| {
        let folder = request.resolve(id).and_then(|id| folders.find(id)).filter(|_| *is_in == true);
        folder.map(|folder| folder.mailbox.id).ok_or_else(invalid)
    };
    ids.iter().map(find).collect()
}

/// An Email to be stored.
pub(crate) struct NewEmail {
    pub(crate) message: Bytes,
    /// A stored body with the same content as `message`, if there is one.
    pub(crate) stored: Option<BodyRef>,
    /// The mailboxes in which the Email is stored; at least one.
    pub(crate) mailboxes: BTreeSet<MailboxId>,
    pub(crate) flags: Flags,
    pub(crate) received: Timestamp,
}

/// Stores an Email, and returns the properties that are reported to the client.
pub(crate) async fn store(request: &Request<'_>, new: NewEmail) -> Result<Value, SetError> {
    let store = request.store();
    let account = request.id();
    let mut mailboxes = new.mailboxes.into_iter();
    let Some(first) = mailboxes.next() else {
        return Err(SetError::invalid(["mailboxIds"], "no mailbox is given"));
    };
    let limits = request.quota().await?;
    let mut held = hold_summary(&request.budget, &new.message).await?;
    let summary = Summary::from_message(&new.message).encode_whole();
    held.shrink_to(summary.len());
    request.budget.pause().await;
    let stored = if summary.len() > SUMMARY_OCTETS { Bytes::new() } else { summary };
    let body = match new.stored {
        Some(body) => BodySource::Shared(body),
        None => request.context.services.bodies.write(request.account.domain, &new.message).await?.into(),
    };
    let message = NewMessage {
        body,
        local_header: Bytes::new(),
        summary: stored,
        flags: new.flags,
        internal_date: new.received,
    };
    let appended = store.append(account, first, vec![message], limits).await?;
    let uid = appended.uids[0];
    let record = store.record_with_expunged(account, first, uid).await?;
    let from = MailboxKey { account, mailbox: first };
    for mailbox in mailboxes {
        let to = CopyTarget { mailbox: MailboxKey { account, mailbox }, flags: FlagMask::ALL, limits };
        store.copy_to(from, to, &[uid].into_iter().collect()).await?;
    }
    let id = EmailId::new(&record, b"");
    let thread = thread_of(request, first, uid).await?;
    Ok(json!({
        "id": id.to_string(),
        "blobId": BlobId::message(id).to_string(),
        "threadId": thread.map(|thread| thread.to_string()),
        "size": record.size_octets,
    }))
}

/// Returns the Thread of a message that was just stored, or `None` if it is gone or not indexed yet.
pub(crate) async fn thread_of(
    request: &Request<'_>,
    mailbox: MailboxId,
    uid: Uid,
) -> MethodResult<Option<ThreadId>> {
    let mut index = request.store().recent_email_index(EmailView::whole(request.id())).await?;
    Ok(index.threads_of_messages(mailbox, &[uid]).await?.remove(&uid).map(ThreadId))
}
