//! Finds the accounts whose mail a domain's age limits do not delete. The domain's administrators set these limits,
//! and may change neither an archive nor an account that has more rights than they have.

use std::collections::HashSet;

use sterna_node_config::RetentionSection;
use sterna_storage_directory::{Account, Directory, Resolution};
use sterna_storage_types::{AccountId, Address, DomainId, Result};

/// Number of domains or members that are read at once.
const ARCHIVE_SEARCH_BATCH: usize = 100;

/// The accounts that one run of the upkeep spares.
pub(crate) struct SparedAccounts {
    archives: HashSet<AccountId>,
    /// Domains with the address of an archive that cannot be resolved. Any of their accounts may be that archive.
    unresolved: HashSet<DomainId>,
    spares_administrators: bool,
}

impl SparedAccounts {
    /// Reads the journals of all domains, because an archive may be in any domain.
    pub(crate) async fn read(directory: &Directory, settings: RetentionSection) -> Result<Self> {
        let mut spared = Self {
            archives: HashSet::new(),
            unresolved: HashSet::new(),
            spares_administrators: settings.spare_administrators,
        };
        if settings.spare_archives {
            spared.add_archives(directory, journals(directory).await?).await?;
        }
        Ok(spared)
    }

    /// Adds the accounts to which these addresses lead, also through aliases and groups.
    async fn add_archives(&mut self, directory: &Directory, mut addresses: Vec<Address>) -> Result<()> {
        let mut known_groups = HashSet::new();
        while let Some(address) = addresses.pop() {
            let (accounts, groups) = match directory.resolve(&address).await {
                Ok(Resolution::Deliver { mut accounts, forwards, groups, .. }) => {
                    accounts.extend(directory.accounts_on_old_server(&forwards).await?);
                    (accounts, groups)
                }
                Ok(_) => continue,
                // One customer's aliases may be nested too deeply, and must not stop the upkeep of the others.
                Err(error) => {
                    // Meaning: `address` gets a journal, but its accounts are unknown. Its domain keeps its
                    // old mail today.
                    // Remedy: see `error`. Usually aliases are nested too deeply.
                    tracing::warn!(%address, %error, "cannot resolve an archive, age limits spare its domain");
                    let domain = directory.receiving_domain(address.domain()).await?;
                    self.unresolved.extend(domain.map(|domain| domain.id));
                    continue;
                }
            };
            self.archives.extend(accounts.iter().map(|account| account.id));
            for group in groups {
                if !known_groups.insert(group.id) {
                    continue;
                }
                let mut after = None;
                loop {
                    let page =
                        directory.group_members(&group, after.as_deref(), ARCHIVE_SEARCH_BATCH).await?;
                    addresses.extend(page.items.into_iter().map(|member| member.address));
                    after = page.next;
                    if after.is_none() {
                        break;
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns whether the age limits of the account's domain leave it out.
    pub(crate) async fn includes(&self, directory: &Directory, account: &Account) -> Result<bool> {
        if self.archives.contains(&account.id) || self.unresolved.contains(&account.domain) {
            return Ok(true);
        }
        if !self.spares_administrators {
            return Ok(false);
        }
        let role = directory.covering_role(account.id).await?;
        Ok(role.server || role.domains.iter().any(|domain| *domain != account.domain))
    }
}

async fn journals(directory: &Directory) -> Result<Vec<Address>> {
    let mut found = Vec::new();
    let mut after = None;
    loop {
        let page = directory.list_domains(after.as_ref(), ARCHIVE_SEARCH_BATCH, true).await?;
        found.extend(page.items.iter().filter_map(|domain| domain.journal.clone()));
        after = page.items.last().filter(|_| page.next.is_some()).map(|last| last.name.clone());
        if after.is_none() {
            return Ok(found);
        }
    }
}
