//! Reads HTML, for the search, previews, the spam classifier and the check of links: `tokenizer` with `entity`
//! and `tag`, then `visibility` (which text is hidden).

mod entity;
mod tag;
#[cfg(test)]
mod tests;
mod tokenizer;
mod visibility;

pub use tag::Tag;
pub(crate) use tokenizer::{Syntax, Tokenizer};
pub use tokenizer::{Token, tokens};
pub use visibility::{Appearance, Visibility};
