//! Compares access control lists with their index by grantee. If the two disagree, either may be the stale one, so the
//! list is emptied: a withdrawn right must not return (invariant I13). To delete it would let the mailbox inherit another.

use sterna_storage_kv::consistency::{Fault, Inspection, Lost, Scan, Subject};
use sterna_storage_types::{AccountId, DomainId, MailboxKey, Result};

use super::mailboxes::Mailboxes;
use crate::mailstore::records::mailbox::{MAIL_ACCOUNTS, MAILBOX_NAMES, MAILBOXES, WHOLE_ACCOUNT};
use crate::mailstore::sharing::acl::{Acl, AclRecord};
use crate::mailstore::sharing::acl_edit::grant_key;
use crate::mailstore::sharing::collection_id::CollectionId;
use crate::mailstore::sharing::tables::{ACCOUNT_GRANTS, ACLS, DOMAIN_GRANTS, GROUP_GRANTS};

/// Ends the inheritance of rights in an account where a mailbox may have lost its own list, or a superior with one.
pub(super) async fn inspect_inheritance(
    mail: &mut Inspection<'_>,
    account: AccountId,
    mailboxes: &Mailboxes,
) -> Result<()> {
    let lists = ACLS.of(account).range();
    let mut is_shared = false;
    let mut rows = ACLS.rows_in(lists.clone());
    while let Some((_, (_, mailbox), record)) = rows.next(mail).await? {
        is_shared |= CollectionId::of_mailbox(mailbox).is_none() && !Acl::from(record).entries().is_empty();
    }
    // Stale records and stale names agree with each other.
    let places = [MAILBOXES.prefix().starting(account), MAILBOX_NAMES.of(account).range()];
    let may_have_moved = mailboxes.has_doubtful_names || places.iter().all(|range| mail.has_gap_in(range));
    if !is_shared || !may_have_moved && !mail.has_gap_in(&lists) {
        return Ok(());
    }
    for (mailbox, record) in &mailboxes.records {
        if record.deleted.is_none() && !mail.has(&ACLS.key(account, *mailbox)).await? {
            empty(mail, MailboxKey { account, mailbox: *mailbox }, Fault::Missing);
        }
    }
    Ok(())
}

fn empty(mail: &mut Inspection<'_>, mailbox: MailboxKey, fault: Fault) {
    let is_mailbox = mailbox.mailbox != WHOLE_ACCOUNT && CollectionId::of_mailbox(mailbox.mailbox).is_none();
    let subject = if is_mailbox { Subject::Mailbox(mailbox) } else { Subject::Account(mailbox.account) };
    let record = AclRecord::from(&Acl::default());
    mail.replace(ACLS.at(mailbox.account, mailbox.mailbox), &record, fault, Lost::Record.of(subject));
}

/// Inspects the lists and the index of all accounts.
pub(super) async fn inspect_grants(mail: &mut Inspection<'_>) -> Result<()> {
    let mut lists = ACLS.rows();
    while let Some((key, (account, mailbox), record)) = lists.next(mail).await? {
        let mailbox = MailboxKey { account, mailbox };
        let Some(domain) = owner_domain(mail, mailbox).await? else {
            mail.remove(key, None);
            continue;
        };
        for entry in Acl::from(record).entries() {
            if !mail.has(&grant_key(entry.grantee, domain, mailbox)).await? {
                empty(mail, mailbox, Fault::Wrong);
                break;
            }
        }
    }
    // A list that is emptied orphans the entries that the first pass has accepted.
    let findings = mail.findings();
    prune_grants(mail).await?;
    if mail.repairs() && mail.findings() > findings {
        prune_grants(mail).await?;
    }
    Ok(())
}

async fn prune_grants(mail: &mut Inspection<'_>) -> Result<()> {
    for table in [ACCOUNT_GRANTS.schema(), DOMAIN_GRANTS.schema(), GROUP_GRANTS.schema()] {
        let mut grants = Scan::new(Some(table), table.range());
        while let Some((key, _)) = grants.next(mail).await? {
            let mailbox = (ACCOUNT_GRANTS.parse(&key).map(|parts| parts.1))
                .or_else(|_| DOMAIN_GRANTS.parse(&key).map(|parts| parts.1))
                .or_else(|_| GROUP_GRANTS.parse(&key).map(|parts| parts.1))?;
            if let Some(domain) = owner_domain(mail, mailbox).await? {
                let acl = mail.get(ACLS.at(mailbox.account, mailbox.mailbox)).await?.map(Acl::from);
                match acl.as_ref().map(Acl::entries) {
                    Some(entries)
                        if entries.iter().any(|entry| grant_key(entry.grantee, domain, mailbox) == key) =>
                    {
                        continue;
                    }
                    Some([]) => {}
                    Some(_) => empty(mail, mailbox, Fault::Wrong),
                    None => empty(mail, mailbox, Fault::Missing),
                }
            }
            mail.remove(key, None);
        }
    }
    Ok(())
}

/// Returns the domain of the list's owner, or `None` if the account or the mailbox is gone.
async fn owner_domain(mail: &mut Inspection<'_>, list: MailboxKey) -> Result<Option<DomainId>> {
    let Some(account) = mail.get(MAIL_ACCOUNTS.at(list.account)).await? else { return Ok(None) };
    let exists = list.mailbox == WHOLE_ACCOUNT
        || CollectionId::of_mailbox(list.mailbox).is_some()
        || mail.get(MAILBOXES.at(list)).await?.is_some_and(|record| record.deleted.is_none());
    Ok(exists.then_some(account.domain))
}
