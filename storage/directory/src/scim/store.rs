//! Stores, finds and lists the SCIM resources of a domain.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{DataFormat, Database, KeyRange, KeyWriter, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, OperationId, Result, boxed};

use super::layout::{Layout, last_id, number, with_id};
use super::model::{Endpoint, ScimId, ScimKind, ScimResource};
use crate::keys;
use crate::store::Directory;

/// The SCIM resources of one domain.
pub struct ScimStore {
    pub(super) database: Database,
    pub(super) layout: Layout,
}

impl Directory {
    /// Returns the users and groups that the provider of a domain has sent by SCIM.
    pub fn scim(&self, domain: DomainId) -> ScimStore {
        ScimStore { database: self.shared.database.clone(), layout: Layout(domain) }
    }
}

#[boxed]
impl ScimStore {
    /// Returns the resources that exist among `ids`, in that order.
    pub async fn get(&self, kind: ScimKind, ids: &[ScimId]) -> Result<Vec<ScimResource>> {
        let keys: Vec<Bytes> = ids.iter().map(|id| self.layout.resource(kind, *id)).collect();
        let values = self.database.begin().get_many(&keys, true).await?;
        values.iter().flatten().map(|value| ScimResource::decode(value)).collect()
    }

    /// Returns up to `limit` resources that have the term.
    pub async fn find(&self, kind: ScimKind, term: &str, limit: usize) -> Result<Vec<ScimId>> {
        ids(&mut self.database.begin(), self.layout.term(kind, term), Some(limit)).await
    }

    /// Returns the number of resources, and `limit` of them after the first `offset`, in the order of their ids.
    /// It reads at most one in 256 of the ids that it skips.
    pub async fn list(&self, kind: ScimKind, offset: u64, limit: usize) -> Result<(u64, Vec<ScimId>)> {
        let mut tx = self.database.begin();
        let mut total = 0;
        let mut start = None;
        for (key, value) in tx.range(self.layout.counts(kind), RangeOptions::SNAPSHOT).collect().await? {
            let count = number(&value, 0)?;
            if (total..total + count).contains(&offset) {
                start = key.last().map(|octet| (*octet, (offset - total) as usize));
            }
            total += count;
        }
        let Some((octet, skipped)) = start.filter(|_| limit > 0) else { return Ok((total, Vec::new())) };
        let options = RangeOptions { limit: Some(skipped + limit), ..RangeOptions::SNAPSHOT };
        let pairs = tx.range(self.layout.order_from(kind, octet), options).collect().await?;
        Ok((total, pairs.iter().skip(skipped).map(|(key, _)| last_id(key)).collect::<Result<_>>()?))
    }

    /// Stores a resource, and returns it as stored. Fails with `Changed` if it was stored or deleted since it
    /// was read, and with `Exists` if another resource has its first term.
    pub async fn put(&self, kind: ScimKind, resource: ScimResource) -> Result<ScimResource> {
        let layout = self.layout;
        let id = resource.id;
        let stored = resource.next_revision();
        let write = self.database.run_once(OperationId::random(), async |tx| {
            check_writable(tx, layout).await?;
            let before = resource_in(tx, layout, kind, id).await?;
            if before.as_ref().map_or(0, |before| before.revision) + 1 != stored.revision {
                return Err(Error::Changed("the resource".into()));
            }
            if let Some(term) = stored.terms.first()
                && ids(tx, layout.term(kind, term), Some(2)).await?.iter().any(|other| *other != id)
            {
                return Err(Error::Exists(term.clone().into()));
            }
            match &before {
                Some(before) => unindex(tx, layout, kind, before),
                None => add_to_count(tx, layout.count(kind, id), 1).await?,
            }
            stored.terms.iter().for_each(|term| tx.set(with_id(layout.term(kind, term), id), Bytes::new()));
            if let Some(account) = stored.account {
                let value = [&layout.0.0.to_be_bytes()[..], &id.0[..]].concat();
                tx.set(keys::scim_user_of(AccountId(account)), value);
            }
            tx.set(layout.order(kind, id), Bytes::new());
            tx.set(layout.resource(kind, id), stored.encode());
            Ok(())
        });
        write.await?;
        Ok(stored)
    }

    /// Deletes a resource, if it exists. A user leaves its groups. Remove a group's members first.
    pub async fn delete(&self, kind: ScimKind, id: ScimId) -> Result<()> {
        let layout = self.layout;
        let delete =
            self.database.run_idempotent(async |tx| match resource_in(tx, layout, kind, id).await? {
                Some(resource) => remove(tx, layout, kind, &resource).await,
                None => Ok(()),
            });
        delete.await
    }

    /// Returns the other domains in which the provider has had addresses.
    pub async fn other_domains(&self) -> Result<Vec<DomainId>> {
        let endpoint = endpoint_in(&mut self.database.begin(), self.layout).await?;
        Ok(endpoint.domains.into_iter().map(DomainId).collect())
    }

    /// Adds to [`Self::other_domains`].
    pub async fn add_domain(&self, domain: DomainId) -> Result<()> {
        let layout = self.layout;
        let add = self.database.run_idempotent(async |tx| {
            check_writable(tx, layout).await?;
            let mut endpoint = endpoint_in(tx, layout).await?;
            if endpoint.domains.insert(domain.0) {
                tx.set(layout.endpoint(), endpoint.encode());
            }
            Ok(())
        });
        add.await
    }
}

/// Deletes the user of an account that is deleted for good.
pub(crate) async fn erase_user_of(tx: &mut Transaction, account: AccountId) -> Result<()> {
    let key = keys::scim_user_of(account);
    let Some(value) = tx.get(&key).await? else { return Ok(()) };
    tx.clear(key);
    let layout = Layout(DomainId(number(&value, 0)?));
    tx.clear(layout.held(account));
    match resource_in(tx, layout, ScimKind::User, last_id(&value)?).await? {
        Some(user) if user.account == Some(account.0) => remove(tx, layout, ScimKind::User, &user).await,
        _ => Ok(()),
    }
}

/// Gives the user of a deleted account the account that replaces it, so that the user outlasts the purge.
pub(crate) async fn move_user(tx: &mut Transaction, from: AccountId, to: AccountId) -> Result<()> {
    let Some(value) = tx.get(&keys::scim_user_of(from)).await? else { return Ok(()) };
    let layout = Layout(DomainId(number(&value, 0)?));
    let user = resource_in(tx, layout, ScimKind::User, last_id(&value)?).await?;
    if let Some(user) = user.filter(|user| user.account == Some(from.0)) {
        let moved = ScimResource { account: Some(to.0), ..user.next_revision() };
        tx.set(layout.resource(ScimKind::User, moved.id), moved.encode());
        tx.set(keys::scim_user_of(to), value);
    }
    Ok(())
}

/// Fails if the domain has been deleted, or if a node would leave the keys behind when it deletes the domain.
pub(super) async fn check_writable(tx: &mut Transaction, layout: Layout) -> Result<()> {
    if !tx.may_write(DataFormat::SCIM) {
        return Err(Error::Invalid("SCIM is not available until all nodes run this release".into()));
    }
    tx.get(&keys::domain(layout.0)).await?.map(drop).ok_or_else(|| Error::NotFound("the domain".into()))
}

pub(super) async fn endpoint_in(tx: &mut Transaction, layout: Layout) -> Result<Endpoint> {
    tx.get(&layout.endpoint())
        .await?
        .map_or_else(|| Ok(Endpoint::default()), |value| Endpoint::decode(&value))
}

/// Returns the ids at the end of the keys with a prefix.
pub(super) async fn ids(
    tx: &mut Transaction,
    prefix: KeyWriter,
    limit: Option<usize>,
) -> Result<Vec<ScimId>> {
    let options = RangeOptions { limit, ..RangeOptions::default() };
    let pairs = tx.range(KeyRange::prefix(&prefix.finish()), options).collect().await?;
    pairs.iter().map(|(key, _)| last_id(key)).collect()
}

async fn resource_in(
    tx: &mut Transaction,
    layout: Layout,
    kind: ScimKind,
    id: ScimId,
) -> Result<Option<ScimResource>> {
    tx.get(&layout.resource(kind, id)).await?.map(|value| ScimResource::decode(&value)).transpose()
}

async fn remove(tx: &mut Transaction, layout: Layout, kind: ScimKind, resource: &ScimResource) -> Result<()> {
    let id = resource.id;
    unindex(tx, layout, kind, resource);
    tx.clear(layout.resource(kind, id));
    tx.clear(layout.order(kind, id));
    for group in ids(tx, layout.memberships(id), None).await? {
        tx.clear(with_id(layout.members(group), id));
        tx.clear(with_id(layout.memberships(id), group));
    }
    for user in ids(tx, layout.members(id), None).await? {
        tx.clear(with_id(layout.members(id), user));
        tx.clear(with_id(layout.memberships(user), id));
    }
    add_to_count(tx, layout.count(kind, id), -1).await
}

fn unindex(tx: &mut Transaction, layout: Layout, kind: ScimKind, resource: &ScimResource) {
    resource.terms.iter().for_each(|term| tx.clear(with_id(layout.term(kind, term), resource.id)));
}

async fn add_to_count(tx: &mut Transaction, key: Bytes, change: i64) -> Result<()> {
    let count = tx.get(&key).await?.map_or(Ok(0), |value| number(&value, 0))?;
    match count.saturating_add_signed(change) {
        0 => tx.clear(key),
        count => tx.set(key, count.to_be_bytes().to_vec()),
    }
    Ok(())
}
