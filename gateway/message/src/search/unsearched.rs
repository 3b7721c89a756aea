//! Recognizes by its summary that a message has text which no search reads.

use super::attached_files::{SEARCHED_FILE_OCTETS, has_ending};
use super::documents::is_document;
use super::part_text::{RegionKind, regions};
use crate::structure::{Kind, Part, Structure};

/// The last word of the subtypes, and the file name extensions, of archives and of older office documents.
const CLOSED_FILES: [&str; 15] = [
    "zip",
    "compressed",
    "7z",
    "rar",
    "gz",
    "gzip",
    "tgz",
    "tar",
    "iso",
    "msg",
    "doc",
    "msword",
    "xls",
    "ppt",
    "pst",
];

/// Returns whether S/MIME or OpenPGP wraps a part. An opaque signature counts too, since its text is not searched.
pub fn is_encrypted(structure: &Structure<'_>, preview: &str) -> bool {
    let is_wrapped = |part: &Part<'_>| {
        part.is_type("multipart", "encrypted")
            || part.is_type("application", "pkcs7-mime")
            || part.is_type("application", "x-pkcs7-mime")
            || part.kind == Kind::Leaf && has_ending(part, &["p7m", "pgp", "gpg"])
    };
    preview.contains("BEGIN PGP MESSAGE") || structure.parts().iter().any(is_wrapped)
}

/// Returns whether an attachment is an archive or a document that no converter reads, or whether those that may be text
/// exceed [`SEARCHED_FILE_OCTETS`].
pub fn has_unsearched_files(structure: &Structure<'_>) -> bool {
    let parts = structure.parts();
    let files = regions(structure).into_iter().filter(|region| region.kind == RegionKind::File);
    let files = files.filter(|file| !is_document(&parts[file.part]));
    files.map(|file| file.range.end - file.range.start).sum::<u64>() > SEARCHED_FILE_OCTETS
        || parts.iter().any(|part| part.kind == Kind::Leaf && has_ending(part, &CLOSED_FILES))
}
