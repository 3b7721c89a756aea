//! Tells junk from good mail by its content: a linear model over hashed sequences of characters. Does no I/O
//! (`docs/develop/decisions.md#spam-filter`).
//!
//! Reading order: `content` (what is read of a message), `reading`, `sequences`, `features`, `model`, `labels`,
//! `training`, `committee`, `starting` (the model before any training).
//! `languages` recognizes mail in an unknown language, with `wording`, `vocabulary` and `known_junk`.
//! `unpadded` removes such text for a second judgement, with `scripts` and `passages`
//! (`docs/develop/decisions.md#spam-filter`).

mod committee;
mod content;
mod features;
mod known_junk;
mod labels;
mod languages;
mod model;
#[cfg(test)]
mod padding_tests;
mod passages;
mod reading;
mod scripts;
mod sequences;
mod starting;
#[cfg(test)]
mod tests;
mod training;
mod unpadded;
mod vocabulary;
mod wording;

pub use committee::{Committee, EXAMPLE_GROUPS, Opinion, group_accounts};
pub use content::{CLASSIFIED_OCTETS, Content, JUDGED_OCTETS};
pub use features::Features;
pub use model::{Basis, Model};
pub use starting::{STARTING_DOUBT, starting_margin};
pub use training::{CLASS_EXAMPLES, Class, Counts, Example, MIN_GOOD_EXAMPLES, MIN_JUNK_EXAMPLES, train};
