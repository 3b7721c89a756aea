//! A Maildir as a source of mail.

use std::collections::{BTreeMap, HashMap};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};
use std::{fs, io};

use anyhow::Context as _;
use async_trait::async_trait;
use sterna_node_api::{ImportIdView, ImportTextView};
use sterna_storage_types::Timestamp;

use super::folders::{self, MaildirFolder};
use super::{file_name, subscriptions, uid_list};
use crate::source::{
    Identity, ListedMessage, MailSource, SourceFolder, SourceKind, SourceMessage, SourceName, Unreadable,
};
use crate::{links, text};

/// First octets of files that a plugin of Dovecot has compressed or encrypted.
const ENCODED: [(&[u8], &str); 6] = [
    (b"\x1f\x8b", "compressed"),
    (b"BZh", "compressed"),
    (b"\xfd7zXZ", "compressed"),
    (b"\x28\xb5\x2f\xfd", "compressed"),
    (b"\x04\x22\x4d\x18", "compressed"),
    (b"CRYPTED\x03\x07", "encrypted"),
];

/// The file in which `sterna export` keeps the keywords for which a folder has no letters left. Each line has the
/// unique part of a file's name and its keywords, separated by spaces. The last line of a message counts.
pub const FURTHER_KEYWORDS: &str = "sterna-keywords";

/// A Maildir, with the files and keywords of the folder that is currently open.
pub struct Maildir {
    root: PathBuf,
    /// The root with symbolic links resolved.
    real_root: PathBuf,
    folders: Vec<MaildirFolder>,
    /// When their directories were last changed, at the start of the import.
    changed: Vec<Option<SystemTime>>,
    files: Vec<MessageFile>,
    keywords: BTreeMap<u8, String>,
    /// The lines of [`FURTHER_KEYWORDS`].
    further_keywords: HashMap<String, String>,
}

/// A file in the open folder.
struct MessageFile {
    path: PathBuf,
    size_octets: u64,
    modified: Timestamp,
    uid: Option<u32>,
}

impl MessageFile {
    fn name(&self) -> String {
        self.path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
    }
}

impl Maildir {
    /// Finds the folders of the Maildir at `root`, or of the one in its subfolder `Maildir`.
    pub fn open(root: &Path) -> anyhow::Result<Self> {
        // Operators often pass the path of a user's home folder instead of the Maildir inside that folder.
        let below = root.join("Maildir");
        let root = if !root.join("cur").is_dir() && below.join("cur").is_dir() { below } else { root.into() };
        let folders = folders::find(&root)?;
        let real_root = root.canonicalize().with_context(|| format!("reading {}", root.display()))?;
        Ok(Self {
            root,
            real_root,
            folders,
            changed: Vec::new(),
            files: Vec::new(),
            keywords: BTreeMap::new(),
            further_keywords: HashMap::new(),
        })
    }

    /// Returns the flags of a file in the open folder.
    fn flags_of(&self, name: &str) -> Vec<String> {
        let (unique, letters) = file_name::split(name);
        let mut flags = file_name::flags(letters, &self.keywords);
        if let Some(further) = self.further_keywords.get(unique) {
            flags.extend(further.split_whitespace().map(str::to_owned));
        }
        flags
    }

    fn change_times(&self) -> Vec<Option<SystemTime>> {
        let parts = self.folders.iter().flat_map(|one| ["cur", "new"].map(|part| one.path.join(part)));
        parts.map(|path| fs::metadata(path).and_then(|metadata| metadata.modified()).ok()).collect()
    }

    fn list(&self, folder: &MaildirFolder) -> anyhow::Result<Vec<MessageFile>> {
        let uids = self.read_optional(&folder.path.join("dovecot-uidlist"))?.unwrap_or_default();
        let uids = uid_list::parse(&uids);
        let mut files = Vec::new();
        for part in ["cur", "new"] {
            let path = folder.path.join(part);
            let entries = match fs::read_dir(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                entries => entries.with_context(|| format!("reading {}", path.display()))?,
            };
            for entry in entries {
                files.extend(message_file(&entry?.path(), &uids)?);
            }
        }
        files.sort_by_cached_key(|file| {
            let name = file.name();
            (file.uid.unwrap_or(u32::MAX), file_name::seconds(&name), name)
        });
        Ok(files)
    }

    /// Reads a control file of Dovecot or Courier, such as `dovecot-uidlist`. Returns `None` if it does not
    /// exist.
    fn read_optional(&self, path: &Path) -> anyhow::Result<Option<String>> {
        match links::resolve(&self.real_root, path).and_then(fs::read) {
            Ok(octets) => Ok(Some(String::from_utf8_lossy(&octets).into_owned())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("reading {}", path.display())),
        }
    }

    /// Returns the subscribed names, each split into its levels, or `None` if there is no subscriptions file.
    fn subscriptions(&self) -> anyhow::Result<Option<Vec<Vec<String>>>> {
        for name in subscriptions::FILE_NAMES {
            if let Some(file) = self.read_optional(&self.root.join(name))? {
                return Ok(Some(subscriptions::parse(&file)));
            }
        }
        Ok(None)
    }

    fn read_file(&self, file: &MessageFile) -> io::Result<SourceMessage> {
        // A mail program renames the file when it changes a flag or first sees a new message.
        let path = if file.path.exists() { file.path.clone() } else { renamed(&file.path)? };
        let octets = fs::read(links::resolve(&self.real_root, &path)?)?;
        if let Some(how) = encoding(&octets) {
            return Err(io::Error::other(format!("{how} by Dovecot: use `sterna import imap`")));
        }
        if octets.is_empty() {
            return Err(io::Error::other("the file is empty"));
        }
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let (unique, _) = file_name::split(&name);
        Ok(SourceMessage {
            flags: self.flags_of(&name),
            internal_date: file_name::arrival(unique, file.modified),
            text: text::storable(octets),
        })
    }
}

#[async_trait(?Send)]
impl MailSource for Maildir {
    fn source_name(&self) -> SourceName {
        let origin = text::short_hash(&[self.real_root.as_os_str().as_encoded_bytes()]);
        SourceName { kind: SourceKind::Store, name: "maildir".to_owned(), origin }
    }

    async fn folders(&mut self) -> anyhow::Result<Vec<SourceFolder>> {
        self.changed = self.change_times();
        let subscribed = self.subscriptions()?;
        let folder = |levels: &[String]| SourceFolder {
            levels: levels.to_vec(),
            subscribed: subscribed.as_ref().map(|names| names.iter().any(|name| name == levels)),
            ..SourceFolder::default()
        };
        let mut found: Vec<_> = self.folders.iter().map(|one| folder(&one.levels)).collect();
        for levels in subscribed.iter().flatten() {
            if !self.folders.iter().any(|one| one.levels == *levels) {
                found.push(SourceFolder { name_only: true, ..folder(levels) });
            }
        }
        Ok(found)
    }

    async fn open(&mut self, index: usize) -> anyhow::Result<Vec<ListedMessage>> {
        let folder = self.folders.get(index).context("no such folder")?;
        let keywords = self.read_optional(&folder.path.join("dovecot-keywords"))?.unwrap_or_default();
        self.keywords = file_name::keywords(&keywords);
        let further = self.read_optional(&folder.path.join(FURTHER_KEYWORDS))?.unwrap_or_default();
        let lines = further.lines().filter_map(|line| line.split_once(' '));
        self.further_keywords =
            lines.map(|(unique, keywords)| (unique.to_owned(), keywords.to_owned())).collect();
        self.files = self.list(folder)?;
        let listed = |(position, file): (u64, &MessageFile)| {
            let name = file.name();
            let size = file.size_octets.to_le_bytes();
            let modified = file.modified.as_secs().to_le_bytes();
            let levels = folder.levels.join("\0");
            let parts =
                [b"maildir", levels.as_bytes(), file_name::split(&name).0.as_bytes(), &size, &modified];
            let identity = Identity::Source(text::hash(&parts));
            ListedMessage { identity, folder: index, position, size_octets: file.size_octets }
        };
        Ok((0..).zip(&self.files).map(listed).collect())
    }

    /// A file that is renamed during a listing can be missing in it, so every change counts.
    async fn has_arrivals(&mut self) -> anyhow::Result<bool> {
        Ok(self.changed != self.change_times())
    }

    fn describe(&self, message: &ListedMessage) -> Option<ImportTextView> {
        let found = self.read_file(self.files.get(message.position as usize)?).ok()?;
        Some(ImportTextView {
            content: ImportIdView(text::hash(&[&found.text])),
            envelope: ImportIdView(text::envelope_hash(&found.text)),
            octets: found.text.len() as u64,
            internal_date: Some(found.internal_date),
        })
    }

    async fn read(
        &mut self,
        messages: &[ListedMessage],
    ) -> anyhow::Result<Vec<Option<Result<SourceMessage, Unreadable>>>> {
        let read = |message: &ListedMessage| match self.read_file(&self.files[message.position as usize]) {
            Ok(message) => Some(Ok(message)),
            Err(error)
                if error.kind() == ErrorKind::NotFound
                    && !self.files[message.position as usize].path.is_symlink() =>
            {
                None
            }
            Err(error) => Some(Err(Unreadable { name: self.name(message), reason: error.to_string() })),
        };
        Ok(messages.iter().map(read).collect())
    }

    fn flags(&self, message: &ListedMessage) -> Option<Vec<String>> {
        let name = self.files.get(message.position as usize)?.name();
        Some(self.flags_of(&name))
    }

    fn name(&self, message: &ListedMessage) -> String {
        self.files[message.position as usize].path.display().to_string()
    }
}

/// Returns `compressed` or `encrypted` if a plugin of Dovecot has done that to a file.
pub(crate) fn encoding(octets: &[u8]) -> Option<&'static str> {
    ENCODED.iter().find(|(start, _)| octets.starts_with(start)).map(|(_, how)| *how)
}

/// Returns the metadata of a message file, or `None` if the file is not a message, or was removed meanwhile.
fn message_file(path: &Path, uids: &HashMap<&str, u32>) -> anyhow::Result<Option<MessageFile>> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    // A link to a missing file is listed, so that it is reported as unreadable.
    let metadata = match fs::metadata(path).or_else(|_| fs::symlink_metadata(path)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        metadata => metadata.with_context(|| format!("reading {}", path.display()))?,
    };
    if name.starts_with('.') || !(metadata.is_file() || metadata.is_symlink()) {
        return Ok(None);
    }
    let since = metadata.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    Ok(Some(MessageFile {
        path: path.into(),
        size_octets: metadata.len(),
        modified: Timestamp::from_secs(since.as_secs() as i64),
        uid: uids.get(file_name::split(&name).0).copied(),
    }))
}

/// Finds a file again after its flags have changed.
fn renamed(path: &Path) -> io::Result<PathBuf> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let unique = file_name::split(&name).0;
    let folder = path.parent().and_then(Path::parent).ok_or(ErrorKind::NotFound)?;
    for part in ["cur", "new"] {
        for entry in fs::read_dir(folder.join(part))? {
            let path = entry?.path();
            if path.file_name().is_some_and(|name| file_name::split(&name.to_string_lossy()).0 == unique) {
                return Ok(path);
            }
        }
    }
    Err(ErrorKind::NotFound.into())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn write(path: PathBuf, text: &str, seconds: u64) {
        fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        fs::write(&path, text).expect("written");
        let file = fs::File::options().write(true).open(&path).expect("opens");
        let time: SystemTime = UNIX_EPOCH + Duration::from_secs(seconds);
        file.set_modified(time).expect("dated");
    }

    #[tokio::test]
    async fn messages_keep_order_flags_and_dates() {
        let root = tempfile::tempdir().expect("a folder");
        let root = root.path();
        write(root.join("cur/1700000002.b.host,S=5:2,Sa"), "b: b\n", 1_600_000_000);
        write(root.join("cur/1700000001.a.host:2,F"), "a: a\n", 1_800_000_000);
        write(root.join("new/1700000003.c.host"), "c: c\n", 1_700_000_003);
        write(root.join("cur/1700000004.d.host"), "\x1f", 1_700_000_004);
        fs::write(root.join("cur/1700000004.d.host"), b"\x1f\x8b\x08").expect("written");
        fs::write(root.join("dovecot-keywords"), "0 work\n").expect("written");
        fs::write(root.join("dovecot-uidlist"), "3 V1 N9\n3 :1700000002.b.host,S=5\n7 :1700000001.a.host\n")
            .expect("written");
        let mut source = Maildir::open(root).expect("a Maildir");
        assert_eq!(source.folders().await.expect("lists").len(), 1);
        let listed = source.open(0).await.expect("opens");
        // Another client changes a flag between the listing and the read.
        fs::rename(root.join("new/1700000003.c.host"), root.join("cur/1700000003.c.host:2,S"))
            .expect("renamed");
        let read = source.read(&listed).await.expect("reads");
        let facts = |one: &Option<Result<SourceMessage, Unreadable>>| {
            let one = one.as_ref().expect("exists").as_ref().ok()?;
            Some((
                String::from_utf8_lossy(&one.text).into_owned(),
                one.flags.join(" "),
                one.internal_date.as_secs(),
            ))
        };
        let wanted = [
            Some(("b: b\r\n".into(), "\\Seen work".into(), 1_600_000_000)),
            Some(("a: a\r\n".into(), "\\Flagged".into(), 1_700_000_001)),
            Some(("c: c\r\n".into(), "\\Seen".into(), 1_700_000_003)),
            None,
        ];
        assert_eq!(read.iter().map(facts).collect::<Vec<_>>(), wanted);
        let again = source.open(0).await.expect("opens");
        assert_eq!(again[2].identity, listed[2].identity, "a flag change must not change the identity");
    }

    #[tokio::test]
    async fn rename_during_import_is_noticed() {
        let root = tempfile::tempdir().expect("a folder");
        let cur = root.path().join("cur");
        write(cur.join("1.a.host:2,"), "a: a\n", 1);
        fs::File::open(&cur).expect("opens").set_modified(UNIX_EPOCH).expect("dated");
        let mut source = Maildir::open(root.path()).expect("a Maildir");
        source.folders().await.expect("lists");
        assert!(!source.has_arrivals().await.expect("looks"));
        fs::rename(cur.join("1.a.host:2,"), cur.join("1.a.host:2,S")).expect("renamed");
        assert!(source.has_arrivals().await.expect("looks"));
    }

    #[tokio::test]
    async fn control_files_linked_to_foreign_files_are_refused() {
        for name in ["subscriptions", "courierimapsubscribed", "dovecot-keywords", "dovecot-uidlist"] {
            let home = tempfile::tempdir().expect("a folder");
            let root = home.path().join("Maildir");
            let private = home.path().join("private");
            fs::create_dir_all(root.join("cur")).expect("made");
            fs::write(&private, "0 secret\n").expect("written");
            // The Maildir and the private file must have different owners, and only root can arrange that.
            if std::os::unix::fs::chown(&root, Some(5000), None).is_err() {
                return;
            }
            std::os::unix::fs::symlink(&private, root.join(name)).expect("linked");
            let mut source = Maildir::open(&root).expect("a Maildir");
            let error = source.folders().await.err().or(source.open(0).await.err()).expect(name);
            assert!(format!("{error:#}").contains("outside the Maildir"), "{name}: {error:#}");
        }
    }
}
