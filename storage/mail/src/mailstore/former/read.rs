//! Lists all that a store retains, including closed accounts, deleted mailboxes and hidden copies.

use std::collections::HashSet;

use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::{PageOptions, Pager, RangeOptions};
use sterna_storage_types::{
    AccountId, CompactSort, DomainId, Error, MailboxKey, Result, Timestamp, Uid, boxed,
};

use crate::mailstore::commands::subscriptions::read_subscriptions;
use crate::mailstore::records::flag_ranges::FlagRanges;
use crate::mailstore::records::mailbox::{
    MAIL_ACCOUNTS, MAILBOXES, MailAccountRecord, MailboxRecord, read_account,
};
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES, uid_of};
use crate::mailstore::views::load::read_keywords;
use crate::mailstore::withheld::hidden::Hidden;
use crate::mailstore::{MailStore, Mailbox, MessageMetadata};

/// The options with which one transaction reads.
const PAGE: PageOptions = PageOptions::pairs(512);

/// A mailbox that exists, or whose deleted messages are retained.
#[derive(Debug, Clone)]
pub struct RetainedMailbox {
    /// Its account.
    pub account: AccountId,
    /// The mailbox. A deleted one has its last name.
    pub mailbox: Mailbox,
    /// When it was deleted, by the store clock.
    pub deleted: Option<Timestamp>,
}

impl RetainedMailbox {
    /// Returns the ids of the account and the mailbox.
    pub fn key(&self) -> MailboxKey {
        MailboxKey { account: self.account, mailbox: self.mailbox.id }
    }
}

/// A message that is in a mailbox, deleted or withheld.
#[derive(Debug, Clone)]
pub struct RetainedCopy {
    /// Its metadata.
    pub record: MessageMetadata,
    /// `None` if the mailbox shows it.
    pub hidden: Option<Hidden>,
}

#[boxed]
impl MailStore {
    /// Returns all accounts that have mail, closed ones too, each with its domain.
    pub async fn retained_accounts(&self) -> Result<Vec<(AccountId, DomainId)>> {
        let mut accounts = Vec::new();
        let mut pager = Pager::new(MAIL_ACCOUNTS.all(), PAGE);
        while let Some(pairs) = pager.next(&self.inner.db).await? {
            for (key, value) in &pairs {
                if let Ok(account) = MAIL_ACCOUNTS.parse(key) {
                    let record = MailAccountRecord::decode(value)?;
                    accounts.extend((!record.deleted).then_some((account, record.domain)));
                }
            }
        }
        Ok(accounts)
    }

    /// Returns the domain of an open or closed account; `None` if there is no such account.
    pub async fn retained_domain(&self, account: AccountId) -> Result<Option<DomainId>> {
        match read_account(&mut self.inner.db.begin(), account).await {
            Err(Error::NotFound(_)) => Ok(None),
            record => Ok(Some(record?.domain)),
        }
    }

    /// Returns the account's mailboxes, deleted ones too, sorted by name.
    pub async fn retained_mailboxes(&self, account: AccountId) -> Result<Vec<RetainedMailbox>> {
        let mut tx = self.inner.db.begin();
        let subscribed: HashSet<_> = read_subscriptions(&mut tx, account).await?.into_iter().collect();
        let pairs = tx.range(MAILBOXES.prefix().starting(account), RangeOptions::SNAPSHOT).collect().await?;
        let mut found = Vec::with_capacity(pairs.len());
        for (key, value) in &pairs {
            let record = MailboxRecord::decode(value)?;
            let deleted = record.deleted;
            let is_subscribed = subscribed.contains(&record.name);
            let mailbox = record.listed(MAILBOXES.parse(key)?.mailbox, is_subscribed);
            found.push(RetainedMailbox { account, mailbox, deleted });
        }
        found.compact_sort_by(|one, other| one.mailbox.name.cmp(&other.mailbox.name));
        Ok(found)
    }

    /// Streams the messages that a mailbox shows, from the UID `first` on.
    pub fn shown_copies(&self, of: &RetainedMailbox, first: Uid) -> BoxStream<'static, Result<RetainedCopy>> {
        if of.deleted.is_some() {
            return stream::empty().boxed();
        }
        let records = self.records(of.account, of.mailbox.id, first..=Uid::MAX);
        records.map_ok(|(_, record)| RetainedCopy { record, hidden: None }).boxed()
    }

    /// Streams the deleted and the withheld messages of a mailbox, from the UID `first` on. Leaves out uploads,
    /// and the records that a move or a restore leaves behind.
    pub fn hidden_copies(
        &self,
        of: &RetainedMailbox,
        first: Uid,
    ) -> BoxStream<'static, Result<RetainedCopy>> {
        let expunged = self.hidden_pages(of.key(), first, None);
        match of.deleted {
            // A deferred task may not have expunged all its messages yet.
            Some(at) => self.hidden_pages(of.key(), first, Some(at)).chain(expunged).boxed(),
            None => expunged,
        }
    }

    /// Reads the expunged messages or, with `deleted`, the other ones as if they had been expunged at that time.
    fn hidden_pages(
        &self,
        mailbox: MailboxKey,
        first: Uid,
        deleted: Option<Timestamp>,
    ) -> BoxStream<'static, Result<RetainedCopy>> {
        let all = match deleted {
            Some(_) => MESSAGES.of(mailbox).since(first.get()),
            None => EXPUNGED_MESSAGES.of(mailbox).since(first.get()),
        };
        let pages =
            stream::try_unfold((self.clone(), Pager::new(all, PAGE)), move |(store, mut pager)| async move {
                let page = store.hidden_page(mailbox, &mut pager, deleted).await?;
                Ok::<_, Error>(page.map(|page| (stream::iter(page).map(Ok::<_, Error>), (store, pager))))
            });
        pages.try_flatten().boxed()
    }

    async fn hidden_page(
        &self,
        mailbox: MailboxKey,
        pager: &mut Pager,
        deleted: Option<Timestamp>,
    ) -> Result<Option<Vec<RetainedCopy>>> {
        let mut tx = self.inner.db.begin();
        let Some(pairs) = pager.next_in(&mut tx).await? else { return Ok(None) };
        let keywords = read_keywords(&mut tx, mailbox).await?;
        let ranges = FlagRanges::read(&mut tx, mailbox, true).await?;
        let mut found = Vec::new();
        for (key, value) in &pairs {
            let uid = uid_of(key)?;
            let ExpungedMessage { at, moved, withheld, message } = match deleted {
                Some(at) => {
                    ExpungedMessage { at, moved: false, withheld: None, message: ranges.message(uid, value)? }
                }
                None => ExpungedMessage::decode(value)?,
            };
            if !moved || withheld.is_some() {
                let record = message.metadata(mailbox, uid, keywords.decode_flags(&message.flags));
                found.push(RetainedCopy { record, hidden: Some(Hidden { at, mark: withheld }) });
            }
        }
        Ok(Some(found))
    }
}
