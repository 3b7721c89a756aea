//! What has changed since a token: in one collection by name (RFC 6578), or in an account by id (RFC 8620 §5.2).
//!
//! A token or state has the store's token, and after a `_` what else decides the user's view. If that has changed, as
//! when a share begins or ends, the client must load everything again.

use std::fmt::Debug;

use sterna_storage_groupware::{CHANGES_PER_PAGE, CollectionId, CollectionKind, ETag, ObjectId, SyncToken};
use sterna_storage_types::{AccountId, boxed};

use crate::error::{Error, Result};
use crate::home::{token_suffix, token_text};
use crate::index::item_of;
use crate::model::{COMPANY_BOOK, CollectionKey, Item};
use crate::rights::Action;
use crate::service::{Grants, Groupware};

/// A page of the changes of one collection.
#[derive(Debug, Clone, Default)]
pub struct NamedChanges {
    /// The objects that are new or changed, without their content.
    pub changed: Vec<Item>,
    /// The names that objects have left. A later page may bring one back.
    pub removed: Vec<String>,
    /// The token for the next call.
    pub token: String,
    /// Whether that call has more changes.
    pub has_more: bool,
}

/// A page of the changes of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Changes<I> {
    /// What is new.
    pub created: Vec<I>,
    /// What has changed or moved.
    pub updated: Vec<I>,
    /// What is gone.
    pub destroyed: Vec<I>,
    /// The state for the next call.
    pub state: String,
    /// Whether that call has more changes.
    pub has_more: bool,
}

/// The changes of objects that a client asks for.
#[derive(Debug, Clone, Copy)]
pub struct ChangesSince<'a> {
    /// The kind of their collections.
    pub kind: CollectionKind,
    /// The client's state.
    pub state: &'a str,
    /// Maximum changes. A page has at most 1,000.
    pub limit: usize,
}

/// The states of one kind in one account, as a user sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct States {
    /// For [`Groupware::collection_changes`].
    pub collections: String,
    /// For [`Groupware::object_changes`].
    pub objects: String,
}

/// Returns a short hash. A release that changes the text only causes a reload.
fn digest(value: &dyn Debug) -> String {
    ETag::of(format!("{value:?}").as_bytes()).to_string()[..12].to_owned()
}

/// Splits a state into the store's token and two further parts.
fn parse(state: &str) -> Result<(SyncToken, &str, &str)> {
    match state.split('_').collect::<Vec<_>>()[..] {
        [token, second, third] => Ok((token.parse().map_err(|_| Error::InvalidToken)?, second, third)),
        _ => Err(Error::InvalidToken),
    }
}

/// Returns what a sharee's view of the objects depends on.
fn objects_view(grants: &Grants, kind: CollectionKind) -> String {
    let with_mask = |id: CollectionId| (id.get(), token_suffix(grants.access(id)));
    match grants.is_owner() {
        true => String::new(),
        false => digest(&grants.permitted(kind, Action::Read).into_iter().map(with_mask).collect::<Vec<_>>()),
    }
}

#[boxed]
impl Groupware {
    /// Returns at most `limit` changes of a collection; without a token, its objects. A page has at most 1,000. May fail
    /// with [`Error::InvalidToken`].
    pub async fn sync(
        &self,
        user: AccountId,
        key: CollectionKey,
        token: Option<&str>,
        limit: usize,
    ) -> Result<NamedChanges> {
        if key.id == COMPANY_BOOK {
            let domain = self.company_reader(user, key).await?.domain;
            let page = self.company_changes(domain, token, limit.min(CHANGES_PER_PAGE)).await?;
            let mut changes =
                NamedChanges { token: page.token, has_more: page.has_more, ..Default::default() };
            for id in page.cards.iter().map(|card| ObjectId(card.id)) {
                match page.book.item(id) {
                    Some(item) => changes.changed.push(Item { content: None, ..item.clone() }),
                    None => changes.removed.push(page.book.name_of(id)),
                }
            }
            return Ok(changes);
        }
        let mut tx = self.store.begin();
        let (mut home, grants) = self.open(&mut tx, user, key.owner).await?;
        grants.check(key.id, Action::Read)?;
        let access = grants.access(key.id);
        let parse = |text: &str| text.strip_suffix(token_suffix(access))?.parse::<SyncToken>().ok();
        let since = token.map(|text| parse(text).ok_or(Error::InvalidToken)).transpose()?;
        let page = home.sync(key.id, since, limit).await?.ok_or(Error::InvalidToken)?;
        Ok(NamedChanges {
            changed: page.changed.iter().map(|object| item_of(object, access)).collect(),
            removed: page.removed,
            token: token_text(page.token, access),
            has_more: page.has_more,
        })
    }

    /// Returns the states of an account. It creates no collection, so a request calls [`Self::ensure_home`] first.
    /// Their changes complete the mail store's watch of the owner or of the user, except those of groups and of the
    /// company's address book. They are constant and not valid if the user may read no collection of the kind.
    pub async fn states(&self, user: AccountId, owner: AccountId, kind: CollectionKind) -> Result<States> {
        let mut tx = self.store.begin();
        let (home, grants) = self.open(&mut tx, user, owner).await?;
        if !grants.reads_any(kind) {
            return Ok(States { collections: "none".to_owned(), objects: "none".to_owned() });
        }
        let (visible, details) = self.collections_view(&grants, kind).await?;
        let company = match self.includes_company(&grants, kind) {
            true => self.company_token(grants.user.domain).await?,
            false => String::new(),
        };
        Ok(States {
            collections: format!("{}_{visible}_{details}", home.collections_state(kind)),
            objects: format!("{}_{}_{company}", home.objects_state(kind), objects_view(&grants, kind)),
        })
    }

    /// Returns all changes of the collections. May fail with [`Error::InvalidToken`].
    pub async fn collection_changes(
        &self,
        user: AccountId,
        owner: AccountId,
        kind: CollectionKind,
        since: &str,
    ) -> Result<Changes<CollectionId>> {
        let (token, old_visible, old_details) = parse(since)?;
        let mut tx = self.store.begin();
        let (mut home, grants) = self.open(&mut tx, user, owner).await?;
        let (visible, details) = self.collections_view(&grants, kind).await?;
        let stored = home
            .collection_changes(kind, token)
            .await?
            .filter(|_| visible == old_visible && grants.reads_any(kind));
        let mut stored = stored.ok_or(Error::InvalidToken)?;
        if !grants.is_owner() {
            let mut updated = grants.permitted(kind, Action::Read);
            updated.retain(|id| details != old_details || stored.updated.contains(id));
            stored.updated = updated;
            stored.created.clear();
            stored.destroyed.clear();
        } else if details != old_details {
            stored.updated.push(COMPANY_BOOK);
        }
        Ok(Changes {
            created: stored.created,
            updated: stored.updated,
            destroyed: stored.destroyed,
            state: format!("{}_{visible}_{details}", stored.token),
            has_more: false,
        })
    }

    /// Returns a page of the changes of objects. May fail with [`Error::InvalidToken`].
    pub async fn object_changes(
        &self,
        user: AccountId,
        owner: AccountId,
        request: ChangesSince<'_>,
    ) -> Result<Changes<ObjectId>> {
        let ChangesSince { kind, state: since, limit } = request;
        let (token, old_view, company) = parse(since)?;
        let mut tx = self.store.begin();
        let (mut home, grants) = self.open(&mut tx, user, owner).await?;
        let view = objects_view(&grants, kind);
        if view != old_view
            || !grants.reads_any(kind)
            || company.is_empty() == self.includes_company(&grants, kind)
        {
            return Err(Error::InvalidToken);
        }
        let visible = grants.permitted(kind, Action::Read);
        let stored = home.object_changes(kind, &visible, token, limit).await?.ok_or(Error::InvalidToken)?;
        let count = stored.created.len() + stored.updated.len() + stored.destroyed.len();
        let mut changes = Changes {
            created: stored.created,
            updated: stored.updated,
            destroyed: stored.destroyed,
            state: format!("{}_{view}_{company}", stored.token),
            has_more: stored.has_more,
        };
        if company.is_empty() || changes.has_more {
            return Ok(changes);
        }
        let room = limit.clamp(1, CHANGES_PER_PAGE).saturating_sub(count);
        let page = self.company_changes(grants.user.domain, Some(company), room).await?;
        if room == 0 {
            return Ok(Changes { has_more: page.token != company, ..changes });
        }
        for card in page.cards {
            match card.hash {
                None => changes.destroyed.push(ObjectId(card.id)),
                Some(_) if card.created > page.since => changes.created.push(ObjectId(card.id)),
                Some(_) => changes.updated.push(ObjectId(card.id)),
            }
        }
        Ok(Changes {
            state: format!("{}_{view}_{}", stored.token, page.token),
            has_more: page.has_more,
            ..changes
        })
    }

    fn includes_company(&self, grants: &Grants, kind: CollectionKind) -> bool {
        kind == CollectionKind::AddressBook && grants.is_owner() && self.has_company_book(&grants.user)
    }

    /// Returns two hashes of what the owner's log does not show: which collections the user sees, and how.
    #[boxed]
    async fn collections_view(&self, grants: &Grants, kind: CollectionKind) -> Result<(String, String)> {
        let ids = match grants.is_owner() {
            true if self.includes_company(grants, kind) => vec![COMPANY_BOOK],
            true => return Ok(Default::default()),
            false => grants.permitted(kind, Action::Read),
        };
        let overlays = self.overlays(grants.user.id).await?;
        let owner = &grants.owner;
        let own = |id: &CollectionId| {
            (grants.access(*id), overlays.get(&CollectionKey { owner: owner.id, id: *id }))
        };
        let details: Vec<_> = ids.iter().map(own).collect();
        Ok((digest(&ids), digest(&(details, &owner.name, &owner.address))))
    }
}
