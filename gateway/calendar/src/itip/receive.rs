//! Decides whether a message may change a calendar (RFC 5546 §6.1, RFC 6638 §4).

use super::address::address_of;
use super::incoming::{Applied, Origin, Received, Refusal, sent_at};
use super::meeting::{Invalid, Meeting};
use super::part::STAMP;
use super::privacy::strip;
use super::{cancel, reply, request};
use crate::content::Property;

/// Returns the change that a message makes to its recipient's calendar.
pub fn receive(received: &Received<'_>) -> Result<Applied, Refusal> {
    let is = |method| received.message.has_value("METHOD", method);
    if !(is("REQUEST") || is("CANCEL") || is("REPLY")) {
        return Err(Refusal::Method);
    }
    let stored = received.stored.map(Meeting::read).transpose()?;
    let mut message = Meeting::read_beside(received.message, stored.as_ref())?;
    for part in message.parts.values_mut() {
        let stamp = sent_at(part);
        strip(part);
        part.push(Property::new(STAMP, stamp.to_string()));
    }
    let kind = |meeting: &Meeting| meeting.parts.values().next().map(|part| part.name.clone());
    if stored.as_ref().is_some_and(|stored| kind(stored) != kind(&message)) {
        return Err(Invalid::Malformed.into());
    }
    let applied = if is("REPLY") {
        reply::apply(stored.ok_or(Refusal::Unknown)?, &message, received)?
    } else {
        check_organizer(stored.as_ref(), &message, received)?;
        let meeting = match is("CANCEL") {
            true => cancel::apply(stored.ok_or(Refusal::Unknown)?, &message, received.origin)?,
            false => request::apply(stored.as_ref(), message, received)?,
        };
        Applied {
            object: meeting.into_calendar(),
            changes_tag: received.origin != Origin::Refresh,
            dispatch: None,
        }
    };
    if Some(&applied.object) == received.stored { Err(Refusal::Unchanged) } else { Ok(applied) }
}

fn check_organizer(
    stored: Option<&Meeting>,
    message: &Meeting,
    received: &Received<'_>,
) -> Result<(), Refusal> {
    for meeting in stored.into_iter().chain([message]) {
        let organizer = meeting.organizer.as_ref().map(address_of).ok_or(Refusal::NotOrganizer)?;
        if !received.sender.contains(&organizer) {
            return Err(Refusal::NotOrganizer);
        }
        if received.recipient.contains(&organizer) {
            return Err(Refusal::OwnMeeting);
        }
    }
    // A colleague's messages are ordered by their stamps alone: a meeting that is deleted and stored again starts
    // at its old SEQUENCE.
    match stored.and_then(Meeting::stamp).filter(|_| received.origin != Origin::Mail) {
        Some(stamp) if Some(stamp) == message.stamp() => Err(Refusal::Unchanged),
        Some(stamp) if Some(stamp) > message.stamp() => Err(Refusal::Outdated),
        None if stored.is_none() && received.origin == Origin::Refresh => Err(Refusal::Unknown),
        _ => Ok(()),
    }
}
