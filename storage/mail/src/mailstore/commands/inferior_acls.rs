//! Takes from the inferiors of a mailbox what is taken from the mailbox. An inferior with a list of its own began with a
//! copy, which would otherwise outlast the share. New rights do not reach such a list: it may be private on purpose.

use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, DomainId, MailboxId, MailboxKey, Result, boxed};

use super::acl::AclEdit;
use crate::mailstore::records::mailbox::{find, read_account, subtree};
use crate::mailstore::sharing::acl::{Acl, AclChange, AclEntry, RightsChange};
use crate::mailstore::sharing::acl_edit::{effective_acl, own_acl, write_acl};
use crate::mailstore::sharing::rights::Rights;
use crate::mailstore::sharing::tables::ACLS;
use crate::mailstore::{MailStore, MailboxName, SpecialUse};

#[boxed]
impl MailStore {
    /// Like [`Self::change_acl_in`], and withdraws the same from the inferiors that the user may administer.
    pub(super) async fn change_acl_of_tree(&self, tx: &mut Transaction, edit: AclEdit<'_>) -> Result<()> {
        let AclEdit { changed_by, account, name, .. } = edit;
        let before = effective_acl(tx, account, name).await?.acl;
        self.change_acl_in(tx, edit).await?;
        let after = effective_acl(tx, account, name).await?.acl;
        let mut changes = withdrawals(&before, &after);
        for &AclEntry { grantee, is_negative, rights } in after.entries() {
            let denied = rights.minus(before.listed(grantee, true));
            if is_negative && !denied.is_empty() {
                changes.push(AclChange { grantee, is_negative, rights: RightsChange::Add(denied) });
            }
        }
        if changes.is_empty() {
            return Ok(());
        }
        let sharee = match changed_by.filter(|user| *user != account) {
            Some(user) => Some(self.user(tx, user, account).await?),
            None => None,
        };
        let mut inferiors = subtree(tx, account, name).await?;
        inferiors.retain(|(_, record)| record.name != *name);
        let ids: Vec<MailboxId> = inferiors.into_iter().map(|(id, _)| id).collect();
        let changes_of = |acl: &Acl| {
            let may_change =
                sharee.as_ref().is_none_or(|user| acl.rights_of(user).contains(Rights::ADMINISTER));
            if may_change { changes.clone() } else { Vec::new() }
        };
        let domain = read_account(tx, account).await?.domain;
        change_own_lists(tx, domain, account, &ids, &changes_of).await
    }
}

/// Ends the shares of a mailbox and its inferiors that have just been moved into Trash, as far as Trash lacks them. Mail
/// programs delete a mailbox this way.
#[boxed]
pub(super) async fn end_shares_in_trash(
    tx: &mut Transaction,
    domain: DomainId,
    account: AccountId,
    from: &MailboxName,
    to: &MailboxName,
) -> Result<()> {
    for superior in to.superiors().filter(|superior| !from.is_inferior_to(superior)).collect::<Vec<_>>() {
        let found = find(tx, account, &superior).await?;
        if found.is_some_and(|(_, record)| record.special_use == Some(SpecialUse::Trash)) {
            let trash = effective_acl(tx, account, &superior).await?.acl;
            let ids: Vec<MailboxId> = subtree(tx, account, to).await?.into_iter().map(|(id, _)| id).collect();
            return change_own_lists(tx, domain, account, &ids, &|acl| withdrawals(acl, &trash)).await;
        }
    }
    Ok(())
}

/// Returns the changes that take away what `before` grants and `after` does not. A grantee that `after` lacks loses all.
fn withdrawals(before: &Acl, after: &Acl) -> Vec<AclChange> {
    let withdrawal = |&AclEntry { grantee, is_negative, rights }: &AclEntry| {
        let kept = after.listed(grantee, false);
        let lost = rights.minus(kept);
        let rights = if kept.is_empty() { RightsChange::Replace(kept) } else { RightsChange::Remove(lost) };
        (!is_negative && !lost.is_empty()).then_some(AclChange { grantee, is_negative, rights })
    };
    before.entries().iter().filter_map(withdrawal).collect()
}

#[boxed]
async fn change_own_lists(
    tx: &mut Transaction,
    domain: DomainId,
    account: AccountId,
    mailboxes: &[MailboxId],
    changes_of: &(dyn Fn(&Acl) -> Vec<AclChange> + Sync),
) -> Result<()> {
    tx.read_ahead(|| mailboxes.iter().map(|mailbox| ACLS.key(account, *mailbox)));
    for &mailbox in mailboxes {
        let list = MailboxKey { account, mailbox };
        let Some(before) = own_acl(tx, list).await? else { continue };
        let mut acl = before.clone();
        changes_of(&before).into_iter().try_for_each(|change| acl.change(change))?;
        if acl != before {
            write_acl(tx, domain, list, Some(&acl)).await?;
        }
    }
    Ok(())
}
