//! `sterna salvage`: fills an empty database from what is left of a single server's store and from its backup,
//! repairs it, and lists the losses (`docs/develop/decisions/0052`).
//!
//! Reading order: `tables` (what each table means here), `uid_ranges` and `tally` (collect losses), `copy` (fills
//! the database), `survey` (what the lost keys may have been), `losses` (the list), `run`.

mod copy;
mod losses;
mod run;
mod survey;
mod tables;
mod tally;
mod uid_ranges;

pub use losses::Loss;
pub use run::{BackupUse, Salvage, Salvaged};
pub use tally::LossKind;
