//! Damages a single server without a backup, and checks that all is there after `sterna salvage`, or covered by its list
//! (I14), and that no revocation is undone (I13). It knows the list only as the manual describes it.
//!
//! Reading order: `cases`, `causes`, `census`, `list`, `comparison`, `steps`, `refusal`.

mod cases;
mod causes;
mod census;
mod comparison;
mod list;
mod refusal;
mod steps;

pub(crate) use cases::audit_salvages;
