//! A write to the organizer's copy (RFC 6638 §3.2.1): protects the answers, counts SEQUENCE, and resets the
//! answers to what has moved.

use std::collections::{BTreeMap, BTreeSet};

use super::address::{address_of, group_of};
use super::compare::{self, Change, DETAILS, Texts};
use super::dispatch::{Dispatch, Method, Notice, Sender};
use super::incoming::Revision;
use super::meeting::{Growth, Id, MEETING_PARTS, Meeting};
use super::notices::{Audience, SINGLE_NOTICES, notices};
use super::outgoing::{Forbidden, Write};
use super::part::{self, ASKED, NEEDS_ACTION, PENDING, SCHEDULE_STATUS, STAMP, answer_of, attendees};
use crate::content::{Component, Property};
use crate::object::MAX_ATTENDEES;

type Answers<'a> = BTreeMap<String, &'a Property>;

/// Returns the cancellations for a meeting that is deleted. They have at least the SEQUENCE `lowest`.
pub(super) fn remove(old: &Meeting, write: &Write<'_>, lowest: u32) -> Option<Dispatch> {
    let notices = notices(
        &Audience::of(Some(old), write),
        &Audience::of(None, write),
        &BTreeMap::new(),
        &BTreeSet::new(),
    );
    let stamp = part::next_stamp(old.stamp(), write.now_ms);
    (!notices.is_empty())
        .then(|| dispatch(Some(old), None, notices, Revision { sequence: lowest, stamp }, write))
}

/// Completes `new`, and returns its messages. If a meeting below the SEQUENCE `lowest` sends any, it skips to that, and
/// all attendees get the whole meeting.
pub(super) fn change(
    old: Option<&Meeting>,
    new: &mut Meeting,
    write: &Write<'_>,
    lowest: u32,
) -> Result<Option<Dispatch>, Forbidden> {
    let mut forced = take_forced(new);
    if let Some(old) = old.filter(|_| write.merges_answers) {
        restore_answered(old, new)?;
    }
    let changes = old.map(|old| changes(old, new)).unwrap_or_default();
    let old_answers: BTreeMap<Id, Answers<'_>> =
        old.iter().flat_map(|old| &old.parts).map(|(id, part)| (*id, attendees(part))).collect();
    for (id, part) in &mut new.parts {
        let before = old.and_then(|old| old_answers.get(&old.source(*id)?));
        forced.extend(with_new_role(part, before));
        settle_answers(part, before, changes.get(id) == Some(&Change::Time), write);
    }
    let before = Audience::of(old, write);
    let after = Audience::of(Some(&*new), write);
    if before.is_empty() && after.is_empty() {
        // A client that sends its own messages counts by itself, but the answers still come to the server.
        let has_guests = |part: &Component| attendees(part).keys().any(|one| !write.owner.contains(one));
        if let Some(old) = old.filter(|_| new.parts.values().any(has_guests)) {
            note_asked(old, new, &changes);
        }
        return Ok(None);
    }
    let skips = old.is_some_and(|old| old.parts.values().all(|part| part::sequence(part) < lowest))
        && !notices(&before, &after, &changes, &forced).is_empty();
    let forced = if skips { after.addresses() } else { forced };
    let notices = notices(&before, &after, &changes, &forced);
    let refreshes = old.is_some_and(|old| compare::company(old) != compare::company(new));
    if let Some(old) = old {
        count_sequences(old, new, &changes, &notices);
        note_asked(old, new, &changes);
    }
    if skips {
        new.parts.values_mut().for_each(|part| part::skip_to(part, lowest));
    }
    let last = old.and_then(Meeting::stamp);
    let stamp = part::next_stamp(last, write.now_ms);
    let edited =
        if notices.is_empty() { old.and_then(|old| part::edited(old.parts.values())) } else { Some(stamp) };
    for part in new.parts.values_mut() {
        part::set_value(part, part::EDITED, edited.map(|stamp| stamp.to_string()));
    }
    if notices.is_empty() && !refreshes {
        new.set_stamp(last);
        return Ok(None);
    }
    new.set_stamp(Some(stamp));
    let recipients: BTreeSet<&String> = notices.iter().flat_map(|notice| &notice.recipients).collect();
    for attendee in new.parts.values_mut().flat_map(|part| part.all_mut("ATTENDEE")) {
        if part::is_served(attendee) && recipients.contains(&address_of(attendee)) {
            attendee.set_parameter(SCHEDULE_STATUS, PENDING);
        }
    }
    let mut dispatch = dispatch(old, Some(new), notices, Revision { sequence: lowest, stamp }, write);
    dispatch.refreshes = refreshes;
    dispatch.turns_private = new.is_private() && old.is_some_and(|old| !old.is_private());
    Ok(Some(dispatch))
}

/// Removes SCHEDULE-FORCE-SEND, and returns the attendees that had it.
fn take_forced(new: &mut Meeting) -> BTreeSet<String> {
    let mut forced = BTreeSet::new();
    for user in new.parts.values_mut().flat_map(|part| &mut part.properties) {
        if user.has_parameter("SCHEDULE-FORCE-SEND", "REQUEST") {
            forced.insert(address_of(user));
        }
        user.remove_parameter("SCHEDULE-FORCE-SEND");
    }
    forced
}

/// Returns the attendees that have become optional, or are so no longer.
fn with_new_role(part: &Component, before: Option<&Answers<'_>>) -> Vec<String> {
    let is_optional = |attendee: &Property| attendee.has_parameter("ROLE", "OPT-PARTICIPANT");
    let differs = |(address, attendee): (String, &Property)| {
        let old = before?.get(&address)?;
        (is_optional(old) != is_optional(attendee)).then_some(address)
    };
    attendees(part).into_iter().filter_map(differs).collect()
}

/// Adds what replies have added since the client has read the meeting: occurrences, and members of groups.
fn restore_answered(old: &Meeting, new: &mut Meeting) -> Result<(), Forbidden> {
    let mut growth = Growth::keeping(new, old);
    let texts = Texts::of(old, DETAILS);
    let usual = old.series().map(attendees).unwrap_or_default();
    let has_own_answer = |attendee: &Property| {
        let usual = usual.get(&address_of(attendee)).map(|usual| answer_of(usual));
        part::answer_stamp(attendee).is_some() && usual != Some(answer_of(attendee))
    };
    let answered = old
        .parts
        .iter()
        .filter(|(id, part)| !new.parts.contains_key(id) && part.all("ATTENDEE").any(has_own_answer));
    let answered = answered.filter_map(|(id, _)| *id).filter(|id| texts.follows_series(old, *id)).collect();
    for id in new.occurring(&answered) {
        if new.parts.len() >= MEETING_PARTS || !new.detach(id, &mut growth) {
            return Err(Forbidden::Stale);
        }
    }
    let mut all: BTreeSet<String> = new.parts.values().flat_map(|part| attendees(part).into_keys()).collect();
    for (id, part) in &mut new.parts {
        let listed: BTreeSet<String> = attendees(part).into_keys().collect();
        for (address, member) in old.parts.get(id).map(attendees).unwrap_or_default() {
            let is_member = group_of(member).is_some_and(|group| listed.contains(&group));
            if is_member && !listed.contains(&address) && all.len() < MAX_ATTENDEES {
                part.push(member.clone());
                all.insert(address);
            }
        }
    }
    Ok(())
}

/// Returns the change of the series, and of each occurrence that has a part or has just been excluded.
fn changes(old: &Meeting, new: &Meeting) -> BTreeMap<Id, Change> {
    let excluded: Vec<Id> =
        new.excluded.difference(&old.excluded).take(SINGLE_NOTICES + 1).copied().map(Some).collect();
    let old_texts = Texts::of(old, DETAILS);
    let new_texts = Texts::of(new, DETAILS);
    let mut of_series = compare::rules(old, new);
    if !new.occurring(&(&old.excluded - &new.excluded)).is_empty() {
        of_series = Change::Time;
    } else if excluded.len() > SINGLE_NOTICES {
        of_series = of_series.max(Change::Details);
    }
    let added = compare::added(old, new);
    let change = |id: Id| {
        let own = if old.period(id) != new.period(id) || added.contains(&id) {
            Change::Time
        } else if old_texts.at(old, id) != new_texts.at(new, id) {
            Change::Details
        } else {
            Change::None
        };
        (id, if id.is_none() { own.max(of_series) } else { own })
    };
    old.parts.keys().chain(new.parts.keys()).chain(&excluded).copied().map(change).collect()
}

/// Decides each attendee's answer. Colleagues answer through the server, so the client can only take their answers
/// back. The answers of others may also come from mail that the client has read.
fn settle_answers(part: &mut Component, before: Option<&Answers<'_>>, has_moved: bool, write: &Write<'_>) {
    let listed: BTreeSet<String> = attendees(part).into_keys().collect();
    let is_removed =
        |group: String| !listed.contains(&group) && before.is_some_and(|old| old.contains_key(&group));
    part.properties.retain(|property| !group_of(property).is_some_and(is_removed));
    for attendee in part.all_mut("ATTENDEE").filter(|attendee| part::is_served(attendee)) {
        let address = address_of(attendee);
        if write.owner.contains(&address) {
            continue;
        }
        let old = before.and_then(|before| before.get(&address));
        let stored = old.map_or(NEEDS_ACTION, |old| answer_of(old));
        let is_protected = match write.owner.is_colleague(&address) {
            true => write.merges_answers || answer_of(attendee) != NEEDS_ACTION,
            false => write.merges_answers && stored != NEEDS_ACTION,
        };
        if has_moved {
            attendee.set_parameter("PARTSTAT", NEEDS_ACTION);
            attendee.set_parameter("RSVP", "TRUE");
        } else if is_protected {
            part::set_answer(attendee, stored);
        }
        match old {
            Some(old) => {
                [SCHEDULE_STATUS, STAMP].into_iter().for_each(|name| copy_short(old, attendee, name))
            }
            None => drop(attendee.remove_parameter(STAMP)),
        }
    }
}

/// Copies a parameter that the server has set. Each occurrence may take it from the series, so it must be short.
fn copy_short(from: &Property, to: &mut Property, name: &str) {
    to.set_parameter_values(
        name,
        from.parameter(name).filter(|value| value.len() <= 20).map(str::to_owned).into_iter().collect(),
    );
}

/// Raises SEQUENCE where RFC 5546 §2.1.4 requires it and the client has not, and never lets it fall.
fn count_sequences(old: &Meeting, new: &mut Meeting, changes: &BTreeMap<Id, Change>, notices: &[Notice]) {
    let cancellations = notices.iter().filter(|notice| notice.method == Method::Cancel);
    let mut raised: BTreeSet<Id> = cancellations.flat_map(|notice| &notice.parts).copied().collect();
    let is_dropped = |(id, change): (&Id, &Change)| *change != Change::None && !new.parts.contains_key(id);
    if changes.iter().any(is_dropped) || compare::rules(old, new) != Change::None {
        raised.insert(None);
    }
    let old_status = Texts::of(old, &["STATUS"]);
    let new_status = Texts::of(new, &["STATUS"]);
    raised.extend(new.parts.keys().filter(|id| old_status.at(old, **id) != new_status.at(new, **id)));
    let numbers: BTreeMap<Id, _> = old.parts.iter().map(|(id, part)| (*id, part::sequence(part))).collect();
    // An attendee that loses the series keeps an occurrence only if that is as new as the cancellation.
    let is_series_cancelled = notices.iter().any(|one| one.method == Method::Cancel && one.parts == [None]);
    let requests = notices.iter().filter(|one| one.method == Method::Request && !one.parts.contains(&None));
    let kept: BTreeSet<Id> =
        requests.flat_map(|one| &one.parts).copied().filter(|_| is_series_cancelled).collect();
    let mut of_series = 0;
    for (id, part) in &mut new.parts {
        let Some(before) = old.source(*id).and_then(|source| numbers.get(&source)) else { continue };
        let has_moved = changes.get(id) == Some(&Change::Time);
        let sequence =
            part::sequence(part).max(before.saturating_add((has_moved || raised.contains(id)).into()));
        let sequence = if kept.contains(id) { sequence.max(of_series) } else { sequence };
        if id.is_none() {
            of_series = sequence;
        }
        part::set_sequence(part, sequence);
    }
}

/// Lets replies to an earlier SEQUENCE count for the parts that have kept their time.
fn note_asked(old: &Meeting, new: &mut Meeting, changes: &BTreeMap<Id, Change>) {
    let numbers: BTreeMap<Id, _> = old.parts.iter().map(|(id, part)| (*id, part::asked(part))).collect();
    for (id, part) in &mut new.parts {
        let Some(asked) = old.source(*id).and_then(|source| numbers.get(&source)) else { continue };
        let still_counts = changes.get(id) != Some(&Change::Time) && *asked < part::sequence(part);
        part::set_value(part, ASKED, still_counts.then(|| asked.to_string()));
    }
}

/// `revision` has the stamp of the messages, and the lowest SEQUENCE of a cancellation.
fn dispatch(
    old: Option<&Meeting>,
    new: Option<&Meeting>,
    notices: Vec<Notice>,
    revision: Revision,
    write: &Write<'_>,
) -> Dispatch {
    let Revision { sequence: lowest, stamp } = revision;
    let cancellations = notices.iter().filter(|notice| notice.method == Method::Cancel);
    let ids: BTreeSet<Id> = cancellations.flat_map(|notice| &notice.parts).copied().collect();
    let cancellation = |old: &Meeting, id: Id| {
        let mut part = old.outline(id)?.with(Property::new("STATUS", "CANCELLED"));
        let present = new.and_then(|new| new.parts.get(&id).or(new.series())).map_or(0, part::sequence);
        let sequence = part::sequence(&part).saturating_add(1).max(present).max(lowest);
        part::set_sequence(&mut part, sequence);
        Some(part)
    };
    let cancelled = old.map(|old| (old, ids.iter().filter_map(|id| cancellation(old, *id)).collect()));
    let current = new.map(|new| (new, new.live_parts()));
    let (uid, address) =
        new.or(old).map(|meeting| (meeting.uid.as_str(), meeting.organizer_address())).unwrap_or_default();
    let mut dispatch =
        Sender { address: &address, sent_by: write.sent_by, stamp }.dispatch(uid, current, cancelled);
    dispatch.notices = notices;
    dispatch
}
