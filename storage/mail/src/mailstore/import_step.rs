//! The steps in which an import follows its source, and what the account remembers for it. The import lists the
//! source and compares it with the links. The store decides what each difference means, and applies it in one
//! transaction with the records (`docs/develop/decisions.md#imports`).

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{BodyId, Flags, ImportId, MailboxId, Result, SystemFlag, Timestamp, Uid};

use super::mailbox_name::MailboxName;

/// Which changes at the source a repeated import applies. What was changed here always stays as it is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Follow {
    /// Only new mail is added. A message that was moved at the source is not new.
    AddOnly,
    /// Flags, moves and renamed folders are followed too.
    #[default]
    Changes,
    /// Messages and folders that were deleted at the source are deleted here too.
    ChangesAndDeletions,
}

/// What an IMAP server states about a folder. Other sources have the default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderStatus {
    /// Its UIDVALIDITY.
    pub uid_validity: u32,
    /// Its UIDNEXT.
    pub uid_next: Option<u64>,
    /// The number of its messages.
    pub messages: Option<u64>,
    /// Its HIGHESTMODSEQ.
    pub modseq: Option<u64>,
}

/// A folder of the source. With another name or UIDVALIDITY it is another folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowedFolder {
    /// A hash of its source, name and UIDVALIDITY.
    pub id: u64,
    /// Its name at the source, with `/` between levels.
    pub name: String,
    /// The name that its mailbox gets.
    pub mailbox_name: MailboxName,
    /// Its mailbox, which the user may have renamed.
    pub mailbox: Option<MailboxId>,
    /// A hash of the path from which it was last imported.
    pub origin: u64,
    /// Whether it shows the messages of other folders, as Gmail's All Mail does.
    pub is_virtual: bool,
    /// Whether it is an exported file, and not a part of a mail server.
    pub is_file: bool,
    /// Whether the source no longer has it.
    pub is_vanished: bool,
    /// Its status at the start of the last pass.
    pub status: FolderStatus,
    /// How far that pass has followed it. `None` if something is left to do.
    pub followed: Option<Follow>,
    /// The number of its messages that the account has or has had.
    pub known: u64,
}

/// Ties a message of the source to its copy here. Its key is the folder and a position, which in IMAP is the UID.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The id of the record of its copy.
    pub copy: ImportId,
    /// Its flags at the source, as last applied.
    pub flags: Flags,
    /// Its size.
    pub octets: u64,
    /// The `origin` of its folder when the link was made.
    pub origin: u64,
    /// What the message is to its copy.
    pub role: LinkRole,
    /// Whether the source still has it.
    pub presence: Presence,
}

/// Returns whether a copy stands for an erased one. Its id then ends with the number 0.
pub(super) fn is_blank_copy(id: ImportId) -> bool {
    id.0.ends_with(&[0; 8])
}

impl Link {
    /// Returns whether the hash of its text has expired, long after the copy was deleted.
    pub fn is_erased(&self) -> bool {
        is_blank_copy(self.copy)
    }

    /// Returns the link of an item for which the source returns only a notice. It has no copy, so earlier releases
    /// take the item for a new message, and never miss it.
    pub(super) fn notice(octets: u64) -> Self {
        let copy = ImportId([0; 16]);
        Self {
            copy,
            flags: Flags::default(),
            octets,
            origin: 0,
            role: LinkRole::Backup,
            presence: Presence::Kept,
        }
    }

    /// Returns whether the source has returned a notice in place of the item when that had this size.
    pub fn is_notice(&self, octets: u64) -> bool {
        *self == Self::notice(octets)
    }

    /// Returns whether the message has lost `\Deleted` after its copy has followed a move. It needs a copy again.
    pub fn is_revived(&self, is_virtual: bool, flags: &Flags) -> bool {
        self.role == LinkRole::Covered && !is_virtual && !flags.contains(SystemFlag::Deleted)
    }
}

/// What a message of the source is to its copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkRole {
    /// The copy follows it.
    Original,
    /// It is in a virtual folder or only waits for its expunge, and the copy follows the same message in another folder.
    Covered,
    /// It is in a file, and the account had it without an import. If the user deletes it, the file brings it back.
    Backup,
}

/// Whether the source still has a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Presence {
    /// Its folder lists it.
    Listed,
    /// The pass with this number has missed it. It may appear in another folder.
    Gone(u64),
    /// It is gone, and its copy is not to be deleted.
    Kept,
}

/// Where a message is in the account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// Its mailbox.
    pub mailbox: MailboxId,
    /// Its UID.
    pub uid: Uid,
    /// Its body, by which it is found after a move.
    pub body: BodyId,
}

/// Names a link from the side of its copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkName {
    /// The source.
    pub source: u64,
    /// The id of the folder.
    pub folder: u64,
    /// The position in the folder.
    pub position: u64,
    /// The folder's mailbox. A copy that is elsewhere was moved here.
    pub mailbox: Option<MailboxId>,
    /// The pass that has made the link.
    pub pass: u64,
    /// Whether the folder is virtual.
    pub is_virtual: bool,
    /// Whether the folder still lists the message.
    pub is_listed: bool,
    /// Whether the message has `\Deleted` at the source, which its copy did not get. Many programs move a message by
    /// COPY and this flag, and expunge it much later.
    pub is_leaving: bool,
}

/// The hashes by which a text is recognized.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextHashes {
    /// Of the whole text.
    pub content: ImportId,
    /// Of what two deliveries of the message have in common, if that identifies it.
    pub essence: Option<ImportId>,
    /// Of Message-ID, Date and Subject.
    pub envelope: ImportId,
}

/// A message of the source that has no link.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Offer {
    /// Its position in the folder.
    pub position: u64,
    /// Its flags.
    pub flags: Flags,
    /// When it arrived at the source.
    pub internal_date: Timestamp,
    /// Its size.
    pub octets: u64,
    /// The id that it has in all folders of the source.
    pub object: Option<ImportId>,
    /// The id under which former releases have recorded it.
    pub former_id: Option<ImportId>,
    /// The hashes of its text; `None` if it was not read.
    pub hashes: Option<TextHashes>,
}

/// A difference between a folder and its links.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Difference {
    /// A message has no link.
    New(Offer),
    /// The message at this position has these flags now, or is listed again.
    Listed(u64, Flags),
    /// The message at this position is no longer listed.
    Gone(u64),
    /// A message is gone, and all new messages were offered.
    Unclaimed {
        /// Its position.
        position: u64,
        /// Its copy may be deleted if a pass before this one has missed it.
        deletes_before: u64,
    },
    /// The source returns a notice in place of the item at this position, which has this size.
    Notice(u64, u64),
}

/// What became of a difference.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Applied {
    /// No mail was changed.
    Noted,
    /// The message was stored.
    Stored,
    /// The account has the message, or has had it.
    Existed {
        /// Whether it was moved.
        is_moved: bool,
        /// Whether it got other flags.
        has_new_flags: bool,
    },
    /// The message was deleted.
    Deleted,
    /// The message stays, because it was changed here or has another origin too.
    Spared,
    /// The message is new, and its text is needed.
    TextNeeded,
    /// The message cannot be stored or changed, for this reason.
    Refused(String),
    /// The message is not stored, because it may be one that the account has deleted so long ago that its hash is erased.
    Skipped,
}

/// A request of an import. Each can safely be repeated.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ImportStep {
    /// A hash of the name of the source.
    pub source: u64,
    /// The number of the pass. Changes are refused once a later pass has begun.
    pub pass: u64,
    /// Which changes the pass applies.
    pub follow: Follow,
    /// What to do.
    pub action: ImportAction,
}

/// What a step does.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ImportAction {
    /// Returns the next folders, from this id on.
    Folders(u64),
    /// Returns the next links of a folder.
    Links {
        /// The id of the folder.
        folder: u64,
        /// The first position.
        first: u64,
        /// The last position.
        last: u64,
    },
    /// Returns the links of this folder at these positions.
    LinksAt(u64, Vec<u64>),
    /// Returns the number of messages in each of these mailboxes.
    Count(Vec<MailboxId>),
    /// Returns the number of the last pass.
    LastPass,
    /// Begins the pass after the last one. A random number shows whether the step is a repetition.
    Begin(u64),
    /// Writes the records of folders.
    Save(Vec<FollowedFolder>),
    /// Gives a mailbox another name, unless that is taken.
    Rename(MailboxId, MailboxName),
    /// Deletes a mailbox if it is empty.
    Remove(MailboxId),
    /// Takes note of further messages in these mailboxes, so that they are recognized at the source.
    Index(Vec<MailboxId>),
    /// Applies differences of this folder.
    Apply(u64, Vec<Difference>),
    /// Counts a download from the source, unless the last day would then have too much. In that case it returns the
    /// seconds after which that has less.
    Download {
        /// Its size.
        octets: u64,
        /// The allowance for a day.
        daily_octets: u64,
    },
}

/// The answer to a step. An action fills only its own fields.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ImportAnswer {
    /// Folders, in the order of their ids.
    pub folders: Vec<FollowedFolder>,
    /// Links with their positions, in order.
    pub links: Vec<(u64, Link)>,
    /// The counts, or the number of the pass.
    pub numbers: Vec<u64>,
    /// What became of each difference.
    pub applied: Vec<Applied>,
    /// Whether folders, links or messages to index may be left.
    pub has_more: bool,
}

impl Record for ImportStep {
    const VERSION: u8 = 1;
}

impl Record for ImportAnswer {
    const VERSION: u8 = 1;
}

impl ImportStep {
    /// Returns the form in which `sterna import` sends the step: its length in four octets, and the record.
    pub fn to_octets(&self) -> Vec<u8> {
        let record = self.encode();
        [&(record.len() as u32).to_be_bytes()[..], &record[..]].concat()
    }
}

impl ImportAnswer {
    /// Decodes the record of an answer.
    pub fn from_octets(octets: &[u8]) -> Result<Self> {
        Self::decode(octets)
    }
}
