//! The table of what a user may do with a collection.

use sterna_storage_mail::mailstore::Rights;

const READ: Rights = Rights::LOOKUP.union(Rights::READ);
const REMOVE: Rights = Rights::DELETE_MESSAGES.union(Rights::EXPUNGE);
const WRITE: Rights = READ.union(Rights::INSERT).union(Rights::WRITE).union(REMOVE);

/// What a user can do with a collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// See when a calendar's owner is busy.
    SeeBusy,
    /// See the collection and its objects. Of private ones, only the times.
    Read,
    /// Create objects.
    Add,
    /// Change objects.
    Change,
    /// Delete objects.
    Remove,
    /// Read and write private objects.
    SeePrivate,
    /// Send invitations and answers in the owner's name.
    Schedule,
    /// See and change the shares.
    Share,
    /// Change the owner's settings of the collection, delete it, and use its history.
    Manage,
}

/// A user's rights on one collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Access {
    /// What all lists together grant.
    pub rights: Rights,
    pub(crate) is_owner: bool,
    /// Whether the user is a member of a shared account that may change the title for all, and delete the collection.
    pub(crate) is_keeper: bool,
    /// Whether another user may act for the owner at present, if it has the right.
    pub(crate) is_representable: bool,
}

impl Access {
    pub(crate) const OWNER: Self =
        Self { rights: Rights::ALL, is_owner: true, is_keeper: false, is_representable: true };
    pub(crate) const READER: Self =
        Self { rights: READ, is_owner: false, is_keeper: false, is_representable: false };

    /// Returns whether the user may do something.
    pub fn may(self, action: Action) -> bool {
        let has = |needed: Rights| self.rights.contains(READ.union(needed));
        match action {
            Action::SeeBusy => self.rights.contains(Rights::LOOKUP),
            Action::Read => has(Rights::NONE),
            Action::Add => has(Rights::INSERT),
            Action::Change => has(Rights::WRITE),
            Action::Remove => has(REMOVE),
            Action::SeePrivate => has(Rights::POST),
            Action::Schedule => has(Rights::POST) && self.is_representable,
            Action::Share => has(Rights::ADMINISTER),
            Action::Manage => self.is_owner,
        }
    }
}

/// The usual sets of rights.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Sees busy periods.
    FreeBusy,
    /// Reads all but private objects.
    Read,
    /// Also writes them, unless that would send a message.
    Write,
    /// Also sees private objects, and acts for the owner in meetings.
    Delegate,
}

impl Level {
    /// Returns the rights of the level.
    pub const fn rights(self) -> Rights {
        match self {
            Self::FreeBusy => Rights::LOOKUP,
            Self::Read => READ,
            Self::Write => WRITE,
            Self::Delegate => WRITE.union(Rights::POST),
        }
    }

    /// Returns the highest level that these rights include.
    pub fn of(rights: Rights) -> Option<Self> {
        let levels = [Self::Delegate, Self::Write, Self::Read, Self::FreeBusy];
        levels.into_iter().find(|level| rights.contains(level.rights()))
    }
}
