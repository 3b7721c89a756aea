//! The rules of an account, from the elements `Rule`, `Criteria` and `Action`.

use super::attributes::Attributes;

/// A rule. All rules that match a message apply in their order, until one of them has the action `Stop`.
#[derive(Debug)]
pub struct Rule {
    pub(super) name: String,
    pub(super) is_active: bool,
    /// Whether all criteria must match; otherwise one is enough. A rule without criteria never applies.
    pub(super) needs_all: bool,
    pub(super) criteria: Vec<Criterion>,
    pub(super) actions: Vec<Action>,
}

#[derive(Debug)]
pub(super) struct Criterion {
    pub(super) field: Field,
    pub(super) comparison: Comparison,
    pub(super) value: String,
}

#[derive(Debug)]
pub(super) enum Field {
    /// The first header field with this name. A missing field counts as empty.
    Header(String),
    Body,
    /// The size of the message, in octets.
    Size,
    /// A test that Sieve does not have, with its description.
    Other(&'static str),
}

/// How a value is compared. Only regular expressions are case-sensitive. Regular expressions and wildcards
/// must match the whole value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    Equals,
    NotEquals,
    Contains,
    NotContains,
    Less,
    Greater,
    Regex,
    Wildcard,
    Unknown,
}

#[derive(Debug)]
pub(super) enum Action {
    /// Deletes the message. This action takes precedence over any `Move`.
    Delete,
    /// Sends a copy to this address.
    Forward(String),
    Reply {
        from: String,
        subject: String,
        body: String,
    },
    /// Moves the message to this path, which is in modified UTF-7. If several moves apply, the last one
    /// counts.
    Move(String),
    /// Skips the later rules, but not the other actions of this rule.
    Stop,
    SetHeader {
        name: String,
        value: String,
    },
    /// An action that Sieve does not have, with its description.
    Other(&'static str),
}

impl Rule {
    pub(super) fn of(attributes: &Attributes) -> Self {
        Self {
            name: attributes.text("Name"),
            is_active: attributes.is_set("Active"),
            needs_all: attributes.is_set("UseAND"),
            criteria: Vec::new(),
            actions: Vec::new(),
        }
    }

    /// Adds an element that is inside the rule.
    pub(super) fn add(&mut self, name: &str, attributes: &Attributes) {
        match name {
            "Criteria" => self.criteria.push(criterion(attributes)),
            "Action" => self.actions.push(action(attributes)),
            _ => {}
        }
    }
}

/// Parses a criterion. The numeric codes are defined in hMailServer's `RuleCriteria.h`.
fn criterion(attributes: &Attributes) -> Criterion {
    let field = match attributes.number("FieldType") {
        _ if !attributes.is_set("UsePredefinedField") => Field::Header(attributes.text("HeaderField")),
        1 => Field::Header("From".into()),
        2 => Field::Header("To".into()),
        3 => Field::Header("Cc".into()),
        4 => Field::Header("Subject".into()),
        5 => Field::Body,
        6 => Field::Size,
        7 => Field::Other("the list of recipients"),
        8 => Field::Other("the number of delivery attempts"),
        _ => Field::Other("an unknown field"),
    };
    let comparison = match attributes.number("MatchType") {
        1 => Comparison::Equals,
        2 => Comparison::Contains,
        3 => Comparison::Less,
        4 => Comparison::Greater,
        5 => Comparison::Regex,
        6 => Comparison::NotContains,
        7 => Comparison::NotEquals,
        8 => Comparison::Wildcard,
        _ => Comparison::Unknown,
    };
    Criterion { field, comparison, value: attributes.text("MatchString") }
}

/// Parses an action. The numeric codes are defined in hMailServer's `RuleAction.h`.
fn action(attributes: &Attributes) -> Action {
    let text = |name| attributes.text(name);
    match attributes.number("Type") {
        1 => Action::Delete,
        2 => Action::Forward(text("To")),
        3 => Action::Reply { from: text("FromAddress"), subject: text("Subject"), body: text("Body") },
        4 => Action::Move(text("IMAPFolder")),
        5 => Action::Other("runs a function"),
        6 => Action::Stop,
        7 => Action::SetHeader { name: text("Header"), value: text("Value") },
        8 => Action::Other("selects a route"),
        9 => Action::Other("creates a copy"),
        10 => Action::Other("selects an IP address"),
        _ => Action::Other("has an unknown action"),
    }
}
