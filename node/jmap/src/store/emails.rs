//! Finds the messages that form an Email. In JMAP a message is one Email, however many mailboxes contain it.
//! In the store, each mailbox has a copy with flags of its own. The copies share a body, so all copies can be
//! found through the references to that body.
//!
//! An Email has a keyword if any of its copies has that keyword. Copies with `\Deleted` are invisible to JMAP
//! (RFC 8621 §4.1.1).

use std::collections::HashMap;
use std::sync::Arc;

use futures::future::try_join_all;
use sterna_storage_stores::mailstore::{MailStore, MessageMetadata, Snapshot};
use sterna_storage_types::{AccountId, Error, Flags, MailboxId, Result, SystemFlag, Uid};

use crate::protocol::error::MethodResult;
use crate::protocol::ids::EmailId;
use crate::protocol::request_budget::{Held, RequestBudget};

/// Number of messages that one call reads from the store at the same time.
pub(crate) const JMAP_PARALLEL_READS: usize = 16;

/// A message in a mailbox.
#[derive(Debug, Clone)]
pub(crate) struct MessageCopy {
    pub(crate) mailbox: MailboxId,
    pub(crate) uid: Uid,
    pub(crate) flags: Arc<Flags>,
}

/// An Email with at least one copy.
pub(crate) struct Email {
    pub(crate) id: EmailId,
    pub(crate) copies: Vec<MessageCopy>,
    /// Metadata of the first copy.
    pub(crate) record: MessageMetadata,
    _held: Held,
}

impl Email {
    /// Returns the union of the flags of all copies.
    pub(crate) fn flags(&self) -> Flags {
        let mut all = Flags::default();
        for copy in &self.copies {
            all.system = all.system.union(copy.flags.system);
            all.keywords.extend(copy.flags.keywords.iter().cloned());
        }
        all
    }
}

/// Finds Emails of an account. Keeps the snapshot of each mailbox, so that a method call sees a consistent
/// state.
pub(crate) struct EmailFinder<'s> {
    store: &'s MailStore,
    account: AccountId,
    budget: RequestBudget,
    snapshots: HashMap<MailboxId, Option<Arc<Snapshot>>>,
}

impl<'s> EmailFinder<'s> {
    pub(crate) fn new(store: &'s MailStore, account: AccountId, budget: RequestBudget) -> Self {
        Self { store, account, budget, snapshots: HashMap::new() }
    }

    /// Returns the current messages of a mailbox, or `None` if it was deleted.
    pub(crate) async fn snapshot(&mut self, mailbox: MailboxId) -> Result<Option<Arc<Snapshot>>> {
        if let Some(known) = self.snapshots.get(&mailbox) {
            return Ok(known.clone());
        }
        let snapshot = match self.store.open(self.account, mailbox).await {
            Ok(view) => Some(view.snapshot()),
            Err(Error::NotFound(_)) => None,
            Err(error) => return Err(error),
        };
        self.snapshots.insert(mailbox, snapshot.clone());
        Ok(snapshot)
    }

    /// Returns the Emails in the same order as `ids`, with `None` for each Email that does not exist.
    pub(crate) async fn find(&mut self, ids: &[EmailId]) -> MethodResult<Vec<Option<Email>>> {
        let store = self.store;
        let account = self.account;
        let mut found = Vec::with_capacity(ids.len());
        for step in ids.chunks(JMAP_PARALLEL_READS) {
            let places = try_join_all(step.iter().map(|id| store.copies(account, id.body()))).await?;
            let mut reads = Vec::with_capacity(step.len());
            for (id, places) in step.iter().zip(places) {
                let held = self.budget.hold(2 * places.len() * size_of::<MessageCopy>()).await?;
                let mut copies = Vec::with_capacity(places.len());
                for (mailbox, uid) in places {
                    let Some(snapshot) = self.snapshot(mailbox).await? else { continue };
                    let Some(message) = snapshot.by_uid(uid) else { continue };
                    if !message.flags.contains(SystemFlag::Deleted) {
                        copies.push(MessageCopy { mailbox, uid, flags: Arc::clone(message.flags) });
                    }
                }
                reads.push(read(store, account, *id, copies, held));
            }
            found.extend(try_join_all(reads).await?);
        }
        Ok(found)
    }
}

/// Reads the metadata of `copies`, and keeps the copies that have the Email id `id`. The remaining copies
/// share the body but belong to other Emails: an Email id also depends on the arrival time and on the header
/// fields that were prepended for the recipient.
async fn read(
    store: &MailStore,
    account: AccountId,
    id: EmailId,
    copies: Vec<MessageCopy>,
    held: Held,
) -> Result<Option<Email>> {
    let mut first = None;
    let mut kept = Vec::with_capacity(copies.len());
    for copy in copies {
        held.budget().pause().await;
        let read = async {
            let record = store.record(account, copy.mailbox, copy.uid).await?;
            let header = store.local_header(&record).await?;
            Ok((record, header))
        };
        let (record, local_header) = match read.await {
            Ok(read) => read,
            // The message was purged after the snapshot was taken.
            Err(Error::NotFound(_)) => continue,
            Err(error) => return Err(error),
        };
        if EmailId::new(&record, &local_header) != id {
            continue;
        }
        first.get_or_insert(record);
        kept.push(copy);
    }
    Ok(first.map(|record| Email { id, copies: kept, record, _held: held }))
}
