//! Damages the files of a stopped store, one at a time.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use sterna_storage_types::Error;

use crate::wal::record::{HEADER_OCTETS, Header};
use crate::wal::segment::SEGMENT_HEADER_OCTETS;

/// The content of all files below a folder.
pub struct FolderImage {
    folder: PathBuf,
    files: BTreeMap<PathBuf, Vec<u8>>,
}

/// What happens to a file.
#[derive(Debug, Clone, Copy)]
pub enum Damage {
    /// One bit changes at this offset.
    Flip(usize),
    /// The file ends at this offset.
    Cut(usize),
    /// The file has zeros from this offset on.
    Zero(usize),
    /// The file is deleted.
    Delete,
    /// The file has an earlier content.
    Stale,
}

/// Returns the paths of all files below a folder.
pub fn files_below(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

/// Returns the offset of each record in a file of the log, and the end of the last one.
pub fn record_bounds(octets: &[u8]) -> Vec<usize> {
    let next = |at: &usize| {
        // A running server's new file is empty for a moment.
        let rest = octets.get(*at..)?;
        let header = Header::read(rest).filter(|header| header.checks(rest))?;
        Some(at + HEADER_OCTETS + header.length)
    };
    std::iter::successors(Some(SEGMENT_HEADER_OCTETS), next).collect()
}

fn is_log(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "log")
}

impl FolderImage {
    /// Reads a folder.
    pub fn of(folder: &Path) -> Self {
        let read = |path: PathBuf| (path.clone(), fs::read(path).expect("a file"));
        Self { folder: folder.to_owned(), files: files_below(folder).into_iter().map(read).collect() }
    }

    /// Lists the loss of each file, cuts at and within each record of the log, and a change of each octet of the
    /// control files, except their padding.
    pub fn damages(&self) -> Vec<(PathBuf, Damage)> {
        let mut all = Vec::new();
        for (path, octets) in &self.files {
            let mut damages = vec![Damage::Delete, Damage::Stale];
            let mut ends = vec![0, octets.len() / 2];
            if is_log(path) {
                ends.extend(record_bounds(octets).into_iter().flat_map(|at| [at - 1, at, at + 9]));
            } else if !path.parent().is_some_and(|folder| folder.ends_with("tables")) {
                let is_used =
                    |at: &usize| *at < 128 || octets[at - 128..=*at].iter().any(|octet| *octet != 0);
                damages.extend((0..octets.len()).filter(is_used).map(Damage::Flip));
            }
            damages.extend(ends.into_iter().flat_map(|at| [Damage::Cut(at), Damage::Zero(at)]));
            all.extend(damages.into_iter().map(|damage| (path.clone(), damage)));
        }
        all
    }

    /// Writes this image to its folder, with one damage. Returns the result.
    pub fn inflict(&self, path: &Path, damage: Damage, earlier: &Self) -> Self {
        let mut files = self.files.clone();
        let octets = files.get_mut(path).expect("a file of the image");
        match damage {
            Damage::Flip(at) => octets[at] ^= 4,
            Damage::Cut(at) => octets.truncate(at),
            Damage::Zero(at) => octets.iter_mut().skip(at).for_each(|octet| *octet = 0),
            Damage::Delete => drop(files.remove(path)),
            Damage::Stale => *octets = earlier.files.get(path).cloned().unwrap_or_default(),
        }
        let present = Self::of(&self.folder).files;
        for path in present.keys().filter(|path| !files.contains_key(*path)) {
            fs::remove_file(path).expect("removes");
        }
        for (path, octets) in files.iter().filter(|(path, octets)| present.get(*path) != Some(*octets)) {
            fs::write(path, octets).expect("writes");
        }
        Self { folder: self.folder.clone(), files }
    }

    /// Asserts that the error names the damaged file, and that the folder still equals this image.
    pub fn assert_refused(&self, path: &Path, damage: Damage, error: &Error) {
        let case = format!("{damage:?} of {}: {error}", path.display());
        let Error::Corrupt(text) = error else { panic!("{case}") };
        let name = path.file_name().expect("a name").to_string_lossy();
        // Nothing records the name of the oldest file of a log.
        let is_described =
            is_log(path) && matches!(damage, Damage::Delete) && text.contains("missing before");
        assert!(text.contains(&*name) || is_described, "the file is not named: {case}");
        assert!(Self::of(&self.folder).files == self.files, "the folder has changed: {case}");
    }
}
