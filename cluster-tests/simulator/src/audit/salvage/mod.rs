//! Damages a single server without a backup, and checks that all is there after `sterna salvage`, or covered by its list
//! (I14). It knows the list only as the manual describes it.
//!
//! Reading order: `cases`, `census`, `list`, `comparison`, `steps`, `refusal`.

mod cases;
mod census;
mod comparison;
mod list;
mod refusal;
mod steps;

pub(crate) use cases::audit_salvages;
