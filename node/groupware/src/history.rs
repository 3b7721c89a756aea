//! Lists and undeletes what an account has deleted or overwritten. The caller checks that its user manages the account.
//! Nothing here sends a message.

use bytes::Bytes;
use sterna_gateway_calendar::Object as CalendarObject;
use sterna_gateway_calendar::content::{self, Property};
use sterna_gateway_net::budget::{committing, compute};
use sterna_storage_groupware::{
    Attributes, CollectionId, CollectionKind, DeletedCollection, Edit, Home, OBJECT_OCTETS, Version,
};
use sterna_storage_kv::Transaction;
use sterna_storage_mail::mailstore::Quota;
use sterna_storage_types::{AccountId, boxed};

use crate::error::{Error, Result, outcome};
use crate::index::{attributes_of, item_of};
use crate::model::{CollectionKey, Item};
use crate::rights::Access;
use crate::service::{GROUPWARE_WAIT, Groupware};
use crate::write::check_place;

/// Maximum versions, or deleted collections, that one call lists.
const HISTORY_PAGE: usize = 200;

/// A version on its way back.
struct Undeletion {
    owner: AccountId,
    version: Version,
    /// The version as a cancelled meeting, if it has a schedule tag.
    cancelled: Option<(Attributes, String)>,
    quota: Quota,
}

#[boxed]
impl Groupware {
    /// Returns at most 200 versions with a number below `before`, newest first.
    pub async fn versions(
        &self,
        owner: AccountId,
        before: Option<u64>,
        limit: usize,
    ) -> Result<Vec<Version>> {
        let mut tx = self.store.begin();
        Ok(self.store.open(&mut tx, owner).await?.versions(before, limit.min(HISTORY_PAGE)).await?)
    }

    /// Returns a version with its content. The caller reserves the memory.
    pub async fn version(&self, owner: AccountId, number: u64) -> Result<(Version, Bytes)> {
        let mut tx = self.store.begin();
        let mut home = self.store.open(&mut tx, owner).await?;
        let version = home.version(number).await?.ok_or_else(|| Error::not_found("version"))?;
        let content = home.content(&version.object).await?.ok_or_else(|| Error::not_found("version"))?;
        Ok((version, content))
    }

    /// Returns at most 200 deleted collections with an id above `after`.
    pub async fn deleted_collections(
        &self,
        owner: AccountId,
        after: Option<CollectionId>,
    ) -> Result<Vec<DeletedCollection>> {
        let mut tx = self.store.begin();
        Ok(self.store.open(&mut tx, owner).await?.deleted_collections(after, HISTORY_PAGE).await?)
    }

    /// Brings a deleted collection back with its objects, but without its shares.
    pub async fn undelete_collection(&self, key: CollectionKey) -> Result<()> {
        let quota = Quota::of(&self.directory, &*self.account(key.owner).await?).await?;
        let edit = self.store.edit();
        let write = async |tx: &mut Transaction| {
            edit.open(tx, key.owner).await?.undelete_collection(key.id, quota).await
        };
        Ok(committing(edit.run(write)).await?)
    }

    /// Brings a version back: into its collection, or into the default one if that is gone. An overwritten version
    /// replaces its object. A meeting that was cancelled since comes back cancelled (invariant I13).
    pub async fn undelete(&self, owner: AccountId, number: u64) -> Result<Item> {
        let mut memory = self.reserve(2 * OBJECT_OCTETS).await?;
        let (version, octets) = self.version(owner, number).await?;
        let mut cancelled = None;
        if version.kind == CollectionKind::Calendar && version.object.attributes.schedule_tag.is_some() {
            memory.grow_to(2 * content::memory_octets(&octets), GROUPWARE_WAIT).await?;
            cancelled = Some(compute(|| cancel(&octets, &version.object.attributes)).await?);
        }
        let quota = Quota::of(&self.directory, &*self.account(owner).await?).await?;
        let undeletion = Undeletion { owner, version, cancelled, quota };
        let edit = self.store.edit();
        let write = async |tx: &mut Transaction| outcome(self.undelete_in(edit, tx, &undeletion).await);
        committing(edit.run(write)).await?
    }

    #[boxed]
    async fn undelete_in(
        &self,
        edit: Edit<'_>,
        tx: &mut Transaction,
        undeletion: &Undeletion,
    ) -> Result<Item> {
        let Undeletion { owner, version, cancelled, quota } = undeletion;
        let attributes = &version.object.attributes;
        let mut home = edit.open(tx, *owner).await?;
        let grants = self.grants(&mut home, *owner).await?;
        let present = home.object(version.object.id).await?.filter(|_| !version.is_deleted);
        let collection = match &present {
            Some(present) => present.collection,
            None => collection_for(&mut home, version).await?,
        };
        check_place(&mut home, &grants, collection, attributes, present.as_ref()).await?;
        let memory = home.memory(&attributes.uid).await?.unwrap_or_default();
        let mut object = home.undelete(version.number, collection, *quota).await?;
        if let Some((attributes, text)) = cancelled
            && memory.is_cancelled
        {
            let attributes = Attributes { name: object.attributes.name, ..attributes.clone() };
            object = home.put(collection, &attributes, text.as_bytes(), *quota).await?;
        }
        Ok(item_of(&object, Access::OWNER))
    }
}

async fn collection_for(home: &mut Home<'_>, version: &Version) -> Result<CollectionId> {
    let mut all = home.collections(version.kind).await?;
    all.retain(|one| one.settings.components.contains(version.object.attributes.components));
    let own = all.iter().find(|one| one.id == version.object.collection);
    let found = own.or(all.iter().find(|one| one.settings.is_default)).or(all.first());
    Ok(found.ok_or(Error::UnsupportedComponent)?.id)
}

fn cancel(octets: &[u8], attributes: &Attributes) -> Result<(Attributes, String)> {
    let object = CalendarObject::parse(octets)?;
    let kind = object.kind();
    let mut calendar = object.into_calendar();
    calendar.children_mut(kind.name()).for_each(|part| part.set(Property::new("STATUS", "CANCELLED")));
    let object = CalendarObject::new(calendar)?;
    Ok((attributes_of(&object, &attributes.name, attributes.schedule_tag.clone())?, object.to_string()))
}
