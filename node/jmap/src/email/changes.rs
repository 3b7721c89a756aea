//! `Email/changes` and `Thread/changes` (RFC 8620 §5.2): reads the change logs of the mailboxes.

use std::collections::{BTreeMap, HashSet};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::{Value, json};
use sterna_node_mailbox::message_loader::{MessageLoader, MessageRecords};
use sterna_storage_stores::mailstore::MailStore;
use sterna_storage_types::{AccountId, Error, MailboxId, ModSeq, Uid};

use super::rows::EmailRows;
use crate::objects::ChangesArguments;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId, ThreadId};
use crate::request::Request;
use crate::store::emails::JMAP_PARALLEL_READS;
use crate::store::folders::Folders;
use crate::store::state::{EmailState, KnownMailbox, ReportedChange};

/// The Emails that were created, updated or destroyed since a given state.
#[derive(Debug, Default)]
pub(crate) struct EmailChanges {
    pub(crate) created: Vec<EmailId>,
    pub(crate) updated: Vec<EmailId>,
    /// Destroyed Emails. The store retains expunged messages for a while; the mailbox and UID locate the
    /// retained copy.
    pub(crate) destroyed: Vec<(EmailId, MailboxId, Uid)>,
    pub(crate) state: EmailState,
    /// Whether there are more changes after `state`.
    pub(crate) has_more: bool,
}

/// A changed message.
struct ChangedMessage {
    mailbox: MailboxId,
    uid: Uid,
    /// Whether the client knows the message.
    is_known: bool,
}

/// Returns the Email id of a changed message. Returns `None` if the client never saw the message and it has
/// already been purged.
async fn identify(
    store: &MailStore,
    account: AccountId,
    message: ChangedMessage,
) -> MethodResult<Option<(EmailId, ChangedMessage)>> {
    let read = async {
        let record = store.record_with_expunged(account, message.mailbox, message.uid).await?;
        Ok::<_, Error>(EmailId::new(&record, &store.local_header(&record).await?))
    };
    match read.await {
        Ok(id) => Ok(Some((id, message))),
        Err(Error::NotFound(_)) if !message.is_known => Ok(None),
        // The message was expunged so long ago that it has been purged.
        Err(Error::NotFound(_)) => Err(cannot()),
        Err(error) => Err(error.into()),
    }
}

fn cannot() -> MethodError {
    MethodError::new(ErrorType::CannotCalculateChanges)
}

impl EmailChanges {
    /// Returns the changes after the state `since`. `most` limits their number. The result may include Emails
    /// that are unchanged, or that only the client itself has changed.
    pub(crate) async fn read(request: &Request<'_>, since: &str, most: usize) -> MethodResult<Self> {
        let since = EmailState::decode(since).ok_or_else(cannot)?;
        let folders = request.folders().await?;
        let is_there = |known: &KnownMailbox| {
            folders.list.iter().any(|folder| folder.mailbox.uid_validity == known.uid_validity)
        };
        // Changes cannot be computed if a mailbox was deleted, because its former contents are no longer
        // known.
        if !since.mailboxes.iter().all(is_there) {
            return Err(cannot());
        }
        let mut changes = Self::default();
        let messages = changes.collect(request, &since, &folders, most).await?;
        let mut known: BTreeMap<EmailId, (bool, MailboxId, Uid)> = BTreeMap::new();
        let store = request.store();
        let ids: Vec<_> =
            messages.into_iter().map(|message| identify(store, request.id(), message)).collect();
        let mut ids = stream::iter(ids).buffered(JMAP_PARALLEL_READS);
        while let Some(found) = ids.try_next().await? {
            if let Some((id, ChangedMessage { mailbox, uid, is_known })) = found {
                known.entry(id).or_insert((false, mailbox, uid)).0 |= is_known;
            }
        }
        drop(ids);
        let ids: Vec<EmailId> = known.keys().copied().collect();
        for ((id, (is_known, mailbox, uid)), email) in
            known.into_iter().zip(request.finder().find(&ids).await?)
        {
            let Some(email) = email else {
                changes.destroyed.push((id, mailbox, uid));
                continue;
            };
            // The client may know the Email from a copy in another mailbox.
            let was_there = |copy: &crate::store::emails::MessageCopy| {
                let known =
                    folders.of(copy.mailbox).and_then(|folder| since.mailbox(folder.mailbox.uid_validity));
                known.is_some_and(|known| copy.uid.get() < known.uid_next)
            };
            match is_known || email.copies.iter().any(was_there) {
                true => changes.updated.push(id),
                false => changes.created.push(id),
            }
        }
        Ok(changes)
    }

    /// Reads the change logs, and sets the new state.
    async fn collect(
        &mut self,
        request: &Request<'_>,
        since: &EmailState,
        folders: &Folders,
        most: usize,
    ) -> MethodResult<Vec<ChangedMessage>> {
        let current = EmailState::of(folders);
        let mut messages: BTreeMap<(u64, Uid), ChangedMessage> = BTreeMap::new();
        let mut count = 0;
        for now in current.mailboxes {
            let known = since.mailbox(now.uid_validity);
            let old =
                known.unwrap_or(KnownMailbox { uid_validity: now.uid_validity, uid_next: 1, modseq: 0 });
            let done = since.partial.filter(|last| last.uid_validity == now.uid_validity);
            if old.modseq == now.modseq && done.is_none() {
                self.state.mailboxes.push(now);
                continue;
            }
            if count >= most {
                self.has_more = true;
                self.state.mailboxes.extend(known);
                self.state.partial = self.state.partial.or(done);
                continue;
            }
            let folder = folders.list.iter().find(|folder| folder.mailbox.uid_validity == now.uid_validity);
            let mailbox = folder.ok_or_else(cannot)?.mailbox.id;
            let ranges = request.store().changes(request.id(), mailbox, ModSeq(old.modseq)).await;
            let ranges = match ranges {
                Err(Error::NotFound(_)) => None,
                ranges => ranges?,
            };
            let mut last = None;
            'ranges: for range in ranges.ok_or_else(cannot)? {
                for uid in range.first..=range.last {
                    let change = (range.modseq.0, uid);
                    if done.is_some_and(|done| change <= (done.modseq, done.uid)) {
                        continue;
                    }
                    if count >= most {
                        self.has_more = true;
                        break 'ranges;
                    }
                    count += 1;
                    last = Some(change);
                    let Some(uid) = Uid::new(uid) else { continue };
                    let is_known = uid.get() < old.uid_next;
                    messages.insert((mailbox.0, uid), ChangedMessage { mailbox, uid, is_known });
                }
            }
            match last.filter(|_| self.has_more) {
                // The next call reports the rest of this mailbox. That call starts again at the last commit,
                // which may have been reported only in part.
                Some((modseq, uid)) => {
                    let old = KnownMailbox { modseq: modseq - 1, ..old };
                    self.state.mailboxes.push(old);
                    self.state.partial = Some(ReportedChange { uid_validity: now.uid_validity, modseq, uid });
                }
                None => self.state.mailboxes.push(now),
            }
        }
        Ok(messages.into_values().collect())
    }
}

fn texts<T: ToString>(ids: impl IntoIterator<Item = T>) -> Vec<String> {
    ids.into_iter().map(|id| id.to_string()).collect()
}

pub(crate) async fn email(request: &mut Request<'_>, given: Value) -> MethodResult {
    let ChangesArguments { since_state, most } = ChangesArguments::parse(given)?;
    let changes = EmailChanges::read(request, &since_state, most).await?;
    Ok(json!({
        "accountId": ids::account(request.id()),
        "oldState": since_state,
        "newState": changes.state.encode(),
        "hasMoreChanges": changes.has_more,
        "created": texts(changes.created),
        "updated": texts(changes.updated),
        "destroyed": texts(changes.destroyed.into_iter().map(|(id, ..)| id)),
    }))
}

/// Returns the Threads to which Emails were added, or from which they were removed.
pub(crate) async fn thread(request: &mut Request<'_>, given: Value) -> MethodResult {
    let ChangesArguments { since_state, most } = ChangesArguments::parse(given)?;
    let changes = EmailChanges::read(request, &since_state, most).await?;
    // For each changed Thread: whether it has Emails that the client knows, and whether it has any Emails at
    // all.
    let mut threads: BTreeMap<ThreadId, (bool, bool)> = BTreeMap::new();
    for (id, mailbox, uid) in &changes.destroyed {
        let thread = thread_of(request, *id, *mailbox, *uid).await?;
        threads.extend(thread.map(|thread| (thread, (true, false))));
    }
    let rows = EmailRows::read(request, None).await?;
    let new: HashSet<EmailId> = changes.created.iter().copied().collect();
    for row in rows.list.iter().filter(|row| new.contains(&row.id)) {
        threads.entry(row.thread).or_default();
    }
    for row in &rows.list {
        if let Some((has_known, exists)) = threads.get_mut(&row.thread) {
            *has_known |= !new.contains(&row.id);
            *exists = true;
        }
    }
    let select = |wanted: fn(&(bool, bool)) -> bool| {
        texts(threads.iter().filter(|(_, state)| wanted(state)).map(|(thread, _)| thread))
    };
    Ok(json!({
        "accountId": ids::account(request.id()),
        "oldState": since_state,
        "newState": changes.state.encode(),
        "hasMoreChanges": changes.has_more,
        "created": select(|(has_known, exists)| *exists && !has_known),
        "updated": select(|(has_known, exists)| *exists && *has_known),
        "destroyed": select(|(_, exists)| !exists),
    }))
}

/// Returns the Thread of an expunged message.
pub(crate) async fn thread_of(
    request: &Request<'_>,
    id: EmailId,
    mailbox: MailboxId,
    uid: Uid,
) -> MethodResult<Option<ThreadId>> {
    let context = request.context.mailboxes();
    let loader = MessageLoader { context, account: request.id(), mailbox };
    let message = MessageRecords { uid, record: None, summary: None };
    let Some(loaded) = loader.summary(&message).await? else { return Ok(None) };
    Ok(Some(ThreadId::new(id, &loaded.get()?, None)))
}
