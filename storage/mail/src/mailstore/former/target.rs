//! Chooses the mailbox for new mail of a former primary region's mailbox that does not exist here. That mail gets no reader
//! that it did not have there.

use sterna_storage_kv::{Database, Transaction};
use sterna_storage_types::{AccountId, MailboxId, MailboxKey, Result, boxed};

use super::folders::restricted;
use super::read::RetainedMailbox;
use crate::mailstore::commands::mailboxes::create_in;
use crate::mailstore::records::mailbox::{find_id, read_account};
use crate::mailstore::sharing::acl::Acl;
use crate::mailstore::sharing::acl_edit::{effective_acl, write_acl};
use crate::mailstore::{MailStore, MailboxName, SpecialUse};

impl RetainedMailbox {
    /// Returns the name of an unshared mailbox that takes its mail in a merge. `number` counts from 1.
    pub fn substitute_name(&self, number: u32) -> Result<MailboxName> {
        // The result must not exceed the longest name.
        let start: String = self.mailbox.name.as_str().chars().take(200).collect();
        let name = match number {
            1 => format!("{start} (merged)"),
            _ => format!("{start} (merged {number})"),
        };
        Ok(name.parse::<MailboxName>()?.composed())
    }
}

#[boxed]
impl MailStore {
    /// Returns the mailbox `name` of `account` for the mail of `old`, and creates it if necessary. If it has rights that `old`
    /// lacks in the database `former`, returns an unshared substitute.
    pub async fn merge_target(
        &self,
        account: AccountId,
        name: &MailboxName,
        former: &Database,
        old: &RetainedMailbox,
    ) -> Result<MailboxId> {
        let mut allowed = Acl::default();
        if old.deleted.is_none() {
            allowed = effective_acl(&mut former.begin(), old.account, &old.mailbox.name).await?.acl;
        }
        // Snoozed messages return only from a mailbox with that special use.
        let mut special_use = old.mailbox.special_use.filter(|wanted| *wanted == SpecialUse::Snoozed);
        let mut is_subscribed = old.mailbox.subscribed;
        let mut name = name.clone();
        let mut number = 0;
        loop {
            let ensure =
                async |tx: &mut Transaction| ensure_within(tx, account, &name, special_use, &allowed).await;
            if let Some((id, is_new)) = self.run_exactly_once(ensure).await? {
                if is_new {
                    self.set_subscribed(account, &name, is_subscribed).await?;
                }
                return Ok(id);
            }
            number += 1;
            name = old.substitute_name(number)?;
            allowed = Acl::default();
            special_use = None;
            is_subscribed = true;
        }
    }
}

/// Returns the mailbox with that name, and whether it was created. Returns `None` if it exists, and grants more than `allowed`.
#[boxed]
async fn ensure_within(
    tx: &mut Transaction,
    account: AccountId,
    name: &MailboxName,
    special_use: Option<SpecialUse>,
    allowed: &Acl,
) -> Result<Option<(MailboxId, bool)>> {
    let name = match find_id(tx, account, name).await? {
        Some(_) => name.clone(),
        None => name.composed(),
    };
    let own = effective_acl(tx, account, &name).await?.acl;
    let is_shared = own.entries().iter().any(|entry| !entry.is_negative);
    let needed = restricted(&own, allowed)?.filter(|_| is_shared);
    if let Some(id) = find_id(tx, account, &name).await? {
        return Ok(needed.is_none().then_some((id, false)));
    }
    let mailbox = create_in(tx, account, &name, special_use).await?.id;
    if let Some(acl) = needed {
        let domain = read_account(tx, account).await?.domain;
        write_acl(tx, domain, MailboxKey { account, mailbox }, Some(&acl)).await?;
    }
    Ok(Some((mailbox, true)))
}
