//! Roles of administrators: what an account may change apart from its own settings.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use sterna_storage_kv::RangeOptions;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, DomainId, Result, Timestamp, boxed};

use crate::keys;
use crate::revision;
use crate::revision::Revised;
use crate::store::{DIRECTORY_PAGE_ITEMS, Directory};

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

    /// Returns the role that allows only what both roles allow.
    pub fn intersection(&self, other: &Self) -> Self {
        let all = self.domains.union(&other.domains).copied();
        let domains = all.filter(|id| self.administers(Some(*id)) && other.administers(Some(*id))).collect();
        Self {
            server: self.server && other.server,
            domains,
            mail_access: self.mail_access && other.mail_access,
        }
    }

    /// Returns whether the role administers a domain, or for `None` the whole server.
    pub fn administers(&self, scope: Option<DomainId>) -> bool {
        self.server || scope.is_some_and(|domain| self.domains.contains(&domain))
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
    /// When each provider last named the groups of its part, by the wall clock. Earlier releases store no time.
    pub confirmed: BTreeMap<String, Timestamp>,
    /// The ids that [`Self::grant`] returns. A domain without an entry has the id of the server; the default is 0.
    grants: BTreeMap<Option<DomainId>, u64>,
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

    /// Returns the id of the right to administer a domain, or for `None` the whole server, if the account has that
    /// right. The id stays the same until the account loses the right, and is another if it gets the right again.
    pub fn grant(&self, scope: Option<DomainId>) -> Option<u64> {
        self.combined().administers(scope).then(|| self.grant_id(scope))
    }

    fn grant_id(&self, scope: Option<DomainId>) -> u64 {
        self.grants.get(&scope).or(self.grants.get(&None)).copied().unwrap_or(0)
    }

    /// Replaces the part of a provider, or else the manual part. Returns the old part.
    pub(crate) fn replace(&mut self, provider: Option<&str>, role: AdminRole) -> AdminRole {
        let before = self.combined();
        let old = match provider {
            Some(id) if role.is_any() => {
                self.confirmed.insert(id.to_owned(), Timestamp::now());
                self.providers.insert(id.to_owned(), role).unwrap_or_default()
            }
            Some(id) => {
                self.confirmed.remove(id);
                self.providers.remove(id).unwrap_or_default()
            }
            None => std::mem::replace(&mut self.manual, role),
        };
        self.renew_grants(&before);
        old
    }

    /// Keeps the ids of the rights that `before` had too, and gives the others a new one.
    fn renew_grants(&mut self, before: &AdminRole) {
        let after = self.combined();
        let fresh = rand::random::<u64>().max(1);
        let id_of = |scope| if before.administers(scope) { self.grant_id(scope) } else { fresh };
        let of_server = after.server.then(|| id_of(None));
        let named = before.domains.union(&after.domains).map(|domain| Some(*domain));
        let scopes = named.chain(self.grants.keys().copied()).filter(|scope| after.administers(*scope));
        let mut grants: BTreeMap<_, _> = scopes.map(|scope| (scope, id_of(scope))).collect();
        grants.retain(|_, id| Some(*id) != of_server);
        grants.extend(of_server.map(|id| (None, id)));
        self.grants = grants;
    }
}

/// Stored form of a role: `server`, `domains` and `mail_access`. It is stored inside records, so it must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredRole(bool, Vec<u64>, bool);

impl From<&AdminRole> for StoredRole {
    fn from(role: &AdminRole) -> Self {
        Self(role.server, role.domains.iter().map(|id| id.0).collect(), role.mail_access)
    }
}

impl From<&StoredRole> for AdminRole {
    fn from(StoredRole(server, domains, mail_access): &StoredRole) -> Self {
        Self {
            server: *server,
            domains: domains.iter().copied().map(DomainId).collect(),
            mail_access: *mail_access,
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct AdminRoleRecord {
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
    parts: Option<(StoredRole, Vec<(String, StoredRole)>)>,
    #[serde(default)]
    confirmed: Vec<(String, Timestamp)>,
    /// An older release drops the field when it changes the role, which stops the account's newer webhooks.
    #[serde(default)]
    grants: Vec<(Option<u64>, u64)>,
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
    pub(crate) fn new(account: AccountId, parts: &RoleParts) -> Self {
        let StoredRole(server, domains, mail_access) = StoredRole::from(&parts.combined());
        let providers: Vec<_> =
            parts.providers.iter().map(|(id, role)| (id.clone(), StoredRole::from(role))).collect();
        Self {
            account: account.0,
            server,
            domains,
            lacks_mail_access: !mail_access,
            parts: (!providers.is_empty()).then(|| (StoredRole::from(&parts.manual), providers)),
            confirmed: parts.confirmed.clone().into_iter().collect(),
            grants: parts.grants.iter().map(|(scope, id)| (scope.map(|domain| domain.0), *id)).collect(),
        }
    }
}

pub(crate) fn decode_parts(value: Option<&[u8]>) -> Result<RoleParts> {
    let Some(value) = value else { return Ok(RoleParts::default()) };
    let mut record = AdminRoleRecord::decode(value)?;
    let confirmed = record.confirmed.iter().cloned().collect();
    let grants = record.grants.iter().map(|(scope, id)| (scope.map(DomainId), *id)).collect();
    let (manual, providers) = match record.parts.take() {
        Some((manual, providers)) => (
            AdminRole::from(&manual),
            providers.into_iter().map(|(id, part)| (id, AdminRole::from(&part))).collect(),
        ),
        None => (AdminRole::from(record), BTreeMap::new()),
    };
    Ok(RoleParts { manual, providers, confirmed, grants })
}

#[boxed]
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
    fn grant_lasts_as_long_as_its_right() {
        let of = |ids: &[u64]| AdminRole {
            domains: ids.iter().copied().map(DomainId).collect(),
            ..AdminRole::default()
        };
        let one = Some(DomainId(1));
        // As an earlier release has stored it.
        let mut parts = RoleParts { manual: of(&[1]), ..RoleParts::default() };
        for role in [of(&[1, 2]), AdminRole { server: true, ..AdminRole::default() }, of(&[1])] {
            parts.replace(None, role);
            parts =
                decode_parts(Some(&AdminRoleRecord::new(AccountId(7), &parts).encode()[..])).expect("valid");
            assert_eq!(parts.grant(one), Some(0));
        }
        parts.replace(None, of(&[2]));
        assert_eq!((parts.grant(one), parts.grant(None)), (None, None));
        parts.replace(Some("provider"), of(&[1]));
        assert!(parts.grant(one).is_some_and(|id| id != 0));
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
