//! Builds the cards of a company's address book.

use sterna_gateway_calendar::content::{Component, Property};

use crate::card::Card;
use crate::convert::Version;

/// What a card stands for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Kind {
    /// A person.
    #[default]
    Person,
    /// A team, or an address with members. Its card is no `KIND:group`, because clients would write to the
    /// members that they know, and not to the address.
    Group,
    /// A room.
    Room,
}

/// Where a telephone number leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PhoneKind {
    /// A desk.
    Work,
    /// A mobile phone.
    Mobile,
    /// A home.
    Home,
    /// A fax machine.
    Fax,
}

/// A telephone number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Phone<'a> {
    /// Decides the `TYPE`.
    pub kind: PhoneKind,
    /// In any notation.
    pub number: &'a str,
}

/// An account or a group. Empty texts are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Colleague<'a> {
    /// Must survive a change of the address; see [`uuid_of`](crate::uuid_of).
    pub uid: &'a str,
    /// Decides how the name is written.
    pub kind: Kind,
    /// The full name. Without one, the card shows the first address.
    pub name: &'a str,
    /// Mail addresses, the preferred one first.
    pub addresses: Vec<&'a str>,
    /// In the order of the card.
    pub phones: Vec<Phone<'a>>,
    /// The job title.
    pub title: &'a str,
    /// The company's name.
    pub organization: &'a str,
    /// The unit within the company.
    pub department: &'a str,
}

impl Colleague<'_> {
    /// Returns the card in vCard 3.0. The same fields always give the same octets.
    pub fn card(&self) -> Card {
        let first_address = self.addresses.first().copied().unwrap_or_default();
        let name = Some(self.name.trim()).filter(|name| !name.is_empty()).unwrap_or(first_address);
        // The directory knows only the full name, but phones sort and show by its parts.
        let (surname, given) = match (self.kind, name.split_once(", "), name.rsplit_once(' ')) {
            (Kind::Person, Some(parts), _) => parts,
            (Kind::Person, None, Some((given, surname))) => (surname, given),
            _ => (name, ""),
        };
        let mut tree = Component::new("VCARD")
            .with(Property::new("VERSION", Version::V3.name()))
            .with(Property::from_text("UID", self.uid))
            .with(Property::from_text("FN", name))
            .with(Property::from_texts("N", &[surname, given, "", "", ""], ';'));
        match self.kind {
            Kind::Person => {}
            Kind::Group => tree.push(Property::new("KIND", "org")),
            Kind::Room => tree.push(Property::new("KIND", "location")),
        }
        for (at, address) in self.addresses.iter().enumerate() {
            let types: &[&str] = if at == 0 { &["INTERNET", "WORK", "pref"] } else { &["INTERNET", "WORK"] };
            tree.push(with_types("EMAIL", address, types));
        }
        for phone in self.phones.iter().filter(|phone| !phone.number.is_empty()) {
            let types: &[&str] = match phone.kind {
                PhoneKind::Work => &["WORK", "VOICE"],
                PhoneKind::Mobile => &["CELL"],
                PhoneKind::Home => &["HOME", "VOICE"],
                PhoneKind::Fax => &["WORK", "FAX"],
            };
            tree.push(with_types("TEL", phone.number, types));
        }
        if !self.title.is_empty() {
            tree.push(Property::from_text("TITLE", self.title));
        }
        match (self.organization, self.department) {
            ("", "") => {}
            (organization, "") => tree.push(Property::from_text("ORG", organization)),
            (organization, unit) => tree.push(Property::from_texts("ORG", &[organization, unit], ';')),
        }
        Card { tree }
    }
}

fn with_types(name: &str, text: &str, types: &[&str]) -> Property {
    let mut property = Property::from_text(name, text);
    property.set_parameter_values("TYPE", types.iter().map(|one| (*one).to_owned()).collect());
    property
}
