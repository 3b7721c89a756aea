//! The handle of the service, and how a call finds the user's rights on an account.

use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_delivery::scripts::Notices;
use sterna_gateway_net::budget::{Budget, Reservation};
use sterna_storage_directory::{Account, Directory};
use sterna_storage_groupware::{
    CollectionId, CollectionKind, CollectionRights, GroupwareStore, Home, Recall,
};
use sterna_storage_kv::Transaction;
use sterna_storage_mail::mailstore::Rights;
use sterna_storage_types::{AccountId, Cache, DomainId, Live, boxed};

use crate::book::Book;
use crate::error::{Error, Result};
use crate::mailer::{Mailer, Reception};
use crate::model::COMPANY_BOOK;
use crate::rights::{Access, Action, Level};
use crate::uid_list::{self, UidLists};

/// How long a call waits for memory from the node's budget.
///
/// Past the limit: a call for calendars or contacts that waits for memory fails temporarily.
pub(crate) const GROUPWARE_WAIT: Duration = Duration::from_secs(30);
/// Memory of one company's address book, in octets: about 56,000 people.
///
/// Past the limit: later addresses are missing from the company's address book and from searches for
/// principals. The doctor warns.
const COMPANY_BOOK_OCTETS: usize = 48 << 20;
/// Memory of the companies' address books that a node keeps, in octets.
const CACHED_BOOKS_OCTETS: u64 = 96 << 20;
/// Number of address book sizes that a node caches for the doctor.
const CACHED_BOOK_PERCENTS: u64 = 1_000;
/// How long a node keeps such a book after its last use.
const BOOK_IDLE_TIME: Duration = Duration::from_secs(600);

/// Settings of the service.
#[derive(Debug, Clone, Copy)]
pub struct GroupwareConfig {
    /// Whether the installation has turned calendars on for all accounts.
    pub has_calendars: bool,
    /// Whether a user may list the accounts and groups of its company.
    pub list_principals: bool,
}

/// The parts of a node that the service uses.
pub struct GroupwareServices {
    /// Collections and objects.
    pub store: GroupwareStore,
    /// Accounts, groups and quotas.
    pub directory: Directory,
    /// Memory budget of all sessions of the node.
    pub budget: Budget,
}

/// Calendars, contacts and meetings. It is cheap to clone.
#[derive(Clone)]
pub struct Groupware {
    pub(crate) store: GroupwareStore,
    pub(crate) directory: Directory,
    pub(crate) budget: Budget,
    pub(crate) config: Live<GroupwareConfig>,
    /// The companies' address books, by the directory's state and by their token.
    pub(crate) books: Cache<(DomainId, String, String), Arc<Book>>,
    /// How full they are, by the directory's state.
    pub(crate) book_percents: Cache<(DomainId, String), usize>,
    /// [`COMPANY_BOOK_OCTETS`], except in tests.
    pub(crate) book_octets: usize,
    pub(crate) uid_lists: UidLists,
    pub(crate) mailer: Option<Arc<dyn Mailer>>,
    pub(crate) notices: Option<Notices>,
    pub(crate) reception: Reception,
}

#[boxed]
impl Groupware {
    /// Creates the service.
    pub fn new(services: GroupwareServices, config: impl Into<Live<GroupwareConfig>>) -> Self {
        let GroupwareServices { store, directory, budget } = services;
        let books = Cache::builder()
            .max_capacity(CACHED_BOOKS_OCTETS)
            .weigher(|_, book: &Arc<Book>| u32::try_from(book.octets).unwrap_or(u32::MAX))
            .time_to_idle(BOOK_IDLE_TIME)
            .least_recently_used()
            .build();
        Self {
            store,
            directory,
            budget,
            config: config.into(),
            books,
            book_percents: Cache::new(CACHED_BOOK_PERCENTS),
            book_octets: COMPANY_BOOK_OCTETS,
            uid_lists: uid_list::new_cache(),
            mailer: None,
            notices: None,
            reception: Reception::default(),
        }
    }

    /// Lets the messages about meetings also go out as mail. Without it they reach only colleagues.
    #[must_use]
    pub fn with_mailer(self, mailer: Arc<dyn Mailer>) -> Self {
        Self { mailer: Some(mailer), ..self }
    }

    /// Lets users get a mail about the messages that have not gone out.
    #[must_use]
    pub fn with_notices(self, notices: Notices) -> Self {
        Self { notices: Some(notices), ..self }
    }

    /// Sets what the service needs for the mail that arrives.
    #[must_use]
    pub fn with_reception(self, reception: Reception) -> Self {
        Self { reception, ..self }
    }

    /// Returns whether calendars and contacts are on for an account: for all, or because it has used them.
    pub async fn is_enabled_for(&self, account: AccountId) -> Result<bool> {
        Ok(self.config.load().has_calendars || self.store.is_used(account).await?)
    }

    /// Returns whether invitations go into an account's calendar. A room always has one.
    pub async fn takes_invitations(&self, account: AccountId) -> Result<bool> {
        Ok(self.is_enabled_for(account).await?
            || self.directory.account(account).await?.is_some_and(|one| one.room))
    }

    /// See [`GroupwareStore::follow_recall`].
    pub async fn follow_recall(&self, recall: Recall<'_>) -> sterna_storage_types::Result<u64> {
        self.store.follow_recall(recall).await
    }

    /// Returns whether an account has a collection. It reads one key.
    pub async fn is_used(&self, account: AccountId) -> Result<bool> {
        Ok(self.store.is_used(account).await?)
    }

    pub(crate) async fn reserve(&self, octets: usize) -> Result<Reservation> {
        Ok(self.budget.reserve(octets, GROUPWARE_WAIT).await?)
    }

    pub(crate) async fn account(&self, id: AccountId) -> Result<Arc<Account>> {
        self.directory.account(id).await?.ok_or_else(|| Error::not_found("account"))
    }

    /// Opens an account for reading, with the user's rights on it.
    #[boxed]
    pub(crate) async fn open<'t>(
        &self,
        tx: &'t mut Transaction,
        user: AccountId,
        owner: AccountId,
    ) -> Result<(Home<'t>, Grants)> {
        let mut home = self.store.open(tx, owner).await?;
        let grants = self.grants(&mut home, user).await?;
        Ok((home, grants))
    }

    /// Reads the user's rights on an open account. An edit conflicts with a change of its lists.
    #[boxed]
    pub(crate) async fn grants(&self, home: &mut Home<'_>, user: AccountId) -> Result<Grants> {
        let owner = self.account(home.account().id).await?;
        let user = self.account(user).await?;
        let kinds = [CollectionKind::Calendar, CollectionKind::AddressBook, CollectionKind::Inbox];
        let of_kind = |kind| home.collection_ids(kind).into_iter().map(move |id| (id, kind));
        let collections = kinds.into_iter().flat_map(of_kind).collect();
        let mut lists = CollectionRights::default();
        let mut is_colleague = false;
        if user.id != owner.id
            && user.may_log_in()
            && self.directory.domain_by_id(owner.domain).await?.is_some_and(|domain| domain.enabled)
        {
            lists = home.rights_of(user.id).await?;
            is_colleague = self.directory.are_colleagues(user.domain, owner.domain).await?;
        }
        let is_near = self.store.mail().may_share(owner.domain, user.domain).await?;
        Ok(Grants {
            is_representable: owner.enabled && is_near,
            is_colleague,
            user,
            owner,
            collections,
            lists,
        })
    }
}

/// One user's rights on the collections of one account.
pub(crate) struct Grants {
    pub(crate) user: Arc<Account>,
    pub(crate) owner: Arc<Account>,
    /// All collections of the owner; those of each kind oldest first.
    collections: Vec<(CollectionId, CollectionKind)>,
    lists: CollectionRights,
    /// Whether the user is another account of the owner's company, and may use its rights at present.
    pub(crate) is_colleague: bool,
    is_representable: bool,
}

impl Grants {
    pub(crate) fn is_owner(&self) -> bool {
        self.user.id == self.owner.id
    }

    pub(crate) fn kind(&self, id: CollectionId) -> Option<CollectionKind> {
        self.collections.iter().find(|(other, _)| *other == id).map(|(_, kind)| *kind)
    }

    /// Returns the number of the owner's collections of a kind.
    pub(crate) fn count(&self, kind: CollectionKind) -> usize {
        self.collections.iter().filter(|(_, other)| *other == kind).count()
    }

    /// Returns whether the user is the owner, or may read one of its collections of a kind.
    pub(crate) fn reads_any(&self, kind: CollectionKind) -> bool {
        self.is_owner() || !self.permitted(kind, Action::Read).is_empty()
    }

    /// Returns the scheduling inbox. Its list names the proxies, and applies to all calendars.
    pub(crate) fn inbox(&self) -> Option<CollectionId> {
        self.collections.iter().rfind(|(_, kind)| *kind == CollectionKind::Inbox).map(|(id, _)| *id)
    }

    pub(crate) fn as_proxy(&self) -> Rights {
        self.inbox().map_or(Rights::NONE, |inbox| self.lists.on(inbox))
    }

    /// Returns the user's rights as a member of a shared account. The mail of a person gives none.
    pub(crate) fn as_member(&self) -> Rights {
        if self.owner.shared { self.lists.whole_account } else { Rights::NONE }
    }

    /// Returns whether the user may read a collection otherwise than as a proxy.
    pub(crate) fn is_shared(&self, id: CollectionId) -> bool {
        self.lists.on(id).union(self.as_member()).contains(Level::Read.rights())
    }

    pub(crate) fn access(&self, id: CollectionId) -> Access {
        let listed = self.lists.on(id).union(self.as_member());
        let colleague = if self.is_colleague { Level::FreeBusy.rights() } else { Rights::NONE };
        let rights = match self.kind(id) {
            Some(_) if self.is_owner() => return Access::OWNER,
            Some(CollectionKind::Calendar) => listed.union(self.as_proxy()).union(colleague),
            Some(CollectionKind::AddressBook) => listed,
            // Its messages may be about private events.
            Some(CollectionKind::Inbox) if listed.contains(Rights::POST) => listed,
            Some(CollectionKind::Inbox) | None => Rights::NONE,
        };
        let is_keeper = self.as_member().has_any(Rights::DELETE_MAILBOX.union(Rights::ADMINISTER))
            && self.kind(id) != Some(CollectionKind::Inbox)
            && rights.contains(Level::Read.rights());
        Access { rights, is_owner: false, is_keeper, is_representable: self.is_representable }
    }

    /// Returns the collections of a kind with which the user may do something, oldest first.
    pub(crate) fn permitted(&self, kind: CollectionKind, action: Action) -> Vec<CollectionId> {
        let of_kind = self.collections.iter().filter(|(_, other)| *other == kind).map(|(id, _)| *id);
        of_kind.filter(|id| self.access(*id).may(action)).collect()
    }

    /// Fails with `NotFound` if the user may not see a collection, and with `Denied` if it may not do this.
    pub(crate) fn check(&self, id: CollectionId, action: Action) -> Result<CollectionKind> {
        let access = self.access(id);
        match self.kind(id) {
            Some(kind) if access.may(action) => Ok(kind),
            _ if id == COMPANY_BOOK && self.is_owner() => {
                Err(Error::denied("the company's address book is read-only"))
            }
            _ if access.may(Action::Read) => Err(Error::denied("the share does not allow this")),
            _ => Err(Error::not_found("collection")),
        }
    }
}
