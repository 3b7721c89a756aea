//! Gives a message that both regions have delivered the flags, the snooze and the mailbox that it has got in the former
//! primary region. Deletes no message.

use sterna_storage_kv::merge::compare::unless_permanent;
use sterna_storage_types::{
    AccountId, BodyId, DomainId, Error, Flags, ImportId, MailboxId, Result, SystemFlag, boxed,
};

use super::decide::{undeleted, unite, united};
use super::older_copies::Copies;
use super::read::RetainedCopy;
use crate::mailstore::MailStore;
use crate::mailstore::commands::merged_copies::{CopyChanges, MarkedChanges, ShownCopy};
use crate::mailstore::message::KEYWORDS_PER_MESSAGE;
use crate::mailstore::records::import::IMPORTS;
use crate::mailstore::records::snooze::return_time;

/// Attempts to change a message. Each one fails only if the message changes during it.
const TWIN_ATTEMPTS: usize = 5;

/// A copy of the former primary region, with the message here that has the same text.
#[derive(Debug, Clone, Copy)]
pub struct MergedTwin<'a> {
    /// The copy of the former region.
    pub copy: &'a RetainedCopy,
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
    /// The content of the mark of a copy with a change that is not applied. Each repetition of a merge reports it.
    pub const UNAPPLIED: ImportId = ImportId([0; 16]);

    fn is_snoozed(&self) -> bool {
        self.is_in_snoozed && return_time(&self.copy.record.flags).is_some()
    }

    /// Returns whether the former region has deleted, moved, copied or snoozed the message, and `here` lacks that.
    fn is_displaced(&self, here: &Copies, there: &Copies) -> bool {
        // Other steps of the merge repeat recalls and releases.
        if here.is_withheld() || there.is_withheld() {
            return false;
        }
        if self.copy.hidden.is_some() {
            return here.shown.len() > there.shown.len();
        }
        let is_snoozed = self.is_snoozed();
        let is_in_place = |own: &ShownCopy| {
            Some(own.mailbox) == self.mailbox && (!is_snoozed || return_time(&own.flags).is_some())
        };
        let is_copied = there.shown.len() > here.shown.len() + here.gone.len();
        (is_snoozed || is_copied || !there.gone.is_empty()) && !here.shown.iter().any(is_in_place)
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
        let flags = united(&undeleted(&self.copy.record.flags), &own.flags);
        let is_safe = may_move
            && self.copy.hidden.is_none()
            && here.gone.is_empty()
            && flags.keywords.len() <= KEYWORDS_PER_MESSAGE;
        is_safe.then(|| CopyChanges { present: vec![(own.clone(), None)], new: vec![(to, flags)] })
    }
}

#[boxed]
impl MailStore {
    /// Applies what `former` has done with a message that has arrived here too, except for a deletion and `\Deleted`.
    /// At a limit, only adds the system flags. Returns whether a change stays unapplied. If none does, the caller must
    /// [mark](Self::mark_merged) the copy. A commit that changes the message marks it too.
    pub async fn merge_twin(&self, former: &Self, twin: MergedTwin<'_>) -> Result<bool> {
        let mut is_at_limit = false;
        let mut attempt = 1;
        loop {
            match self.try_merge_twin(former, twin, is_at_limit).await {
                // A user has changed a copy or deleted its mailbox since it was read.
                Err(Error::Changed(_) | Error::NotFound(_)) if attempt < TWIN_ATTEMPTS => attempt += 1,
                Err(error @ Error::TooLarge(_)) if !is_at_limit => {
                    unless_permanent(Err(error))?;
                    is_at_limit = true;
                }
                Err(error) => return unless_permanent(Err(error)).map(|()| true),
                Ok(is_unapplied) => return Ok(is_unapplied),
            }
        }
    }

    async fn try_merge_twin(&self, former: &Self, twin: MergedTwin<'_>, is_at_limit: bool) -> Result<bool> {
        let MergedTwin { copy, id, account, domain, body, .. } = twin;
        let mark = IMPORTS.at(account, id).get_snapshot(&mut self.inner.db.begin()).await?;
        if let Some(mark) = mark {
            return Ok(mark.content == MergedTwin::UNAPPLIED);
        }
        let here = Copies::read(self, &self.inner.db, account, body).await?;
        let there = Copies::read(former, &former.inner.db, copy.record.account, copy.record.body).await?;
        // The folder of another node may have supplied the message, in a later state.
        let is_displaced = twin.is_displaced(&here, &there)
            && self.merged_body(copy.record.body, domain).await? != Some(body);
        let moved = twin.moved(&here, &there).filter(|_| is_displaced && !is_at_limit);
        let is_unapplied = is_at_limit || (is_displaced && moved.is_none());
        let mut flags = if copy.hidden.is_none() { undeleted(&copy.record.flags) } else { Flags::default() };
        if is_at_limit {
            flags.keywords.clear();
        }
        let changes = moved.unwrap_or_else(|| unite(&here, &[flags]).0);
        if is_unapplied || changes.present.iter().any(|(own, wanted)| wanted.as_ref() != Some(&own.flags)) {
            let after = if is_unapplied { MergedTwin::UNAPPLIED } else { id };
            let batch = [MarkedChanges { changes, id, before: None, after }];
            Box::pin(self.change_merged_copies(account, &batch)).await?;
        }
        Ok(is_unapplied)
    }
}
