//! Events as JSCalendar 2.0 (draft-ietf-calext-jscalendarbis-22). The JSON is derived from the stored tree, and an
//! edit changes only the lines behind the JSON properties that differ.
//!
//! calcard converts what an event is about, one component at a time (`convert`). Times and recurrence are converted
//! here, because calcard ignores the zones that an object defines, and drops times that the clocks skip or repeat.
//!
//! In reading order: `error`, `patch`, `schema`, `clocks`, `times`, `rule`, `masking`, `convert`, `merge`,
//! `read`, `dates`, `edit`, `write`.

mod clocks;
mod convert;
mod dates;
mod edit;
mod error;
mod masking;
mod merge;
pub mod patch;
mod read;
mod rule;
mod schema;
#[cfg(test)]
mod tests;
mod times;
mod write;

pub use clocks::{local_text, parse_local, parse_utc, utc_text, zone_named};
pub use edit::Author;
pub use error::Error;
pub use read::{View, memory_octets};
pub use times::{range, resolve_utc};
pub use write::{EDIT_MEMORY_OCTETS, create};

pub use patch::Json;
