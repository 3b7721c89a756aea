//! Sets several properties of a mailbox in one transaction: name, special use, sort order, subscription and
//! access control list.

use sterna_storage_directory::{Act, ActObject};
use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, Result, boxed};

use super::acl::AclEdit;
use super::acts::note_shares;
use super::mailboxes::{Mailbox, Rename, create_in};
use super::notifications::names_changed;
use super::placement;
use super::shared_mailboxes::subscribe_to_shared;
use super::subscriptions::subscribe;
use crate::mailstore::records::mailbox::{MAILBOXES, MailboxRecord, all_mailboxes};
use crate::mailstore::records::snooze::schedule_review;
use crate::mailstore::{AclChange, MailStore, MailboxName, SpecialUse};

/// New properties of a mailbox. What is `None` stays as it is.
#[derive(Debug, Clone, Default)]
pub struct MailboxChange {
    /// The new parent, `None` for the top level, and the name below that parent. Must not be set for INBOX.
    pub place: Option<(Option<MailboxId>, String)>,
    /// The special use, which no other mailbox may have.
    pub special_use: Option<Option<SpecialUse>>,
    /// See [`Mailbox::sort_order`].
    pub sort_order: Option<u32>,
    /// Whether the user is subscribed.
    pub subscribed: Option<bool>,
    /// Changes of the access control list.
    pub acl: Vec<AclChange>,
}

#[boxed]
impl MailStore {
    /// Creates a mailbox at `change.place`, with all its properties or not at all. Fails like
    /// [`Self::create_mailbox`] and [`Self::change_acl`]. The caller checks the rights of `user`.
    pub async fn create_mailbox_with(
        &self,
        user: AccountId,
        account: AccountId,
        change: &MailboxChange,
    ) -> Result<Mailbox> {
        let create = async |tx: &mut Transaction| {
            let name = new_name(tx, account, change).await?.ok_or(Error::Invalid("no name".into()))?;
            let created = create_in(tx, account, &name, None).await?;
            self.set_properties(tx, user, MailboxKey { account, mailbox: created.id }, change).await?;
            Ok(created)
        };
        let created: Mailbox = self.run_exactly_once(create).await?;
        note_shares(account, &("mailbox", None, created.name.to_string()), &change.acl);
        Ok(created)
    }

    /// Changes all the mailboxes or none. They can exchange their names and special uses. Fails like
    /// [`Self::rename_mailbox_for`] and [`Self::change_acl`]. The caller checks the other rights of `user`.
    pub async fn change_mailboxes(
        &self,
        user: AccountId,
        account: AccountId,
        changes: &[(MailboxId, MailboxChange)],
    ) -> Result<()> {
        let _hierarchy = self.lock_hierarchy(account).await;
        let change = async |tx: &mut Transaction| self.change_in(tx, user, account, changes).await;
        self.run_exactly_once(change).await?;
        for (id, change) in changes {
            let mailbox = Some(ActObject::Mailbox(MailboxKey { account, mailbox: *id }));
            note_shares(account, &("mailbox", mailbox, String::new()), &change.acl);
            Act::MoveMailbox
                .note(account, usize::from(change.place.is_some()), &|| vec![("to", mailbox, String::new())]);
        }
        Ok(())
    }

    /// Gives a mailbox the special use and the sort order of one from elsewhere, as far as it has none. Fails with
    /// `Invalid` if it cannot have that special use.
    pub async fn add_properties(
        &self,
        account: AccountId,
        mailbox: &Mailbox,
        special_use: Option<SpecialUse>,
        sort_order: u32,
    ) -> Result<()> {
        if sort_order != 0 && mailbox.sort_order == 0 {
            let change = MailboxChange { sort_order: Some(sort_order), ..MailboxChange::default() };
            self.change_mailboxes(account, account, &[(mailbox.id, change)]).await?;
        }
        if special_use.is_some() && mailbox.special_use.is_none() {
            let change = MailboxChange { special_use: Some(special_use), ..MailboxChange::default() };
            self.change_mailboxes(account, account, &[(mailbox.id, change)]).await?;
        }
        Ok(())
    }

    /// Deletes a mailbox like [`Self::delete_mailbox`], unless another has taken its name. With
    /// `only_if_empty`, keeps a mailbox that has a message without `\Deleted`. Returns whether it was deleted.
    pub async fn delete_listed_mailbox(
        &self,
        account: AccountId,
        mailbox: &Mailbox,
        only_if_empty: bool,
    ) -> Result<bool> {
        let uid_validity = mailbox.uid_validity;
        self.delete_mailbox_if(account, &mailbox.name, move |record| {
            let counters = record.counters;
            counters.uid_validity == uid_validity && !(only_if_empty && counters.messages > counters.deleted)
        })
        .await
    }

    async fn change_in(
        &self,
        tx: &mut Transaction,
        user: AccountId,
        account: AccountId,
        changes: &[(MailboxId, MailboxChange)],
    ) -> Result<()> {
        // All mailboxes but the first give up their names and special uses before any takes new ones.
        for (id, change) in changes.iter().skip(1) {
            let key = MailboxKey { account, mailbox: *id };
            let mut record = read(tx, key).await?;
            if change.special_use.is_some() {
                record.special_use = None;
                MAILBOXES.at(key).set(tx, &record);
            }
            if change.place.is_some() {
                let aside = below(record.name.parent().as_ref(), &format!("~{:x}", record.uid_validity))?;
                self.rename_in(tx, Rename { user, moved: key, from: &record.name, to: &aside }).await?;
            }
        }
        for (id, change) in changes {
            let key = MailboxKey { account, mailbox: *id };
            let from = read(tx, key).await?.name;
            if let Some(to) = new_name(tx, account, change).await?.filter(|to| *to != from) {
                self.rename_in(tx, Rename { user, moved: key, from: &from, to: &to }).await?;
            }
            self.set_properties(tx, user, key, change).await?;
        }
        Ok(())
    }

    /// Sets everything but the name.
    async fn set_properties(
        &self,
        tx: &mut Transaction,
        user: AccountId,
        key: MailboxKey,
        change: &MailboxChange,
    ) -> Result<()> {
        let account = key.account;
        let mut record = read(tx, key).await?;
        if let Some(Some(wanted)) = change.special_use {
            if wanted == SpecialUse::Snoozed {
                schedule_review(tx, key);
            }
            let all = all_mailboxes(tx, account).await?;
            if all.iter().any(|(id, other)| *id != key.mailbox && other.special_use == Some(wanted)) {
                return Err(Error::Invalid("another mailbox has this special use".into()));
            }
        }
        if change.special_use.is_some() || change.sort_order.is_some() {
            if change.special_use.is_some_and(|wanted| wanted != record.special_use) {
                placement::place(tx, &mut record).await?;
            }
            record.special_use = change.special_use.unwrap_or(record.special_use);
            record.sort_order = change.sort_order.unwrap_or(record.sort_order);
            MAILBOXES.at(key).set(tx, &record);
            names_changed(tx, account);
        }
        match change.subscribed {
            Some(subscribed) if user == account => subscribe(tx, account, &record.name, subscribed).await?,
            Some(subscribed) => subscribe_to_shared(tx, user, key, subscribed).await?,
            None => {}
        }
        if !change.acl.is_empty() {
            let edit = AclEdit { changed_by: Some(user), account, name: &record.name, changes: &change.acl };
            self.change_acl_of_tree(tx, edit).await?;
        }
        Ok(())
    }
}

async fn read(tx: &mut Transaction, mailbox: MailboxKey) -> Result<MailboxRecord> {
    let record = MAILBOXES.at(mailbox).get(tx).await?;
    record.filter(|record| record.deleted.is_none()).ok_or(Error::NotFound("mailbox".into()))
}

async fn new_name(
    tx: &mut Transaction,
    account: AccountId,
    change: &MailboxChange,
) -> Result<Option<MailboxName>> {
    let Some((parent, name)) = &change.place else { return Ok(None) };
    let parent = match *parent {
        Some(mailbox) => Some(read(tx, MailboxKey { account, mailbox }).await?.name),
        None => None,
    };
    below(parent.as_ref(), name).map(Some)
}

fn below(parent: Option<&MailboxName>, name: &str) -> Result<MailboxName> {
    // The parent's name keeps its stored form, which may be decomposed.
    let name = MailboxName::composed_level(name);
    parent.map_or_else(|| name.parse(), |parent| format!("{parent}/{name}").parse())
}
