//! Subcommands of the command line.

pub(in crate::cli) mod account;
pub(in crate::cli) mod alias;
pub(in crate::cli) mod audit;
pub(in crate::cli) mod backup;
pub(in crate::cli) mod bodies;
pub(in crate::cli) mod check;
pub(in crate::cli) mod cluster;
mod deleted;
pub(in crate::cli) mod doctor;
pub(in crate::cli) mod domain;
pub(in crate::cli) mod group;
pub(in crate::cli) mod import;
pub(in crate::cli) mod import_hmailserver;
mod import_mail;
pub(in crate::cli) mod migrate;
pub(in crate::cli) mod queue;
pub(in crate::cli) mod recovery;
pub(in crate::cli) mod region;
pub(in crate::cli) mod region_drill;
mod region_merge;
pub(in crate::cli) mod relay_recipients;
pub(in crate::cli) mod report;
pub(in crate::cli) mod search;
pub(in crate::cli) mod settings;
pub(in crate::cli) mod share;
pub(in crate::cli) mod sieve;
pub(in crate::cli) mod trace;
