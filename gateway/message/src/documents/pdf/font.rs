//! Divides the strings that a font shows into glyphs, each with its text and its width.

use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap};

use hayro_cmap::{BfString, CMap, CMapName, CidFamily, WritingMode, load_embedded};
use hayro_syntax::object::{self, Array, Dict, Name, Object};

use super::encoding::{embedded_characters, simple_texts, stream};
use super::standard_widths;

/// A glyph of a string.
#[derive(Clone)]
pub(super) struct Glyph {
    /// Empty if the file does not say what the glyph means.
    pub(super) text: String,
    /// The advance, as a multiple of the font size.
    pub(super) width: f64,
    /// Whether word spacing applies (§9.3.3).
    pub(super) is_word_space: bool,
}

pub(super) struct Font<'a> {
    codes: Codes<'a>,
    pub(super) is_vertical: bool,
    /// The height of the glyphs, as a multiple of the font size. Only Type 3 fonts choose their own scale.
    pub(super) height: f64,
}

enum Codes<'a> {
    /// The glyph of each octet.
    Simple(Vec<Glyph>),
    Composite(Box<CompositeFont<'a>>),
}

/// A font whose codes may have several octets, and select glyphs by a number, the CID (§9.7).
struct CompositeFont<'a> {
    descendant: Dict<'a>,
    cids: CMap,
    to_unicode: Option<CMap>,
    /// Whether `ToUnicode` names the identity, so that the codes are Unicode.
    has_unicode_codes: bool,
    /// The text of the CIDs, if they are those of a public character collection.
    collection: OnceCell<Option<CMap>>,
    embedded: OnceCell<Option<HashMap<u32, char>>>,
    /// The last CID and the width of each range, by its first CID.
    widths: BTreeMap<u32, (u32, f64)>,
    default_width: f64,
}

impl<'a> Font<'a> {
    pub(super) fn new(font: &Dict<'a>) -> Self {
        let to_unicode = stream(font, "ToUnicode").and_then(|map| CMap::parse(&map, load_embedded));
        let listed =
            font.get::<Array<'a>>("DescendantFonts").and_then(|list| list.filter_iter::<Dict<'a>>().next());
        let Some(descendant) = listed.or_else(|| font.get("DescendantFonts")) else {
            return Self::simple(font, to_unicode.as_ref());
        };
        let cids = match font.get::<Name<'_>>("Encoding").as_deref() {
            Some(b"Identity-H") => None,
            Some(b"Identity-V") => Some(CMap::identity_v()),
            Some(name) => predefined(CMapName::from_bytes(name)),
            None => stream(font, "Encoding").and_then(|map| CMap::parse(&map, load_embedded)),
        };
        let cids = cids.unwrap_or_else(CMap::identity_h);
        let is_vertical = cids.metadata().writing_mode == Some(WritingMode::Vertical);
        let composite = CompositeFont {
            cids,
            to_unicode,
            has_unicode_codes: font
                .get::<Name<'_>>("ToUnicode")
                .is_some_and(|name| name.starts_with(b"Identity")),
            collection: OnceCell::new(),
            embedded: OnceCell::new(),
            widths: descendant.get("W").filter(|_| !is_vertical).map(cid_widths).unwrap_or_default(),
            default_width: descendant.get("DW").filter(|_| !is_vertical).unwrap_or(1000.0),
            descendant,
        };
        Self { codes: Codes::Composite(Box::new(composite)), is_vertical, height: 1.0 }
    }

    fn simple(font: &Dict<'_>, to_unicode: Option<&CMap>) -> Self {
        let name = font.get::<Name<'_>>("BaseFont");
        let name = name.as_ref().map_or("", Name::as_str);
        let first: u32 = font.get("FirstChar").unwrap_or(0);
        let widths: Vec<f64> = font.get("Widths").unwrap_or_default();
        let missing = font.get::<Dict<'_>>("FontDescriptor").and_then(|it| it.get::<f64>("MissingWidth"));
        let own_scale = font.get::<[f64; 6]>("FontMatrix").map(|matrix| matrix[0]);
        let glyph = |(code, text): (u32, String)| {
            let text = mapped(to_unicode, code).unwrap_or(text);
            let stated = code.checked_sub(first).and_then(|at| widths.get(at as usize)).copied();
            let width = stated.or(missing).unwrap_or_else(|| standard_widths::width(name, &text));
            Glyph { text, width: width * own_scale.unwrap_or(0.001), is_word_space: code == 32 }
        };
        let glyphs = (0..).zip(simple_texts(font)).map(glyph).collect();
        // A glyph is about twice as high as wide.
        let used = widths.iter().filter(|width| **width > 0.0).count();
        let height = own_scale
            .filter(|_| used > 0)
            .map(|scale| 2.0 * scale.abs() * widths.iter().sum::<f64>() / used as f64);
        Self { codes: Codes::Simple(glyphs), is_vertical: false, height: height.unwrap_or(1.0) }
    }

    /// Returns the glyphs of a string.
    pub(super) fn glyphs(&self, mut octets: &[u8]) -> Vec<Glyph> {
        match &self.codes {
            Codes::Simple(glyphs) => octets.iter().map(|code| glyphs[usize::from(*code)].clone()).collect(),
            Codes::Composite(font) => std::iter::from_fn(|| font.take_glyph(&mut octets)).collect(),
        }
    }
}

impl CompositeFont<'_> {
    fn take_glyph(&self, octets: &mut &[u8]) -> Option<Glyph> {
        let code = |length: u8| {
            Some(
                octets
                    .get(..usize::from(length))?
                    .iter()
                    .fold(0, |code, octet| code << 8 | u32::from(*octet)),
            )
        };
        let known =
            (1..=4).find_map(|length| Some((length, self.cids.lookup_cid_code(code(length)?, length)?)));
        let (length, cid) = known.unwrap_or((2, 0));
        let code = code(length)?;
        *octets = &octets[usize::from(length)..];
        let range = self.widths.range(..=cid).next_back().filter(|(_, (last, _))| cid <= *last);
        let width = range.map_or(self.default_width, |(_, (_, width))| *width) / 1000.0;
        let text = mapped(self.to_unicode.as_ref(), code)
            .or_else(|| self.text_of_cid(cid))
            .or_else(|| char::from_u32(code).filter(|_| self.has_unicode_codes).map(String::from));
        Some(Glyph { text: text.unwrap_or_default(), width, is_word_space: length == 1 && code == 32 })
    }

    fn text_of_cid(&self, cid: u32) -> Option<String> {
        let collection = self.collection.get_or_init(|| {
            let info = self.descendant.get::<Dict<'_>>("CIDSystemInfo")?;
            let ordering = info.get::<object::String<'_>>("Ordering")?;
            predefined(CidFamily::from_registry_ordering(b"Adobe", &ordering).ucs2_cmap()?)
        });
        mapped(collection.as_ref(), cid).or_else(|| {
            let embedded = self.embedded.get_or_init(|| embedded_characters(&self.descendant));
            embedded.as_ref()?.get(&cid).map(char::to_string)
        })
    }
}

fn predefined(name: CMapName<'_>) -> Option<CMap> {
    CMap::parse(load_embedded(name)?, load_embedded)
}

fn mapped(map: Option<&CMap>, code: u32) -> Option<String> {
    match map?.lookup_bf_string(code)? {
        BfString::Char('\0' | char::REPLACEMENT_CHARACTER) => None,
        BfString::Char(character) => Some(character.into()),
        BfString::String(text) => Some(text),
    }
}

/// Reads entries of the forms `first [width …]` and `first last width` (§9.7.4.3).
fn cid_widths(list: Array<'_>) -> BTreeMap<u32, (u32, f64)> {
    let mut widths = BTreeMap::new();
    let mut entries = list.filter_iter::<Object<'_>>();
    while let Some(Object::Number(first)) = entries.next() {
        let first = first.as_i64() as u32;
        match entries.next() {
            Some(Object::Array(each)) => {
                widths.extend(
                    (first..u32::MAX).zip(each.filter_iter::<f64>()).map(|(cid, width)| (cid, (cid, width))),
                );
            }
            Some(Object::Number(last)) => {
                let Some(Object::Number(width)) = entries.next() else { break };
                widths.insert(first, (last.as_i64() as u32, width.as_f64()));
            }
            _ => break,
        }
    }
    widths
}
