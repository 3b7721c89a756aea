//! Extracts the text of a PDF file. Section numbers refer to ISO 32000-1. Libraries read the file's objects,
//! character maps and font programs.
//!
//! Reading order: `standard_widths`, `encoding` and `font` (codes to text and widths), `layout` (glyphs to
//! lines), `content` (operators to glyphs), `hyphenation` (lines to text), `pages`.

mod content;
mod encoding;
mod font;
mod hyphenation;
mod layout;
mod pages;
mod standard_widths;

pub(super) use pages::write_text;
