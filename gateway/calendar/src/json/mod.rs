//! Events as JSCalendar 2.0 (draft-ietf-calext-jscalendarbis-22). The JSON is derived from the stored tree, and an
//! edit changes only the lines behind the JSON properties that differ.
//!
//! calcard converts what an event is about, one component at a time (`convert`). Times and recurrence are converted
//! here, because calcard ignores the zones that an object defines, and drops times that the clocks skip or repeat.
//!
//! In reading order: `error`, `patch`, `schema`, `clocks`, `times`, `rule`, `lines`, `notes`, `size`, `masking`,
//! `typed`, `convert`, `brief`, `merge`, `read`, `dates`, `edit`, `write`, `revive`.

mod brief;
mod clocks;
mod convert;
mod dates;
mod edit;
mod error;
mod lines;
mod masking;
mod merge;
mod notes;
pub mod patch;
mod read;
mod revive;
mod rule;
mod schema;
mod size;
#[cfg(test)]
mod tests;
mod times;
mod typed;
mod write;

pub use brief::shorten;
pub use clocks::{local_text, parse_local, parse_utc, utc_text, zone_named};
pub use edit::Author;
pub use error::Error;
pub use read::View;
pub use schema::IS_SHORTENED;
pub use times::{range, resolve_utc};
pub use write::{EDIT_MEMORY_OCTETS, create, given_octets};

pub use patch::Json;
