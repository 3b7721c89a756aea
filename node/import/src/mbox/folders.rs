//! Finds mbox files below a folder. Thunderbird keeps the subfolders of the file `a` in the directory
//! `a.sbd`. Any other directory adds one level to the names of the mail folders inside it.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use sterna_storage_stores::mailstore::MAILBOX_NAME_LEVELS;

use super::separator;
use crate::links;

/// Names of files that contain the INBOX, if they are at the top level.
const INBOX: [&str; 4] = ["inbox", "mbox", "mailbox", "new"];

/// Octets at the start of a file from which its kind is told.
const START_OCTETS: u64 = 1024;

/// First octets of archives and of Outlook's data files.
const PACKED: [&[u8]; 7] =
    [b"\x1f\x8b", b"BZh", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd", b"PK\x03\x04", b"7z\xbc\xaf", b"!BDN"];

/// An mbox file, and the name of the mail folder that it contains.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MboxFile {
    pub(super) levels: Vec<String>,
    pub(super) path: PathBuf,
    /// Why the file is not read, although it seems to contain mail.
    pub(super) unreadable: Option<&'static str>,
}

/// Returns `path` itself if it is a file, otherwise all mbox files below it.
pub(super) fn find(path: &Path) -> anyhow::Result<Vec<MboxFile>> {
    if !path.is_dir() {
        if !is_mbox(&start(path)?) {
            bail!("{} is not an mbox file: its first line does not begin with \"From \"", path.display());
        }
        return Ok(vec![MboxFile { levels: vec![level(path, true)], path: path.into(), unreadable: None }]);
    }
    let mut found = Vec::new();
    add(path, &[], &mut found)?;
    let real_root = path.canonicalize().with_context(|| format!("reading {}", path.display()))?;
    for file in found.iter().filter(|file| file.unreadable.is_none()) {
        links::resolve(&real_root, &file.path).with_context(|| format!("reading {}", file.path.display()))?;
    }
    if found.iter().all(|file| file.unreadable.is_some()) {
        bail!("no file in {} is an mbox file: their first lines do not begin with \"From \"", path.display());
    }
    found.sort();
    Ok(found)
}

fn add(folder: &Path, levels: &[String], found: &mut Vec<MboxFile>) -> anyhow::Result<()> {
    for entry in fs::read_dir(folder).with_context(|| format!("reading {}", folder.display()))? {
        let path = entry?.path();
        let levels: Vec<String> = levels.iter().cloned().chain([level(&path, levels.is_empty())]).collect();
        // Thunderbird keeps copies of messages here for the search of the operating system.
        if path.extension().is_some_and(|ending| ending == "mozmsgs") {
            continue;
        }
        let is_hidden = levels.iter().any(|level| level.starts_with('.'));
        if is_hidden && (path.is_symlink() || levels.len() > MAILBOX_NAME_LEVELS) {
            continue;
        }
        if levels.len() > MAILBOX_NAME_LEVELS {
            bail!("{} is nested more than {MAILBOX_NAME_LEVELS} levels deep", path.display());
        }
        if is_hidden {
            // Programs keep their own files here, so only mbox files are reported, and errors are ignored.
            if path.is_dir() {
                let _ = add(&path, &levels, found);
            } else if path.is_file() && start(&path).is_ok_and(|start| is_mbox(&start)) {
                let unreadable = Some("hidden files are not read: import this one by its path");
                found.push(MboxFile { levels, path, unreadable });
            }
        } else if path.is_dir() {
            add(&path, &levels, found)?;
        } else {
            let start = start(&path)?;
            let unreadable = other_mail(&path, &start);
            if is_mbox(&start) || unreadable.is_some() {
                found.push(MboxFile { levels, path, unreadable });
            }
        }
    }
    Ok(())
}

/// Returns why a file cannot be read if it is no mbox file but seems to contain mail.
fn other_mail(path: &Path, start: &[u8]) -> Option<&'static str> {
    let text = start.strip_prefix(b"\xef\xbb\xbf").unwrap_or(start).trim_ascii_start();
    let has_line = |line: &[u8]| memchr::memmem::find(start, line).is_some();
    let has_ending = |ending: &str| path.extension().is_some_and(|found| found.eq_ignore_ascii_case(ending));
    let has_fields =
        [&b"\nReceived: "[..], b"\nFrom: ", b"\nSubject: ", b"\nDate: "].into_iter().any(has_line);
    if is_mbox(start) || start.is_empty() {
        None
    } else if PACKED.iter().any(|magic| start.starts_with(magic)) {
        Some("it is an archive or a data file of Outlook: unpack it first")
    } else if ["eml", "emlx", "msg"].into_iter().any(has_ending) || separator::is_field(text) && has_fields {
        Some("it is a single message, not an mbox file")
    } else if is_mbox(text) || has_fields || ["mbox", "mbx"].into_iter().any(has_ending) {
        Some("its first line does not begin with \"From \"")
    } else {
        None
    }
}

fn level(path: &Path, is_top: bool) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let name = [".mbox", ".sbd", ".mbx"].iter().find_map(|end| name.strip_suffix(end)).unwrap_or(&name);
    match is_top && INBOX.iter().any(|inbox| name.eq_ignore_ascii_case(inbox)) {
        true => "INBOX".to_owned(),
        false => name.to_owned(),
    }
}

fn start(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut start = Vec::new();
    let file = File::open(path).with_context(|| format!("opening {}", path.display()))?;
    file.take(START_OCTETS).read_to_end(&mut start).with_context(|| format!("reading {}", path.display()))?;
    Ok(start)
}

fn is_mbox(start: &[u8]) -> bool {
    start.starts_with(b"From ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mbox_files_become_folders() {
        let root = tempfile::tempdir().expect("a folder");
        for (name, text) in [
            ("Inbox", "From x"),
            ("Inbox.msf", "// index"),
            ("Work.sbd/2023.mbox", "From x"),
            ("lists/rust", "From x"),
            (".hidden", "From x"),
            ("empty", ""),
        ] {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().expect("a folder")).expect("made");
            fs::write(path, text).expect("written");
        }
        let (read, unread): (Vec<_>, Vec<_>) =
            find(root.path()).expect("finds").into_iter().partition(|file| file.unreadable.is_none());
        assert!(unread.iter().map(|file| &file.levels).eq(&[[".hidden"]]), "{unread:?}");
        let found: Vec<_> = read.into_iter().map(|file| file.levels).collect();
        assert_eq!(found, [vec!["INBOX"], vec!["Work", "2023"], vec!["lists", "rust"]]);
        assert_eq!(find(&root.path().join("lists/rust")).expect("a file")[0].levels, ["rust"]);
        assert!(find(&root.path().join("empty")).is_err());
    }

    #[test]
    fn only_top_level_names_become_inbox() {
        let root = tempfile::tempdir().expect("a folder");
        for name in ["Inbox.sbd/Mailbox.sbd/2023", "Work.sbd/New"] {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().expect("a folder")).expect("made");
            fs::write(path, "From x").expect("written");
        }
        let found: Vec<_> = find(root.path()).expect("finds").into_iter().map(|file| file.levels).collect();
        assert_eq!(found, [vec!["INBOX", "Mailbox", "2023"], vec!["Work", "New"]]);
        assert_eq!(find(&root.path().join("Work.sbd/New")).expect("a file")[0].levels, ["INBOX"]);
    }

    #[test]
    fn link_to_foreign_mbox_is_refused() {
        let home = tempfile::tempdir().expect("a folder");
        let root = home.path().join("mail");
        let private = home.path().join("private");
        fs::create_dir(&root).expect("made");
        fs::write(&private, "From bob\n").expect("written");
        // The folder and the private file must have different owners, and only root can arrange that.
        if std::os::unix::fs::chown(&root, Some(5000), None).is_err() {
            return;
        }
        std::os::unix::fs::symlink(&private, root.join("inbox")).expect("linked");
        let error = find(&root).expect_err("a foreign file");
        assert!(format!("{error:#}").contains("symbolic link leads outside"), "{error:#}");
    }
}
