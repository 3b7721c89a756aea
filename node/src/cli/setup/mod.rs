//! `sterna setup`: makes a mail server of this machine, with a domain and its administrator. It checks everything
//! before the first change. Each step is skipped if its result exists, so an interrupted run can be repeated.
//!
//! Reading order: `run` (the order of the work), `present` (what exists), `wishes` (flags and questions),
//! `protection` (block lists and filters),
//! `configuration`, `checks` and `ports` (what must hold), `installation` (files and user), `service` (starts the
//! server), `accounts` (domain and administrator), `summary` (records, findings and links), `report` (text and JSON).

mod accounts;
mod arguments;
mod checks;
mod configuration;
mod installation;
mod ports;
mod present;
mod protection;
mod report;
mod run;
mod service;
mod summary;
mod wishes;

pub(in crate::cli) use arguments::SetupArgs;
pub(super) use run::run;
