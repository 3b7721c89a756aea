//! Keeps the targets of aliases, forwardings, scripts and settings with their account when its address becomes free.
//! A placeholder, which receives no mail, stands for a deleted account until an undelete or a restore brings it back.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, Error, Result, boxed};

use super::alias_removal::{Replacement, replace_in_alias};
use super::{closed, last_access};
use crate::addresses::occupants::Occupant;
use crate::addresses::resolve::PLACEHOLDER_PREFIX;
use crate::change_log;
use crate::filters::scripts::touched;
use crate::groups::group_references::Spellings;
use crate::linked::Linked;
use crate::mail_rule::MailRule;
use crate::model::{Account, Addressee, Domain, ScriptOwner};
use crate::records::{AccountRecord, AddressRecord, DomainRecord, ScriptRecord};
use crate::referrers::{self, Candidates};
use crate::revision::Precondition;
use crate::script_commands::{rewrite, targets_in};
use crate::store::{Directory, encode_bounded};
use crate::tables::{
    ACCOUNTS, ADDRESSES, DOMAINS, RESTORABLE_ACCOUNTS, SCRIPTS_OF_ACCOUNTS, SCRIPTS_OF_DOMAINS, address_of,
    scripts_of,
};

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

    /// Makes the forwarding and the scripts of a restored account lead to the accounts that they lead to in `backup`.
    pub async fn follow_saved_targets(&self, backup: &Self, account: &Account) -> Result<()> {
        let mut targets = account.targets();
        let scripts = self.script_set(account.id).await?.scripts;
        targets.extend(scripts.values().flat_map(|script| targets_in(&script.text)));
        for target in targets {
            let Some(Addressee::Account(id)) = backup.addressee(&target).await? else { continue };
            let Some(old) = backup.account(id).await? else { continue };
            let Some(domain) = self.domain(old.address.domain()).await? else { continue };
            let same = self.account(id).await?.filter(|now| now.created == old.created);
            let to = match same.or(self.successor(&old).await?) {
                Some(now) if self.is_address_of(now.id, &target).await? => continue,
                Some(now) if !self.separates(domain.id, now.domain) => now.address.clone(),
                // The backup is from another installation.
                None if self.last_access(&old).await?.is_none() => continue,
                _ => self.placeholder(&old, &old.address).await?,
            };
            let from = &old.address;
            let retargeting = Retargeting { directory: self, account: id, domain: domain.id, from, to: &to };
            Box::pin(retargeting.in_account(self, account.clone())).await?;
            for name in scripts.keys() {
                Box::pin(retargeting.in_script(self, scripts_of(account.id.into()).and(name).key())).await?;
            }
        }
        Ok(())
    }

    /// Completes the change of the targets after a deletion or an undelete that was interrupted.
    pub async fn settle_targets(&self, id: AccountId) -> Result<()> {
        let database = &self.shared.database;
        if self.current_domain_of(id).await?.is_none()
            && let Some(key) = closed::key_of(database, id).await?
            && let Some(value) = database.begin().get_snapshot(&key).await?
        {
            let deleted = Account::from(AccountRecord::decode(&value)?);
            // The recipient that stands for its mailbox on an old server is no new user.
            let record =
                address_of(deleted.domain, &deleted.address).get_snapshot(&mut database.begin()).await?;
            if matches!(record, None | Some(AddressRecord::Relayed)) {
                self.vacate_targets(&deleted).await?;
            }
        }
        match ACCOUNTS.at(id).get_snapshot(&mut database.begin()).await? {
            Some(record) => self.regain_targets(&record.into()).await,
            None => Ok(()),
        }
    }

    /// Puts the placeholder in the places of an account that has just been deleted. Returns the placeholder.
    pub(crate) async fn vacate_targets(&self, deleted: &Account) -> Result<Address> {
        let Account { id, domain, address: from, .. } = deleted;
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

    /// Adds the address of a renamed account to the conditions of rules that name its old address `from` of `domain`.
    pub(crate) async fn extend_rules(
        &self,
        account: &Account,
        domain: DomainId,
        from: &Address,
    ) -> Result<()> {
        if self.separates(domain, account.domain) && !self.are_colleagues(domain, account.domain).await? {
            return Ok(());
        }
        let retargeting =
            Retargeting { directory: self, account: account.id, domain, from, to: &account.address };
        let address = [(domain, from.local_part())];
        let tables = [DOMAINS.all()];
        let found = self.referrers(&address, &tables, usize::MAX).await?;
        let directory = self.only_if(Precondition::default());
        for mut domains in found {
            while let Some(values) = domains.next(&self.shared.database).await? {
                for value in values {
                    Box::pin(retargeting.in_rules(&directory, DomainRecord::decode(&value)?.into(), true))
                        .await?;
                }
            }
        }
        Ok(())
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
        let tables = [
            ADDRESSES.all(),
            ACCOUNTS.all(),
            DOMAINS.all(),
            RESTORABLE_ACCOUNTS.all(),
            SCRIPTS_OF_DOMAINS.all(),
            SCRIPTS_OF_ACCOUNTS.all(),
        ];
        let address = [(self.domain, self.from.local_part())];
        let found = self.directory.referrers(&address, &tables, usize::MAX).await?;
        let Ok([mut aliases, mut accounts, mut domains, mut closed, of_domains, of_accounts]) =
            <[Candidates; 6]>::try_from(found)
        else {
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
                Box::pin(self.in_rules(&directory, DomainRecord::decode(&value)?.into(), false)).await?;
            }
        }
        while let Some(pairs) = closed.next_pairs(database).await? {
            for (key, value) in pairs {
                Box::pin(self.in_closed(&directory, key, AccountRecord::decode(&value)?.into())).await?;
            }
        }
        for mut scripts in [of_domains, of_accounts] {
            while let Some(pairs) = scripts.next_pairs(database).await? {
                for (key, _) in pairs {
                    Box::pin(self.in_script(&directory, key)).await?;
                }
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

    async fn in_aliases(&self, values: &[Bytes]) -> Result<()> {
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
        let new = self.replacement(&account.targets()).await?;
        let update = |account: &mut Account| {
            replace_forwards(account, &new);
            Ok(())
        };
        if new.is_empty() {
            Ok(())
        } else {
            unless_deleted(directory.update_account(account.id, update).await)
        }
    }

    async fn in_closed(&self, directory: &Directory, key: Bytes, account: Account) -> Result<()> {
        let new = self.replacement(&account.targets()).await?;
        if new.is_empty() {
            return Ok(());
        }
        let write = directory.shared.database.run_idempotent(async |tx| {
            let mut account = closed::read(tx, &key).await?;
            replace_forwards(&mut account, &new);
            closed::write(tx, &key, &account).await
        });
        unless_deleted(write.await)
    }

    async fn in_script(&self, directory: &Directory, key: Bytes) -> Result<()> {
        let Some(value) = directory.shared.database.begin().get_snapshot(&key).await? else { return Ok(()) };
        let new = self.replacement(&targets_in(&ScriptRecord::decode(&value)?.text)).await?;
        if new.is_empty() {
            return Ok(());
        }
        let owner: ScriptOwner = match SCRIPTS_OF_ACCOUNTS.parse(&key) {
            Ok((account, _)) => account.into(),
            Err(_) => SCRIPTS_OF_DOMAINS.parse(&key)?.0.into(),
        };
        let write = directory.change(async |tx| {
            let Some(value) = tx.get(&key).await? else { return Ok(Vec::new()) };
            let value = replace_in_script(ScriptRecord::decode(&value)?, &new);
            referrers::write(tx, key.clone(), Some(value)).await?;
            change_log::append(tx, vec![touched(owner)]).await
        });
        write.await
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

    /// Changes the conditions of a domain's rules. Another company must not learn the new address.
    async fn in_rules(&self, directory: &Directory, mut domain: Domain, keeps_old: bool) -> Result<()> {
        let named: Vec<Address> = domain.rules.iter_mut().flat_map(MailRule::own_addresses).collect();
        let new = self.replacement(&named).await?;
        if new.is_empty() || !directory.are_colleagues(domain.id, self.domain).await? {
            return Ok(());
        }
        let update = |domain: &mut Domain| {
            for rule in &mut domain.rules {
                rule.readdress(&|old: &Address| new.of(old), keeps_old);
            }
            Ok(())
        };
        unless_deleted(directory.update_domain(&domain.name, update).await)
    }
}

fn replace_forwards(account: &mut Account, new: &Replacement) {
    let own = account.address.lookup_key();
    for list in [&mut account.forward, &mut account.review.forward] {
        *list = new.in_list(list);
        list.retain(|target| target.lookup_key() != own);
    }
}

/// Returns the new record. A script that would become too long loses the address. It then fails, which keeps the
/// message.
fn replace_in_script(mut record: ScriptRecord, new: &Replacement) -> Bytes {
    let text = std::mem::take(&mut record.text);
    let changed = |old: Address| Some(new.of(&old)).filter(|now| *now != old);
    record.text = rewrite(&text, &mut |old, _| changed(old).map(|now| now.to_string()));
    encode_bounded(&record).unwrap_or_else(|_| {
        record.text = rewrite(&text, &mut |old, _| changed(old).map(|_| String::new()));
        record.encode()
    })
}

fn unless_deleted<T>(result: Result<T>) -> Result<()> {
    match result {
        Ok(_) | Err(Error::NotFound(_)) => Ok(()),
        Err(error) => Err(error),
    }
}
