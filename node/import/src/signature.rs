//! Tells binary file formats by their first octets, so that an import can unpack a file or say what it is.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use anyhow::Context as _;

/// Octets at the start of a file from which its kind is told.
pub(crate) const START_OCTETS: u64 = 4096;

/// A binary file format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Signature {
    offset: usize,
    magic: &'static [u8],
    /// The format's name, with its article.
    pub name: &'static str,
    /// How to get at the content.
    pub remedy: &'static str,
}

const fn at_start(magic: &'static [u8], name: &'static str, remedy: &'static str) -> Signature {
    Signature { offset: 0, magic, name, remedy }
}

/// ZIP, which is also the container of newer office documents.
pub const ZIP: Signature = at_start(b"PK\x03\x04", "a ZIP archive", "unpack it with `unzip`");
/// The container of older office documents and of Outlook's single messages.
pub const COMPOUND: Signature = at_start(
    b"\xd0\xcf\x11\xe0",
    "an Outlook message (.msg) or an office document",
    "convert a message to .eml with `msgconvert`",
);
pub(crate) const GZIP: Signature = at_start(b"\x1f\x8b", "a gzip file", "unpack it with `gunzip`");
pub(crate) const ZSTD: Signature =
    at_start(b"\x28\xb5\x2f\xfd", "a Zstandard file", "unpack it with `unzstd`");
pub(crate) const TAR: Signature =
    Signature { offset: 257, magic: b"ustar", name: "a tar archive", remedy: "unpack it with `tar xf`" };

const ALL: [Signature; 11] = [
    ZIP,
    COMPOUND,
    GZIP,
    ZSTD,
    TAR,
    at_start(b"BZh", "a bzip2 file", "unpack it with `bunzip2`"),
    at_start(b"\xfd7zXZ", "an xz file", "unpack it with `unxz`"),
    at_start(b"7z\xbc\xaf", "a 7-Zip archive", "unpack it with `7z x`"),
    at_start(b"Rar!\x1a", "a RAR archive", "unpack it with `unrar x`"),
    at_start(b"\xcf\xad\x12\xfe", "a folder of Outlook Express (.dbx)", "convert it with `undbx`"),
    at_start(
        b"!BDN",
        "an Outlook data file (PST or OST)",
        "convert it with `readpst -r -t e FILE` (package pst-utils), and give the new folder to `sterna import mbox`",
    ),
];

impl Signature {
    /// Returns the format of a file that begins with these octets.
    pub fn of(start: &[u8]) -> Option<Self> {
        let matches = |one: &Self| start.get(one.offset..).is_some_and(|rest| rest.starts_with(one.magic));
        // A text can have the word "mustard" at that offset, but no NUL.
        ALL.into_iter().filter(|one| *one != TAR || start.contains(&0)).find(matches)
    }

    /// Returns the name and the remedy as a sentence.
    pub fn advice(self) -> String {
        format!("it is {}: {}", self.name, self.remedy)
    }
}

/// Returns the first octets of a file.
pub(crate) fn start(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut start = Vec::new();
    let file = File::open(path).with_context(|| format!("opening {}", path.display()))?;
    file.take(START_OCTETS).read_to_end(&mut start).with_context(|| format!("reading {}", path.display()))?;
    Ok(start)
}
