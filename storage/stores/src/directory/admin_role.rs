//! Roles of administrators: what an account may change apart from its own settings.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{DataFormat, RangeOptions};
use sterna_storage_types::{AccountId, DomainId, Error, Result};

use super::account::check_exists;
use super::change_log::mark_changed;
use super::keys;
use super::revision::{self, Revised};
use super::store::{DIRECTORY_PAGE_ITEMS, Directory, encode_bounded};

/// Maximum domains that one account administers. An account that must administer more can be made an
/// administrator of the whole server.
const ROLE_DOMAINS: usize = 1000;

/// What an account may administer; by default nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AdminRole {
    /// Whether the account may administer the whole server.
    pub server: bool,
    /// The domains that the account may administer. The set may include deleted domains, which is harmless
    /// because ids are not reused.
    pub domains: BTreeSet<DomainId>,
    /// Whether the account may make changes that give it access to the mail of other accounts, such as
    /// setting their passwords.
    pub mail_access: bool,
}

impl AdminRole {
    /// Returns whether this role allows everything that `other` allows.
    pub fn covers(&self, other: &Self) -> bool {
        let has_domains = self.server || (!other.server && self.domains.is_superset(&other.domains));
        has_domains && (self.mail_access || !(other.mail_access && other.is_any()))
    }

    /// Returns whether the role allows anything.
    pub fn is_any(&self) -> bool {
        self.server || !self.domains.is_empty()
    }

    /// Returns the role that administers everything that one of `roles` does. It has `mail_access` only if
    /// those with that right cover all of it, so that no combination grants more than its parts.
    pub fn union<'r>(roles: impl IntoIterator<Item = &'r Self>) -> Self {
        let mut all = Self::default();
        let mut with_access = Self::default();
        for role in roles {
            all.add_scope(role);
            if role.mail_access {
                with_access.add_scope(role);
            }
        }
        Self { mail_access: all.is_any() && with_access.covers(&all), ..all }
    }

    fn add_scope(&mut self, other: &Self) {
        self.server |= other.server;
        self.domains.extend(&other.domains);
    }
}

impl Revised for AdminRole {
    fn revision(&self) -> String {
        // A role that allows nothing is not stored, so its `mail_access` does not count.
        let mut content = vec![u8::from(self.server), u8::from(self.mail_access && self.is_any())];
        content.extend(self.domains.iter().flat_map(|id| id.0.to_be_bytes()));
        revision::of_octets(&content)
    }
}

/// The role of an account, by origin.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RoleParts {
    /// What an administrator has granted.
    pub manual: AdminRole,
    /// What the account's groups granted at its last login at each identity provider, by the provider's id. Has
    /// no empty roles.
    pub providers: BTreeMap<String, AdminRole>,
}

impl RoleParts {
    /// Returns the role that all parts give together.
    pub fn combined(&self) -> AdminRole {
        AdminRole::union(std::iter::once(&self.manual).chain(self.providers.values()))
    }

    /// Returns the role that all providers give together.
    pub fn of_providers(&self) -> AdminRole {
        AdminRole::union(self.providers.values())
    }

    /// Returns the role of a credential from `provider`, which gets nothing from other providers. Without a
    /// provider, all parts count.
    pub fn through(&self, provider: Option<&str>) -> AdminRole {
        match provider {
            Some(id) => AdminRole::union(std::iter::once(&self.manual).chain(self.providers.get(id))),
            None => self.combined(),
        }
    }

    /// Replaces the part of a provider, or else the manual part. Returns the old part.
    fn replace(&mut self, provider: Option<&str>, role: AdminRole) -> AdminRole {
        match provider {
            Some(id) if role.is_any() => self.providers.insert(id.to_owned(), role).unwrap_or_default(),
            Some(id) => self.providers.remove(id).unwrap_or_default(),
            None => std::mem::replace(&mut self.manual, role),
        }
    }
}

/// Stored form of one part of a role: `server`, `domains` and `mail_access`.
type StoredPart = (bool, Vec<u64>, bool);

#[derive(Serialize, Deserialize)]
pub(super) struct AdminRoleRecord {
    account: u64,
    server: bool,
    domains: Vec<u64>,
    /// Negation of `mail_access`. Roles written by earlier releases lack this field. It then defaults to
    /// `false`, so those roles keep their access to mail.
    #[serde(default)]
    lacks_mail_access: bool,
    /// The manual part and each provider's part, if there is one of the latter. The fields above are their
    /// union.
    #[serde(default)]
    parts: Option<(StoredPart, Vec<(String, StoredPart)>)>,
}

impl Record for AdminRoleRecord {
    const VERSION: u8 = 1;
}

impl From<AdminRoleRecord> for AdminRole {
    fn from(record: AdminRoleRecord) -> Self {
        let domains = record.domains.into_iter().map(DomainId).collect();
        Self { server: record.server, domains, mail_access: !record.lacks_mail_access }
    }
}

impl AdminRoleRecord {
    fn new(account: AccountId, parts: &RoleParts) -> Self {
        let stored = |role: &AdminRole| -> StoredPart {
            (role.server, role.domains.iter().map(|id| id.0).collect(), role.mail_access)
        };
        let (server, domains, mail_access) = stored(&parts.combined());
        let providers: Vec<_> = parts.providers.iter().map(|(id, role)| (id.clone(), stored(role))).collect();
        let parts = (!providers.is_empty()).then(|| (stored(&parts.manual), providers));
        Self { account: account.0, server, domains, lacks_mail_access: !mail_access, parts }
    }
}

fn decode_parts(value: Option<&[u8]>) -> Result<RoleParts> {
    let Some(value) = value else { return Ok(RoleParts::default()) };
    let role = |(server, domains, mail_access): StoredPart| AdminRole {
        server,
        domains: domains.into_iter().map(DomainId).collect(),
        mail_access,
    };
    let mut record = AdminRoleRecord::decode(value)?;
    Ok(match record.parts.take() {
        Some((manual, providers)) => RoleParts {
            manual: role(manual),
            providers: providers.into_iter().map(|(id, part)| (id, role(part))).collect(),
        },
        None => RoleParts { manual: record.into(), providers: BTreeMap::new() },
    })
}

impl Directory {
    /// Returns the role of an account. While the directory database is unavailable, the role is read from the
    /// local replica, which may be out of date.
    pub async fn admin_role(&self, account: AccountId) -> Result<AdminRole> {
        match self.uncached_source().value(&keys::admin_role(account)).await? {
            Some(value) => Ok(AdminRoleRecord::decode(&value)?.into()),
            None => Ok(AdminRole::default()),
        }
    }

    /// Returns the role of an account without the domains that have been deleted.
    pub async fn effective_admin_role(&self, account: AccountId) -> Result<AdminRole> {
        let mut role = self.admin_role(account).await?;
        for id in role.domains.clone() {
            if self.domain_by_id(id).await?.is_none() {
                role.domains.remove(&id);
            }
        }
        Ok(role)
    }

    /// Like [`Self::admin_role`], but keeps the parts of the role apart.
    pub async fn admin_role_parts(&self, account: AccountId) -> Result<RoleParts> {
        decode_parts(self.uncached_source().value(&keys::admin_role(account)).await?.as_deref())
    }

    /// Replaces the manual part of an account's role. The new role applies from the next request on, on every
    /// node. Can fail with `NotFound` or `TooLarge`.
    pub async fn set_admin_role(&self, account: AccountId, role: &AdminRole) -> Result<()> {
        self.set_role_part(account, None, role).await.map(drop)
    }

    /// Like [`Self::set_admin_role`], for the part that comes from the identity provider with this id. Returns
    /// `false` and stores nothing until all nodes read [`DataFormat::PROVIDER_ROLES`].
    pub async fn set_provider_role(
        &self,
        account: AccountId,
        provider: &str,
        role: &AdminRole,
    ) -> Result<bool> {
        self.set_role_part(account, Some(provider), role).await
    }

    async fn set_role_part(
        &self,
        account: AccountId,
        provider: Option<&str>,
        role: &AdminRole,
    ) -> Result<bool> {
        if role.domains.len() > ROLE_DOMAINS {
            let text = format!("{} domains, at most {}", role.domains.len(), ROLE_DOMAINS);
            return Err(Error::TooLarge(text.into()));
        }
        let write = self.shared.database.run_idempotent(async |tx| {
            check_exists(tx, account).await?;
            let mut parts = decode_parts(tx.get(&keys::admin_role(account)).await?.as_deref())?;
            // Nodes of earlier releases would take the union for a manual role.
            let is_first = provider.is_some() && role.is_any() && parts.providers.is_empty();
            if is_first && !tx.may_write(DataFormat::PROVIDER_ROLES) {
                return Ok(false);
            }
            let before = parts.replace(provider, role.clone());
            // A retry after an unknown result may find the new role.
            if before.revision() != role.revision() {
                self.precondition.check("the role", &before)?;
            }
            // Whoever has created the link may lack the new rights.
            if !before.covers(role) {
                tx.clear(keys::password_link(account));
            }
            match parts.combined().is_any() {
                true => {
                    tx.set(keys::admin_role(account), encode_bounded(&AdminRoleRecord::new(account, &parts))?)
                }
                false => tx.clear(keys::admin_role(account)),
            }
            mark_changed(tx, account);
            Ok(true)
        });
        write.await
    }

    /// Lists the accounts with a role, lowest id first, starting after `after`.
    pub async fn admin_roles(
        &self,
        after: Option<AccountId>,
        limit: usize,
    ) -> Result<Vec<(AccountId, AdminRole)>> {
        let limit = Some(limit.clamp(1, DIRECTORY_PAGE_ITEMS));
        let mut tx = self.shared.database.begin();
        let options = RangeOptions { limit, snapshot: true, ..RangeOptions::default() };
        let entries = tx.range(keys::admin_roles(after), options).collect().await?;
        let read = |value: &bytes::Bytes| {
            let record = AdminRoleRecord::decode(value)?;
            Ok((AccountId(record.account), record.into()))
        };
        entries.iter().map(|(_, value)| read(value)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_of_earlier_release_has_mail_access() {
        // The octets are: record version 1, account 7, `server` false, and a list with the one domain 3.
        let role = AdminRole::from(AdminRoleRecord::decode(&[1, 7, 0, 1, 3]).expect("valid"));
        assert_eq!(role, AdminRole { server: false, domains: [DomainId(3)].into(), mail_access: true });
    }

    #[test]
    fn union_spreads_no_mail_access() {
        let domain = AdminRole { server: false, domains: [DomainId(3)].into(), mail_access: true };
        let server = AdminRole { server: true, ..AdminRole::default() };
        assert_eq!(AdminRole::union([&domain, &AdminRole::default()]), domain);
        let both = AdminRole::union([&domain, &server]);
        assert!(both.server && !both.mail_access);
        assert!(AdminRole::union([&AdminRole { mail_access: true, ..server.clone() }, &server]).mail_access);
    }
}
