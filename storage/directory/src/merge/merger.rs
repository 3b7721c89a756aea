//! Passes each changed record of the directory to the code for its kind, and names it in a report.

use async_trait::async_trait;
use bytes::Bytes;
use sterna_storage_kv::Database;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::{Change, Merger};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, DomainId, Result, boxed};

use super::accounts::{apply_account, apply_domain, apply_link};
use super::addresses::{Addresses, address_in};
use super::closed;
use super::credentials::{apply_role, apply_second_factor, apply_session, apply_token_limit};
use super::deleted::Deleted;
use super::facts::after_kind;
use crate::access::api_token::ApiToken;
use crate::access::app_password::{AppPassword, AppPasswordRecord};
use crate::groups::group::{AddressGroup, GroupRecord};
use crate::groups::group_members::{GroupMember, GroupMemberRecord};
use crate::keys;
use crate::keys::MergedAs;
use crate::links::Link;
use crate::model::{Account, Domain};
use crate::records::{AccountRecord, AddressRecord, DomainRecord};
use crate::scim::{apply_scim, describe_scim};
use crate::store::Directory;

/// The part of the directory in a merge.
pub struct DirectoryMerger<'a> {
    pub directory: &'a Directory,
    /// The former region's database of the directory.
    pub former: &'a Database,
}

#[boxed]
impl DirectoryMerger<'_> {
    fn addresses(&self) -> Addresses<'_> {
        Addresses { directory: self.directory, former: self.former }
    }

    fn deleted(&self) -> Deleted<'_> {
        Deleted { directory: self.directory, former: self.former }
    }

    /// Reads a value in the former region, or else here.
    async fn value(&self, key: Bytes) -> Result<Option<Bytes>> {
        match self.former.begin().get_snapshot(&key).await? {
            None => self.directory.shared.database.begin().get_snapshot(&key).await,
            value => Ok(value),
        }
    }

    /// Returns what a report calls an account.
    pub async fn owner(&self, id: AccountId) -> Result<String> {
        let record =
            self.value(keys::account(id)).await?.map(|value| AccountRecord::decode(&value)).transpose()?;
        Ok(record.map_or_else(|| format!("the deleted account {id}"), |record| record.address.to_string()))
    }

    async fn domain(&self, id: DomainId) -> Result<String> {
        let record =
            self.value(keys::domain(id)).await?.map(|value| DomainRecord::decode(&value)).transpose()?;
        Ok(record
            .map_or_else(|| "a deleted domain".to_owned(), |record| Domain::from(record).name.to_string()))
    }

    /// An account that only the former region has created needs no line once it was created here too, unless it
    /// may log in only here.
    async fn describe_account(&self, change: &Change) -> Result<Option<String>> {
        let account = Account::from(AccountRecord::decode(change.value())?);
        if change.here.is_none()
            && let Some(other) = self.directory.account_by_address(&account.address).await?
            && address_in(self.former, other.id).await?.is_none()
            && (account.may_log_in() || !other.may_log_in())
        {
            return Ok(None);
        }
        let kind = if account.enabled || !change.is_creation() { "account" } else { "suspended account" };
        Ok(Some(format!("{kind} {}", account.address)))
    }

    /// The record of an account that both regions have needs no line: the account's own record has it.
    async fn describe_closed(&self, change: &Change) -> Result<Option<String>> {
        let account = Account::from(AccountRecord::decode(change.value())?);
        let is_open = self.value(keys::account(account.id)).await?.is_some();
        let is_merged = change.is_creation()
            && self.directory.restorable_account(&account.address, Some(account.id)).await.is_ok();
        Ok((!is_open && !is_merged).then(|| format!("deleted account {}", account.address)))
    }

    async fn describe_member(&self, change: &Change) -> Result<Option<String>> {
        if self.addresses().is_renamed_member(change).await? {
            return Ok(None);
        }
        let mut key = after_kind(&change.key)?;
        let group = keys::group(DomainId(key.u64()?), key.u64()?);
        let group = GroupRecord::decode(&self.value(group).await?.unwrap_or_default())?;
        let member = GroupMember::from(GroupMemberRecord::decode(change.value())?);
        Ok(Some(format!("member {} of {}", member.address, AddressGroup::from(group).address)))
    }

    /// Names a record whose key begins with the id of an account or a domain.
    async fn describe_owned(&self, kind: MergedAs, change: &Change) -> Result<String> {
        let mut key = after_kind(&change.key)?;
        let id = key.u64()?;
        let value = change.value();
        let what = match kind {
            MergedAs::Script | MergedAs::DomainScript => format!("script {:?} of", key.text()?),
            MergedAs::ActiveScript | MergedAs::ActiveDomainScript => {
                "choice of the active script of".to_owned()
            }
            MergedAs::AppPassword => {
                format!("app password {:?} of", AppPassword::from(AppPasswordRecord::decode(value)?).name)
            }
            MergedAs::ApiToken => format!("API token {:?} of", ApiToken::decode(value)?.name),
            MergedAs::Role => "role of".to_owned(),
            MergedAs::SecondFactor => "second factor of".to_owned(),
            _ => match AddressRecord::decode(value)? {
                AddressRecord::Relayed => format!("relay recipient {} in", key.text()?),
                _ => return Ok(format!("alias {}@{}", key.text()?, self.domain(DomainId(id)).await?)),
            },
        };
        let owner = match kind {
            MergedAs::DomainScript | MergedAs::ActiveDomainScript | MergedAs::Address => {
                self.domain(DomainId(id)).await?
            }
            _ => self.owner(AccountId(id)).await?,
        };
        Ok(format!("{what} {owner}"))
    }
}

fn account_of(change: &Change) -> Result<AccountId> {
    after_kind(&change.key)?.u64().map(AccountId)
}

fn credential_of(change: &Change) -> Result<[u8; 16]> {
    let mut key = after_kind(&change.key)?;
    key.u64()?;
    key.fixed()
}

#[async_trait]
impl Merger for DirectoryMerger<'_> {
    async fn apply(&self, change: &Change) -> Result<()> {
        let directory = self.directory;
        let is_revoked = change.is_deletion() && change.here.is_some();
        match keys::merged_as(&change.key) {
            MergedAs::Account => apply_account(directory, self.former, change).await,
            MergedAs::Domain => apply_domain(directory, change).await,
            MergedAs::Link => apply_link(directory, change).await,
            MergedAs::Scim => apply_scim(directory, self.former, change).await,
            MergedAs::Address => self.addresses().apply_alias(change).await,
            MergedAs::Group => self.addresses().apply_group(change).await,
            MergedAs::GroupMember => self.addresses().apply_member(change).await,
            MergedAs::Role => apply_role(directory, account_of(change)?, change).await,
            MergedAs::SecondFactor => apply_second_factor(directory, account_of(change)?, change).await,
            MergedAs::WebSession | MergedAs::SecretLink => apply_session(directory, change).await,
            MergedAs::AppPassword if is_revoked => {
                directory.delete_app_password(account_of(change)?, credential_of(change)?).await
            }
            MergedAs::ApiToken if is_revoked => {
                directory.delete_api_token(account_of(change)?, credential_of(change)?).await
            }
            MergedAs::ApiToken => apply_token_limit(directory, change).await,
            _ => Ok(()),
        }
    }

    async fn retained(&self, key: &Bytes) -> Result<Option<Bytes>> {
        if keys::merged_as(key) != MergedAs::Account {
            return Ok(None);
        }
        let database = &self.directory.shared.database;
        let id = AccountId(after_kind(key)?.u64()?);
        let Some(key) = closed::key_of(database, id).await? else { return Ok(None) };
        database.begin().get_snapshot(&key).await
    }

    async fn apply_first(&self, baseline: &Baseline) -> Result<()> {
        self.deleted().restrict_accounts(baseline).await
    }

    async fn apply_last(&self) -> Result<()> {
        self.deleted().restrict_places().await
    }

    async fn describe(&self, change: &Change) -> Result<Option<String>> {
        let value = change.value();
        Ok(Some(match keys::merged_as(&change.key) {
            MergedAs::Account => return self.describe_account(change).await,
            MergedAs::ClosedAccount => return self.describe_closed(change).await,
            MergedAs::GroupMember => return self.describe_member(change).await,
            MergedAs::Derived | MergedAs::WebSession | MergedAs::SecretLink => return Ok(None),
            MergedAs::Domain => format!("domain {}", Domain::from(DomainRecord::decode(value)?).name),
            MergedAs::Name => format!("alias domain {}", keys::read_name(&change.key)?),
            MergedAs::Group => format!("group {}", AddressGroup::from(GroupRecord::decode(value)?).address),
            MergedAs::Settings => "default domain and postmaster".to_owned(),
            MergedAs::Link => {
                let link = Link::decode(value)?;
                format!("entry {:?} of the source {}", link.id, link.source)
            }
            MergedAs::Scim => {
                let (domain, what) = describe_scim(change)?;
                format!("{what} in {}", self.domain(domain).await?)
            }
            MergedAs::Unknown => format!("record {}", change.key.escape_ascii()),
            kind => self.describe_owned(kind, change).await?,
        }))
    }
}
