//! The part of the ledger that has contacts, events and meetings.

use std::collections::BTreeMap;

use crate::installation::Attempt;

/// The accounts that use calendars. Items name them by their index.
pub(super) const COLLEAGUES: [&str; 2] = ["ann@one.example", "bob@one.example"];
pub(super) const ROOM: &str = "room@one.example";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sort {
    Contact,
    Event,
    /// With the other colleague.
    Meeting,
    /// Of the room. Both colleagues ask for each day at once.
    Booking {
        day: usize,
    },
}

/// Each item gets at most one, so that its outcome is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    Update,
    Deletion,
}

#[derive(Debug, Clone)]
pub(crate) struct Item {
    pub(super) number: usize,
    pub(crate) owner: usize,
    pub(crate) sort: Sort,
    /// The length of its note.
    pub(super) octets: usize,
    pub(crate) created: Attempt,
    pub(crate) change: Option<(Change, Attempt)>,
    /// The first confirmed answer of a meeting's attendee.
    pub(crate) acceptance: Option<Attempt>,
}

impl Item {
    /// Returns its UID.
    pub(crate) fn name(&self) -> String {
        format!("object{}x", self.number)
    }

    pub(crate) fn attendee(&self) -> usize {
        1 - self.owner
    }

    /// Returns its content lines, each ending with LF.
    pub(crate) fn text(&self, is_updated: bool) -> String {
        let name = self.name();
        let title = if is_updated { "updated" } else { "new" };
        let note: String = name.chars().cycle().take(self.octets).collect();
        let invite = |attendee: &str| {
            let organizer = COLLEAGUES[self.owner];
            format!(
                "ORGANIZER:mailto:{organizer}\nATTENDEE;PARTSTAT=NEEDS-ACTION;RSVP=TRUE:mailto:{attendee}\n"
            )
        };
        let (day, people) = match self.sort {
            Sort::Contact => {
                return format!(
                    "BEGIN:VCARD\nVERSION:3.0\nUID:{name}\nFN:{title}\nN:{title};;;;\nNOTE:{note}\nEND:VCARD\n"
                );
            }
            Sort::Event => (0, String::new()),
            Sort::Meeting => (0, invite(COLLEAGUES[self.attendee()])),
            Sort::Booking { day } => (day, invite(ROOM)),
        };
        let date = format!("{}{:02}{:02}", 2028 + day / (12 * 28), 1 + day / 28 % 12, 1 + day % 28);
        format!(
            "BEGIN:VCALENDAR\nVERSION:2.0\nPRODID:-//Test//EN\nBEGIN:VEVENT\nUID:{name}\nDTSTAMP:20270101T120000Z\n\
             DTSTART:{date}T090000Z\nDURATION:PT1H\nSUMMARY:{title}\nDESCRIPTION:{note}\n{people}END:VEVENT\nEND:VCALENDAR\n"
        )
    }
}

/// A calendar or an address book, with the copy of a device that follows only sync tokens.
#[derive(Debug, Clone, Default)]
pub(crate) struct Collection {
    pub(crate) owner: usize,
    pub(super) has_cards: bool,
    pub(crate) path: String,
    pub(super) token: String,
    /// By the paths of the objects.
    pub(crate) etags: BTreeMap<String, String>,
}

#[derive(Default)]
pub(crate) struct Agenda {
    pub(crate) collections: Vec<Collection>,
    pub(crate) items: Vec<Item>,
}

impl Agenda {
    pub(super) fn collection(&self, owner: usize, has_cards: bool) -> &Collection {
        let is_wanted = |it: &&Collection| it.owner == owner && it.has_cards == has_cards;
        self.collections.iter().find(is_wanted).expect("discovered before the load")
    }

    pub(super) fn path(&self, item: &Item) -> String {
        let is_card = item.sort == Sort::Contact;
        let ending = if is_card { "vcf" } else { "ics" };
        format!("{}{}.{ending}", self.collection(item.owner, is_card).path, item.name())
    }
}
