//! The name of a language in a setting.

use std::str::FromStr;

use serde::{Deserialize, Serialize};
use sterna_storage_types::{Error, Result};

/// Longest tag, in octets (RFC 5646 §4.4.1).
const TAG_OCTETS: usize = 35;

/// A tag such as `de` or `pt-BR` (RFC 5646). This build need not have its language.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct LanguageTag(String);

sterna_storage_types::string_schema!(LanguageTag { "examples": ["de"] });

impl LanguageTag {
    /// Returns the tag as it was given.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the tag of a record.
    pub(crate) fn stored(tag: String) -> Self {
        Self(tag)
    }
}

impl TryFrom<String> for LanguageTag {
    type Error = Error;

    fn try_from(tag: String) -> Result<Self> {
        let is_subtag =
            |part: &str| !part.is_empty() && part.bytes().all(|octet| octet.is_ascii_alphanumeric());
        match tag.len() <= TAG_OCTETS && tag.split('-').all(is_subtag) {
            true => Ok(Self(tag)),
            false => Err(Error::Invalid("a language is named by its tag, such as de".into())),
        }
    }
}

impl FromStr for LanguageTag {
    type Err = Error;

    fn from_str(tag: &str) -> Result<Self> {
        tag.to_owned().try_into()
    }
}
