//! Integration tests of receiving, queueing and delivering mail, in one binary.

mod abuse;
mod costs;
mod failed_lookups;
mod group_mail;
mod held_junk;
mod queue_run;
mod resumed_groups;
mod resumed_scripts;
mod server;
mod sieve;
mod smtp_delivery;
