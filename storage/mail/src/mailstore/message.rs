//! Messages as callers pass them in and get them back.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::StagedBody;
use sterna_storage_types::{
    AccountId, BodyId, Error, Flags, MailboxId, ModSeq, OperationId, QueueId, Result, Timestamp, Uid,
};

use super::{Quota, SpecialUse};

/// Maximum keywords of one message. Whenever one keyword changes, the whole list is sent to clients.
///
/// Past the limit: STORE, APPEND: `NO [LIMIT]`.
pub const KEYWORDS_PER_MESSAGE: usize = 100;
/// Longest summary stored with a message, in octets. The store rejects a longer summary with `TooLarge`. The
/// gateway therefore omits such a summary, and derives it from the body when needed.
pub const SUMMARY_OCTETS: usize = 64 * 1024;
/// Longest local header of a delivered message, in octets. The local header holds one recipient's
/// Return-Path, Delivered-To and trace fields. It is stored in the same value as the summary.
pub(super) const PREFIX_OCTETS: usize = 16 * 1024;
/// How far a stored message may exceed `smtp.message_octets`, in octets. The server adds the local header,
/// signatures and a footer, and received mail must fit when it is stored again.
///
/// Past the limit: APPEND gets `NO [TOOBIG]`, and JMAP uploads and imports are refused.
const ADDED_TO_MESSAGE_OCTETS: u64 = 64 * 1024;

/// Returns the size of the largest message that a client or an import may store, if SMTP accepts
/// `message_octets`. A message that was received can so be stored again.
pub fn max_stored_octets(message_octets: u64) -> u64 {
    message_octets + ADDED_TO_MESSAGE_OCTETS
}

/// A committed body. The caller must hold a reference to it, so that the body is not deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BodyRef {
    /// Id of the body.
    pub id: BodyId,
    /// Size in octets.
    pub size: u64,
}

/// Body of a new message.
#[derive(Debug, Clone)]
pub enum BodySource {
    /// A new body, committed together with the message.
    Staged(StagedBody),
    /// A committed body, to which the message adds a reference.
    Shared(BodyRef),
}

impl BodySource {
    /// Id of the body.
    pub fn id(&self) -> BodyId {
        match self {
            Self::Staged(staged) => staged.id,
            Self::Shared(body) => body.id,
        }
    }

    /// Size in octets.
    pub fn size(&self) -> u64 {
        match self {
            Self::Staged(staged) => staged.size,
            Self::Shared(body) => body.size,
        }
    }

    pub(super) fn staged_octets(&self) -> usize {
        match self {
            Self::Staged(staged) => staged.staged_octets(),
            Self::Shared(_) => 0,
        }
    }
}

impl From<StagedBody> for BodySource {
    fn from(staged: StagedBody) -> Self {
        Self::Staged(staged)
    }
}

impl From<BodyRef> for BodySource {
    fn from(body: BodyRef) -> Self {
        Self::Shared(body)
    }
}

/// A message to be stored.
#[derive(Debug, Clone)]
pub struct NewMessage {
    /// The body, which all recipients share.
    pub body: BodySource,
    /// Local header: header fields for this recipient only, in front of the body. Counted in the message's
    /// size. At most `PREFIX_OCTETS`.
    pub local_header: Bytes,
    /// The structure of the message, stored so that it can be returned without reading the body. This package
    /// does not parse it. The caller must leave it empty if the structure would exceed [`SUMMARY_OCTETS`].
    pub summary: Bytes,
    /// Initial flags.
    pub flags: Flags,
    /// INTERNALDATE (RFC 9051 §2.3.3).
    pub internal_date: Timestamp,
}

impl NewMessage {
    /// Size of the whole message in octets.
    pub fn size_octets(&self) -> u64 {
        self.local_header.len() as u64 + self.body.size()
    }

    /// Returns how much memory the message occupies until it is stored.
    pub fn held_octets(&self) -> usize {
        self.written_octets()
    }

    /// Estimates how many octets the message adds to a transaction.
    pub(super) fn written_octets(&self) -> usize {
        const RECORDS: usize = 400;
        RECORDS + self.local_header.len() + self.summary.len() + self.body.staged_octets()
    }

    pub(super) fn check(&self) -> Result<()> {
        if self.local_header.len() > PREFIX_OCTETS {
            return Err(Error::TooLarge(
                format!("local header of {} octets", self.local_header.len()).into(),
            ));
        }
        if self.summary.len() > SUMMARY_OCTETS {
            return Err(Error::TooLarge(format!("summary of {} octets", self.summary.len()).into()));
        }
        if self.flags.keywords.len() > KEYWORDS_PER_MESSAGE {
            return Err(Error::TooLarge(format!("{} keywords", self.flags.keywords.len()).into()));
        }
        Ok(())
    }
}

/// Metadata of a stored message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageMetadata {
    /// Account that owns it.
    pub account: AccountId,
    /// Mailbox that contains the message. For an expunged message, the mailbox from which it was expunged.
    pub mailbox: MailboxId,
    /// UID in that mailbox.
    pub uid: Uid,
    /// Its flags. For an expunged message, the flags that it had when it was expunged.
    pub flags: Flags,
    /// MODSEQ of the last change.
    pub modseq: ModSeq,
    /// INTERNALDATE (RFC 9051 §2.3.3).
    pub internal_date: Timestamp,
    /// When it was added to this mailbox (SAVEDATE, RFC 8514).
    pub save_date: Timestamp,
    /// Size of local header and body together, in octets (RFC822.SIZE).
    pub size_octets: u64,
    /// Size of the local header in octets.
    pub local_header_octets: u32,
    /// The body. All copies of a message have the same body id (EMAILID, RFC 8474).
    pub body: BodyId,
    /// Whether an import has put it in or below Junk or Trash, whose usual expiry then spares it.
    pub is_spared: bool,
}

/// Destination of a delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum MailboxTarget {
    /// INBOX.
    Inbox,
    /// The mailbox with that special use; if there are several, the first in order of name. If there is none,
    /// the mailbox with the standard name is used, and created if necessary. If the special use has no
    /// standard name, INBOX is used.
    SpecialUse(SpecialUse),
    /// The mailbox with that id. Delivery fails with `NotFound` if it was deleted.
    Mailbox(MailboxId),
}

/// One message for one account.
#[derive(Debug, Clone)]
pub struct Delivery {
    /// Idempotency key: a delivery with the same id as an earlier delivery returns the earlier result and
    /// stores nothing.
    pub operation: OperationId,
    /// Account that receives the message.
    pub account: AccountId,
    /// Mailbox that receives the message.
    pub target: MailboxTarget,
    /// The message.
    pub message: NewMessage,
    /// Quota to enforce. It is unlimited for a message that the server has already accepted.
    pub limits: Quota,
    /// The received message of which this is a copy. Without it, the copy cannot be recalled.
    pub arrival: Option<Arrival>,
}

/// The received message to which a delivered copy belongs.
#[derive(Debug, Clone)]
pub struct Arrival {
    /// Queue id under which the message was accepted.
    pub id: QueueId,
    /// Whether the message has waited in the queue, and so may have been recalled meanwhile.
    pub is_queued: bool,
    /// Set if the copy goes into quarantine.
    pub quarantine: Option<Quarantine>,
    /// Set if the message has come through a backup region. The delivery then stores nothing if another entry or a
    /// merge has given the account a copy with the same fingerprint.
    pub source: Option<CopySource>,
    /// Set if the message has an invitation: a few octets for the task that applies it to a calendar. They are not
    /// encrypted at first. A withheld copy gets no task.
    pub invitation: Option<Bytes>,
}

/// Identifies a copy that the account may also get in another way.
#[derive(Debug, Clone, Copy)]
pub struct CopySource {
    /// The queue entry that delivers it.
    pub entry: OperationId,
    /// Its [`NewMessage::fingerprint`].
    pub fingerprint: OperationId,
}

/// Why a copy goes into quarantine, and for how long.
#[derive(Debug, Clone)]
pub struct Quarantine {
    /// A short code for administrators.
    pub reason: String,
    /// Time during which the copy can be released.
    pub retention: Duration,
}

/// Location of a delivered message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivered {
    /// Id of the mailbox.
    pub mailbox: MailboxId,
    /// The mailbox's UIDVALIDITY.
    pub uid_validity: u32,
    /// UID of the message. The mailbox does not show it if the copy is withheld.
    pub uid: Uid,
}
