//! Exposes all decoders of stored data as checks for fuzz targets and tests. This module is built only for
//! fuzzing and tests; the decoders stay private in their modules.

mod checks;
mod helpers;

pub use checks::all_checks;
pub use helpers::{Check, check};
pub(crate) use helpers::{assert_round_trip, record};
