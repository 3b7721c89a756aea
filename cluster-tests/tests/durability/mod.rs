//! No acknowledged message is lost: clients work while servers fail, and then every message is accounted for.
//!
//! Reading order: `message` (text of a message), `ledger` (what was acknowledged), `shared` (state shared by
//! all clients), `sender` (SMTP), `imap` and `appender` (APPEND), `model` and `editor` (STORE, COPY, MOVE,
//! EXPUNGE), `idler` (IDLE), `workload` (all clients together), `audit` (the final check). The tests are in
//! `kills` (one server), `cluster` (three nodes, with the faults in `faults`), `old_copies` (old copies of
//! data folders) and `upgrade` (from earlier releases). `old_copies` and `upgrade` share the cluster set-up
//! in `trio`. `restart`, `clocks` and `released` (data folders of released versions) stand alone.
//! `foundationdb` has the faults of that engine, and `moving` moves a cluster there.
//! `upgrade_alone` upgrades one server.

mod appender;
mod audit;
mod clocks;
mod cluster;
mod editor;
mod faults;
mod foundationdb;
mod idler;
mod imap;
mod kills;
mod ledger;
mod message;
mod model;
mod moving;
mod old_copies;
mod released;
mod restart;
mod sender;
mod shared;
mod trio;
mod upgrade;
mod upgrade_alone;
mod workload;
