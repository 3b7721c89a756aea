//! Filters and paths (RFC 7644 §3.4.2.2, §3.5.2): what they match, and which index finds the matches.

use serde_json::Value;

use crate::document::{field, is_empty, items, term};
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
                let is_exact = path.is("id") || path.is(EXTERNAL_ID);
                let mut plain =
                    path.values(object).map(|one| if one.is_object() { field(one, "value") } else { one });
                plain.any(|value| compare(value, *operator, wanted, is_exact))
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

fn compare(value: &Value, operator: Operator, wanted: &Value, is_exact: bool) -> bool {
    let (Value::String(value), Value::String(wanted)) = (value, wanted) else {
        // Entra ID compares `primary` with "True".
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_lowercase);
        return operator == Operator::Equal && value.is_boolean() && text(value) == text(wanted);
    };
    let [value, wanted] =
        [value, wanted].map(|text| if is_exact { text.clone() } else { text.to_lowercase() });
    match operator {
        Operator::Equal => value == wanted,
        Operator::Contains => value.contains(&wanted),
        Operator::StartsWith => value.starts_with(&wanted),
        Operator::EndsWith => value.ends_with(&wanted),
        Operator::Greater => value > wanted,
        Operator::GreaterOrEqual => value >= wanted,
        Operator::Less => value < wanted,
        Operator::LessOrEqual => value <= wanted,
    }
}
