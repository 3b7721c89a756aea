//! Reads the parts of requests and writes XML, without I/O.
//!
//! In reading order: `element`, `parse`; `path`, `fields`; `refusal`; `filters`, `wanted`.

pub(crate) mod element;
pub(crate) mod fields;
pub(crate) mod filters;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
pub(crate) mod parse;
pub(crate) mod path;
pub(crate) mod refusal;
pub(crate) mod wanted;
