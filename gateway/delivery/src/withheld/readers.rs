//! Finds the held mail whose digest has no reader (invariant I3).

use std::collections::{BTreeMap, BTreeSet};

use sterna_storage_directory::{Account, Directory, Domain, QuarantineDigest, Resolution};
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_mail::queue::Queue;
use sterna_storage_types::{Address, DomainId, Error, QueueId, Result, boxed};

use super::unseen::{self, DIGEST_HOLDS, Held};

pub(super) fn gets_digest(account: &Account, domain: &Domain) -> bool {
    account.enabled && has_digests(domain)
}

pub(super) fn has_digests(domain: &Domain) -> bool {
    domain.enabled && domain.quarantine_digest != QuarantineDigest::Off
}

/// Returns the entries on hold that no digest has named, and for which there is no administrator or postmaster.
#[boxed]
pub async fn unread_holds(directory: &Directory, queue: &Queue) -> Result<BTreeSet<QueueId>> {
    if has_reader(directory, None).await? {
        return Ok(BTreeSet::new());
    }
    let holds = queue.unannounced_holds(DIGEST_HOLDS).await?;
    let mut by_domain: BTreeMap<_, Vec<QueueId>> = BTreeMap::new();
    for one in unseen::on_hold(directory, queue, &holds).await? {
        if let Held::InQueue { id, .. } = one.held {
            by_domain.entry(one.domain).or_default().push(id);
        }
    }
    let mut unread = BTreeSet::from_iter(holds);
    for (domain, ids) in by_domain {
        if has_reader(directory, domain).await? {
            ids.iter().for_each(|id| _ = unread.remove(id));
        }
    }
    Ok(unread)
}

/// Returns whether an account has new mail in quarantine of which neither it, an administrator nor the postmaster gets
/// a digest.
#[boxed]
pub async fn has_unread_quarantine(directory: &Directory, mail: &MailStore) -> Result<bool> {
    if has_reader(directory, None).await? {
        return Ok(false);
    }
    let mut asked = BTreeSet::new();
    let mut after = None;
    loop {
        let (page, next) = mail.due_digests(ShardSet::ALL, after).await?;
        for due in page {
            if let Some(account) = directory.account(due.account).await?
                && let Some(domain) = directory.domain_by_id(account.domain).await?
                && !gets_digest(&account, &domain)
                && asked.insert(domain.id)
                && !has_reader(directory, Some(domain.id)).await?
            {
                return Ok(true);
            }
        }
        after = next;
        if after.is_none() {
            return Ok(false);
        }
    }
}

/// Returns whether the administrators' digest for a domain, or for the server, reaches an account or the postmaster.
async fn has_reader(directory: &Directory, domain: Option<DomainId>) -> Result<bool> {
    let mut roles = directory.all_admin_roles();
    while let Some((id, role)) = roles.next_role().await? {
        if role.administers(domain)
            && let Some(reader) = directory.account(id).await?
            && reader.enabled
            && directory.domain_by_id(reader.domain).await?.is_some_and(|own| own.enabled)
        {
            return Ok(true);
        }
    }
    let Some(id) = domain else { return Ok(false) };
    let Some(domain) = directory.domain_by_id(id).await? else { return Ok(false) };
    let Ok(postmaster) = Address::new("postmaster", domain.name.clone()) else { return Ok(false) };
    match directory.resolve(&postmaster).await {
        // No account can stand in for the postmaster.
        Err(Error::Unavailable(_)) if !directory.is_cut_off() => Ok(false),
        resolved => Ok(!matches!(resolved?, Resolution::Unknown)),
    }
}
