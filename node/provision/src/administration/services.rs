//! The stores and settings with which the rules work.

use std::sync::Arc;

use sterna_gateway_login::Authenticator;
use sterna_node_config::LiveConfig;
use sterna_storage_directory::{Account, AddressGroup, Directory, Domain};
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_mail::queue::Queue;
use sterna_storage_types::{Address, DomainName, boxed};

use super::error::{AdminError, AdminResult};

/// Checks and makes the changes of administrators. Cheap to clone.
#[derive(Clone)]
pub struct Administration {
    /// Domains, accounts, aliases and groups.
    pub directory: Directory,
    /// Mailboxes, which are created together with accounts.
    pub mail: MailStore,
    /// Has the counters that block an account for spam.
    pub queue: Queue,
    /// Hashes new passwords.
    pub authenticator: Authenticator,
    /// The running configuration of this node.
    pub config: LiveConfig,
}

#[boxed]
impl Administration {
    /// Returns a domain by one of its names, or fails with `NotFound`.
    pub async fn domain(&self, name: &DomainName) -> AdminResult<Arc<Domain>> {
        let domain = self.directory.domain(name).await?.filter(|domain| domain.deletion.is_none());
        domain.ok_or_else(|| AdminError::not_found(format!("domain {name}")))
    }

    /// Returns an account, or fails with `NotFound`.
    pub async fn account(&self, address: &Address) -> AdminResult<Arc<Account>> {
        let account = self.directory.account_by_address(address).await?;
        account.ok_or_else(|| AdminError::not_found(format!("account {address}")))
    }

    /// Returns a group, or fails with `NotFound`.
    pub async fn group(&self, address: &Address) -> AdminResult<AddressGroup> {
        let group = self.directory.group(address).await?;
        group.ok_or_else(|| AdminError::not_found(format!("group {address}")))
    }
}
