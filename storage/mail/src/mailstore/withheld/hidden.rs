//! Stores a copy that no mailbox shows: a withheld one, or a deleted one of a former primary region.

use std::time::Duration;

use sterna_storage_bodies::Owner;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{Result, Timestamp, Uid};

use crate::mailstore::records::message::{
    EXPUNGED_MESSAGES, ExpungedMessage, SUMMARIES, StoredMessage, WithheldMark, encode_summary,
};
use crate::mailstore::write::expunged::schedule_purge;
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::{MailStore, NewMessage};

/// Why no mailbox shows a copy, and since when.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hidden {
    /// The start of the restore window, by the store clock.
    pub(in crate::mailstore) at: Timestamp,
    /// `None` for a copy that its user has deleted.
    pub(in crate::mailstore) mark: Option<WithheldMark>,
}

impl Hidden {
    /// Returns whether the copy is in quarantine.
    pub fn is_quarantined(self) -> bool {
        self.mark == Some(WithheldMark::Quarantined)
    }

    /// Returns the same state, with a purge that is later by `shift`.
    #[must_use]
    pub fn shifted(self, shift: Duration) -> Self {
        Self { at: self.at.plus(shift), ..self }
    }
}

impl MailStore {
    /// Stores a copy under the next UID that no mailbox shows, and that is purged after the restore window.
    pub(in crate::mailstore) async fn insert_hidden(
        &self,
        tx: &mut Transaction,
        edit: &mut MailboxEdit,
        message: &NewMessage,
        hidden: Hidden,
    ) -> Result<Uid> {
        let Hidden { at, mark } = hidden;
        let mailbox = edit.mailbox;
        let flags = edit.encode_flags(tx, &message.flags).await?;
        // Uploads are the records without a MODSEQ, and their owner can read them.
        let modseq = edit.modseq().0;
        let stored = StoredMessage { flags, modseq, ..StoredMessage::from_new(message, Timestamp::now()) };
        let uid = edit.skip_uid()?;
        if !message.flags.keywords.is_empty() {
            // The table of keywords is saved only with a new MODSEQ.
            edit.own_flags_changed();
        }
        self.reference_body(tx, &message.body, Owner::Expunged { mailbox, uid }).await?;
        let kept = ExpungedMessage { at, moved: mark.is_some(), withheld: mark, message: stored };
        EXPUNGED_MESSAGES.at(mailbox, uid.get()).set(tx, &kept);
        tx.set(SUMMARIES.key(mailbox, uid.get()), encode_summary(&message.local_header, &message.summary));
        schedule_purge(tx, mailbox, at);
        Ok(uid)
    }
}
