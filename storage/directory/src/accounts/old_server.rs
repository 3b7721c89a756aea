//! Accounts that still have their mailbox on the server to which their domain relays. The setting
//! [`Account::on_old_server`] counts only while the domain has a relay.

use sterna_storage_kv::Transaction;
use sterna_storage_types::{Address, DomainName, Error, Result, boxed};

use crate::domains::domain::relay_domain;
use crate::model::{Account, Domain};
use crate::records::AddressRecord;
use crate::store::{DIRECTORY_PAGE_ITEMS, Directory};
use crate::tables::address_of;

/// Which server gets the mail of a new account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Placement {
    /// This one.
    Here,
    /// The old server. Fails if the domain has none.
    OldServer,
    /// The old server, if the domain has [`Domain::new_accounts_on_old_server`]. Also if the address is relayed now,
    /// unless the domain has [`Domain::new_accounts_here`].
    ByDomain,
    /// As `ByDomain`. An account without a password could not read its mail here, so it ignores `new_accounts_here`.
    Imported,
}

impl Placement {
    /// Returns the placement that a request has chosen with `on_old_server`, or else this one.
    #[must_use]
    pub fn or_chosen(self, on_old_server: Option<bool>) -> Self {
        match on_old_server {
            Some(true) => Self::OldServer,
            Some(false) => Self::Here,
            None => self,
        }
    }

    /// Sets `on_old_server` of a new account. `domain` is its domain, if that has a relay.
    pub(super) async fn apply(
        self,
        tx: &mut Transaction,
        domain: Option<&Domain>,
        account: &mut Account,
    ) -> Result<()> {
        let Some(domain) = domain else {
            return if self == Self::OldServer { Err(no_old_server()) } else { Ok(()) };
        };
        account.on_old_server = match self {
            Self::Here => false,
            Self::OldServer => true,
            Self::ByDomain | Self::Imported if domain.new_accounts_on_old_server => true,
            Self::ByDomain if domain.new_accounts_here => false,
            Self::Imported if domain.new_accounts_here && account.password_hash.is_some() => false,
            Self::ByDomain | Self::Imported => {
                let record = address_of(domain.id, &account.address).get(tx).await?;
                matches!(record, Some(AddressRecord::Relayed))
                    || domain.relay.as_ref().is_some_and(|relay| relay.any_recipient)
            }
        };
        Ok(())
    }
}

/// Fails if a change puts an account on an old server that its domain does not have.
pub(super) async fn check_change(tx: &mut Transaction, was_there: bool, account: &Account) -> Result<()> {
    match account.on_old_server && !was_there && relay_domain(tx, account.domain).await?.is_none() {
        true => Err(no_old_server()),
        false => Ok(()),
    }
}

/// Clears the setting of a restored account if its domain no longer has an old server.
pub(crate) async fn follow_domain(tx: &mut Transaction, account: &mut Account) -> Result<()> {
    account.on_old_server = account.on_old_server && relay_domain(tx, account.domain).await?.is_some();
    Ok(())
}

fn no_old_server() -> Error {
    Error::Invalid("the domain has no old server: set relay_to first".into())
}

#[boxed]
impl Directory {
    /// Returns whether the account's mail is relayed to the old server of its domain.
    pub async fn is_on_old_server(&self, account: &Account) -> Result<bool> {
        Ok(account.on_old_server
            && self.domain_by_id(account.domain).await?.is_some_and(|domain| domain.relay.is_some()))
    }

    /// Returns the addresses of a domain's accounts that are on its old server, sorted. Reads all its accounts.
    pub async fn addresses_on_old_server(&self, domain: &DomainName) -> Result<Vec<Address>> {
        let mut found = Vec::new();
        let mut after: Option<String> = None;
        loop {
            let page = self.accounts(domain, after.as_deref(), DIRECTORY_PAGE_ITEMS).await?;
            let staying = page.items.into_iter().filter(|account| account.on_old_server);
            found.extend(staying.map(|account| account.address.clone()));
            after = page.next;
            if after.is_none() {
                return Ok(found);
            }
        }
    }
}
