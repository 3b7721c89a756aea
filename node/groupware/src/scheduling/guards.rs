//! Lets a colleague's calendar share the fate of the mail that announces a change
//! (`docs/develop/decisions.md#invitations`).

use std::collections::BTreeMap;

use sterna_gateway_calendar::content::{Component, Property};
use sterna_gateway_calendar::itip::{Delivery, Method, Origin};
use sterna_storage_groupware::Extent;
use sterna_storage_types::QueueId;

/// What has become of the mail of one task to one address.
#[derive(Default)]
pub(super) struct Mailed {
    /// The queue ids of its messages.
    pub(super) messages: Vec<QueueId>,
    /// Whether one has yet to be queued.
    pub(super) is_pending: bool,
    pub(super) is_refused: bool,
}

/// Whether a task may change a colleague's calendar.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Admission {
    /// With the mail that announces the change. A room and a refresh need none.
    Granted(Vec<QueueId>),
    /// The mail, or an earlier message about the meeting, has to go first.
    Pending,
    Refused,
}

/// Decides for a colleague that these addresses lead to.
pub(super) fn admission(mail: &BTreeMap<&str, Mailed>, addresses: &[String]) -> Admission {
    let own = || addresses.iter().filter_map(|address| mail.get(address.as_str()));
    if own().any(|mailed| mailed.is_pending) {
        return Admission::Pending;
    }
    let mut accepted = own().filter(|mailed| !mailed.is_refused).peekable();
    if accepted.peek().is_none() && own().next().is_some() {
        return Admission::Refused;
    }
    let mut messages: Vec<QueueId> = Vec::new();
    for id in accepted.flat_map(|mailed| &mailed.messages) {
        if !messages.contains(id) {
            messages.push(*id);
        }
    }
    Admission::Granted(messages)
}

/// Returns whether this outcome of a mail keeps its content from the calendar. A full mailbox or a daily limit does
/// not hold up a cancellation or an answer.
pub(super) fn refuses(method: Method, delivery: Delivery) -> bool {
    match method {
        Method::Request => delivery > Delivery::Sent,
        Method::Cancel | Method::Reply => delivery == Delivery::NotAllowed,
    }
}

/// Returns how much of a meeting a message changes.
pub(super) fn extent(message: &Component, origin: Origin) -> Extent {
    let is_series = |part: &Component| !part.is("VTIMEZONE") && part.property("RECURRENCE-ID").is_none();
    let is_whole = origin == Origin::Colleague || message.components.iter().any(is_series);
    match origin {
        Origin::Refresh => Extent::Refresh,
        _ if message.has_value("METHOD", Method::Reply.name()) => Extent::Answer,
        _ if is_whole && message.has_value("METHOD", Method::Request.name()) => Extent::Whole,
        _ => Extent::Part,
    }
}

fn is_file(property: &Property) -> bool {
    property.is("ATTACH") || property.is("IMAGE")
}

pub(super) fn has_files(message: &Component) -> bool {
    message.components.iter().any(|part| part.properties.iter().any(is_file))
}

/// Removes the files from a message for a room, which gets no mail that a scanner could check.
pub(super) fn without_files(mut message: Component) -> Component {
    for part in &mut message.components {
        part.properties.retain(|property| !is_file(property));
    }
    message
}
