//! Applies one message to one account. The long work is done on the calendar as it was read. The commit finds it
//! unchanged, or the work begins again; so two nodes cannot give one room away twice.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use sterna_gateway_calendar::Object as CalendarObject;
use sterna_gateway_calendar::content::{self, Component};
use sterna_gateway_calendar::itip::{
    self, Addresses, Applied, Invalid, Origin, Received, Refusal, Trust, organizer_of, working_octets,
};
use sterna_gateway_net::budget::{Reservation, committing, compute};
use sterna_storage_directory::{Account, Resolution};
use sterna_storage_groupware::{
    Attributes, CollectionKind, Components, ETag, Edit, Home, HomeEdit, Lane, Memory, MemoryCause, Object,
    Source, SyncToken,
};
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_mail::mailstore::Quota;
use sterna_storage_types::{
    AccountId, Address, Error as StorageError, Result as StorageResult, Timestamp, boxed,
};

use super::decide::{receive_confirmed, receive_from};
use super::guards::extent;
use super::inbox::InboxItem;
use super::ownership::{Authority, Claimant, Ownership};
use super::rooms::Booking;
use super::roster::Roster;
use super::task::Task;
use super::unanswered::{Unanswered, allowance_octets};
use crate::copies::{Held, OVER_QUOTA_GROWTH_OCTETS, Update, noted_organizer};
use crate::defaults::{calendar_for, provision};
use crate::error::{Error, Result, optional};
use crate::index::{attributes_of, next_schedule_tag, remember};
use crate::model::property;
use crate::service::{GROUPWARE_WAIT, Groupware};

/// How often the work begins again before it is left to a later attempt.
const APPLY_ATTEMPTS: usize = 8;

/// What a message has done to an account. The text is fit for the trace.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Verdict {
    /// It has changed the calendar.
    #[error("the calendar is changed")]
    Applied,
    /// It may not, or need not, change the calendar.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Calendars are off for the account, or it has none for this kind of object.
    #[error("the account has no calendar for it")]
    NoCalendar,
    /// The account is a room.
    #[error("the sender may not book this room")]
    NotBookable,
    /// The account, its domain or the calendar is full.
    #[error("the account is full")]
    Full,
    /// The message is recalled, or a refresh would bring what a guard of mail has kept out.
    #[error("the message, or an earlier one about the meeting, is recalled or refused")]
    Withheld,
}

impl Verdict {
    /// Returns whether a smaller message might have been applied.
    pub fn lacks_room(self) -> bool {
        matches!(self, Self::Full | Self::Refused(Refusal::TooLarge | Refusal::Unanswered))
    }
}

/// Where a mail comes from.
#[derive(Debug, Clone, Copy)]
pub(super) struct MailSource<'a> {
    /// Its author, which the caller has authenticated.
    pub(super) sender: &'a Address,
    /// What the copy records about it.
    pub(super) source: &'a Source,
}

/// A message for one account.
#[derive(Clone, Copy)]
pub(super) struct Incoming<'a> {
    pub(super) recipient: &'a Account,
    pub(super) message: &'a Component,
    /// What the scheduling inbox stores of `message`, if that is made already.
    pub(super) item: Option<&'a InboxItem>,
    /// The memory of `message`.
    pub(super) memory_octets: usize,
    pub(super) sender: &'a Addresses,
    /// The sender, if it is an account.
    pub(super) account: Option<&'a Account>,
    /// See [`Received::via`].
    pub(super) via: Option<&'a str>,
    pub(super) origin: Origin,
    pub(super) source: &'a Source,
}

/// What was read of the recipient's account.
pub(super) struct Found {
    object: Option<Object>,
    /// The account that has it: another one for a meeting that the recipient organizes in a shared calendar.
    holder: AccountId,
    /// Whether it is the copy of another account, which organizes the meeting in the recipient's calendar.
    is_hosted: bool,
    memory: Memory,
    state: SyncToken,
    /// The [reminders](property::REMINDERS) of the calendar that takes new events, if the account has no copy.
    reminders: [String; 2],
}

impl Found {
    pub(super) fn has_copy(&self) -> bool {
        self.object.is_some()
    }

    pub(super) fn size_octets(&self) -> usize {
        self.object.as_ref().map_or(0, |copy| copy.size_octets)
    }

    pub(super) fn ownership(&self) -> Ownership {
        Ownership::of(&self.memory)
    }
}

/// What to commit.
struct Plan {
    attributes: Attributes,
    text: String,
    item: Option<InboxItem>,
    task: Option<Bytes>,
    quota: Quota,
    /// The record of the meeting's owner, if it changes.
    ownership: Option<Bytes>,
    /// The organizer, if the copy counts as an unanswered invitation of a stranger, or as one without a mail.
    stranger: Option<String>,
}

/// On what grounds a message is applied.
struct Grounds {
    trust: Trust,
    /// Present for a request or a cancellation, unless the recipient has confirmed it.
    claimant: Option<Claimant>,
}

/// Returns the account's copy of a meeting. Other calendars may have imported copies of it.
#[boxed]
pub(super) async fn copy_of(home: &mut Home<'_>, uid: &str) -> StorageResult<Option<Object>> {
    let objects = home.objects_with_uid(CollectionKind::Calendar, uid).await?;
    Ok(objects.into_iter().min_by_key(|object| (object.attributes.schedule_tag.is_none(), object.id)))
}

#[boxed]
impl Groupware {
    /// Applies a message that the recipient has confirmed. `attendee` chooses among the answers in a reply.
    pub(crate) async fn apply_confirmed(
        &self,
        recipient: &Account,
        message: &Component,
        memory_octets: usize,
        attendee: Option<&str>,
    ) -> Result<Verdict> {
        let mut named = organizer_of(message);
        if message.has_value("METHOD", "REPLY") {
            let mut all = itip::attendees_of(message);
            named = attendee.map(str::to_owned).or_else(|| all.pop_first().filter(|_| all.is_empty()));
        }
        let sender = &Addresses::new(named);
        let incoming = Incoming {
            recipient,
            message,
            item: None,
            memory_octets,
            sender,
            account: None,
            via: None,
            origin: Origin::Mail,
            source: &Source { actor: Some(recipient.id), ..Source::default() },
        };
        let (verdict, has_task) = self.apply_as(incoming, Authority::User).await?;
        if has_task {
            self.send_scheduled(recipient.id).await;
        }
        Ok(verdict)
    }

    /// Applies a message from an outbox. Also returns whether the recipient's outbox has got a task.
    pub(super) async fn apply(&self, incoming: Incoming<'_>) -> Result<(Verdict, bool)> {
        self.apply_as(incoming, Authority::Calendar).await
    }

    pub(super) async fn apply_as(
        &self,
        incoming: Incoming<'_>,
        authority: Authority,
    ) -> Result<(Verdict, bool)> {
        let Incoming { recipient, message, .. } = incoming;
        if !recipient.room && !self.is_enabled_for(recipient.id).await? {
            return Ok((Verdict::NoCalendar, false));
        }
        // A suspended room sends nothing.
        if books_room(&incoming) && !recipient.enabled {
            return Ok((Verdict::NotBookable, false));
        }
        let Some(uid) = message.components.iter().find_map(|part| part.value("UID")).map(content::unescape)
        else {
            return Ok((Refusal::from(Invalid::Malformed).into(), false));
        };
        // The store keeps notes under such names.
        if uid.starts_with('\0') {
            return Ok((Refusal::from(Invalid::Malformed).into(), false));
        }
        let addresses = Addresses::new(self.calendar_addresses(recipient).await?);
        let grounds = self.grounds(incoming, authority).await?;
        for _ in 0..APPLY_ATTEMPTS {
            match self.try_apply(incoming, &addresses, &uid, &grounds).await {
                Err(Error::Storage(StorageError::Changed(_))) => {}
                Err(Error::Storage(StorageError::OverQuota(_))) => return Ok((Verdict::Full, false)),
                Err(Error::Storage(StorageError::TooLarge(_))) => {
                    return Ok((Refusal::TooLarge.into(), false));
                }
                Err(Error::Calendar(_)) => return Ok((Refusal::from(Invalid::Malformed).into(), false)),
                result => return result,
            }
        }
        Err(StorageError::Conflict.into())
    }

    async fn grounds(&self, incoming: Incoming<'_>, authority: Authority) -> Result<Grounds> {
        let marks = match authority {
            Authority::Calendar => None,
            Authority::Mail(marks) => Some(marks),
            Authority::User => return Ok(Grounds { trust: Trust::Confirmed, claimant: None }),
            Authority::OwnAnswer => return Ok(Grounds { trust: Trust::OwnAnswer, claimant: None }),
        };
        let Incoming { recipient, message, sender, account, .. } = incoming;
        let is_colleague = match account {
            Some(account) => self.directory.are_colleagues(account.domain, recipient.domain).await?,
            None => false,
        };
        let trust = if is_colleague { Trust::Colleague } else { Trust::Stranger };
        let is_claim = message.has_value("METHOD", "REQUEST") || message.has_value("METHOD", "CANCEL");
        let Some(organizer) = organizer_of(message).filter(|_| is_claim) else {
            return Ok(Grounds { trust, claimant: None });
        };
        let is_organizer = sender.contains(&organizer);
        let account = account.filter(|_| is_organizer);
        let mut other = None;
        // An outbox can send for another account than its own.
        if account.is_some_and(|account| account.address.to_string().to_lowercase() != organizer)
            && let Ok(address) = organizer.parse()
        {
            other = self.account_behind(&address).await?;
        }
        let original = match other.as_deref().or(account) {
            Some(account) => Some(self.directory.original_of(account).await?),
            None => None,
        };
        let is_shared = account.is_some_and(|account| account.shared);
        Ok(Grounds {
            trust,
            claimant: Some(Claimant { organizer, is_organizer, account: original, is_shared, marks }),
        })
    }

    /// Returns the one account that has an address, also as an alias or with a `+detail`.
    pub(crate) async fn account_behind(&self, address: &Address) -> Result<Option<Arc<Account>>> {
        if let Some(account) = self.directory.account_by_address(address).await? {
            return Ok(Some(account));
        }
        let Resolution::Deliver { accounts, .. } = self.directory.resolve(address).await? else {
            return Ok(None);
        };
        let [account] = &accounts[..] else { return Ok(None) };
        Ok(self.directory.is_address_of(account.id, address).await?.then(|| account.clone()))
    }

    /// Fails with `Changed` if the calendar has changed meanwhile.
    async fn try_apply(
        &self,
        incoming: Incoming<'_>,
        addresses: &Addresses,
        uid: &str,
        grounds: &Grounds,
    ) -> Result<(Verdict, bool)> {
        let Incoming { recipient, message, sender, via, origin, .. } = incoming;
        let found = self.find(recipient, uid).await?;
        // It is up to date, and what one attendee gets, such as its removal, does not hold for the others.
        if found.is_hosted {
            return Ok((Refusal::Unchanged.into(), false));
        }
        let (stored, remainder, mut memory) =
            self.read_excerpt(found.holder, found.object.as_ref(), &incoming).await?;
        let now_ms = Timestamp::now().as_millis();
        let received =
            Received { stored: stored.as_ref(), message, sender, recipient: addresses, via, origin, now_ms };
        let Grounds { trust, claimant } = grounds;
        let (applied, ownership) = self.decide_message(recipient, received, &found, grounds).await?;
        let Applied { mut object, changes_tag, dispatch } = match applied {
            Ok(applied) => applied,
            Err(refusal) => {
                // The recipient is the organizer of a copy in another account, so no sender can own it.
                if let Some(ownership) = ownership.as_ref().filter(|_| found.holder == recipient.id) {
                    self.note_refused(recipient, uid, &found, ownership).await?;
                }
                let whole = stored.as_ref().filter(|_| refusal == Refusal::Outdated && remainder.is_none());
                return Ok((refusal.into(), self.catch_up(incoming, &found, whole).await?));
            }
        };
        if stored.is_none() && !recipient.room {
            itip::add_reminders(&mut object, message, found.reminders.each_ref().map(String::as_str));
        }
        let mut task = dispatch.map(|dispatch| Task::new(dispatch, recipient));
        let mut object =
            compute(|| CalendarObject::new(object).and_then(|new| new.check().map(|()| new))).await?;
        if books_room(&incoming) {
            let is_by_mail = origin == Origin::Mail;
            let booking = Booking { room: recipient, addresses, organizer: incoming.account, is_by_mail };
            let answer = self.answer_booking(booking, object).await?;
            if !answer.is_allowed && stored.is_none() {
                return Ok((Verdict::NotBookable, self.send_refusal(recipient, answer.task).await?));
            }
            object = answer.copy;
            task = answer.task;
        }
        let quota = Quota::of(&self.directory, recipient).await?;
        let mut plan = compute(|| plan(&incoming, &found, &object, changes_tag, quota)).await?;
        if let Some(remainder) = remainder {
            remainder.complete(object.calendar(), &mut plan.text, &mut plan.attributes, &mut memory).await?;
            // A refresh from an excerpt would take the other occurrences out of the attendees' copies.
            task = None;
        }
        let is_stranger = *trust == Trust::Stranger && origin == Origin::Mail;
        let is_unanswered = stored.as_ref().is_none_or(|stored| itip::is_unanswered(stored, addresses));
        let is_silent = origin == Origin::Colleague && incoming.source.messages.is_empty();
        let is_counted = (is_silent || (is_stranger && is_unanswered)) && !recipient.room;
        let stranger = claimant.as_ref().filter(|_| is_counted);
        let stranger = stranger.map(|claimant| claimant.organizer.clone());
        let is_shown = |item: &InboxItem| {
            let is_limited = is_stranger || stranger.is_some();
            *trust != Trust::OwnAnswer && (!is_limited || item.fits_into(allowance_octets(quota)))
        };
        let item = plan.item.filter(is_shown);
        let plan = Plan { task: task.map(|task| task.encode()), item, ownership, stranger, ..plan };
        // The attendee has deleted the cancelled copy, and an earlier invitation arrives late.
        let is_cancelled = found.memory.is_cancelled && plan.attributes.revision < found.memory.revision;
        if is_cancelled && stored.is_none() && origin == Origin::Mail {
            return Ok((Refusal::Outdated.into(), false));
        }
        self.store_plan(incoming, &found, &plan).await
    }

    /// Brings the current version to a colleague that has answered an earlier one. Returns whether the organizer's
    /// outbox has got a task.
    async fn catch_up(
        &self,
        incoming: Incoming<'_>,
        found: &Found,
        copy: Option<&Component>,
    ) -> Result<bool> {
        let Incoming { recipient, message, origin, .. } = incoming;
        let is_due = origin == Origin::Colleague
            && message.has_value("METHOD", "REPLY")
            && found.holder == recipient.id;
        let Some((object, copy)) = found.object.as_ref().zip(copy).filter(|_| is_due) else {
            return Ok(false);
        };
        let Some(dispatch) = compute(|| itip::catch_up(copy, message)).await else { return Ok(false) };
        let task = Task::new(dispatch, recipient).encode();
        let edit = self.store.edit();
        let add = async |tx: &mut Transaction| {
            let mut home = edit.open(tx, recipient.id).await?;
            if home.object(object.id).await?.as_ref() != Some(object) {
                return Err(StorageError::Changed("the calendar".into()));
            }
            home.add_task(Lane::Outgoing, task.clone()).await
        };
        match committing(edit.run(add)).await {
            Ok(_) => Ok(true),
            // The recipient's full outbox must not hold up the sender's.
            Err(StorageError::Overloaded(_)) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns what a message makes of the copy, and the record of its owner if that changes.
    async fn decide_message(
        &self,
        recipient: &Account,
        received: Received<'_>,
        found: &Found,
        grounds: &Grounds,
    ) -> Result<(Result<Applied, Refusal>, Option<Bytes>)> {
        let Received { stored, message, sender, .. } = received;
        let Grounds { trust, claimant } = grounds;
        let known = found.ownership();
        let is_too_young = match claimant {
            Some(claimant) => self.is_too_young(claimant, recipient, found, stored).await?,
            None => false,
        };
        let decide = || {
            let mut ownership = known.clone();
            let receive = |received: &Received<'_>| receive(received, recipient, *trust);
            let applied = match claimant {
                Some(_) if is_too_young => Err(Refusal::NotOrganizer),
                Some(claimant) => receive_from(claimant, &mut ownership, &received, &receive),
                None if *trust == Trust::Confirmed => receive_confirmed(&mut ownership, &received, &receive),
                None => receive(&received),
            };
            (applied, (ownership != known).then(|| ownership.encode()))
        };
        let (mut applied, ownership) = compute(decide).await;
        // A user can be listed in some parts, and belong to a group that others list.
        let is_recorded =
            applied.is_ok() && message.has_value("METHOD", "REPLY") && *trust != Trust::OwnAnswer;
        if let Some(stored) = stored.filter(|_| is_recorded || matches!(applied, Err(Refusal::NotInvited)))
            && let Some(via) = Roster::new(&self.directory, recipient)
                .way_to(sender, attendees_without(stored, sender))
                .await?
        {
            applied = compute(|| itip::receive_with(&Received { via: Some(&via), ..received }, *trust)).await;
        }
        Ok((applied, ownership))
    }

    /// Returns whether a sender here may have got the organizer's address after a copy without a recorded owner was
    /// stored. That is the address in `stored`: a message can name another one of its sender.
    async fn is_too_young(
        &self,
        claimant: &Claimant,
        recipient: &Account,
        found: &Found,
        stored: Option<&Component>,
    ) -> Result<bool> {
        let known = found.ownership();
        let (Some(copy), Some(named)) = (&found.object, stored.and_then(organizer_of)) else {
            return Ok(false);
        };
        let is_due = claimant.is_organizer && !known.has_owner_for(&named, claimant);
        let Some(age) = known.age(Some(copy)).filter(|_| is_due) else { return Ok(false) };
        let Ok(address) = named.parse::<Address>() else { return Ok(claimant.account.is_some()) };
        // Aliases and groups have no date, so only an account's own address counts.
        let Some(original) = claimant.account else {
            let resolution = self.directory.resolve(&address).await?;
            return Ok(matches!(resolution, Resolution::Deliver { accounts, groups, .. }
                if !accounts.is_empty() || !groups.is_empty()));
        };
        let holder = self.directory.account_by_address(&address).await?;
        let Some(organizer) = holder.filter(|one| one.address.lookup_key() == address.lookup_key()) else {
            return Ok(true);
        };
        let held_since = organizer.address_since.unwrap_or(original.1);
        if age.since < held_since || self.directory.original_of(&organizer).await? != original {
            return Ok(true);
        }
        if !age.is_early || held_since <= self.directory.original_of(recipient).await?.1 {
            return Ok(false);
        }
        // The age is not known. So the sender must have had the meeting under an earlier release too.
        let own = self.find(&organizer, &copy.attributes.uid).await?;
        Ok(!own.ownership().age(own.object.as_ref()).is_some_and(|age| age.is_early))
    }

    /// Commits a plan in the account that has the copy. Also returns whether the recipient's outbox has got a task.
    async fn store_plan(
        &self,
        incoming: Incoming<'_>,
        found: &Found,
        plan: &Plan,
    ) -> Result<(Verdict, bool)> {
        let Incoming { recipient, message, origin, .. } = incoming;
        if let Some(object) = found.object.clone().filter(|_| found.holder != recipient.id) {
            let copy = Held { account: found.holder, object };
            let update = Update {
                attributes: &plan.attributes,
                text: &plan.text,
                task: plan.task.as_ref(),
                source: Some((incoming.source, extent(message, origin))),
            };
            if !self.update_shared_copy(recipient.id, &copy, update).await? {
                return Ok((Verdict::Withheld, false));
            }
            return Ok((Verdict::Applied, plan.task.is_some()));
        }
        let edit = self.store.edit();
        let commit = async |tx: &mut Transaction| commit(edit, tx, &incoming, found, plan).await;
        let verdict = committing(edit.run(commit)).await?;
        Ok((verdict, verdict == Verdict::Applied && plan.task.is_some()))
    }

    /// Stores what a refused message has added to the record of the meeting's owner.
    pub(super) async fn note_refused(
        &self,
        recipient: &Account,
        uid: &str,
        found: &Found,
        ownership: &[u8],
    ) -> Result<()> {
        let edit = self.store.edit();
        let commit = async |tx: &mut Transaction| {
            let mut home = edit.open(tx, recipient.id).await?;
            if copy_of(&mut home, uid).await? != found.object {
                return Err(StorageError::Changed("the calendar".into()));
            }
            provision(&mut home, recipient)?;
            note_ownership(&mut home, uid, found, ownership, MemoryCause::Refused).await
        };
        Ok(committing(edit.run(commit)).await?)
    }

    /// Reads an account's copy of a meeting, with the memory to apply a message of `message_octets` to it.
    pub(crate) async fn read_meeting(
        &self,
        account: &Account,
        uid: &str,
        message_octets: usize,
    ) -> Result<Option<(Held, Component, Reservation)>> {
        let Found { object, holder, .. } = self.find(account, uid).await?;
        let (copy, memory) = self.read_copy(holder, object.as_ref(), message_octets).await?;
        Ok(object.zip(copy).map(|(object, copy)| (Held { account: holder, object }, copy, memory)))
    }

    pub(super) async fn find(&self, account: &Account, uid: &str) -> Result<Found> {
        let mut tx = self.store.begin();
        let mut home = self.store.open(&mut tx, account.id).await?;
        let object = copy_of(&mut home, uid).await?;
        let memory = home.memory(uid).await?.unwrap_or_default();
        let reminders =
            if object.is_none() { default_reminders(&mut home).await? } else { Default::default() };
        let state = home.objects_state(CollectionKind::Calendar);
        let mut is_hosted = false;
        if let Some(own) = object.as_ref().filter(|own| own.attributes.schedule_tag.is_some())
            && let Some(organizer) = noted_organizer(&mut home, uid).await?
        {
            let live = optional(self.shared_copy(&mut tx, organizer, uid).await)?.flatten();
            is_hosted = live.is_some_and(|live| live.place() == (account.id, own.id));
        }
        let mut found = Found { object, holder: account.id, is_hosted, memory, reminders, state };
        if found.object.as_ref().is_none_or(|own| own.attributes.schedule_tag.is_none())
            && let Some(Held { account, object }) = self.shared_copy(&mut tx, account.id, uid).await?
        {
            found.holder = account;
            found.object = Some(object);
        }
        Ok(found)
    }

    /// Reads a stored meeting, with the memory to apply a message of `message_octets` to it.
    pub(super) async fn read_copy(
        &self,
        owner: AccountId,
        object: Option<&Object>,
        message_octets: usize,
    ) -> Result<(Option<Component>, Reservation)> {
        let Some(object) = object else {
            return Ok((None, self.reserve(working_octets(message_octets)).await?));
        };
        let mut memory = self.reserve(object.size_octets).await?;
        let octets = self.store.open(&mut self.store.begin(), owner).await?.content(object).await?;
        let octets = octets.ok_or(StorageError::Changed("the meeting".into()))?;
        let parsed_octets = content::memory_octets(&octets);
        memory
            .grow_to(parsed_octets + working_octets(parsed_octets + message_octets), GROUPWARE_WAIT)
            .await?;
        let calendar =
            compute(|| content::parse(&octets)).await.map_err(sterna_gateway_calendar::Invalid::from)?;
        Ok((Some(calendar), memory))
    }
}

/// A room is refreshed only for a private meeting, and takes nothing but the privacy: no booking is checked then.
fn receive(received: &Received<'_>, recipient: &Account, trust: Trust) -> Result<Applied, Refusal> {
    let mut applied = itip::receive_with(received, trust)?;
    if recipient.room && received.origin == Origin::Refresh {
        applied.object = received.stored.and_then(itip::made_private).ok_or(Refusal::Unchanged)?;
    }
    Ok(applied)
}

fn books_room(incoming: &Incoming<'_>) -> bool {
    let is_request = incoming.message.has_value("METHOD", "REQUEST");
    incoming.recipient.room && is_request && incoming.origin != Origin::Refresh
}

fn plan(
    incoming: &Incoming<'_>,
    found: &Found,
    object: &CalendarObject,
    changes_tag: bool,
    quota: Quota,
) -> Result<Plan> {
    let old = found.object.as_ref().map(|old| &old.attributes);
    let text = object.to_string();
    let name = old.map_or_else(|| new_name(object.uid()), |old| old.name.clone());
    let tag = match old.and_then(|old| old.schedule_tag.as_deref()) {
        Some(tag) if !changes_tag => tag.to_owned(),
        former => next_schedule_tag(former, Timestamp::now().as_millis()),
    };
    let is_shown = incoming.origin != Origin::Refresh && !incoming.recipient.room;
    let item = is_shown.then(|| incoming.item.cloned().or_else(|| InboxItem::of(incoming.message))).flatten();
    let attributes = attributes_of(object, &name, Some(tag))?;
    Ok(Plan { attributes, text, item, task: None, quota, ownership: None, stranger: None })
}

/// Returns the name of a new copy. Thunderbird stores an invitation that it has read in a mail as UID.ics.
fn new_name(uid: &str) -> String {
    let is_plain = |octet: u8| octet.is_ascii_alphanumeric() || b"-_.@".contains(&octet);
    match uid.len() <= 200 && uid.bytes().all(is_plain) {
        true => format!("{uid}.ics"),
        false => format!("{}.ics", ETag::of(uid.as_bytes())),
    }
}

#[boxed]
async fn commit(
    edit: Edit<'_>,
    tx: &mut Transaction,
    incoming: &Incoming<'_>,
    found: &Found,
    plan: &Plan,
) -> StorageResult<Verdict> {
    let mut home = edit.open(tx, incoming.recipient.id).await?;
    if copy_of(&mut home, &plan.attributes.uid).await? != found.object
        || (books_room(incoming) && home.objects_state(CollectionKind::Calendar) != found.state)
    {
        return Err(StorageError::Changed("the calendar".into()));
    }
    provision(&mut home, incoming.recipient)?;
    home.trust_shared_lines();
    let mut attributes = plan.attributes.clone();
    let (calendar, quota) = match &found.object {
        Some(old) if plan.text.len() <= old.size_octets + OVER_QUOTA_GROWTH_OCTETS => {
            (old.collection, Quota::default())
        }
        Some(old) => (old.collection, plan.quota),
        None => {
            let Some(calendar) = calendar_for(&mut home, attributes.components).await? else {
                return Ok(Verdict::NoCalendar);
            };
            if home.object_named(calendar, &attributes.name).await?.is_some() {
                attributes.name = format!("{}.ics", ETag::of(plan.text.as_bytes()));
            }
            (calendar, plan.quota)
        }
    };
    let mut unanswered = None;
    if let Some(organizer) = &plan.stranger {
        let old = found.object.as_ref();
        let mut list = Unanswered::read(&mut home, incoming.origin, old.map(|old| old.id)).await?;
        let is_free = old.is_some_and(|old| {
            let is_cancellation = attributes.is_cancelled && incoming.message.has_value("METHOD", "CANCEL");
            is_cancellation || plan.text.len() <= old.size_octets
        });
        if !is_free && !list.make_room(&mut home, organizer, plan.text.len(), plan.quota).await? {
            return Ok(Refusal::Unanswered.into());
        }
        unanswered = Some((list, organizer));
    }
    let extent = extent(incoming.message, incoming.origin);
    if !home.admit(incoming.source, extent, found.object.as_ref(), &attributes).await? {
        return Ok(Verdict::Withheld);
    }
    let copy = home.put(calendar, &attributes, plan.text.as_bytes(), quota).await?;
    if let Some((list, organizer)) = unanswered {
        list.add(&mut home, organizer, &copy).await?;
    }
    if let Some(ownership) = &plan.ownership {
        // Without the record, the meeting would belong to an address. A full account still gets cancellations.
        if !incoming.message.has_value("METHOD", "CANCEL") {
            home.check_memory(&attributes.uid, MemoryCause::Applied).await?;
        }
        note_ownership(&mut home, &attributes.uid, found, ownership, MemoryCause::Applied).await?;
    }
    remember(&mut home, &attributes, attributes.is_cancelled).await?;
    if let Some(item) = &plan.item {
        item.add(&mut home, plan.quota).await?;
    }
    if let Some(task) = &plan.task {
        // The recipient's full outbox must not hold up the sender's. A room must answer; a refresh can be left out.
        match home.add_task(Lane::Outgoing, task.clone()).await {
            Err(StorageError::Overloaded(why)) if books_room(incoming) => {
                return Err(StorageError::OverQuota(why));
            }
            Ok(_) | Err(StorageError::Overloaded(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(Verdict::Applied)
}

/// Replaces the record of a meeting's owner, if there is room. Fails with `Changed` if it is no longer the one that was
/// found.
#[boxed]
async fn note_ownership(
    home: &mut HomeEdit<'_>,
    uid: &str,
    found: &Found,
    ownership: &[u8],
    cause: MemoryCause,
) -> StorageResult<()> {
    let has_room = home.may_remember(uid, cause).await?;
    let known = home.memory(uid).await?.unwrap_or_default();
    if known.details != found.memory.details {
        return Err(StorageError::Changed("the meeting".into()));
    }
    if has_room { home.remember(uid, &Memory { details: ownership.to_vec(), ..known }).await } else { Ok(()) }
}

async fn default_reminders(home: &mut Home<'_>) -> StorageResult<[String; 2]> {
    let calendars = home.collections(CollectionKind::Calendar).await?.into_iter();
    let mut accepting = calendars.filter(|calendar| calendar.settings.components.contains(Components::EVENT));
    let default = accepting.find(|calendar| calendar.settings.is_default);
    let mut properties = default.map(|calendar| calendar.settings.properties).unwrap_or_default();
    Ok(property::REMINDERS.map(|name| properties.remove(name).unwrap_or_default()))
}

/// Returns the attendees of the parts that do not list a user.
fn attendees_without(copy: &Component, user: &Addresses) -> BTreeSet<String> {
    let parts =
        copy.components.iter().map(|part| part.all("ATTENDEE").map(itip::address_of).collect::<Vec<_>>());
    parts.filter(|listed| !listed.iter().any(|address| user.contains(address))).flatten().collect()
}
