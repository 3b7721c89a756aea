//! Counts the outsiders that an owner adds to a group against the owner's limits. Anybody may write to a group later,
//! so this is the only moment at which they can be charged to the account that has chosen them.

use sterna_storage_directory::{Account, AddressGroup, Directory, Domain, GROUP_MEMBERS_BATCH};
use sterna_storage_mail::queue::{HourlyCount, Queue};
use sterna_storage_types::{Address, Result, boxed};

use super::reach::Reach;
use super::sending_limits::SendingLimits;

/// Members and targets that are followed behind the groups and aliases which an owner adds to a group at once.
///
/// Past the limit: only an administrator can add them.
const FOLLOWED_MEMBERS: usize = 10_000;

/// Addresses that are about to be added to a group.
#[derive(Debug)]
pub struct AddedMembers<'a> {
    /// The account that adds them.
    pub owner: &'a Account,
    /// The group.
    pub group: &'a AddressGroup,
    /// The addresses, which may be members already.
    pub members: Vec<Address>,
}

#[boxed]
impl AddedMembers<'_> {
    /// Counts the outsiders to which the new members lead. Returns `false`, and counts none, if they exceed a limit.
    pub async fn count(&self, directory: &Directory, queue: &Queue, limits: SendingLimits) -> Result<bool> {
        // The directory refuses such a batch.
        if self.members.len() > GROUP_MEMBERS_BATCH || self.members.contains(&self.group.address) {
            return Ok(true);
        }
        let mut reach = Reach::default();
        for member in &self.members {
            if !directory.is_group_member(self.group, member).await? {
                reach.add(member.clone());
            }
        }
        let company = directory.company_domains(self.group.domain).await?;
        let is_inside = |domain: &Domain| company.iter().any(|own| own.id == domain.id);
        reach.follow(directory, &is_inside, FOLLOWED_MEMBERS).await?;
        if reach.unexpanded().next().is_some() {
            return Ok(false);
        }
        let own = self.owner.recipients_per_day;
        let remote = reach.outside.len() as u32;
        let max = limits.hourly(own).unwrap_or(u32::MAX);
        let count = HourlyCount { account: self.owner.id, remote, hosted: 0, colleagues: 0, max };
        Ok(remote == 0 || queue.count_chosen(count, own.unwrap_or(limits.of_account)).await?)
    }
}
