//! `sterna salvage`: fills an empty database from what is left of a single server's store and from its backup,
//! repairs it, and lists the losses (`docs/develop/decisions.md#salvage`).
//!
//! Reading order: `tables` (what each table means here), `uid_ranges` and `tally` (collect losses), `copy` (fills
//! the database), `losses` (the list), `reading` (the first step), `access` (locks accounts), `survey` (what the lost
//! keys may have been), `run`.

mod access;
mod copy;
mod losses;
mod reading;
mod run;
mod survey;
mod tables;
mod tally;
#[cfg(test)]
mod tests;
mod uid_ranges;

pub use access::AccessChoice;
pub use losses::Loss;
pub use reading::{BackupUse, Reading};
pub use run::{Salvage, Salvaged};
pub use tally::LossKind;
