//! Imports of mail that the server runs itself, with the code of `sterna import`. An import lasts as long as its
//! request, and only its records in the account outlast it, so any node can continue it.
//!
//! Reading order: `report`, `job` (runs an import), then the handlers `files` and `imap`.

pub(crate) mod files;
pub(crate) mod imap;
mod job;
mod report;
