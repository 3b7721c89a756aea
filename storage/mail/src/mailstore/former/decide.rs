//! Decides what becomes of a message that both regions had at their separation (`docs/develop/decisions.md#merge`).
//!
//! | here, the message | the merge |
//! | --- | --- |
//! | is unchanged, or has only got the flags that it has in the former region | gives it the former region's mailboxes and flags |
//! | has changed in another way, or is in a mailbox that stays despite its deletion there | adds the flags that it has got there, and neither moves nor deletes it |

use std::collections::HashMap;
use std::time::Duration;

use sterna_storage_types::{Flags, ImportId, MailboxId, SystemFlag, SystemFlags, Timestamp, Uid};

use super::older_copies::{Copies, GoneCopy, digest};
use crate::mailstore::commands::merged_copies::{CopyChanges, ShownCopy};
use crate::mailstore::records::at_loss::MailboxAtLoss;
use crate::mailstore::records::snooze::is_time_keyword;

/// A message that is expunged at most this long before the deletion of its mailbox counts as deleted with it. Some
/// clients empty a mailbox first, and the worker that expunges the rest may have read the clock earlier.
const WITH_DELETION: Duration = Duration::from_secs(60);

/// What a merge has done with a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    /// It has followed the former region. With the [`Copies::digest`] here afterwards; its lowest bits are set.
    Followed(u64),
    /// Both regions have changed it in ways that agree.
    Agreed,
    /// Both regions have changed it, and it has the flags of both.
    United,
    /// It is in other mailboxes than in the former region.
    Conflict,
}

impl Outcome {
    fn followed(digest: u64) -> Self {
        Self::Followed(digest | 3)
    }
}

/// Records a merge of a message. It is stored as two numbers in an [`ImportId`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Mark {
    /// The [`Copies::digest`] in the former region.
    pub(super) former: u64,
    pub(super) outcome: Outcome,
}

impl Mark {
    pub(super) fn encode(self) -> ImportId {
        let outcome = match self.outcome {
            Outcome::Conflict => 0,
            Outcome::United => 1,
            Outcome::Agreed => 2,
            Outcome::Followed(digest) => digest,
        };
        ImportId(((u128::from(self.former) << 64) | u128::from(outcome)).to_be_bytes())
    }

    pub(super) fn decode(content: ImportId) -> Self {
        let both = u128::from_be_bytes(content.0);
        let outcome = match both as u64 {
            0 => Outcome::Conflict,
            1 => Outcome::United,
            2 => Outcome::Agreed,
            digest => Outcome::Followed(digest),
        };
        Self { former: (both >> 64) as u64, outcome }
    }
}

/// What a merge has yet to do with a message.
pub(super) struct Decision {
    pub(super) changes: CopyChanges,
    pub(super) mark: Mark,
    /// Whether the former region has put it into other mailboxes than it has here.
    pub(super) is_displaced: bool,
}

/// The mailboxes of an account.
pub(super) struct Mailboxes {
    /// Those that both regions had.
    pub(super) at_loss: HashMap<MailboxId, MailboxAtLoss>,
    /// For those of the former region, the ones here that get their messages.
    pub(super) targets: HashMap<MailboxId, MailboxId>,
    /// Those that stay here although the former region has deleted them, with the times of the deletions.
    pub(super) kept: HashMap<MailboxId, Timestamp>,
}

pub(super) fn undeleted(flags: &Flags) -> Flags {
    Flags { system: flags.system.minus(SystemFlags::EMPTY.with(SystemFlag::Deleted)), ..flags.clone() }
}

/// Keeps the snooze of `one`: the keywords of two times would state a third.
pub(super) fn united(one: &Flags, other: &Flags) -> Flags {
    let added = other.keywords.iter().filter(|keyword| !is_time_keyword(keyword));
    let keywords = one.keywords.iter().chain(added).cloned().collect();
    Flags { system: one.system.union(other.system), keywords }
}

fn sorted(mut mailboxes: Vec<MailboxId>) -> Vec<MailboxId> {
    mailboxes.sort_unstable();
    mailboxes
}

impl Mailboxes {
    /// Returns whether both regions had this UID.
    fn is_older(&self, (mailbox, uid): (MailboxId, Uid)) -> bool {
        self.at_loss.get(&mailbox).is_some_and(|then| uid.get() < then.uid_next)
    }

    /// Returns whether a copy with this MODSEQ has the flags that it had at the separation.
    fn is_unchanged(&self, place: (MailboxId, Uid), modseq: u64) -> bool {
        self.is_older(place) && self.at_loss.get(&place.0).is_some_and(|then| modseq <= then.modseq)
    }

    /// Returns whether both regions have removed a copy after their separation. An earlier removal has one time.
    fn is_removed_twice(&self, own: &GoneCopy, other: &GoneCopy) -> bool {
        let time = |gone: &GoneCopy| gone.copy.expunged.as_ref().map(|expunged| expunged.at);
        own.place() == other.place()
            && self.is_older(own.place())
            && (time(own).is_none() || time(own) != time(other))
    }

    /// Returns whether `one` has a new copy, or lacks an older one that `other` shows.
    fn is_rearranged(&self, one: &Copies, other: &Copies) -> bool {
        one.shown.iter().any(|copy| !self.is_older(copy.place()))
            || other.shown.iter().any(|copy| self.is_older(copy.place()) && !one.shows(copy.place()))
    }

    /// Returns the flags of those shown copies that have got other ones since the separation.
    fn changed_flags(&self, copies: &Copies) -> Vec<Flags> {
        let shown = copies.shown.iter().map(|copy| (copy.place(), copy.message.modseq, &copy.flags));
        let gone = copies.gone.iter().map(|copy| (copy.place(), copy.modseq, &copy.flags));
        let unchanged = shown.chain(gone).filter(|(place, modseq, _)| self.is_unchanged(*place, *modseq));
        let original: Vec<&Flags> = unchanged.map(|(.., flags)| flags).collect();
        let changed = copies.shown.iter().filter(|copy| match self.is_older(copy.place()) {
            true => !self.is_unchanged(copy.place(), copy.message.modseq),
            false => !original.contains(&&copy.flags),
        });
        changed.map(|copy| undeleted(&copy.flags)).collect()
    }

    /// Returns whether a copy here has no change of its flags that the former region lacks.
    fn agrees(&self, own: &ShownCopy, there: &Copies) -> bool {
        let place = own.place();
        let shown = there.shown.iter().filter(|copy| copy.place() == place || !there.shows(place));
        let gone = there.gone.iter().filter(|copy| copy.place() == place);
        let mut known = shown.map(|copy| &copy.flags).chain(gone.map(|copy| &copy.flags));
        self.is_unchanged(place, own.message.modseq)
            || known.any(|flags| undeleted(flags) == undeleted(&own.flags))
    }

    /// Returns whether the former region has lost a copy only by deleting a mailbox that stays here.
    fn is_kept(&self, here: &Copies, there: &Copies) -> bool {
        let is_kept = |own: &ShownCopy| {
            let Some(deleted) = self.kept.get(&own.mailbox) else { return false };
            let gone = there.gone.iter().find(|gone| gone.place() == own.place());
            let expunged = gone.and_then(|gone| gone.copy.expunged.as_ref());
            expunged.is_none_or(|it| !it.moved && it.at >= deleted.minus(WITH_DELETION))
        };
        there.shown.iter().all(|copy| self.is_older(copy.place())) && here.shown.iter().any(is_kept)
    }

    /// Returns the mailboxes here for the former region's copies, or `None` if one has none.
    fn places(&self, here: &Copies, there: &Copies) -> Option<Vec<MailboxId>> {
        let place = |copy: &ShownCopy| match here.shows(copy.place()) {
            true => Some(copy.mailbox),
            false => self.targets.get(&copy.mailbox).copied(),
        };
        there.shown.iter().map(place).collect()
    }

    /// Returns `None` if there is nothing to do. `mark` is that of an earlier merge.
    pub(super) fn decide(&self, here: &Copies, there: &Copies, mark: Option<Mark>) -> Option<Decision> {
        let any_pair = |test: &dyn Fn(&GoneCopy, &GoneCopy) -> bool| {
            here.gone.iter().any(|own| there.gone.iter().any(|other| test(own, other)))
        };
        let former = there.digest();
        // The merge of new mail repeats recalls, releases and restores.
        if mark.is_some_and(|mark| mark.former == former)
            || here.is_withheld()
            || there.is_withheld()
            || any_pair(&|own, other| own.copy.is_revived_in(&other.copy))
        {
            return None;
        }
        let is_removed_twice = any_pair(&|own, other| self.is_removed_twice(own, other));
        let is_older =
            is_removed_twice || here.shown.iter().chain(&there.shown).any(|copy| self.is_older(copy.place()));
        let is_moved = is_removed_twice || self.is_rearranged(there, here);
        let changed_flags = self.changed_flags(there);
        if mark.is_none() && !(is_older && (is_moved || !changed_flags.is_empty())) {
            return None;
        }
        let is_left_alone = match mark {
            Some(mark) => mark.outcome == Outcome::followed(here.digest()),
            None => {
                !is_removed_twice
                    && !self.is_rearranged(here, there)
                    && here.shown.iter().all(|own| self.agrees(own, there))
            }
        };
        let places = self
            .places(here, there)
            .filter(|_| !here.is_truncated && !there.is_truncated && !self.is_kept(here, there));
        let present = sorted(here.shown.iter().map(|copy| copy.mailbox).collect());
        let is_displaced = (is_moved || is_left_alone) && places.clone().map(sorted) != Some(present);
        let (changes, outcome) = match places.filter(|_| is_left_alone && !here.shown.is_empty()) {
            Some(places) => follow(here, there, &places),
            None => unite(here, &changed_flags),
        };
        let outcome = match outcome {
            Outcome::Agreed | Outcome::United if is_displaced => Outcome::Conflict,
            outcome => outcome,
        };
        Some(Decision { changes, mark: Mark { former, outcome }, is_displaced })
    }
}

/// Gives the message the former region's copies, in `places`. A copy keeps its UID if it can.
fn follow(here: &Copies, there: &Copies, places: &[MailboxId]) -> (CopyChanges, Outcome) {
    let mut present: Vec<(ShownCopy, Option<Flags>)> = Vec::new();
    for own in &here.shown {
        let same = there.shown.iter().find(|copy| copy.place() == own.place());
        present.push((own.clone(), same.map(|copy| copy.flags.clone())));
    }
    let mut new = Vec::new();
    for (copy, &place) in there.shown.iter().zip(places).filter(|(copy, _)| !here.shows(copy.place())) {
        match present.iter_mut().find(|(own, flags)| own.mailbox == place && flags.is_none()) {
            Some((_, flags)) => *flags = Some(copy.flags.clone()),
            None => new.push((place, copy.flags.clone())),
        }
    }
    let after = digest(places.iter().zip(&there.shown).map(|(place, copy)| (*place, &copy.flags)).collect());
    (CopyChanges { present, new }, Outcome::followed(after))
}

/// Adds the former region's changed flags to all copies here.
pub(super) fn unite(here: &Copies, changed: &[Flags]) -> (CopyChanges, Outcome) {
    let differs = here.shown.iter().any(|own| changed.iter().any(|flags| *flags != undeleted(&own.flags)));
    let with_all = |own: &ShownCopy| changed.iter().fold(own.flags.clone(), |all, flags| united(&all, flags));
    let present = here.shown.iter().map(|own| (own.clone(), Some(with_all(own)))).collect();
    (CopyChanges { present, new: Vec::new() }, if differs { Outcome::United } else { Outcome::Agreed })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn united_flags_keep_one_snooze() {
        let flags = |words: &str| Flags {
            keywords: words.split(' ').map(|word| word.parse().expect("an atom")).collect(),
            ..Flags::default()
        };
        let own = flags("$snooze-month-02 $snooze-day-02");
        let both = united(&own, &flags("$snooze-month-01 $snooze-day-31 $muted"));
        assert_eq!(both, flags("$snooze-month-02 $snooze-day-02 $muted"));
    }
}
