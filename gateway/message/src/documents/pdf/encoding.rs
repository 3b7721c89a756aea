//! Finds the text of a font's codes if the font has no `ToUnicode` map for them (§9.6.6, §9.10.2).

use std::borrow::Cow;
use std::collections::HashMap;

use encoding_rs::{Encoding, MACINTOSH, WINDOWS_1252};
use hayro_syntax::object::{Array, Dict, Name, Object, Stream};
use read_fonts::ps::agl::name_to_chars;
use read_fonts::ps::cff::CffFontRef;
use read_fonts::ps::encoding::PredefinedEncoding;
use read_fonts::ps::type1::Type1Font;
use read_fonts::tables::cmap::CmapIterLimits;
use read_fonts::{FontRef, TableProvider as _};

/// Returns the decoded stream under a key.
pub(super) fn stream<'a>(dict: &Dict<'a>, key: &str) -> Option<Cow<'a, [u8]>> {
    dict.get::<Stream<'a>>(key)?.decoded().ok()
}

fn program<'a>(font: &Dict<'a>, key: &str) -> Option<Cow<'a, [u8]>> {
    stream(&font.get::<Dict<'a>>("FontDescriptor")?, key)
}

/// Returns the text of each of the 256 codes of a simple font.
pub(super) fn simple_texts(font: &Dict<'_>) -> Vec<String> {
    let encoding = font.get::<Dict<'_>>("Encoding").unwrap_or_else(Dict::empty);
    let base = font.get::<Name<'_>>("Encoding").or_else(|| encoding.get("BaseEncoding"));
    let is_type1 = font.get::<Name<'_>>("Subtype").is_some_and(|subtype| &*subtype == b"Type1");
    let mut texts = match base.as_deref() {
        Some(b"WinAnsiEncoding") => of_charset(WINDOWS_1252),
        Some(b"MacRomanEncoding") => of_charset(MACINTOSH),
        _ if is_type1 => {
            built_in(font).unwrap_or_else(|| of_names(|code| Some(PredefinedEncoding::Standard.name(code))))
        }
        _ => of_charset(WINDOWS_1252),
    };
    let mut code = 0;
    for entry in
        encoding.get::<Array<'_>>("Differences").iter().flat_map(|list| list.filter_iter::<Object<'_>>())
    {
        match entry {
            Object::Number(number) => code = usize::from(number.as_i64() as u16),
            Object::Name(name) => {
                let named: String = name_to_chars(name.as_str()).collect();
                // Names such as `a65` say nothing, but their codes often are those of ASCII.
                if let Some(text) = texts.get_mut(code).filter(|_| !named.is_empty()) {
                    *text = named;
                }
                code += 1;
            }
            _ => {}
        }
    }
    texts
}

fn of_charset(charset: &'static Encoding) -> Vec<String> {
    (0..=u8::MAX).map(|code| charset.decode_without_bom_handling(&[code]).0.into_owned()).collect()
}

fn of_names<'n>(name: impl Fn(u8) -> Option<&'n str>) -> Vec<String> {
    (0..=u8::MAX).map(|code| name(code).into_iter().flat_map(name_to_chars).collect()).collect()
}

/// Reads the encoding of an embedded Type 1 font, in its original or its compact form.
fn built_in(font: &Dict<'_>) -> Option<Vec<String>> {
    if let Some(octets) = program(font, "FontFile") {
        let type1 = Type1Font::new(&octets).ok()?;
        let encoding = type1.encoding()?;
        return Some(of_names(|code| encoding.glyph_name(code)));
    }
    let octets = program(font, "FontFile3")?;
    let compact = CffFontRef::new(&octets, 0, None).ok()?;
    let encoding = compact.encoding()?;
    Some(of_names(|code| {
        let name = encoding.charset().string_id(encoding.map(code)?).ok()?;
        std::str::from_utf8(compact.string(name)?).ok()
    }))
}

/// Returns the characters of a composite font by CID, from the table of its embedded TrueType program.
pub(super) fn embedded_characters(font: &Dict<'_>) -> Option<HashMap<u32, char>> {
    let octets = program(font, "FontFile2")?;
    let true_type = FontRef::new(&octets).ok()?;
    let (_, _, table) = true_type.cmap().ok()?.best_subtable()?;
    let mut by_glyph = HashMap::new();
    for (code, glyph) in table.iter_with_limits(CmapIterLimits::default_for_font(&true_type)) {
        if let Some(character) = char::from_u32(code).filter(|_| glyph.to_u32() != 0) {
            by_glyph.entry(glyph.to_u32()).or_insert(character);
        }
    }
    let Some(glyphs) = stream(font, "CIDToGIDMap") else { return Some(by_glyph) };
    let glyphs = glyphs.as_chunks().0.iter().map(|glyph| u32::from(u16::from_be_bytes(*glyph)));
    Some((0..).zip(glyphs).filter_map(|(cid, glyph)| Some((cid, *by_glyph.get(&glyph)?))).collect())
}

/// Decodes a text string, which is not shown with a font (§7.9.2.2).
pub(super) fn text_string(octets: &[u8]) -> String {
    // PDFDocEncoding agrees with Windows-1252 in the letters of Latin-1. A byte order mark overrides it.
    WINDOWS_1252.decode(octets).0.into_owned()
}
