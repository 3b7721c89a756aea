//! Decides what a source changes in an entry of the company's address book. A value that the source has wins. One
//! that it lacks is removed only if the source had given it, so that values set by hand stay.

use serde_json::{Value, json};
use sterna_storage_directory::{ACCOUNT_DETAIL_OCTETS, DetailsChange};

use crate::plan::{Action, Difference, Step};

/// The settings that follow a source. Their places are the bits of `Link::given_details`, so only append.
pub const SOURCE_DETAILS: [&str; 5] = ["phone", "mobile", "title", "department", "hidden"];

/// The changes for one entry.
#[derive(Debug, Default)]
pub(crate) struct DetailsPlan {
    pub(crate) change: DetailsChange,
    pub(crate) fields: Vec<Difference>,
    /// The new value of `Link::given_details`.
    pub(crate) given: u8,
    given_before: u8,
}

impl DetailsPlan {
    /// Compares what a source has with the `present` values. `given_before` is from the entry's link.
    pub(crate) fn new(wanted: &DetailsChange, present: &DetailsChange, given_before: u8) -> Self {
        let mut plan = Self { given_before, ..Self::default() };
        let text = |text: &Option<String>| text.as_deref().map(one_line).filter(|text| !text.is_empty());
        plan.change = DetailsChange {
            phone: plan.follow(0, text(&wanted.phone), present.phone.clone()),
            mobile: plan.follow(1, text(&wanted.mobile), present.mobile.clone()),
            title: plan.follow(2, text(&wanted.title), present.title.clone()),
            department: plan.follow(3, text(&wanted.department), present.department.clone()),
            hidden: plan.follow(4, wanted.hidden.filter(|is_hidden| *is_hidden), present.hidden),
            room: None,
        };
        plan
    }

    /// Makes a new shared mailbox a room.
    pub(crate) fn add_room(&mut self) {
        self.change.room = Some(true);
        self.fields.push(Difference { name: "room".into(), old: json!(false), new: json!(true) });
    }

    /// Returns the new value of the setting at this place of [`SOURCE_DETAILS`], if it changes.
    fn follow<T>(&mut self, place: usize, wanted: Option<T>, present: Option<T>) -> Option<T>
    where
        T: Clone + Default + PartialEq + Into<Value>,
    {
        let bit = 1 << place;
        if wanted.is_some() {
            self.given |= bit;
        }
        let new = wanted.or_else(|| (self.given_before & bit != 0).then(T::default))?;
        let old = present.unwrap_or_default();
        if new == old {
            return None;
        }
        self.fields.push(Difference {
            name: SOURCE_DETAILS[place].into(),
            old: old.into(),
            new: new.clone().into(),
        });
        Some(new)
    }
}

/// Returns whether a step only keeps the address book up to date, and shows nothing that was hidden. Such steps need
/// no approval: the first run after an upgrade has one for most accounts.
pub(crate) fn is_routine(step: &Step) -> bool {
    let is_detail = |field: &Difference| SOURCE_DETAILS.contains(&field.name.as_str()) && field.new != false;
    step.action == Action::Change && step.fields.iter().all(is_detail)
}

/// Returns a text as an account can have it. An odd title must not keep an entry from being followed.
fn one_line(text: &str) -> String {
    let words = text.split(|letter: char| letter.is_whitespace() || letter.is_control());
    let mut line = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    line.truncate(line.floor_char_boundary(ACCOUNT_DETAIL_OCTETS));
    line
}
