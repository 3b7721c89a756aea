//! Reads the text and the attachments in TNEF, which Outlook and Exchange send as `winmail.dat` (MS-OXTNEF §2.1.3). It is as
//! tolerant as mail programs are: checksums are ignored, and damage ends only the list in which it is.

use super::charset;

const SIGNATURE: [u8; 4] = [0x78, 0x9f, 0x3e, 0x22];
/// Length of the signature and the key that follows it.
pub(crate) const START_OCTETS: usize = 6;
/// Maximum nesting of TNEF that is read for searches and for the webmail.
pub(crate) const TNEF_DEPTH: usize = 8;
/// Length of a GUID, such as the one with which the value of an object begins.
const GUID_OCTETS: usize = 16;

// The ids of attributes, without their types.
const SUBJECT_ATTRIBUTE: u32 = 0x8004;
const CLASS_ATTRIBUTE: u32 = 0x8008;
const BODY_ATTRIBUTE: u32 = 0x800c;
const ATTACH_DATA: u32 = 0x800f;
const ATTACH_TITLE: u32 = 0x8010;
const ATTACH_TRANSPORT_FILENAME: u32 = 0x9001;
const ATTACH_RENDERING: u32 = 0x9002;
const MESSAGE_PROPERTIES: u32 = 0x9003;
const ATTACH_PROPERTIES: u32 = 0x9005;
const OEM_CODE_PAGE: u32 = 0x9007;

// The ids of properties (MS-OXPROPS).
const MESSAGE_CLASS: u32 = 0x001a;
const SUBJECT: u32 = 0x0037;
const SENDER_NAME: u32 = 0x0c1a;
const SENDER_ADDRESS: u32 = 0x0c1f;
const BODY: u32 = 0x1000;
const RTF: u32 = 0x1009;
const HTML: u32 = 0x1013;
const DISPLAY_NAME: u32 = 0x3001;
const DATA_OBJECT: u32 = 0x3701;
const EXTENSION: u32 = 0x3703;
const SHORT_FILENAME: u32 = 0x3704;
const LONG_FILENAME: u32 = 0x3707;
const MIME_TAG: u32 = 0x370e;
const CONTENT_ID: u32 = 0x3712;
const INTERNET_CODE_PAGE: u32 = 0x3fde;
const SENDER_SMTP_ADDRESS: u32 = 0x5d01;
const FIRST_NAMED_PROPERTY: u32 = 0x8000;

// The types of properties (MS-OXCDATA §2.11.1).
const OBJECT: u32 = 0x0d;
const STRING: u32 = 0x1e;
const UNICODE: u32 = 0x1f;
const MULTIPLE: u32 = 0x1000;

/// An attachment. Each text has a line for each of its values.
#[derive(Debug, Default)]
pub(crate) struct Attachment<'t> {
    /// The long file names and extensions.
    long_names: String,
    /// The names that may be cut to the form 8.3.
    short_names: String,
    display_names: String,
    pub(crate) media_types: String,
    pub(crate) content_ids: String,
    /// The content in an attribute.
    data: Option<&'t [u8]>,
    /// The content in a property.
    object: Option<&'t [u8]>,
}

impl<'t> Attachment<'t> {
    /// Returns the names under which a mail program may save it.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        // `REPORT~1.DOC` is no file of the type `.doc` if it is short for `report.docx`.
        let long_end = self.long_names.lines().next().and_then(extension).unwrap_or_default();
        let is_cut = move |name: &str| {
            let ends = extension(name).zip(long_end.get(..3));
            long_end.len() > 3 && ends.is_some_and(|(own, start)| own.eq_ignore_ascii_case(start))
        };
        // The display name of an attached message is its subject.
        let is_file = !self.object.is_some_and(is_tnef);
        let others = self.short_names.lines().filter(move |name| !is_cut(name));
        self.long_names.lines().chain(others).chain(self.display_names.lines().filter(move |_| is_file))
    }

    /// Returns its contents. That of an attached message is TNEF again.
    pub(crate) fn contents(&self) -> impl Iterator<Item = &'t [u8]> {
        self.data.into_iter().chain(self.object)
    }

    fn set(&mut self, id: u32, kind: u32, value: &'t [u8], code_page: u32) {
        let lines = match id {
            DATA_OBJECT => {
                self.object = if kind == OBJECT { value.get(GUID_OCTETS..) } else { Some(value) };
                return;
            }
            LONG_FILENAME => &mut self.long_names,
            SHORT_FILENAME | EXTENSION => &mut self.short_names,
            DISPLAY_NAME => &mut self.display_names,
            MIME_TAG => &mut self.media_types,
            CONTENT_ID => &mut self.content_ids,
            _ => return,
        };
        push_line(value, if kind == UNICODE { UTF_16 } else { code_page }, lines);
    }
}

/// The text of a message, and what is shown beside it if it is attached to another.
#[derive(Debug, Default)]
pub(crate) struct Message<'t> {
    class: String,
    pub(crate) subject: String,
    pub(crate) sender_name: String,
    pub(crate) sender_address: String,
    /// The type of the property, and its value.
    pub(crate) plain: Option<(u32, &'t [u8])>,
    pub(crate) html: Option<(u32, &'t [u8])>,
    /// Compressed RTF.
    pub(crate) rtf: Option<&'t [u8]>,
    code_page: u32,
    html_code_page: Option<u32>,
    /// Whether the file ends within an attribute, or the properties of the message are damaged.
    pub(crate) is_cut: bool,
}

impl<'t> Message<'t> {
    /// Returns whether it is ordinary mail. Meetings, tasks and contacts have data in further properties.
    pub(crate) fn is_note(&self) -> bool {
        let class = self.class.to_ascii_lowercase();
        class.is_empty() || class.starts_with("ipm.note") || class == "ipm.microsoft mail.note"
    }

    /// Returns the plain text, unless it has more than `max_octets`.
    pub(crate) fn plain(&self, max_octets: usize) -> Option<String> {
        let (kind, value) = self.plain.filter(|(_, value)| value.len() <= max_octets)?;
        Some(string(value, if kind == UNICODE { UTF_16 } else { self.code_page }))
    }

    /// Returns the HTML, unless it has more than `max_octets`.
    pub(crate) fn html(&self, max_octets: usize) -> Option<String> {
        let (kind, value) = self.html.filter(|(_, value)| value.len() <= max_octets)?;
        let code_page = self.html_code_page.filter(|page| *page != UTF_16).unwrap_or(self.code_page);
        Some(string(value, if kind == UNICODE { UTF_16 } else { code_page }))
    }

    fn set(&mut self, id: u32, kind: u32, value: &'t [u8]) {
        let code_page = if kind == UNICODE { UTF_16 } else { self.code_page };
        match id {
            MESSAGE_CLASS => self.class = string(value, code_page),
            SUBJECT => self.subject = string(value, code_page),
            SENDER_NAME => self.sender_name = string(value, code_page),
            SENDER_ADDRESS | SENDER_SMTP_ADDRESS if !self.sender_address.contains('@') => {
                self.sender_address = string(value, code_page);
            }
            BODY => self.plain = Some((kind, value)),
            HTML => self.html = Some((kind, value)),
            RTF => self.rtf = Some(value),
            INTERNET_CODE_PAGE => self.html_code_page = Input(value).number(),
            _ => {}
        }
    }
}

/// Passes the id, the type and each value of a list of properties to `each`. Returns `None` at damage.
fn read_properties<'t>(mut input: Input<'t>, each: &mut dyn FnMut(u32, u32, &'t [u8])) -> Option<()> {
    for _ in 0..input.number()? {
        let tag = input.number()?;
        let id = tag >> 16;
        let kind = tag & 0xffff & !MULTIPLE;
        if id >= FIRST_NAMED_PROPERTY {
            input.take(GUID_OCTETS)?;
            let is_number = input.number()? == 0;
            if is_number {
                input.take(4)?
            } else {
                input.sized()?
            };
        }
        let fixed_octets = match kind {
            0x01..=0x04 | 0x0a | 0x0b => Some(4),
            0x05..=0x07 | 0x14 | 0x40 => Some(8),
            0x48 => Some(GUID_OCTETS),
            OBJECT | STRING | UNICODE | 0x102 => None,
            _ => return None,
        };
        let count = if fixed_octets.is_none() || tag & MULTIPLE != 0 { input.number()? } else { 1 };
        for _ in 0..count {
            let value = match fixed_octets {
                Some(octets) => input.take(octets)?,
                None => input.sized()?,
            };
            each(id, kind, value);
        }
    }
    Some(())
}

fn extension(name: &str) -> Option<&str> {
    name.rsplit_once('.').map(|(_, end)| end)
}

/// The number of the code page UTF-16LE.
const UTF_16: u32 = 1200;

/// Decodes a string that ends at its first NUL.
fn string(value: &[u8], code_page: u32) -> String {
    let label = match code_page {
        UTF_16 => "utf-16le".to_owned(),
        932 => "shift_jis".to_owned(),
        936 => "gbk".to_owned(),
        949 => "euc-kr".to_owned(),
        950 => "big5".to_owned(),
        20866 => "koi8-r".to_owned(),
        21866 => "koi8-u".to_owned(),
        28591..=28606 => format!("iso-8859-{}", code_page - 28590),
        38598 => "iso-8859-8-i".to_owned(),
        51949 => "euc-kr".to_owned(),
        54936 => "gb18030".to_owned(),
        _ => format!("windows-{code_page}"),
    };
    charset::decode(label.as_bytes(), value).split('\0').next().unwrap_or_default().to_owned()
}

/// Appends a string as a line.
fn push_line(value: &[u8], code_page: u32, lines: &mut String) {
    let text = string(value, code_page);
    if !text.is_empty() {
        lines.push_str(&text.replace(['\r', '\n'], " "));
        lines.push('\n');
    }
}

/// The octets that are not read yet.
#[derive(Clone, Copy)]
struct Input<'t>(&'t [u8]);

impl<'t> Input<'t> {
    fn take(&mut self, octets: usize) -> Option<&'t [u8]> {
        let (taken, rest) = self.0.split_at_checked(octets)?;
        self.0 = rest;
        Some(taken)
    }

    /// Takes so many octets, or all that are left.
    fn take_up_to(&mut self, octets: usize) -> &'t [u8] {
        self.take(octets.min(self.0.len())).unwrap_or_default()
    }

    fn number(&mut self) -> Option<u32> {
        Some(u32::from_le_bytes(self.take(4)?.try_into().ok()?))
    }

    /// Takes a value that has its length in front, and is padded to a multiple of four octets.
    fn sized(&mut self) -> Option<&'t [u8]> {
        let octets = self.number()? as usize;
        let value = self.take_up_to(octets);
        self.take_up_to((4 - octets % 4) % 4);
        Some(value)
    }

    /// Takes the level, id, value and checksum of an attribute, and returns the id and the value.
    fn attribute(&mut self) -> Option<(u32, &'t [u8])> {
        self.take(1)?;
        let id = self.number()? & 0xffff;
        let octets = self.number()? as usize;
        let value = self.take_up_to(octets);
        self.take_up_to(2);
        Some((id, value))
    }
}

/// Returns whether a file begins like TNEF.
pub(crate) fn is_tnef(file: &[u8]) -> bool {
    file.starts_with(&SIGNATURE)
}

/// Returns whether the value of the attribute with this id matters for the names of attachments.
pub(crate) fn describes_attachment(id: u32) -> bool {
    matches!(id, ATTACH_TITLE | ATTACH_TRANSPORT_FILENAME | ATTACH_PROPERTIES | OEM_CODE_PAGE)
}

/// Returns the message in a file, without its attachments.
pub(crate) fn message(tnef: &[u8]) -> Message<'_> {
    /// Length of an attribute's level, id, length and checksum.
    const FRAME_OCTETS: usize = 11;
    let mut input = Input(tnef.get(START_OCTETS..).unwrap_or_default());
    let mut message = Message { code_page: 1252, ..Message::default() };
    let mut left = input.0.len();
    while let Some((id, value)) = input.attribute() {
        message.is_cut |= left < FRAME_OCTETS + value.len();
        left = input.0.len();
        match id {
            OEM_CODE_PAGE => {
                message.code_page = Input(value).number().filter(|page| *page != UTF_16).unwrap_or(1252);
            }
            CLASS_ATTRIBUTE => message.set(MESSAGE_CLASS, STRING, value),
            SUBJECT_ATTRIBUTE => message.set(SUBJECT, STRING, value),
            BODY_ATTRIBUTE => message.set(BODY, STRING, value),
            MESSAGE_PROPERTIES => {
                let read = read_properties(Input(value), &mut |id, kind, value| message.set(id, kind, value));
                message.is_cut |= read.is_none();
            }
            _ => {}
        }
    }
    message
}

/// Yields the attachments of a file, but not those within them.
pub(crate) fn attachments(tnef: &[u8]) -> impl Iterator<Item = Attachment<'_>> {
    let mut input = Input(tnef.get(START_OCTETS..).unwrap_or_default());
    let mut code_page = 1252;
    std::iter::from_fn(move || {
        let mut found: Option<Attachment<'_>> = None;
        loop {
            let before = input;
            let Some((id, value)) = input.attribute() else {
                input = Input(&[]);
                return found;
            };
            let begins_next = |current: &Attachment<'_>| {
                id == ATTACH_RENDERING || id == ATTACH_DATA && current.data.is_some()
            };
            if found.as_ref().is_some_and(begins_next) {
                input = before;
                return found;
            }
            match id {
                OEM_CODE_PAGE => {
                    code_page = Input(value).number().filter(|page| *page != UTF_16).unwrap_or(code_page)
                }
                ATTACH_RENDERING => found = Some(Attachment::default()),
                ATTACH_DATA => found.get_or_insert_default().data = Some(value),
                ATTACH_TITLE | ATTACH_TRANSPORT_FILENAME => {
                    push_line(value, code_page, &mut found.get_or_insert_default().short_names);
                }
                ATTACH_PROPERTIES => {
                    let attachment = found.get_or_insert_default();
                    read_properties(Input(value), &mut |id, kind, value| {
                        attachment.set(id, kind, value, code_page)
                    });
                }
                _ => {}
            }
        }
    })
}

/// Asserts that the reader finds no more than any input can hold.
#[cfg(any(test, fuzzing, feature = "testing"))]
pub(crate) fn assert_sound(input: &[u8]) {
    let mut octets = 0;
    for attachment in attachments(input) {
        octets += 1 + attachment.contents().map(<[u8]>::len).sum::<usize>();
        assert!(attachment.names().all(|name| !name.is_empty() && name.len() <= 4 * input.len()));
    }
    assert!(octets <= input.len());
    let mut attachment = Attachment::default();
    read_properties(Input(input), &mut |id, kind, value| attachment.set(id, kind, value, 936));
}

#[cfg(test)]
pub(crate) mod tests {
    use proptest::prelude::*;

    use super::*;

    fn attribute(id: u32, value: &[u8]) -> Vec<u8> {
        [&[2_u8][..], &id.to_le_bytes(), &(value.len() as u32).to_le_bytes(), value, &[0, 0]].concat()
    }

    fn property(id: u32, kind: u32, value: &[u8]) -> Vec<u8> {
        let mut octets = [(id << 16) | kind, 1, value.len() as u32].map(u32::to_le_bytes).concat();
        octets.extend_from_slice(value);
        octets.resize(octets.len().next_multiple_of(4), 0);
        octets
    }

    /// Returns a file with one attachment, which has a named number before these properties.
    fn with_properties(title: &str, properties: &[Vec<u8>]) -> Vec<u8> {
        let start = [properties.len() as u32 + 1, 0x8001_0003, 0, 0, 0, 0, 0, 7, 9].map(u32::to_le_bytes);
        [
            [&SIGNATURE[..], &[1, 0]].concat(),
            attribute(ATTACH_RENDERING, &[0; 14]),
            attribute(ATTACH_TITLE, format!("{title}\0").as_bytes()),
            attribute(ATTACH_PROPERTIES, &[start.concat(), properties.concat()].concat()),
        ]
        .concat()
    }

    /// Returns a file with one attached file.
    pub(crate) fn with_file(short_name: &str, long_name: &str, content: &[u8]) -> Vec<u8> {
        let name: Vec<u8> = long_name.encode_utf16().chain([0]).flat_map(u16::to_le_bytes).collect();
        let front = with_properties(short_name, &[property(LONG_FILENAME, UNICODE, &name)]);
        [front, attribute(ATTACH_DATA, content)].concat()
    }

    /// Returns a file with one picture.
    pub(crate) fn with_picture(id: &str, content: &[u8]) -> Vec<u8> {
        let front = with_properties("logo.png", &[property(CONTENT_ID, STRING, id.as_bytes())]);
        [front, attribute(ATTACH_DATA, content)].concat()
    }

    /// Returns a file with a text in this binary property.
    pub(crate) fn with_text(id: u32, value: &[u8]) -> Vec<u8> {
        let properties = [1_u32.to_le_bytes().to_vec(), property(id, 0x102, value)].concat();
        [SIGNATURE.to_vec(), vec![1, 0], attribute(MESSAGE_PROPERTIES, &properties)].concat()
    }

    /// Returns a file with one attached message.
    pub(crate) fn with_message(subject: &str, tnef: &[u8]) -> Vec<u8> {
        let object = property(DATA_OBJECT, OBJECT, &[&[0_u8; GUID_OCTETS][..], tnef].concat());
        with_properties("", &[property(DISPLAY_NAME, 0x1e, subject.as_bytes()), object])
    }

    fn names(tnef: &[u8]) -> Vec<String> {
        attachments(tnef).map(|one| one.names().collect::<Vec<_>>().join("|")).collect()
    }

    #[test]
    fn attachments_have_long_and_short_names() {
        let first = with_file("A~1.EXE", "发票 März.pdf", b"MZ");
        let second = with_file("REPORT~1.DOC", "report.docx", b"PK");
        let third = with_message("see example.com", &first);
        let all = [&first[..], &second[START_OCTETS..], &third[START_OCTETS..], b"rest"].concat();
        assert_eq!(names(&all), ["发票 März.pdf|A~1.EXE", "report.docx", ""]);
        let contents: Vec<Vec<&[u8]>> = attachments(&all).map(|one| one.contents().collect()).collect();
        assert_eq!(contents.concat(), [&b"MZ"[..], &b"PK"[..], &first[..]]);
    }

    proptest! {
        #[test]
        fn damaged_files_are_read_within_bounds(
            damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..8),
            end in any::<prop::sample::Index>(),
        ) {
            let mut tnef = with_message("a", &with_file("A.EXE", "a.exe", b"MZ"));
            for (at, octet) in damage {
                let at = at.index(tnef.len());
                tnef[at] = octet;
            }
            assert_sound(&tnef[..end.index(tnef.len())]);
        }
    }
}
