//! Splits RTF (Rich Text Format 1.9) into groups, control words and decoded text.

use std::borrow::Cow;
use std::collections::HashMap;

use encoding_rs::{Encoding, WINDOWS_1252};

use crate::charset::code_page;

/// Deeper groups count as part of the group around them.
const GROUP_DEPTH: usize = 1_000;
/// The charsets of further fonts are ignored.
const FONTS: usize = 10_000;

/// Groups that contain no text of the document. Most groups that are marked with `\*` contain none either.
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
const SHOWN: [&str; 3] = ["shpinst", "footnote", "annotation"];

/// A piece of a document.
pub(crate) enum Token<'d> {
    Open,
    Close,
    /// `\*`, with the control word that follows it.
    Optional(&'d str),
    /// A control word with its number.
    Word(&'d str, Option<i32>),
    Text(Cow<'static, str>),
}

impl Token<'_> {
    /// Returns whether the rest of the current group is no text of the document.
    pub(crate) fn hides_group(&self) -> bool {
        match self {
            Self::Optional(word) => !SHOWN.contains(word),
            Self::Word(word, _) => HIDDEN.contains(word),
            Self::Open | Self::Close | Self::Text(_) => false,
        }
    }
}

enum Item<'d> {
    Octet(u8),
    Token(Token<'d>),
    Nothing,
}

/// The state that a group inherits from its enclosing group.
#[derive(Clone, Copy)]
struct Group {
    /// `None` stands for the default font.
    font: Option<i32>,
    /// Number of fallback characters that follow each `\u`, for readers without Unicode support.
    replacements: usize,
}

/// Yields the tokens of a document.
pub(crate) struct Tokens<'d> {
    rest: &'d [u8],
    group: Group,
    /// The groups that enclose the current group.
    around: Vec<Group>,
    /// Number of open groups beyond [`GROUP_DEPTH`].
    excess: usize,
    encoding: &'static Encoding,
    /// The fonts that have a charset of their own.
    font_encodings: HashMap<i32, &'static Encoding>,
    default_font: i32,
    /// Number of fallback characters that must still be skipped after a `\u`.
    skipped: usize,
    /// The pending high surrogate of a UTF-16 surrogate pair.
    high_surrogate: Option<u16>,
}

impl<'d> Iterator for Tokens<'d> {
    type Item = Token<'d>;

    fn next(&mut self) -> Option<Token<'d>> {
        // A character may span several octets, so they are decoded together.
        let mut octets = Vec::new();
        loop {
            let before = self.rest;
            match self.item() {
                Some(Item::Octet(_)) if self.skipped > 0 => self.skipped -= 1,
                Some(Item::Octet(octet)) => octets.push(octet),
                Some(Item::Nothing) => {}
                Some(Item::Token(token)) if octets.is_empty() => {
                    if let Some(token) = self.apply(token) {
                        return Some(token);
                    }
                }
                None if octets.is_empty() => return None,
                Some(Item::Token(_)) | None => {
                    self.rest = before;
                    let font = self.group.font.unwrap_or(self.default_font);
                    let encoding = self.font_encodings.get(&font).copied().unwrap_or(self.encoding);
                    let text = encoding.decode_without_bom_handling(&octets).0.into_owned();
                    return Some(Token::Text(text.into()));
                }
            }
        }
    }
}

impl<'d> Tokens<'d> {
    pub(crate) fn new(document: &'d [u8]) -> Self {
        Self {
            rest: document,
            group: Group { font: None, replacements: 1 },
            around: Vec::new(),
            excess: 0,
            encoding: WINDOWS_1252,
            font_encodings: HashMap::new(),
            default_font: 0,
            skipped: 0,
            high_surrogate: None,
        }
    }

    /// Takes the next item. Changes nothing but `rest`.
    fn item(&mut self) -> Option<Item<'d>> {
        let (&octet, rest) = self.rest.split_first()?;
        self.rest = rest;
        Some(match octet {
            b'{' => Item::Token(Token::Open),
            b'}' => Item::Token(Token::Close),
            b'\\' => self.control(),
            b'\r' | b'\n' | 0 => Item::Nothing,
            octet => Item::Octet(octet),
        })
    }

    /// Takes what follows a backslash.
    fn control(&mut self) -> Item<'d> {
        let word = leading_word(self.rest);
        if word.is_empty() {
            return self.symbol();
        }
        let rest = &self.rest[word.len()..];
        let sign = usize::from(rest.first() == Some(&b'-'));
        let digits = sign + rest[sign..].iter().take_while(|octet| octet.is_ascii_digit()).count();
        let (number, rest) = rest.split_at(digits);
        let number: Option<i32> = std::str::from_utf8(number).ok().and_then(|number| number.parse().ok());
        self.rest = rest.strip_prefix(b" ").unwrap_or(rest);
        Item::Token(Token::Word(word, number))
    }

    /// Takes a control symbol: a single character that is not a letter.
    fn symbol(&mut self) -> Item<'d> {
        let Some((&symbol, rest)) = self.rest.split_first() else { return Item::Nothing };
        self.rest = rest;
        match symbol {
            b'\'' => {
                let Some((digits, rest)) = rest.split_at_checked(2) else { return Item::Nothing };
                let digits = std::str::from_utf8(digits).unwrap_or_default();
                let Ok(octet) = u8::from_str_radix(digits, 16) else { return Item::Nothing };
                self.rest = rest;
                Item::Octet(octet)
            }
            b'*' => {
                let word = rest.trim_ascii_start().strip_prefix(b"\\").map(leading_word);
                Item::Token(Token::Optional(word.unwrap_or_default()))
            }
            b'\\' | b'{' | b'}' => Item::Octet(symbol),
            b'~' => Item::Token(Token::Text(" ".into())),
            b'_' => Item::Token(Token::Text("-".into())),
            b'\r' | b'\n' => Item::Token(Token::Word("par", None)),
            _ => Item::Nothing,
        }
    }

    /// Follows the groups and charsets. Returns the token for the caller, if there is one.
    fn apply(&mut self, token: Token<'d>) -> Option<Token<'d>> {
        match token {
            Token::Open if self.around.len() == GROUP_DEPTH => {
                self.excess += 1;
                return None;
            }
            Token::Close if self.excess > 0 => {
                self.excess -= 1;
                return None;
            }
            Token::Open => self.around.push(self.group),
            Token::Close => {
                self.skipped = 0;
                self.group = self.around.pop().unwrap_or(self.group);
            }
            Token::Word("u", Some(unit)) => {
                self.skipped = self.group.replacements;
                // RTF writes the code unit as a signed 16-bit number.
                return self.utf16(unit as u16).map(|text| Token::Text(text.into()));
            }
            Token::Word(word, number) => match character(word) {
                Some(text) => return Some(Token::Text(text.into())),
                None => self.set(word, number),
            },
            Token::Optional(_) | Token::Text(_) => {}
        }
        Some(token)
    }

    /// Applies a control word that affects how the following octets are read.
    fn set(&mut self, word: &str, number: Option<i32>) {
        let count = number.map(|number| usize::try_from(number).unwrap_or_default());
        match word {
            "uc" => self.group.replacements = count.unwrap_or(self.group.replacements),
            "bin" => self.rest = self.rest.get(count.unwrap_or_default()..).unwrap_or_default(),
            "ansicpg" => self.encoding = number.and_then(code_page).unwrap_or(self.encoding),
            "deff" => self.default_font = number.unwrap_or_default(),
            "fcharset" if self.font_encodings.len() < FONTS => {
                self.font_encodings.extend(self.group.font.zip(number.and_then(font_charset)));
            }
            "f" | "plain" => self.group.font = number,
            _ => {}
        }
    }

    fn utf16(&mut self, unit: u16) -> Option<String> {
        let high = self.high_surrogate.take();
        if (0xd800..0xdc00).contains(&unit) {
            self.high_surrogate = Some(unit);
            return None;
        }
        let units: Vec<u16> = high.into_iter().chain([unit]).collect();
        Some(String::from_utf16_lossy(&units))
    }
}

fn leading_word(octets: &[u8]) -> &str {
    let letters = octets.iter().take_while(|octet| octet.is_ascii_alphabetic()).count();
    std::str::from_utf8(&octets[..letters]).unwrap_or_default()
}

/// Returns the character for which a control word stands.
fn character(word: &str) -> Option<&'static str> {
    Some(match word {
        "emspace" | "enspace" => " ",
        "emdash" => "—",
        "endash" => "–",
        "lquote" => "‘",
        "rquote" => "’",
        "ldblquote" => "“",
        "rdblquote" => "”",
        _ => return None,
    })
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
