//! Decides what `sterna apply` changes: what has changed in its files since they were last applied.
//!
//! Reading order: `fingerprints` (the record of the last runs), `statements` (which fields the files state), `origin`
//! (what an export says has existed), `fields` (decides for the fields of one entry), `entries` (decides for all entries),
//! `config` (decides for the cluster's settings).

mod config;
mod entries;
mod fields;
mod fingerprints;
mod origin;
mod statements;
#[cfg(test)]
mod tests;

pub use config::{ConfigDecision, ConfigRun, StatedValue};
pub use entries::{Decision, Run};
pub use fingerprints::{Fingerprints, sets_of};
pub use origin::{exported_accounts, origin_of};
pub use statements::{StatedFile, Statements};
