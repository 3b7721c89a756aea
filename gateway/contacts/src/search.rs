//! The texts and times of a card that searches compare (RFC 9610 §3.3).

use sterna_gateway_calendar::content::Property;

use crate::card::Card;
use crate::dates;

/// A part of a card that can be searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Field {
    /// All other fields, with titles, categories and links.
    Any,
    /// The full name and its parts.
    Name,
    /// The given name.
    Given,
    /// The surname.
    Surname,
    /// The second surname (RFC 9554 §2.2).
    Surname2,
    /// Nicknames.
    Nickname,
    /// Organizations and their units.
    Organization,
    /// Mail addresses.
    Email,
    /// Telephone numbers, as they are written and without their punctuation.
    Phone,
    /// Accounts for messaging and of social networks.
    OnlineService,
    /// Postal addresses.
    Address,
    /// Notes.
    Note,
}

impl Field {
    fn of(property: &Property) -> Option<Self> {
        Some(match property.name.as_str() {
            "FN" | "N" => Self::Name,
            "NICKNAME" => Self::Nickname,
            "ORG" => Self::Organization,
            "EMAIL" => Self::Email,
            "TEL" => Self::Phone,
            "IMPP" | "SOCIALPROFILE" | "X-SOCIALPROFILE" => Self::OnlineService,
            "ADR" | "LABEL" => Self::Address,
            "NOTE" => Self::Note,
            "TITLE" | "ROLE" | "CATEGORIES" | "URL" => Self::Any,
            _ => return None,
        })
    }
}

impl Card {
    /// Returns the text of a field, with a line for each value and each label.
    pub fn searchable_text(&self, field: Field) -> String {
        let part = |at| self.tree.property("N").and_then(|name| name.texts(';').nth(at));
        match field {
            Field::Surname => return part(0).unwrap_or_default(),
            Field::Given => return part(1).unwrap_or_default(),
            Field::Surname2 => return part(5).unwrap_or_default(),
            _ => {}
        }
        let mut text = String::new();
        for property in &self.tree.properties {
            if !Field::of(property).is_some_and(|own| field == own || field == Field::Any) {
                continue;
            }
            let value = property.text();
            let digits =
                property.is("TEL").then(|| value.replace(|c: char| !c.is_ascii_digit() && c != '+', ""));
            let labels = ["LABEL", "SERVICE-TYPE", "USERNAME"].map(|name| property.parameter(name));
            for line in [Some(value.as_str()), digits.as_deref()].into_iter().chain(labels).flatten() {
                text.extend([line, "\n"]);
            }
        }
        text
    }

    /// Returns the value of `CREATED` or `REV` with separators, as RFC 3339 has them.
    pub fn time(&self, name: &str) -> Option<String> {
        dates::with_separators(self.tree.property(name)?)
    }
}
