//! The accounts and groups that a user can find, and the addresses under which an account takes part in meetings.

use std::sync::Arc;

use sterna_gateway_calendar::itip::Addresses;
use sterna_storage_directory::{Account, Domain, ListingEntry};
use sterna_storage_mail::mailstore::Grantee;
use sterna_storage_types::{AccountId, Address, boxed};

use crate::book::Book;
use crate::error::Result;
use crate::service::Groupware;

/// Maximum aliases that count as calendar addresses of an account.
///
/// Past the limit: further aliases of an account are not recognized as its own in meetings.
const CALENDAR_ADDRESSES: usize = 200;
/// Levels of aliases that the lookup of a principal follows.
const PRINCIPAL_ALIAS_LEVELS: usize = 4;

#[boxed]
impl Groupware {
    /// Returns the addresses of an account, its own first, then its aliases and identities. Show them to no other user:
    /// a personal alias hides its account.
    pub async fn calendar_addresses(&self, account: &Account) -> Result<Vec<Address>> {
        let mut addresses = self.directory.addresses_of(account, CALENDAR_ADDRESSES).await?;
        let identities = self.store.mail().identities(account.id).await?;
        for address in identities.into_iter().filter_map(|(_, identity)| identity.email?.parse().ok()) {
            if !addresses.contains(&address) && self.directory.is_address_of(account.id, &address).await? {
                addresses.push(address);
            }
        }
        Ok(addresses)
    }

    /// Returns [`Self::calendar_addresses`], with the domains of the account's colleagues.
    pub(crate) async fn addresses_in_company(&self, account: &Account) -> Result<Addresses> {
        let domains = self.directory.company_domains(account.domain).await?;
        let domains = domains.iter().map(|domain| domain.name.to_string()).collect();
        Ok(Addresses::new(self.calendar_addresses(account).await?).in_company(domains))
    }

    /// Returns the domain of an address, if the accounts there are colleagues of the user.
    pub(crate) async fn colleague_domain(
        &self,
        user: &Account,
        address: &Address,
    ) -> Result<Option<Arc<Domain>>> {
        let Some(domain) = self.directory.domain(address.domain()).await? else { return Ok(None) };
        let is_in_company = self.directory.are_colleagues(user.domain, domain.id).await?;
        Ok(is_in_company.then_some(domain))
    }

    /// Returns an account or group, listed or not, if the user may see it: in its own company, or an account of any
    /// domain if shares may cross domains. [`Grantee::Domain`] has no entry. Telephone numbers, title and department
    /// are only there for the user itself, and for the accounts in its company's address book.
    pub async fn principal(&self, user: AccountId, grantee: Grantee) -> Result<Option<ListingEntry>> {
        let user = self.account(user).await?;
        match grantee {
            Grantee::Account(id) => {
                let Some(account) = self.directory.account(id).await? else { return Ok(None) };
                let is_colleague = self.directory.are_colleagues(user.domain, account.domain).await?;
                let mut entry = ListingEntry::from(&*account);
                let is_in_book = self.config.load().list_principals && entry.is_listed && is_colleague;
                if !is_in_book && account.id != user.id {
                    for detail in
                        [&mut entry.phone, &mut entry.mobile, &mut entry.title, &mut entry.department]
                    {
                        detail.clear();
                    }
                }
                Ok((is_colleague || self.store.mail().shares_across_domains()).then_some(entry))
            }
            Grantee::Group(id) => {
                for domain in self.directory.company_domains(user.domain).await? {
                    if let Some(group) = self.directory.group_by_id(domain.id, id).await? {
                        return Ok(Some((&group).into()));
                    }
                }
                Ok(None)
            }
            Grantee::Domain => Ok(None),
        }
    }

    /// Like [`Self::principal`], by an address. Follows the aliases of the user's company that have one target, but no
    /// personal alias of another user.
    pub async fn principal_at(&self, user: AccountId, address: &Address) -> Result<Option<ListingEntry>> {
        let own = self.account(user).await?;
        let mut address = address.clone();
        for _ in 0..=PRINCIPAL_ALIAS_LEVELS {
            if let Some(account) = self.directory.account_by_address(&address).await? {
                return self.principal(user, Grantee::Account(account.id)).await;
            }
            let Some(domain) = self.colleague_domain(&own, &address).await? else { break };
            if let Some(group) = self.directory.group(&address).await? {
                return Ok(Some((&group).into()));
            }
            let Some(alias) = self.directory.alias(&address).await? else { break };
            let [target] = &alias.targets[..] else { break };
            let personal = self.directory.as_personal(domain.id, std::slice::from_ref(&alias)).await?;
            if personal.iter().any(Option::is_some) && !self.directory.is_address_of(user, &address).await? {
                break;
            }
            address = target.clone();
        }
        Ok(None)
    }

    /// Returns the accounts and groups that the user may list. With `list_principals` off, that is only its own.
    pub async fn principals(&self, user: AccountId) -> Result<Arc<Book>> {
        let user = self.account(user).await?;
        if self.config.load().list_principals {
            return self.company_book(user.domain).await;
        }
        let mut book = Book::new(user.domain);
        book.add((&*user).into());
        Ok(Arc::new(book))
    }
}
