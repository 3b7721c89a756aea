//! Reads credentials for an object store from the environment or from a file.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use object_store::aws::AwsCredential;
use object_store::azure::{AzureAccessKey, AzureCredential, split_sas};
use object_store::{CredentialProvider, StaticCredentialProvider};
use sterna_storage_types::{Error, Result, Secret, spawn_blocking};
use tokio::sync::Mutex;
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

fn read_file(path: &Path) -> Result<Secret<String>> {
    let wrong = |what: String| Error::Invalid(format!("{}: {what}", path.display()).into());
    let length = std::fs::metadata(path).map_err(|error| wrong(error.to_string()))?.len();
    if length > FILE_OCTETS {
        return Err(wrong(format!("is longer than {FILE_OCTETS} octets")));
    }
    std::fs::read_to_string(path).map(Secret::new).map_err(|error| wrong(error.to_string()))
}

/// Parses the `name = value` lines of a file. Lines in sections other than `[default]` are skipped. Accepts
/// both the format of AWS's tools and a plain list of variables.
pub(super) fn parsed(text: &str) -> Secrets {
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

/// Returns the key of a storage account, or else a SAS token. Error messages start with `source`.
pub(super) fn azure_credential(secrets: &Secrets, source: &str) -> Result<AzureCredential> {
    let find = |name: &str| secrets.get(name).map(Secret::expose).filter(|value| !value.is_empty());
    let found = match (find("azure_storage_key"), find("azure_storage_sas_token")) {
        (Some(key), _) => {
            AzureAccessKey::try_new(key).map(AzureCredential::AccessKey).map_err(|_| "the key is invalid")
        }
        (None, Some(token)) => {
            split_sas(token).map(AzureCredential::SASToken).map_err(|_| "the SAS token is invalid")
        }
        (None, None) => Err("neither AZURE_STORAGE_KEY nor AZURE_STORAGE_SAS_TOKEN is set"),
    };
    found.map_err(|what| Error::Invalid(format!("{source}: {what}").into()))
}

/// Supplies the credentials for each request.
pub(super) type Provider<T> = Arc<dyn CredentialProvider<Credential = T>>;
/// Turns the text of a file into credentials. The second argument names the file for errors.
type Parser<T> = Arc<dyn Fn(&str, &str) -> Result<Provider<T>> + Send + Sync>;

/// Returns a provider of credentials that do not change.
pub(super) fn fixed<T: std::fmt::Debug + Send + Sync + 'static>(credential: T) -> Provider<T> {
    Arc::new(StaticCredentialProvider::new(credential))
}

/// Credentials in a file, which may be rotated while the server runs.
pub(super) struct ReloadingKeyFile<T> {
    path: PathBuf,
    parse: Parser<T>,
    read: Mutex<(Instant, Provider<T>)>,
}

impl<T: 'static> ReloadingKeyFile<T> {
    /// Reads the file for the first time.
    pub(super) fn open(
        path: &Path,
        parse: impl Fn(&str, &str) -> Result<Provider<T>> + Send + Sync + 'static,
    ) -> Result<Self> {
        let parse: Parser<T> = Arc::new(parse);
        let read = Mutex::new((Instant::now(), Self::load(path, &parse)?));
        Ok(Self { path: path.to_owned(), parse, read })
    }

    fn load(path: &Path, parse: &Parser<T>) -> Result<Provider<T>> {
        parse(read_file(path)?.expose(), &path.display().to_string())
    }

    /// Returns the credentials. If the last read is too old, one caller reads the file again.
    async fn at(&self, now: Instant) -> object_store::Result<Arc<T>> {
        let mut read = self.read.lock().await;
        if now.saturating_duration_since(read.0) >= READ_EVERY {
            // Set first, so that a read that hangs delays the requests only once in each interval.
            read.0 = now;
            let path = self.path.clone();
            let parse = self.parse.clone();
            match spawn_blocking(move || Self::load(&path, &parse)).await {
                Ok(Ok(provider)) => read.1 = provider,
                // The file may be half-written. Keep the old credentials, which may still be valid.
                Ok(Err(error)) => {
                    // Meaning: `credentials_file` is missing or incomplete.
                    // Remedy: correct the file.
                    tracing::warn!(%error, "reloading the object store's credentials failed, using the old ones");
                }
                Err(_) => {}
            }
        }
        let provider = read.1.clone();
        drop(read);
        provider.get_credential().await
    }
}

impl<T> std::fmt::Debug for ReloadingKeyFile<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeyFile").field("path", &self.path).finish_non_exhaustive()
    }
}

#[async_trait]
impl<T: Send + Sync + 'static> CredentialProvider for ReloadingKeyFile<T> {
    type Credential = T;

    async fn get_credential(&self) -> object_store::Result<Arc<T>> {
        self.at(Instant::now()).await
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
        let keys = ReloadingKeyFile::open(file.path(), |text, name| key_pair(&parsed(text), name).map(fixed))
            .expect("a complete key pair");
        write("two");
        assert_eq!(keys.get_credential().await.expect("credentials").secret_key, "one");
        let later = Instant::now() + READ_EVERY;
        assert_eq!(keys.at(later).await.expect("credentials").secret_key, "two");
        std::fs::write(file.path(), "aws_access_key_id = id\n").expect("written");
        assert_eq!(
            keys.at(later + READ_EVERY).await.expect("credentials").secret_key,
            "two",
            "an incomplete file is ignored"
        );
        assert!(!format!("{keys:?}").contains("two"));
    }
}
