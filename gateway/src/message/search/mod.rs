//! SEARCH in the text of messages (RFC 9051 §6.4.4): finds substrings, as people read them.
//!
//! - `needle`: searches single header fields, without a copy of them
//! - `folding`: the form in which texts are compared
//! - `html_text`, `part_text`, `header_text`: a message's searchable text, for TEXT and BODY. The direct
//!   search and the index both use it, so that they find the same messages
//! - `documents`: attachments with text that only the index has
//! - `text_needle`: searches that text piece by piece

mod documents;
mod folding;
mod header_text;
mod html_text;
mod needle;
mod part_text;
mod text_needle;

pub use documents::documents;
pub(crate) use folding::folded;
pub(super) use folding::has_no_width;
pub(crate) use header_text::push_names;
pub use header_text::{push_header, push_part_names};
pub use html_text::displayed_text;
pub use needle::{Needle, push_address};
pub use part_text::{PartText, Region, RegionKind, regions};
pub use text_needle::{TextMatch, TextNeedle};

/// Version of the searchable text. Raise it with every change that makes a message's text differ: index data
/// of other versions is then ignored and rebuilt.
pub const TEXT_VERSION: u8 = 2;
/// Versions of the index that are still searched while it is rebuilt. Version 1 differs only in lacking the
/// text of documents.
pub const SEARCHED_TEXT_VERSIONS: std::ops::RangeInclusive<u8> = 1..=TEXT_VERSION;
