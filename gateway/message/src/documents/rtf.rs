//! Extracts the text of an RTF document (Rich Text Format 1.9), skipping font tables, style sheets and
//! pictures.

use std::collections::HashMap;

use encoding_rs::{Encoding, WINDOWS_1252};

use super::output::{DocumentError, TextOutput};
use crate::charset::code_page;

/// Groups that contain no document text. Groups marked with `\*` are skipped as well.
const HIDDEN: [&str; 12] = [
    "sp",
    "shprslt",
    "fonttbl",
    "colortbl",
    "stylesheet",
    "info",
    "pict",
    "object",
    "listtable",
    "themedata",
    "datastore",
    "filetbl",
];

/// Groups that are marked with `\*`, but contain text: text boxes, notes and comments.
const SHOWN: [&[u8]; 3] = [b"\\shpinst", b"\\footnote", b"\\annotation"];

/// The state that an RTF group inherits from its enclosing group.
#[derive(Clone, Copy)]
struct Group {
    is_hidden: bool,
    /// `None` stands for the default font.
    font: Option<i32>,
    /// Number of fallback characters that follow each `\u`, for readers without Unicode support.
    replacements: usize,
}

struct RtfReader<'d, 'o, 'w> {
    rest: &'d [u8],
    out: &'o mut TextOutput<'w>,
    group: Group,
    /// The groups that enclose the current group.
    around: Vec<Group>,
    encoding: &'static Encoding,
    /// The fonts that have a charset of their own.
    font_encodings: HashMap<i32, &'static Encoding>,
    default_font: i32,
    /// Octets of text that are not decoded yet. They are buffered because a character may span several
    /// octets.
    octets: Vec<u8>,
    /// Number of fallback characters that must still be skipped after a `\u`.
    skipped: usize,
    /// The pending high surrogate of a UTF-16 surrogate pair.
    high_surrogate: Option<u16>,
}

/// Writes the text of a document.
pub(super) fn write_text(document: &[u8], out: &mut TextOutput<'_>) -> Result<(), DocumentError> {
    let mut reader = RtfReader {
        rest: document,
        out,
        group: Group { is_hidden: false, font: None, replacements: 1 },
        around: Vec::new(),
        encoding: WINDOWS_1252,
        font_encodings: HashMap::new(),
        default_font: 0,
        octets: Vec::new(),
        skipped: 0,
        high_surrogate: None,
    };
    while let Some((&octet, rest)) = reader.rest.split_first() {
        reader.rest = rest;
        match octet {
            b'{' => {
                reader.flush()?;
                reader.around.push(reader.group);
            }
            b'}' => {
                reader.flush()?;
                reader.skipped = 0;
                reader.group = reader.around.pop().unwrap_or(reader.group);
            }
            b'\\' => reader.control()?,
            b'\r' | b'\n' => {}
            octet => reader.text(octet),
        }
        if reader.out.is_full() {
            break;
        }
    }
    reader.flush()
}

impl RtfReader<'_, '_, '_> {
    fn text(&mut self, octet: u8) {
        if self.skipped > 0 {
            self.skipped -= 1;
        } else if !self.group.is_hidden {
            self.octets.push(octet);
        }
    }

    fn flush(&mut self) -> Result<(), DocumentError> {
        if !self.octets.is_empty() {
            let of_font = self.font_encodings.get(&self.group.font.unwrap_or(self.default_font));
            let (text, _) = of_font.unwrap_or(&self.encoding).decode_without_bom_handling(&self.octets);
            self.out.push(&text)?;
            self.octets.clear();
        }
        Ok(())
    }

    fn show(&mut self, text: &str) -> Result<(), DocumentError> {
        self.flush()?;
        if !self.group.is_hidden {
            self.out.push(text)?;
        }
        Ok(())
    }

    /// Reads what follows a backslash.
    fn control(&mut self) -> Result<(), DocumentError> {
        let letters = self.rest.iter().take_while(|octet| octet.is_ascii_alphabetic()).count();
        let (word, rest) = self.rest.split_at(letters);
        if word.is_empty() {
            return self.symbol();
        }
        let digits = usize::from(rest.first() == Some(&b'-'));
        let digits = digits + rest[digits..].iter().take_while(|octet| octet.is_ascii_digit()).count();
        let (number, rest) = rest.split_at(digits);
        let number: Option<i32> = std::str::from_utf8(number).ok().and_then(|number| number.parse().ok());
        self.rest = rest.strip_prefix(b" ").unwrap_or(rest);
        let word = std::str::from_utf8(word).unwrap_or_default();
        match (word, number) {
            (
                "par" | "line" | "sect" | "page" | "cell" | "row" | "nestcell" | "column" | "footnote"
                | "shptxt",
                _,
            ) => self.show("\n"),
            ("tab" | "emspace" | "enspace", _) => self.show(" "),
            ("emdash", _) => self.show("—"),
            ("endash", _) => self.show("–"),
            ("lquote", _) => self.show("‘"),
            ("rquote", _) => self.show("’"),
            ("ldblquote", _) => self.show("“"),
            ("rdblquote", _) => self.show("”"),
            ("uc", Some(count)) => {
                self.group.replacements = usize::try_from(count).unwrap_or_default();
                Ok(())
            }
            ("u", Some(unit)) => {
                self.skipped = self.group.replacements;
                // RTF writes the code unit as a signed 16-bit number.
                self.utf16(unit as u16)
            }
            ("ansicpg" | "deff" | "f" | "plain" | "fcharset", _) => self.set_charset(word, number),
            ("bin", Some(octets)) => {
                let octets = usize::try_from(octets).unwrap_or_default().min(self.rest.len());
                self.rest = &self.rest[octets..];
                Ok(())
            }
            _ => {
                self.group.is_hidden |= HIDDEN.contains(&word);
                Ok(())
            }
        }
    }

    /// Reads a control word that affects the charset of the following text.
    fn set_charset(&mut self, word: &str, number: Option<i32>) -> Result<(), DocumentError> {
        self.flush()?;
        match word {
            "ansicpg" => self.encoding = number.and_then(code_page).unwrap_or(self.encoding),
            "deff" => self.default_font = number.unwrap_or_default(),
            "fcharset" => self.font_encodings.extend(self.group.font.zip(number.and_then(font_charset))),
            _ => self.group.font = number,
        }
        Ok(())
    }

    /// Reads a control symbol: a single character that is not a letter.
    fn symbol(&mut self) -> Result<(), DocumentError> {
        let Some((&symbol, rest)) = self.rest.split_first() else { return Ok(()) };
        self.rest = rest;
        match symbol {
            b'\'' => {
                let Some((digits, rest)) = rest.split_at_checked(2) else { return Ok(()) };
                let digits = std::str::from_utf8(digits).unwrap_or_default();
                if let Ok(octet) = u8::from_str_radix(digits, 16) {
                    self.rest = rest;
                    self.text(octet);
                }
            }
            b'*' => self.group.is_hidden |= !SHOWN.iter().any(|word| rest.starts_with(word)),
            b'\\' | b'{' | b'}' => self.text(symbol),
            b'~' => return self.show(" "),
            b'_' => return self.show("-"),
            b'\r' | b'\n' => return self.show("\n"),
            _ => {}
        }
        Ok(())
    }

    fn utf16(&mut self, unit: u16) -> Result<(), DocumentError> {
        let units = [self.high_surrogate.take().unwrap_or(unit), unit];
        let units = if units[0] == unit { &units[1..] } else { &units[..] };
        if units.len() == 1 && (0xd800..0xdc00).contains(&unit) {
            self.high_surrogate = Some(unit);
            return Ok(());
        }
        self.show(&String::from_utf16_lossy(units))
    }
}

/// Returns the charset for the number of `\fcharset`.
fn font_charset(number: i32) -> Option<&'static Encoding> {
    code_page(match number {
        77 => 10000,
        128 => 932,
        129 => 949,
        134 => 936,
        136 => 950,
        161 => 1253,
        162 => 1254,
        163 => 1258,
        177 => 1255,
        178 => 1256,
        186 => 1257,
        204 => 1251,
        222 => 874,
        238 => 1250,
        _ => return None,
    })
}
