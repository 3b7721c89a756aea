//! Links between the entries of an outside source, such as an LDAP directory, and accounts or groups. A link
//! has the source's stable id, so an entry keeps its account when its address changes.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, Pager, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, OperationId, Result, boxed};

use super::linked::{LinkKind, Linked};
use super::model::{Account, Page};
use super::store::{Directory, encode_bounded};
use crate::records::Link;
use crate::store::DIRECTORY_PAGE;
use crate::tables::{GUARDED_SOURCES, LINK_COUNTS, LINKS, LINKS_OF_GROUPS, link_of};

/// Longest id of an entry in a source, in octets. The id is part of a key.
///
/// Past the limit: an entry with a longer id is left out, and reported.
pub const LINK_ID_OCTETS: usize = 256;

/// Begins the name of the source for a domain's SCIM service. The domain follows.
pub const SCIM_SOURCE: &str = "scim:";

/// When a source has begun, which decides the default for the senders of its groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SourceAge {
    /// It has never had a link.
    Unused,
    /// It was marked by [`Directory::guard_source`] before its first link.
    Guarded,
    /// An earlier release has stored its first link.
    #[default]
    Earlier,
}

impl Link {
    pub(super) fn key(&self) -> Bytes {
        LINKS.key(&self.source, self.object.kind(), &self.id)
    }

    /// Adds `sign` to the number of the source's links, unless the entry is gone.
    fn count(&self, tx: &mut Transaction, sign: i64) {
        if !self.is_gone {
            LINK_COUNTS.at(&self.source, self.object.kind()).add(tx, sign);
        }
    }
}

#[boxed]
impl Directory {
    /// Returns the link of an entry.
    pub async fn link(&self, source: &str, kind: LinkKind, id: &str) -> Result<Option<Link>> {
        if id.len() > LINK_ID_OCTETS {
            return Ok(None);
        }
        read(&mut self.shared.database.begin(), &LINKS.key(source, kind, id)).await
    }

    /// Lists the links of a source, sorted by id, starting after the id `after`.
    pub async fn links(
        &self,
        source: &str,
        kind: LinkKind,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Page<Link>> {
        self.page(LINKS.of(source).and(kind).after(after), limit, async |_, _, value| {
            let link = Link::decode(value)?;
            Ok(Some((link.id.clone(), link)))
        })
        .await
    }

    /// Returns the link that leads to an account or group.
    pub async fn link_of(&self, object: Linked) -> Result<Option<Link>> {
        Ok(self.last_link_of(object).await?.filter(|link| link.object == object))
    }

    /// Like [`Directory::link_of`], but also returns a link that has moved on to a new account while this one
    /// was deleted.
    pub async fn last_link_of(&self, object: Linked) -> Result<Option<Link>> {
        last_link(&mut self.shared.database.begin(), object).await
    }

    /// Returns the id that the account's entry has in this source, if the source manages the account. While the
    /// directory database is unavailable, the answer comes from the local replica.
    pub async fn id_in_source(&self, account: AccountId, source: &str) -> Result<Option<String>> {
        Ok(self.link_for_login(account).await?.filter(|link| link.source == source).map(|link| link.id))
    }

    /// Like [`Directory::last_link_of`], but falls back to the local replica as [`Directory::id_in_source`] does.
    pub async fn link_for_login(&self, account: AccountId) -> Result<Option<Link>> {
        let reads = self.uncached_source();
        let Some(key) = reads.value(&link_of(Linked::Account(account)).key()).await? else { return Ok(None) };
        reads.value(&key).await?.map(|value| Link::decode(&value)).transpose()
    }

    /// Returns the number of a source's links, without those of entries that are gone.
    pub async fn count_links(&self, source: &str, kind: LinkKind) -> Result<u64> {
        let count = LINK_COUNTS.at(source, kind).get_snapshot(&mut self.shared.database.begin()).await?;
        Ok(count.unwrap_or_default().0.cast_signed().max(0).cast_unsigned())
    }

    /// Returns when a source has begun. The counts of its links stay when they have reached zero.
    pub async fn source_age(&self, source: &str) -> Result<SourceAge> {
        let found = self.shared.database.begin().get_many(&source_keys(source), true).await?;
        Ok(match found.iter().position(Option::is_some) {
            None => SourceAge::Unused,
            Some(0) => SourceAge::Guarded,
            Some(_) => SourceAge::Earlier,
        })
    }

    /// Marks an unused source, before it gets its first link.
    pub async fn guard_source(&self, source: &str) -> Result<()> {
        let mark = self.shared.database.run_idempotent(async |tx| {
            GUARDED_SOURCES.at(source).set(tx, &());
            Ok(())
        });
        mark.await
    }

    /// Deletes all that is stored about a source, so that a later source with its name is unused.
    pub async fn delete_source(&self, source: &str) -> Result<()> {
        self.release_source(source).await?;
        let delete = self.shared.database.run_idempotent(async |tx| {
            for key in source_keys(source) {
                tx.clear(key);
            }
            Ok(())
        });
        delete.await
    }

    /// Deletes the link of an account or group, which itself stays as it is.
    pub async fn release(&self, object: Linked) -> Result<()> {
        self.shared.database.run_idempotent(async |tx| unlink(tx, object).await).await
    }

    /// Notes that the user of a deleted account has left, so that a restore brings the account back suspended.
    /// Fails with `Changed` if the stored link is not `link`.
    pub async fn deactivate_link(&self, link: &Link, is_gone: bool) -> Result<()> {
        let inactive = Link { is_active: false, is_gone, ..link.clone() };
        let write = async |tx: &mut Transaction| replace(tx, Some(link), &inactive).await;
        self.shared.database.run_once(OperationId::random(), write).await
    }

    /// Deletes all links of a source.
    pub async fn release_source(&self, source: &str) -> Result<()> {
        for kind in [LinkKind::Account, LinkKind::Group] {
            self.release_all(LINKS.of(source).and(kind).range(), |key, _| key).await?;
        }
        Ok(())
    }

    /// Deletes the links of the groups of a deleted domain.
    pub(super) async fn release_groups_of(&self, domain: DomainId) -> Result<()> {
        self.release_all(LINKS_OF_GROUPS.of(domain).range(), |_, value| value).await?;
        self.shared.database.clear_range_in_batches(LINKS_OF_GROUPS.of(domain).range()).await
    }

    /// Deletes the link that each pair of a range names. `link_key` selects the pair's key or its value.
    async fn release_all(&self, range: KeyRange, link_key: fn(Bytes, Bytes) -> Bytes) -> Result<()> {
        let mut pager = Pager::new(range, DIRECTORY_PAGE);
        while let Some(pairs) = pager.next(&self.shared.database).await? {
            let links: Vec<Bytes> = pairs.into_iter().map(|(key, value)| link_key(key, value)).collect();
            let release = self.shared.database.run_idempotent(async |tx| {
                for value in tx.get_many(&links, false).await?.into_iter().flatten() {
                    clear(tx, &Link::decode(&value)?);
                }
                Ok(())
            });
            release.await?;
        }
        Ok(())
    }
}

/// Returns the key of a source's mark, and then those of its counts.
fn source_keys(source: &str) -> Vec<Bytes> {
    let [accounts, groups] = [LinkKind::Account, LinkKind::Group].map(|kind| LINK_COUNTS.key(source, kind));
    vec![GUARDED_SOURCES.key(source), accounts, groups]
}

async fn read(tx: &mut Transaction, key: &[u8]) -> Result<Option<Link>> {
    tx.get(key).await?.map(|value| Link::decode(&value)).transpose()
}

async fn last_link(tx: &mut Transaction, object: Linked) -> Result<Option<Link>> {
    match tx.get(&link_of(object).key()).await? {
        Some(key) => read(tx, &key).await,
        None => Ok(None),
    }
}

/// Replaces the link `before` by `link`. Fails with `Changed` if the stored link is not `before`, or if another
/// entry has the account or group.
pub(super) async fn replace(tx: &mut Transaction, before: Option<&Link>, link: &Link) -> Result<()> {
    let key = link.key();
    if read(tx, &key).await?.as_ref() != before
        || last_link(tx, link.object).await?.is_some_and(|other| other.key() != key)
    {
        return Err(Error::Changed(format!("entry {}", link.id).into()));
    }
    if let Some(before) = before {
        before.count(tx, -1);
    }
    link.count(tx, 1);
    tx.set(key.clone(), encode_bounded(link)?);
    tx.set(link_of(link.object).key(), key);
    Ok(())
}

/// Suspends a restored account if its user has left its source. The caller writes the account's record.
pub(super) async fn suspend_if_inactive(tx: &mut Transaction, account: &mut Account) -> Result<()> {
    let link = inactive_link(tx, account.id).await?;
    let Some(link) = link.filter(|_| !account.shared) else { return Ok(()) };
    if !account.has_left {
        account.set_left(true);
    }
    if std::mem::take(&mut account.enabled) {
        replace(tx, Some(&link), &Link { has_suspended: true, ..link.clone() }).await?;
    }
    Ok(())
}

/// Returns the link of an account if its entry is disabled or gone.
pub(super) async fn inactive_link(tx: &mut Transaction, account: AccountId) -> Result<Option<Link>> {
    let object = Linked::Account(account);
    Ok(last_link(tx, object).await?.filter(|link| link.object == object && !link.is_active))
}

/// Returns whether the entry that an account follows, or has followed last, is disabled or gone.
pub(super) async fn is_inactive(tx: &mut Transaction, account: AccountId) -> Result<bool> {
    Ok(last_link(tx, Linked::Account(account)).await?.is_some_and(|link| !link.is_active))
}

/// Moves the link of a deleted account to the account that replaces it. Returns whether there was one.
pub(super) async fn move_link(tx: &mut Transaction, from: AccountId, to: AccountId) -> Result<bool> {
    let from = Linked::Account(from);
    let Some(link) = last_link(tx, from).await?.filter(|link| link.object == from) else { return Ok(false) };
    replace(tx, Some(&link), &Link { object: Linked::Account(to), ..link.clone() }).await?;
    Ok(true)
}

/// Deletes the link of an account or group, if it has one.
pub(super) async fn unlink(tx: &mut Transaction, object: Linked) -> Result<()> {
    match last_link(tx, object).await? {
        Some(link) if link.object == object => clear(tx, &link),
        _ => link_of(object).clear(tx),
    }
    Ok(())
}

fn clear(tx: &mut Transaction, link: &Link) {
    link.count(tx, -1);
    tx.clear(link.key());
    link_of(link.object).clear(tx);
}
