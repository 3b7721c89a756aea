//! [`Groupware`], the one service behind CalDAV, CardDAV, JMAP, imports and the admin API. Each call names the user
//! that makes it, and checks that user's rights against the current directory.
//!
//! Reading order:
//! - `error`, `rights`, `model`, `conditions`: what callers see
//! - `words`: a search; `book`: the cards of a company; `service`: the handle, and how a call finds its rights
//! - `index`: what the store knows about an object; `defaults`: what each account has
//! - `company`, `principals`: the directory as users see it
//! - `home`, `collections`, `sharing`, `holders`: calendars and address books
//! - `uid_list`, `select`, `changes`, `busy`, `retained`: reads; `time_zones`: follows the system's
//! - `spellings`, `copies`, `meeting_write`: the account to which a meeting belongs, and what its write sends
//! - `write`, `transfer`, `history`, `import` with `import_notes` and `import_rooms`: writes
//! - `move_notes`, `move_shares`: what the move of a domain remembers, and the changes that are committed with that
//! - `mail_files`: the files that come as other parts of an invitation's message
//! - `scheduling`: delivers what the writes send; `mailer`: how that leaves and arrives as mail
//! - `confirm`: a message that its user confirms

mod book;
mod busy;
mod changes;
mod collections;
mod company;
mod conditions;
mod confirm;
mod copies;
mod defaults;
mod error;
mod history;
mod holders;
mod home;
mod import;
mod import_notes;
mod import_rooms;
mod index;
mod mail_files;
mod mailer;
mod meeting_write;
mod model;
mod move_notes;
mod move_shares;
mod principals;
mod retained;
mod rights;
mod scheduling;
mod select;
mod service;
mod sharing;
mod spellings;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
pub mod time_zones;
mod transfer;
mod uid_list;
mod words;
mod write;

pub use book::Book;
pub use changes::{Changes, ChangesSince, NamedChanges, States};
pub use collections::{CollectionChange, Deletion, NewCollection};
pub use conditions::{Conditions, Tags};
pub use error::{Error, Result};
pub use history::WantedVersion;
pub use holders::{ShareHolder, ShareSource};
pub use import::Imported;
pub use mail_files::{MAIL_FILES_MEMORY_OCTETS, refers_to_mail_files, with_mail_files};
pub use mailer::{Languages, Letter, Mailer, Reception};
pub use model::{COMPANY_BOOK, Collection, CollectionKey, Item, Scope, Sending, property};
pub use move_shares::{FollowedShares, SourceShares};
pub use retained::Retained;
pub use rights::{Access, Action, Level};
pub use scheduling::{Availability, FreeBusyResponse, SubmittingMailer, Verdict};
pub use select::{Items, Query, Select};
pub use service::{Groupware, GroupwareConfig, GroupwareServices};
pub use sharing::Share;
pub use sterna_storage_groupware::{
    CollectionId, CollectionKind, Components, DeletedCollection, OBJECT_OCTETS, ObjectId, Properties,
    Version, record_restore,
};
pub use transfer::Transfer;
pub use words::{SEARCHED_WORDS, comparable_lines};
pub use write::{Delete, Put, Written};
