//! Applies an answer to single occurrences of a large meeting to an excerpt of the organizer's copy
//! (`docs/develop/decisions.md#large-meetings`).

use sterna_gateway_calendar::content::{self, Component};
use sterna_gateway_calendar::itip::{self, Divided, SetAside, working_octets};
use sterna_gateway_calendar::{Invalid, Object as CalendarObject};
use sterna_gateway_net::budget::{Reservation, compute};
use sterna_storage_groupware::{Attributes, Object};
use sterna_storage_types::{AccountId, Error as StorageError, boxed};

use super::apply::Incoming;
use crate::error::{Error, Result};
use crate::index::{attributes_of, is_private};
use crate::service::{GROUPWARE_WAIT, Groupware};

/// Size of a meeting, times the occurrences in an answer, up to which that answer is shown to the other attendees at
/// once. Each of their copies is written anew for it.
///
/// Past the limit: attendees see each other's answers to single occurrences with the next update of the meeting.
const REFRESHED_MEETING_OCTETS: usize = 32 << 10;
/// Size up to which answers to single occurrences may enlarge a meeting. Parsed, it may also take at most a tenth of
/// the memory of a request, so that the organizer can still edit it.
///
/// Past the limit: an answer to a further occurrence reaches the organizer only as mail.
const ANSWERED_MEETING_OCTETS: usize = 2 << 20;
/// An edit by the organizer takes less than this many times the memory of the parsed meeting.
const EDIT_MEMORY_FACTOR: usize = 10;

/// What is needed to make a changed excerpt whole again.
pub(super) struct Remainder<'a> {
    stored: &'a Object,
    occurrences: SetAside,
    /// The components of the excerpt before the answer.
    components: usize,
    max_memory_octets: usize,
}

#[boxed]
impl Groupware {
    /// Like [`Self::read_copy`], but reads only an excerpt if that is enough for the message.
    pub(super) async fn read_excerpt<'a>(
        &self,
        owner: AccountId,
        object: Option<&'a Object>,
        incoming: &Incoming<'_>,
    ) -> Result<(Option<Component>, Option<Remainder<'a>>, Reservation)> {
        let count = itip::answered_occurrences(incoming.message).unwrap_or(0);
        if let Some(stored) = object.filter(|stored| count * stored.size_octets > REFRESHED_MEETING_OCTETS) {
            // The stored text, its two parts, and the new text.
            let texts_octets = 3 * stored.size_octets;
            let mut memory = self.reserve(texts_octets).await?;
            let octets = self.store.open(&mut self.store.begin(), owner).await?.content(stored).await?;
            let octets = octets.ok_or(StorageError::Changed("the meeting".into()))?;
            let divided = compute(|| Divided::of(&octets)).await;
            let outline_octets = divided.as_ref().map_or(0, Divided::memory_octets);
            memory.grow_to(texts_octets + outline_octets + incoming.memory_octets, GROUPWARE_WAIT).await?;
            if let Some((text, occurrences)) = compute(|| divided?.excerpt(incoming.message)).await {
                let parsed_octets = content::memory_octets(text.as_bytes());
                let working_octets = working_octets(parsed_octets + incoming.memory_octets);
                memory.grow_to(texts_octets + parsed_octets + working_octets, GROUPWARE_WAIT).await?;
                let excerpt = compute(|| content::parse(text.as_bytes())).await.map_err(Invalid::from)?;
                // A new attendee, such as a member of an invited group, must be added to all occurrences.
                if itip::attendees_of(&excerpt).iter().any(|address| incoming.sender.contains(address)) {
                    let remainder = Remainder {
                        stored,
                        occurrences,
                        components: excerpt.components.len(),
                        max_memory_octets: self.budget.max_reservation_octets() / EDIT_MEMORY_FACTOR,
                    };
                    return Ok((Some(excerpt), Some(remainder), memory));
                }
            }
        }
        let (copy, memory) = self.read_copy(owner, object, incoming.memory_octets).await?;
        Ok((copy, None, memory))
    }
}

#[boxed]
impl Remainder<'_> {
    /// Replaces the text and the attributes of a changed excerpt by those of the whole meeting. May fail with
    /// `TooLarge`.
    pub(super) async fn complete(
        &self,
        excerpt: &Component,
        text: &mut String,
        attributes: &mut Attributes,
        memory: &mut Reservation,
    ) -> Result<()> {
        let too_large = || Error::from(StorageError::TooLarge("the meeting".into()));
        *text = self.occurrences.complete(excerpt, text).ok_or_else(too_large)?;
        let text = text.as_bytes();
        let parsed_octets = compute(|| content::memory_octets(text)).await;
        if excerpt.components.len() > self.components
            && (text.len() > ANSWERED_MEETING_OCTETS || parsed_octets > self.max_memory_octets)
        {
            return Err(too_large());
        }
        let old = &self.stored.attributes;
        let schedule_tag = attributes.schedule_tag.take();
        // An answer changes no time. But the attributes of a private meeting describe all its occurrences.
        if !is_private(old) {
            *attributes = Attributes { schedule_tag, ..old.clone() };
            return Ok(());
        }
        let octets = memory.octets() + 2 * parsed_octets;
        memory.grow_to(octets, GROUPWARE_WAIT).await?;
        let whole = compute(|| CalendarObject::parse(text)).await?;
        *attributes = compute(|| attributes_of(&whole, &old.name, schedule_tag)).await?;
        Ok(())
    }
}
