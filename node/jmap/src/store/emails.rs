//! Opens the Emails of an account for a user, and finds Emails by their ids. In JMAP a message is one Email,
//! however many mailboxes contain it. In the store, each mailbox has a copy with flags of its own.
//!
//! An Email has a keyword if any of its copies has that keyword. Copies with `\Deleted` are invisible to JMAP
//! (RFC 8621 §4.1.1).

use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) use sterna_storage_mail::mailstore::MessageCopy;
use sterna_storage_mail::mailstore::{
    EmailIndex, EmailKey, EmailView, IndexedEmail, MailStore, MessageMetadata, SharedView,
};
use sterna_storage_types::{Flags, MailboxId, MailboxKey, Result};

use super::email_state::EmailState;
use super::folders::{Folders, Viewer};
use super::state::{MailboxState, Writer};
use super::state_seal::StateSeal;
use crate::protocol::error::MethodResult;
use crate::protocol::ids::{EmailId, ThreadId};
use crate::protocol::request_budget::{Held, RequestBudget};

/// Number of messages that one call reads from the store at the same time.
pub(crate) const JMAP_PARALLEL_READS: usize = 16;
/// Number of Emails that one call reads from the index at the same time.
pub(crate) const INDEX_READS: usize = 128;
/// Memory for reading a usual Email from the index. More is charged for an Email with many copies or keywords.
const INDEXED_OCTETS: usize = 1024;

/// The mailboxes and Emails of an account, as a user sees them.
pub(crate) struct Mail {
    pub(crate) folders: Arc<Folders>,
    pub(crate) index: EmailIndex,
}

impl Mail {
    /// Opens the mail with all acknowledged changes. Fails with `Overloaded` while the index lacks very many.
    pub(crate) async fn open(store: &MailStore, viewer: Viewer) -> Result<Self> {
        Self::of_folders(store, viewer, Arc::new(Folders::read_for(store, viewer).await?)).await
    }

    /// Like [`Self::open`], with the mailboxes that the caller has just read.
    pub(crate) async fn of_folders(store: &MailStore, viewer: Viewer, folders: Arc<Folders>) -> Result<Self> {
        Box::pin(Self::open_with(store, viewer, folders, true)).await
    }

    /// Like [`Self::of_folders`], but accepts an index that lacks changes. Its states report them later.
    pub(crate) async fn recent(store: &MailStore, viewer: Viewer, folders: Arc<Folders>) -> Result<Self> {
        Box::pin(Self::open_with(store, viewer, folders, false)).await
    }

    async fn open_with(
        store: &MailStore,
        viewer: Viewer,
        mut folders: Arc<Folders>,
        must_be_current: bool,
    ) -> Result<Self> {
        let view = view_of(viewer, &folders);
        let index = match must_be_current {
            true => store.email_index(view).await?,
            false => store.recent_email_index(view).await?,
        };
        // The index may already have Emails in a mailbox that was created after the first read.
        let is_known = |(id, uid_validity): (MailboxId, u32)| {
            !index.view().shows(id)
                || folders.of(id).is_some_and(|one| one.mailbox.uid_validity == uid_validity)
        };
        if !index.mailboxes().all(is_known) {
            folders = Arc::new(Folders::read_for(store, viewer).await?);
        }
        Ok(Self { folders, index })
    }

    pub(crate) fn email_state(&self, seal: &StateSeal) -> String {
        EmailState::of(&self.index).encode(seal)
    }

    pub(crate) fn thread_state(&self, seal: &StateSeal) -> String {
        EmailState::of_threads(&self.index).encode(seal)
    }

    /// Returns the state of `EmailDelivery`, which changes only with new Emails (RFC 8621 §1.5).
    pub(crate) fn delivery_state(&self) -> String {
        self.index.positions().arrivals.to_string()
    }

    pub(crate) fn mailbox_state(&self, seal: &StateSeal) -> MailboxState {
        // Unread Emails are not counted in advance for a user that sees a part of the account. The positions stand in
        // for them. They are sealed, because their plain hash could be guessed.
        let changes = match self.index.is_whole() {
            true => "0".to_owned(),
            false => seal.close(Writer(self.index.shown_positions().sum::<u64>().to_be_bytes().into())),
        };
        MailboxState::of(&self.folders, |mailbox| format!("{:?} {changes}", self.index.counts(mailbox)))
    }
}

fn view_of(viewer: Viewer, folders: &Folders) -> EmailView {
    let readable = folders.list.iter().filter(|folder| folder.is_readable());
    let mailboxes = readable.map(|folder| (folder.mailbox.id, folder.has_own_seen));
    let shared =
        (!viewer.is_owner()).then(|| SharedView { user: viewer.user, mailboxes: mailboxes.collect() });
    EmailView { account: viewer.account, shared }
}

/// Reads up to [`INDEX_READS`] Emails from the index, and leaves out those that the user does not see.
pub(crate) async fn read_indexed(
    index: &mut EmailIndex,
    budget: &RequestBudget,
    keys: &[EmailKey],
) -> MethodResult<(Vec<IndexedEmail>, Held)> {
    let mut held = budget.hold(keys.len() * INDEXED_OCTETS).await?;
    let emails: Vec<_> = index.emails(keys).await?.into_iter().flatten().collect();
    held.grow_to(emails.iter().map(|email| copies_octets(&email.copies)).sum()).await?;
    Ok((emails, held))
}

/// Returns about the memory of a list of copies. Neighbours with equal flags share them.
fn copies_octets(copies: &[MessageCopy]) -> usize {
    let keywords = |flags: &Flags| flags.keywords.iter().map(|one| 64 + one.as_str().len()).sum::<usize>();
    let groups = copies.chunk_by(|one, next| Arc::ptr_eq(&one.flags, &next.flags));
    2 * size_of_val(copies) + groups.map(|group| keywords(&group[0].flags)).sum::<usize>()
}

/// An Email with at least one copy.
pub(crate) struct Email {
    pub(crate) id: EmailId,
    pub(crate) thread: ThreadId,
    pub(crate) copies: Vec<MessageCopy>,
    /// Metadata of the first copy.
    pub(crate) record: MessageMetadata,
    _held: Held,
}

impl Email {
    /// Returns the union of the flags of all copies.
    pub(crate) fn flags(&self) -> Flags {
        MessageCopy::all_flags(&self.copies)
    }
}

/// Finds the Emails of an account that a user sees. All its results are from one state.
pub(crate) struct EmailFinder<'s> {
    store: &'s MailStore,
    viewer: Viewer,
    budget: RequestBudget,
    index: Option<Box<EmailIndex>>,
}

impl<'s> EmailFinder<'s> {
    pub(crate) fn new(store: &'s MailStore, viewer: Viewer, budget: RequestBudget) -> Self {
        Self { store, viewer, budget, index: None }
    }

    /// Uses an index that is open already.
    pub(crate) fn in_index(self, index: EmailIndex) -> Self {
        Self { index: Some(Box::new(index)), ..self }
    }

    /// Returns the index, if it is open.
    pub(crate) fn into_index(self) -> Option<EmailIndex> {
        self.index.map(|index| *index)
    }

    /// Returns the Emails in the same order as `ids`, with `None` for each Email that does not exist.
    pub(crate) async fn find(&mut self, ids: &[EmailId]) -> MethodResult<Vec<Option<Email>>> {
        let mut found = Vec::with_capacity(ids.len());
        for step in ids.chunks(INDEX_READS) {
            found.extend(Box::pin(self.find_some(step)).await?);
        }
        Ok(found)
    }

    async fn find_some(&mut self, ids: &[EmailId]) -> MethodResult<Vec<Option<Email>>> {
        let index = match &mut self.index {
            Some(index) => index,
            closed if self.viewer.is_owner() => {
                closed.insert(Box::new(self.store.email_index(EmailView::whole(self.viewer.account)).await?))
            }
            closed => closed.insert(Box::new(Mail::open(self.store, self.viewer).await?.index)),
        };
        let octets: Vec<_> = ids.iter().map(|id| id.0).collect();
        let keys: Vec<_> = index.keys_of_ids(&octets).await?.into_iter().flatten().collect();
        let (emails, _held) = read_indexed(index, &self.budget, &keys).await?;
        let records = self.first_records(&emails).await?;
        let mut found = Vec::with_capacity(ids.len());
        for id in ids {
            let Some((email, record)) = records.get(id) else {
                found.push(None);
                continue;
            };
            let held = self.budget.hold(copies_octets(&email.copies)).await?;
            let copies = email.copies.clone();
            found.push(Some(Email {
                id: *id,
                thread: ThreadId(email.thread),
                copies,
                record: record.clone(),
                _held: held,
            }));
        }
        Ok(found)
    }

    /// Reads the metadata of each Email's first copy. Leaves out an Email that was purged meanwhile.
    async fn first_records<'e>(
        &self,
        emails: &'e [IndexedEmail],
    ) -> MethodResult<BTreeMap<EmailId, (&'e IndexedEmail, MessageMetadata)>> {
        let mut records = BTreeMap::new();
        for (mailbox, emails) in by_first_mailbox(emails) {
            let uids: Vec<_> = emails.iter().map(|email| email.copies[0].uid).collect();
            let mailbox = MailboxKey { account: self.viewer.account, mailbox };
            for (email, record) in
                emails.into_iter().zip(self.store.records_with_expunged(mailbox, &uids).await?)
            {
                records.extend(record.map(|record| (EmailId(email.id), (email, record))));
            }
        }
        Ok(records)
    }
}

/// Groups Emails by the mailbox of their first copy.
pub(crate) fn by_first_mailbox(emails: &[IndexedEmail]) -> BTreeMap<MailboxId, Vec<&IndexedEmail>> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for email in emails {
        groups.entry(email.copies[0].mailbox).or_default().push(email);
    }
    groups
}
