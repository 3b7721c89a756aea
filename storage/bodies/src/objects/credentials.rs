//! Reads credentials for an object store from the environment or from a file.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;
use parking_lot::Mutex;
use sterna_storage_types::{Error, Result, Secret, spawn_blocking};
use tokio::time::Instant;

/// How long the content of a credentials file is cached. After a key rotation, the old key may be used for
/// this long.
const READ_EVERY: Duration = Duration::from_secs(60);
/// Maximum size of a credentials file.
const FILE_OCTETS: u64 = 64 * 1024;

/// Secrets by their lower-case names.
pub(super) type Secrets = HashMap<String, Secret<String>>;

/// Returns the values of these environment variables, skipping any that are not set.
pub(super) fn from_env(names: &[&str]) -> Secrets {
    let named = |name: &&str| Some((name.to_ascii_lowercase(), Secret::new(std::env::var(name).ok()?)));
    names.iter().filter_map(named).collect()
}

/// Parses the `name = value` lines of a file. Lines in sections other than `[default]` are skipped. Accepts
/// both the format of AWS's tools and a plain list of variables.
pub(super) fn from_file(path: &Path) -> Result<Secrets> {
    let wrong = |what: String| Error::Invalid(format!("{}: {what}", path.display()).into());
    let length = std::fs::metadata(path).map_err(|error| wrong(error.to_string()))?.len();
    if length > FILE_OCTETS {
        return Err(wrong(format!("is longer than {FILE_OCTETS} octets")));
    }
    let text = Secret::new(std::fs::read_to_string(path).map_err(|error| wrong(error.to_string()))?);
    Ok(parsed(text.expose()))
}

fn parsed(text: &str) -> Secrets {
    let mut secrets = Secrets::new();
    let mut counts = true;
    for line in text.lines().map(str::trim) {
        if let Some(section) = line.strip_prefix('[') {
            counts = section.trim_end_matches(']').trim() == "default";
        } else if let Some((name, value)) = line.split_once('=')
            && counts
            && !line.starts_with(['#', ';'])
        {
            let value = value.trim().trim_matches('"').to_owned();
            secrets.insert(name.trim().to_ascii_lowercase(), Secret::new(value));
        }
    }
    secrets
}

/// Returns the key pair, with the session token if there is one. Error messages start with `source`.
pub(super) fn key_pair(secrets: &Secrets, source: &str) -> Result<AwsCredential> {
    let find = |name: &str| secrets.get(name).map(|secret| secret.expose().clone());
    let missing = |name: &str| Error::Invalid(format!("{source}: there is no {name}").into());
    // These two values are sent in HTTP headers.
    for name in ["aws_access_key_id", "aws_session_token"] {
        if find(name).is_some_and(|value| !value.bytes().all(|octet| matches!(octet, b' '..=b'~'))) {
            let text = format!("{source}: {name} contains a character that is not printable ASCII");
            return Err(Error::Invalid(text.into()));
        }
    }
    Ok(AwsCredential {
        key_id: find("aws_access_key_id").ok_or_else(|| missing("aws_access_key_id"))?,
        secret_key: find("aws_secret_access_key").ok_or_else(|| missing("aws_secret_access_key"))?,
        token: find("aws_session_token"),
    })
}

/// A key pair in a file, which may be rotated while the server runs.
pub(super) struct ReloadingKeyFile {
    path: PathBuf,
    read: Mutex<(Instant, Arc<AwsCredential>)>,
}

impl ReloadingKeyFile {
    /// Reads the file for the first time.
    pub(super) fn open(path: &Path) -> Result<Self> {
        let read = key_pair(&from_file(path)?, &path.display().to_string())?;
        Ok(Self { path: path.to_owned(), read: Mutex::new((Instant::now(), Arc::new(read))) })
    }

    /// Returns the key pair. Reads the file again if the last read is too old.
    async fn pair(&self, now: Instant) -> Arc<AwsCredential> {
        let (since, pair) = self.read.lock().clone();
        if now.saturating_duration_since(since) < READ_EVERY {
            return pair;
        }
        let path = self.path.clone();
        let reading = spawn_blocking(move || {
            from_file(&path).and_then(|secrets| key_pair(&secrets, &path.display().to_string()))
        });
        let pair = match reading.await {
            Ok(Ok(pair)) => Arc::new(pair),
            // The file may be half-written. Keep the old key pair, which may still be valid.
            Ok(Err(error)) => {
                // Meaning: `credentials_file` is missing or incomplete.
                // Remedy: correct the file.
                tracing::warn!(%error, "reloading the object store's credentials failed, using the old ones");
                pair
            }
            Err(_) => pair,
        };
        *self.read.lock() = (now, pair.clone());
        pair
    }
}

impl std::fmt::Debug for ReloadingKeyFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeyFile").field("path", &self.path).finish_non_exhaustive()
    }
}

#[async_trait]
impl CredentialProvider for ReloadingKeyFile {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        Ok(self.pair(Instant::now()).await)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credential_files_parse_in_both_formats() {
        let ini = "# of the bucket\n[other]\naws_access_key_id = no\n[default]\naws_access_key_id = id\n\
                   aws_secret_access_key=a=b/c+\"\n";
        let pair = key_pair(&parsed(ini), "file").expect("a complete key pair");
        assert_eq!((pair.key_id.as_str(), pair.secret_key.as_str(), pair.token), ("id", "a=b/c+", None));
        let variables = "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=\"key\"\nAWS_SESSION_TOKEN=t\n";
        let pair = key_pair(&parsed(variables), "file").expect("a complete key pair");
        assert_eq!((pair.secret_key.as_str(), pair.token.as_deref()), ("key", Some("t")));
        let wrong = match key_pair(&parsed("aws_access_key_id = id"), "x") {
            Ok(_) => panic!("an incomplete key pair was accepted"),
            Err(error) => error.to_string(),
        };
        assert!(wrong.contains("x: there is no aws_secret_access_key"), "{wrong}");
        let umlaut = key_pair(&parsed("aws_access_key_id = ÄKIA\naws_secret_access_key = key"), "x").err();
        let umlaut = umlaut.expect("refused").to_string();
        assert!(umlaut.contains("x: aws_access_key_id contains a character"), "{umlaut}");
    }

    #[tokio::test]
    async fn rotated_credential_file_is_reloaded() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let write = |key: &str| {
            let text = format!("aws_access_key_id = id\naws_secret_access_key = {key}\n");
            std::fs::write(file.path(), text).expect("written");
        };
        write("one");
        let keys = ReloadingKeyFile::open(file.path()).expect("a complete key pair");
        write("two");
        assert_eq!(keys.get_credential().await.expect("credentials").secret_key, "one");
        let later = Instant::now() + READ_EVERY;
        assert_eq!(keys.pair(later).await.secret_key, "two");
        std::fs::write(file.path(), "aws_access_key_id = id\n").expect("written");
        assert_eq!(keys.pair(later + READ_EVERY).await.secret_key, "two", "an incomplete file is ignored");
        assert!(!format!("{keys:?}").contains("two"));
    }
}
