//! The mail store keeps mailboxes and messages in the database, using `kv` transactions. It maintains UIDs,
//! MODSEQs and UIDVALIDITY as RFC 9051 and RFC 7162 require. The layers above it handle the syntax of the
//! protocols.
//!
//! Reading order:
//! - names, counters, flags, messages and quota as callers see them
//! - snapshots: the message list of a mailbox in memory
//! - stored records, each with its tables: messages, change log, checkpoints; `all_tables` lists them
//! - sharing: rights of users and access control lists
//! - `MailboxEdit`, which every commit uses; mailbox locks; bulk inserts; reading of UID sets
//! - views: current snapshots of the open mailboxes
//! - [`MailStore`] with one operation per file: accounts, mailboxes, subscriptions, delivery, APPEND, import,
//!   STORE, EXPUNGE, COPY and MOVE, listing and reading, annotations, restore of deleted messages, legal
//!   hold, recent logins, push subscriptions, maildrop locks, snoozed mail; `at_leader` runs the common ones in one call
//! - the search index, and the stored searches across accounts
//! - the repacking of older mail by account
//! - withheld mail: recall and quarantine
//! - the index of Emails and Threads
//! - deferred tasks, recovery after data loss, and the merge of a former primary region
//! - the comparison of derived data with the messages

mod activity;
mod all_tables;
mod checkpoint;
mod checkpoint_writer;
mod commands;
pub(crate) mod consistency;
mod deferred;
mod delivery_batches;
mod email_index;
mod email_records;
mod fates;
mod first_copy;
mod flag_changes;
mod former;
mod import_step;
mod imported_message;
mod locks;
mod mailbox_name;
mod merge;
mod message;
mod quota;
mod recent_marks;
mod records;
mod recovery;
mod repacking;
mod search_index;
mod searches;
mod sharing;
mod snapshots;
mod store;
mod varint;
mod views;
mod withheld;
mod word_tables;
mod write;

#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
#[cfg(test)]
mod tests;

pub(crate) use activity::Activity;
pub(crate) use all_tables::TABLES;
pub use commands::acl::MailboxAcl;
pub use commands::append::AppendUid;
pub use commands::at_leader::{CALL_MESSAGE_OCTETS, NamedAppend, Reading, WantedMessages};
pub use commands::changes::ChangedRange;
pub use commands::collections::{AccountState, CollectionRights};
pub use commands::copy_move::{CopyTarget, CopyUid};
pub use commands::deleted::{DeletedMail, DeletedMessage};
pub use commands::edit_mailboxes::MailboxChange;
pub use commands::edit_messages::{CopyEdit, Editor, MessageEdit, NewCopy};
pub use commands::expunge::ExpiryTime;
pub use commands::follow::returned::{CopyFate, ReturnPass, ReturnedMessage};
pub use commands::follow::steps::StepInput;
pub use commands::identities::{IDENTITY_OCTETS, STORED_IDENTITIES};
pub use commands::import::IMPORT_LOOKUPS;
pub use commands::logins::RECENT_LOGINS;
pub use commands::logins::{LoginHistory, RecentLogin};
pub use commands::mailboxes::Mailbox;
pub use commands::message_queue::MessageQueue;
pub use commands::metadata::{FOLDED_FOLDERS, MetadataChange, MetadataEntry};
pub use commands::metadata::{METADATA_OCTETS, METADATA_VALUE_OCTETS};
pub use commands::moved_shares::{AppliedAcl, MovedAcl};
pub use commands::push::{PushSubscription, PushSubscriptions};
pub use commands::read_message::MessageReader;
pub use commands::replace::Replacement;
pub use commands::restore_shares::{LostShare, ShareRestore, SharedPart};
pub use commands::share_origins::UnconfirmedShare;
pub use commands::shared_mailboxes::SharedMailbox;
pub use commands::snooze::SNOOZED_MESSAGES;
pub use commands::store_flags::StoreFlags;
pub use flag_changes::{FlagChange, StoreFlagsResult};

pub use email_index::attention::InboxPosition;
pub use email_index::reader::{EmailIndex, IndexPositions, ListedEmail};
pub use email_index::view::{EmailView, IndexedEmail, MessageCopy, SharedView};
pub use email_records::keys::{EmailKey, EmailList};
pub use email_records::records::{DescribeEmail, EmailChange, EmailCounts, EmailFacts};
pub use former::add::MergedCopy;
pub(crate) use former::copied_acls::{CopiedAcls, FoldersWithCopies};
pub(crate) use former::folders::{FOLDER_RANGE, FolderMerger};
pub(crate) use former::older::{LeftOfAccount, OlderMail};
pub use former::origin::{CopyOrigin, Separation};
pub use former::read::{RetainedCopy, RetainedMailbox};
pub(crate) use former::reduced_acls::ReducedAcls;
pub(crate) use former::settings::{SETTING_RANGES, SettingsMerger};
pub use former::twin::MergedTwin;
pub use former::withheld::OpenRecalls;
pub use import_step::{Applied, Difference, FolderStatus, Follow, FollowedFolder, Link, LinkName, LinkRole};
pub use import_step::{ImportAction, ImportAnswer, ImportStep, Offer, Place, Presence, TextHashes};
pub use imported_message::{ImportOutcome, ImportedMessage};
pub use mailbox_name::{MAILBOX_NAME_LEVELS, MAILBOX_NAME_OCTETS};
pub use mailbox_name::{MailboxName, SpecialUse};
pub(crate) use merge::{ACCOUNT_RANGE, ACL_RANGE, ACL_REVISION_RANGE, RightsMerger};
pub use message::{Arrival, CopySource, Quarantine};
pub use message::{BodyRef, BodySource, Delivered, Delivery, MailboxTarget, MessageMetadata, NewMessage};
pub use message::{KEYWORDS_PER_MESSAGE, SUMMARY_OCTETS, max_stored_octets};
pub(crate) use quota::ACTIVITY_MARKS;
pub use quota::{Quota, Usage};
pub use records::counters::Counters;
pub use records::hold::{HoldSummary, LegalHold, LegalHolds, UnlistedChange};
pub use records::invitation::INVITATION_NOTES;
pub use records::message::internal_date;
pub use recovery::AccountAfterLoss;
pub use repacking::requests::RepackStatus;
pub use repacking::worker::RepackConfig;
pub use search_index::headers::{PACKED_HEADER_OCTETS, PackedHeaders};
pub use search_index::preload::PRELOADED_MAILBOXES;
pub use search_index::records::IndexPart;
pub use search_index::schedule::INDEX_DUE_MESSAGES;
pub use search_index::schedule::{DueMailbox, IndexReason, is_index_sparse};
pub use search_index::search::INDEX_READS_CONCURRENCY;
pub use search_index::search::{IndexAnswer, TextQuery};
pub use search_index::write::INDEX_PART_MESSAGES;
pub use search_index::write::IndexPartWriter;
pub use searches::kept::{KeptMessage, KeptPage};
pub use searches::records::{CopyState, FoundCopy, Gap, ResultList, SearchPosition, StoredSearch};
pub use searches::store::{SEARCH_RETENTION, SearchCounts, SearchStep, SearchTask};
pub use sharing::acl::ACL_ENTRIES;
pub use sharing::acl::{Acl, AclChange, AclEntry, Grantee, RightsChange};
pub use sharing::collection_id::CollectionId;
pub use sharing::notifications::ShareNotification;
pub use sharing::rights::Rights;
pub use snapshots::diff::SnapshotDiff;
pub use snapshots::flag_sets::FlagSetId;
pub use snapshots::snapshot::{MessageEntry, Snapshot};
pub use sterna_storage_bodies::Extent;
pub use store::{MailStore, MailStoreConfig};
pub use views::user_view::UserView;
pub use views::view::View;
pub use withheld::arrival::{DeliveredBody, RECALL_WINDOW};
pub use withheld::by_account::{QuarantineRecord, QuarantinedMessage, RequestState};
pub use withheld::copies::CopyCounts;
pub use withheld::digests::DueDigest;
pub use withheld::filter::CopyFilter;
pub use withheld::hidden::Hidden;
pub use withheld::invitations::Invited;
pub use withheld::listing::{WithheldKind, WithheldMessage};
pub use withheld::releaser::{QuarantinedCopy, Releaser};
pub use word_tables::pattern::SearchPattern;

pub use crate::account_objects::{IdentityId, ListState, NamedAddress, ObjectList, StoredIdentity};
