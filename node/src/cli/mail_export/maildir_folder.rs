//! A folder of a Maildir to which messages are added.

use std::collections::HashSet;
use std::fs::{self, DirBuilder, File};
use std::io::{self, BufWriter, Seek as _, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context as _;
use sterna_gateway_message::raw_files;
use sterna_node_api::ExportedMessageView;
use sterna_node_import::maildir::FURTHER_KEYWORDS;
use sterna_storage_types::Timestamp;

/// Number of keywords that the file names of a folder can encode, each as one lower-case letter. The others go into
/// [`FURTHER_KEYWORDS`].
const KEYWORDS: usize = 26;

/// A Maildir folder, with the messages that it already contains.
pub(super) struct MaildirFolder {
    path: PathBuf,
    uid_validity: u32,
    keywords: Vec<String>,
    /// Earlier exports have handled all messages up to this UID; 0 if there was no earlier export.
    pub(super) last_uid: u32,
    /// Whether a message has failed in this export.
    has_failed: bool,
    /// UIDs of the messages of earlier exports.
    pub(super) existing: HashSet<u32>,
}

impl MaildirFolder {
    /// Opens a folder, or creates it.
    pub(super) fn open(path: PathBuf, uid_validity: u32, is_root: bool) -> anyhow::Result<Self> {
        create_folder(&path)?;
        if !is_root {
            // This file marks the folder as a Maildir++ subfolder.
            File::options()
                .create(true)
                .append(true)
                .open(path.join("maildirfolder"))
                .with_context(|| format!("creating {}", path.display()))?;
        }
        let keywords = match fs::read_to_string(path.join("dovecot-keywords")) {
            Ok(text) => keywords(&text),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(error).with_context(|| format!("reading {}", path.display())),
        };
        let mut folder =
            Self { path, uid_validity, keywords, last_uid: 0, has_failed: false, existing: HashSet::new() };
        for part in ["cur", "new"] {
            for entry in fs::read_dir(folder.path.join(part))? {
                if let Some(uid) = folder.exported_uid(&entry?.file_name().to_string_lossy()) {
                    folder.last_uid = folder.last_uid.max(uid);
                    folder.existing.insert(uid);
                }
            }
        }
        let retry = folder.retry_path();
        match fs::read_to_string(&retry) {
            // The file holds the UID of the first failed message. If it cannot be parsed, the export requests
            // all messages from the server again.
            Ok(text) => {
                let failed: u32 = text.trim().parse().unwrap_or(0);
                folder.last_uid = folder.last_uid.min(failed.saturating_sub(1));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error).with_context(|| format!("reading {}", retry.display())),
        }
        Ok(folder)
    }

    /// Returns the path of the retry file. This file holds the UID of the first message that failed to
    /// export.
    fn retry_path(&self) -> PathBuf {
        self.path.join(format!("sterna-retry-{}", self.uid_validity))
    }

    /// Records a failed message, so that the next export resumes at the first failure. Call this method in
    /// UID order. Call it before writing later messages, because the export can be interrupted.
    pub(super) fn record_failure(&mut self, uid: u32) -> anyhow::Result<()> {
        if std::mem::replace(&mut self.has_failed, true) {
            return Ok(());
        }
        replace(&self.retry_path(), &format!("{uid}\n"))
    }

    /// Completes the export of the folder. Removes the record of an earlier failure if no message has failed.
    pub(super) fn finish(&self) -> anyhow::Result<()> {
        let retry = self.retry_path();
        if !self.has_failed && retry.exists() {
            fs::remove_file(&retry).with_context(|| format!("removing {}", retry.display()))?;
        }
        self.write_uid_list()
    }

    /// Parses the UID from the name of an exported message's file. Returns `None` for other files, and for
    /// files that were exported under a different UIDVALIDITY.
    fn exported_uid(&self, name: &str) -> Option<u32> {
        let (uid, uid_validity) = name.split('.').nth(1)?.strip_prefix('U')?.split_once('V')?;
        (uid_validity.parse() == Ok(self.uid_validity)).then(|| uid.parse().ok()).flatten()
    }

    /// Writes `dovecot-uidlist`, which defines the order of the messages. Leaves the file alone if Dovecot
    /// has written it.
    fn write_uid_list(&self) -> anyhow::Result<()> {
        let path = self.path.join("dovecot-uidlist");
        let head = format!("3 V{} N", self.uid_validity);
        // Once Dovecot has opened the folder, the first line of the file has more than three fields.
        let is_own = |text: &str| {
            text.starts_with(&head) && text.lines().next().is_some_and(|line| line.split(' ').count() == 3)
        };
        if path.exists() && !fs::read_to_string(&path).is_ok_and(|text| is_own(&text)) {
            return Ok(());
        }
        let mut uids = Vec::new();
        for part in ["cur", "new"] {
            for entry in fs::read_dir(self.path.join(part))? {
                let name = entry?.file_name().to_string_lossy().into_owned();
                uids.extend(self.exported_uid(&name).map(|uid| (uid, name)));
            }
        }
        uids.sort_unstable();
        let next = uids.last().map_or(1, |(uid, _)| uid + 1);
        let unique = |name: &str| name.split(':').next().unwrap_or_default().to_owned();
        let lines = uids.iter().map(|(uid, name)| format!("{uid} :{}\n", unique(name)));
        replace(&path, &format!("{head}{next}\n{}", lines.collect::<String>()))
    }

    /// Begins a new message. The caller then writes the text to the returned file.
    pub(super) fn begin(&mut self, message: &ExportedMessageView) -> anyhow::Result<NewFile> {
        let seconds = message.internal_date.as_secs().max(0);
        let unique = format!("{seconds}.U{}V{}.sterna", message.uid, self.uid_validity);
        let letters = self.letters(&message.flags)?;
        self.add_further_keywords(&unique, &message.flags)?;
        NewFile::begin(&self.path, &unique, &letters, message.internal_date)
    }

    /// Records the keywords of a message that have no letter. Call this before the message is written.
    fn add_further_keywords(&self, unique: &str, flags: &[String]) -> anyhow::Result<()> {
        let has_letter = |flag: &str| {
            flag.starts_with('\\') || self.keywords.iter().any(|known| known.eq_ignore_ascii_case(flag))
        };
        let further: Vec<&str> = flags.iter().map(String::as_str).filter(|flag| !has_letter(flag)).collect();
        if further.is_empty() {
            return Ok(());
        }
        let path = self.path.join(FURTHER_KEYWORDS);
        // The line begins anew, in case an interruption has cut off the last one.
        let line = format!("\n{unique} {}", further.join(" "));
        let file = File::options().create(true).append(true).open(&path);
        file.and_then(|mut file| file.write_all(line.as_bytes()))
            .with_context(|| format!("writing {}", path.display()))
    }

    /// Returns the letters of the flags, in the order that Maildir demands.
    fn letters(&mut self, flags: &[String]) -> anyhow::Result<String> {
        let mut letters = Vec::new();
        for flag in flags {
            letters.push(match flag.as_str() {
                "\\Seen" => 'S',
                "\\Answered" => 'R',
                "\\Flagged" => 'F',
                "\\Deleted" => 'T',
                "\\Draft" => 'D',
                keyword => match self.keyword(keyword)? {
                    Some(letter) => letter,
                    None => continue,
                },
            });
        }
        letters.sort_unstable();
        Ok(letters.into_iter().collect())
    }

    /// Returns the letter of a keyword, or `None` if the folder has too many keywords. A new keyword is
    /// stored before its first use.
    fn keyword(&mut self, keyword: &str) -> anyhow::Result<Option<char>> {
        let place = match self.keywords.iter().position(|known| known.eq_ignore_ascii_case(keyword)) {
            Some(place) => place,
            None if self.keywords.len() == KEYWORDS => return Ok(None),
            None => {
                self.keywords.push(keyword.to_owned());
                let lines =
                    self.keywords.iter().enumerate().map(|(number, keyword)| format!("{number} {keyword}\n"));
                replace(&self.path.join("dovecot-keywords"), &lines.collect::<String>())?;
                self.keywords.len() - 1
            }
        };
        Ok(Some(char::from(b'a' + place as u8)))
    }
}

fn create_folder(path: &Path) -> anyhow::Result<()> {
    ["cur", "new", "tmp"].iter().try_for_each(|part| create_private(&path.join(part)))
}

/// Creates a folder that only its owner can read.
pub(super) fn create_private(path: &Path) -> anyhow::Result<()> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.with_context(|| format!("creating {}", path.display()))
}

/// Parses `dovecot-keywords`. An unused number gets an empty string.
fn keywords(file: &str) -> Vec<String> {
    let mut keywords = Vec::new();
    for (number, keyword) in file.lines().filter_map(|line| line.split_once(' ')) {
        let Some(number) = number.parse::<usize>().ok().filter(|number| *number < KEYWORDS) else { continue };
        keywords.resize(keywords.len().max(number + 1), String::new());
        keyword.clone_into(&mut keywords[number]);
    }
    keywords
}

/// Replaces a file atomically.
pub(super) fn replace(path: &Path, text: &str) -> anyhow::Result<()> {
    let new = path.with_extension("new");
    fs::write(&new, text)
        .and_then(|()| fs::rename(&new, path))
        .with_context(|| format!("writing {}", path.display()))
}

/// A message that is being written. It appears in the folder when it is complete.
pub(super) struct NewFile {
    path: PathBuf,
    target: PathBuf,
    file: BufWriter<File>,
    modified: Duration,
}

impl NewFile {
    fn begin(folder: &Path, unique: &str, letters: &str, date: Timestamp) -> anyhow::Result<Self> {
        let path = folder.join("tmp").join(unique);
        let file = File::create(&path).with_context(|| format!("creating {}", path.display()))?;
        Ok(Self {
            path,
            target: folder.join("cur").join(format!("{unique}:2,{letters}")),
            file: BufWriter::new(file),
            modified: Duration::from_secs(date.as_secs().max(0) as u64),
        })
    }

    /// Begins a message in a folder, and creates the folder if necessary. Returns `None` if the folder
    /// already contains the message.
    pub(super) fn create(
        folder: &Path,
        unique: &str,
        letters: &str,
        date: Timestamp,
    ) -> anyhow::Result<Option<Self>> {
        if folder.join("cur").join(format!("{unique}:2,{letters}")).exists() {
            return Ok(None);
        }
        create_folder(folder)?;
        Self::begin(folder, unique, letters, date).map(Some)
    }

    /// Writes a part of the text.
    pub(super) fn write(&mut self, part: &[u8]) -> io::Result<()> {
        self.file.write_all(part)
    }

    /// Converts CRLF to LF, unless that would change an attached file.
    fn convert_line_ends(&mut self) -> io::Result<()> {
        let text = fs::read(&self.path)?;
        if !raw_files::has_only_lines(&text) {
            return Ok(());
        }
        self.file.rewind()?;
        for line in text.split_inclusive(|octet| *octet == b'\n') {
            match line.strip_suffix(b"\r\n") {
                Some(text) => self.file.write_all(text).and_then(|()| self.file.write_all(b"\n"))?,
                None => self.file.write_all(line)?,
            }
        }
        self.file.flush()?;
        let length = self.file.stream_position()?;
        self.file.get_ref().set_len(length)
    }

    pub(super) fn finish(mut self) -> anyhow::Result<()> {
        let mut finish = || {
            self.file.flush()?;
            self.convert_line_ends()?;
            self.file.get_ref().set_modified(UNIX_EPOCH + self.modified)?;
            fs::rename(&self.path, &self.target)
        };
        finish().with_context(|| format!("writing {}", self.target.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exported_message_has_flags_date_and_lf() {
        let root = tempfile::tempdir().expect("a folder");
        let mut folder = MaildirFolder::open(root.path().into(), 9, true).expect("opens");
        let flags = ["$Forwarded", "\\Seen", "\\Answered"].map(str::to_owned).to_vec();
        let internal_date = Timestamp::from_secs(1_600_000_000);
        let message = ExportedMessageView { uid: 7, flags, internal_date, octets: 0, error: None };
        let mut file = folder.begin(&message).expect("begins");
        for part in ["a: b\r", "\n\r\nx\r", "y\r\n"] {
            file.write(part.as_bytes()).expect("writes");
        }
        file.finish().expect("finishes");
        let path = root.path().join("cur/1600000000.U7V9.sterna:2,RSa");
        assert_eq!(fs::read(&path).expect("is there"), b"a: b\n\nx\ry\n");
        let modified = fs::metadata(&path).expect("is there").modified().expect("a time");
        assert_eq!(modified, UNIX_EPOCH + Duration::from_secs(1_600_000_000));
        folder.finish().expect("finishes");
        let uids = fs::read_to_string(root.path().join("dovecot-uidlist")).expect("is there");
        assert_eq!(uids, "3 V9 N8\n7 :1600000000.U7V9.sterna\n");
        let last = |uid_validity| {
            let again = MaildirFolder::open(root.path().into(), uid_validity, true).expect("opens");
            (again.last_uid, again.existing.len(), again.keywords)
        };
        assert_eq!(last(9), (7, 1, vec!["$Forwarded".to_owned()]));
        assert_eq!(last(8).0, 0);
    }

    #[test]
    fn export_resumes_at_first_failed_message() {
        let root = tempfile::tempdir().expect("a folder");
        let open = || MaildirFolder::open(root.path().into(), 9, true).expect("opens");
        let mut folder = open();
        for uid in [3, 5] {
            folder.record_failure(uid).expect("recorded");
        }
        fs::write(root.path().join("cur/1600000000.U7V9.sterna:2,"), "a: b\n").expect("written");
        folder.finish().expect("finishes");
        let again = open();
        assert_eq!(again.last_uid, 2);
        again.finish().expect("finishes");
        assert_eq!(open().last_uid, 7, "an export without failures removes the record");
    }
}
