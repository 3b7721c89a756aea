//! The owner of an attendee's copy of a meeting (`docs/develop/decisions.md#meeting-owners`). The record is the
//! `details` of the
//! account's memory of the UID, where no client can change it. Earlier releases keep it without reading it.

use serde::{Deserialize, Serialize};
use sterna_gateway_calendar::content::Component;
use sterna_gateway_calendar::itip::{self, Revision};
use sterna_storage_groupware::{ETag, Memory, Object};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Timestamp};

/// Senders that are remembered for one invitation that is not in the calendar.
///
/// Past the limit: none of them can change the meeting; the user applies their messages by hand.
const INVITING_SENDERS: usize = 8;
/// Size of the cancellations that wait for one invitation, in octets: about 25.
///
/// Past the limit: a further cancellation that overtakes its invitation arrives only as mail.
const EARLY_CANCELLATION_OCTETS: usize = 4 << 10;

/// The id and the creation time of an account, or of the one that it was restored from.
pub(crate) type Original = (AccountId, Timestamp);

/// Why a message is considered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Authority {
    /// It comes from an outbox.
    Calendar,
    /// It is authenticated mail.
    Mail(Marks),
    /// The recipient has confirmed it.
    User,
    /// The recipient has sent it as its answer.
    OwnAnswer,
}

/// What distinguishes the customers that a provider sends for under one address.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Marks {
    /// A hash of From with its name, Sender, Reply-To, the organizer's EMAIL, and the sender's account.
    pub(super) all: ETag,
    /// A hash of Reply-To, if that has another address than From.
    pub(super) reply_to: Option<ETag>,
    /// Whether the sender is within its limit for cancellations that wait.
    pub(super) may_wait: bool,
}

/// The sender of a request or a cancellation.
pub(super) struct Claimant {
    /// The address in the message's ORGANIZER.
    pub(super) organizer: String,
    /// Whether the sender has that address.
    pub(super) is_organizer: bool,
    /// The account that has it.
    pub(super) account: Option<Original>,
    /// Whether that account is shared, so that mail does not show which member has written.
    pub(super) is_shared: bool,
    /// `None` for a message from an outbox.
    pub(super) marks: Option<Marks>,
}

impl Claimant {
    fn key(&self) -> ETag {
        ETag::of(self.organizer.as_bytes())
    }

    /// Identifies the sender of cancellations that wait.
    fn early_key(&self) -> ETag {
        let mark =
            self.marks.and_then(|marks| if self.is_organizer { marks.reply_to } else { Some(marks.all) });
        early_key(&self.organizer, self.account, mark)
    }
}

fn early_key(organizer: &str, account: Option<Original>, mark: Option<ETag>) -> ETag {
    let text = format!("{organizer} {:?} {:?}", account.map(|(id, _)| id.0), mark.map(|mark| mark.0));
    ETag::of(text.as_bytes())
}

/// What the applied messages have established.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Owner {
    /// A hash of the address in ORGANIZER.
    organizer: ETag,
    /// The account that had this address. No other can change the meeting.
    account: Option<Original>,
    /// Whether a message has come from an outbox.
    is_direct: bool,
    /// [`Marks::reply_to`] of the organizer's first mail.
    reply_to: Option<ETag>,
    /// [`Marks::all`] of the invitation that the user has added by hand.
    agent: Option<ETag>,
    /// The latest that mail has brought.
    revision: Option<Revision>,
}

/// What an account knows about the senders of one meeting.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Ownership {
    owner: Option<Owner>,
    /// The organizer and [`Marks::all`] of each invitation that has arrived from another address than the organizer's,
    /// before the calendar had the meeting.
    invitations: Vec<(ETag, ETag)>,
    /// The same for invitations that were junk, not authenticated, from a guest, or met a limit. The user may have added
    /// one of them.
    rivals: Vec<(ETag, ETag)>,
    /// Cancellations that have overtaken what they cancel, with their senders.
    early: Vec<(ETag, String)>,
    /// The SEQUENCE of the series, if the last mail has left the copy with single occurrences.
    #[serde(default)]
    divided_at: Option<u32>,
    /// The age of the copies that were deleted while no owner was recorded.
    #[serde(default)]
    deleted: Option<Age>,
}

/// When an account has first stored a meeting.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Age {
    pub(super) since: Timestamp,
    /// See [`Object::is_early`].
    pub(super) is_early: bool,
}

/// Returns the memory of a meeting with the age of a copy that is deleted, if that adds anything. Otherwise storing it
/// again would make it younger than a new account with its organizer's address.
pub(crate) fn with_age_of(memory: &Memory, copy: &Object) -> Option<Memory> {
    let known = Ownership::of(memory);
    let deleted = known.age(Some(copy));
    if known.owner.is_some() || deleted == known.deleted {
        return None;
    }
    Some(Memory { details: Ownership { deleted, ..known }.encode().to_vec(), ..*memory })
}

/// Returns the memory of a meeting with the account that has its organizer's address at the import of `copy`. Returns
/// `None` if the meeting was here before: the address may have passed to that account since.
pub(crate) fn with_imported_owner(
    memory: &Memory,
    copy: &Object,
    organizer: &str,
    account: Original,
) -> Option<Memory> {
    let known = Ownership::of(memory);
    if known.owner.is_some() || known.deleted.is_some() || copy.is_early || copy.since < copy.modified {
        return None;
    }
    let owner = Some(Owner {
        organizer: ETag::of(organizer.as_bytes()),
        account: Some(account),
        is_direct: false,
        reply_to: None,
        agent: None,
        revision: None,
    });
    Some(Memory { details: Ownership { owner, ..known }.encode().to_vec(), ..*memory })
}

impl Record for Ownership {
    const VERSION: u8 = 1;
}

/// Returns the memory of a meeting without the senders of its invitations, if it has any. An import adds no mail's
/// invitation, so none of them gets a right by it.
pub(crate) fn without_invitations(memory: &Memory) -> Option<Memory> {
    let known = Ownership::of(memory);
    if known.invitations.is_empty() {
        return None;
    }
    let details = Ownership { invitations: Vec::new(), ..known }.encode().to_vec();
    Some(Memory { details, ..*memory })
}

impl Ownership {
    /// Reads the record. Without one, a meeting belongs to the address of its organizer.
    pub(super) fn of(memory: &Memory) -> Self {
        Self::decode(&memory.details).unwrap_or_default()
    }

    /// Returns the account that organizes the meeting, if one does.
    pub(super) fn account(&self) -> Option<Original> {
        self.owner.as_ref()?.account
    }

    /// Returns whether the record decides about a claim to a copy that names `organizer`.
    pub(super) fn has_owner_for(&self, organizer: &str, claimant: &Claimant) -> bool {
        self.owner.as_ref().is_some_and(|owner| {
            owner.organizer == ETag::of(organizer.as_bytes())
                || (owner.account.is_some() && owner.account == claimant.account)
        })
    }

    /// Returns the age of the oldest among a copy and the deleted ones.
    pub(super) fn age(&self, copy: Option<&Object>) -> Option<Age> {
        let own = copy.map(|copy| Age { since: copy.since, is_early: copy.is_early });
        own.into_iter().chain(self.deleted).reduce(|one, other| Age {
            since: one.since.min(other.since),
            is_early: one.is_early || other.is_early,
        })
    }

    fn owner_for(&self, claimant: &Claimant) -> Option<&Owner> {
        self.owner.as_ref().filter(|owner| owner.organizer == claimant.key())
    }

    /// Returns the sender of the invitation that the user has added. If there were several, that is not known.
    fn agent(&self, claimant: &Claimant) -> Option<ETag> {
        if let Some(owner) = self.owner_for(claimant) {
            return owner.agent.filter(|_| owner.account.is_none());
        }
        let mut senders = self.invitations.iter().filter(|(organizer, _)| *organizer == claimant.key());
        let (_, first) = senders.next()?;
        let has_rival =
            self.rivals.iter().any(|(organizer, mark)| *organizer == claimant.key() && mark != first);
        let is_complete = self.invitations.len().max(self.rivals.len()) <= INVITING_SENDERS;
        (senders.next().is_none() && !has_rival && is_complete).then_some(*first)
    }

    /// Returns whether a sender may change the copy, or create it if the calendar has none of this organizer.
    pub(super) fn admits(&self, claimant: &Claimant, has_copy: bool) -> bool {
        let marks = claimant.marks;
        match self.owner_for(claimant) {
            _ if !has_copy => claimant.is_organizer,
            _ if !claimant.is_organizer => marks.is_some_and(|marks| self.agent(claimant) == Some(marks.all)),
            Some(owner) if owner.account.is_some() => {
                owner.account == claimant.account
                    && !(owner.is_direct && claimant.is_shared && marks.is_some())
            }
            Some(Owner { reply_to: Some(known), .. }) if claimant.account.is_none() => {
                marks.and_then(|marks| marks.reply_to) == Some(*known)
            }
            _ => true,
        }
    }

    pub(super) fn is_of_other_account(&self, claimant: &Claimant) -> bool {
        self.owner.as_ref().and_then(|owner| owner.account).is_some_and(|id| Some(id) != claimant.account)
    }

    /// Notes the sender of an invitation that the user may add by hand.
    pub(super) fn note_invitation(&mut self, claimant: &Claimant) {
        let Some(marks) = claimant.marks else { return };
        let entry = (claimant.key(), marks.all);
        if self.invitations.len() <= INVITING_SENDERS && !self.invitations.contains(&entry) {
            self.invitations.push(entry);
        }
    }

    /// Notes a sender that gets no right, but keeps others from getting it. Returns whether it is new.
    pub(super) fn note_rival(&mut self, organizer: &str, marks: Marks) -> bool {
        let entry = (ETag::of(organizer.as_bytes()), marks.all);
        let is_new = self.rivals.len() <= INVITING_SENDERS && !self.rivals.contains(&entry);
        self.rivals.extend(is_new.then_some(entry));
        is_new
    }

    /// Returns whether mail has brought this version before. It must not bring back a copy that the user has deleted.
    pub(super) fn has_seen(&self, claimant: &Claimant, copy: &Component) -> bool {
        let owner = self.owner_for(claimant).filter(|owner| owner.account == claimant.account);
        let seen = owner.and_then(|owner| owner.revision).filter(|_| claimant.marks.is_some());
        seen.is_some_and(|seen| seen.covers(Revision::latest(copy)))
    }

    /// Returns whether a mail would bring back a deleted series without its changed occurrences, at wrong times.
    pub(super) fn lacks_occurrences(&self, claimant: &Claimant, message: &Component) -> bool {
        let is_same_owner = self.owner_for(claimant).is_some_and(|owner| owner.account == claimant.account);
        let numbers = itip::lone_series(message).zip(self.divided_at);
        is_same_owner && claimant.marks.is_some() && numbers.is_some_and(|(sent, known)| sent <= known)
    }

    /// Records the copy that a message has left with its series; `None` if it has cancelled a deleted one.
    pub(super) fn note_series(&mut self, copy: Option<&Component>) {
        self.divided_at = copy.and_then(itip::series_with_occurrences);
    }

    /// Records that a sender has made `copy`.
    pub(super) fn bind(&mut self, claimant: &Claimant, copy: &Component, had_copy: bool) {
        let known = self.owner_for(claimant).filter(|_| had_copy).cloned();
        let mut owner = known.unwrap_or_else(|| Owner {
            organizer: claimant.key(),
            account: None,
            is_direct: false,
            reply_to: claimant.marks.and_then(|marks| marks.reply_to).filter(|_| claimant.is_organizer),
            agent: self.agent(claimant).filter(|_| had_copy),
            revision: None,
        });
        owner.account = owner.account.or(claimant.account);
        owner.is_direct |= claimant.marks.is_none();
        if claimant.marks.is_some() {
            owner.revision = Some(Revision::latest(copy));
        }
        self.owner = Some(owner);
    }

    /// Keeps a cancellation for an invitation that may still come.
    pub(super) fn keep_early(&mut self, claimant: &Claimant, message: &Component, now_ms: i64) {
        if !claimant.marks.is_some_and(|marks| marks.may_wait) {
            return;
        }
        let mut octets: usize = self.early.iter().map(|(_, text)| text.len()).sum();
        for text in itip::early_cancellations(message, now_ms) {
            let entry = (claimant.early_key(), text);
            if octets + entry.1.len() <= EARLY_CANCELLATION_OCTETS && !self.early.contains(&entry) {
                octets += entry.1.len();
                self.early.push(entry);
            }
        }
    }

    /// Applies the sender's cancellations that have waited.
    pub(super) fn apply_early(&mut self, claimant: &Claimant, copy: &mut Component) {
        let key = claimant.early_key();
        self.early.retain(|(sender, text)| *sender != key || itip::apply_early(copy, text));
    }

    /// Applies the cancellations that have waited for a request that the user has confirmed. Only those of senders
    /// with a right to the meeting count.
    pub(super) fn apply_early_of_owner(&mut self, organizer: String, copy: &mut Component) {
        let named = Claimant { organizer, is_organizer: true, account: None, is_shared: false, marks: None };
        let owner = self.owner_for(&named);
        let account = owner.and_then(|owner| owner.account);
        let keys = [
            Some(early_key(&named.organizer, account, owner.and_then(|owner| owner.reply_to))),
            self.agent(&named).map(|agent| early_key(&named.organizer, None, Some(agent))),
        ];
        self.early.retain(|(sender, text)| !keys.contains(&Some(*sender)) || itip::apply_early(copy, text));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mail(mark: &str, is_organizer: bool) -> Claimant {
        let mark = ETag::of(mark.as_bytes());
        let marks = Some(Marks { all: mark, reply_to: Some(mark), may_wait: true });
        Claimant { organizer: "ora@far.test".into(), is_organizer, account: None, is_shared: false, marks }
    }

    #[test]
    fn rival_senders_get_no_right() {
        let [first, second] = ["first", "second"].map(|mark| mail(mark, false));
        let mut ownership = Ownership::default();
        ownership.note_invitation(&first);
        assert!(ownership.admits(&first, true) && !ownership.admits(&first, false));
        assert!(!ownership.admits(&second, true));
        ownership.note_invitation(&second);
        assert!(!ownership.admits(&first, true) && !ownership.admits(&second, true));

        // The list is filled, so that the real invitation finds no room.
        let mut ownership = Ownership::default();
        ownership.note_invitation(&second);
        for number in 0..INVITING_SENDERS {
            ownership.note_invitation(&Claimant { organizer: number.to_string(), ..mail("second", false) });
        }
        ownership.note_invitation(&first);
        assert!(!ownership.admits(&second, true));
    }

    #[test]
    fn unauthenticated_sender_only_contests() {
        let [first, second] = ["first", "second"].map(|mark| mail(mark, false));
        let mut ownership = Ownership::default();
        ownership.note_rival(&first.organizer, first.marks.expect("a mail"));
        assert!(!ownership.admits(&first, true));
        ownership.note_invitation(&first);
        assert!(ownership.admits(&first, true));
        ownership.note_rival(&second.organizer, second.marks.expect("a mail"));
        assert!(!ownership.admits(&first, true) && !ownership.admits(&second, true));
    }

    #[test]
    fn invitation_of_organizer_ends_other_claims() {
        let mut ownership = Ownership::default();
        ownership.note_invitation(&mail("guest", false));
        ownership.bind(&mail("customer", true), &Component::new("VCALENDAR"), false);
        assert!(ownership.admits(&mail("customer", true), true));
        assert!(!ownership.admits(&mail("guest", false), true));
        assert!(!ownership.admits(&mail("other customer", true), true));
    }

    #[test]
    fn meeting_stays_with_its_account() {
        let at = Timestamp::from_millis;
        let of = |id| Claimant {
            account: Some((AccountId(id), at(5))),
            is_shared: true,
            marks: None,
            ..mail("", true)
        };
        let mut ownership = Ownership::default();
        assert!(!ownership.has_owner_for("ora@far.test", &of(1)));
        ownership.note_invitation(&mail("guest", false));
        ownership.bind(&of(1), &Component::new("VCALENDAR"), true);
        assert!(ownership.has_owner_for("ora@far.test", &of(2)));
        assert!(ownership.has_owner_for("max@far.test", &of(1)));
        assert!(!ownership.has_owner_for("max@far.test", &of(2)));
        assert!(!ownership.admits(&mail("guest", false), true));
        assert!(ownership.admits(&of(1), true) && !ownership.admits(&of(2), true));
        assert!(!ownership.admits(&mail("", true), true));
        assert!(!ownership.admits(&Claimant { marks: mail("", true).marks, ..of(1) }, true));
    }
}
