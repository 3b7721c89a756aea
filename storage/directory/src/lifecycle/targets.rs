//! Keeps the targets of aliases, forwardings and settings with their account when its address becomes free. A
//! placeholder, which receives no mail, stands for a deleted account until an undelete or a restore brings it back.

use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, Error, Result, boxed};

use super::alias_removal::{Replacement, replace_in_alias};
use super::{closed, last_access};
use crate::addresses::occupants::Occupant;
use crate::addresses::resolve::PLACEHOLDER_PREFIX;
use crate::change_log;
use crate::groups::group_references::Spellings;
use crate::linked::Linked;
use crate::model::{Account, Domain};
use crate::records::{AccountRecord, AddressRecord, DomainRecord};
use crate::referrers::Candidates;
use crate::revision::Precondition;
use crate::store::Directory;
use crate::tables::{ACCOUNTS, ADDRESSES, DOMAINS, address_of};

/// The replacement of the address `from` of `domain` by `to`. Both stand for `account`.
struct Retargeting<'a> {
    directory: &'a Directory,
    account: AccountId,
    domain: DomainId,
    from: &'a Address,
    to: &'a Address,
}

#[boxed]
impl Directory {
    /// Gives an account that was undeleted or restored the places that its placeholder has kept.
    pub async fn regain_targets(&self, account: &Account) -> Result<()> {
        let from = &self.placeholder(account, &account.address).await?;
        let Account { id, domain, address: to, .. } = account;
        Retargeting { directory: self, account: *id, domain: *domain, from, to }.run().await
    }

    /// Completes the change of the targets after a deletion or an undelete that was interrupted.
    pub async fn settle_targets(&self, id: AccountId) -> Result<()> {
        let database = &self.shared.database;
        if self.current_domain_of(id).await?.is_none()
            && let Some(key) = closed::key_of(database, id).await?
            && let Some(value) = database.begin().get_snapshot(&key).await?
        {
            let deleted = Account::from(AccountRecord::decode(&value)?);
            if !self.is_assigned(&deleted.address).await? {
                self.vacate_targets(&deleted).await?;
            }
        }
        match ACCOUNTS.at(id).get_snapshot(&mut database.begin()).await? {
            Some(record) => self.regain_targets(&record.into()).await,
            None => Ok(()),
        }
    }

    /// Puts the placeholder in the places of an account that has just been deleted. An account on an old server keeps
    /// them, because its mailbox there still gets its mail.
    /// Returns the address that these places have now.
    pub(crate) async fn vacate_targets(&self, deleted: &Account) -> Result<Address> {
        let Account { id, domain, address: from, .. } = deleted;
        if self.is_on_old_server(deleted).await? {
            return Ok(from.clone());
        }
        let to = self.placeholder(deleted, from).await?;
        Retargeting { directory: self, account: *id, domain: *domain, from, to: &to }.run().await?;
        Ok(to)
    }

    /// Makes what reaches a renamed account through this address name the account itself, before the alias there
    /// changes. An account that may now be another customer's gets no more of that mail.
    pub(crate) async fn bypass_former_address(&self, address: &Address) -> Result<()> {
        let Some(domain) = self.domain(address.domain()).await? else { return Ok(()) };
        let Ok(from) = Address::new(address.local_part(), domain.name.clone()) else { return Ok(()) };
        let occupant = self.occupants(std::slice::from_ref(&from)).await?.pop();
        if let Some(Occupant::Alias { owner: Some(Linked::Account(id)), is_former: true }) = occupant
            && let Some(account) = self.account(id).await?
        {
            let to = match self.separates(domain.id, account.domain) {
                true => self.placeholder(&account, &from).await?,
                false => account.address.clone(),
            };
            Retargeting { directory: self, account: id, domain: domain.id, from: &from, to: &to }
                .run()
                .await?;
        }
        Ok(())
    }

    /// Replaces an address that the account has had only during a rename.
    pub(crate) async fn bypass_interim_address(&self, account: &Account, from: &Address) -> Result<()> {
        let Account { id, domain, address: to, .. } = account;
        Retargeting { directory: self, account: *id, domain: *domain, from, to }.run().await
    }

    /// Returns the placeholder of an account in the domain of `beside`. All accounts that restores make of one
    /// original share it.
    async fn placeholder(&self, account: &Account, beside: &Address) -> Result<Address> {
        let key = last_access::key_of(&mut self.shared.database.begin(), account).await?;
        let local_part = format!("{PLACEHOLDER_PREFIX}{:.12}", blake3::hash(&key).to_hex().as_str());
        Ok(Address::new(&local_part, beside.domain().clone()).expect("a short local part of ASCII"))
    }
}

impl Retargeting<'_> {
    async fn run(&self) -> Result<()> {
        let tables = [ADDRESSES.all(), ACCOUNTS.all(), DOMAINS.all()];
        let address = [(self.domain, self.from.local_part())];
        let found = self.directory.referrers(&address, &tables, usize::MAX).await?;
        let Ok([mut aliases, mut accounts, mut domains]) = <[Candidates; 3]>::try_from(found) else {
            return Ok(());
        };
        let directory = self.directory.only_if(Precondition::default());
        let database = &directory.shared.database;
        while let Some(values) = aliases.next(database).await? {
            Box::pin(self.in_aliases(&values)).await?;
        }
        while let Some(values) = accounts.next(database).await? {
            for value in values {
                Box::pin(self.in_account(&directory, AccountRecord::decode(&value)?.into())).await?;
            }
        }
        while let Some(values) = domains.next(database).await? {
            for value in values {
                Box::pin(self.in_domain(&directory, DomainRecord::decode(&value)?.into())).await?;
            }
        }
        let new = self.replacement(directory.settings().await?.postmaster.as_slice()).await?;
        if !new.is_empty() {
            directory
                .update_settings(|all| all.postmaster = all.postmaster.as_ref().map(|old| new.of(old)))
                .await?;
        }
        Ok(())
    }

    async fn replacement(&self, targets: &[Address]) -> Result<Replacement> {
        let mut replacement = Replacement::default();
        for spelling in Spellings::new(self.directory, self.domain, self.from).among(targets).await? {
            replacement.add(&spelling, self.from, self.to);
        }
        Ok(replacement)
    }

    async fn in_aliases(&self, values: &[bytes::Bytes]) -> Result<()> {
        let mut changes = Vec::new();
        for value in values {
            if let Some(alias) = AddressRecord::decode(value)?.into_alias()
                && let Some(domain) = self.directory.domain(alias.address.domain()).await?
            {
                let key = address_of(domain.id, &alias.address).key();
                changes.push((key, self.replacement(&alias.targets).await?));
            }
        }
        changes.retain(|(_, replacement)| !replacement.is_empty());
        if changes.is_empty() {
            return Ok(());
        }
        let owner = Linked::Account(self.account);
        let write = self.directory.change(async |tx| {
            let mut touched = Vec::new();
            for (key, replacement) in &changes {
                touched.extend(replace_in_alias(tx, key.clone(), replacement, owner).await?);
            }
            change_log::append(tx, touched).await
        });
        write.await
    }

    async fn in_account(&self, directory: &Directory, account: Account) -> Result<()> {
        let new = self.replacement(&account.forward).await?;
        let update = |account: &mut Account| {
            let own = account.address.lookup_key();
            account.forward = new.in_list(&account.forward);
            account.forward.retain(|target| target.lookup_key() != own);
            Ok(())
        };
        if new.is_empty() {
            Ok(())
        } else {
            unless_deleted(directory.update_account(account.id, update).await)
        }
    }

    async fn in_domain(&self, directory: &Directory, mut domain: Domain) -> Result<()> {
        let targets: Vec<Address> = domain.targets_mut().map(|target| target.clone()).collect();
        let new = self.replacement(&targets).await?;
        let update = |domain: &mut Domain| {
            domain.targets_mut().for_each(|target| *target = new.of(target));
            Ok(())
        };
        if new.is_empty() {
            Ok(())
        } else {
            unless_deleted(directory.update_domain(&domain.name, update).await)
        }
    }
}

fn unless_deleted<T>(result: Result<T>) -> Result<()> {
    match result {
        Ok(_) | Err(Error::NotFound(_)) => Ok(()),
        Err(error) => Err(error),
    }
}
