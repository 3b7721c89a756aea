//! What the stores need to compare their derived data with its sources, and to repair it. Each store has a module of
//! this name, and `sterna_storage_transfer::consistency` runs them all.
//!
//! Reading order: `finding`, `inspection` (reads and corrections), `scan`, `indexes`, `own_tables`.

mod finding;
mod indexes;
mod inspection;
mod own_tables;
mod scan;

pub use finding::{Fault, Finding, Loss, Lost, Report, Subject};
pub use indexes::{Entries, SourceOf};
pub use inspection::{Inspection, Mode, Pair};
pub use scan::{Rows, Scan};
