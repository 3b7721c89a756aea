//! Finds the messages that form an Email. In JMAP a message is one Email, however many mailboxes contain it.
//! In the store, each mailbox has a copy with flags of its own. The copies share a body, so all copies can be
//! found through the references to that body.
//!
//! An Email has a keyword if any of its copies has that keyword. Copies with `\Deleted` are invisible to JMAP
//! (RFC 8621 §4.1.1).

use std::collections::HashMap;
use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use sterna_storage::mailstore::{MailStore, MessageMetadata, Snapshot};
use sterna_storage::types::{AccountId, Flags, MailboxId, SystemFlag, Uid};
use sterna_storage::{Error, Result};

use super::ids::EmailId;
use crate::limits;

/// A message in a mailbox.
#[derive(Debug, Clone)]
pub(super) struct MessageCopy {
    pub(super) mailbox: MailboxId,
    pub(super) uid: Uid,
    pub(super) flags: Arc<Flags>,
}

/// An Email with at least one copy.
#[derive(Debug, Clone)]
pub(super) struct Email {
    pub(super) id: EmailId,
    pub(super) copies: Vec<MessageCopy>,
    /// Metadata of the first copy.
    pub(super) record: MessageMetadata,
}

impl Email {
    /// Returns the union of the flags of all copies.
    pub(super) fn flags(&self) -> Flags {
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
pub(super) struct EmailFinder<'s> {
    store: &'s MailStore,
    account: AccountId,
    snapshots: HashMap<MailboxId, Option<Arc<Snapshot>>>,
}

impl<'s> EmailFinder<'s> {
    pub(super) fn new(store: &'s MailStore, account: AccountId) -> Self {
        Self { store, account, snapshots: HashMap::new() }
    }

    /// Returns the current messages of a mailbox, or `None` if it was deleted.
    pub(super) async fn snapshot(&mut self, mailbox: MailboxId) -> Result<Option<Arc<Snapshot>>> {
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
    pub(super) async fn find(&mut self, ids: &[EmailId]) -> Result<Vec<Option<Email>>> {
        let (store, account) = (self.store, self.account);
        let places: Vec<_> = ids.iter().map(|id| store.copies(account, id.body())).collect();
        let places: Vec<_> = stream::iter(places).buffered(limits::JMAP_PARALLEL_READS).try_collect().await?;
        let mut candidates = Vec::with_capacity(ids.len());
        for (id, places) in ids.iter().zip(places) {
            let mut copies = Vec::new();
            for (mailbox, uid) in places {
                let Some(snapshot) = self.snapshot(mailbox).await? else { continue };
                let Some(message) = snapshot.by_uid(uid) else { continue };
                if !message.flags.contains(SystemFlag::Deleted) {
                    copies.push(MessageCopy { mailbox, uid, flags: Arc::clone(message.flags) });
                }
            }
            candidates.push((*id, copies));
        }
        let found: Vec<_> =
            candidates.into_iter().map(|(id, copies)| read(store, account, id, copies)).collect();
        stream::iter(found).buffered(limits::JMAP_PARALLEL_READS).try_collect().await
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
) -> Result<Option<Email>> {
    let mut email: Option<Email> = None;
    for copy in copies {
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
        match &mut email {
            Some(email) => email.copies.push(copy),
            None => email = Some(Email { id, copies: vec![copy], record }),
        }
    }
    Ok(email)
}
