//! Why a call fails.

use sterna_gateway_calendar::{Invalid, itip};
use sterna_gateway_net::budget::Exhausted;
use sterna_storage_groupware::ObjectId;
use sterna_storage_types::Error as StorageError;

use crate::model::CollectionKey;

/// The result of a call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// An error. The texts of all but temporary errors and `Corrupt` are fit for users.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// A reason that all stores know. `NotFound` also stands for what the user may not see, `Denied` for a missing
    /// right, `Changed` for failed [`Conditions`](crate::Conditions), and `Exists` for a name that is taken.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The object has more than [`OBJECT_OCTETS`](crate::OBJECT_OCTETS): `max-resource-size`.
    #[error("the object is larger than 4 MiB")]
    ObjectTooLarge,
    /// The data is no calendar object. [`Invalid::precondition`] names the precondition.
    #[error(transparent)]
    Calendar(#[from] Invalid),
    /// The data is no vCard: `valid-address-data`.
    #[error(transparent)]
    Card(#[from] sterna_gateway_contacts::Error),
    /// `supported-calendar-component`.
    #[error("the calendar does not accept this kind of object")]
    UnsupportedComponent,
    /// The change of a meeting is not allowed.
    #[error(transparent)]
    Meeting(#[from] itip::Forbidden),
    /// Another object of the collection has the UID, or the object would change its UID: `no-uid-conflict`.
    #[error("the UID conflicts with that of the object {name:?}")]
    UidConflict {
        /// The id of that object.
        id: ObjectId,
        /// Its name.
        name: String,
    },
    /// `unique-scheduling-object-resource` (RFC 6638 §3.2.4.1).
    #[error("the meeting is already in another calendar")]
    DuplicateMeeting {
        /// That calendar.
        key: CollectionKey,
        /// The id of the meeting.
        id: ObjectId,
        /// Its name.
        name: String,
    },
    /// `default-calendar-needed` (RFC 6638 §4.3), also for address books and the inbox.
    #[error("a default calendar or address book cannot be deleted")]
    DefaultCollection,
    /// JMAP's `calendarHasEvent` and `addressBookHasContents`.
    #[error("the calendar or address book is not empty")]
    NotEmpty,
    /// The [`property`](crate::property) with this name has a value that is malformed or too long.
    #[error("the value of {0} is not valid")]
    InvalidProperty(&'static str),
    /// `valid-sync-token`, or JMAP's `cannotCalculateChanges`.
    #[error("the changes since this state are not known")]
    InvalidToken,
}

impl Error {
    pub(crate) fn not_found(what: &'static str) -> Self {
        StorageError::NotFound(what.into()).into()
    }

    pub(crate) fn denied(why: &'static str) -> Self {
        StorageError::Denied(why.into()).into()
    }

    pub(crate) fn invalid(why: &'static str) -> Self {
        StorageError::Invalid(why.into()).into()
    }

    /// Returns whether the object does not exist, or the user may not see it.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::Storage(StorageError::NotFound(_)))
    }
}

impl From<Exhausted> for Error {
    fn from(error: Exhausted) -> Self {
        match error {
            Exhausted::Busy => StorageError::Overloaded(error.to_string().into()).into(),
            Exhausted::TooLarge => StorageError::TooLarge(error.to_string().into()).into(),
        }
    }
}

/// Returns the outcome of the body of an edit. [`Error::Storage`] aborts or repeats the transaction. All other errors
/// let it commit, so the body must raise them before it writes.
pub(crate) fn outcome<T>(result: Result<T>) -> Result<Result<T>, StorageError> {
    match result {
        Err(Error::Storage(error)) => Err(error),
        result => Ok(result),
    }
}

/// Maps `NotFound` to `None`.
pub(crate) fn optional<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.is_not_found() => Ok(None),
        result => result.map(Some),
    }
}
