//! Tells the new mail of a former primary region from older mail that has got a new UID there.

use std::ops::RangeInclusive;

use sterna_storage_bodies::{BodyStore, Owner};
use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, BodyId, MailboxId, MailboxKey, Result, Timestamp, Uid, boxed};

use crate::mailstore::records::message::{EXPUNGED_MESSAGES, ExpungedMessage};
use crate::mailstore::{MailStore, MessageMetadata};

/// Maximum references of each kind that are read to find an account's copies of a body.
pub(super) const MERGED_BODY_OWNERS: usize = 100;

/// Where a copy comes from that the former primary region has stored after the separation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyOrigin {
    /// The account has never had its body here, or it was released or restored there and has expired here.
    New,
    /// It was moved, copied or released.
    Known,
    /// Both regions have delivered it from the queue.
    Delivered,
    /// Its user has restored this deleted message, which is still deleted here.
    Restored(MailboxKey, Uid),
    /// It was released, restored or moved there, and is withheld here or may have been removed on purpose.
    Disputed,
}

/// How the former primary region was separated from this installation.
#[derive(Debug, Clone)]
pub struct Separation {
    /// The number of the data loss.
    pub loss: u64,
    /// The times of that region's store clock at which it may have made changes alone.
    pub gap: RangeInclusive<Timestamp>,
}

/// A copy that refers to a body.
pub(super) struct OwnedCopy {
    pub(super) mailbox: MailboxKey,
    pub(super) uid: Uid,
    pub(super) expunged: Option<ExpungedMessage>,
}

impl OwnedCopy {
    /// Returns whether this is a deleted or withheld message that `later` shows as restored or released. That keeps
    /// the time of the record, while a move has its own.
    pub(super) fn is_revived_in(&self, later: &Self) -> bool {
        let (Some(own), Some(other)) = (&self.expunged, &later.expunged) else { return false };
        let is_same = (self.mailbox, self.uid, own.at) == (later.mailbox, later.uid, other.at);
        is_same && (!own.moved || own.withheld.is_some()) && other.moved && other.withheld.is_none()
    }

    fn is_deleted(&self) -> bool {
        self.expunged.as_ref().is_some_and(|expunged| !expunged.moved)
    }
}

#[boxed]
impl MailStore {
    /// Returns the origin of `record`, a copy in `former` that belongs into `account`.
    pub async fn origin_of(
        &self,
        former: &Self,
        separation: &Separation,
        record: &MessageMetadata,
        account: AccountId,
    ) -> Result<CopyOrigin> {
        let here = self.copies_of(&mut self.inner.db.begin(), account, record.body).await?;
        let there = former.copies_of(&mut former.inner.db.begin(), record.account, record.body).await?;
        let revived: Vec<_> =
            here.iter().filter(|own| there.iter().any(|other| own.is_revived_in(other))).collect();
        if let Some(copy) = revived.iter().find(|copy| copy.is_deleted()) {
            return Ok(CopyOrigin::Restored(copy.mailbox, copy.uid));
        }
        if !revived.is_empty() && here.iter().all(|copy| copy.expunged.is_some()) {
            return Ok(CopyOrigin::Disputed);
        }
        if !here.is_empty() {
            for copy in here.iter().chain(&there) {
                if copy.uid < self.first_lost_uid(separation.loss, copy.mailbox).await? {
                    return Ok(CopyOrigin::Known);
                }
            }
            return Ok(CopyOrigin::Delivered);
        }
        // This installation may have purged the message after the separation.
        let mut hidden_since = Vec::new();
        for copy in there {
            if copy.uid < self.first_lost_uid(separation.loss, copy.mailbox).await? {
                let Some(expunged) = copy.expunged else { return Ok(CopyOrigin::Known) };
                hidden_since.push(expunged.at);
            }
        }
        // If a mailbox has shown the message at the separation, its user has deleted it here.
        let is_disputed = hidden_since.iter().any(|at| separation.gap.contains(at))
            || (!hidden_since.is_empty() && !self.recalled_among(&[record.body]).await?.is_empty());
        Ok(if is_disputed { CopyOrigin::Disputed } else { CopyOrigin::New })
    }

    /// Returns the account's copies of a body, expunged ones too. Uploads are not copies. `tx` may be of either region.
    pub(super) async fn copies_of(
        &self,
        tx: &mut Transaction,
        account: AccountId,
        body: BodyId,
    ) -> Result<Vec<OwnedCopy>> {
        let mut copies = Vec::new();
        for (mailbox, uid) in self.inner.bodies.messages_with(tx, body, account, MERGED_BODY_OWNERS).await? {
            copies.push(OwnedCopy { mailbox, uid, expunged: None });
        }
        // No mailbox has the id 0, so this owner precedes all those of the account.
        let start = Owner::Expunged { mailbox: MailboxKey { account, mailbox: MailboxId(0) }, uid: Uid::MIN };
        for owner in BodyStore::owners(tx, body, Owner::EXPUNGED, Some(start), MERGED_BODY_OWNERS).await? {
            let Owner::Expunged { mailbox, uid } = owner else { continue };
            if mailbox.account != account {
                break;
            }
            let Some(value) = tx.get_snapshot(&EXPUNGED_MESSAGES.key(mailbox, uid.get())).await? else {
                continue;
            };
            let expunged = ExpungedMessage::decode(&value)?;
            if expunged.message.modseq != 0 {
                copies.push(OwnedCopy { mailbox, uid, expunged: Some(expunged) });
            }
        }
        Ok(copies)
    }
}
