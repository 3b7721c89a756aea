//! Gives a message that both regions have delivered the flags, the snooze and the mailbox that it has got in the former
//! primary region. Deletes no message. Only a lost snooze or lost keywords are reported: deletions and moves are common,
//! and their report would make an ordinary failover wait for the operator.

use sterna_storage_kv::merge::compare::unless_permanent;
use sterna_storage_types::{
    AccountId, BodyId, DomainId, Error, Flags, ImportId, MailboxId, Result, SystemFlag, Timestamp, boxed,
};

use super::decide::{undeleted, unite, united};
use super::older_copies::Copies;
use crate::mailstore::commands::merged_copies::{CopyChanges, MarkedChanges};
use crate::mailstore::message::KEYWORDS_PER_MESSAGE;
use crate::mailstore::records::import::IMPORTS;
use crate::mailstore::records::snooze::return_time;
use crate::mailstore::{MailStore, MessageMetadata};

/// Attempts to change a message. Each one fails only if the message changes during it.
const TWIN_ATTEMPTS: usize = 5;

/// A copy that the former primary region shows, with the message here that has the same text.
#[derive(Debug, Clone, Copy)]
pub struct MergedTwin<'a> {
    /// The copy of the former region.
    pub record: &'a MessageMetadata,
    /// The id of its mark.
    pub id: ImportId,
    /// The account here.
    pub account: AccountId,
    /// The domain of that account.
    pub domain: DomainId,
    /// The body here.
    pub body: BodyId,
    /// The mailbox here that stands for that of the copy, if one exists.
    pub mailbox: Option<MailboxId>,
    /// Whether the copy is in the mailbox for snoozed mail.
    pub is_in_snoozed: bool,
}

impl MergedTwin<'_> {
    /// The content of the mark of a copy that has lost its snooze or keywords. Each repetition of a merge reports it.
    pub const INCOMPLETE: ImportId = ImportId([0; 16]);

    fn is_snoozed(&self) -> bool {
        self.is_in_snoozed && return_time(&self.record.flags).is_some()
    }

    /// The time of a snooze consists of keywords too.
    fn has_keywords(&self) -> bool {
        !self.record.flags.keywords.is_empty()
    }

    /// Returns whether the copy is still snoozed, and the message is shown here without a time for its return.
    fn lacks_snooze(&self, here: &Copies, there: &Copies) -> bool {
        self.is_in_snoozed
            && return_time(&self.record.flags).is_some_and(|time| time > Timestamp::now())
            && !there.is_withheld()
            && !here.shown.is_empty()
            && here.shown.iter().all(|own| return_time(&own.flags).is_none())
    }

    /// Returns the move to the copy's mailbox, if each region has one copy, and the one here was never moved. Only a
    /// snooze also moves a copy with flags: other mailboxes may let it expire.
    fn moved(&self, here: &Copies, there: &Copies) -> Option<CopyChanges> {
        let ([own], [_]) = (&here.shown[..], &there.shown[..]) else { return None };
        let to = self.mailbox.filter(|to| *to != own.mailbox)?;
        let may_move = match self.is_snoozed() {
            true => !own.flags.contains(SystemFlag::Deleted) && return_time(&own.flags).is_none(),
            false => {
                own.flags == Flags::default() && there.gone.iter().any(|gone| gone.place().0 == own.mailbox)
            }
        };
        let flags = united(&undeleted(&self.record.flags), &own.flags);
        // Other steps of the merge repeat recalls and releases.
        let is_safe = may_move
            && here.gone.is_empty()
            && !there.is_withheld()
            && flags.keywords.len() <= KEYWORDS_PER_MESSAGE;
        is_safe.then(|| CopyChanges { present: vec![(own.clone(), None)], new: vec![(to, flags)] })
    }
}

#[boxed]
impl MailStore {
    /// Applies what `former` has done with a message that has arrived here too, except for `\Deleted`. At a limit,
    /// only adds the system flags. A commit that changes the message [marks](Self::mark_merged) the copy too.
    /// Returns whether the snooze or the keywords are lost. The caller must mark the copy unless they are.
    pub async fn merge_twin(&self, former: &Self, twin: MergedTwin<'_>) -> Result<bool> {
        let there = Copies::read(former, &former.inner.db, twin.record.account, twin.record.body).await?;
        if there.gone.is_empty() && undeleted(&twin.record.flags) == Flags::default() {
            return Ok(false);
        }
        let mut is_at_limit = false;
        let mut attempt = 1;
        loop {
            match self.try_merge_twin(twin, &there, is_at_limit).await {
                // A user has changed a copy or deleted its mailbox since it was read.
                Err(Error::Changed(_) | Error::NotFound(_)) if attempt < TWIN_ATTEMPTS => attempt += 1,
                Err(error @ Error::TooLarge(_)) if !is_at_limit => {
                    unless_permanent(Err(error))?;
                    is_at_limit = true;
                }
                Err(error) => return unless_permanent(Err(error)).map(|()| twin.has_keywords()),
                Ok(is_incomplete) => return Ok(is_incomplete),
            }
        }
    }

    async fn try_merge_twin(&self, twin: MergedTwin<'_>, there: &Copies, is_at_limit: bool) -> Result<bool> {
        let MergedTwin { record, id, account, domain, body, .. } = twin;
        let mark = IMPORTS.at(account, id).get_snapshot(&mut self.inner.db.begin()).await?;
        if let Some(mark) = mark {
            return Ok(mark.content == MergedTwin::INCOMPLETE);
        }
        let here = Copies::read(self, &self.inner.db, account, body).await?;
        let mut moved = twin.moved(&here, there).filter(|_| !is_at_limit);
        let mut loses_snooze = moved.is_none() && twin.lacks_snooze(&here, there);
        // The folder of another node may have supplied the message, in a later state.
        if (moved.is_some() || loses_snooze) && self.merged_body(record.body, domain).await? == Some(body) {
            moved = None;
            loses_snooze = false;
        }
        let is_incomplete = (is_at_limit && twin.has_keywords()) || loses_snooze;
        let mut flags = undeleted(&record.flags);
        if is_at_limit {
            flags.keywords.clear();
        }
        let changes = moved.unwrap_or_else(|| unite(&here, &[flags]).0);
        if is_incomplete || changes.present.iter().any(|(own, wanted)| wanted.as_ref() != Some(&own.flags)) {
            let after = if is_incomplete { MergedTwin::INCOMPLETE } else { id };
            let batch = [MarkedChanges { changes, id, before: None, after }];
            Box::pin(self.change_merged_copies(account, &batch)).await?;
        }
        Ok(is_incomplete)
    }
}
