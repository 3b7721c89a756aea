//! Decides whether a restricted group accepts a message. SMTP sessions and scripts ask early, so that they
//! can refuse or keep the message; the queue worker asks before it distributes any message.

use sterna_storage_directory::{Account, AddressGroup, Directory, GroupSenders};
use sterna_storage_types::{Address, Result, boxed};

/// Who writes to a group.
#[derive(Debug, Clone, Copy)]
pub struct Poster<'a> {
    /// The account that sends or redirects the message.
    pub account: Option<&'a Account>,
    /// The confirmed authors.
    pub authors: &'a [Address],
}

#[boxed]
impl Poster<'_> {
    /// Returns whether the group accepts mail from the account, or from each of the authors.
    pub async fn may_write_to(&self, directory: &Directory, group: &AddressGroup) -> Result<bool> {
        if is_refused(group, self.account, self.authors) {
            return Ok(false);
        }
        if group.senders == GroupSenders::Anyone {
            return Ok(true);
        }
        if let Some(account) = self.account
            && is_allowed(directory, group, &account.address).await?
        {
            return Ok(true);
        }
        for address in self.authors {
            if !is_allowed(directory, group, address).await? {
                return Ok(false);
            }
        }
        Ok(!self.authors.is_empty())
    }
}

/// Returns the text with which a group refuses a message.
pub fn refusal(group: &AddressGroup) -> String {
    format!("{} does not accept mail from this sender", group.address)
}

fn is_refused(group: &AddressGroup, account: Option<&Account>, authors: &[Address]) -> bool {
    account.is_some_and(|account| group.refuses(&account.address))
        || authors.iter().any(|author| group.refuses(author))
}

async fn is_allowed(directory: &Directory, group: &AddressGroup, address: &Address) -> Result<bool> {
    if group.is_owner(address) || group.is_named_sender(address) {
        return Ok(true);
    }
    match group.senders {
        GroupSenders::Anyone => Ok(true),
        GroupSenders::Named => Ok(false),
        GroupSenders::Members => directory.is_group_member(group, address).await,
        GroupSenders::Domain => {
            let Some(domain) = directory.domain(address.domain()).await? else { return Ok(false) };
            directory.are_colleagues(domain.id, group.domain).await
        }
    }
}
