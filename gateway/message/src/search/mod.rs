//! SEARCH in the text of messages (RFC 9051 §6.4.4). It finds substrings in the decoded text, as a mail
//! program would display that text.
//!
//! - `needle`: searches individual header fields without copying them
//! - `folding`, `simplify`: convert text to the form in which it is compared
//! - `html_text`, `part_text`, `header_text`: extract a message's searchable text for TEXT and BODY.
//!   Searches with and without the index both use this text, so that they find the same messages
//! - `part_charset`, `flowed`: steps of `part_text`
//! - `attached_files`, `encoded_message`: text in attachments of other types
//! - `tnef_names`: the names of the files in a `winmail.dat`
//! - `documents`: finds attached documents. Their text can be searched only through the index
//! - `text_needle`: searches a message's searchable text piece by piece
//! - `links`: finds the links in a text
//! - `unsearched`: what a message has that no search reads

mod attached_files;
pub mod documents;
mod encoded_message;
mod flowed;
mod folding;
mod header_text;
mod html_text;
mod links;
mod needle;
mod part_charset;
mod part_text;
mod simplify;
mod text_needle;
mod tnef_names;
mod unsearched;

pub use attached_files::{FILE_START_OCTETS, FileContent, SEARCHED_FILE_OCTETS, tolerant_decoder};
pub use documents::documents;
pub use encoded_message::push_encoded_message;
pub use folding::folded;
pub(super) use folding::has_no_width;
pub use header_text::push_names;
pub(crate) use header_text::push_names_in;
pub use header_text::{RawCharset, push_header, push_part_names};
pub use html_text::displayed_text;
pub use links::{LinkFinder, LinkNeedle};
pub use needle::{Needle, push_address};
pub use part_text::{PartText, Region, RegionKind, regions};
pub use simplify::{Simplifier, comparable, comparable_needle, push_simplified};
pub use text_needle::{TextMatch, TextNeedle};
pub use tnef_names::TnefNames;
pub use unsearched::{has_unsearched_files, is_encrypted};

/// Version of the searchable text. Raise it whenever a code change alters the text extracted from a message.
/// Index data of earlier versions is then replaced, and is searched until then.
pub const TEXT_VERSION: u8 = 4;
