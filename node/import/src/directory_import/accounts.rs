//! Imports accounts in batches, and then their further addresses. Existing accounts stay as they are.

use std::collections::HashSet;

use anyhow::Context as _;
use sterna_node_api::client::Refusal;
use sterna_node_api::{AliasView, TypedAddress};
use sterna_storage_types::{Address, boxed};

use super::aliases::{NO_RESULT, batches, finish_further_address};
use super::target::{Created, Event, Target, ValidLine};
use crate::directory_files::account_line::AccountLine;
use crate::directory_files::remarks::Remarks;

/// A running import of accounts.
#[derive(Default)]
pub struct AccountImport {
    /// Accounts that are new.
    pub made: u64,
    /// Accounts that existed.
    pub existed: u64,
    /// New aliases for further addresses; `None` if no accepted line has such an address.
    pub aliases_made: Option<u64>,
    /// What an administrator must know about the accepted lines.
    pub remarks: Remarks,
    /// The accepted accounts, new or not, that the file neither gives a password nor suspends.
    pub without_password: Vec<Address>,
    /// Lookup keys of the accepted accounts, and of the new aliases.
    taken: HashSet<String>,
    /// Line, address and further addresses of the accepted accounts that have any. An alias is built only when it is
    /// created, because a copy of the account's address for each would exceed the memory that an upload reserves.
    further: Vec<(u64, TypedAddress, Vec<TypedAddress>)>,
}

#[boxed]
impl AccountImport {
    /// Starts an import. Plaintext passwords of fewer than `least_characters` are imported, and get a remark.
    pub fn new(least_characters: usize) -> Self {
        Self { remarks: Remarks::new(least_characters), ..Self::default() }
    }

    /// Imports the next lines of the file. Rejects a line whose address an earlier, accepted line has.
    pub async fn add(&mut self, target: &mut dyn Target, lines: Vec<AccountLine>) -> anyhow::Result<()> {
        let mut waiting = Vec::new();
        for AccountLine { number, account } in lines {
            match account {
                Ok(account) => waiting.push(ValidLine { number, account }),
                Err(reason) => target.report(number, Event::Rejected(&reason))?,
            }
        }
        // A repetition waits for the next round, because the target may reject the earlier line.
        while !waiting.is_empty() {
            let mut batch = Vec::new();
            let mut keys = HashSet::new();
            for line in std::mem::take(&mut waiting) {
                let address = &line.account.view.address;
                let key = address.lookup_key();
                if self.taken.contains(&key) {
                    self.remarks.add_repeated_address(line.number);
                    target.report(
                        line.number,
                        Event::Rejected(&format!("an earlier line has {address} too")),
                    )?;
                } else if keys.insert(key) {
                    batch.push(line);
                } else {
                    waiting.push(line);
                }
            }
            if !batch.is_empty() {
                self.create(target, batch).await?;
            }
        }
        Ok(())
    }

    async fn create(&mut self, target: &mut dyn Target, batch: Vec<ValidLine>) -> anyhow::Result<()> {
        let Created { made, existed, refused } = target.create_accounts(&batch).await?;
        self.made += made;
        self.existed += existed;
        for (place, ValidLine { number, account }) in batch.into_iter().enumerate() {
            if let Some(reason) = refused.get(&place) {
                target.report(number, Event::Rejected(reason))?;
                continue;
            }
            self.remarks.add(number, &account);
            if account.view.enabled && account.password.is_none() && account.view.password_hash.is_none() {
                self.without_password.push(account.view.address.clone().into_inner());
            }
            let address = account.view.address;
            self.taken.insert(address.lookup_key());
            if existed > 0
                && !account.view.enabled
                && target.account(&address).await?.is_some_and(|found| found.account.enabled)
            {
                target.report(number, Event::StaysEnabled(&address))?;
            }
            if !account.aliases.is_empty() {
                self.further.push((number, address, account.aliases));
            }
        }
        Ok(())
    }

    /// Creates the aliases for the further addresses. Call this after the last line, so that no alias takes the
    /// address of an account.
    pub async fn add_further_addresses(&mut self, target: &mut dyn Target) -> anyhow::Result<()> {
        let mut lines = Vec::new();
        for (number, account, addresses) in std::mem::take(&mut self.further) {
            self.aliases_made.get_or_insert(0);
            for address in addresses {
                lines.push((
                    number,
                    AliasView { address, targets: vec![account.clone()], send_as: Vec::new() },
                ));
            }
        }
        for batch in batches(lines, |_| 1) {
            // A dry run cannot look up the addresses that the import has given away.
            let are_free: Vec<bool> =
                batch.iter().map(|(_, alias)| !self.taken.contains(&alias.address.lookup_key())).collect();
            let free = batch.iter().zip(&are_free).filter(|(_, is_free)| **is_free);
            let new: Vec<AliasView> = free.map(|((_, alias), _)| alias.clone()).collect();
            let mut outcomes = target.create_aliases(new).await?.into_iter();
            for ((number, alias), is_free) in batch.into_iter().zip(are_free) {
                let created = if is_free { outcomes.next().context(NO_RESULT)? } else { Ok(false) };
                let created = created.map(|is_new| is_new && self.taken.insert(alias.address.lookup_key()));
                match finish_further_address(target, &alias, created).await {
                    Ok(is_new) => *self.aliases_made.get_or_insert(0) += u64::from(is_new),
                    Err(error) => {
                        target
                            .report(number, Event::LeftOut(&alias.address, &error.downcast::<Refusal>()?))?;
                    }
                }
            }
        }
        Ok(())
    }
}
