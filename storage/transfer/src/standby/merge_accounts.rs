//! Finds the accounts that have received mail in a former primary region, and the account of this installation
//! that gets the mail of each.

use std::collections::HashMap;

use sterna_storage_directory::Directory;
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{AccountId, Address, DomainId, Result, boxed};

use super::former::FormerPrimary;
use super::merge::{AccountMerge, MergedMailbox};

/// Number of closed accounts that are read at once.
const CLOSED_ACCOUNTS_PAGE: usize = 100;

/// What the merge has done with the mail of all accounts.
#[derive(Debug, Default)]
pub struct MergedAccounts {
    /// Each mailbox that has received messages in the former primary region, with the address of its account.
    pub mailboxes: Vec<(Address, MergedMailbox)>,
    /// Accounts that only the former primary region has created, each with the number of its messages. These are
    /// not merged.
    pub missing: Vec<(Address, u64)>,
    /// Deleted accounts whose messages are not merged, and accounts with disputed messages.
    pub unmerged: Vec<Unmerged>,
}

#[boxed]
impl AccountMerge<'_> {
    /// Returns the accounts that are in another domain here, each with its domain in the former primary region.
    pub async fn moved_accounts(&self) -> Result<HashMap<AccountId, DomainId>> {
        let here: HashMap<_, _> = self.mail.retained_accounts().await?.into_iter().collect();
        let former = self.former.mail.retained_accounts().await?.into_iter();
        Ok(former.filter(|(id, domain)| here.get(id).is_some_and(|own| own != domain)).collect())
    }

    /// Merges the mail of all accounts. `directory` is that of this installation.
    pub async fn run_all(&self, directory: &Directory) -> Result<MergedAccounts> {
        let mut merged = MergedAccounts::default();
        for (old, domain) in self.former.mail.retained_accounts().await? {
            let received = self.count(old).await?;
            if received == 0 {
                continue;
            }
            match Counterpart::find(self.former, self.mail, directory, old, domain).await? {
                Counterpart::Missing(address) => merged.missing.push((address, received)),
                Counterpart::Found(address, account, domain) => {
                    let mailboxes = Box::pin(self.run(old, account, domain)).await?;
                    if mailboxes.iter().any(|mailbox| mailbox.disputed > 0) {
                        let change = "has older mail that was released, restored or moved in the former region, \
                                      and stays withheld or deleted here";
                        merged.unmerged.push(Unmerged::change(&address, change));
                    }
                    merged.mailboxes.extend(mailboxes.into_iter().map(|mailbox| (address.clone(), mailbox)));
                }
                Counterpart::Purged(address) => {
                    let name =
                        address.map_or_else(|| format!("account {old}"), |address| address.to_string());
                    let change = "has received mail in the former region, which is not added: it is deleted";
                    merged.unmerged.push(Unmerged::change(name, change));
                }
            }
        }
        Ok(merged)
    }
}

/// What this installation has in place of an account of the former primary region.
pub(super) enum Counterpart {
    /// This account, which may be closed.
    Found(Address, AccountId, DomainId),
    /// Nothing: only the former region has created it.
    Missing(Address),
    /// Nothing: it is deleted for good.
    Purged(Option<Address>),
}

impl Counterpart {
    /// Finds the counterpart of `old`, which is in `domain`. `mail` and `directory` are those of this installation.
    #[boxed]
    pub(super) async fn find(
        former: &FormerPrimary,
        mail: &MailStore,
        directory: &Directory,
        old: AccountId,
        domain: DomainId,
    ) -> Result<Self> {
        let open = former.directory.account(old).await?.map(|account| account.address.clone());
        let address = match directory.account(old).await? {
            Some(account) => Some(account.address.clone()),
            None if open.is_some() => open.clone(),
            None => closed_address(directory, domain, old).await?,
        };
        let Some(address) = address else { return Ok(Self::Purged(None)) };
        if let Some(domain) = mail.retained_domain(old).await? {
            return Ok(Self::Found(address, old, domain));
        }
        // The address of a purged account may belong to someone else now.
        if open.is_none() || mail.had_account_at(former.loss, old).await? {
            return Ok(Self::Purged(Some(address)));
        }
        Ok(match directory.account_by_address(&address).await? {
            // An older account is someone else's: the former region has renamed or deleted it.
            Some(account) if !mail.had_account_at(former.loss, account.id).await? => {
                Self::Found(address, account.id, account.domain)
            }
            _ => Self::Missing(address),
        })
    }
}

/// Returns the address that a closed account had.
async fn closed_address(directory: &Directory, domain: DomainId, id: AccountId) -> Result<Option<Address>> {
    let Some(domain) = directory.domain_by_id(domain).await? else { return Ok(None) };
    let mut after: Option<String> = None;
    loop {
        let page =
            directory.restorable_accounts(&domain.name, after.as_deref(), CLOSED_ACCOUNTS_PAGE).await?;
        let found = page.items.into_iter().find(|account| account.id == id);
        after = page.next;
        if found.is_some() || after.is_none() {
            return Ok(found.map(|account| account.address));
        }
    }
}
