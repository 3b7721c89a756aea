//! SEARCH in the text of messages (RFC 9051 §6.4.4). It finds substrings in the decoded text, as a mail
//! program would display that text.
//!
//! - `needle`: searches individual header fields without copying them
//! - `folding`: converts text to the form in which it is compared
//! - `html_text`, `part_text`, `header_text`: extract a message's searchable text for TEXT and BODY.
//!   Searches with and without the index both use this text, so that they find the same messages
//! - `documents`: finds attached documents. Their text can be searched only through the index
//! - `text_needle`: searches a message's searchable text piece by piece

pub mod documents;
mod folding;
mod header_text;
mod html_text;
mod needle;
mod part_text;
mod text_needle;

pub use documents::documents;
pub use folding::folded;
pub(super) use folding::has_no_width;
pub use header_text::push_names;
pub use header_text::{push_header, push_part_names};
pub use html_text::displayed_text;
pub use needle::{Needle, push_address};
pub use part_text::{PartText, Region, RegionKind, regions};
pub use text_needle::{TextMatch, TextNeedle};

/// Version of the searchable text. Raise it whenever a code change alters the text extracted from a message.
/// Index data of other versions is then rebuilt. In the meantime, searches use the old index data only if its
/// version is in [`SEARCHED_TEXT_VERSIONS`].
pub const TEXT_VERSION: u8 = 3;
/// Text versions that are still searched while the index is rebuilt. Version 1 lacks the text of documents.
/// Versions 1 and 2 have undecoded HTML between a bare `&` and a `;` that follows closely.
pub const SEARCHED_TEXT_VERSIONS: std::ops::RangeInclusive<u8> = 1..=TEXT_VERSION;
