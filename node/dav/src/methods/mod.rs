//! The methods other than REPORT. `conditions` serves the others.

pub(crate) mod conditions;
pub(crate) mod get;
pub(crate) mod post;
pub(crate) mod propfind;
pub(crate) mod proppatch;
pub(crate) mod write;
