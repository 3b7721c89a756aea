//! Splits an `.ics`, `.vcf` or `.csv` file into the objects that an import stores.

use sterna_gateway_calendar::file::{File, Refused};
use sterna_gateway_calendar::file_encoding::{decode, guess};
use sterna_gateway_calendar::{Invalid, Kind, MAX_OBJECT_OCTETS, content};
use sterna_gateway_contacts::{Card, Error, file as cards};
use sterna_node_api::{CollectionKindView, ComponentView};

use crate::directory_files::contacts::Contacts;
use crate::source::Unreadable;

/// Longest title by which a report names an object, in characters.
const OBJECT_TITLE_CHARACTERS: usize = 100;

/// An event, a task, a journal entry or a contact.
#[derive(Debug)]
pub struct SourceObject {
    /// What a report calls it.
    pub title: String,
    /// Its UID.
    pub uid: String,
    /// Its text, which has a UID.
    pub text: String,
    /// The time zones that it uses, and that neither the file nor Sterna defines.
    pub unknown_zones: Vec<String>,
}

/// Decodes a file in its likely encoding, for [`split`].
pub fn decode_upload(file: &[u8]) -> Vec<u8> {
    decode(file, guess(file))
}

/// Returns the memory that [`split`] needs besides the texts. Each cell of a table takes some, also an empty one.
pub fn memory_octets(kind: CollectionKindView, file: &[u8]) -> usize {
    const CELL_OCTETS: usize = 48;
    let may_be_table = kind != CollectionKindView::Calendar;
    let cells = if may_be_table { file.iter().filter(|octet| b",;\t|".contains(octet)).count() } else { 0 };
    content::memory_octets(file) + cells * CELL_OCTETS
}

/// Yields each object of a decoded file, or why it cannot be stored.
pub fn split(
    kind: CollectionKindView,
    file: &[u8],
) -> Box<dyn Iterator<Item = Result<SourceObject, Unreadable>> + '_> {
    if kind == CollectionKindView::Calendar {
        return Box::new(File::read(file).map(|object| {
            let object = object.map_err(|Refused { title, reason }| unreadable(&title, reason))?;
            let title = object.components().find_map(|component| component.text("SUMMARY"));
            Ok(SourceObject {
                title: shorten(title.as_deref().unwrap_or(object.uid())),
                uid: object.uid().to_owned(),
                text: object.to_string(),
                unknown_zones: object.zones().unknown().map(str::to_owned).collect(),
            })
        }));
    }
    let mut found = cards::split(file).peekable();
    let is_other = found.peek().is_none() && !file.trim_ascii().is_empty();
    if is_other && let Ok(table) = Contacts::open(file) {
        return Box::new(table.map(|row| {
            let text = row.map_err(|reason| unreadable("", reason))?;
            contact(cards::split(text.as_bytes()).next().unwrap_or(Err(Error::NotCard)))
        }));
    }
    Box::new(found.chain(is_other.then_some(Err(Error::NotCard))).map(contact))
}

fn contact(card: Result<Card, Error>) -> Result<SourceObject, Unreadable> {
    let card = card.map_err(|error| unreadable("", error))?;
    let text = card.to_string();
    match text.len() > MAX_OBJECT_OCTETS {
        true => Err(unreadable(&card.name(), Invalid::TooLarge(MAX_OBJECT_OCTETS))),
        false => {
            let uid = card.uid().unwrap_or_default();
            Ok(SourceObject { title: shorten(&card.name()), uid, text, unknown_zones: Vec::new() })
        }
    }
}

/// Returns the start of a title, on one line.
pub fn shorten(title: &str) -> String {
    title.chars().take(OBJECT_TITLE_CHARACTERS).map(|one| if one.is_control() { ' ' } else { one }).collect()
}

fn unreadable(title: &str, reason: impl ToString) -> Unreadable {
    Unreadable { name: shorten(title), reason: reason.to_string() }
}

/// Returns the kind of object that has a name such as `VEVENT`.
pub(super) fn component(name: &str) -> Option<ComponentView> {
    Kind::from_name(&name.trim().to_ascii_uppercase()).map(|kind| match kind {
        Kind::Event => ComponentView::Event,
        Kind::Task => ComponentView::Task,
        Kind::Journal => ComponentView::Journal,
    })
}
