//! The password with which Sterna logs in at another server. A setting has either the password itself, or the path
//! of a file with it.

use std::path::PathBuf;
use std::{fmt, io};

use serde::de::{Deserialize, Deserializer, Error as _};
use sterna_storage_types::{Secret, boxed};
use tokio::io::AsyncReadExt;

use crate::password::PASSWORD_OCTETS;

/// Where a password comes from. Neither `Debug` nor `Display` shows the password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PasswordSource {
    /// A file with only the password and an optional line ending. It is read at each use.
    File(PathBuf),
    /// The setting itself.
    Inline(InlinePassword),
}

#[boxed]
impl PasswordSource {
    /// Combines the setting `name` with the setting `name_file`. Fails if both are set.
    pub fn either(
        name: &str,
        inline: Option<&InlinePassword>,
        file: Option<&PathBuf>,
    ) -> Result<Option<Self>, String> {
        match (inline, file) {
            (Some(_), Some(_)) => Err(format!("{name} and {name}_file are both set: remove one of them")),
            _ => Ok(inline.cloned().map(Self::Inline).or(file.cloned().map(Self::File))),
        }
    }

    /// Returns the path, if the password is in a file.
    pub fn file(&self) -> Option<PathBuf> {
        match self {
            Self::File(path) => Some(path.clone()),
            Self::Inline(_) => None,
        }
    }

    /// Like [`Self::file`], in order to resolve a relative path.
    pub fn file_mut(&mut self) -> Option<&mut PathBuf> {
        match self {
            Self::File(path) => Some(path),
            Self::Inline(_) => None,
        }
    }

    /// Returns the password. Only a file can fail.
    pub async fn read(&self) -> io::Result<Secret<String>> {
        let file = match self {
            Self::File(path) => tokio::fs::File::open(path).await?,
            Self::Inline(password) => return Ok(password.0.clone()),
        };
        let mut text = String::new();
        file.take(PASSWORD_OCTETS as u64 + 3).read_to_string(&mut text).await?;
        checked(&Secret::new(text), "file")
            .map_err(|problem| io::Error::new(io::ErrorKind::InvalidData, problem))
    }
}

impl fmt::Display for PasswordSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "{}", path.display()),
            Self::Inline(_) => f.write_str("(inline)"),
        }
    }
}

/// The value of a setting that has a password. It has passed the same checks as the content of a file.
#[derive(Debug, Clone)]
pub struct InlinePassword(Secret<String>);

impl PartialEq for InlinePassword {
    fn eq(&self, other: &Self) -> bool {
        self.0.expose() == other.0.expose()
    }
}

impl Eq for InlinePassword {}

impl<'de> Deserialize<'de> for InlinePassword {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // The parser's own error would quote the value.
        let text =
            String::deserialize(deserializer).map_err(|_| D::Error::custom("expected a string in quotes"))?;
        checked(&Secret::new(text), "setting").map(Self).map_err(D::Error::custom)
    }
}

/// Returns the password without its line ending. `place` names the origin of the text in an error.
fn checked(text: &Secret<String>, place: &str) -> Result<Secret<String>, String> {
    let password = text.expose().strip_suffix('\n').unwrap_or(text.expose());
    match password.strip_suffix('\r').unwrap_or(password) {
        "" => Err(format!("the {place} is empty")),
        text if text.len() > PASSWORD_OCTETS => {
            Err(format!("the password is longer than {PASSWORD_OCTETS} octets"))
        }
        text if text.contains(['\n', '\0']) => Err(format!("the {place} must contain the password only")),
        text => Ok(Secret::new(text.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn inline_password_is_read_but_never_shown() {
        let source = PasswordSource::Inline(serde_json::from_value(json!(" 4711 \r\n")).expect("valid"));
        assert_eq!(source.read().await.expect("reads").expose(), " 4711 ");
        assert!(!format!("{source} {source:?}").contains("4711"));
    }

    #[test]
    fn unusable_inline_password_is_refused_unquoted() {
        for (value, problem) in [
            (json!(""), "empty"),
            (json!("4711\n4711"), "only"),
            (json!("4711\0"), "only"),
            (json!("4711".repeat(257)), "1024 octets"),
            (json!(4711), "in quotes"),
        ] {
            let error = serde_json::from_value::<InlinePassword>(value).expect_err(problem).to_string();
            assert!(error.contains(problem) && !error.contains("4711"), "{error}");
        }
    }
}
