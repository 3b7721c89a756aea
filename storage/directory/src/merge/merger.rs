//! Passes each changed record of the directory to the code for its kind, and names it in a report.

use bytes::Bytes;
use sterna_storage_kv::Database;
use sterna_storage_kv::merge::ComparedRange;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::{Change, Merger};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{OwnerKind, Tables};
use sterna_storage_types::{AccountId, DomainId, Result, boxed};

use super::accounts::{apply_account, apply_domain, apply_link};
use super::addresses::{Addresses, address_in};
use super::credentials::{
    apply_recovery_address, apply_role, apply_second_factor, apply_session, apply_token_limit,
};
use super::deleted::Deleted;
use crate::accounts::rehash::form_of;
use crate::lifecycle::closed;
use crate::model::{Account, Domain, RoleParts};
use crate::records::{
    AccountRecord, AddressRecord, AdminRoleRecord, ApiToken, AppPasswordRecord, DomainRecord,
    GroupMemberRecord, GroupRecord, Link, ScriptRecord,
};
use crate::scim::{apply_scim, describe_scim};
use crate::store::Directory;
use crate::tables::{
    ACCOUNTS, ACTIVE_ACCOUNT_SCRIPTS, ACTIVE_DOMAIN_SCRIPTS, ADDRESSES, ADMIN_ROLES, API_TOKEN_HASHES,
    APP_PASSWORD_HASHES, BROWSER_SESSIONS, DOMAIN_LOGOS, DOMAIN_NAMES, DOMAINS, GROUP_MEMBERSHIPS, GROUPS,
    LINKS, LOGIN_LINKS, PASSWORD_LINKS, RECOVERY_ADDRESSES, RESTORABLE_ACCOUNTS, SCIM_MEMBERS,
    SCIM_RESOURCES, SCRIPTS_OF_ACCOUNTS, SCRIPTS_OF_DOMAINS, SECOND_FACTORS, SETTINGS, TABLES,
};

/// The tables that have keys among those of the directory.
static COMPARED: Tables = Tables::Joined(&[&TABLES, &sterna_storage_kv::TABLES]);

/// The keys of the directory. Their order puts the accounts before all that follows them.
pub const DIRECTORY_RANGE: ComparedRange =
    ComparedRange { role: DatabaseRole::Config, prefix: b"d", read: |key, value| COMPARED.facts(key, value) };

/// The part of the directory in a merge.
pub struct DirectoryMerger<'a> {
    /// The directory of this installation.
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
            self.value(ACCOUNTS.key(id)).await?.map(|value| AccountRecord::decode(&value)).transpose()?;
        Ok(record.map_or_else(|| format!("the deleted account {id}"), |record| record.address.to_string()))
    }

    /// Returns the domain of an open account that has the same access in both regions. Otherwise one of them may have
    /// ended what the account has granted or received, and a merge must not add such a grant (invariant I13).
    pub async fn undisturbed_domain(&self, id: AccountId) -> Result<Option<DomainId>> {
        let here = ACCOUNTS.at(id).get_snapshot(&mut self.directory.shared.database.begin()).await?;
        let former = ACCOUNTS.at(id).get_snapshot(&mut self.former.begin()).await?;
        let (Some(here), Some(former)) = (here.map(Account::from), former.map(Account::from)) else {
            return Ok(None);
        };
        let access =
            |one: &Account| (one.domain, form_of(one), one.withdrawn, one.enabled, one.shared, one.has_left);
        let is_same =
            access(&here) == access(&former) && !here.has_shares_to_pause && !former.has_shares_to_pause;
        Ok(is_same.then_some(here.domain))
    }

    /// Returns whether only the former region has the account, not even as a deleted one here. Its settings then need no
    /// lines: the account has one, and the merge that follows its creation here names what it does not copy.
    pub async fn is_only_in_former(&self, id: AccountId) -> Result<bool> {
        let here = &self.directory.shared.database;
        Ok(address_in(here, id).await?.is_none()
            && address_in(self.former, id).await?.is_some()
            && closed::key_of(here, id).await?.is_none())
    }

    async fn domain(&self, id: DomainId) -> Result<String> {
        let record =
            self.value(DOMAINS.key(id)).await?.map(|value| DomainRecord::decode(&value)).transpose()?;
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
        let is_open = self.value(ACCOUNTS.key(account.id)).await?.is_some();
        let is_merged = change.is_creation()
            && self.directory.restorable_account(&account.address, Some(account.id)).await.is_ok();
        Ok((!is_open && !is_merged).then(|| format!("deleted account {}", account.address)))
    }

    async fn describe_member(&self, change: &Change) -> Result<Option<String>> {
        if self.addresses().is_renamed_member(change).await? {
            return Ok(None);
        }
        let (domain, group, _) = GROUP_MEMBERSHIPS.parse(&change.key)?;
        let group = GroupRecord::decode(&self.value(GROUPS.key(domain, group)).await?.unwrap_or_default())?;
        let member = GroupMemberRecord::decode(change.value())?;
        Ok(Some(format!("member {} of {}", member.address, group.address)))
    }

    /// Names a record that belongs to an account or a domain.
    async fn describe_owned(&self, change: &Change) -> Result<String> {
        let Change { key, .. } = change;
        let value = change.value();
        let unknown = || format!("record {}", key.escape_ascii());
        let Some(table) = TABLES.find(key) else { return Ok(unknown()) };
        let Some(id) = table.owner_of(key) else { return Ok(unknown()) };
        let owner = match table.owner {
            OwnerKind::Domain => self.domain(DomainId(id)).await?,
            _ => self.owner(AccountId(id)).await?,
        };
        let what = if let Ok((_, local_part)) = ADDRESSES.parse(key) {
            match AddressRecord::decode(value)? {
                AddressRecord::Relayed => format!("relay recipient {local_part} in"),
                _ => return Ok(format!("alias {local_part}@{owner}")),
            }
        } else if let Some(resource) = describe_scim(change)? {
            format!("{resource} in")
        } else if let Some(name) = name_of_part(key, value)? {
            format!("{name} of")
        } else {
            return Ok(unknown());
        };
        Ok(format!("{what} {owner}"))
    }
}

/// Returns what a report calls a script, a logo, a credential or a role.
fn name_of_part(key: &[u8], value: &[u8]) -> Result<Option<String>> {
    Ok(Some(match key {
        key if SCRIPTS_OF_ACCOUNTS.has(key) => format!("script {:?}", SCRIPTS_OF_ACCOUNTS.parse(key)?.1),
        key if SCRIPTS_OF_DOMAINS.has(key) => format!("script {:?}", SCRIPTS_OF_DOMAINS.parse(key)?.1),
        key if ACTIVE_ACCOUNT_SCRIPTS.has(key) || ACTIVE_DOMAIN_SCRIPTS.has(key) => {
            "choice of the active script".to_owned()
        }
        key if APP_PASSWORD_HASHES.has(key) => {
            format!("app password {:?}", AppPasswordRecord::decode(value)?.name)
        }
        key if API_TOKEN_HASHES.has(key) => format!("API token {:?}", ApiToken::decode(value)?.name),
        key if DOMAIN_LOGOS.has(key) => "logo".to_owned(),
        key if ADMIN_ROLES.has(key) => "role".to_owned(),
        key if SECOND_FACTORS.has(key) => "second factor".to_owned(),
        key if RECOVERY_ADDRESSES.has(key) => "recovery address".to_owned(),
        _ => return Ok(None),
    }))
}

#[boxed]
impl Merger for DirectoryMerger<'_> {
    async fn apply(&self, change: &Change) -> Result<()> {
        let directory = self.directory;
        let is_revoked = change.is_deletion() && change.here.is_some();
        match &change.key[..] {
            key if ACCOUNTS.has(key) => apply_account(directory, self.former, change).await,
            key if DOMAINS.has(key) => apply_domain(directory, change).await,
            key if LINKS.has(key) => apply_link(directory, change).await,
            key if SCIM_RESOURCES.has(key) || SCIM_MEMBERS.has(key) => {
                apply_scim(directory, self.former, change).await
            }
            key if ADDRESSES.has(key) => self.addresses().apply_alias(change).await,
            key if GROUPS.has(key) => self.addresses().apply_group(change).await,
            key if GROUP_MEMBERSHIPS.has(key) => self.addresses().apply_member(change).await,
            key if ADMIN_ROLES.has(key) => apply_role(directory, ADMIN_ROLES.parse(key)?, change).await,
            key if SECOND_FACTORS.has(key) => {
                apply_second_factor(directory, SECOND_FACTORS.parse(key)?, change).await
            }
            key if BROWSER_SESSIONS.has(key) || PASSWORD_LINKS.has(key) || LOGIN_LINKS.has(key) => {
                apply_session(directory, change).await
            }
            key if RECOVERY_ADDRESSES.has(key) => apply_recovery_address(directory, change).await,
            key if APP_PASSWORD_HASHES.has(key) && is_revoked => {
                let (account, hash) = APP_PASSWORD_HASHES.parse(key)?;
                directory.delete_app_password(account, hash).await
            }
            key if API_TOKEN_HASHES.has(key) && is_revoked => {
                let (account, hash) = API_TOKEN_HASHES.parse(key)?;
                directory.delete_api_token(account, hash).await
            }
            key if API_TOKEN_HASHES.has(key) => apply_token_limit(directory, change).await,
            _ => Ok(()),
        }
    }

    async fn retained(&self, key: &Bytes) -> Result<Option<Bytes>> {
        let database = &self.directory.shared.database;
        if let Ok((account, _)) = SCRIPTS_OF_ACCOUNTS.parse(key) {
            // A deleted script counts as empty, so that the report names an edit in the former region.
            let is_open = database.begin().get_snapshot(&ACCOUNTS.key(account)).await?.is_some();
            return Ok(is_open.then(|| ScriptRecord::default().encode()));
        }
        if let Ok(account) = ADMIN_ROLES.parse(key) {
            // So does a removed role, so that the report names the rights that have replaced it there.
            let is_open = database.begin().get_snapshot(&ACCOUNTS.key(account)).await?.is_some();
            return Ok(is_open.then(|| AdminRoleRecord::new(account, &RoleParts::default()).encode()));
        }
        let Ok(id) = ACCOUNTS.parse(key) else { return Ok(None) };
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
        let of_script = SCRIPTS_OF_ACCOUNTS.parse(&change.key).map(|(account, _)| account);
        if let Ok(account) = of_script.or_else(|_| ACTIVE_ACCOUNT_SCRIPTS.parse(&change.key))
            && self.is_only_in_former(account).await?
        {
            return Ok(None);
        }
        Ok(Some(match &change.key[..] {
            key if ACCOUNTS.has(key) => return self.describe_account(change).await,
            key if RESTORABLE_ACCOUNTS.has(key) => return self.describe_closed(change).await,
            key if GROUP_MEMBERSHIPS.has(key) => return self.describe_member(change).await,
            key if BROWSER_SESSIONS.has(key) || PASSWORD_LINKS.has(key) || LOGIN_LINKS.has(key) => {
                return Ok(None);
            }
            key if DOMAINS.has(key) => format!("domain {}", Domain::from(DomainRecord::decode(value)?).name),
            key if DOMAIN_NAMES.has(key) => format!("alias domain {}", DOMAIN_NAMES.parse(key)?),
            key if GROUPS.has(key) => format!("group {}", GroupRecord::decode(value)?.address),
            key if SETTINGS.has(key) => "default domain and postmaster".to_owned(),
            key if LINKS.has(key) => {
                let link = Link::decode(value)?;
                format!("entry {:?} of the source {}", link.id, link.source)
            }
            _ => self.describe_owned(change).await?,
        }))
    }
}
