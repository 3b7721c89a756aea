//! Integration tests of receiving, queueing and delivering mail, in one binary.

mod abuse;
mod group_mail;
mod queue_run;
mod resumed_groups;
mod server;
mod sieve;
mod smtp_delivery;
