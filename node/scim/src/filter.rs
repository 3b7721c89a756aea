//! Filters and paths (RFC 7644 §3.4.2.2, §3.5.2): what they match, and which index finds the matches.

use serde_json::Value;
use sterna_gateway_message::rfc3339;

use crate::document::{field, folded, is_empty, items, term};
use crate::error::{ScimError, ScimResult};
use crate::schema::{EXTERNAL_ID, MEMBERS, ResourceType};

/// An attribute, a selection among its values, and a sub-attribute.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Path {
    /// The name without the URI of the core schema, or the URI of another schema.
    pub(crate) attribute: String,
    pub(crate) selection: Option<Box<Filter>>,
    pub(crate) part: Option<String>,
}

/// How an attribute is compared with a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operator {
    Equal,
    NotEqual,
    Contains,
    StartsWith,
    EndsWith,
    Greater,
    GreaterOrEqual,
    Less,
    LessOrEqual,
}

/// A condition on a resource, or on one value of a list.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Filter {
    Present(Path),
    Compare(Path, Operator, Value),
    Not(Box<Filter>),
    All(Vec<Filter>),
    Any(Vec<Filter>),
}

/// A way to find resources without reading the others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Lookup {
    /// The resource with this id.
    Id(String),
    /// The resources with this term (see `Document::terms`).
    Term(String),
    /// The groups of the user with this id.
    Member(String),
}

impl Path {
    pub(crate) fn is(&self, attribute: &str) -> bool {
        self.attribute.eq_ignore_ascii_case(attribute)
    }

    /// Returns whether the attribute or sub-attribute at the end of the path has one of these names.
    pub(crate) fn ends_with(&self, names: &[&str]) -> bool {
        let last = self.part.as_ref().unwrap_or(&self.attribute);
        names.iter().any(|name| name.eq_ignore_ascii_case(last))
    }

    /// Returns whether the path names no sub-attribute other than `value`.
    fn is_value(&self) -> bool {
        self.part.as_ref().is_none_or(|part| part.eq_ignore_ascii_case("value"))
    }

    fn values<'a>(&'a self, object: &'a Value) -> impl Iterator<Item = &'a Value> {
        let all = items(field(object, &self.attribute)).iter();
        let selected =
            all.filter(|item| self.selection.as_ref().is_none_or(|selection| selection.matches(item)));
        selected.map(|item| self.part.as_ref().map_or(item, |part| field(item, part)))
    }
}

impl Filter {
    pub(crate) fn matches(&self, object: &Value) -> bool {
        match self {
            Self::Present(path) => {
                path.values(object).any(|value| !is_empty(value) && value.as_str() != Some(""))
            }
            Self::Compare(path, operator, wanted) => {
                let plain =
                    path.values(object).map(|one| if one.is_object() { field(one, "value") } else { one });
                let mut results = plain.map(|value| compare(path, value, *operator, wanted)).peekable();
                (*operator == Operator::NotEqual && results.peek().is_none()) || results.any(|result| result)
            }
            Self::Not(inner) => !inner.matches(object),
            Self::All(filters) => filters.iter().all(|filter| filter.matches(object)),
            Self::Any(filters) => filters.iter().any(|filter| filter.matches(object)),
        }
    }

    /// Returns the texts of a selection of the form `value eq "a" or value eq "b"`.
    pub(crate) fn listed_values(&self) -> Option<Vec<&str>> {
        match self {
            Self::Compare(path, Operator::Equal, value) if path.is("value") => Some(vec![value.as_str()?]),
            Self::Any(filters) => {
                Some(filters.iter().map(Self::listed_values).collect::<Option<Vec<_>>>()?.concat())
            }
            _ => None,
        }
    }

    /// Returns the path of a test that matches only if the attribute has one of the returned texts.
    fn equalities(&self) -> Option<(&Path, Vec<&str>)> {
        match self {
            Self::Compare(path, Operator::Equal, value) if path.is_value() => {
                Some((path, vec![value.as_str()?]))
            }
            Self::Present(path) => Some((path, path.selection.as_ref()?.required_values()?)),
            _ => None,
        }
    }

    fn required_values(&self) -> Option<Vec<&str>> {
        match self {
            Self::All(filters) => filters.iter().find_map(Self::listed_values),
            _ => self.listed_values(),
        }
    }

    /// Returns lookups that together find all matches, or `None` if no index does.
    pub(crate) fn lookups(&self, kind: &ResourceType) -> Option<Vec<Lookup>> {
        match self {
            Self::All(filters) => filters.iter().find_map(|filter| filter.lookups(kind)),
            Self::Any(filters) => {
                Some(filters.iter().map(|filter| filter.lookups(kind)).collect::<Option<Vec<_>>>()?.concat())
            }
            _ => {
                let (path, values) = self.equalities()?;
                let indexed = ["id", MEMBERS, "userName", EXTERNAL_ID, "displayName", "emails"];
                let name = indexed.into_iter().find(|name| path.is(name))?;
                let is_known = name == "id" || kind.attributes.iter().any(|attribute| attribute.name == name);
                let lookup = |value: &str| match name {
                    "id" => Lookup::Id(value.to_owned()),
                    MEMBERS => Lookup::Member(value.to_owned()),
                    _ => Lookup::Term(term(name, value)),
                };
                Some(values.into_iter().filter(|_| is_known).map(lookup).collect())
            }
        }
    }

    /// Returns the members that the filter asks for. Fails if it depends on other members too.
    pub(crate) fn named_members(&self) -> ScimResult<Vec<&str>> {
        match self {
            Self::Not(inner) => inner.named_members(),
            Self::All(filters) | Self::Any(filters) => {
                Ok(filters.iter().map(Self::named_members).collect::<ScimResult<Vec<_>>>()?.concat())
            }
            Self::Present(path) | Self::Compare(path, ..) if !path.is(MEMBERS) => Ok(Vec::new()),
            _ => self.equalities().map(|(_, values)| values).ok_or_else(|| {
                ScimError::bad(
                    "invalidFilter",
                    "members can only be compared with an id: members[value eq \"ID\"]",
                )
            }),
        }
    }
}

fn compare(path: &Path, value: &Value, operator: Operator, wanted: &Value) -> bool {
    let (Value::String(value), Value::String(wanted)) = (value, wanted) else {
        // Entra ID compares `primary` with "True".
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_lowercase);
        let is_equal = value.is_boolean() && text(value) == text(wanted);
        return if is_equal { operator == Operator::Equal } else { operator == Operator::NotEqual };
    };
    let is_exact = path.is("id") || path.is(EXTERNAL_ID);
    let is_time = path.ends_with(&["created", "lastModified"]);
    let [value, wanted] = [value, wanted].map(|text| {
        // In UTC, the order of the texts is that of the times.
        match is_time.then_some(text.as_str()).and_then(rfc3339::parse) {
            Some(time) => folded(&rfc3339::utc(time)),
            None if is_exact => text.clone(),
            None => folded(text),
        }
    });
    match operator {
        Operator::Equal => value == wanted,
        Operator::NotEqual => value != wanted,
        Operator::Contains => value.contains(&wanted),
        Operator::StartsWith => value.starts_with(&wanted),
        Operator::EndsWith => value.ends_with(&wanted),
        Operator::Greater => value > wanted,
        Operator::GreaterOrEqual => value >= wanted,
        Operator::Less => value < wanted,
        Operator::LessOrEqual => value <= wanted,
    }
}
