//! Finds the signs in the attached files of a message. Of an archive it reads only the list of names, and unpacks
//! nothing.

use memchr::memmem;
use sterna_gateway_message::html::{self, Tag, Token};
use sterna_gateway_message::search::{push_names, tolerant_decoder};
use sterna_gateway_message::{Kind, Part, Structure, calendar_files, charset};

use super::display_name::has_word;
use super::html_links::is_password_field;
use crate::sign_codes::{
    ACTIVE_IMAGE, ACTIVE_PAGE, ARCHIVED_PROGRAM, CLOSED_ARCHIVE, DISGUISED_FILE, DISK_IMAGE, Findings,
    MACRO_DOCUMENT, PASSWORD_FORM,
};

/// Maximum entries of a ZIP archive that are read, from the last.
///
/// Past the limit: further files in the archive are no signs of phishing.
const ARCHIVE_ENTRIES: usize = 10_000;
/// Octets at the end of a file's name that are read.
const NAME_OCTETS: usize = 120;
/// Encoded octets at the start of a file that show its format.
const MAGIC_OCTETS: usize = 64;
/// Files of an archive up to which more than [`PROGRAMS`] counts. Larger ones often have source code or a web site.
const SMALL_ARCHIVE_FILES: usize = 3;

// Endings of names.
const PROGRAMS: &str = "appx chm cpl exe hta jse lnk msc msi msix msp pif scf scr vbe vbs wsf wsh xll";
const SCRIPTS: &str = "bat cmd dll jar js ps1 reg url";
const DISK_IMAGES: &str = "img iso udf vhd vhdx";
const MACRO_DOCUMENTS: &str = "docm dotm iqy one potm ppam ppsm pptm slk xlam xlsm xltm";
const CLOSED_ARCHIVES: &str = "7z ace arj cab lzh rar";
const PAGES: &str = "htm html shtml svg xhtml";
/// What a reader takes for harmless. Office runs no macros in those of its formats that end in `x`.
const HARMLESS: &str = "doc docx jpeg jpg mp3 mp4 pdf png pptx wav xls xlsx";

/// Adds the signs in the files among the parts of a message.
pub(super) fn inspect(message: &[u8], structure: &Structure<'_>, found: &mut Findings) {
    for part in structure.parts().iter().filter(|part| matches!(part.kind, Kind::Text | Kind::Leaf)) {
        for name in calendar_files::names(message, part) {
            inspect_name(&name.to_lowercase(), found);
        }
        let mut names = String::new();
        push_names(part, &mut names);
        if names.is_empty() && part.kind == Kind::Text && !part.is_attachment() {
            continue;
        }
        // Mail programs differ in which of a part's names they use.
        let endings: Vec<&str> = names.lines().map(|name| inspect_name(name, found)).collect();
        let name = shortened(names.lines().last().unwrap_or_default());
        let body = message.get(part.body.start as usize..part.body.end as usize).unwrap_or_default();
        let magic = decoded(part, &body[..body.len().min(MAGIC_OCTETS)]);
        let is_image = part.is_type("image", "svg+xml") || endings.contains(&"svg");
        if magic.starts_with(b"PK") || endings.contains(&"zip") {
            if endings.is_empty() || !endings.iter().all(|ending| has_word(HARMLESS, ending)) {
                inspect_zip(&decoded(part, body), name, found);
            }
        } else if magic.starts_with(b"\xd0\xcf\x11\xe0") {
            // The older formats of Office name the stream of their macros in UTF-16.
            if memmem::find(&decoded(part, body), b"_\0V\0B\0A\0_\0P\0R\0O\0J\0E\0C\0T\0").is_some() {
                found.add(MACRO_DOCUMENT, name);
            }
        } else if is_image || part.is_type("text", "html") || endings.iter().any(|one| has_word(PAGES, one)) {
            let octets = decoded(part, body);
            let text = charset::decode(part.parameter("charset").unwrap_or_default(), &octets);
            for token in html::tokens(&text) {
                match token {
                    Token::Tag(tag) if is_password_field(tag) => found.add(PASSWORD_FORM, name),
                    Token::Tag(tag) if is_active(tag) => {
                        found.add(if is_image { ACTIVE_IMAGE } else { ACTIVE_PAGE }, name)
                    }
                    // Programs for diagrams add a link too.
                    Token::Tag(tag) if is_image && tag.is("a") => found.add(ACTIVE_PAGE, name),
                    _ => {}
                }
            }
        }
    }
}

fn decoded(part: &Part<'_>, body: &[u8]) -> Vec<u8> {
    let mut octets = Vec::new();
    let mut decoder = tolerant_decoder(part);
    decoder.push(body, &mut octets);
    decoder.finish(&mut octets);
    octets
}

/// Returns the end of a name, without the dots and spaces that Windows drops.
fn shortened(name: &str) -> &str {
    let name = name.trim_end_matches(['.', ' ']);
    &name[name.floor_char_boundary(name.len().saturating_sub(NAME_OCTETS))..]
}

/// Adds the signs in a name in lower case, and returns its ending.
fn inspect_name<'n>(name: &'n str, found: &mut Findings) -> &'n str {
    let name = shortened(name);
    let Some((stem, ending)) = name.rsplit_once('.') else { return "" };
    let seems_harmless = stem
        .rsplit_once('.')
        .is_some_and(|(_, shown)| has_word(HARMLESS, shown.trim_end_matches([' ', '_'])));
    let runs = [PROGRAMS, SCRIPTS, PAGES].iter().any(|list| has_word(list, ending));
    // After a right-to-left override, `fdp.exe` is shown as `exe.pdf`.
    if runs && seems_harmless || name.contains('\u{202e}') {
        found.add(DISGUISED_FILE, name);
    }
    for (list, kind) in
        [(DISK_IMAGES, DISK_IMAGE), (MACRO_DOCUMENTS, MACRO_DOCUMENT), (CLOSED_ARCHIVES, CLOSED_ARCHIVE)]
    {
        if has_word(list, ending) {
            found.add(kind, name);
        }
    }
    ending
}

/// Reads the entries of the central directory (APPNOTE.TXT §4.3.12). They are found by their signature, because
/// unpackers also open archives whose offsets are wrong.
fn inspect_zip(archive: &[u8], archive_name: &str, found: &mut Findings) {
    let mut names = Vec::new();
    for at in memmem::rfind_iter(archive, b"PK\x01\x02").take(ARCHIVE_ENTRIES) {
        let Some((entry, rest)) = archive[at..].split_first_chunk::<46>() else { continue };
        let Some(name) = rest.get(..usize::from(u16::from_le_bytes([entry[28], entry[29]]))) else {
            continue;
        };
        let name =
            String::from_utf8_lossy(&name[name.len().saturating_sub(NAME_OCTETS)..]).to_ascii_lowercase();
        names.extend(Some(name).filter(|name| !name.ends_with('/')));
        if entry[8] & 1 != 0 {
            found.add(CLOSED_ARCHIVE, archive_name);
        }
    }
    let is_small = names.len() <= SMALL_ARCHIVE_FILES;
    for name in &names {
        let ending = shortened(name).rsplit_once('.').map_or("", |(_, ending)| ending);
        if has_word(PROGRAMS, ending) || is_small && has_word(SCRIPTS, ending) {
            found.add(ARCHIVED_PROGRAM, name);
        }
        if is_small {
            inspect_name(name, found);
        }
    }
}

/// Returns whether a tag runs code, takes input or loads another page.
fn is_active(tag: Tag<'_>) -> bool {
    let acts = |(name, value): (&str, &str)| {
        ["onload", "onerror", "onclick"].iter().any(|event| name.eq_ignore_ascii_case(event))
            || name.eq_ignore_ascii_case("http-equiv") && value.eq_ignore_ascii_case("refresh")
    };
    ["script", "form", "iframe"].iter().any(|name| tag.is(name)) || tag.attributes().any(acts)
}
