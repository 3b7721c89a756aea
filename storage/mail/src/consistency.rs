//! Runs the inspections of this crate's stores in their order; see [`sterna_storage_kv::consistency`].

use std::collections::BTreeMap;

use sterna_storage_bodies::Owner;
use sterna_storage_bodies::consistency::references;
use sterna_storage_directory::consistency::Roster;
use sterna_storage_kv::consistency::Inspection;
use sterna_storage_types::{AccountId, DomainId, Result, boxed};

use crate::mailstore::consistency as mailstore;
pub use crate::mailstore::consistency::InspectedAccount;
use crate::{account_index, queue, submissions};

/// Requires the reference of all that has a body.
#[boxed]
pub async fn require_references(mail: &mut Inspection<'_>) -> Result<()> {
    mailstore::require_references(mail).await?;
    queue::consistency::require_references(mail).await
}

/// Gives each reference its owner again, or drops it.
#[boxed]
pub async fn follow_references(mail: &mut Inspection<'_>) -> Result<()> {
    let mut references = references();
    while let Some((_, (body, owner), ())) = references.next(mail).await? {
        match owner {
            Owner::Queue(id) => queue::consistency::follow_reference(mail, body, id).await?,
            _ => mailstore::follow_reference(mail, body, owner).await?,
        }
    }
    Ok(())
}

/// Goes through the accounts that either database knows.
#[derive(Default)]
pub struct Accounts {
    last: Option<u64>,
    domain_octets: BTreeMap<DomainId, u64>,
}

#[boxed]
impl Accounts {
    /// Inspects the mail of the next account that is not deleted. [`Self::count`] must follow.
    pub async fn next(
        &mut self,
        mail: &mut Inspection<'_>,
        config: &mut Inspection<'_>,
        roster: &mut Roster,
    ) -> Result<Option<InspectedAccount>> {
        loop {
            let with_mail = mail.next_id(&mailstore::account_prefixes(), self.last).await?;
            let Some(next) = with_mail.into_iter().chain(roster.next(config, self.last).await?).min() else {
                return Ok(None);
            };
            self.last = Some(next);
            let id = AccountId(next);
            let address = account_index::consistency::last_address(mail, id).await?;
            if let Some(account) = mailstore::inspect_account(mail, config, roster, id, address).await? {
                submissions::consistency::inspect_account(mail, id).await?;
                return Ok(Some(account));
            }
        }
    }

    /// Inspects the usage of an account, which also has `other_octets` in calendars and address books.
    pub async fn count(
        &mut self,
        mail: &mut Inspection<'_>,
        account: InspectedAccount,
        other_octets: u64,
    ) -> Result<()> {
        let octets = account.inspect_usage(mail, other_octets).await?;
        if let Some(domain) = account.open_domain {
            *self.domain_octets.entry(domain).or_default() += octets;
        }
        Ok(())
    }

    /// Inspects what spans accounts, after the last one.
    pub async fn finish(self, mail: &mut Inspection<'_>) -> Result<()> {
        mailstore::inspect_domain_usages(mail, self.domain_octets).await?;
        mailstore::inspect_indexes(mail).await?;
        queue::consistency::inspect(mail).await?;
        account_index::consistency::inspect(mail).await
    }
}
