//! The conditions of a write (RFC 9110 §13.1, RFC 6638 §8.3).

use sterna_storage_groupware::{ETag, Object};
use sterna_storage_types::Error as StorageError;

use crate::error::Result;

/// The value of `If-Match` or `If-None-Match`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Tags {
    /// `*`.
    Any,
    /// Entity tags, without their quotes.
    Of(Vec<String>),
}

impl Tags {
    /// Returns whether an object with this tag matches.
    pub fn matches(&self, etag: ETag) -> bool {
        match self {
            Self::Any => true,
            Self::Of(tags) => tags.contains(&etag.to_string()),
        }
    }
}

/// What must hold at the commit. The default is no condition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Conditions {
    /// The object exists, and matches.
    pub if_match: Option<Tags>,
    /// The object does not exist, or does not match.
    pub if_none_match: Option<Tags>,
    /// The object has this schedule tag, without quotes.
    pub if_schedule_tag: Option<String>,
}

impl Conditions {
    /// Returns the condition that the object does not exist.
    pub fn absent() -> Self {
        Self { if_none_match: Some(Tags::Any), ..Self::default() }
    }

    /// Returns the condition that the object has this tag.
    pub fn unchanged(etag: ETag) -> Self {
        Self { if_match: Some(Tags::Of(vec![etag.to_string()])), ..Self::default() }
    }

    pub(crate) fn check(&self, object: Option<&Object>) -> Result<()> {
        let schedule_tag = object.and_then(|object| object.attributes.schedule_tag.as_ref());
        self.check_tags(object.map(|object| object.etag), schedule_tag)
    }

    /// `etag` is `None` if the object does not exist.
    pub(crate) fn check_tags(&self, etag: Option<ETag>, schedule_tag: Option<&String>) -> Result<()> {
        let matches = |tags: &Tags| etag.is_some_and(|etag| tags.matches(etag));
        let holds = self.if_match.as_ref().is_none_or(matches)
            && !self.if_none_match.as_ref().is_some_and(matches)
            && self.if_schedule_tag.as_ref().is_none_or(|tag| Some(tag) == schedule_tag);
        if holds { Ok(()) } else { Err(StorageError::Changed("the object".into()).into()) }
    }
}
