//! Gives a message that both regions have delivered the flags, the snooze and the mailbox that it has got in the former
//! primary region. Deletes no message. Only a lost snooze, lost keywords or a lost rescue from Trash or Junk are reported:
//! deletions and other moves are common, and their report would make an ordinary failover wait for the operator.

use sterna_storage_kv::merge::compare::unless_permanent;
use sterna_storage_types::{
    AccountId, BodyId, DomainId, Error, Flags, ImportId, MailboxId, Result, SystemFlag, Timestamp, boxed,
};

use super::decide::{undeleted, unite, united};
use super::folders::expires;
use super::older_copies::Copies;
use crate::mailstore::commands::merged_copies::{CopyChanges, MarkedChanges};
use crate::mailstore::message::KEYWORDS_PER_MESSAGE;
use crate::mailstore::records::import::IMPORTS;
use crate::mailstore::records::mailbox::all_mailboxes;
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
    /// The content of the mark of a copy that has lost its snooze, keywords or rescue. Each repetition of a merge reports it.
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

    /// Returns the mailbox of the only copy here, if that is still where it was delivered, and the former region has moved
    /// or copied the message out of that mailbox.
    fn left_mailbox(&self, here: &Copies, there: &Copies) -> Option<MailboxId> {
        let [own] = &here.shown[..] else { return None };
        let gone = there.gone.iter().map(|gone| gone.place().0);
        let has_left = own.mailbox != self.record.mailbox
            && gone.chain(there.shown.iter().map(|copy| copy.mailbox)).any(|mailbox| mailbox == own.mailbox);
        let is_wanted =
            [&own.flags, &self.record.flags].iter().all(|flags| !flags.contains(SystemFlag::Deleted));
        (has_left && is_wanted && here.gone.is_empty() && !there.is_withheld()).then_some(own.mailbox)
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
    /// Returns whether the snooze, the keywords or the rescue are lost. The caller must mark the copy unless they are.
    pub async fn merge_twin(&self, former: &Self, twin: MergedTwin<'_>) -> Result<bool> {
        let there = Copies::read(former, &former.inner.db, twin.record.account, twin.record.body).await?;
        if there.gone.is_empty()
            && there.shown.len() <= 1
            && undeleted(&twin.record.flags) == Flags::default()
        {
            return Ok(false);
        }
        let mut is_at_limit = false;
        let mut attempt = 1;
        loop {
            match self.try_merge_twin(former, twin, &there, is_at_limit).await {
                // A user has changed a copy or deleted its mailbox since it was read.
                Err(Error::Changed(_) | Error::NotFound(_)) if attempt < TWIN_ATTEMPTS => attempt += 1,
                Err(error @ Error::TooLarge(_)) if !is_at_limit => {
                    unless_permanent(Err(error))?;
                    is_at_limit = true;
                }
                Err(error) => {
                    let is_moved_or_copied = there.gone.len() + there.shown.len() > 1;
                    return unless_permanent(Err(error)).map(|()| twin.has_keywords() || is_moved_or_copied);
                }
                Ok(is_incomplete) => return Ok(is_incomplete),
            }
        }
    }

    async fn try_merge_twin(
        &self,
        former: &Self,
        twin: MergedTwin<'_>,
        there: &Copies,
        is_at_limit: bool,
    ) -> Result<bool> {
        let MergedTwin { record, id, account, domain, body, .. } = twin;
        let mark = IMPORTS.at(account, id).get_snapshot(&mut self.inner.db.begin()).await?;
        if let Some(mark) = mark {
            return Ok(mark.content == MergedTwin::INCOMPLETE);
        }
        let here = Copies::read(self, &self.inner.db, account, body).await?;
        let mut moved = twin.moved(&here, there).filter(|_| !is_at_limit);
        let mut loses_place = moved.is_none()
            && (twin.lacks_snooze(&here, there) || self.lacks_rescue(former, twin, &here, there).await?);
        // The folder of another node may have supplied the message, in a later state.
        if (moved.is_some() || loses_place) && self.merged_body(record.body, domain).await? == Some(body) {
            moved = None;
            loses_place = false;
        }
        let is_incomplete = (is_at_limit && twin.has_keywords()) || loses_place;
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

    /// Returns whether the message would expire in Trash or Junk here, although the former region has taken it out.
    async fn lacks_rescue(
        &self,
        former: &Self,
        twin: MergedTwin<'_>,
        here: &Copies,
        there: &Copies,
    ) -> Result<bool> {
        let Some(left) = twin.left_mailbox(here, there) else { return Ok(false) };
        Ok(self.lets_mail_expire(twin.account, left).await?
            && !former.lets_mail_expire(twin.record.account, twin.record.mailbox).await?)
    }

    /// Returns whether a mailbox is Trash or Junk, or is below one of them.
    async fn lets_mail_expire(&self, account: AccountId, mailbox: MailboxId) -> Result<bool> {
        let all = all_mailboxes(&mut self.inner.db.begin(), account).await?;
        Ok(all.iter().any(|(id, record)| *id == mailbox && expires(&all, &record.name)))
    }
}
